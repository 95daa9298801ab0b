package raftfsm

import (
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/allocator"
	"stockade/internal/overload"
	"stockade/raftfsm/outcome"
)

// Metrics contains the Prometheus metrics of one replica. Each has the label "shard".
type Metrics struct {
	batchCommands     prometheus.Histogram
	proposedBytes     prometheus.Counter
	commitSeconds     prometheus.Histogram
	applySeconds      prometheus.Histogram
	commandsByOutcome [outcome.Unknown + 1]prometheus.Counter
	queueCommands     prometheus.Gauge
	entriesInFlight   prometheus.Gauge
	freezeSeconds     prometheus.Histogram
	snapshotSeconds   prometheus.Histogram

	overloadRejections *overload.Counter // The whole process shares it, so it has no such label.
}

// NewMetrics creates the metrics of a shard's replica, and registers them unless r is nil. It panics if they are
// already registered.
func NewMetrics(r prometheus.Registerer, shard allocator.ShardID) *Metrics {
	b := metricsBuilder{labels: prometheus.Labels{"shard": strconv.Itoa(int(shard))}}
	m := &Metrics{
		batchCommands: b.histogram("stockade_raft_batch_commands",
			"Number of commands per proposed log entry.", []float64{8, 64}),
		proposedBytes: b.counter("stockade_raft_proposed_bytes_total", "Total size of proposed log entries, in bytes."),
		commitSeconds: b.histogram("stockade_raft_commit_seconds",
			"Time from proposing a log entry until this node applies the entry or the proposal fails.",
			[]float64{.001, .002, .005, .01, .02, .05, .1, .25, 1}),
		applySeconds: b.histogram("stockade_raft_apply_seconds",
			"Time to apply a batch of committed log entries.", nil),
		queueCommands:   b.gauge("stockade_raft_queue_commands", "Commands queued for inclusion in a log entry."),
		entriesInFlight: b.gauge("stockade_raft_inflight_entries", "Proposed log entries that are still waiting for a result."),
		freezeSeconds: b.histogram("stockade_raft_snapshot_freeze_seconds",
			"Time for which a shard stops applying commands while it takes a snapshot.", nil),
		snapshotSeconds: b.histogram("stockade_raft_snapshot_seconds",
			"Time to write a snapshot.", nil),
		overloadRejections: overload.SharedCounter(r),
	}
	b.addProposalCounters(m)
	if r != nil {
		r.MustRegister(b.collectors...)
	}
	return m
}

// metricsBuilder creates metrics and collects them, so that they can be registered together.
type metricsBuilder struct {
	labels     prometheus.Labels
	collectors []prometheus.Collector
}

// histogram creates a native histogram. The classic buckets are only for alerts. Keep them few, because each adds a
// series per shard.
func (b *metricsBuilder) histogram(name, help string, buckets []float64) prometheus.Histogram {
	h := prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: name, Help: help, Buckets: buckets, ConstLabels: b.labels,
		NativeHistogramBucketFactor: 1.1, NativeHistogramMaxBucketNumber: 100, NativeHistogramMinResetDuration: time.Hour,
	})
	b.collectors = append(b.collectors, h)
	return h
}

func (b *metricsBuilder) gauge(name, help string) prometheus.Gauge {
	g := prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help, ConstLabels: b.labels})
	b.collectors = append(b.collectors, g)
	return g
}

func (b *metricsBuilder) counter(name, help string) prometheus.Counter {
	c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help, ConstLabels: b.labels})
	b.collectors = append(b.collectors, c)
	return c
}

// addProposalCounters creates one counter for each outcome. The dispatcher counts the reasons per node, because
// counting them per shard would create too many series.
func (b *metricsBuilder) addProposalCounters(m *Metrics) {
	vec := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name:        "stockade_raft_proposals_total",
		Help:        "Commands submitted to Raft, by outcome. See stockade_dispatch_attempts_total for failure reasons.",
		ConstLabels: b.labels,
	}, []string{"outcome"})
	b.collectors = append(b.collectors, vec)
	for o := outcome.Applied; o <= outcome.Unknown; o++ {
		m.commandsByOutcome[o] = vec.WithLabelValues(o.String())
	}
}
