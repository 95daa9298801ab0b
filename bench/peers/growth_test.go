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

// activeShardCounts lists the numbers of active shards to measure. The first is the baseline for the others.
var activeShardCounts = []int{1, 3, 9}

var (
	hotSale = salePlan{name: "Hot SKU", prefix: "hot-",
		requests: 50_000, skus: 1, lines: 1, minStock: 0.7, maxStock: 0.7, callersPerClient: 256}
	zipfSale = salePlan{name: "Zipf catalog", prefix: "zipf-",
		requests: 40_000, skus: 150, lines: 1, zipf: true, minStock: 0.4, maxStock: 1, callersPerClient: 256}
	cartSale = salePlan{name: "Three-SKU carts", prefix: "cart-",
		requests: 20_000, skus: 150, lines: 3, minStock: 0.5, maxStock: 0.8, callersPerClient: 128}
	scarceSale = salePlan{name: "Few units per SKU", prefix: "few-",
		requests: 10_000, skus: 1000, lines: 1, minStock: 0.5, maxStock: 0.6, callersPerClient: 128}

	// minuteSale is cartSale with 15 times the requests and SKUs. It includes the cost of writing the sales history.
	minuteSale = salePlan{name: "Three-SKU carts, long sale", prefix: "long-",
		requests: 300_000, skus: 2250, lines: 3, minStock: 0.5, maxStock: 0.8, callersPerClient: 128}
)

// speedupTargets contains the targets for the throughput relative to one active shard, by the number of active shards.
var speedupTargets = map[salePlan]map[int]target{
	hotSale:  {3: atLeast(2), 9: atLeast(2.5)},
	zipfSale: {3: atLeast(1.5), 9: atLeast(1.4)},
	cartSale: {3: atLeast(1), 9: atLeast(0.8)},
}

// layout describes the build and the number of active shards of a measured cluster.
type layout struct {
	build
	activeShards int
}

func (l layout) String() string { return fmt.Sprintf("%s--in-use %d", l.label, l.activeShards) }

// trial identifies one sale on one layout.
type trial struct {
	salePlan
	layout
}

// growthResults contains the results of each sale on each layout.
type growthResults struct {
	plans   []salePlan
	layouts []layout // The layouts of this build, in the order of activeShardCounts.
	before  []layout // The same layouts of the BEFORE build, if there is one.
	rounds  map[trial][]saleResult
}

// TestGrowth measures whole sales on different numbers of active shards. It fails if a sale
// has a wrong outcome, but not if it misses a target. The figures are valid only on an otherwise idle machine with at
// least two cores.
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
		results := b.measureWholeSales(ctx, hotSale, zipfSale, cartSale, scarceSale)
		results.print()
		if !b.Failed() {
			b.must(os.WriteFile(picture, []byte(results.drawChart()), 0o644))
			fmt.Println("wrote the chart to", picture)
		}
	})
	b.subtest("minute", func(b *benchmark) { b.measureWholeSales(ctx, minuteSale).print() })
}

// measureWholeSales runs the sales on a new cluster of each layout in each round.
func (b *benchmark) measureWholeSales(ctx context.Context, plans ...salePlan) *growthResults {
	g := &growthResults{plans: plans, rounds: make(map[trial][]saleResult)}
	for _, shards := range activeShardCounts {
		g.layouts = append(g.layouts, layout{b.builds[0], shards})
		for _, binary := range b.builds[1:] {
			g.before = append(g.before, layout{binary, shards})
		}
	}
	var sales []*wholeSale
	for _, plan := range plans {
		sales = append(sales, plan.generate())
	}

	began := time.Now()
	order := slices.Concat(g.before, g.layouts)
	// Each layout runs next to that of the other build, because the speed of the machine drifts.
	slices.SortStableFunc(order, func(x, y layout) int { return x.activeShards - y.activeShards })
	for round := range rounds {
		for _, l := range order {
			fmt.Printf("%v, round %d of %d, %v\n", time.Since(began).Round(time.Second), round+1, rounds, l)
			b.withLimitedCluster(ctx, l, func(m *limitedCluster) {
				for _, s := range sales {
					m.restock(s.stock)
				}
				for _, s := range sales {
					r := m.measure(ctx, s)
					key := trial{s.salePlan, l}
					g.rounds[key] = append(g.rounds[key], r)
					fmt.Printf("  %-18s %6.0f requests/s for %.1f s, %.0f elections, %.3f failed calls per request,"+
						" busiest node at %.0f%% of its quota, router at %.2f cores\n",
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

func (g *growthResults) print() { fmt.Printf("\n%s\n%s\n", g.comparisons(), g.markdownTable()) }

// comparisons returns the ratios that have a target, and the ratios to the BEFORE build.
func (g *growthResults) comparisons() *resultTable {
	table := &resultTable{}
	oneShard := g.layouts[0]
	for _, plan := range g.plans {
		compare := func(goal target, l, baseline layout) {
			for _, ratio := range g.speedups(trial{plan, l}, baseline) {
				table.record(goal, ratio, "%s: (%v) ÷ (%v)", plan.name, l, baseline)
			}
		}
		for _, l := range g.layouts {
			if goal, ok := speedupTargets[plan][l.activeShards]; ok {
				compare(goal, l, oneShard)
			}
		}
		for i, before := range g.before {
			compare(noTarget, g.layouts[i], before)
		}
	}
	return table
}

// markdownTable formats the results as the table on the performance page. Elections are the total of all rounds, and
// the other figures are medians.
func (g *growthResults) markdownTable() string {
	var text strings.Builder
	text.WriteString("| Sale | Active shards | Requests/s | Relative to one shard | Rejected |")
	text.WriteString(" Shard calls per request | Transfers per request | Elections |\n")
	text.WriteString("|---|---|---|---|---|---|---|---|\n")
	for _, plan := range g.plans {
		for _, l := range slices.Concat(g.layouts, g.before) {
			t := trial{plan, l}
			speedup := "1"
			if l.activeShards != activeShardCounts[0] {
				speedup = formatRatios(g.speedups(t, layout{l.build, activeShardCounts[0]}))
			}
			rejected := g.column(t, func(r saleResult) float64 { return r.rejected })
			shardCalls := g.column(t, func(r saleResult) float64 { return r.shardCalls })
			transfers := g.column(t, func(r saleResult) float64 { return r.transfers })
			elections := 0.0
			for _, r := range g.rounds[t] {
				elections += r.elections
			}
			fmt.Fprintf(&text, "| %s | %s%d | %s | %s | %.0f%% | %.2f | %.3f | %.0f |\n",
				plan.name, l.label, l.activeShards, formatRate(g.rates(t).median()), speedup,
				100*rejected.median(), shardCalls.median(), transfers.median(), elections)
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

// formatRate formats a rate below one million. From 1,000 on, it rounds the rate to hundreds.
func formatRate(rate float64) string {
	if rate < 1000 {
		return fmt.Sprintf("%.0f", rate)
	}
	hundreds := int(rate/100 + 0.5)
	return fmt.Sprintf("%d,%d00", hundreds/10, hundreds%10)
}
