package waitqueue

import (
	"reflect"
	"testing"
	"time"

	"stockade/allocator"
)

// schedulerTest is a desk with what a test tells it: home is shard 0 of a cluster of
// three, virtual time goes on by hand.
type schedulerTest struct {
	t         *testing.T
	scheduler *Desk
	now       time.Time
	buckets   map[allocator.SKU]*allocator.BucketReport
}

func newSchedulerTest(t *testing.T) *schedulerTest {
	c := &schedulerTest{t: t, now: simStart, buckets: map[allocator.SKU]*allocator.BucketReport{}}
	c.scheduler = NewDesk(0, 3, c)
	return c
}

// Level implements Local.
func (c *schedulerTest) Level(sku allocator.SKU) allocator.BucketReport {
	if r := c.buckets[sku]; r != nil {
		return *r
	}
	return allocator.BucketReport{Shard: 0, Shards: 3}
}

// setAvailable puts units into the home's bucket, in place of those that were there.
func (c *schedulerTest) setAvailable(sku allocator.SKU, units allocator.Quantity) {
	r := c.buckets[sku]
	if r == nil {
		r = &allocator.BucketReport{Shard: 0, Shards: 3, SKU: sku, Known: true}
		c.buckets[sku] = r
	}
	r.Available = units
	if q := c.scheduler.queues[sku]; q != nil {
		c.scheduler.markDirty(q)
	}
}

// receive adds units that another shard sent.
func (c *schedulerTest) receive(sku allocator.SKU, from allocator.ShardID, units allocator.Quantity) {
	r := c.buckets[sku]
	r.Flows = append(r.Flows, allocator.Flow{Peer: from, Received: units})
	c.setAvailable(sku, r.Available+units)
}

// enqueueNeeds has a proposal come in that waits for nothing.
func (c *schedulerTest) enqueueNeeds(needs ...Need) ID { return c.enqueue(Arrival{Needs: needs}) }

// enqueue parks; an arrival without age or deadline gets some.
func (c *schedulerTest) enqueue(a Arrival) ID {
	c.t.Helper()
	a.At = c.now
	if a.Parked == 0 {
		a.Parked = allocator.Millis(c.now.UnixMilli())
	}
	if a.Deadline.IsZero() {
		a.Deadline = c.now.Add(time.Second)
	}
	id, ok := c.scheduler.Park(a)
	if !ok {
		c.t.Fatal("there is no room")
	}
	return id
}

// deliverView shows what the three shards have; a negative number is a shard that
// does not answer.
func (c *schedulerTest) deliverView(sku allocator.SKU, units ...allocator.Quantity) {
	var cut allocator.Cut
	var missing []allocator.ShardID
	for i, n := range units {
		if n < 0 {
			missing = append(missing, allocator.ShardID(i))
			continue
		}
		r := allocator.BucketReport{Shard: allocator.ShardID(i), Shards: 3, SKU: sku, Known: true, Available: n}
		if i == 0 {
			r = c.Level(sku)
		}
		cut = append(cut, r)
	}
	c.scheduler.Picture(sku, c.now, cut, missing, true)
}

// expectActions checks what the desk wants done.
func (c *schedulerTest) expectActions(want ...Action) (next time.Time) {
	c.t.Helper()
	got, next := c.scheduler.Step(c.now)
	for i := range got {
		if got[i].Kind == Pull && i < len(want) && want[i].Claims == nil {
			got[i].Claims = nil // the test does not care
		}
	}
	if len(got)+len(want) > 0 && !reflect.DeepEqual(got, want) {
		c.t.Errorf("got  %s\nwant %s", describeActions(got), describeActions(want))
	}
	return next
}

// unitsKeptFrom is how many units of a SKU are kept from an entry of shard 1.
func (c *schedulerTest) unitsKeptFrom(sku allocator.SKU, queuedAt allocator.Millis) allocator.Quantity {
	const plenty = 1000
	units, _ := c.scheduler.Yield(sku, plenty, 1, []Claim{{queuedAt, plenty}})
	return plenty - units
}

func describeActions(all []Action) (s string) {
	for _, a := range all {
		s += describeAction(a) + "; "
	}
	return s
}

