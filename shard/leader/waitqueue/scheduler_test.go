package waitqueue

import (
	"reflect"
	"testing"
	"time"

	"stockade/allocator"
)

// schedulerTest drives the Scheduler of shard 0 in a cluster of three shards. The test sets the local buckets and
// advances the time.
type schedulerTest struct {
	t         *testing.T
	scheduler *Scheduler
	now       time.Time
	buckets   map[allocator.SKU]*allocator.BucketReport
}

func newSchedulerTest(t *testing.T) *schedulerTest {
	c := &schedulerTest{t: t, now: simStart, buckets: map[allocator.SKU]*allocator.BucketReport{}}
	c.scheduler = NewScheduler(0, 3, c)
	return c
}

// BriefBucketReport implements LocalState.
func (c *schedulerTest) BriefBucketReport(sku allocator.SKU) allocator.BucketReport {
	if r := c.buckets[sku]; r != nil {
		return *r
	}
	return allocator.BucketReport{Shard: 0, ActiveShards: 3}
}

// ActiveShards implements LocalState.
func (c *schedulerTest) ActiveShards() int { return c.BriefBucketReport("a").ActiveShards }

// UsableUnits implements LocalState.
func (c *schedulerTest) UsableUnits(sku allocator.SKU) allocator.Quantity {
	bucket := c.BriefBucketReport(sku)
	return UsableUnits(&bucket)
}

// setAvailable sets the available units of a local bucket, and creates the bucket if necessary.
func (c *schedulerTest) setAvailable(sku allocator.SKU, units allocator.Quantity) {
	r := c.buckets[sku]
	if r == nil {
		r = &allocator.BucketReport{Shard: 0, ActiveShards: 3, SKU: sku, HasBucket: true}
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
	r.Flows = append(r.Flows, allocator.TransferFlow{Peer: from, Received: units})
	c.setAvailable(sku, r.Available+units)
}

// enqueueNeeds queues a request without a long wait.
func (c *schedulerTest) enqueueNeeds(needs ...Need) EntryID { return c.enqueue(Arrival{Needs: needs}) }

// enqueue queues a request. The age defaults to now, and the deadline to a second from now.
func (c *schedulerTest) enqueue(a Arrival) EntryID {
	c.t.Helper()
	a.LocalArrivalTime = c.now
	if a.QueuedAt == 0 {
		a.QueuedAt = allocator.Millis(c.now.UnixMilli())
	}
	if a.Deadline.IsZero() {
		a.Deadline = c.now.Add(time.Second)
	}
	id, ok := c.scheduler.Enqueue(a)
	if !ok {
		c.t.Fatal("the scheduler rejected the request, want it queued")
	}
	return id
}

// deliverView reports a read with the given units per shard. A negative number stands for a shard that did not
// respond. The report of shard 0 comes from the local bucket.
func (c *schedulerTest) deliverView(sku allocator.SKU, units ...allocator.Quantity) {
	var cut allocator.Cut
	var missing []allocator.ShardID
	for i, n := range units {
		if n < 0 {
			missing = append(missing, allocator.ShardID(i))
			continue
		}
		r := allocator.BucketReport{Shard: allocator.ShardID(i), ActiveShards: 3, SKU: sku, HasBucket: true, Available: n}
		if i == 0 {
			r = c.BriefBucketReport(sku)
		}
		cut = append(cut, r)
	}
	c.scheduler.OnRead(sku, c.now, cut, missing, true)
}

// expectActions runs one step and checks its actions. It returns when the next step is due.
func (c *schedulerTest) expectActions(want ...Action) (next time.Time) {
	c.t.Helper()
	got, next := c.scheduler.Step(c.now)
	for i := range got {
		if got[i].Kind == ActionPull && i < len(want) && want[i].Claims == nil {
			got[i].Claims = nil // The test does not check the claims.
		}
	}
	if len(got)+len(want) > 0 && !reflect.DeepEqual(got, want) {
		c.t.Errorf("wrong actions:\ngot  %s\nwant %s", describeActions(got), describeActions(want))
	}
	return next
}

// unitsKeptFrom returns how many units of a SKU the scheduler withholds from a request of shard 1 that was queued
// at the given time.
func (c *schedulerTest) unitsKeptFrom(sku allocator.SKU, queuedAt allocator.Millis) allocator.Quantity {
	const plenty = 1000
	units, _ := c.scheduler.UnitsForClaims(sku, plenty, 1, []Claim{{queuedAt, plenty}})
	return plenty - units
}

func describeActions(all []Action) (s string) {
	for _, a := range all {
		s += describeAction(a) + "; "
	}
	return s
}

func proposeAction(id EntryID) Action { return Action{Kind: ActionPropose, EntryID: id} }

func readAction(sku allocator.SKU) Action { return Action{Kind: ActionReadStock, SKU: sku} }

func pullAction(sku allocator.SKU, donor allocator.ShardID, units allocator.Quantity) Action {
	return Action{Kind: ActionPull, SKU: sku, Donor: donor, Quantity: units}
}

func rejectAction(id EntryID, n Need, units allocator.Quantity) Action {
	return Action{Kind: ActionRejectOutOfStock, EntryID: id, SKU: n.SKU, Quantity: n.Quantity, Available: units}
}

// skuAnchoredAt returns a SKU whose anchor, in a cluster of three, is shard.
func skuAnchoredAt(shard allocator.ShardID) allocator.SKU {
	for i := 'a'; ; i++ {
		if sku := allocator.SKU("x" + string(i)); allocator.AnchorShard(sku, 3) == shard {
			return sku
		}
	}
}

// TestFirstComeFirstServed checks that entries are proposed in order of arrival, as far as the units go.
func TestFirstComeFirstServed(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 0)
	first, second, third := c.enqueueNeeds(Need{"a", 2}), c.enqueueNeeds(Need{"a", 1}), c.enqueueNeeds(Need{"a", 1})
	c.expectActions(readAction("a"))
	c.deliverView("a", 0, 3, 1)
	c.expectActions(pullAction("a", 1, 3), pullAction("a", 2, 1))
	c.receive("a", 2, 1)
	c.expectActions() // The unit is kept for the first entry, which needs two.
	c.receive("a", 1, 2)
	c.expectActions(proposeAction(first), proposeAction(second))
	c.setAvailable("a", 3)
	c.expectActions() // The units are kept for the proposed entries.
	c.setAvailable("a", 0)
	c.scheduler.OnFinalLogResult(second)
	c.scheduler.OnFinalLogResult(first)
	c.scheduler.OnPullFinished(c.now, "a", 1, 3)
	c.scheduler.OnPullFinished(c.now, "a", 2, 1)
	c.expectActions() // The queue does not read while granted units are about to arrive.
	c.setAvailable("a", 1)
	c.expectActions(proposeAction(third))
	c.scheduler.OnFinalLogResult(third)
	c.expectActions()
	if c.scheduler.Len() != 0 || c.scheduler.HasQueue("a") {
		t.Error("an entry or a queue remains after all entries were served, want none")
	}
}

