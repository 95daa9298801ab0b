package sink

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics holds the counters of an Exporter. It is safe for concurrent use.
type metrics struct {
	deliveredEvents atomic.Int64
	abandonedEvents atomic.Int64
	gaps            atomic.Int64
	lastGapUnixTime atomic.Int64
}

func (m *metrics) recordWrite(result Result) {
	m.deliveredEvents.Add(int64(result.Delivered))
	m.abandonedEvents.Add(int64(result.Abandoned))
}

func (m *metrics) recordGap() {
	m.gaps.Add(1)
	m.lastGapUnixTime.Store(time.Now().Unix())
}

// RegisterMetrics registers the exporter's Prometheus metrics.
func (w *Exporter) RegisterMetrics(r prometheus.Registerer) {
	valueOf := func(n *atomic.Int64) func() float64 {
		return func() float64 { return float64(n.Load()) }
	}
	r.MustRegister(
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "stockade_sink_events_total",
			Help: "Total number of events that `stockade events` delivered to its destination.",
		}, valueOf(&w.metrics.deliveredEvents)),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "stockade_sink_refused_events_total",
			Help: "Total number of events that `stockade events` stopped retrying because the webhook kept rejecting them. They are saved next to the --state file, in a file with the suffix .refused.",
		}, valueOf(&w.metrics.abandonedEvents)),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "stockade_sink_gaps_total",
			Help: "Total number of times that `stockade events` skipped events because the cluster no longer retained them.",
		}, valueOf(&w.metrics.gaps)),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "stockade_sink_last_gap_timestamp_seconds",
			Help: "Unix time at which this `stockade events` process last skipped events. 0 if it has skipped none.",
		}, valueOf(&w.metrics.lastGapUnixTime)),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "stockade_sink_behind_seconds",
			Help: "Age of the oldest event that `stockade events` has not delivered, in seconds. 0 if it is up to date or on standby. The value also grows while the cluster, one of its shards or the destination is unreachable.",
		}, func() float64 { return w.lag.current().Seconds() }),
	)
}
