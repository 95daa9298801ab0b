package waitqueue

import (
	"testing"
	"time"

	"stockade/allocator"
)

// TestPullCarriesAgeOfEntryThatLacksUnits: a cart whose unit is here lends its age to nobody
// behind it. Else a younger entry would take units from older ones of other
// shards, which take them back.
func TestPullCarriesAgeOfEntryThatLacksUnits(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 1)
	c.setAvailable("b", 0)
	c.enqueue(Arrival{Needs: []Need{{"a", 1}, {"b", 1}}, Parked: 100})
	c.enqueue(Arrival{Needs: []Need{{"a", 1}}, Parked: 200})
	c.expectActions(readAction("a"), readAction("b"))
	c.deliverView("a", 1, 1, 0)
	c.deliverView("b", 0, 1, 0)
	want := []Action{pullAction("a", 1, 1), pullAction("b", 1, 1)}
	want[0].Claims, want[1].Claims = []Claim{{200, 1}}, []Claim{{100, 1}}
	c.expectActions(want...)
}

// TestPullSkipsEntriesCoveredByEarlierPulls: units that were asked for have an owner, so
// the next ask has the age of whoever comes after him.
func TestPullSkipsEntriesCoveredByEarlierPulls(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 0)
	c.enqueue(Arrival{Needs: []Need{{"a", 1}}, Parked: 100})
	c.expectActions(readAction("a"))
	c.deliverView("a", 0, 5, 5)
	c.expectActions(pullAction("a", 1, 1))
	c.setAvailable("a", 0)
	c.expectActions() // the other is not asked too
	c.enqueue(Arrival{Needs: []Need{{"a", 1}}, Parked: 200})
	c.expectActions() // one round at a time
	c.scheduler.Granted(c.now, "a", 1, 1)
	c.receive("a", 1, 1)
	c.deliverView("a", 1, 4, 5)
	want := pullAction("a", 1, 1)
	want.Claims = []Claim{{200, 1}}
	c.expectActions(proposeAction(1), want)
}

// TestDonorStockIsRequestedOnce asks a giver for no more than the picture said it has.
func TestDonorStockIsRequestedOnce(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 0)
	c.enqueueNeeds(Need{"a", 1})
	c.expectActions(readAction("a"))
	c.deliverView("a", 0, 1, 0)
	c.expectActions(pullAction("a", 1, 1))
	c.scheduler.Granted(c.now, "a", 1, 0) // it keeps the unit for somebody older
	c.expectActions()
}

// TestBucketIsOpenedOnce asks the anchor once to open a bucket: each ask puts a
// message into its outbox, and the first is on its way.
func TestBucketIsOpenedOnce(t *testing.T) {
	c := newSchedulerTest(t)
	sku := skuAnchoredAt(2)
	c.enqueue(Arrival{Needs: []Need{{sku, 1}}, Blind: true})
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
			case a.Kind == Look:
				c.deliverView(sku, 0, 0, 0)
			case a.Open:
				opens++
				c.now = c.now.Add(100 * time.Microsecond)
				c.scheduler.Granted(c.now, sku, a.Giver, 0)
			}
		}
	}
	if opens < 2 || opens > 60 { // again after a while: the answer may have been lost
		t.Errorf("it asked %d times in a second", opens)
	}
}

// TestDonorHasOnePullAtATime also when the line has come to its end meanwhile, and
// another has begun.
func TestDonorHasOnePullAtATime(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 0)
	first := c.enqueueNeeds(Need{"a", 1})
	c.expectActions(readAction("a"))
	c.deliverView("a", 0, 5, 0)
	c.expectActions(pullAction("a", 1, 1))
	c.setAvailable("a", 1) // somebody canceled
	c.expectActions(proposeAction(first))
	c.setAvailable("a", 0)
	c.scheduler.Done(first)
	c.expectActions()
	if c.scheduler.Lined("a") {
		t.Error("newcomers must stand in an empty line")
	}
	c.enqueueNeeds(Need{"a", 2})
	c.deliverView("a", 0, 5, 0)
	c.expectActions() // the giver is asked already
	c.scheduler.Granted(c.now, "a", 1, 3)
	c.deliverView("a", 0, 5, 0)
	c.expectActions() // what the first had asked for is enough for the second
}

