package history

import "github.com/prometheus/client_golang/prometheus"

// metrics holds the counters of a Store.
type metrics struct {
	earlyDeletions                  *prometheus.CounterVec
	deletedForSize, deletedForSpace prometheus.Counter
}

func newMetrics() metrics {
	deletions := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "stockade_sales_history_early_deletions_total",
		Help: "Parts of the sales history or the audit log that were deleted before their age limit, because of the size limit (size) or low disk space (disk). A part covers up to an hour.",
	}, []string{"reason"})
	return metrics{
		earlyDeletions:  deletions,
		deletedForSize:  deletions.WithLabelValues("size"),
		deletedForSpace: deletions.WithLabelValues("disk"),
	}
}

// RegisterMetrics registers the metrics of the store.
func (s *Store) RegisterMetrics(r prometheus.Registerer) { r.MustRegister(s.metrics.earlyDeletions) }

// auditFailures counts the audit records that did not get their copies.
type auditFailures struct {
	byOutcome           *prometheus.CounterVec
	late, oneCopy, lost prometheus.Counter
}

func newAuditFailures() auditFailures {
	failures := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "stockade_audit_log_write_failures_total",
		Help: "Audit log entries of this process that two nodes did not have in time for the response (late), that only one of several nodes has stored (one_copy), or that no node has acknowledged (lost). A late entry can also count under another outcome.",
	}, []string{"outcome"})
	return auditFailures{
		byOutcome: failures,
		late:      failures.WithLabelValues("late"),
		oneCopy:   failures.WithLabelValues("one_copy"),
		lost:      failures.WithLabelValues("lost"),
	}
}

// RegisterMetrics registers the metrics of the recorder.
func (r *Recorder) RegisterMetrics(registry prometheus.Registerer) {
	registry.MustRegister(r.audit.failures.byOutcome)
}