func proposeAction(id ID) Action { return Action{Kind: Propose, ID: id} }

func readAction(sku allocator.SKU) Action { return Action{Kind: Look, SKU: sku} }

func pullAction(sku allocator.SKU, donor allocator.ShardID, units allocator.Quantity) Action {
	return Action{Kind: Pull, SKU: sku, Giver: donor, Quantity: units}
}

func rejectAction(id ID, n Need, units allocator.Quantity) Action {
	return Action{Kind: Refuse, ID: id, SKU: n.SKU, Quantity: n.Quantity, Units: units}
}

// skuAnchoredAt is a SKU whose anchor, of three shards, is the shard.
func skuAnchoredAt(shard allocator.ShardID) allocator.SKU {
	for i := 'a'; ; i++ {
		if sku := allocator.SKU("x" + string(i)); allocator.Anchor(sku, 3) == shard {
			return sku
		}
	}
}

// TestFirstComeFirstServed proposes in order of arrival as far as the units go.
func TestFirstComeFirstServed(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 0)
	first, second, third := c.enqueueNeeds(Need{"a", 2}), c.enqueueNeeds(Need{"a", 1}), c.enqueueNeeds(Need{"a", 1})
	c.expectActions(readAction("a"))
	c.deliverView("a", 0, 3, 1)
	c.expectActions(pullAction("a", 1, 3), pullAction("a", 2, 1))
	c.receive("a", 2, 1)
	c.expectActions() // it is for the first, who needs two
	c.receive("a", 1, 2)
	c.expectActions(proposeAction(first), proposeAction(second))
	c.setAvailable("a", 3)
	c.expectActions() // they are for those who are proposed
	c.setAvailable("a", 0)
	c.scheduler.Done(second)
	c.scheduler.Done(first)
	c.scheduler.Granted(c.now, "a", 1, 3)
	c.scheduler.Granted(c.now, "a", 2, 1)
	c.expectActions(readAction("a"))
	c.setAvailable("a", 1)
	c.expectActions(proposeAction(third))
	c.scheduler.Done(third)
	c.expectActions()
	if c.scheduler.Len() != 0 || c.scheduler.Lined("a") {
		t.Error("somebody is still there")
	}
}

// TestLargeRequestDoesNotBlockQueue refuses who asks for more than there is; one that
// waits for more stays, and keeps nothing from those behind.
func TestLargeRequestDoesNotBlockQueue(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 2)
	large := c.enqueueNeeds(Need{"a", 5})
	waits := c.enqueue(Arrival{Needs: []Need{{"a", 4}}, WaitUntil: c.now.Add(time.Hour), Deadline: c.now.Add(time.Hour)})
	small := c.enqueueNeeds(Need{"a", 2})
	c.expectActions(readAction("a"))
	c.deliverView("a", 2, 0, 0)
	c.expectActions(rejectAction(large, Need{"a", 5}, 2), proposeAction(small))
	c.setAvailable("a", 0)
	c.scheduler.Done(small)
	c.expectActions()
	if n := c.scheduler.Waiting("a"); n != 1 {
		t.Errorf("%d wait, want order %d alone", n, waits)
	}
	if claim := c.unitsKeptFrom("a", 1<<50); claim != 0 {
		t.Errorf("who waits claims %d units", claim)
	}
}

// TestLongWaitsAreServedInOrder brings units back one by one, with somebody new
// each time.
func TestLongWaitsAreServedInOrder(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 0)
	long := Arrival{Needs: []Need{{"a", 1}}, WaitUntil: c.now.Add(time.Hour), Deadline: c.now.Add(time.Hour)}
	ids := []ID{c.enqueue(long), c.enqueue(long), c.enqueue(long)}
	c.expectActions(readAction("a"))
	c.deliverView("a", 0, 0, 0)
	c.expectActions()
	for range 3 {
		ids = append(ids, c.enqueue(long))
		c.expectActions()
		c.setAvailable("a", 1)
		c.expectActions(proposeAction(ids[0]))
		c.setAvailable("a", 0)
		c.scheduler.Done(ids[0])
		c.expectActions()
		ids = ids[1:]
	}
	// Units elsewhere come by a pull: the level tells that there are some.
	c.now = c.now.Add(20 * time.Millisecond)
	c.scheduler.Changed("a")
	c.expectActions(readAction("a"))
	c.deliverView("a", 0, 0, 1)
	c.expectActions(pullAction("a", 2, 1))
}

