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

// machineCounts lists the cluster sizes to measure. The first size is the baseline for the others.
var machineCounts = []int{3, 6, 9}

// workload describes the requests of a measurement, and the stock that they need.
type workload struct {
	name string
	requestTemplate
	stock *catalog // nil for the hot SKU
	lines int      // The lines in each reservation. Each line has one unit.
	// The connections per machine. They must saturate the machine without making requests miss their deadline.
	connectionsPerMachine int
}

func newWorkload(name string, stock *catalog, lines, buyers int) workload {
	return workload{name: name, requestTemplate: stock.reserveTemplate(lines), stock: stock, lines: lines, connectionsPerMachine: buyers}
}

// prefix returns the common prefix of the workload's SKUs.
func (d workload) prefix() string {
	if d.stock == nil {
		return "demo"
	}
	return d.stock.prefix
}

var (
	hotWorkload     = workload{name: "hot SKU", requestTemplate: reserveRequest, lines: 1, connectionsPerMachine: 128}
	catalogWorkload = newWorkload("catalog", ordinaryCatalog, 1, 96)
	cartWorkload    = newWorkload("three-SKU carts", ordinaryCatalog, 3, 48)
	zipfWorkload    = newWorkload("Zipf catalog", zipfCatalog, 1, 96)

	workloads = []workload{hotWorkload, catalogWorkload, cartWorkload, zipfWorkload}
)

// layout describes the build, the size and the number of active shards of a measured cluster.
type layout struct {
	build
	nodes int
	// If true, each node leads an active shard. Otherwise, only one shard is active.
	sharded bool
}

func (l layout) activeShards() int {
	if l.sharded {
		return l.nodes
	}
	return 1
}

func (l layout) describeShards() string {
	if l.sharded {
		return "one active shard per machine"
	}
	return "one active shard"
}

func (l layout) String() string {
	return fmt.Sprintf("%s%d machines, %s", l.label, l.nodes, l.describeShards())
}

// trial identifies one workload on one cluster layout.
type trial struct {
	layout
	workloadName string
}

// trialResults contains the results of a trial in each round.
type trialResults struct {
	throughput samples // reservations per second
	rejected   samples // percentage of responses with status 409
	failed     samples // number of other errors
	transfers  samples // between shards, per reservation

	// The remaining fields are shares of the machines' CPU quota.
	used, busiest samples // the average of all machines, and the busiest machine
	idle          samples // the same cluster without requests
	history       samples // writing the sales history after the run
}

// scalingResults contains the results of all trials.
type scalingResults map[trial]*trialResults

// TestGrowth measures how throughput scales with the number of machines, for docs/performance.md. It verifies the
// stock after each load. The results are valid only on an otherwise idle machine with at least two cores.
func TestGrowth(t *testing.T) {
	picture := os.Getenv("GROWTH_PICTURE")
	if picture == "" {
		t.Skip("run this test with make growth")
	}
	// Catch signals, including SIGPIPE from a closed output, so that the control groups are always removed.
	stopped, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	defer stop()
	b := newBenchmark(t)
	t.Run("sizes", func(t *testing.T) {
		(&benchmark{t, &resultTable{}, b.programDir, b.builds, b.certs}).measureClusterSizes(stopped, picture)
	})
	t.Run("minute", func(t *testing.T) {
		(&benchmark{t, &resultTable{}, b.programDir, b.builds, b.certs}).measureLongSale(stopped)
	})
}

// forEachLayout starts a new cluster for each layout in each round, and calls measure with it.
func (b *benchmark) forEachLayout(stopped context.Context, layouts []layout, measure func(layout, *limitedCluster)) {
	began := time.Now()
	layouts = slices.Clone(layouts)
	for round := range rounds {
		for i, l := range layouts {
			b.must(stopped.Err())
			fmt.Printf("%v, round %d of %d, cluster %d of %d: %v\n",
				time.Since(began).Round(time.Second), round+1, rounds, i+1, len(layouts), l)
			m := b.startLimitedCluster(l)
			measure(l, m)
			m.close()
		}
		slices.Reverse(layouts) // No layout should always run first.
	}
}

// largestLayouts returns the largest cluster with one active shard for each build, the BEFORE build first. The last
// element is the largest cluster of this build with one active shard per machine.
func (b *benchmark) largestLayouts() []layout {
	nodes := slices.Max(machineCounts)
	var layouts []layout
	for _, binary := range slices.Backward(b.builds) {
		layouts = append(layouts, layout{binary, nodes, false})
	}
	return append(layouts, layout{b.builds[0], nodes, true})
}

// measureClusterSizes runs each workload briefly on clusters of all sizes, and draws the results.
func (b *benchmark) measureClusterSizes(stopped context.Context, picture string) {
	// Clusters whose ratios have targets are measured close together.
	layouts := b.largestLayouts()
	for _, nodes := range machineCounts[:len(machineCounts)-1] {
		layouts = append(layouts, layout{b.builds[0], nodes, true}, layout{b.builds[0], nodes, false})
	}
	all := make(scalingResults)
	b.forEachLayout(stopped, layouts, all.measure)
	b.recordScalingRatios(all)
	b.printResults()
	fmt.Println(all.markdownTable(layouts))
	b.must(os.WriteFile(picture, []byte(all.drawChart(b.builds[0])), 0o644))
	fmt.Println("wrote the chart to", picture)
}

