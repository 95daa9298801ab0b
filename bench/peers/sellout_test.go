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

// measureSellOut compares carts from a catalog that is selling out with the hot SKU, on six active shards and on one.
func (b *benchmark) measureSellOut() {
	for _, binary := range b.builds {
		b.measureSellOutOn(binary, defaultShards, "six active shards", atLeast(0.15))
		b.measureSellOutOn(binary, 1, "one active shard", noTarget)
	}
}

// measureSellOutOn runs one sale on a new cluster. The target applies to sellOutConnections.
func (b *benchmark) measureSellOutOn(binary build, activeShards int, shards string, againstHot target) {
	c := b.startCluster(binary, 3, activeShards)
	defer c.kill()
	c.awaitStableLeaders()
	c.warmUp(reserveRequest)
	stock := uniformCatalog("s-", sellOutSKUs, catalogUnitsPerSKU)
	restockClusters(stock, c)

	// A pause would change the sale, so the hot SKU is measured before and after it instead of being interleaved.
	hot := make([]float64, len(connectionCounts))
	measureHot := func() {
		for i, n := range connectionCounts {
			hot[i] += b.throughputMeasurement(reserveRequest, c.addr, n)(measurementDuration/2) / 2
		}
	}
	var wholeSale loadResult
	sendCarts := func(carts, connections int) loadResult {
		client, err := stock.reserveTemplate(3).connect(connections, nil, c.addr)
		b.must(err)
		defer client.close()
		run, err := client.sendCount(carts)
		b.must(err)
		wholeSale.add(run)
		return run
	}
	measureHot()
	sendCarts(cartsBeforeMeasurement, sellOutConnections)
	var runs []loadResult
	for _, n := range connectionCounts {
		runs = append(runs, sendCarts(measuredCarts, n))
	}
	sendCarts(cartsAfterMeasurement, sellOutConnections)
	c.awaitQuiet()
	measureHot()

	name := fmt.Sprintf("%sselling out, %s", binary.label, shards)
	for i, n := range connectionCounts {
		goal := noTarget
		if n == sellOutConnections {
			goal = againstHot
		}
		b.record(goal, runs[i].completedRate()/hot[i], "%s, %d connections: completed carts ÷ hot SKU", name, n)
		b.record(noTarget, runs[i].completedRate(), "%s, %d connections: completed carts/s", name, n)
		b.record(noTarget, runs[i].rejectedPercent(), "%s, %d connections: rejected with 409, %%", name, n)
	}
	// Most carts of the sale are sent on sellOutConnections, so the hot SKU is compared at that number.
	hotRate := hot[slices.Index(connectionCounts, sellOutConnections)]
	b.record(noTarget, wholeSale.completedRate()/hotRate, "%s, whole sale: completed carts ÷ hot SKU", name)
	b.record(noTarget, wholeSale.completedRate(), "%s, whole sale: completed carts/s", name)
	b.recordErrors(name+", whole sale", wholeSale, alwaysZero)
}

// recordErrors records the numbers of 503 and 504 responses. It fails the test if the run had any unexpected status.
func (b *benchmark) recordErrors(name string, run loadResult, goal target) {
	b.record(goal, float64(len(run.unavailableLatencies)), "%s: 503 responses", name)
	b.record(goal, float64(run.unknown), "%s: 504 responses", name)
	if other := run.failed() - len(run.unavailableLatencies) - run.unknown; other > 0 {
		b.Errorf("%s: %d responses had a status other than 201, 409, 503 and 504", name, other)
	}
}
