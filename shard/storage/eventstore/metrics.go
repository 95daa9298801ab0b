package eventstore

import (
	"strconv"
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
		"Size of the replica's event history on disk.", []string{"shard"}, nil)
	ageDesc = prometheus.NewDesc("stockade_event_history_age_seconds",
		"Age of the oldest event in the replica's event history on disk, or 0 if there is none.", []string{"shard"}, nil)
	holesDesc = prometheus.NewDesc("stockade_event_history_holes",
		"Ranges of events after its oldest event that the replica lacks. Other replicas normally fill them.", []string{"shard"}, nil)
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
	values <- prometheus.MustNewConstMetric(pausedDesc, prometheus.GaugeValue, paused)
	for _, h := range m.store.all() {
		shard := strconv.Itoa(int(h.cfg.Shard))
		u := h.usage()
		var age time.Duration
		if u.bytes > 0 {
			age = max(0, m.store.cfg.Now().Sub(time.UnixMilli(u.oldestMillis)))
		}
		holes := h.missing(events.Range{First: h.Oldest().Index, Next: h.cfg.Buffer.Retained().First})
		values <- prometheus.MustNewConstMetric(bytesDesc, prometheus.GaugeValue, float64(u.bytes), shard)
		values <- prometheus.MustNewConstMetric(ageDesc, prometheus.GaugeValue, age.Seconds(), shard)
		values <- prometheus.MustNewConstMetric(holesDesc, prometheus.GaugeValue, float64(len(holes)), shard)
	}
}