// TestLargeRequestDoesNotBlockQueue checks that a request for more units than exist is rejected. In a long wait,
// such a request stays, but withholds no units from later entries.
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
	c.scheduler.OnFinalLogResult(small)
	c.expectActions()
	if n := c.scheduler.QueueLen("a"); n != 1 {
		t.Errorf("the queue has %d entries, want only entry %d", n, waits)
	}
	if claim := c.unitsKeptFrom("a", 1<<50); claim != 0 {
		t.Errorf("the unsatisfiable entry claims %d units, want 0", claim)
	}
}

// TestLongWaitsAreServedInOrder releases units one at a time, and adds a new entry before each.
func TestLongWaitsAreServedInOrder(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 0)
	long := Arrival{Needs: []Need{{"a", 1}}, WaitUntil: c.now.Add(time.Hour), Deadline: c.now.Add(time.Hour)}
	ids := []EntryID{c.enqueue(long), c.enqueue(long), c.enqueue(long)}
	c.expectActions(readAction("a"))
	c.deliverView("a", 0, 0, 0)
	c.expectActions()
	for range 3 {
		ids = append(ids, c.enqueue(long))
		c.expectActions()
		c.setAvailable("a", 1)
		c.expectActions(proposeAction(ids[0]))
		c.setAvailable("a", 0)
		c.scheduler.OnFinalLogResult(ids[0])
		c.expectActions()
		ids = ids[1:]
	}
	// A poll reveals units in other shards, which are then pulled.
	c.now = c.now.Add(pollInterval)
	c.expectActions()
	c.completeRound(1)
	c.expectActions(pullAction("a", 1, 1), pullAction("a", 2, 1))
}

