package waitqueue

import (
	"testing"
	"time"

	"stockade/allocator"
)

// TestPullCarriesAgeOfEntryThatLacksUnits checks that a pull does not use the age of an older cart that already has
// its unit. Otherwise a younger entry would take units from older entries in other shards, which would take them
// back.
func TestPullCarriesAgeOfEntryThatLacksUnits(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 1)
	c.setAvailable("b", 0)
	c.enqueue(Arrival{Needs: []Need{{"a", 1}, {"b", 1}}, QueuedAt: 100})
	c.enqueue(Arrival{Needs: []Need{{"a", 1}}, QueuedAt: 200})
	c.expectActions(readAction("a"), readAction("b"))
	c.deliverView("a", 1, 1, 0)
	c.deliverView("b", 0, 1, 0)
	want := []Action{pullAction("a", 1, 1), pullAction("b", 1, 1)}
	want[0].Claims, want[1].Claims = []Claim{{200, 1}}, []Claim{{100, 1}}
	c.expectActions(want...)
}

// TestPullSkipsEntriesCoveredByEarlierPulls checks that requested units are assigned to an entry, so that the next
// pull carries the age of the following entry.
func TestPullSkipsEntriesCoveredByEarlierPulls(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 0)
	c.enqueue(Arrival{Needs: []Need{{"a", 1}}, QueuedAt: 100})
	c.expectActions(readAction("a"))
	c.deliverView("a", 0, 5, 5)
	c.expectActions(pullAction("a", 1, 1))
	c.setAvailable("a", 0)
	c.expectActions() // The other shard gets no pull for the same unit.
	c.enqueue(Arrival{Needs: []Need{{"a", 1}}, QueuedAt: 200})
	c.expectActions() // Only one round of pulls runs at a time.
	c.scheduler.OnPullFinished(c.now, "a", 1, 1)
	c.receive("a", 1, 1)
	c.deliverView("a", 1, 4, 5)
	want := pullAction("a", 1, 1)
	want.Claims = []Claim{{200, 1}}
	c.expectActions(proposeAction(1), want)
}

// TestDonorStockIsRequestedOnce checks that a donor is not asked for more units than the view shows.
func TestDonorStockIsRequestedOnce(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 0)
	c.enqueueNeeds(Need{"a", 1})
	c.expectActions(readAction("a"))
	c.deliverView("a", 0, 1, 0)
	c.expectActions(pullAction("a", 1, 1))
	c.scheduler.OnPullFinished(c.now, "a", 1, 0) // The donor keeps the unit for an older request.
	c.expectActions()
}

// TestBucketIsOpenedOnce checks that the anchor is asked to open a bucket only once per view. Each such pull adds a
// message to its outbox, and the first message is already in transit.
func TestBucketIsOpenedOnce(t *testing.T) {
	c := newSchedulerTest(t)
	sku := skuAnchoredAt(2)
	c.enqueue(Arrival{Needs: []Need{{sku, 1}}, PolicyUnchecked: true})
	c.expectAnchorPull(sku, 0)
	c.expectActions(readAction(sku))
	c.deliverView(sku, 0, 0, 0)
	opens := 0
	for c.now.Before(simStart.Add(time.Second)) {
		actions, next := c.scheduler.Step(c.now)
		if len(actions) == 0 {
			c.now = next
		}
		for _, a := range actions {
			switch {
			case a.Kind == ActionReadStock:
				c.deliverView(sku, 0, 0, 0)
			case a.OpenBucket:
				opens++
				c.now = c.now.Add(100 * time.Microsecond)
				c.scheduler.OnPullFinished(c.now, sku, a.Donor, 0)
			}
		}
	}
	if opens < 2 || opens > 60 { // Some retries are needed, because a response may have been lost.
		t.Errorf("got %d pulls to open the bucket in a second, want 2 to 60", opens)
	}
}

// TestDonorHasOnePullAtATime checks that an unfinished pull still counts after its queue has emptied and a new
// entry has arrived.
func TestDonorHasOnePullAtATime(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 0)
	first := c.enqueueNeeds(Need{"a", 1})
	c.expectActions(readAction("a"))
	c.deliverView("a", 0, 5, 0)
	c.expectActions(pullAction("a", 1, 1))
	c.setAvailable("a", 1) // A reservation was canceled.
	c.expectActions(proposeAction(first))
	c.setAvailable("a", 0)
	c.scheduler.OnFinalLogResult(first)
	c.expectActions()
	if c.scheduler.HasQueue("a") {
		t.Error("the SKU has a queue after its last entry left, want none")
	}
	c.enqueueNeeds(Need{"a", 2})
	c.deliverView("a", 0, 5, 0)
	c.expectActions() // The donor already has a pull.
	c.scheduler.OnPullFinished(c.now, "a", 1, 3)
	c.deliverView("a", 0, 5, 0)
	c.expectActions() // The grant for the first entry covers the second.
}