// TestLongWaitEndsWithRejection refuses when the wait is over, on a new picture.
func TestLongWaitEndsWithRejection(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 0)
	end := simStart.Add(10*time.Second + 107*time.Millisecond)
	id := c.enqueue(Arrival{Needs: []Need{{"a", 1}}, WaitUntil: end, Deadline: end.Add(time.Minute)})
	c.expectActions(readAction("a"))
	c.deliverView("a", 0, 0, 0)
	for c.now.Before(end) {
		next := c.expectActions()
		if idle := next.Sub(c.now); idle < 200*time.Millisecond && next.Before(end) {
			t.Fatalf("the next look is after %v", idle)
		}
		if c.now = next; c.now.Before(end) {
			c.expectActions(readAction("a"))
			c.deliverView("a", 0, 0, 0)
		}
	}
	if c.now != end {
		t.Fatalf("it wakes %v after the end", c.now.Sub(end))
	}
	c.expectActions(readAction("a"))
	c.deliverView("a", 0, 0, 0)
	c.expectActions(rejectAction(id, Need{"a", 1}, 0))
}

// TestCartNeedsAllItsLines proposes a cart when the units of all its SKUs are here; what
// it can't use it leaves to others at once.
func TestCartNeedsAllItsLines(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 1)
	c.setAvailable("b", 0)
	cart := c.enqueueNeeds(Need{"a", 1}, Need{"b", 1})
	c.expectActions(readAction("b")) // the unit of a is here
	c.deliverView("b", 0, 1, 0)
	small := c.enqueueNeeds(Need{"a", 1})
	c.expectActions(readAction("a"), pullAction("b", 1, 1))
	c.deliverView("a", 1, 0, 0)
	c.expectActions() // and kept
	if claim := c.unitsKeptFrom("a", 1<<50); claim != 1 {
		t.Errorf("%d units of a are claimed", claim)
	}
	c.now = c.now.Add(MaxPictureAge)
	c.scheduler.Granted(c.now, "b", 1, 0) // somebody was quicker
	c.deliverView("a", 1, 0, 0)
	c.deliverView("b", 0, 0, 0)
	c.expectActions(readAction("a"), rejectAction(cart, Need{"b", 1}, 0), proposeAction(small))
}

// TestUnsatisfiableCartClaimsNoUnits has a cart in both lines, of which one has no
// units: the other's go to whoever is behind it.
func TestUnsatisfiableCartClaimsNoUnits(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 1)
	c.setAvailable("b", 0)
	long := c.now.Add(time.Hour)
	cart := c.enqueue(Arrival{Needs: []Need{{"a", 1}, {"b", 1}}, WaitUntil: long, Deadline: long})
	c.expectActions(readAction("b"))
	c.deliverView("b", 0, 0, 0)
	c.expectActions(readAction("a"))
	c.deliverView("a", 1, 0, 0)
	if claim := c.unitsKeptFrom("a", 1<<50); claim != 0 {
		t.Errorf("%d units of a are claimed", claim)
	}
	small := c.enqueueNeeds(Need{"a", 1})
	c.expectActions(proposeAction(small))
	c.setAvailable("a", 0)
	c.scheduler.Done(small)
	c.setAvailable("b", 1)
	c.expectActions(readAction("a"))
	c.setAvailable("a", 1)
	c.expectActions(proposeAction(cart))
}