// TestLongWaitEndsWithRejection checks that an entry is rejected when its wait ends, based on a new read. The
// polls before it are more recent than MaxViewAgeToReject, but not linearizable.
func TestLongWaitEndsWithRejection(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 0)
	end := simStart.Add(10*time.Second + 107*time.Millisecond)
	id := c.enqueue(Arrival{Needs: []Need{{"a", 1}}, WaitUntil: end, Deadline: end.Add(time.Minute)})
	c.expectActions(readAction("a"))
	c.deliverView("a", 0, 0, 0)
	for c.now.Before(end) {
		next := c.expectActions()
		if idle := next.Sub(c.now); idle < pollInterval && next.Before(end) {
			t.Fatalf("the next poll is due after %v, want %v", idle, pollInterval)
		}
		c.now = next
		if c.now.Before(end) {
			c.expectActions()
			c.completeRound(0)
		}
	}
	if c.now != end {
		t.Fatalf("the scheduler wakes %v after the end of the wait, want 0s", c.now.Sub(end))
	}
	c.expectActions(readAction("a"))
	c.deliverView("a", 0, 0, 0)
	c.expectActions(rejectAction(id, Need{"a", 1}, 0))
}

// TestCartNeedsAllItsLines checks that a cart keeps its local unit while it pulls the other, and releases that unit
// to later entries as soon as the cart is rejected.
func TestCartNeedsAllItsLines(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 1)
	c.setAvailable("b", 0)
	cart := c.enqueueNeeds(Need{"a", 1}, Need{"b", 1})
	c.expectActions(readAction("b")) // The unit of a is already in this shard.
	c.deliverView("b", 0, 1, 0)
	small := c.enqueueNeeds(Need{"a", 1})
	c.expectActions(readAction("a"), pullAction("b", 1, 1))
	c.deliverView("a", 1, 0, 0)
	c.expectActions() // The cart keeps the unit of a.
	if claim := c.unitsKeptFrom("a", 1<<50); claim != 1 {
		t.Errorf("%d units of a are claimed, want 1", claim)
	}
	c.now = c.now.Add(MaxViewAgeToReject)
	c.scheduler.OnPullFinished(c.now, "b", 1, 0) // Another request took the unit first.
	c.deliverView("a", 1, 0, 0)
	c.deliverView("b", 0, 0, 0)
	rejection := rejectAction(cart, Need{"b", 1}, 0)
	rejection.Shortages = []allocator.Shortage{{SKU: "b", Requested: 1, HasBucket: true}}
	c.expectActions(readAction("a"), rejection, proposeAction(small))
}

// TestUnsatisfiableCartClaimsNoUnits lets a cart wait for two SKUs, of which one is sold out. The units of the
// other SKU must go to later entries.
func TestUnsatisfiableCartClaimsNoUnits(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 1)
	c.setAvailable("b", 0)
	long := c.now.Add(time.Hour)
	cart := c.enqueue(Arrival{Needs: []Need{{"a", 1}, {"b", 1}}, WaitUntil: long, Deadline: long})
	c.expectActions(readAction("b"))
	c.deliverView("b", 0, 0, 0)
	c.expectActions() // The cart waits only for b, so a needs no read.
	if claim := c.unitsKeptFrom("a", 1<<50); claim != 0 {
		t.Errorf("%d units of a are claimed, want 0", claim)
	}
	small := c.enqueueNeeds(Need{"a", 1})
	c.expectActions(proposeAction(small))
	c.setAvailable("a", 0)
	c.scheduler.OnFinalLogResult(small)
	c.setAvailable("b", 1)
	c.expectActions(readAction("a"))
	c.setAvailable("a", 1)
	c.expectActions(proposeAction(cart))
}

