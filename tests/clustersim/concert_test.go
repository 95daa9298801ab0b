package clustersim

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"
	"time"

	"stockade/internal/testutil/suite"
	"stockade/router/api"
)

// These figures and times are those of the page about tickets.
const (
	concertPlaces   = 20_000
	concertBoxes    = 500
	releasedBoxes   = 400
	ticketsPerBuyer = 4
	concertDraw     = 120 * time.Second
)

var (
	presaleStart    = time.Date(2036, time.March, 1, 10, 0, 0, 0, time.UTC)
	publicSaleStart = time.Date(2036, time.March, 3, 10, 0, 0, 0, time.UTC)
	refundDay       = time.Date(2036, time.September, 10, 12, 0, 0, 0, time.UTC)
	dayAfterConcert = time.Date(2036, time.September, 21, 9, 0, 0, 0, time.UTC)
)

// concert is the story of TestConcert.
type concert struct {
	*boxOffice
	rng *rand.Rand
}

// TestConcert sells a concert as docs/selling/tickets.md describes, on the grown layout. Leaders are killed during the draw
// and during the refunds, which follow six months later. Every place must be sold once, the stock must equal the shop's own
// books, and no request of the staff may meet an objection.
func TestConcert(t *testing.T) {
	suite.Require(t, suite.Full)
	onGrownCluster(t, func(t *testing.T, g *grownCluster) {
		c := &concert{boxOffice: &boxOffice{grownCluster: g}, rng: rand.New(rand.NewPCG(g.seed, 1))}
		c.prepareSale()
		c.runPresale()
		unlucky := c.runDraw()
		c.runWaitlist(unlucky)
		c.runLateRefunds()
		c.sellLastTickets()
		c.closeEvent()
	})
}

// newFans returns one order each for the given number of new buyers.
func (c *concert) newFans(count int, category string) (orders []*ticketOrder) {
	for range count {
		orders = append(orders, c.newOrder(fmt.Sprint("fan-", len(c.orders)), category, 1+c.rng.Int64N(ticketsPerBuyer)))
	}
	return orders
}

// confirmMost confirms about nine of ten orders. The other buyers never pay.
func (c *concert) confirmMost(orders []*ticketOrder) {
	c.confirm(slices.DeleteFunc(slices.Clone(orders), func(*ticketOrder) bool { return c.rng.IntN(10) == 0 }))
}

// expectRejected checks that every order is rejected with the given code.
func (c *concert) expectRejected(orders []*ticketOrder, cart func(*ticketOrder) []api.Line, code string) {
	c.t.Helper()
	if won, _ := c.reserve(orders, cart, code); len(won) > 0 {
		c.t.Fatalf("%+v got tickets, want %s", won[0], code)
	}
}

// expectTooFewUnits checks that the books have too few units of a SKU for each of the orders that did not get that SKU.
func (c *concert) expectTooFewUnits(sku string, orders []*ticketOrder) {
	c.t.Helper()
	left := c.booksOf(sku).available
	for _, o := range orders {
		if o.quantity <= left {
			c.t.Fatalf("%+v did not get %s, although %d units are left", o, sku, left)
		}
	}
}

// prepareSale creates the SKUs, and issues the held tickets that the promoter keeps, in orders above the buyers' limit.
func (c *concert) prepareSale() {
	c.advanceTo(presaleStart.AddDate(0, 0, -7))
	for _, heading := range []string{"Set the capacity", "Hold tickets back", "Create the price phases", "Run a presale"} {
		c.runStaffCommands(heading)
	}
	c.supply = map[string]int64{
		floorSKU: concertPlaces - concertBoxes, boxSKU: 0, holdSKU: concertBoxes,
		presaleSKU: 2000, earlySKU: 5000, regularSKU: 1_000_000,
	}
	var guests []*ticketOrder
	for range (concertBoxes - releasedBoxes) / 10 {
		guests = append(guests, c.newOrder("", holdSKU, 10))
	}
	c.reserve(guests, heldCart, "")
	c.confirm(guests)
	c.expectRejected(c.newFans(10, floorSKU), presaleCart, "sale-not-open")
	c.checkBooks("before the sale")
}

// runPresale lets more members order than the presale has tickets, while the public must wait.
func (c *concert) runPresale() {
	c.advanceTo(presaleStart)
	c.expectRejected(c.newFans(10, floorSKU), publicCart, "sale-not-open")
	c.expectRejected(c.newFans(10, boxSKU), presaleCart, "insufficient-stock")
	won, lost := c.reserve(c.newFans(1000, floorSKU), presaleCart, "insufficient-stock")
	c.expectTooFewUnits(presaleSKU, lost)
	c.confirmMost(won)
	c.checkBooks("in the presale")

	c.advanceTo(publicSaleStart.Add(-time.Hour))
	c.expireUnpaid()
	c.expectRejected(c.newFans(10, floorSKU), presaleCart, "sale-not-open")
	c.checkBooks("after the presale")
}

