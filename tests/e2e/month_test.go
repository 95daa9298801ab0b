package e2e

// The month test runs a shop that combines many features, and compares the reports, the history, the missed demand, the
// console's data and the PostgreSQL tables with its own books. The books include bundles, exchanges, waitlists, pre-orders
// and deleted SKUs, which TestShelf in tests/cli does not model.

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
	_ "time/tzdata" // The machine may lack the time zone.

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/pgtest"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testseed"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

const (
	monthZone               = "Europe/Berlin"
	monthOperationsPerShift = 15
)

// TestMonth advances the clock through the start of daylight saving time, and moves the leadership once.
func TestMonth(t *testing.T) {
	t.Parallel()
	suite.Require(t, suite.Full)
	zone, err := time.LoadLocation(monthZone)
	if err != nil {
		t.Fatal(err)
	}
	const days = 30
	midnight := func(day int) time.Time { return time.Date(time.Now().Year()+1, time.March, 10+day, 0, 0, 0, 0, zone) }
	for _, shards := range []int{1, 2} {
		t.Run(fmt.Sprint(shards, " shards"), func(t *testing.T) {
			t.Parallel()
			dev := proctest.StartDev(t, "--seed", "none", "--shards", "2", "--in-use", strconv.Itoa(shards))
			s, tables := openMonthShop(t, dev)
			scenes := map[int]func(){
				0: s.createCatalog, 4: s.shipPreordersEarly, 8: s.missBundle, 11: s.restockBeforeDeletion, 12: s.deleteAndCreateAgain,
				16: s.handOffLeadership,
			}
			for day := range days {
				s.openDay(midnight(day))
				s.advanceClock(midnight(day).Add(30 * time.Minute))
				// The day before the last one is idle, so that the last 24 hours have the sales of only one day.
				if day != days-2 {
					s.runShift(scenes[day])
					s.advanceClock(midnight(day + 1).Add(-30 * time.Minute))
					s.runShift(nil)
				}
				if day == days-1 {
					s.checkConsole()
				}
				s.closeDay(midnight(day + 1))
			}
			s.checkAllFigures(tables, shards)
		})
	}
}

// TestMonthWithKilledLeader shortens the days to a few seconds, because the test clock exists only within one process.
func TestMonthWithKilledLeader(t *testing.T) {
	t.Parallel()
	suite.Require(t, suite.Full)
	nodes := proctest.NewNodes(t.TempDir(), "--shards", "2", "--in-use", "2")
	for _, node := range nodes {
		node.StartWithCleanup(t)
	}
	proctest.StartAll(t, nodes)
	s, tables := openMonthShop(t, nodes...)
	var killed *proctest.Process
	kill := func() {
		leader := slices.IndexFunc(nodes, func(p *proctest.Process) bool { return p.ID == s.leader() })
		killed = nodes[leader]
		s.node = nodes[(leader+1)%len(nodes)].Addresses
		killed.Kill(t)
		s.waitForAllLevels()
	}
	restart := func() {
		killed.Start(t)
		killed.WaitUntilReady(t)
	}
	since := time.Now().Add(-time.Minute).Truncate(time.Second)
	scenes := []func(){s.createCatalog, s.shipPreordersEarly, kill, s.missBundle, restart, s.restockBeforeDeletion, s.deleteAndCreateAgain}
	for day, scene := range scenes {
		s.openDay(since)
		s.runShift(scene)
		s.runShift(nil)
		if day == len(scenes)-1 {
			s.checkConsole()
		}
		// The time of the shards can differ from the machine's, so the shop is idle for a second before and after midnight.
		since = time.Now().Add(2 * time.Second).Truncate(time.Second)
		time.Sleep(time.Until(since.Add(time.Second)))
		s.closeDay(since)
	}
	s.checkAllFigures(tables, 2)
}

// openMonthShop starts PostgreSQL and an exporter, and returns a shop without SKUs.
func openMonthShop(t *testing.T, nodes ...*proctest.Process) (*monthShop, monthTables) {
	s := &monthShop{t: t, node: nodes[0].Addresses, rnd: rand.New(rand.NewPCG(testseed.Seed(t), 0))}
	s.stock = make(map[string]*monthStock)
	s.deliveries = monthUnits{}
	var targets []string
	for _, node := range nodes {
		targets = append(targets, node.HTTP)
	}
	tables := monthTables{url: pgtest.Start(t).URL}
	exporter := &proctest.Process{
		ID: "exporter", Dir: t.TempDir(),
		Command: []string{proctest.CurrentBinary(t), "events", "--to", tables.url, "--target", strings.Join(targets, ",")},
	}
	exporter.StartWithCleanup(t)
	// A snapshot after the first sale would combine the movements until then.
	await.Eventually(t, "the exporter has started", func() error {
		return tables.expect(t.Context(), `SELECT 'cursors', count(*) FROM stockade_position WHERE cursor <> ''`, monthUnits{"cursors": 1})
	})
	return s, tables
}