// TestUncheckedEntryIsProposedOnce checks that an entry for a sold-out SKU without a local bucket is not rejected
// until the bucket is open and the log has checked the SKU's policy.
func TestUncheckedEntryIsProposedOnce(t *testing.T) {
	c := newSchedulerTest(t)
	sku := skuAnchoredAt(2)
	id := c.enqueue(Arrival{Needs: []Need{{sku, 1}}, PolicyUnchecked: true})
	c.expectAnchorPull(sku, 0)
	c.expectActions(readAction(sku))
	c.deliverView(sku, 0, 0, 0)
	open := pullAction(sku, 2, 0)
	open.OpenBucket = true
	c.expectActions(open)
	c.scheduler.OnPullFinished(c.now, sku, 2, 0)
	c.setAvailable(sku, 0) // The bucket and its policy have arrived.
	c.expectActions(proposeAction(id))
	c.scheduler.Requeue(id, nil, false)
	c.deliverView(sku, 0, 0, 0)
	c.expectActions(rejectAction(id, Need{sku, 1}, 0))
}

// expectAnchorPull expects a pull of one unit from shard 2, the SKU's anchor, and grants the given units.
func (c *schedulerTest) expectAnchorPull(sku allocator.SKU, units allocator.Quantity) {
	c.t.Helper()
	claim := pullAction(sku, 2, 1)
	claim.OpenBucket = !c.BriefBucketReport(sku).HasBucket
	c.expectActions(claim)
	c.scheduler.OnPullFinished(c.now, sku, 2, units)
}

// TestFirstPullGoesToAnchor checks that the queue waits for the anchor's grant without reading other shards, and
// proposes the request together with the incoming transfer.
func TestFirstPullGoesToAnchor(t *testing.T) {
	c := newSchedulerTest(t)
	sku := skuAnchoredAt(2)
	id := c.enqueue(Arrival{Needs: []Need{{sku, 1}}, PolicyUnchecked: true})
	c.expectAnchorPull(sku, 1)
	c.expectActions()
	c.scheduler.OnIncomingTransfer(sku, 2, 1)
	c.expectActions(proposeAction(id))
	c.scheduler.Requeue(id, nil, false) // The log entry with the transfer was lost.
	c.expectActions()
	c.now = c.now.Add(grantDeliveryWait)
	c.expectActions(readAction(sku))
}

// TestUnknownSKU checks that the anchor's report is enough to reject a nonexistent SKU.
func TestUnknownSKU(t *testing.T) {
	c := newSchedulerTest(t)
	sku := skuAnchoredAt(2)
	id := c.enqueue(Arrival{Needs: []Need{{sku, 1}}, PolicyUnchecked: true})
	c.expectAnchorPull(sku, 0)
	c.expectActions(readAction(sku))
	anchor := allocator.BucketReport{Shard: 2, ActiveShards: 3}
	c.scheduler.OnRead(sku, c.now, allocator.Cut{c.BriefBucketReport(sku), anchor}, []allocator.ShardID{1}, true)
	c.expectActions(Action{Kind: ActionRejectOutOfStock, EntryID: id, SKU: sku, Quantity: 1, SKUNotFound: true})
}

// TestMissingShardIsNamed checks that an entry times out, instead of being rejected, if only an unresponsive shard
// may have its units.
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
			acted = len(actions) > 0
			if acted && actions[0].Kind != ActionReadStock {
				t.Fatalf("got the actions %s, want only reads", describeActions(actions))
			} else if acted {
				reads++
			} else {
				c.now = next
			}
		}
	}
	if reads < 10 || reads > 60 {
		t.Errorf("got %d reads in a second, want 10 to 60", reads)
	}
	c.expectActions(Action{Kind: ActionTimeOut, EntryID: id, MissingShards: []allocator.ShardID{1}})
	if next := c.expectActions(); !next.IsZero() {
		t.Error("a timer remains after the last entry left, want none")
	}
}

