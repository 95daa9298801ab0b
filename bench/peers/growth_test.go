package peers

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"stockade/bench/peers/internal/slowclock"
)

// growthPath is a way to grow a cluster. Each layout has twice the machines of the one before.
type growthPath struct {
	name    string
	layouts []layout
}

// growthPaths starts with the path that the manual advises.
var growthPaths = []growthPath{
	{"Routers first, as advised", pathWithShards(1, 1, 1, 2)},
	{"Routers only", pathWithShards(1, 1, 1, 1)},
	{"One shard per three nodes", pathWithShards(1, 2, 4, 8)},
}

// pathWithShards returns layouts of 3, 6, 12 and more machines with the given numbers of shards.
func pathWithShards(shards ...int) (layouts []layout) {
	for i, n := range shards {
		layouts = append(layouts, layout{machines: 3 << i, shards: n})
	}
	return layouts
}

// shardLayouts contains the ways to divide 24 machines that are compared for every kind of traffic.
var shardLayouts = []layout{{machines: 24, shards: 1}, {machines: 24, shards: 2}, {machines: 24, shards: 4}}

// TestGrowth runs the parts of make growth, which bench/GROWTH.md describes.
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

	b := &benchmark{T: t, programDir: t.TempDir()}
	ranParts := 0
	part := func(name string, run func(*benchmark)) {
		b.subtest(name, func(b *benchmark) {
			ranParts++
			b.must(ctx.Err())
			run(b)
		})
	}
	part("mix", func(b *benchmark) { b.newSimulator(ctx).measureGrowthPaths(ctx, picture) })
	part("checkouts", func(b *benchmark) { b.newSimulator(ctx).compareShards(ctx, "checkouts") })
	part("few", func(b *benchmark) { b.newSimulator(ctx).compareShards(ctx, "few") })
	part("cpu", func(b *benchmark) { b.newSimulator(ctx).measureCPUTimes(ctx) })
	part("before", func(b *benchmark) {
		checkout := os.Getenv("PEERS_BEFORE")
		if checkout == "" {
			b.Skip("set BEFORE to the directory of another checkout")
		}
		b.newSimulator(ctx).compareBuilds(ctx, checkout)
	})
	part("sales", func(b *benchmark) { b.checkWholeSales(ctx, shortSales...) })
	part("long", func(b *benchmark) { b.checkWholeSales(ctx, longSale) })
	if ranParts == 0 {
		t.Error("PART selects no part. bench/GROWTH.md lists their names.")
	}
}

// newSimulator builds this source tree with the slow clock.
func (b *benchmark) newSimulator(ctx context.Context) simulator {
	cores, err := chooseHostCores()
	b.must(err)
	checkout, err := filepath.Abs("../..")
	b.must(err)
	program := filepath.Join(b.programDir, "slow-stockade")
	b.must(slowclock.Build(ctx, checkout, program))
	return simulator{benchmark: b, cores: cores, program: program}
}

// measureGrowthPaths sends the mix to the layouts of all paths and to shardLayouts, and draws the chart if the results are valid.
func (s simulator) measureGrowthPaths(ctx context.Context, picture string) {
	var layouts []layout
	for _, path := range growthPaths {
		layouts = append(layouts, path.layouts...)
	}
	layouts = append(layouts, shardLayouts...)
	slices.SortFunc(layouts, func(a, b layout) int { return cmp.Or(a.machines-b.machines, a.shards-b.shards) })
	layouts = slices.Compact(layouts)

	results := s.compare(ctx, "mix", layouts)
	fmt.Printf("\n%s", results.table())
	for _, path := range growthPaths {
		fmt.Printf("\n%s:\n", path.name)
		for i, l := range path.layouts[1:] {
			fmt.Printf("- %s\n", results.ratioLine(l, path.layouts[i]))
		}
	}
	if !s.Failed() {
		s.must(os.WriteFile(picture, []byte(drawGrowthChart(results, growthPaths)), 0o644))
		fmt.Println("\nWrote the chart to", picture)
	}
}

func (s simulator) compareShards(ctx context.Context, part string) {
	fmt.Printf("\n%s\n", s.compare(ctx, part, shardLayouts).table())
}

// compareBuilds sends the mix to the smallest and the largest cluster of the advised path, of this build and of another
// checkout.
func (s simulator) compareBuilds(ctx context.Context, checkout string) {
	if _, err := os.Stat(filepath.Join(checkout, "go.mod")); err != nil {
		s.Fatalf("BEFORE must be the directory of a checkout, because make growth compiles it with a slow clock: %v", err)
	}
	s.beforeProgram = filepath.Join(s.programDir, "slow-stockade-before")
	s.must(slowclock.Build(ctx, checkout, s.beforeProgram))

	var layouts []layout
	advised := growthPaths[0].layouts
	for _, l := range []layout{advised[0], advised[len(advised)-1]} {
		layouts = append(layouts, layout{machines: l.machines, shards: l.shards, isBefore: true}, l)
	}
	results := s.compare(ctx, "mix", layouts)
	fmt.Printf("\n%s\n", results.table())
	for pair := range slices.Chunk(layouts, 2) {
		fmt.Printf("- %s\n", results.ratioLine(pair[1], pair[0]))
	}
}
