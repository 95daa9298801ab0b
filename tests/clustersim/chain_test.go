package clustersim

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"
	"time"

	"stockade/internal/testutil/suite"
	"stockade/router/api"
)

const (
	chainDays = 3
	// The viral product gets its limit on viralDay, when a crowd wants it.
	viralDay = 2
)

// chain is a chain of stores with its own books. The books record what physically happens, and never read a stock level.
type chain struct {
	*grownCluster
	rand *rand.Rand

	shelves     map[string]int64 // The units in a store or on the vans, by SKU.
	setAside    map[string]int64 // The part of shelves that belongs to uncollected orders.
	uncollected []api.Reservation
	viralUnits  map[string]int64 // The units of the viral product, by buyer.
	vans        []van
	documents   int // The number of the last receipt, transfer or order.

	reports     []api.Movement // The movements that the next upload sends.
	lateReports []api.Movement // The movements that are sent only after the next count.
	occurrences map[string]int // How often each hard case has occurred.
}

// TestChain runs a chain of stores for three days, through only the requests of docs/selling/locations.md. A leader is killed
// each day: during the till sales, during the rush for a viral product, and during the nightly counts. No request may meet an
// objection, and each morning's stock must equal the chain's own books.
func TestChain(t *testing.T) {
	suite.Require(t, suite.Full)
	onGrownCluster(t, func(t *testing.T, g *grownCluster) {
		c := &chain{
			grownCluster: g, rand: rand.New(rand.NewPCG(g.seed, 2)), occurrences: make(map[string]int),
			shelves: make(map[string]int64), setAside: make(map[string]int64), viralUnits: make(map[string]int64),
		}
		c.advanceTo(chainTime(0, 23))
		c.openStores(chainTime(0, 22))
		for day := 1; day <= chainDays && !t.Failed(); day++ {
			c.runDay(day)
		}
		t.Logf("occurrences: %v", c.occurrences)
		for _, name := range chainCases {
			if c.occurrences[name] == 0 {
				t.Errorf("the case %q never occurred, want it in every run", name)
			}
		}
	})
}

// These are the hard cases of a chain.
const (
	caseLateTillSale     = "a till sale is reported after the count"
	caseSaleAfterCount   = "a till sale falls between a count and its import"
	caseLateDeparture    = "a departure is reported after its arrival"
	caseLateMove         = "a direct move is reported after both counts"
	caseLostInTransit    = "a unit is lost in transit"
	caseOmittedSKU       = "a count omits a SKU whose last unit was stolen"
	caseCountedOrder     = "a count includes an uncollected order"
	caseNextStore        = "a cart is reserved after a rejection at another store"
	caseRestartedOrder   = "a restarted order finds its reservation at another store"
	caseLimitExceeded    = "a buyer exceeds the limit"
	caseNoStoreHasItAll  = "no nearby store has the whole cart"
	caseProductAddedLate = "a store adds a product"
)

var chainCases = []string{
	caseLateTillSale, caseSaleAfterCount, caseLateDeparture, caseLateMove, caseLostInTransit, caseOmittedSKU, caseCountedOrder,
	caseNextStore, caseRestartedOrder, caseLimitExceeded, caseNoStoreHasItAll, caseProductAddedLate,
}

func chainTime(day, hour int) time.Time {
	return simulationStart.AddDate(0, 0, day).Add(time.Duration(hour) * time.Hour)
}

// runDay runs from 09:00 until the next morning.
func (c *chain) runDay(day int) {
	// withFailoverOn kills a leader during the work if this is the given day.
	withFailoverOn := func(failureDay int, work func()) {
		if day == failureDay {
			c.killLeaderDuring(day%grownActiveShards, work)
		} else {
			work()
		}
	}

	c.advanceTo(chainTime(day, 9))
	orders := c.drawOrders()
	if day == viralDay {
		c.limitViralProduct()
		orders = append(orders, c.drawViralOrders()...)
	}
	withFailoverOn(viralDay, func() { c.takeOrders(orders, day >= viralDay) })

	c.advanceTo(chainTime(day, 18))
	c.addProduct(day, chainTime(day, 10))
	c.receiveDeliveries(chainTime(day, 11))
	c.handOverOrders(chainTime(day, 12))
	c.sellAtTills(chainTime(day, 13), day)
	c.moveBetweenNeighbors(chainTime(day, 15))
	c.loadVans(chainTime(day, 17))
	withFailoverOn(1, c.uploadReports)

	c.advanceTo(chainTime(day, 24))
	files := c.countShelves()
	c.occurrences[caseSaleAfterCount] += c.sellAtTill(0, chainTime(day, 23), &c.reports)
	c.uploadReports()
	withFailoverOn(chainDays, func() { c.importCounts(files, chainTime(day, 22)) })

	c.advanceTo(chainTime(day+1, 7))
	c.unloadVans(chainTime(day+1, 6), day == chainDays)
	c.uploadReports()
	c.reports, c.lateReports = c.lateReports, nil
	c.uploadReports()

	c.advanceTo(chainTime(day+1, 8))
	c.checkStock(fmt.Sprintf("after day %d", day))
}

// checkStock compares every SKU with the books.
func (c *chain) checkStock(when string) {
	type levels struct{ onHand, available, reserved, committed, short int64 }
	for _, sku := range slices.Sorted(maps.Keys(c.shelves)) {
		var stored api.SKU
		c.mustSend(http.StatusOK, httpRequest{admin: true, method: http.MethodGet, path: "/v1/skus/" + sku + "?consistency=strong"}, &stored)
		got := levels{stored.OnHand, stored.Available, stored.Reserved, stored.Committed, stored.Short}
		want := levels{onHand: c.shelves[sku], available: c.freeUnits(sku), committed: c.setAside[sku]}
		if got != want {
			c.t.Errorf("%s, %s has %+v, want %+v", when, sku, got, want)
		}
	}
}

// freeUnits returns the units of a SKU that belong to no order.
func (c *chain) freeUnits(sku string) int64 { return c.shelves[sku] - c.setAside[sku] }

// newDocument returns the number of a new receipt, transfer or order.
func (c *chain) newDocument(kind string) string {
	c.documents++
	return fmt.Sprint(kind, "-", c.documents)
}