// advanceClock moves the clock so far that all reservations expire.
func (s *monthShop) advanceClock(to time.Time) {
	apitest.MustCall(s.t, http.StatusOK, http.MethodPost, s.node.Ops, "/v1/dev/advance-clock", "", monthBody{"to": api.TimeOf(to)})
	for _, order := range s.orders {
		if order.status == api.StatusReserved {
			s.end(order, api.StatusExpired)
		}
	}
	s.bookOffers()
}

// runShift plays a scene, which may be nil, and sends random requests. It returns when the history has counted them.
func (s *monthShop) runShift(scene func()) {
	if scene != nil {
		scene()
	}
	s.work(monthOperationsPerShift)
	s.waitForAllLevels()
	s.get("/v1/sales", new(api.SalesPage))
}

func (s *monthShop) waitForAllLevels() {
	for _, sku := range s.trackedSKUs() {
		s.waitForLevels(sku)
	}
}

// leader returns the node that leads the first shard, or an empty string.
func (s *monthShop) leader() string {
	var cluster api.Cluster
	s.get("/v1/cluster", &cluster)
	if leader := cluster.Shards[0].Leader; leader != nil {
		return *leader
	}
	return ""
}

// handOffLeadership names the successor, because a leader on a busy machine hands over only to a pinned node.
func (s *monthShop) handOffLeadership() {
	successor := "n1"
	if s.leader() == successor {
		successor = "n2"
	}
	apitest.MustCall(s.t, http.StatusAccepted, http.MethodPost, s.node.Ops, "/v1/cluster/shards/0/handoff?to="+successor, "", nil)
	await.Until(s.t, successor+" leads", func() bool { return s.leader() == successor })
}

// mustSell reserves and confirms units.
func (s *monthShop) mustSell(sku string, units int64) *monthOrder {
	order := s.reserve(api.Line{SKU: sku, Quantity: units})
	if order == nil {
		s.t.Fatalf("%d units of %s were rejected, although the books have %+v", units, sku, s.levels(sku))
	}
	s.confirm(order, order.reserved.minus(nil))
	return order
}

// shipPreordersEarly ships more units than are on hand, and enters a delivery that covers only a part of them.
func (s *monthShop) shipPreordersEarly() {
	const units = 50
	s.count(monthPreorder, 0)
	levels := s.levels(monthPreorder)
	s.setBackorderLimit(levels.Reserved + levels.Committed + 2*units)
	s.ship(s.mustSell(monthPreorder, units), monthUnits{monthPreorder: units})
	s.restock(monthPreorder, units/2)
}

// missBundle requests the bundle while all of its components are sold out.
func (s *monthShop) missBundle() {
	for _, sku := range monthComponents.skus() {
		s.count(sku, 0)
	}
	s.reserve(api.Line{SKU: monthBundle, Quantity: 1})
}

// restockBeforeDeletion gives the history a reading of the stock, without which it cannot know the stock of a deleted SKU.
func (s *monthShop) restockBeforeDeletion() { s.restock(monthDeleted, 1) }

// deleteAndCreateAgain replaces two SKUs with ones that have another stock and policy.
func (s *monthShop) deleteAndCreateAgain() {
	for _, order := range s.orders {
		if order.reserved[monthDeleted] > 0 {
			s.cancel(order)
		}
		if units := order.unshipped[monthDeleted]; units > 0 {
			s.ship(order, monthUnits{monthDeleted: units})
		}
		delete(order.withBuyer, monthDeleted)
	}
	s.count(monthDeleted, 3)
	s.replace(monthDeleted, monthStock{onHand: 200, safetyStock: 5})

	// A SKU that has never had a shipment can be deleted with its sold units.
	s.create(monthNeverShipped, monthStock{onHand: 30}, monthBody{})
	order := s.mustSell(monthNeverShipped, 20)
	s.waitForLevels(monthNeverShipped)
	s.get("/v1/sales", new(api.SalesPage)) // The history reads the stock.
	clear(order.unshipped)
	s.replace(monthNeverShipped, monthStock{onHand: 5})
}

func (s *monthShop) replace(sku string, stock monthStock) {
	s.changeStock(sku, "pause", nil)
	apitest.MustCall(s.t, http.StatusNoContent, http.MethodDelete, s.node.Ops, "/v1/skus/"+sku+"?allow=sold-units", "", nil)
	s.move("deleted", monthUnits{sku: s.stock[sku].onHand}, -1)
	s.create(sku, stock, monthBody{})
	s.restock(sku, 1) // The creation adds no row to the history, so the day could otherwise end with the deleted SKU.
}
