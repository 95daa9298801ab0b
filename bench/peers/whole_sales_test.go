package peers

import (
	"context"
	"fmt"
	"strconv"
)

// saleQuota gives each node a tenth of a core, so that the callers overload the nodes.
const saleQuota = cpuPeriod / 10

// shortSales contains the sales of the smallest cluster. Each lasts a few seconds.
var shortSales = []salePlan{
	{id: "hot", name: "Hot SKU",
		requests: 50_000, skus: 1, lines: 1, minStock: 0.7, maxStock: 0.7, callersPerClient: 256},
	{id: "zipf", name: "Zipf catalog",
		requests: 15_000, skus: 150, lines: 1, zipf: true, minStock: 0.4, maxStock: 1, callersPerClient: 128},
	{id: "carts", name: "Carts in stock",
		requests: 36_000, skus: 150, lines: 3, minStock: 3, maxStock: 3, callersPerClient: 128},
	{id: "sellout", name: "Carts that sell out",
		requests: 12_000, skus: 150, lines: 3, minStock: 0.5, maxStock: 0.8, callersPerClient: 128},
	{id: "few", name: "Few units per SKU",
		requests: 5_000, skus: 500, lines: 1, minStock: 0.5, maxStock: 0.6, callersPerClient: 128, growsBySKUs: true},
	// Views are not batched. With more callers, they would wait long enough to time out.
	{id: "views", name: "With page views",
		requests: 16_000, skus: 500, lines: 1, minStock: 3, maxStock: 3, callersPerClient: 64, withPageViews: true},
}

// longSale has about as many units per SKU as the short sale of carts that sell out. It lasts long enough for the nodes to
// write their sales history.
var longSale = salePlan{id: "long", name: "Carts that sell out, long sale",
	requests: 200_000, skus: 2500, lines: 3, minStock: 0.5, maxStock: 0.8, callersPerClient: 128}

// warmUpSale opens the connections, and lets the clients learn that they may send batches.
var warmUpSale = salePlan{id: "warm",
	requests: 3_000, skus: 1, lines: 1, minStock: 0.9, maxStock: 0.9, callersPerClient: 64, withPageViews: true}

// checkWholeSales plays the sales on one and on three active shards, and fails if a sale has a wrong outcome.
func (b *benchmark) checkWholeSales(ctx context.Context, plans ...salePlan) {
	program := b.buildProgram("../..", "./cmd/stockade")
	for _, shards := range []int{1, 3} {
		b.subtest(fmt.Sprint("shards=", shards), func(b *benchmark) { b.checkSalesOnShards(ctx, program, shards, plans) })
	}
}

// checkSalesOnShards starts three nodes and a standalone router for each shard. The sales grow with the number of shards.
func (b *benchmark) checkSalesOnShards(ctx context.Context, program string, shards int, plans []salePlan) {
	c := &limitedCluster{cluster: &cluster{benchmark: b, Servers: startTestServers(b, 0)}}
	defer c.close()
	nodes := nodesPerShard * shards
	c.routers = shards // A single router would reject the callers beyond its limit of requests in progress.
	b.must(c.startNodes(ctx, program, nodes, "--shards", strconv.Itoa(shards), "--in-use", strconv.Itoa(shards)))
	c.createGroups(c.processes[:nodes])
	c.mustCreateSKU("gone", 1) // flushSalesHistory needs this SKU.
	clients := b.connectBuyers(c.routerAddrs, nodes)
	defer clients.close()

	warmUp := warmUpSale.scaledBy(shards).generate()
	c.createCatalog(warmUp.stock)
	_, err := clients.buy(ctx, warmUp)
	b.must(err)

	var sales []*wholeSale
	for _, plan := range plans {
		s := plan.scaledBy(shards).generate()
		c.createCatalog(s.stock)
		sales = append(sales, s)
	}
	c.awaitStableLeaders()
	for _, s := range sales {
		c.awaitQuiet()
		c.setQuota(saleQuota, cpuPeriod)
		decisions, err := clients.buy(ctx, s)
		c.setQuota(noQuota, cpuPeriod)
		b.must(err)
		if err := c.verifySale(ctx, s, decisions); err != nil {
			b.Errorf("%s: %v", s.name, err)
			continue
		}
		fmt.Printf("%s: all %d requests have a correct outcome\n", s.name, len(decisions))
	}
}

// verifySale checks the decisions of a sale, and that the available units of every SKU match them.
func (c *cluster) verifySale(ctx context.Context, s *wholeSale, decisions []decision) error {
	remaining, err := s.remainingUnits(decisions)
	if err != nil {
		return err
	}
	// Retry the check, because units may still be in transit between shards.
	return c.await(ctx, func(ctx context.Context) error {
		levels, err := c.stockLevels(ctx, s.stock.prefix)
		if err != nil {
			return err
		}
		if len(levels) != len(remaining) {
			return fmt.Errorf("the cluster lists %d SKUs, want %d", len(levels), len(remaining))
		}
		for sku, level := range levels {
			if level.SKU != s.stock.skuName(sku) || level.Available != remaining[sku] {
				return fmt.Errorf("%s has %d available units, want %d of %s", level.SKU, level.Available, remaining[sku], s.stock.skuName(sku))
			}
		}
		return nil
	})
}
