package httpapi

import (
	"math"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"stockade/allocator"
	"stockade/router/console"
	"stockade/router/httpapi/problems"
)

// opNone counts requests that no route answers.
const opNone = "none"

// Metrics counts what the handlers do. One Metrics serves all handlers of a
// process. Its labels are bounded: operations are the routes', codes the rows of
// the table of problems.
type Metrics struct {
	requests   *prometheus.CounterVec
	batchItems *prometheus.CounterVec
	durations  *prometheus.HistogramVec
	inFlight   prometheus.Gauge
	panics     prometheus.Counter

	reserved, soldOut, rejected, failed atomic.Uint64 // see Reservations
}

// NewMetrics registers the metrics. It panics when they are registered already,
// which is a fault of the wiring.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	m := &Metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "stockade_http_requests_total",
			Help: "Completed HTTP requests, by operation, HTTP status and error code. The code is ok for success, and client-gone if the client disconnected before the response.",
		}, []string{"operation", "status", "code"}),
		batchItems: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "stockade_http_batch_items_total",
			Help: "Completed batch items, by operation and error code. The code is ok for success.",
		}, []string{"operation", "code"}),
		durations: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:                        "stockade_http_request_duration_seconds",
			Help:                        "Time from receiving the request headers to finishing the response, by operation.",
			Buckets:                     []float64{.001, .002, .005, .01, .02, .05, .1, .2, .5, 1, 2, 5, 10},
			NativeHistogramBucketFactor: 1.1, NativeHistogramMaxBucketNumber: 100, NativeHistogramMinResetDuration: time.Hour,
		}, []string{"operation"}),
		inFlight: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "stockade_http_in_flight",
			Help: "HTTP requests currently being served.",
		}),
		panics: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "stockade_http_panics_total",
			Help: "Panics in HTTP handlers. Each panic is logged and returns status 500.",
		}),
	}
	reg.MustRegister(m.requests, m.batchItems, m.durations, m.inFlight, m.panics)
	return m
}

// A client that went away before its answer counts as this in metrics, with the
// status that nginx has made usual. Nobody is ever told.
const (
	codeOK           = "ok" // no problem
	statusClientGone = 499
	codeClientGone   = "client-gone"
)

// recordRequest counts an answered request.
func (m *Metrics) recordRequest(r *endpoint, status int, code string, took time.Duration) {
	if r != nil && r.op == opReserve {
		m.countReservations(code, 1)
	}
	if r == nil {
		m.requests.WithLabelValues(opNone, strconv.Itoa(status), code).Inc()
		return
	}
	seconds := r.durations
	if seconds == nil {
		seconds = m.durations.WithLabelValues(r.op)
	}
	seconds.Observe(took.Seconds())
	r.responses.counter(m.requests, requestOutcome{status, code}).Inc()
}

// requestOutcome is how a request ended.
type requestOutcome struct {
	status int
	code   string
}

// responseCounters counts the answers of one operation. It remembers their series, because
// finding one by three labels shows in a profile. It is safe for concurrent use.
type responseCounters struct {
	op string

	mu     sync.RWMutex
	series map[requestOutcome]prometheus.Counter // as many as there are codes
}

// newResponseCounters makes the series of the answers that alerts look for, those of sales with 5xx:
// rate() does not see the first step of a counter that did not exist before it.
func newResponseCounters(r *endpoint, m *Metrics) *responseCounters {
	counters := &responseCounters{op: r.op, series: make(map[requestOutcome]prometheus.Counter)}
	if r.role != roleSell {
		return counters
	}
	for _, p := range problems.All() {
		if p.Status >= http.StatusInternalServerError && p.Code != problems.NotReady && p.Code != problems.NotLive { // those two are for probes
			counters.counter(m.requests, requestOutcome{p.Status, p.Code})
			if r.body == bodyBatch {
				m.batchItems.WithLabelValues(r.op, p.Code)
			}
		}
	}
	return counters
}

func (r *responseCounters) counter(vec *prometheus.CounterVec, outcome requestOutcome) prometheus.Counter {
	r.mu.RLock()
	c, ok := r.series[outcome]
	r.mu.RUnlock()
	if ok {
		return c
	}
	c = vec.WithLabelValues(r.op, strconv.Itoa(outcome.status), outcome.code)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.series[outcome] = c
	return c
}

// countBatchItems counts items of a batch.
func (m *Metrics) countBatchItems(op, code string, n int) {
	m.batchItems.WithLabelValues(op, code).Add(float64(n))
	if op == opReserveBatch {
		m.countReservations(code, n)
	}
}

// countReservations counts reservations that were answered with a code.
func (m *Metrics) countReservations(code string, n int) {
	counter := &m.rejected
	switch row, known := problems.Explain(code); {
	case code == codeOK:
		counter = &m.reserved
	case code == allocator.CodeInsufficientStock.String():
		counter = &m.soldOut
	case code == problems.RateLimited: // the sender sent too much
	case !known || row.Retryable || row.Status >= http.StatusInternalServerError:
		counter = &m.failed
	}
	counter.Add(uint64(n))
}

// Reservations counts the reservations answered so far.
func (m *Metrics) Reservations() console.Outcomes {
	return console.Outcomes{Reserved: m.reserved.Load(), SoldOut: m.soldOut.Load(), Refused: m.rejected.Load(), Failed: m.failed.Load()}
}

// Durations counts the requests for reservations so far by how long they took.
func (m *Metrics) Durations() console.Durations {
	durations := make(console.Durations)
	for _, op := range []string{opReserve, opReserveBatch} {
		var metric dto.Metric
		histogram, ok := m.durations.WithLabelValues(op).(prometheus.Metric)
		if !ok || histogram.Write(&metric) != nil {
			continue
		}
		h := metric.GetHistogram()
		index, count, next := int32(0), int64(0), 0
		for _, span := range h.GetPositiveSpan() {
			index += span.GetOffset()
			for range span.GetLength() {
				count += h.GetPositiveDelta()[next]
				durations[int64(1e6*math.Exp2(math.Ldexp(float64(index), -int(h.GetSchema()))))] += uint64(count)
				index, next = index+1, next+1
			}
		}
	}
	return durations
}
