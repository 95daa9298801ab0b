package bench

import (
	"math"
	"math/rand/v2"
	"sync"
	"time"
)

// arrival is the scheduled time of one request.
type arrival struct {
	sequence int64 // The sequence number of the request in the run.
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
	mu       sync.Mutex
	issued   int64
	duration time.Duration
}

func (s *closedLoop) next(now time.Duration) (arrival, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now >= s.duration {
		return arrival{}, false
	}
	s.issued++
	return arrival{s.issued - 1, now}, true
}

// openLoop makes requests due at times that do not depend on the responses. To vary the rate during a run, it
// generates the arrival times of a process with rate 1, and maps them through the inverse of the rate's integral.
type openLoop struct {
	mu                 sync.Mutex
	issued             int64
	cumulativeRequests float64 // The expected number of requests up to the last arrival.
	nextGapInRequests  func() float64
	timeOf             func(requests float64) time.Duration
	duration           time.Duration
}

// newOpenLoop returns an open-loop schedule of rate requests per second. If p is not nil, it scales the rate over
// time.
func newOpenLoop(r *rand.Rand, a Arrivals, rate float64, end time.Duration, p rateProfile) *openLoop {
	s := &openLoop{duration: end, nextGapInRequests: func() float64 { return 1 }}
	if a == Poisson {
		s.nextGapInRequests = r.ExpFloat64
	}
	s.timeOf = func(requests float64) time.Duration {
		return time.Duration(min(requests/rate*float64(time.Second), float64(end+time.Second))) // A tiny rate would overflow.
	}
	if p != nil {
		s.timeOf = newRateIntegral(rate, end, p).timeOf
	}
	return s
}

func (s *openLoop) next(time.Duration) (arrival, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cumulativeRequests += s.nextGapInRequests()
	due := s.timeOf(s.cumulativeRequests)
	if due >= s.duration {
		return arrival{}, false
	}
	s.issued++
	return arrival{s.issued - 1, due}, true
}

// integralSteps is the number of time steps over which a varying rate is integrated.
const integralSteps = 10_000

// rateIntegral gives the cumulative number of requests up to each time, as a piecewise linear function.
type rateIntegral struct {
	step        time.Duration
	cumulative  []float64 // The cumulative number of requests at the start of each step.
	currentStep int       // The last step used. Arrivals only move forward in time.
}

func newRateIntegral(rate float64, end time.Duration, p rateProfile) *rateIntegral {
	i := &rateIntegral{step: end / integralSteps, cumulative: make([]float64, integralSteps+1)}
	for n := range integralSteps {
		middle := time.Duration(n)*i.step + i.step/2
		i.cumulative[n+1] = i.cumulative[n] + rate*p(middle, end)*i.step.Seconds()
	}
	return i
}

// timeOf returns the time at which the cumulative number of requests reaches the given value. It returns the
// maximum duration if that does not happen during the run.
func (i *rateIntegral) timeOf(requests float64) time.Duration {
	for i.currentStep < integralSteps && i.cumulative[i.currentStep+1] < requests {
		i.currentStep++
	}
	if i.currentStep == integralSteps {
		return math.MaxInt64
	}
	part := (requests - i.cumulative[i.currentStep]) / (i.cumulative[i.currentStep+1] - i.cumulative[i.currentStep])
	return time.Duration((float64(i.currentStep) + part) * float64(i.step))
}

// expectedRequests returns the number of requests that an open loop is expected to send in a run.
func expectedRequests(rate float64, end time.Duration, p rateProfile) float64 {
	if p == nil {
		return rate * end.Seconds()
	}
	return newRateIntegral(rate, end, p).cumulative[integralSteps]
}
