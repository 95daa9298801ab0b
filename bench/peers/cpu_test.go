package peers

import (
	"context"
	"fmt"
	"strings"
)

// A process is most efficient at its limit, where its batches are largest. The router and the leader are therefore
// measured in different clusters.
var (
	busyRouterLayout = layout{machines: nodesPerShard + 1, shards: 1, sparesNodes: true}
	busyLeaderLayout = layout{machines: 24, shards: 1, sparesNodes: true}
)

// cpuWorkloads contains the rows of the table of CPU times.
var cpuWorkloads = []struct {
	title    string
	traffic  string  // The key in trafficByName.
	requests float64 // The number of requests that the row counts.
}{
	{"View of a SKU in a large catalog", "views", 1},
	{"Reservation that is rejected as sold out", "rejections", 1},
	{"Checkout: a reservation and its confirmation", "checkouts", 2},
	{"Average request of a mixed sale", "mix", 1},
}

// measureCPUTimes prints the table on which docs/operations/sizing.md rests.
func (s simulator) measureCPUTimes(ctx context.Context) {
	var table strings.Builder
	table.WriteString("| Work | Router, µs | Leader, µs |\n|---|---|---|\n")
	for _, w := range cpuWorkloads {
		router := s.measureAlone(ctx, w.traffic, busyRouterLayout).column(func(r roundResult) float64 { return w.requests * r.routerMicros })
		leader := s.measureAlone(ctx, w.traffic, busyLeaderLayout).column(func(r roundResult) float64 { return w.requests * r.leaderMicros })
		if s.Failed() {
			return
		}
		if len(router) > 0 && len(leader) > 0 { // PART can select single measurements.
			fmt.Fprintf(&table, "| %s | %v | %v |\n", w.title, router, leader)
		}
	}
	fmt.Printf("\n%s\n", &table)
}

// measureAlone measures one cluster and stops it, so that it does not share the CPU's caches with the next.
func (s simulator) measureAlone(ctx context.Context, part string, l layout) (result layoutResult) {
	s.subtest(fmt.Sprintf("%s on %v", part, l), func(b *benchmark) {
		alone := s
		alone.benchmark = b
		results := alone.compare(ctx, part, []layout{l})
		fmt.Printf("\n%s\n", results.table())
		result = results.of(l)
	})
	return result
}
