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
	"stockade/internal/overload"
	"stockade/router/console"
	"stockade/router/problems"
)

// opNone is the operation label for requests that match no route.
const opNone = "none"

// Metrics holds the Prometheus metrics of the HTTP API. All handlers of a process share one Metrics. The label
// values are bounded, because operations come from the route tables and codes from package problems.
type Metrics struct {
	requests   *prometheus.CounterVec
	batchItems *prometheus.CounterVec
	durations  *prometheus.HistogramVec
	inFlight   prometheus.Gauge
	queueTime  prometheus.Counter
	panics     prometheus.Counter

	overloadRejections *overload.Counter
	reserveLatency     reserveLatency

	reserved, soldOut, rejected, failed atomic.Uint64 // These count the responses to reserve requests.
}

// NewMetrics creates and registers the metrics. It panics if they are already registered, which is a programming
// error.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	m := &Metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "stockade_http_requests_total",
			Help: "Completed HTTP requests, by operation, HTTP status and error code. The code is ok for success, and client-gone if the client disconnected before the response. While a shard is failing, an abandoned request keeps the code shard-unavailable or deadline-exceeded.",
		}, []string{"operation", "status", "code"}),
		batchItems: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "stockade_http_batch_items_total",
			Help: "Completed batch items, by operation and error code. The codes are those of stockade_http_requests_total. A batch of reservations or actions that is rejected before its items are read counts as one item.",
		}, []string{"operation", "code"}),
		durations: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:                        "stockade_http_request_duration_seconds",
			Help:                        "Time from receiving the request headers to finishing the response, by operation. A batch counts once.",
			Buckets:                     []float64{.001, .002, .005, .01, .02, .05, .1, .2, .5, 1, 2, 5, 10},
			NativeHistogramBucketFactor: 1.1, NativeHistogramMaxBucketNumber: 100, NativeHistogramMinResetDuration: time.Hour,
		}, []string{"operation"}),
		inFlight: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "stockade_http_in_flight",
			Help: "HTTP requests currently being served.",
		}),
		queueTime: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "stockade_http_queue_wait_seconds_total",
			Help: "Total time that requests on the data port have waited for CPU time before they were started or rejected. Its rate is the average number of queued requests.",
		}),
		panics: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "stockade_http_panics_total",
			Help: "Panics in HTTP handlers. Each panic is logged and returns status 500.",
		}),
		overloadRejections: overload.SharedCounter(reg),
	}
	reg.MustRegister(m.requests, m.batchItems, m.durations, m.inFlight, m.queueTime, m.panics, &m.reserveLatency)
	m.createStorefrontSeries()
	return m
}

// These values appear in the metrics for responses that are not problems. A request whose client disconnected
// before the response counts with status 499, as in nginx. No client ever receives that status.
const (
	codeOK           = "ok"
	statusClientGone = 499
	codeClientGone   = "client-gone"
)

// recordRequest counts a finished request and records its duration. r is nil if the request matched no route.
// batchSize is 0 unless the request is a batch whose items have been read.
func (m *Metrics) recordRequest(r *endpoint, status int, code string, took time.Duration, batchSize int) {
	if r == nil {
		m.requests.WithLabelValues(opNone, strconv.Itoa(status), code).Inc()
		return
	}
	if r.op == opReserve {
		m.countReserveOutcomes(code, 1)
	}
	if r.op == opReserve || r.op == opReserveBatch {
		m.reserveLatency.observe(took, max(1, batchSize))
	}
	isBatch := batchSize > 0 || r.body == bodyBatch && !r.isAdministrative()
	if isBatch && code != codeOK {
		m.countBatchItems(r.op, code, max(1, batchSize)) // The batch has failed as a whole.
	}
	seconds := r.durations
	if seconds == nil {
		seconds = m.durations.WithLabelValues(r.op)
	}
	seconds.Observe(took.Seconds())
	r.responses.counter(m.requests, requestOutcome{status, code}).Inc()
}

// requestOutcome is the HTTP status and the error code with which a request ended.
type requestOutcome struct {
	status int
	code   string
}

// responseCounters holds the request counters of one operation. It caches them, because looking up a counter by
// three labels takes noticeable CPU time. It is safe for concurrent use.
type responseCounters struct {
	op string

	mu     sync.RWMutex
	series map[requestOutcome]prometheus.Counter // The number of error codes bounds its size.
}

func newResponseCounters(op string) *responseCounters {
	return &responseCounters{op: op, series: make(map[requestOutcome]prometheus.Counter)}
}

// counter returns the counter for an outcome, and creates it in vec on first use.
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

// countBatchItems counts n batch items that ended with the given code.
func (m *Metrics) countBatchItems(op, code string, n int) {
	m.batchItems.WithLabelValues(op, code).Add(float64(n))
	if op == opReserveBatch {
		m.countReserveOutcomes(code, n)
	}
}

// countReserveOutcomes counts n reserve requests that ended with the given code.
func (m *Metrics) countReserveOutcomes(code string, n int) {
	counter := &m.rejected
	switch row, known := problems.Explain(code); {
	case code == codeOK:
		counter = &m.reserved
	case code == allocator.CodeInsufficientStock.String():
		counter = &m.soldOut
	// The client exceeded its limit, so this counts as rejected and not as failed.
	case code == problems.RateLimited:
	case !known || row.Retryable || row.Status >= http.StatusInternalServerError:
		counter = &m.failed
	}
	counter.Add(uint64(n))
}

// ReserveOutcomes returns the number of reserve requests so far, by outcome.
func (m *Metrics) ReserveOutcomes() console.ReserveOutcomes {
	return console.ReserveOutcomes{
		Reserved: m.reserved.Load(),
		SoldOut:  m.soldOut.Load(),
		Rejected: m.rejected.Load(),
		Failed:   m.failed.Load(),
	}
}

// ReserveDurations returns a histogram of the durations of all reserve requests so far, including batches.
func (m *Metrics) ReserveDurations() console.LatencyHistogram {
	durations := make(console.LatencyHistogram)
	for _, op := range []string{opReserve, opReserveBatch} {
		var metric dto.Metric
		histogram, ok := m.durations.WithLabelValues(op).(prometheus.Metric)
		if !ok || histogram.Write(&metric) != nil {
			continue
		}
		h := metric.GetHistogram()
		// A native histogram lists runs of consecutive buckets, and stores each count as a delta from the previous one.
		var index int32
		var count int64
		next := 0
		for _, span := range h.GetPositiveSpan() {
			index += span.GetOffset()
			for range span.GetLength() {
				count += h.GetPositiveDelta()[next]
				upperBoundSeconds := math.Exp2(math.Ldexp(float64(index), -int(h.GetSchema())))
				durations[int64(1e6*upperBoundSeconds)] += uint64(count)
				index++
				next++
			}
		}
	}
	return durations
}
