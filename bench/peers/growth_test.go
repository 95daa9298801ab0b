package peers

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// clusterSize is the number of nodes and active shards of a measured cluster.
type clusterSize struct{ nodes, activeShards int }

// clusterSizes lists the clusters to measure. The first is the baseline for the others.
var clusterSizes = []clusterSize{{3, 1}, {9, 3}, {9, 9}}

// scale returns the factor by which a sale grows on this cluster. A sale of a fixed size would understate the gain of a
// larger cluster, because each shard would get fewer callers and fewer units.
func (s clusterSize) scale() int { return s.nodes / clusterSizes[0].nodes }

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

// longSale has about as many units per SKU as the short sale of carts that sell out. It includes the cost of writing the
// sales history.
var longSale = salePlan{id: "long", name: "Carts that sell out, long sale",
	requests: 200_000, skus: 2500, lines: 3, minStock: 0.5, maxStock: 0.8, callersPerClient: 128}

// layout describes the build and the size of a measured cluster.
type layout struct {
	build
	clusterSize
}

func (l layout) String() string {
	return fmt.Sprintf("%s%d nodes with --in-use %d", l.label, l.nodes, l.activeShards)
}

// trial identifies one sale on one layout.
type trial struct {
	salePlan
	layout
}

// growthResults contains the results of each sale on each layout.
type growthResults struct {
	plans   []salePlan
	layouts []layout // The layouts of this build, in the order of clusterSizes.
	before  []layout // The same layouts of the BEFORE build, if there is one.
	rounds  map[trial][]saleResult
}

// TestGrowth measures whole sales on clusters of different sizes. It fails if a sale has a wrong outcome. The figures
// are valid only on an otherwise idle machine with at least two cores.
func TestGrowth(t *testing.T) {
	picture := os.Getenv("GROWTH_PICTURE")
	if picture == "" {
		t.Skip("run this test with make growth")
	}
	// Catch signals, so that the control groups are always removed. SIGPIPE does not end the benchmark, because a write
	// to the connection of a stopped node raises it too.
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	defer signal.Reset(syscall.SIGPIPE)
	b := newBenchmark(t)
	b.subtest("short", func(b *benchmark) {
		plans, sizes := b.selectTrials(shortSales...)
		results := b.measureWholeSales(ctx, plans, sizes)
		results.print()
		isComplete := len(plans) == len(shortSales) && len(sizes) == len(clusterSizes)
		if isComplete && !b.Failed() {
			b.must(os.WriteFile(picture, []byte(results.drawChart()), 0o644))
			fmt.Println("wrote the chart to", picture)
		}
	})
	b.subtest("minute", func(b *benchmark) {
		plans, sizes := b.selectTrials(longSale)
		b.measureWholeSales(ctx, plans, sizes).print()
	})
}

// selectTrials returns the sales and the clusters that the -run flag selects, for example with views/shards=3. The
// baseline is always selected. The subtests measure nothing themselves, because the sales share their clusters.
func (b *benchmark) selectTrials(candidates ...salePlan) (plans []salePlan, sizes []clusterSize) {
	sizes = []clusterSize{clusterSizes[0]}
	for _, plan := range candidates {
		b.Run(plan.id, func(t *testing.T) {
			plans = append(plans, plan)
			for _, size := range clusterSizes[1:] {
				t.Run(fmt.Sprint("shards=", size.activeShards), func(*testing.T) {
					if !slices.Contains(sizes, size) {
						sizes = append(sizes, size)
					}
				})
			}
		})
	}
	if len(plans) == 0 {
		b.Fatal("PART selects no sale. The section \"Whole sales\" of bench/README.md lists their names.")
	}
	return plans, sizes
}