// TestRejectionNeedsValidView checks that a view justifies no rejection if it is stale, incomplete, inconsistent or
// not marked canJustifyRejection.
func TestRejectionNeedsValidView(t *testing.T) {
	empty := func(shard allocator.ShardID) allocator.BucketReport {
		return allocator.BucketReport{Shard: shard, ActiveShards: 3, HasBucket: true}
	}
	acked := empty(1)
	acked.Flows = []allocator.TransferFlow{{Peer: 2, Sent: 1, Acked: 1}}
	tests := map[string]struct {
		cut       allocator.Cut
		age       time.Duration
		missing   []allocator.ShardID
		canReject bool
		rejected  bool
	}{
		"a good one":     {cut: allocator.Cut{empty(0), empty(1), empty(2)}, canReject: true, rejected: true},
		"maximum age":    {cut: allocator.Cut{empty(0), empty(1), empty(2)}, age: MaxViewAgeToReject, canReject: true, rejected: true},
		"too old":        {cut: allocator.Cut{empty(0), empty(1), empty(2)}, age: MaxViewAgeToReject + 1, canReject: true},
		"cannot reject":  {cut: allocator.Cut{empty(0), empty(1), empty(2)}},
		"not complete":   {cut: allocator.Cut{empty(0), empty(2)}, missing: []allocator.ShardID{1}, canReject: true},
		"not consistent": {cut: allocator.Cut{empty(0), acked, empty(2)}, canReject: true},
	}
	for name, tt := range tests {
		c := newSchedulerTest(t)
		c.setAvailable("a", 0)
		id := c.enqueueNeeds(Need{"a", 1})
		c.expectActions(readAction("a"))
		c.scheduler.OnRead("a", c.now.Add(-tt.age), tt.cut, tt.missing, tt.canReject)
		got, _ := c.scheduler.Step(c.now)
		if rejected := len(got) > 0 && got[0].Kind == ActionRejectOutOfStock && got[0].EntryID == id; rejected != tt.rejected {
			t.Errorf("%s: got the actions %s, want a rejection: %v", name, describeActions(got), tt.rejected)
		}
	}
}

// TestViewWithLostUnitsIsReported checks that such a view causes a report and no rejection.
func TestViewWithLostUnitsIsReported(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 0)
	c.enqueueNeeds(Need{"a", 1})
	c.expectActions(readAction("a"))
	cut := make(allocator.Cut, 3)
	for i := range cut {
		cut[i] = allocator.BucketReport{Shard: allocator.ShardID(i), ActiveShards: 3, HasBucket: true}
	}
	cut[1].InitialAndRestocked = 1
	c.scheduler.OnRead("a", c.now, cut, nil, true)
	c.expectActions(Action{Kind: ActionReportLostUnits, SKU: "a"})
}

func TestSchedulerIsBounded(t *testing.T) {
	c := newSchedulerTest(t)
	for range MaxEntries {
		c.enqueueNeeds(Need{"a", 1})
	}
	if _, ok := c.scheduler.Enqueue(Arrival{Needs: []Need{{"b", 1}}}); ok || c.scheduler.HasQueue("b") {
		t.Error("a full scheduler queued another request, want it rejected")
	}
}

func TestEntriesOfDownAnchorAreBounded(t *testing.T) {
	c := newSchedulerTest(t)
	gone := []Need{{skuAnchoredAt(1), 1}}
	for range MaxEntriesPerDownAnchor {
		c.enqueueNeeds(gone...)
	}
	stranded := func(want bool, needs []Need) {
		t.Helper()
		if anchor, ok := c.scheduler.BlockedByDownAnchor(c.now, needs); ok != want || ok && anchor != 1 {
			t.Errorf("needs %v: blocked is %v by shard %d, want %v by shard 1", needs, ok, anchor, want)
		}
	}
	stranded(false, gone)
	c.scheduler.OnPullFailed(c.now, 1)
	stranded(true, gone)
	stranded(true, []Need{{skuAnchoredAt(2), 1}, gone[0]})
	stranded(false, []Need{{skuAnchoredAt(2), 1}})
	for id := range EntryID(MaxEntriesPerDownAnchor) {
		c.scheduler.OnFinalLogResult(id + 1)
	}
	stranded(false, gone)
}

// TestDeadlineComesWhileProposed checks that a proposed entry waits for the log's result even after its deadline.
// It times out only if the log finds too few units.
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
	c.scheduler.OnFinalLogResult(good)
	c.scheduler.Requeue(bad, nil, false)
	c.expectActions(Action{Kind: ActionTimeOut, EntryID: bad})
}