// runDraw lets a crowd reserve in waves, each after its turns. It returns the orders for which no tickets were left.
func (c *concert) runDraw() (unlucky []*ticketOrder) {
	crowd := c.newFans(8500, floorSKU)
	c.readTurns(crowd)
	turnsUntil := func(twelfths int) (wave []*ticketOrder) {
		end := publicSaleStart.Add(concertDraw * time.Duration(twelfths) / 12)
		if end.After(c.now()) { // A failover can have taken longer than the wave.
			c.advanceTo(end)
		}
		crowd = slices.DeleteFunc(crowd, func(o *ticketOrder) bool {
			if o.turn <= api.TimeOf(end) {
				wave = append(wave, o)
			}
			return o.turn <= api.TimeOf(end)
		})
		return wave
	}
	sell := func(wave []*ticketOrder) {
		won, lost := c.reserve(wave, publicCart, "insufficient-stock")
		c.expectTooFewUnits(floorSKU, lost)
		c.expectTooFewUnits(earlySKU, slices.DeleteFunc(slices.Clone(won), func(o *ticketOrder) bool { return o.quota == earlySKU }))
		c.confirmMost(won)
		unlucky = append(unlucky, lost...)
	}

	sell(turnsUntil(8))
	lastHalf := api.TimeOf(publicSaleStart.Add(concertDraw * 11 / 12))
	tooEarly := slices.DeleteFunc(slices.Clone(crowd[:100]), func(o *ticketOrder) bool { return o.turn < lastHalf })
	c.expectRejected(tooEarly, publicCart, "sale-not-open")
	for shard, twelfths := range []int{10, 12} { // The first wave exhausts the cheap phase, and the second the floor.
		wave := turnsUntil(twelfths)
		c.killLeaderDuring(shard, func() { sell(wave) })
	}
	if len(crowd) > 0 || len(unlucky) == 0 {
		c.t.Fatalf("%d buyers had no turn and %d got no tickets, want a turn for all and a sellout", len(crowd), len(unlucky))
	}
	c.checkBooks("after the draw")
	return unlucky
}

// runWaitlist sells the tickets of the winners who have not paid, and the boxes that the promoter releases.
func (c *concert) runWaitlist(unlucky []*ticketOrder) {
	entries := slices.Concat(unlucky, c.newFans(200, boxSKU))
	c.joinWaitlist(entries)
	c.advanceTo(c.now().Add(11 * time.Minute))
	c.expireUnpaid()
	c.runStaffCommands("Offer a waitlist")
	c.supply[holdSKU] -= releasedBoxes
	c.supply[boxSKU] += releasedBoxes
	c.sellOffers(entries, func() bool { // The last units can be set aside for an entry that needs more.
		return c.booksOf(floorSKU).available < ticketsPerBuyer && c.booksOf(boxSKU).available < ticketsPerBuyer
	})
	c.advanceTo(c.now().AddDate(0, 0, 31))
	c.advanceTo(c.now().AddDate(0, 0, 2)) // The last units can have gone to a smaller entry, whose offer must expire.
	c.checkBooks("after the waitlist has expired")
}

// runLateRefunds finds and refunds orders of all kinds after six months. A new waitlist gets the first of their tickets.
func (c *concert) runLateRefunds() {
	c.advanceTo(refundDay)
	var refunds []*ticketOrder
	for _, o := range c.orders {
		if o.isPaid && o.category != holdSKU && c.rng.IntN(20) == 0 {
			refunds = append(refunds, o)
		}
	}
	type searchResult struct{ Data []api.Reservation }
	for i, found := range sendForEach[searchResult](c.boxOffice, refunds, http.StatusOK, func(o *ticketOrder) httpRequest {
		return httpRequest{admin: true, method: http.MethodGet, path: "/v1/reservations?reference=" + o.number}
	}) {
		if len(found.Data) != 1 || found.Data[0].ID != refunds[i].id {
			c.t.Fatalf("the search for %+v found %+v, want that order", refunds[i], found.Data)
		}
	}
	atLimit := refunds[slices.IndexFunc(refunds, func(o *ticketOrder) bool { return o.quantity == ticketsPerBuyer })]
	secondOrder := []*ticketOrder{c.newOrder(atLimit.buyer, floorSKU, ticketsPerBuyer)}
	entries := c.newFans(100, floorSKU)
	c.joinWaitlist(entries)
	c.killLeaderDuring(0, func() { c.refund(refunds) })
	c.sellOffers(entries, func() bool { return !slices.ContainsFunc(entries, func(o *ticketOrder) bool { return !o.isPaid }) })

	c.reserve(secondOrder, publicCart, "") // The refund has made room within the buyer's limit.
	c.confirm(secondOrder)
	keeper := c.orders[slices.IndexFunc(c.orders, func(o *ticketOrder) bool { return o.category == boxSKU && o.isPaid && !o.isRefunded })]
	c.expectRejected([]*ticketOrder{c.newOrder(keeper.buyer, floorSKU, ticketsPerBuyer)}, publicCart, "buyer-limit-exceeded")
	c.checkBooks("after the refunds")
}

// sellLastTickets offers each category to one more buyer than it has tickets left.
func (c *concert) sellLastTickets() {
	for _, category := range []string{floorSKU, boxSKU} {
		var orders []*ticketOrder
		for i := range c.booksOf(category).available + 1 {
			orders = append(orders, c.newOrder(fmt.Sprint("late-", category, "-", i), category, 1))
		}
		won, _ := c.reserve(orders, publicCart, "insufficient-stock")
		c.confirm(won)
	}
	c.checkBooks("when the doors open")
	if sold := c.booksOf(floorSKU).committed + c.booksOf(boxSKU).committed + c.booksOf(holdSKU).committed; sold != concertPlaces {
		c.t.Errorf("the shop has sold %d tickets, want %d", sold, concertPlaces)
	}
}

// closeEvent marks everything as shipped, which must put nothing on sale again.
func (c *concert) closeEvent() {
	c.advanceTo(dayAfterConcert)
	c.runStaffCommands("Close the event")
	for sku := range c.supply {
		if got, want := c.readLevels(sku), (ticketLevels{available: c.booksOf(sku).available}); got != want {
			c.t.Errorf("after the concert, %s has %+v, want %+v", sku, got, want)
		}
	}
}
