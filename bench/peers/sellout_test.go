package peers

import (
	"fmt"
	"slices"
)

// The sale of a catalog that sells out has three phases, each a fixed number of three-SKU carts. A fixed duration
// would measure a faster build later in the sale, when more carts are rejected.
const (
	sellOutSKUs        = 4000
	sellOutConnections = 256
	// cartsBeforeMeasurement request 83% of the stock. About half of the next carts contain a sold-out SKU.
	cartsBeforeMeasurement = 33_333
	// measuredCarts are sent once for each number of connections, in ascending order.
	measuredCarts = 2000
	// cartsAfterMeasurement continue the sale until about 120% of the stock has been requested.
	cartsAfterMeasurement = 10_000
)

// sellOut compares carts from a catalog that is selling out with the hot SKU, on six active shards and on one.
func (b *bench) sellOut() {
	for _, of := range b.builds {
		b.sellOutOn(of, defaultShards, "six active shards", atLeast(0.15))
		b.sellOutOn(of, 1, "one active shard", none)
	}
}

// sellOutOn runs one sale on a new cluster. The target applies to sellOutConnections.
func (b *bench) sellOutOn(of build, activeShards int, shards string, againstHot target) {
	c := b.cluster(of, 3, activeShards)
	defer c.kill()
	c.settle()
	c.warmUp(reserve)
	stock := uniformCatalog("s-", sellOutSKUs, catalogueUnits)
	prepare(stock, c)

	// A pause would change the sale, so the hot SKU is measured before and after it instead of in turns.
	hot := make([]float64, len(connections))
	measureHot := func() {
		for i, n := range connections {
			hot[i] += b.load(reserve, c.addr, n)(each/2) / 2
		}
	}
	var wholeSale tally
	sendCarts := func(carts, connections int) tally {
		client, err := stock.reserve(3).connect(connections, nil, c.addr)
		b.must(err)
		defer client.close()
		run, err := client.sendCount(carts)
		b.must(err)
		wholeSale.add(run)
		return run
	}
	measureHot()
	sendCarts(cartsBeforeMeasurement, sellOutConnections)
	var runs []tally
	for _, n := range connections {
		runs = append(runs, sendCarts(measuredCarts, n))
	}
	sendCarts(cartsAfterMeasurement, sellOutConnections)
	c.awaitQuiet()
	measureHot()

	name := fmt.Sprintf("%sselling out, %s", of.label, shards)
	for i, n := range connections {
		goal := none
		if n == sellOutConnections {
			goal = againstHot
		}
		b.note(goal, runs[i].completedRate()/hot[i], "%s, %d connections: completed carts ÷ hot SKU", name, n)
		b.note(none, runs[i].completedRate(), "%s, %d connections: completed carts/s", name, n)
		b.note(none, runs[i].rejectedPercent(), "%s, %d connections: rejected with 409, %%", name, n)
	}
	// Most carts of the sale are sent on sellOutConnections, so the hot SKU is compared at that number.
	hotRate := hot[slices.Index(connections, sellOutConnections)]
	b.note(none, wholeSale.completedRate()/hotRate, "%s, whole sale: completed carts ÷ hot SKU", name)
	b.note(none, wholeSale.completedRate(), "%s, whole sale: completed carts/s", name)
	b.noteErrors(name+", whole sale", wholeSale, alwaysZero)
}

// noteErrors records the numbers of 503 and 504 responses. It fails the test if the run had any unexpected status.
func (b *bench) noteErrors(name string, run tally, goal target) {
	b.note(goal, float64(len(run.unavailable)), "%s: 503 responses", name)
	b.note(goal, float64(run.unknown), "%s: 504 responses", name)
	if other := run.failed() - len(run.unavailable) - run.unknown; other > 0 {
		b.Errorf("%s: %d responses had a status other than 201, 409, 503 and 504", name, other)
	}
}