// TestOlderViewKeepsGrants: levels may be a little older than the last look.
// What was granted in between is on its way in both.
func TestOlderViewKeepsGrants(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 0)
	c.enqueueNeeds(Need{"a", 2})
	c.expectActions(readAction("a"))
	c.deliverView("a", 0, 5, 0)
	c.expectActions(pullAction("a", 1, 2))
	c.now = c.now.Add(10 * time.Millisecond)
	c.scheduler.Granted(c.now, "a", 1, 2)
	c.expectActions(readAction("a"))
	sent := func(units allocator.Quantity) allocator.Cut {
		cut := make(allocator.Cut, 3)
		for i := range cut {
			cut[i] = allocator.BucketReport{Shard: allocator.ShardID(i), Shards: 3, Known: true}
		}
		cut[1].Available, cut[1].Flows = 5-units, []allocator.Flow{{Peer: 0, Sent: units}}
		return cut
	}
	c.now = c.now.Add(10 * time.Millisecond)
	c.scheduler.Picture("a", c.now, sent(2), nil, true)
	c.scheduler.Step(c.now)
	c.scheduler.Picture("a", c.now.Add(-15*time.Millisecond), sent(0), nil, true)
	c.expectActions()
}

// TestUnresponsiveShardDoesNotBlockQueue: whoever needs what only a silent shard may have
// keeps nothing from those whom the others can serve.
func TestUnresponsiveShardDoesNotBlockQueue(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 1)
	large := c.enqueueNeeds(Need{"a", 5})
	small := c.enqueueNeeds(Need{"a", 1})
	c.expectActions(readAction("a"))
	c.deliverView("a", 1, 1, -1)
	if claim := c.unitsKeptFrom("a", 1<<50); claim != 6 {
		t.Errorf("%d claimed", claim)
	}
	c.expectActions(proposeAction(small))
	if claim := c.unitsKeptFrom("a", 1<<50); claim != 1 {
		t.Errorf("%d claimed", claim)
	}
	c.setAvailable("a", 0)
	c.scheduler.Done(small)
	c.deliverView("a", 0, 4, -1) // but four elsewhere and one here would do
	c.setAvailable("a", 1)
	c.expectActions(pullAction("a", 1, 4))
	if claim := c.unitsKeptFrom("a", 1<<50); claim != 5 {
		t.Errorf("%d claimed", claim)
	}
	c.now = simStart.Add(time.Second)
	c.expectActions(Action{Kind: Late, ID: large, Missing: []allocator.ShardID{2}})
}

// TestDoubleCountedGrantTriggersPromptRead: levels know more than the moment says that they
// are as of, so a unit that was granted after it may be in them, and counts as on
// its way twice. Who waits for the second one is looked for again at once, and not
// when nobody has had news for a while.
func TestDoubleCountedGrantTriggersPromptRead(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 0)
	for range 2 {
		c.enqueue(Arrival{Needs: []Need{{"a", 1}}, WaitUntil: c.now.Add(10 * time.Second)})
	}
	c.expectActions(readAction("a"))
	c.deliverView("a", 0, 1, 0)
	c.expectActions(pullAction("a", 1, 1))
	c.now = c.now.Add(10 * time.Millisecond)
	c.scheduler.Granted(c.now, "a", 1, 1)
	c.scheduler.Step(c.now)
	cut := make(allocator.Cut, 3)
	for i := range cut {
		cut[i] = allocator.BucketReport{Shard: allocator.ShardID(i), Shards: 3, Known: true}
	}
	cut[1].Flows = []allocator.Flow{{Peer: 0, Sent: 1}} // the unit that was granted
	cut[2].Available = 1                                // one that came back
	c.scheduler.Changed("a")
	c.scheduler.Picture("a", c.now.Add(-5*time.Millisecond), cut, nil, true)
	_, next := c.scheduler.Step(c.now)
	if wait := next.Sub(c.now); next.IsZero() || wait > maxReadPause {
		t.Errorf("the next look is due after %v", wait)
	}
}
