package exporter

import (
	"cmp"
	"net/http"
	"strconv"
	"testing"
	"time"

	"stockade/internal/testutil/suite"
	"stockade/router/api"
)

// queueSimulation runs a deliveryQueue against a receiver that takes one step to respond. Event n has the ID n.
type queueSimulation struct {
	*deliveryQueue
	t                            *testing.T
	now                          time.Time
	step                         time.Duration
	offered, requests, delivered int
}

func newQueueSimulation(t *testing.T) *queueSimulation {
	now := time.Unix(1e9, 0)
	return &queueSimulation{deliveryQueue: newDeliveryQueue(new(pacer), webhookState{}, now), t: t, now: now, step: minBackoff}
}

// emit adds events to the stream. They belong to one reservation, or to one each if reservation is empty.
func (s *queueSimulation) emit(count int, reservation string) {
	for range count {
		id := strconv.Itoa(s.offered)
		s.offered++
		r := &api.Reservation{ID: cmp.Or(reservation, id)}
		s.offer(append(s.incoming, api.Event{ID: id, Cursor: id, Data: api.EventData{Reservation: r}}), id)
	}
}

// run lets time pass, and returns the number of requests. It checks that the queue is bounded and loses no event.
func (s *queueSimulation) run(period time.Duration, respond func(event int) int) int {
	s.t.Helper()
	before := s.requests
	for end := s.now.Add(period); s.now.Before(end); {
		var started []*attempt
		for a := s.next(s.now); a != nil; a = s.next(s.now) {
			started = append(started, a)
		}
		s.now = s.now.Add(s.step)
		for _, a := range started {
			s.requests++
			n, _ := strconv.Atoi(a.event.ID)
			if status := respond(n); status == http.StatusOK {
				s.delivered++
				s.succeed(s.now, a)
			} else {
				s.fail(s.now, a, &deliveryError{status: status})
			}
		}
	}
	state := s.state()
	last, _ := strconv.Atoi(state.cursor)
	if known := s.delivered + len(s.abandoned) + len(state.events); known != last+1 || len(state.events) > maxQueueWeight {
		s.t.Fatalf("%d events are accounted for and %d are queued, want %d and at most %d", known, len(state.events), last+1, maxQueueWeight)
	}
	return s.requests - before
}

func (s *queueSimulation) expect(when string, delivered, abandoned int) {
	s.t.Helper()
	if s.delivered != delivered || len(s.abandoned) != abandoned {
		s.t.Errorf("%s, %d events are delivered and %d abandoned, want %d and %d", when, s.delivered, len(s.abandoned), delivered, abandoned)
	}
}

func respondWith(status int) func(int) int { return func(int) int { return status } }

func rejectFirst(count int) func(int) int {
	return func(event int) int {
		if event < count {
			return http.StatusInternalServerError
		}
		return http.StatusOK
	}
}

func TestRejectedEventsDoNotDelayOthers(t *testing.T) {
	suite.Require(t, suite.Slow)
	const rejected = fullQueueWeight - 100
	s := newQueueSimulation(t)
	s.emit(rejected, "")
	s.run(20*time.Second, rejectFirst(rejected))
	for i := range 100 {
		s.emit(1, "")
		s.run(s.step, rejectFirst(rejected))
		s.expect("one step after a new event", i+1, 0)
		s.run(time.Minute, rejectFirst(rejected))
	}
}

// TestFullQueueAbandonsAfterAnHour fills the queue with rejected events of many reservations, and of one.
func TestFullQueueAbandonsAfterAnHour(t *testing.T) {
	for _, reservation := range []string{"", "one"} {
		const rejected, accepted = fullQueueWeight + 20, 1000
		s := newQueueSimulation(t)
		s.emit(rejected, reservation)
		s.emit(accepted, "")
		s.run(time.Hour, rejectFirst(rejected))
		if len(s.abandoned) > 0 || s.delivered > 20 {
			t.Errorf("the first hour abandoned %d events and delivered %d, want only probes", len(s.abandoned), s.delivered)
		}
		s.run(30*time.Minute, rejectFirst(rejected))
		if len(s.abandoned) == 0 || s.delivered != accepted {
			t.Errorf("90 minutes abandoned %d events and delivered %d, want some and %d", len(s.abandoned), s.delivered, accepted)
		}
	}
}

// TestOutageAbandonsNothing ends an outage of four days with a period in which half of the requests fail.
func TestOutageAbandonsNothing(t *testing.T) {
	for _, status := range []int{0, http.StatusUnauthorized, http.StatusTooManyRequests, http.StatusInternalServerError} {
		const events, outage = 2 * maxQueueWeight, 96 * time.Hour
		s := newQueueSimulation(t)
		s.emit(events, "")
		s.run(time.Second, respondWith(http.StatusOK))
		s.run(time.Minute, respondWith(status))
		s.step = maxBackoff / 2
		if requests, limit := s.run(outage, respondWith(status)), int(2*outage/maxBackoff); requests > limit {
			t.Errorf("an outage with the status %d had %d requests, want at most %d", status, requests, limit)
		}
		s.step = minBackoff
		s.run(10*time.Minute, func(int) int { return []int{status, http.StatusOK}[s.requests%2] })
		s.run(2*maxRetryDelay, respondWith(http.StatusOK))
		s.expect("after an outage with the status "+strconv.Itoa(status), events, 0)
	}
}

func TestDeliveryResumesSoonAfterOutage(t *testing.T) {
	for outage, within := range map[time.Duration]time.Duration{time.Second: 3 * time.Second, time.Hour: 2 * maxBackoff} {
		s := newQueueSimulation(t)
		s.emit(100, "")
		s.run(outage, respondWith(http.StatusBadGateway))
		s.run(within, respondWith(http.StatusOK))
		s.expect("after an outage of "+outage.String(), 100, 0)
	}
}

// TestRetriesSpareARecoveringReceiver has thousands of retries due while the receiver accepts one request in ten.
func TestRetriesSpareARecoveringReceiver(t *testing.T) {
	s := newQueueSimulation(t)
	s.emit(fullQueueWeight, "")
	s.run(time.Minute, respondWith(http.StatusInternalServerError))
	requests := s.run(3*time.Minute, func(int) int { return rejectFirst(9)(s.requests % 10) })
	if perSecond := requests / 180; perSecond == 0 || perSecond > 15 {
		t.Errorf("the receiver got %d retries per second, want 1 to 15", perSecond)
	}
}

func TestAgeSurvivesRestarts(t *testing.T) {
	s := newQueueSimulation(t)
	s.step = time.Minute
	for day, wantAbandoned := range []int{0, 0, 0, 1} {
		s.deliveryQueue = newDeliveryQueue(new(pacer), s.state(), s.now)
		for range 24 * 12 {
			s.emit(1, "")
			s.run(5*time.Minute, rejectFirst(1))
		}
		s.expect("after day "+strconv.Itoa(day+1), s.offered-1, wantAbandoned)
	}
}

func TestProbesPassLongRunOfRejectedEvents(t *testing.T) {
	s := newQueueSimulation(t)
	s.emit(7001, "")
	s.run(10*time.Minute, rejectFirst(7000))
	s.expect("after ten minutes", 1, 0)
}

func TestReopeningKeepsAge(t *testing.T) {
	now := time.Unix(1e9, 0)
	state := webhookState{events: []storedEvent{{cartEvent(1), 1800}}}
	q := newDeliveryQueue(&pacer{lastSuccess: now.Add(-time.Minute)}, state, now)
	if age := q.state().events[0].FailingSeconds; age != 1800 {
		t.Errorf("the event has failed for %d seconds, want 1800", age)
	}
}
