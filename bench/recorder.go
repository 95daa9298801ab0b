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
	operationCount
)

var operationNames = [operationCount]string{"reserve", "confirm", "cancel", "repeat"}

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

// reserveCount returns the number of reservations that had the given outcome.
func (s *histogramSet) reserveCount(o Outcome) int64 {
	if h := s[opReserve][o]; h != nil {
		return h.TotalCount()
	}
	return 0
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
