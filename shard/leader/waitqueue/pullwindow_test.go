package waitqueue

import (
	"fmt"
	"testing"
	"time"

	"stockade/allocator"
)

// loadTest runs a scheduler against shard 1, which handles one pull after another and has every SKU in stock.
type loadTest struct {
	*schedulerTest
	latency     time.Duration // of a pull to an idle shard
	serviceTime time.Duration // per pull
	busyUntil   time.Time
	pending     []pendingPull
	lastSKU     int
	essential   bool // whether new requests are essential

	served, overloaded, late, timeouts int
	slowestRejection                   time.Duration
}

type pendingPull struct {
	sku       allocator.SKU
	sent, due time.Time
}

// request queues a cart of SKUs that shard 1 anchors and that no other cart needs.
func (l *loadTest) request(lines int) {
	var needs []Need
	for len(needs) < lines {
		l.lastSKU++
		if sku := allocator.SKU(fmt.Sprint("sku-", l.lastSKU)); allocator.AnchorShard(sku, 3) == 1 {
			l.setAvailable(sku, 0)
			needs = append(needs, Need{SKU: sku, Quantity: 1})
		}
	}
	arrival := Arrival{Request: l.now, Needs: needs, LocalArrivalTime: l.now, Deadline: l.now.Add(2 * time.Second), ExemptFromShedding: l.essential}
	if _, ok := l.scheduler.Enqueue(arrival); !ok {
		l.overloaded++
	}
}

// tick advances the time by a millisecond.
func (l *loadTest) tick() {
	const pullTimeout = 500 * time.Millisecond
	l.now = l.now.Add(time.Millisecond)
	for len(l.pending) > 0 && !l.pending[0].due.After(l.now) {
		pull := l.pending[0]
		l.pending = l.pending[1:]
		if l.now.Sub(pull.sent) > pullTimeout {
			l.timeouts++
		}
		l.scheduler.OnPullFinished(l.now, pull.sku, 1, 1)
		l.receive(pull.sku, 1, 1)
	}
	actions, _ := l.scheduler.Step(l.now)
	for _, action := range actions {
		switch action.Kind {
		case ActionPull:
			if l.busyUntil.Before(l.now) {
				l.busyUntil = l.now
			}
			l.busyUntil = l.busyUntil.Add(l.serviceTime)
			l.pending = append(l.pending, pendingPull{sku: action.SKU, sent: l.now, due: l.busyUntil.Add(l.latency)})
		case ActionPropose:
			l.served++
			l.scheduler.OnFinalLogResult(action.EntryID)
		case ActionShed:
			l.overloaded++
			l.slowestRejection = max(l.slowestRejection, l.now.Sub(action.Request.(time.Time)))
		case ActionTimeOut:
			l.late++
		default:
			l.t.Fatalf("expected only pulls and outcomes, got %s", describeAction(action))
		}
	}
}

func (l *loadTest) drain() {
	for l.scheduler.Len() > 0 {
		l.tick()
	}
}

func TestOverloadKeepsGoodputAndRejectsTheExcessQuickly(t *testing.T) {
	const lines, duration = 20, 3 * time.Second
	for _, serviceTime := range []time.Duration{250 * time.Microsecond, 4 * time.Millisecond} {
		t.Run(fmt.Sprint(serviceTime, " per pull"), func(t *testing.T) {
			l := &loadTest{schedulerTest: newSchedulerTest(t), latency: 5 * time.Millisecond, serviceTime: serviceTime}
			for range 1000 {
				l.request(lines)
			}
			for range duration / time.Millisecond {
				l.request(lines)
				l.tick()
			}
			if best := int(duration / (lines * serviceTime)); l.served < best*9/10 {
				t.Errorf("expected at least 90%% of %d carts to be served, got %d", best, l.served)
			}
			l.drain()
			if l.late > 0 || l.timeouts > 0 || l.slowestRejection > time.Second {
				t.Errorf("expected only quick rejections, got %d late carts, %d timed-out pulls and a rejection after %v",
					l.late, l.timeouts, l.slowestRejection)
			}
		})
	}
}

func TestLoadThatFitsIsNotRejected(t *testing.T) {
	tests := map[string]struct {
		carts, lines         int
		latency, serviceTime time.Duration
	}{
		"burst on a fast machine":    {500, 20, 5 * time.Millisecond, 20 * time.Microsecond},
		"burst on a slow network":    {100, 20, 140 * time.Millisecond, 20 * time.Microsecond},
		"one cart on a slow network": {1, 2000, 140 * time.Millisecond, 20 * time.Microsecond},
		"one cart on a slow machine": {1, 2000, 5 * time.Millisecond, 800 * time.Microsecond},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			l := &loadTest{schedulerTest: newSchedulerTest(t), latency: test.latency, serviceTime: test.serviceTime}
			for range test.carts {
				l.request(test.lines)
			}
			l.drain()
			if l.served != test.carts || l.timeouts > 0 {
				t.Errorf("expected %d carts to be served, got %d served, %d overloaded, %d late and %d timed-out pulls",
					test.carts, l.served, l.overloaded, l.late, l.timeouts)
			}
		})
	}
}