// TestOlderViewKeepsGrants delivers a view that is slightly older than the previous view. Units
// that were granted in between must still count as in transit.
func TestOlderViewKeepsGrants(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 0)
	c.enqueueNeeds(Need{"a", 2})
	c.expectActions(readAction("a"))
	c.deliverView("a", 0, 5, 0)
	c.expectActions(pullAction("a", 1, 2))
	c.now = c.now.Add(10 * time.Millisecond)
	c.scheduler.OnPullFinished(c.now, "a", 1, 2)
	c.expectActions()
	sent := func(units allocator.Quantity) allocator.Cut {
		cut := make(allocator.Cut, 3)
		for i := range cut {
			cut[i] = allocator.BucketReport{Shard: allocator.ShardID(i), ActiveShards: 3, HasBucket: true}
		}
		cut[1].Available, cut[1].Flows = 5-units, []allocator.TransferFlow{{Peer: 0, Sent: units}}
		return cut
	}
	c.now = c.now.Add(10 * time.Millisecond)
	c.scheduler.OnRead("a", c.now, sent(2), nil, true)
	c.scheduler.Step(c.now)
	c.scheduler.OnRead("a", c.now.Add(-15*time.Millisecond), sent(0), nil, true)
	c.expectActions()
}

// TestUnresponsiveShardDoesNotBlockQueue checks that an entry that needs the units of an unresponsive shard does
// not withhold units from entries that the other shards can serve.
func TestUnresponsiveShardDoesNotBlockQueue(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 1)
	large := c.enqueueNeeds(Need{"a", 5})
	small := c.enqueueNeeds(Need{"a", 1})
	c.expectActions(readAction("a"))
	c.deliverView("a", 1, 1, -1)
	if claim := c.unitsKeptFrom("a", 1<<50); claim != 6 {
		t.Errorf("before the step, %d units are claimed, want 6", claim)
	}
	c.expectActions(proposeAction(small))
	if claim := c.unitsKeptFrom("a", 1<<50); claim != 1 {
		t.Errorf("after the step, %d units are claimed, want 1", claim)
	}
	c.setAvailable("a", 0)
	c.scheduler.OnFinalLogResult(small)
	c.deliverView("a", 0, 4, -1) // Four remote units and one local unit are enough.
	c.setAvailable("a", 1)
	c.expectActions(pullAction("a", 1, 4))
	if claim := c.unitsKeptFrom("a", 1<<50); claim != 5 {
		t.Errorf("once the large entry is satisfiable, %d units are claimed, want 5", claim)
	}
	c.now = simStart.Add(time.Second)
	c.expectActions(Action{Kind: ActionTimeOut, EntryID: large, MissingShards: []allocator.ShardID{2}})
}

// TestDoubleCountedGrantTriggersPromptRead delivers levels that are newer than their asOf time. They include a unit
// that was granted after that time, so the unit counts as in transit twice. The entry that waits for the second
// unit must get another read soon, even in a slow cluster.
func TestDoubleCountedGrantTriggersPromptRead(t *testing.T) {
	const pullTime = 10 * time.Millisecond
	for _, viewAge := range []time.Duration{0, pullTime / 2, pullTime, pullTime + time.Millisecond} {
		t.Run(viewAge.String(), func(t *testing.T) { testDoubleCountedGrant(t, pullTime, viewAge, false) })
	}
	t.Run("the view arrives before the grant", func(t *testing.T) { testDoubleCountedGrant(t, pullTime, pullTime/2, true) })
}

func testDoubleCountedGrant(t *testing.T, pullTime, viewAge time.Duration, viewArrivesFirst bool) {
	c := newSchedulerTest(t)
	c.scheduler.rounds.times = readTimes{typical: time.Second, measuredAt: c.now}
	c.setAvailable("a", 0)
	for range 2 {
		c.enqueue(Arrival{Needs: []Need{{"a", 1}}, WaitUntil: c.now.Add(10 * time.Second)})
	}
	c.expectActions(readAction("a"))
	c.deliverView("a", 0, 1, 0)
	c.now = c.now.Add(2 * time.Millisecond)
	c.expectActions(pullAction("a", 1, 1))
	c.now = c.now.Add(pullTime)
	if !viewArrivesFirst {
		c.scheduler.OnPullFinished(c.now, "a", 1, 1)
		c.scheduler.Step(c.now)
	}
	cut := make(allocator.Cut, 3)
	for i := range cut {
		cut[i] = allocator.BucketReport{Shard: allocator.ShardID(i), ActiveShards: 3, HasBucket: true}
	}
	cut[1].Flows = []allocator.TransferFlow{{Peer: 0, Sent: 1}} // the unit that was granted
	cut[2].Available = 1                                        // a unit that was released
	c.scheduler.OnRead("a", c.now.Add(-viewAge), cut, nil, true)
	if viewArrivesFirst {
		c.scheduler.OnPullFinished(c.now, "a", 1, 1)
	}
	_, next := c.scheduler.Step(c.now)
	if wait := next.Sub(c.now); next.IsZero() || wait > maxReadPause {
		t.Errorf("the next read is due after %v, want at most %v", wait, maxReadPause)
	}
}

// TestEmptyGrantStartsARead lets a SKU sell out after the view was read. The queue must not ask the same donor again,
// and must reject its entry without waiting for the next donor.
func TestEmptyGrantStartsARead(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 0)
	id := c.enqueueNeeds(Need{"a", 1})
	c.expectActions(readAction("a"))
	c.deliverView("a", 0, 9, 1)
	c.expectActions(pullAction("a", 1, 1))
	c.now = c.now.Add(time.Millisecond)
	c.scheduler.OnPullFinished(c.now, "a", 1, 0)
	c.expectActions(pullAction("a", 2, 1))
	c.completeRound(0)
	c.expectActions(rejectAction(id, Need{"a", 1}, 0))
}
