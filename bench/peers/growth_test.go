package peers

import (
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

// advisedLayouts is the way to grow a cluster that the manual advises. Each layout has twice the machines of the one before.
var advisedLayouts = []layout{{machines: 3, shards: 1}, {machines: 6, shards: 1}, leaderLayout, {machines: 24, shards: 2}}

// twoCoreLayout is the largest advised layout with a second core for each leader, which the manual advises before more shards.
var twoCoreLayout = layout{machines: 24, shards: 2, extraLeaderCores: 1}

// leaderLayout is the largest advised layout with one shard. The leader's CPU time per request is measured in it.
var leaderLayout = layout{machines: 12, shards: 1}

// shardLayouts contains the ways to divide 24 machines that are compared for every kind of traffic.
var shardLayouts = []layout{{machines: 24, shards: 1}, {machines: 24, shards: 2}, {machines: 24, shards: 4}}

// TestSimulatedMachines runs the parts of make bench that bench/GROWTH.md describes.
func TestSimulatedMachines(t *testing.T) {
	// Catch signals, so that the control groups are always removed. SIGPIPE does not end the benchmark, because a write
	// to the connection of a stopped node raises it too.
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	defer signal.Reset(syscall.SIGPIPE)

	b := &benchmark{T: t, programDir: t.TempDir()}
	part := func(name string, run func(*benchmark)) {
		b.subtest(name, func(b *benchmark) {
			b.must(ctx.Err())
			run(b)
		})
	}
	part("growth", func(b *benchmark) { b.newSimulator(ctx).measureGrowth(ctx) })
	part("shards", func(b *benchmark) { b.newSimulator(ctx).compareShards(ctx) })
	part("builds", func(b *benchmark) { b.newSimulator(ctx).compareBuilds(ctx, os.Getenv("PEERS_BEFORE")) })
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

// measureGrowth prints the throughput of the advised layouts, and the leader's CPU time per request. The time for the mix comes
// from the same rounds as the throughput, so that the two agree.
func (s simulator) measureGrowth(ctx context.Context) {
	leaderTimes := make(map[cpuWorkload]samples)
	s.runAlone(mixedSaleWork.traffic, func(s simulator) {
		results := s.compare(ctx, mixedSaleWork.traffic, slices.Concat(advisedLayouts, []layout{twoCoreLayout}))
		fmt.Printf("\n%s\n%s\n", results.growthTable(), results.table())
		leaderTimes[mixedSaleWork] = results.of(leaderLayout).leaderMicros(mixedSaleWork)
	})
	for _, w := range singleWorkloads {
		s.runAlone(w.traffic, func(s simulator) {
			results := s.compare(ctx, w.traffic, []layout{leaderLayout})
			fmt.Printf("\n%s\n", results.table())
			leaderTimes[w] = results.of(leaderLayout).leaderMicros(w)
		})
	}
	fmt.Println("\n| Work | Leader, µs |\n|---|---|")
	for _, w := range cpuWorkloads {
		if micros, wasMeasured := leaderTimes[w]; wasMeasured {
			fmt.Printf("| %s | %v |\n", w.title, micros)
		}
	}
}

// compareShards sends each kind of traffic to shardLayouts.
func (s simulator) compareShards(ctx context.Context) {
	for _, name := range []string{"mix", "checkouts", "few"} {
		s.runAlone(name, func(s simulator) { fmt.Printf("\n%s\n", s.compare(ctx, name, shardLayouts).table()) })
	}
}

// runAlone runs f as a subtest. Its clusters stop when it ends, so that they take no CPU time from the next measurement.
func (s simulator) runAlone(name string, f func(simulator)) {
	s.subtest(name, func(b *benchmark) {
		alone := s
		alone.benchmark = b
		f(alone)
	})
}

// compareBuilds sends the mix to the smallest and the largest cluster of the advised path, of this build and of another
// checkout.
func (s simulator) compareBuilds(ctx context.Context, checkout string) {
	if _, err := os.Stat(filepath.Join(checkout, "go.mod")); err != nil {
		s.Fatalf("BEFORE must be the directory of a checkout, because this part compiles it with a slow clock: %v", err)
	}
	s.beforeProgram = filepath.Join(s.programDir, "slow-stockade-before")
	s.must(slowclock.Build(ctx, checkout, s.beforeProgram))

	var layouts []layout
	for _, l := range []layout{advisedLayouts[0], advisedLayouts[len(advisedLayouts)-1]} {
		layouts = append(layouts, layout{machines: l.machines, shards: l.shards, isBefore: true}, l)
	}
	results := s.compare(ctx, "mix", layouts)
	fmt.Printf("\n%s\n", results.table())
	fmt.Println("| Cluster | Requests/s relative to the BEFORE build |\n|---|---|")
	for pair := range slices.Chunk(results, 2) {
		fmt.Printf("| %v | %v |\n", pair[1].layout, pair[1].relativeTo(pair[0]))
	}
}
