package router

import "github.com/prometheus/client_golang/prometheus"

// Metrics are a router's metrics.
type Metrics struct {
	inFlight prometheus.Gauge
	rounds   prometheus.Counter

	waiting   prometheus.Gauge
	edge      prometheus.Counter
	abandoned prometheus.Counter
	replays   prometheus.Counter
}

// NewMetrics creates the metrics and registers them. It panics if r has them already.
func NewMetrics(r prometheus.Registerer) *Metrics {
	m := &Metrics{
		inFlight: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "stockade_router_requests_in_flight",
			Help: "Requests that the router is currently processing. Each batch item counts as one request.",
		}),
		rounds: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "stockade_router_cut_rounds_total",
			Help: "Rounds of reading a SKU from all shards. The router repeats the read until the results are consistent.",
		}),
		waiting: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "stockade_router_requests_waiting",
			Help: "Current requests that are allowed to wait for stock (wait_ms). They do not count as in flight.",
		}),
		edge: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "stockade_router_edge_refusals_total",
			Help: "Requests without an idempotency key or buyer ID that the router rejected as out of stock from cached stock levels, without contacting a shard.",
		}),
		abandoned: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "stockade_router_abandoned_reservations_total",
			Help: "Reservations without an idempotency key that were canceled because the client disconnected before they were created.",
		}),
		replays: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "stockade_router_replays_total",
			Help: "Requests that returned the stored result for their idempotency key.",
		}),
	}
	r.MustRegister(m.inFlight, m.rounds, m.waiting, m.edge, m.abandoned, m.replays)
	return m
}
