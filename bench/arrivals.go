package bench

import (
	"math"
	"math/rand/v2"
	"sync"
	"time"
)

// arrival is the scheduled time of one request.
type arrival struct {
	n int64 // The sequence number of the request in the run.
	// The time since the start of the run. In a closed loop, a request is due when a worker asks for it.
	due time.Duration
}

// schedule determines when requests are due. It is safe for concurrent use.
type schedule interface {
	// next returns the next arrival. It returns false if the run ends before that arrival.
	next(now time.Duration) (arrival, bool)
}

// closedLoop makes a request due as soon as a connection is free.
type closedLoop struct {
	mu   sync.Mutex
	n    int64
	ends time.Duration
}

func (s *closedLoop) next(now time.Duration) (arrival, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now >= s.ends {
		return arrival{}, false
	}
	s.n++
	return arrival{s.n - 1, now}, true
}

// openLoop makes requests due at times that do not depend on the responses. To vary the rate during a run, it
// generates the arrival times of a process with rate 1, and maps them through the inverse of the rate's integral.
type openLoop struct {
	mu   sync.Mutex
	n    int64
	work float64 // The expected number of requests up to the last arrival.
	gap  func() float64
	when func(work float64) time.Duration
	ends time.Duration
}

// newOpenLoop returns an open-loop schedule of rate requests per second. If p is not nil, it scales the rate over
// time.
func newOpenLoop(r *rand.Rand, a Arrivals, rate float64, ends time.Duration, p profile) *openLoop {
	s := &openLoop{ends: ends, gap: func() float64 { return 1 }}
	if a == Poisson {
		s.gap = r.ExpFloat64
	}
	s.when = func(work float64) time.Duration { return time.Duration(work / rate * float64(time.Second)) }
	if p != nil {
		s.when = newIntegral(rate, ends, p).when
	}
	return s
}

func (s *openLoop) next(time.Duration) (arrival, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.work += s.gap()
	due := s.when(s.work)
	if due >= s.ends {
		return arrival{}, false
	}
	s.n++
	return arrival{s.n - 1, due}, true
}

// integralSteps is the number of time steps over which a varying rate is integrated.
const integralSteps = 10_000

// rateIntegral gives the cumulative number of requests up to each time, as a piecewise linear function.
type integral struct {
	step time.Duration
	sums []float64 // The cumulative number of requests at the start of each step.
	at   int       // The last step used. Arrivals only move forward in time.
}

func newIntegral(rate float64, ends time.Duration, p profile) *integral {
	i := &integral{step: ends / integralSteps, sums: make([]float64, integralSteps+1)}
	for n := range integralSteps {
		middle := time.Duration(n)*i.step + i.step/2
		i.sums[n+1] = i.sums[n] + rate*p(middle, ends)*i.step.Seconds()
	}
	return i
}

// timeOf returns the time at which the cumulative number of requests reaches the given value. It returns the
// maximum duration if that does not happen during the run.
func (i *integral) when(work float64) time.Duration {
	for i.at < integralSteps && i.sums[i.at+1] < work {
		i.at++
	}
	if i.at == integralSteps {
		return math.MaxInt64
	}
	part := (work - i.sums[i.at]) / (i.sums[i.at+1] - i.sums[i.at])
	return time.Duration((float64(i.at) + part) * float64(i.step))
}

// expectedRequests returns the number of requests that an open loop is expected to send in a run.
func expected(rate float64, ends time.Duration, p profile) float64 {
	if p == nil {
		return rate * ends.Seconds()
	}
	return newIntegral(rate, ends, p).sums[integralSteps]
}
