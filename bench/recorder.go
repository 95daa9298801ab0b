package bench

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Outcome is how a request ended.
type Outcome uint8

// These constants are the outcomes of a request. A batch has one outcome per item.
const (
	Accepted    Outcome = iota // 2xx
	SoldOut                    // 409: there are not enough units
	Rejected                   // any other 4xx
	NotExecuted                // 429 or 503: the request had no effect
	Unknown                    // any other 5xx, a timeout or a broken connection
	GaveUp                     // not sent, because no connection became idle in time
	outcomeCount
)

var outcomeNames = [outcomeCount]string{"accepted", "sold_out", "rejected", "not_done", "unknown", "gave_up"}

// String returns the name used in results.
func (o Outcome) String() string { return outcomeNames[o] }

// operation is the type of a request.
type operation uint8

const (
	opReserve operation = iota
	opConfirm
	opCancel
	opRetry // a deliberate retry of an accepted reservation, with the same key

	// Only the crowd workload has the following operations.
	opAvailability
	opAdmission
	opToken
	opWait // a reservation that waits for units
	opShopperReserve
	opShopperConfirm
	opTurn // an availability read with which a buyer asks for the turn in a draw
	operationCount
)

var operationNames = [operationCount]string{
	"reserve", "confirm", "cancel", "repeat", "availability", "admission", "token", "wait", "shopper_reserve", "shopper_confirm", "turn",
}

// OperationNames returns the names that operations can have in a result.
func OperationNames() []string { return operationNames[:] }

// offeredOperations lists the operations that make up the rate of a run. Rates and windows count only these.
var offeredOperations = []operation{opAvailability, opReserve, opAdmission, opToken, opWait, opTurn}

func (op operation) reserves() bool { return op == opReserve || op == opWait || op == opShopperReserve }

func (op operation) confirms() bool { return op == opConfirm || op == opShopperConfirm }

// Histograms record latencies from one microsecond to one minute, with three significant digits. One minute is
// longer than any request timeout.
const (
	maxLatencyMicros         = int64(time.Minute / time.Microsecond)
	latencySignificantDigits = 3
	stripesPerCPU            = 4 // several, so that workers rarely contend for a lock
)

func newHistogram() *hdrhistogram.Histogram {
	return hdrhistogram.New(1, maxLatencyMicros, latencySignificantDigits)
}

// histogramSet has a histogram per operation and outcome that occurred.
type histogramSet [operationCount][outcomeCount]*hdrhistogram.Histogram

func (s *histogramSet) record(op operation, o Outcome, latency time.Duration, n int64) {
	h := s[op][o]
	if h == nil {
		h = newHistogram()
		s[op][o] = h
	}
	micros := min(max(latency.Microseconds(), 1), maxLatencyMicros)
	_ = h.RecordValues(micros, n) // within the limits
}

// merge adds another set.
func (s *histogramSet) merge(other *histogramSet) {
	for op := range other {
		for o, h := range other[op] {
			if h == nil {
				continue
			}
			if s[op][o] == nil {
				s[op][o] = newHistogram()
			}
			s[op][o].Merge(h)
		}
	}
}

// reset empties a set but keeps its memory.
func (s *histogramSet) reset() {
	for op := range s {
		for _, h := range s[op] {
			if h != nil {
				h.Reset()
			}
		}
	}
}

// offeredCount returns the number of offeredOperations that had the given outcome.
func (s *histogramSet) offeredCount(o Outcome) (count int64) {
	for _, op := range offeredOperations {
		if h := s[op][o]; h != nil {
			count += h.TotalCount()
		}
	}
	return count
}

// recorder collects latencies from many workers. The window collector drains it once per second.
type recorder struct {
	stripes                 []recorderStripe
	workerWakeDelay         lockedHistogram // How late idle workers woke up for a due request.
	requestsWithoutIdleConn atomic.Int64
	offeredReservations     atomic.Int64
}

// recorderStripe holds the samples that some of the workers have recorded since the last drain.
type recorderStripe struct {
	mu         sync.Mutex
	histograms *histogramSet
	_          [64]byte // separates the cache lines of stripes
}

// lockedHistogram is a histogram that is safe for concurrent use.
type lockedHistogram struct {
	mu sync.Mutex
	h  *hdrhistogram.Histogram
}

func (l *lockedHistogram) record(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	_ = l.h.RecordValue(min(max(d.Microseconds(), 1), maxLatencyMicros)) // within the limits
}

func newRecorder() *recorder {
	r := &recorder{
		stripes:         make([]recorderStripe, stripesPerCPU*runtime.GOMAXPROCS(0)),
		workerWakeDelay: lockedHistogram{h: newHistogram()},
	}
	for i := range r.stripes {
		r.stripes[i].histograms = new(histogramSet)
	}
	return r
}

// record records the outcome of n requests of a worker.
func (r *recorder) record(worker int, op operation, o Outcome, latency time.Duration, n int64) {
	if n == 0 {
		return
	}
	s := &r.stripes[worker%len(r.stripes)]
	s.mu.Lock()
	defer s.mu.Unlock()
	s.histograms.record(op, o, latency, n)
}

// drain removes and returns the samples that were recorded since the last call.
func (r *recorder) drain() *histogramSet {
	all := new(histogramSet)
	for i := range r.stripes {
		s := &r.stripes[i]
		s.mu.Lock()
		all.merge(s.histograms)
		s.histograms.reset()
		s.mu.Unlock()
	}
	return all
}
