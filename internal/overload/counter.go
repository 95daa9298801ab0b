package overload

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"
)

// Counter counts the rejections of each limit in one process. It is safe for concurrent use.
type Counter struct {
	*prometheus.CounterVec
	series [limitCount]prometheus.Counter // They save a label lookup for each rejection.
}

// SharedCounter returns the counter of a registry, and registers it on the first call. All layers of a process therefore
// count in one metric. If r is nil, SharedCounter returns a new counter that is not registered.
func SharedCounter(r prometheus.Registerer) *Counter {
	c := &Counter{CounterVec: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "stockade_overload_rejections_total",
		Help: "Requests and batch items that a limit of this process rejected as `overloaded` or `memory-full`. A leader also counts the requests that other processes forwarded to it. The runbook StockadeShedding explains the values of `limit`.",
	}, []string{"limit"})}
	for limit := None + 1; limit < limitCount; limit++ {
		c.series[limit] = c.WithLabelValues(limit.String())
	}
	if r == nil {
		return c
	}
	err := r.Register(c)
	if registered, ok := errors.AsType[prometheus.AlreadyRegisteredError](err); ok {
		return registered.ExistingCollector.(*Counter)
	}
	if err != nil {
		panic(err) // This is a programming error, for which MustRegister panics too.
	}
	return c
}

// Count records that a limit has rejected n requests or batch items. The limit must not be None.
func (c *Counter) Count(limit Limit, n int) { c.series[limit].Add(float64(n)) }