// TestUncheckedEntryIsProposedOnce opens the bucket first: what its policy says is the
// log's to tell.
func TestUncheckedEntryIsProposedOnce(t *testing.T) {
	c := newSchedulerTest(t)
	sku := skuAnchoredAt(2)
	id := c.enqueue(Arrival{Needs: []Need{{sku, 1}}, Blind: true})
	c.expectAnchorPull(sku, 0)
	c.expectActions(readAction(sku))
	c.deliverView(sku, 0, 0, 0)
	open := pullAction(sku, 2, 0)
	open.Open = true
	c.expectActions(open)
	c.scheduler.Granted(c.now, sku, 2, 0)
	c.setAvailable(sku, 0) // the policy has arrived
	c.expectActions(proposeAction(id))
	c.scheduler.Short(id, nil, false)
	c.deliverView(sku, 0, 0, 0)
	c.expectActions(rejectAction(id, Need{sku, 1}, 0))
}

// expectAnchorPull has the anchor of a SKU, which is shard 2 and is asked first, send so many units for a claim of one.
func (c *schedulerTest) expectAnchorPull(sku allocator.SKU, units allocator.Quantity) {
	c.t.Helper()
	claim := pullAction(sku, 2, 1)
	claim.Open = !c.Level(sku).Known
	c.expectActions(claim)
	c.scheduler.Granted(c.now, sku, 2, units)
}

// TestFirstPullGoesToAnchor: what it sends is waited for, and sold in the entry that brings it.
func TestFirstPullGoesToAnchor(t *testing.T) {
	c := newSchedulerTest(t)
	sku := skuAnchoredAt(2)
	id := c.enqueue(Arrival{Needs: []Need{{sku, 1}}, Blind: true})
	c.expectAnchorPull(sku, 1)
	c.expectActions()
	c.scheduler.Arriving(sku, 2, 1)
	c.expectActions(proposeAction(id))
	c.scheduler.Short(id, nil, false) // the entry with the transfer was lost
	c.expectActions()
	c.now = c.now.Add(anchorDeliveryWait)
	c.expectActions(readAction(sku))
}

// TestUnknownSKU needs no more than the anchor's word.
func TestUnknownSKU(t *testing.T) {
	c := newSchedulerTest(t)
	sku := skuAnchoredAt(2)
	id := c.enqueue(Arrival{Needs: []Need{{sku, 1}}, Blind: true})
	c.expectAnchorPull(sku, 0)
	c.expectActions(readAction(sku))
	anchor := allocator.BucketReport{Shard: 2, Shards: 3}
	c.scheduler.Picture(sku, c.now, allocator.Cut{c.Level(sku), anchor}, []allocator.ShardID{1}, true)
	c.expectActions(Action{Kind: Refuse, ID: id, SKU: sku, Quantity: 1, Unknown: true})
}

// TestMissingShardIsNamed neither serves nor refuses what only a silent shard
// could.
func TestMissingShardIsNamed(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 0)
	id := c.enqueueNeeds(Need{"a", 1})
	c.expectActions(readAction("a"))
	reads := 0
	for c.now.Before(simStart.Add(time.Second)) {
		c.deliverView("a", 0, -1, 0)
		for acted := false; !acted && c.now.Before(simStart.Add(time.Second)); {
			actions, next := c.scheduler.Step(c.now)
			if acted = len(actions) > 0; acted && actions[0].Kind != Look {
				t.Fatal(describeActions(actions))
			} else if acted {
				reads++
			} else {
				c.now = next
			}
		}
	}
	if reads < 10 || reads > 60 {
		t.Errorf("it looked %d times in a second", reads)
	}
	c.expectActions(Action{Kind: Late, ID: id, Missing: []allocator.ShardID{1}})
	if next := c.expectActions(); !next.IsZero() {
		t.Error("there is still an alarm")
	}
}

