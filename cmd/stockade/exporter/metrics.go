package exporter

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics holds the counters of an Exporter. It is safe for concurrent use.
type metrics struct {
	deliveredEvents atomic.Int64
	gaps            atomic.Int64
	lastGapUnixTime atomic.Int64
}

func (m *metrics) recordGap() {
	m.gaps.Add(1)
	m.lastGapUnixTime.Store(time.Now().Unix())
}

// backgroundStatus returns the status of a backgroundSink, or an empty status for another sink.
func (w *Exporter) backgroundStatus() deliveryStatus {
	if background, ok := w.Sink.(backgroundSink); ok {
		return background.status()
	}
	return deliveryStatus{}
}

func (w *Exporter) currentLag() time.Duration {
	return w.lag.current(w.backgroundStatus().oldestQueued)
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
		}, func() float64 { return float64(w.metrics.deliveredEvents.Load() + w.backgroundStatus().delivered) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "stockade_sink_refused_events_total",
			Help: "Total number of events that `stockade events` stopped retrying because the webhook kept rejecting them. They are saved next to the --state file, in a file with the suffix .refused.",
		}, func() float64 { return float64(w.backgroundStatus().abandoned) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "stockade_sink_refused_file_bytes",
			Help: "Size of the .refused file, which contains the abandoned webhook events that have not been resent. 0 if there are none. NaN if the file cannot be examined.",
		}, func() float64 { return w.backgroundStatus().abandonedFileBytes }),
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
			Help: "Age of the oldest event that `stockade events` has not delivered, in seconds. 0 if it is up to date. The value also grows while the cluster, one of its shards or the destination is unreachable. On a standby, it grows while no exporter writes to the destination.",
		}, func() float64 { return w.currentLag().Seconds() }),
	)
}
