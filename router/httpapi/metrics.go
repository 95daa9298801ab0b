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
	requests *prometheus.CounterVec
	items    *prometheus.CounterVec
	seconds  *prometheus.HistogramVec
	inFlight prometheus.Gauge
	panics   prometheus.Counter

	reserved, soldOut, refused, failed atomic.Uint64 // see Reservations
}

// NewMetrics registers the metrics. It panics when they are registered already,
// which is a fault of the wiring.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	m := &Metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "stockade_http_requests_total",
			Help: "Completed HTTP requests, by operation, HTTP status and error code. The code is ok for success, and client-gone if the client disconnected before the response.",
		}, []string{"operation", "status", "code"}),
		items: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "stockade_http_batch_items_total",
			Help: "Completed batch items, by operation and error code. The code is ok for success.",
		}, []string{"operation", "code"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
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
	reg.MustRegister(m.requests, m.items, m.seconds, m.inFlight, m.panics)
	return m
}

// A client that went away before its answer counts as this in metrics, with the
// status that nginx has made usual. Nobody is ever told.
const (
	codeOK           = "ok" // no problem
	statusClientGone = 499
	codeClientGone   = "client-gone"
)

// done counts an answered request.
func (m *Metrics) done(r *endpoint, status int, code string, took time.Duration) {
	if r != nil && r.op == opReserve {
		m.reservation(code, 1)
	}
	if r == nil {
		m.requests.WithLabelValues(opNone, strconv.Itoa(status), code).Inc()
		return
	}
	seconds := r.seconds
	if seconds == nil {
		seconds = m.seconds.WithLabelValues(r.op)
	}
	seconds.Observe(took.Seconds())
	r.ended.counter(m.requests, ending{status, code}).Inc()
}

// ending is how a request ended.
type ending struct {
	status int
	code   string
}

// answerCounts counts the answers of one operation. It remembers their series, because
// finding one by three labels shows in a profile. It is safe for concurrent use.
type answerCounts struct {
	op string

	mu     sync.RWMutex
	series map[ending]prometheus.Counter // as many as there are codes
}

// newAnswerCounts makes the series of the answers that alerts look for, those of sales with 5xx:
// rate() does not see the first step of a counter that did not exist before it.
func newAnswerCounts(r *endpoint, m *Metrics) *answerCounts {
	a := &answerCounts{op: r.op, series: make(map[ending]prometheus.Counter)}
	if r.role != sell {
		return a
	}
	for _, p := range problems.All() {
		if p.Status >= http.StatusInternalServerError && p.Code != problems.NotReady && p.Code != problems.NotLive { // those two are for probes
			a.counter(m.requests, ending{p.Status, p.Code})
			if r.body == list {
				m.items.WithLabelValues(r.op, p.Code)
			}
		}
	}
	return a
}

func (a *answerCounts) counter(all *prometheus.CounterVec, how ending) prometheus.Counter {
	a.mu.RLock()
	c, ok := a.series[how]
	a.mu.RUnlock()
	if ok {
		return c
	}
	c = all.WithLabelValues(a.op, strconv.Itoa(how.status), how.code)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.series[how] = c
	return c
}

// item counts items of a batch.
func (m *Metrics) item(op, code string, n int) {
	m.items.WithLabelValues(op, code).Add(float64(n))
	if op == opReserveBatch {
		m.reservation(code, n)
	}
}

// reservation counts reservations that were answered with a code.
func (m *Metrics) reservation(code string, n int) {
	of := &m.refused
	switch row, known := problems.Explain(code); {
	case code == codeOK:
		of = &m.reserved
	case code == allocator.CodeInsufficientStock.String():
		of = &m.soldOut
	case code == problems.RateLimited: // the sender sent too much
	case !known || row.Retryable || row.Status >= http.StatusInternalServerError:
		of = &m.failed
	}
	of.Add(uint64(n))
}

// Reservations counts the reservations answered so far.
func (m *Metrics) Reservations() console.Outcomes {
	return console.Outcomes{Reserved: m.reserved.Load(), SoldOut: m.soldOut.Load(), Refused: m.refused.Load(), Failed: m.failed.Load()}
}

// Durations counts the requests for reservations so far by how long they took.
func (m *Metrics) Durations() console.Durations {
	all := make(console.Durations)
	for _, op := range []string{opReserve, opReserveBatch} {
		var read dto.Metric
		histogram, ok := m.seconds.WithLabelValues(op).(prometheus.Metric)
		if !ok || histogram.Write(&read) != nil {
			continue
		}
		h := read.GetHistogram()
		index, count, next := int32(0), int64(0), 0
		for _, span := range h.GetPositiveSpan() {
			index += span.GetOffset()
			for range span.GetLength() {
				count += h.GetPositiveDelta()[next]
				all[int64(1e6*math.Exp2(math.Ldexp(float64(index), -int(h.GetSchema()))))] += uint64(count)
				index, next = index+1, next+1
			}
		}
	}
	return all
}