// TestRejectionNeedsValidView does not stand on one that is old, not final, not
// complete or not consistent.
func TestRejectionNeedsValidView(t *testing.T) {
	empty := func(shard allocator.ShardID) allocator.BucketReport {
		return allocator.BucketReport{Shard: shard, Shards: 3, Known: true}
	}
	acked := empty(1)
	acked.Flows = []allocator.Flow{{Peer: 2, Sent: 1, Acked: 1}}
	tests := map[string]struct {
		cut       allocator.Cut
		age       time.Duration
		missing   []allocator.ShardID
		canReject bool
		rejected  bool
	}{
		"a good one":     {cut: allocator.Cut{empty(0), empty(1), empty(2)}, canReject: true, rejected: true},
		"old enough":     {cut: allocator.Cut{empty(0), empty(1), empty(2)}, age: MaxPictureAge, canReject: true, rejected: true},
		"too old":        {cut: allocator.Cut{empty(0), empty(1), empty(2)}, age: MaxPictureAge + 1, canReject: true},
		"not final":      {cut: allocator.Cut{empty(0), empty(1), empty(2)}},
		"not complete":   {cut: allocator.Cut{empty(0), empty(2)}, missing: []allocator.ShardID{1}, canReject: true},
		"not consistent": {cut: allocator.Cut{empty(0), acked, empty(2)}, canReject: true},
	}
	for name, tt := range tests {
		c := newSchedulerTest(t)
		c.setAvailable("a", 0)
		id := c.enqueueNeeds(Need{"a", 1})
		c.expectActions(readAction("a"))
		c.scheduler.Picture("a", c.now.Add(-tt.age), tt.cut, tt.missing, tt.canReject)
		got, _ := c.scheduler.Step(c.now)
		if rejected := len(got) > 0 && got[0].Kind == Refuse && got[0].ID == id; rejected != tt.rejected {
			t.Errorf("%s: %s", name, describeActions(got))
		}
	}
}

// TestViewWithLostUnitsIsReported reports a picture that misses units, and refuses nobody.
func TestViewWithLostUnitsIsReported(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 0)
	c.enqueueNeeds(Need{"a", 1})
	c.expectActions(readAction("a"))
	cut := make(allocator.Cut, 3)
	for i := range cut {
		cut[i] = allocator.BucketReport{Shard: allocator.ShardID(i), Shards: 3, Known: true}
	}
	cut[1].Deposited = 1
	c.scheduler.Picture("a", c.now, cut, nil, true)
	c.expectActions(Action{Kind: Unsound, SKU: "a"})
}

func TestSchedulerIsBounded(t *testing.T) {
	c := newSchedulerTest(t)
	for range MaxEntries {
		c.enqueueNeeds(Need{"a", 1})
	}
	if _, ok := c.scheduler.Park(Arrival{Needs: []Need{{"b", 1}}}); ok || c.scheduler.Lined("b") {
		t.Error("it takes more than its bound")
	}
}

// TestEntriesOfDownAnchorAreBounded: those who need a SKU of a shard that does not answer have a part of the places only.
func TestEntriesOfDownAnchorAreBounded(t *testing.T) {
	c := newSchedulerTest(t)
	gone := []Need{{skuAnchoredAt(1), 1}}
	for range MaxStranded {
		c.enqueueNeeds(gone...)
	}
	stranded := func(want bool, needs []Need) {
		t.Helper()
		if anchor, ok := c.scheduler.Stranded(c.now, needs); ok != want || ok && anchor != 1 {
			t.Errorf("%v: stranded %v, by shard %d", needs, ok, anchor)
		}
	}
	stranded(false, gone)
	c.scheduler.Unanswered(c.now, 1)
	stranded(true, gone)
	stranded(true, []Need{{skuAnchoredAt(2), 1}, gone[0]})
	stranded(false, []Need{{skuAnchoredAt(2), 1}})
	for id := range ID(MaxStranded) {
		c.scheduler.Done(id + 1)
	}
	stranded(false, gone)
}

// TestDeadlineComesWhileProposed waits for the log's word, which may still be
// good; only when it is not the time is over.
func TestDeadlineComesWhileProposed(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 1)
	good, bad := c.enqueueNeeds(Need{"a", 1}), c.enqueueNeeds(Need{"a", 1})
	c.expectActions(proposeAction(good), readAction("a"))
	c.setAvailable("a", 2)
	c.expectActions(proposeAction(bad))
	c.now = c.now.Add(2 * time.Second)
	c.expectActions()
	c.setAvailable("a", 0)
	c.scheduler.Done(good)
	c.scheduler.Short(bad, nil, false)
	c.expectActions(Action{Kind: Late, ID: bad})
}

