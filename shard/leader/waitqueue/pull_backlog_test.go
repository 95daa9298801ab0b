package waitqueue

import (
	"slices"
	"testing"
	"time"

	"stockade/allocator"
)

// newSlowLoadTest returns a loadTest in which the pulls of the largest cart take 1.2 seconds.
func newSlowLoadTest(t *testing.T) *loadTest {
	return &loadTest{schedulerTest: newSchedulerTest(t), latency: 5 * time.Millisecond, serviceTime: 600 * time.Microsecond}
}

func TestLargeCartAndSmallRequestsShareAWindow(t *testing.T) {
	const smallRequests, interval, maxAge = 200, 5, 100 * time.Millisecond
	l := newSlowLoadTest(t)
	l.request(allocator.MaxLines)
	for range smallRequests {
		l.request(1)
		for range interval {
			l.tick()
		}
		for _, e := range l.scheduler.entries {
			if age := l.now.Sub(e.LocalArrivalTime); len(e.Needs) == 1 && age > maxAge {
				t.Fatalf("a small request has waited for %v, want at most %v", age, maxAge)
			}
		}
	}
	l.drain()
	if l.served != smallRequests+1 {
		t.Errorf("%d requests were served, %d overloaded and %d late, want all %d served",
			l.served, l.overloaded, l.late, smallRequests+1)
	}
}

func TestSmallRequestsDoNotStarveALargeCart(t *testing.T) {
	l := newSlowLoadTest(t)
	l.request(allocator.MaxLines / 2)
	for l.scheduler.entries[1] != nil {
		l.request(20)
		l.tick()
	}
	if l.late > 0 || l.slowestRejection > time.Second || l.now.Sub(simStart) < time.Second {
		t.Errorf("the large cart left after %v with %d late requests and a rejection after %v, want it served in 1 to 2 s",
			l.now.Sub(simStart), l.late, l.slowestRejection)
	}
}

func TestBurstOfLargeCartsIsShedBeforeItTimesOut(t *testing.T) {
	l := newSlowLoadTest(t)
	for range 10 {
		l.request(allocator.MaxLines / 2)
	}
	l.drain()
	if l.served == 0 || l.late > 0 {
		t.Errorf("%d carts were served and %d timed out, want some served and the rest shed", l.served, l.late)
	}
}

func TestSmallRequestSpeedsUpThePullThatItSharesWithALargeCart(t *testing.T) {
	l := newSlowLoadTest(t)
	l.request(allocator.MaxLines)
	l.tick()
	last := l.scheduler.entries[1].Needs[allocator.MaxLines-1]
	l.enqueueNeeds(last)
	for range 10 {
		l.tick()
	}
	if !slices.ContainsFunc(l.pending, func(p pendingPull) bool { return p.sku == last.SKU }) {
		t.Error("the shared pull is still queued, want it sent with the next free slots")
	}
}

func TestPolicyCheckDoesNotCancelQueuedPulls(t *testing.T) {
	l := newSlowLoadTest(t)
	l.request(2 * minPullWindow)
	l.tick()
	l.scheduler.entries[1].PolicyUnchecked = true
	l.scheduler.OnPullFinished(l.now, l.pending[0].sku, 1, 1)
	actions, _ := l.scheduler.Step(l.now)
	if len(actions) < 2 || actions[0].Kind != ActionPropose || actions[1].Kind != ActionPull {
		t.Errorf("got %s, want the proposal and the next pull", describeActions(actions))
	}
}
