package levels

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics holds the Prometheus metrics of a Table.
type metrics struct {
	polls       *prometheus.CounterVec // by result
	cacheAge    prometheus.Histogram
	trackedSKUs prometheus.Gauge
}

// These are the values of the result label of the poll counter.
const (
	pollAnswered = "answered"
	pollFailed   = "failed"
)

func newMetrics(r prometheus.Registerer) *metrics {
	m := &metrics{
		polls: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "stockade_levels_polls_total",
			Help: "Requests that this process sent to nodes to refresh its stock level cache. Values of `result`: `answered` and `failed`.",
		}, []string{"result"}),
		cacheAge: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:                        "stockade_levels_age_seconds",
			Help:                        "Age of the oldest data in the stock level cache. Sampled every 10 ms while the cache tracks any SKU.",
			Buckets:                     []float64{.005, .01, .015, .02, .03, .04, .05, .075, .1, .25, 1, 10},
			NativeHistogramBucketFactor: 1.1, NativeHistogramMaxBucketNumber: 100, NativeHistogramMinResetDuration: time.Hour,
		}),
		trackedSKUs: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "stockade_levels_wanted_skus",
			Help: "SKUs that the stock level cache is currently keeping up to date.",
		}),
	}
	if r != nil {
		r.MustRegister(m.polls, m.cacheAge, m.trackedSKUs)
	}
	return m
}
