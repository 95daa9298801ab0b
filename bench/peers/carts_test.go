package peers

import (
	"fmt"
	"slices"
	"time"
)

const (
	largeCartLines = 20
	// overloadConnections is far more connections than the cluster needs to reach its peak throughput.
	overloadConnections = 4096
	// maxLargeCarts ends a run early when half of the stock is reserved, so that hardly any SKU sells out.
	maxLargeCarts = catalogue * catalogueUnits / 2 / largeCartLines
)

// largeCarts compares the goodput of large carts under overload with the best goodput at fewer connections, on six
// active shards. Goodput counts only accepted carts.
func (b *bench) largeCarts() {
	for _, of := range b.builds {
		b.largeCartsOn(of)
	}
}

func (b *bench) largeCartsOn(of build) {
	c := b.cluster(of, 3, defaultShards)
	defer c.kill()
	c.settle()
	c.warmUp(reserve)
	name := func(connections int) string {
		return fmt.Sprintf("%scarts of %d lines, %d connections", of.label, largeCartLines, connections)
	}
	measure := func(connections int) tally {
		prepare(ordinaryCatalog, c)
		client, err := ordinaryCatalog.reserve(largeCartLines).connectAccepted(connections, c.addr)
		b.must(err)
		defer client.close()
		run, err := client.saturateUntil(func(elapsed time.Duration) bool {
			return elapsed >= each || client.made >= maxLargeCarts
		})
		b.must(err)
		b.note(none, run.rate(), "%s: accepted carts/s", name(connections))
		b.note(none, run.rejectedPercent(), "%s: rejected with 409, %%", name(connections))
		b.noteErrors(name(connections), run, none)
		return run
	}
	best := 0.0
	for _, n := range []int{64, 256, 1024} {
		best = max(best, measure(n).rate())
	}
	overload := measure(overloadConnections)
	overloadName := name(overloadConnections)
	b.note(atLeast(0.8), overload.rate()/best, "%s: goodput ÷ the best at fewer connections", overloadName)
	if latencies := slices.Sorted(slices.Values(overload.unavailable)); len(latencies) > 0 {
		b.note(none, percentile(latencies, 50).Seconds()*1000, "%s: median latency of a 503, ms", overloadName)
		b.note(none, percentile(latencies, 99).Seconds()*1000, "%s: p99 latency of a 503, ms", overloadName)
	}
}