// measure runs each workload once on a cluster.
func (g scalingResults) measure(l layout, m *limitedCluster) {
	idle := m.measureIdleQuota()
	for _, d := range workloads {
		run, history := m.measure(d, measurementDuration)
		y := g[trial{l, d.name}]
		if y == nil {
			y = new(trialResults)
			g[trial{l, d.name}] = y
		}
		y.throughput = append(y.throughput, run.rate())
		y.rejected = append(y.rejected, run.rejectedPercent())
		y.failed = append(y.failed, float64(run.failed()))
		y.transfers = append(y.transfers, run.transfers)
		y.used = append(y.used, run.used)
		y.busiest = append(y.busiest, run.busiest)
		y.idle = append(y.idle, idle)
		y.history = append(y.history, history)
	}
}

// recordScalingRatios records the ratios between layouts. Each ratio is of two figures from the same round.
func (b *benchmark) recordScalingRatios(g scalingResults) {
	compare := func(l, baseline layout, targets map[string]target) {
		for _, d := range workloads {
			for round, sales := range g[trial{l, d.name}].throughput {
				ratio := sales / g[trial{baseline, d.name}].throughput[round]
				b.record(targets[d.name], ratio, "%s: (%v) ÷ (%v)", d.name, l, baseline)
			}
		}
	}
	ours, smallest, largest := b.builds[0], slices.Min(machineCounts), slices.Max(machineCounts)
	sharded, single := layout{ours, largest, true}, layout{ours, largest, false}
	for _, before := range b.builds[1:] {
		baseline := layout{before, largest, false}
		compare(sharded, baseline, map[string]target{catalogWorkload.name: atLeast(1.4), cartWorkload.name: atLeast(1.3)})
		compare(single, baseline, map[string]target{catalogWorkload.name: atLeast(1.4)})
	}
	compare(sharded, layout{ours, smallest, true},
		map[string]target{catalogWorkload.name: atLeast(2.5), cartWorkload.name: atLeast(2.2)})
	compare(single, layout{ours, smallest, false}, nil)
	for _, nodes := range machineCounts {
		compare(layout{ours, nodes, true}, layout{ours, nodes, false}, nil)
	}
}

// markdownTable formats the results of the layouts as a Markdown table.
func (g scalingResults) markdownTable(layouts []layout) string {
	layouts = slices.SortedFunc(slices.Values(layouts), func(a, b layout) int {
		return strings.Compare(fmt.Sprint(a.label, a.sharded, a.nodes), fmt.Sprint(b.label, b.sharded, b.nodes))
	})
	var text strings.Builder
	text.WriteString("| workload | cluster | reservations/s | rejected with 409, % | 503, 504 and other errors |")
	text.WriteString(" transfers per reservation | CPU: mean; busiest | idle CPU | history CPU |\n")
	text.WriteString("|---|---|---|---|---|---|---|---|---|\n")
	for _, d := range workloads {
		for _, l := range layouts {
			y := g[trial{l, d.name}]
			fmt.Fprintf(&text, "| %s | %v | %s | %s | %s | %.2f | %.0f%%; %.0f%% | %.0f%% | %.0f%% |\n",
				d.name, l, y.throughput, y.rejected, y.failed, y.transfers.median(),
				100*y.used.median(), 100*y.busiest.median(), 100*y.idle.median(), 100*y.history.median())
		}
	}
	return text.String()
}

const (
	// longSaleDuration includes the write of the sales history, which starts after at most a minute.
	longSaleDuration = 65 * time.Second
	// longSaleUnits is the stock of each SKU. The ordinary catalog would sell out in less than half of the time.
	longSaleUnits = 150
)

// measureLongSale runs three-SKU carts on the largest clusters for long enough to include the cost of the sales
// history.
func (b *benchmark) measureLongSale(stopped context.Context) {
	stock := uniformCatalog(ordinaryCatalog.prefix, catalogSKUs, longSaleUnits)
	d := newWorkload(cartWorkload.name, stock, cartWorkload.lines, cartWorkload.connectionsPerMachine)
	layouts := b.largestLayouts()
	rates := make(map[layout]samples)
	b.forEachLayout(stopped, layouts, func(l layout, m *limitedCluster) {
		short, _ := m.measure(d, measurementDuration)
		long, history := m.measure(d, longSaleDuration)
		// The history that is still unwritten at the end of the run would have taken CPU time from the sale.
		chargedRate := long.rate() / (1 + history)
		rates[l] = append(rates[l], chargedRate)
		name := fmt.Sprintf("%s for %v, %v", d.name, longSaleDuration, l)
		b.recordOutcomes(name, long.loadResult)
		b.record(noTarget, long.rate()/short.rate(), "%s: throughput ÷ a run of %v", name, measurementDuration)
		b.record(noTarget, long.elections, "%s: elections", name)
		b.record(noTarget, 100*history, "%s: CPU time for the remaining history, %% of the run's quota", name)
		b.record(noTarget, chargedRate, "%s: reservations/s, including the remaining history", name)
	})
	sharded := layouts[len(layouts)-1]
	for _, baseline := range layouts[:len(layouts)-1] {
		for round, rate := range rates[sharded] {
			b.record(noTarget, rate/rates[baseline][round], "%s for %v, including the remaining history: (%v) ÷ (%v)",
				d.name, longSaleDuration, sharded, baseline)
		}
	}
	b.printResults()
}