func TestQueuedPullsTurnToOtherShardsWhenTheAnchorFails(t *testing.T) {
	const queued = 10
	l := &loadTest{schedulerTest: newSchedulerTest(t), latency: time.Hour}
	l.request(minPullWindow + queued)
	l.tick()
	if len(l.pending) != minPullWindow {
		t.Fatalf("expected %d pulls in flight, got %d", minPullWindow, len(l.pending))
	}
	l.scheduler.OnPullFailed(l.now, 1)
	l.scheduler.OnPullFinished(l.now, l.pending[0].sku, 1, 0)
	actions, _ := l.scheduler.Step(l.now)
	reads := 0
	for _, action := range actions {
		if action.Kind == ActionReadStock {
			reads++
		}
	}
	if reads != queued+1 || len(actions) != reads {
		t.Errorf("expected only %d reads of all shards, got %s", queued+1, describeActions(actions))
	}
}

func TestOneFailedPullDoesNotAbandonAResponsiveAnchor(t *testing.T) {
	l := &loadTest{schedulerTest: newSchedulerTest(t), latency: time.Hour}
	l.request(2 * minPullWindow)
	l.tick()
	l.scheduler.OnPullFinished(l.now, l.pending[0].sku, 1, 1)
	l.scheduler.OnPullFailed(l.now, 1)
	l.scheduler.OnPullFinished(l.now, l.pending[1].sku, 1, 0)
	actions, _ := l.scheduler.Step(l.now)
	for _, action := range actions {
		if action.Kind == ActionReadStock && action.SKU != l.pending[1].sku {
			t.Fatalf("expected only the failed SKU to be read from all shards, got %s", describeActions(actions))
		}
	}
}

func TestBurstIsLimitedBeforeTheFirstResponse(t *testing.T) {
	const lines = 20
	l := &loadTest{schedulerTest: newSchedulerTest(t), latency: time.Hour}
	l.request(lines)
	l.tick()
	l.now = l.now.Add(maxPullWaitToAdmit[smallCartLane])
	for range 100 {
		l.request(lines)
	}
	if limit := 2*minPullWindow/lines + 1; l.scheduler.Len() > limit {
		t.Errorf("expected at most %d carts to be admitted, got %d", limit, l.scheduler.Len())
	}
}

func TestFullWindowOfAnUnresponsiveAnchorRejectsNothing(t *testing.T) {
	l := &loadTest{schedulerTest: newSchedulerTest(t), latency: time.Hour}
	l.request(minPullWindow)
	l.tick()
	l.now = l.now.Add(responsivePeriod)
	l.scheduler.OnPullFailed(l.now, 1)
	l.scheduler.OnPullFinished(l.now, l.pending[0].sku, 1, 0)
	for range 100 {
		l.request(1)
	}
	if l.overloaded > 0 {
		t.Errorf("expected all requests to be admitted, got %d rejections", l.overloaded)
	}
}

func TestEmptyGrantDoesNotMakeSlowPullsLookDelayed(t *testing.T) {
	l := &loadTest{schedulerTest: newSchedulerTest(t), latency: time.Hour}
	l.request(2)
	l.tick()
	l.scheduler.OnPullFinished(l.now.Add(time.Millisecond), l.pending[0].sku, 1, 0)
	l.scheduler.OnPullFinished(l.now.Add(maxBaseLatency), l.pending[1].sku, 1, 1)
	if w := l.scheduler.windowFor(1); w.saturated {
		t.Errorf("expected an unsaturated window, got a saturated one with a lowest latency of %v", w.lowestLatency)
	}
}

func TestEssentialRequestsAreNotShed(t *testing.T) {
	const requests = 4 * minPullWindow
	l := &loadTest{schedulerTest: newSchedulerTest(t), latency: time.Hour, essential: true}
	l.request(minPullWindow)
	l.tick()
	l.now = l.now.Add(shedWaitFactor * maxPullWaitToAdmit[smallCartLane])
	for range requests {
		l.request(1)
	}
	l.scheduler.OnPullFinished(l.now, l.pending[0].sku, 1, 1) // The slow response saturates the window.
	l.tick()
	if l.overloaded > 0 {
		t.Errorf("expected all %d essential requests to be kept, got %d rejections", requests, l.overloaded)
	}
}
