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
