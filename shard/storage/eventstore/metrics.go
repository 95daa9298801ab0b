package eventstore

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/raftfsm/events"
)

// metrics holds the counters of a store, and collects the gauges of its histories.
type metrics struct {
	store                           *Store
	writeFailures                   prometheus.Counter
	deletedForSize, deletedForSpace prometheus.Counter
}

var (
	bytesDesc = prometheus.NewDesc("stockade_event_history_bytes",
		"Size of the node's event history on disk.", nil, nil)
	ageDesc = prometheus.NewDesc("stockade_event_history_age_seconds",
		"Age of the oldest event in the node's event history on disk, or 0 if there is none.", nil, nil)
	holesDesc = prometheus.NewDesc("stockade_event_history_holes",
		"Ranges of events that the node's replicas lack, not counting those before a replica's oldest event. Other replicas normally fill them.", nil, nil)
	pausedDesc = prometheus.NewDesc("stockade_event_history_paused",
		"1 if the node stores no event history because its disk is low on space, otherwise 0.", nil, nil)
)

// newMetrics creates the metrics of a store, and registers them unless r is nil.
func newMetrics(r prometheus.Registerer, s *Store) *metrics {
	deletions := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "stockade_event_history_early_deletions_total",
		Help: "Segments of the event history that were deleted before their age limit, because of the size limit (size) or low disk space (disk).",
	}, []string{"reason"})
	m := &metrics{
		store: s,
		writeFailures: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "stockade_event_history_write_failures_total",
			Help: "Writes to the event history that failed or timed out. They do not affect sales.",
		}),
		deletedForSize:  deletions.WithLabelValues("size"),
		deletedForSpace: deletions.WithLabelValues("disk"),
	}
	if r != nil {
		r.MustRegister(m, m.writeFailures, deletions)
	}
	return m
}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(descs chan<- *prometheus.Desc) {
	descs <- bytesDesc
	descs <- ageDesc
	descs <- holesDesc
	descs <- pausedDesc
}

// Collect implements prometheus.Collector.
func (m *metrics) Collect(values chan<- prometheus.Metric) {
	paused := 0.0
	if m.store.lowOnSpace.Load() {
		paused = 1
	}
	var bytes int64
	var age time.Duration
	holes := 0
	for _, h := range m.store.all() {
		if u := h.usage(); u.bytes > 0 {
			bytes += u.bytes
			age = max(age, m.store.cfg.Now().Sub(time.UnixMilli(u.oldestMillis)))
		}
		holes += len(h.missing(events.Range{First: h.Oldest().Index, Next: h.cfg.Buffer.Retained().First}))
	}
	values <- prometheus.MustNewConstMetric(bytesDesc, prometheus.GaugeValue, float64(bytes))
	values <- prometheus.MustNewConstMetric(ageDesc, prometheus.GaugeValue, age.Seconds())
	values <- prometheus.MustNewConstMetric(holesDesc, prometheus.GaugeValue, float64(holes))
	values <- prometheus.MustNewConstMetric(pausedDesc, prometheus.GaugeValue, paused)
}