// TestCloseReturnsUnproposedRequests gives back who is not in the log: also who was just refused, which nobody has been told, and nobody twice.
func TestCloseReturnsUnproposedRequests(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 0)
	c.setAvailable("b", 0)
	c.enqueue(Arrival{Request: "refused", Needs: []Need{{"a", 1}}})
	c.enqueue(Arrival{Request: "waits", Needs: []Need{{"b", 1}}})
	c.expectActions(readAction("a"), readAction("b"))
	c.deliverView("a", 0, 0, 0)
	if all := c.scheduler.Proposals(c.now); len(all) > 0 {
		t.Errorf("proposes %s", describeActions(all))
	}
	c.setAvailable("b", 1)
	if left := c.scheduler.Close(); !reflect.DeepEqual(left, []any{"refused", "waits"}) {
		t.Errorf("gives back %v", left)
	}
	if all := c.scheduler.Proposals(c.now); len(all) > 0 {
		t.Errorf("proposes %s after the end", describeActions(all))
	}
}

// TestRequeueKeepsPosition puts an entry back where it was; other needs, as after
// a change of policy, move it to other lines.
func TestRequeueKeepsPosition(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 1)
	c.setAvailable("b", 1)
	first := c.enqueueNeeds(Need{"a", 1})
	second := c.enqueueNeeds(Need{"a", 1})
	c.expectActions(proposeAction(first), readAction("a"))
	c.scheduler.Short(first, nil, false)
	c.expectActions(proposeAction(first)) // not the second
	third := c.enqueueNeeds(Need{"b", 1})
	c.setAvailable("b", 0)
	c.expectActions(readAction("b"))
	c.scheduler.Short(first, []Need{{"b", 1}}, false)
	c.setAvailable("b", 1)
	c.expectActions(proposeAction(second), proposeAction(first))
	if c.scheduler.Waiting("a") != 1 || c.scheduler.Waiting("b") != 2 {
		t.Errorf("%d in line for a, %d for b", c.scheduler.Waiting("a"), c.scheduler.Waiting("b"))
	}
	c.scheduler.Done(first)
	c.expectActions(proposeAction(third))
}

// TestUnitsInTransitAreNotPulledAgain counts what is on its way: asked for, granted, and
// sent by the picture. What was granted and is lost shows when a picture has it.
func TestUnitsInTransitAreNotPulledAgain(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 0)
	c.enqueueNeeds(Need{"a", 4})
	c.expectActions(readAction("a"))
	c.deliverView("a", 0, 3, 3)
	c.expectActions(pullAction("a", 1, 3), pullAction("a", 2, 1))
	c.now = c.now.Add(time.Millisecond)
	c.scheduler.Granted(c.now, "a", 1, 3)
	c.expectActions(readAction("a")) // but no ask
	c.scheduler.Granted(c.now, "a", 2, 0)
	c.expectActions() // first comes what is on its way, and a share with it
	c.now = c.now.Add(maxReadPause + time.Millisecond)
	cut := allocator.Cut{c.Level("a"),
		{Shard: 1, Shards: 3, Known: true, Flows: []allocator.Flow{{Peer: 0, Sent: 3}}},
		{Shard: 2, Shards: 3, Known: true, Available: 3},
	}
	c.scheduler.Picture("a", c.now, cut, nil, true)
	c.expectActions(pullAction("a", 2, 1))
}

// TestOlderEntriesKeepTheirUnits: the oldest of the cluster gets what there is, with
// equal ages the lower shard.
func TestOlderEntriesKeepTheirUnits(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 0)
	c.enqueue(Arrival{Needs: []Need{{"a", 2}}, Parked: 100})
	c.enqueue(Arrival{Needs: []Need{{"a", 3}}, Parked: 200})
	for queuedAt, want := range map[allocator.Millis]allocator.Quantity{99: 0, 100: 2, 150: 2, 200: 5, 300: 5} {
		if got := c.unitsKeptFrom("a", queuedAt); got != want {
			t.Errorf("an entry of %d finds %d claimed, want %d", queuedAt, got, want)
		}
	}
	if got := c.unitsKeptFrom("b", 300); got != 0 {
		t.Errorf("%d claimed without a line", got)
	}
}
