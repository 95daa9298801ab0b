package httpapi

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// reserveLatencyBounds are the upper bounds of the buckets, in seconds. They end beyond the longest wait for stock.
var reserveLatencyBounds = [...]float64{.001, .002, .005, .01, .02, .05, .1, .2, .5, 1, 2, 5, 10, 20, 50}

var reserveLatencyDesc = prometheus.NewDesc("stockade_http_reserve_duration_seconds",
	"Time from receiving a reservation request to finishing the response. Each item of a batch counts once, with the duration of its batch.",
	nil, nil)

// reserveLatency is a histogram of how long buyers wait for a reservation. Unlike prometheus.Histogram, it records all
// items of a batch in one step. It is safe for concurrent use.
type reserveLatency struct {
	counts      [len(reserveLatencyBounds) + 1]atomic.Uint64 // The last bucket has no upper bound.
	totalMicros atomic.Int64
}

// observe records n reservation requests with the same duration.
func (h *reserveLatency) observe(took time.Duration, n int) {
	bucket, _ := slices.BinarySearch(reserveLatencyBounds[:], took.Seconds())
	h.counts[bucket].Add(uint64(n))
	h.totalMicros.Add(took.Microseconds() * int64(n))
}

// Describe implements prometheus.Collector.
func (h *reserveLatency) Describe(ch chan<- *prometheus.Desc) { ch <- reserveLatencyDesc }

// Collect implements prometheus.Collector.
func (h *reserveLatency) Collect(ch chan<- prometheus.Metric) {
	var count uint64
	cumulative := make(map[float64]uint64)
	for i, bound := range reserveLatencyBounds {
		count += h.counts[i].Load()
		cumulative[bound] = count
	}
	count += h.counts[len(reserveLatencyBounds)].Load()
	seconds := float64(h.totalMicros.Load()) / 1e6
	ch <- prometheus.MustNewConstHistogram(reserveLatencyDesc, count, seconds, cumulative)
}