// measureWholeSales runs the sales on a new cluster of each layout in each round.
func (b *benchmark) measureWholeSales(ctx context.Context, plans []salePlan, sizes []clusterSize) *growthResults {
	g := &growthResults{plans: plans, rounds: make(map[trial][]saleResult)}
	for _, size := range sizes {
		g.layouts = append(g.layouts, layout{b.builds[0], size})
		for _, binary := range b.builds[1:] {
			g.before = append(g.before, layout{binary, size})
		}
	}

	began := time.Now()
	order := slices.Concat(g.before, g.layouts)
	// Each layout runs next to that of the other build, because the speed of the machine drifts.
	slices.SortStableFunc(order, func(x, y layout) int { return x.activeShards - y.activeShards })
	for round := range rounds {
		for _, l := range order {
			fmt.Printf("%v, round %d of %d, %v\n", time.Since(began).Round(time.Second), round+1, rounds, l)
			b.withLimitedCluster(ctx, l, func(m *limitedCluster) {
				sales := make([]*wholeSale, len(plans))
				for i, plan := range plans {
					sales[i] = plan.scaledBy(l.scale()).generate()
					m.restock(sales[i].stock)
				}
				for i, s := range sales {
					r := m.measure(ctx, s)
					key := trial{plans[i], l}
					g.rounds[key] = append(g.rounds[key], r)
					fmt.Printf("  %-19s %6.0f requests/s for %.1f s, %.0f elections, %.3f failed calls per request,"+
						" busiest node at %.0f%% of its quota, routers at %.2f cores\n",
						s.name, r.rate, r.duration.Seconds(), r.elections, r.failedCalls, 100*r.busiestNode, r.routerCores)
				}
			})
		}
		slices.Reverse(order) // No layout should always run first.
	}
	return g
}

// column returns one figure of a trial for each round.
func (g *growthResults) column(t trial, figure func(saleResult) float64) (values samples) {
	for _, r := range g.rounds[t] {
		values = append(values, figure(r))
	}
	return values
}

func (g *growthResults) rates(t trial) samples {
	return g.column(t, func(r saleResult) float64 { return r.rate })
}

// speedups returns the throughput of a trial in each round, divided by that of another layout in the same round.
func (g *growthResults) speedups(t trial, baseline layout) samples {
	ratios := g.rates(t)
	for round, rate := range g.rates(trial{t.salePlan, baseline}) {
		ratios[round] /= rate
	}
	return ratios
}

func (g *growthResults) print() {
	fmt.Printf("\n%s\n", g.markdownTable(g.layouts))
	if len(g.before) > 0 {
		fmt.Printf("The BEFORE build:\n\n%s\n%s\n", g.markdownTable(g.before), g.compareBuilds())
	}
}

// compareBuilds formats the throughput of this build relative to the BEFORE build, for each sale and layout.
func (g *growthResults) compareBuilds() string {
	var text strings.Builder
	text.WriteString("| Sale | Nodes | Active shards | Requests/s relative to the BEFORE build |\n|---|---|---|---|\n")
	for _, plan := range g.plans {
		for i, l := range g.layouts {
			ratios := g.speedups(trial{plan, l}, g.before[i])
			fmt.Fprintf(&text, "| %s | %d | %d | %s |\n", plan.name, l.nodes, l.activeShards, formatRatios(ratios))
		}
	}
	return text.String()
}

// markdownTable formats the results of one build as the table on the performance page. Elections are the total of all
// rounds, and the other figures are medians.
func (g *growthResults) markdownTable(layouts []layout) string {
	var text strings.Builder
	text.WriteString("| Sale | Nodes | Active shards | Requests/s | Relative to one shard | Rejected |")
	text.WriteString(" Transfers per request | Elections |\n")
	text.WriteString("|---|---|---|---|---|---|---|---|\n")
	for _, plan := range g.plans {
		for i, l := range layouts {
			t := trial{plan, l}
			speedup := "1"
			if i > 0 {
				speedup = formatRatios(g.speedups(t, layouts[0]))
			}
			rejected := g.column(t, func(r saleResult) float64 { return r.rejected })
			transfers := g.column(t, func(r saleResult) float64 { return r.transfers })
			elections := 0.0
			for _, r := range g.rounds[t] {
				elections += r.elections
			}
			fmt.Fprintf(&text, "| %s | %d | %d | %s | %s | %.0f%% | %.3f | %.0f |\n",
				plan.name, l.nodes, l.activeShards, formatRate(g.rates(t).median()), speedup,
				100*rejected.median(), transfers.median(), elections)
		}
	}
	return text.String()
}

// formatRatios formats the median, and the range if there was more than one round.
func formatRatios(ratios samples) string {
	if len(ratios) == 1 {
		return fmt.Sprintf("%.2f", ratios[0])
	}
	return fmt.Sprintf("%.2f (%.2f–%.2f)", ratios.median(), slices.Min(ratios), slices.Max(ratios))
}