// TestCloseReturnsUnproposedRequests checks that Close returns each request that is not in the log exactly once,
// including a request whose rejection has not been executed yet.
func TestCloseReturnsUnproposedRequests(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 0)
	c.setAvailable("b", 0)
	c.enqueue(Arrival{Request: "rejected", Needs: []Need{{"a", 1}}})
	c.enqueue(Arrival{Request: "waits", Needs: []Need{{"b", 1}}})
	c.expectActions(readAction("a"), readAction("b"))
	c.deliverView("a", 0, 0, 0)
	if all := c.scheduler.TakeProposals(c.now); len(all) > 0 {
		t.Errorf("got the proposals %s, want none", describeActions(all))
	}
	c.setAvailable("b", 1)
	if left := c.scheduler.Close(); !reflect.DeepEqual(left, []any{"rejected", "waits"}) {
		t.Errorf("Close returned %v, want [rejected waits]", left)
	}
	if all := c.scheduler.TakeProposals(c.now); len(all) > 0 {
		t.Errorf("got the proposals %s after Close, want none", describeActions(all))
	}
}

// TestRequeueKeepsPosition checks that a requeued entry keeps its position. If its needs have changed, as after a
// policy change, it moves to the other queues.
func TestRequeueKeepsPosition(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 1)
	c.setAvailable("b", 1)
	first := c.enqueueNeeds(Need{"a", 1})
	second := c.enqueueNeeds(Need{"a", 1})
	c.expectActions(proposeAction(first), readAction("a"))
	c.scheduler.Requeue(first, nil, false)
	c.expectActions(proposeAction(first)) // The second entry does not overtake.
	third := c.enqueueNeeds(Need{"b", 1})
	c.setAvailable("b", 0)
	c.expectActions(readAction("b"))
	c.scheduler.Requeue(first, []Need{{"b", 1}}, false)
	c.setAvailable("b", 1)
	c.expectActions(proposeAction(second), proposeAction(first))
	if c.scheduler.QueueLen("a") != 1 || c.scheduler.QueueLen("b") != 2 {
		t.Errorf("the queues of a and b have %d and %d entries, want 1 and 2", c.scheduler.QueueLen("a"), c.scheduler.QueueLen("b"))
	}
	c.scheduler.OnFinalLogResult(first)
	c.expectActions(proposeAction(third))
}

// TestUnitsInTransitAreNotPulledAgain checks that units count as expected if they are requested, granted, or in
// transit according to the view. Only the rest is pulled again.
func TestUnitsInTransitAreNotPulledAgain(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 0)
	c.enqueueNeeds(Need{"a", 4})
	c.expectActions(readAction("a"))
	c.deliverView("a", 0, 3, 3)
	c.expectActions(pullAction("a", 1, 3), pullAction("a", 2, 1))
	c.now = c.now.Add(time.Millisecond)
	c.scheduler.OnPullFinished(c.now, "a", 1, 3)
	c.expectActions() // The other pull has no result yet.
	c.scheduler.OnPullFinished(c.now, "a", 2, 0)
	// The queue first waits for the granted units, which may include extra units.
	c.expectActions(readAction("a"))
	c.now = c.now.Add(maxReadPause + time.Millisecond)
	cut := allocator.Cut{c.BriefBucketReport("a"),
		{Shard: 1, ActiveShards: 3, HasBucket: true, Flows: []allocator.TransferFlow{{Peer: 0, Sent: 3}}},
		{Shard: 2, ActiveShards: 3, HasBucket: true, Available: 3},
	}
	c.scheduler.OnRead("a", c.now, cut, nil, true)
	c.expectActions(pullAction("a", 2, 1))
}

// TestOlderEntriesKeepTheirUnits checks that the oldest request in the cluster gets the units, and that the lower
// shard wins a tie.
func TestOlderEntriesKeepTheirUnits(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 0)
	c.enqueue(Arrival{Needs: []Need{{"a", 2}}, QueuedAt: 100})
	c.enqueue(Arrival{Needs: []Need{{"a", 3}}, QueuedAt: 200})
	for queuedAt, want := range map[allocator.Millis]allocator.Quantity{99: 0, 100: 2, 150: 2, 200: 5, 300: 5} {
		if got := c.unitsKeptFrom("a", queuedAt); got != want {
			t.Errorf("a remote request queued at %d is denied %d units, want %d", queuedAt, got, want)
		}
	}
	if got := c.unitsKeptFrom("b", 300); got != 0 {
		t.Errorf("%d units of a SKU without a queue are claimed, want 0", got)
	}
}
