package platform

import (
	"runtime/metrics"
	"slices"
	"time"
)

// schedulingDelayQuantile selects a long wait, but not the longest. Single waits vary widely, even in an idle process.
const schedulingDelayQuantile = 0.99

// schedulingDelays reads the Go runtime's histogram of how long goroutines have waited for a core. The zero value is
// ready to use.
type schedulingDelays struct {
	lastCounts []uint64
}

// sinceLastCall returns the schedulingDelayQuantile of the waits since the last call, or 0 if there were none.
func (d *schedulingDelays) sinceLastCall() time.Duration {
	sample := []metrics.Sample{{Name: "/sched/latencies:seconds"}}
	metrics.Read(sample)
	return d.quantileOfNewWaits(sample[0].Value.Float64Histogram())
}

func (d *schedulingDelays) quantileOfNewWaits(histogram *metrics.Float64Histogram) time.Duration {
	counts := slices.Clone(histogram.Counts)
	for i, count := range d.lastCounts {
		counts[i] -= count
	}
	d.lastCounts = histogram.Counts

	var total, seen uint64
	for _, count := range counts {
		total += count
	}
	for i, count := range counts {
		seen += count
		if seen > 0 && float64(seen) >= schedulingDelayQuantile*float64(total) {
			lowerBound := max(histogram.Buckets[i], 0) // The first bucket starts at minus infinity.
			return time.Duration(lowerBound * float64(time.Second))
		}
	}
	return 0
}
