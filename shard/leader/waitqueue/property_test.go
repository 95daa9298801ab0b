package waitqueue

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"stockade/allocator"
	"stockade/internal/testutil/testseed"
)

// invariantChecker sends random events to a Scheduler, and checks that its actions are consistent with each other.
type invariantChecker struct {
	t           *rapid.T
	scheduler   *Scheduler
	now         time.Time
	buckets     map[allocator.SKU]*allocator.BucketReport
	queued      map[EntryID][]Need
	waitUntil   map[EntryID]time.Time
	deadline    map[EntryID]time.Time
	proposed    map[EntryID]bool
	activeReads map[allocator.SKU]int
	activePulls map[allocator.SKU]map[allocator.ShardID]bool
}

const checkedShards = 4

var checkedSKUs = []allocator.SKU{"a", "b", "c"}

func newInvariantChecker(t *rapid.T) *invariantChecker {
	w := &invariantChecker{
		t: t, now: simStart, buckets: map[allocator.SKU]*allocator.BucketReport{}, queued: map[EntryID][]Need{},
		waitUntil: map[EntryID]time.Time{}, deadline: map[EntryID]time.Time{}, proposed: map[EntryID]bool{},
		activeReads: map[allocator.SKU]int{}, activePulls: map[allocator.SKU]map[allocator.ShardID]bool{},
	}
	home := allocator.ShardID(rapid.IntRange(0, checkedShards-1).Draw(t, "home"))
	for _, sku := range checkedSKUs {
		w.buckets[sku] = &allocator.BucketReport{Shard: home, ActiveShards: checkedShards, SKU: sku, HasBucket: rapid.Bool().Draw(t, "known")}
		w.activePulls[sku] = map[allocator.ShardID]bool{}
	}
	w.scheduler = NewScheduler(home, checkedShards, w)
	return w
}

// BriefBucketReport implements LocalState.
func (w *invariantChecker) BriefBucketReport(sku allocator.SKU) allocator.BucketReport {
	return *w.buckets[sku]
}

// ActiveShards implements LocalState.
func (*invariantChecker) ActiveShards() int { return checkedShards }

// UsableUnits implements LocalState.
func (w *invariantChecker) UsableUnits(sku allocator.SKU) allocator.Quantity {
	bucket := w.BriefBucketReport(sku)
	return UsableUnits(&bucket)
}

// step runs one step of the scheduler and checks its actions.
func (w *invariantChecker) step() {
	actions, next := w.scheduler.Step(w.now)
	for _, a := range actions {
		w.checkAction(a)
	}
	if !next.IsZero() && !next.After(w.now) {
		w.t.Fatalf("the next step is due at once, want a later time so that the caller does not spin")
	}
	if w.scheduler.Len() > 0 && next.IsZero() && len(w.proposed) == 0 {
		w.t.Fatalf("%d entries are queued without a timer or a proposal, want a next step", w.scheduler.Len())
	}
	if w.scheduler.Len() != len(w.queued) {
		w.t.Fatalf("%d entries are queued, want %d", w.scheduler.Len(), len(w.queued))
	}
	if again, _ := w.scheduler.Step(w.now); len(again) > 0 {
		w.t.Fatalf("a second step without events returned %s, want no actions", describeActions(again))
	}
}

// checkAction checks one action.
func (w *invariantChecker) checkAction(a Action) {
	switch a.Kind {
	case ActionPropose, ActionRejectOutOfStock, ActionTimeOut:
		if _, ok := w.queued[a.EntryID]; !ok || w.proposed[a.EntryID] {
			w.t.Fatalf("entry %d has left or is proposed, but got the action %s, want none", a.EntryID, describeAction(a))
		}
		if a.Kind == ActionPropose {
			w.proposed[a.EntryID] = true
			return
		}
		if a.Kind == ActionRejectOutOfStock && !a.SKUNotFound && (a.Available >= a.Quantity || w.now.Before(w.waitUntil[a.EntryID])) {
			w.t.Fatalf("got %s with %d available units and a wait until %v, want a rejection only for a shortage after the wait",
				describeAction(a), a.Available, w.waitUntil[a.EntryID])
		}
		if a.Kind == ActionTimeOut && w.now.Before(w.deadline[a.EntryID]) {
			w.t.Fatalf("got %s before the deadline, want the entry to stay", describeAction(a))
		}
		delete(w.queued, a.EntryID)
	case ActionReadStock:
		w.activeReads[a.SKU]++
		if w.activeReads[a.SKU] > 1 {
			w.t.Fatalf("got a second concurrent read of %s, want one at a time", a.SKU)
		}
	case ActionPull:
		validDonor := a.Donor != w.scheduler.home && a.Donor < checkedShards
		validClaims := totalUnits(a.Claims) == a.Quantity && len(a.Claims) <= MaxClaimsPerPull
		if !validDonor || !validClaims || !a.OpenBucket && a.Quantity == 0 {
			w.t.Fatalf("got %s, want a non-empty pull from another shard with matching claims", describeAction(a))
		}
		if w.activePulls[a.SKU][a.Donor] {
			w.t.Fatalf("shard %d got a second concurrent pull of %s, want one at a time", a.Donor, a.SKU)
		}
		w.activePulls[a.SKU][a.Donor] = true
	}
}

// enqueue queues a random request.
func (w *invariantChecker) enqueue(t *rapid.T) {
	a := Arrival{PolicyUnchecked: rapid.Bool().Draw(t, "blind"), QueuedAt: allocator.Millis(rapid.IntRange(1, 1000).Draw(t, "age"))}
	for _, sku := range checkedSKUs {
		if n := rapid.IntRange(0, 3).Draw(t, string(sku)); n > 0 {
			a.Needs = append(a.Needs, Need{sku, allocator.Quantity(n)})
		}
	}
	if len(a.Needs) == 0 {
		return
	}
	a.Deadline = w.now.Add(drawDuration(t))
	if rapid.Bool().Draw(t, "wait") {
		a.WaitUntil = w.now.Add(drawDuration(t))
	}
	id, _ := w.scheduler.Enqueue(a)
	w.queued[id] = a.Needs
	w.waitUntil[id] = a.WaitUntil
	w.deadline[id] = a.Deadline
}

func drawDuration(t *rapid.T) time.Duration {
	return time.Duration(rapid.IntRange(0, 2000).Draw(t, "ms")) * time.Millisecond
}

// takeProposedEntry draws a proposed entry and marks it as no longer proposed. It returns 0 if there is none.
func (w *invariantChecker) takeProposedEntry(t *rapid.T) EntryID {
	if len(w.proposed) == 0 {
		return 0
	}
	id := EntryID(rapid.IntRange(0, 200).Draw(t, "entry"))
	for !w.proposed[id] {
		id = (id + 1) % 1000
	}
	delete(w.proposed, id)
	return id
}

// deliverView reports a random read of a SKU, whether or not the scheduler asked for one.
func (w *invariantChecker) deliverView(t *rapid.T) {
	sku := rapid.SampledFrom(checkedSKUs).Draw(t, "sku")
	var cut allocator.Cut
	var missing []allocator.ShardID
	for i := range allocator.ShardID(checkedShards) {
		r := allocator.BucketReport{Shard: i, ActiveShards: checkedShards}
		if i == w.scheduler.home {
			r = w.BriefBucketReport(sku)
		} else if rapid.IntRange(0, 9).Draw(t, "silent") == 0 {
			missing = append(missing, i)
			continue
		} else if rapid.Bool().Draw(t, "known") {
			r.HasBucket = true
			r.Available = allocator.Quantity(rapid.IntRange(0, 4).Draw(t, "available"))
			acked := allocator.Quantity(rapid.IntRange(0, 2).Draw(t, "acked"))
			r.Flows = []allocator.TransferFlow{{Peer: w.scheduler.home, Sent: acked + allocator.Quantity(rapid.IntRange(0, 2).Draw(t, "sent")), Acked: acked}}
			r.InitialAndRestocked = allocator.Quantity(rapid.IntRange(0, 4).Draw(t, "deposited"))
		}
		cut = append(cut, r)
	}
	w.activeReads[sku] = 0
	asOf := w.now.Add(-time.Duration(rapid.IntRange(0, 60).Draw(t, "age")) * time.Millisecond)
	w.scheduler.OnRead(sku, asOf, cut, missing, rapid.Bool().Draw(t, "final"))
}

// finishPull completes one pull of a random SKU, if there is one.
func (w *invariantChecker) finishPull(t *rapid.T) {
	sku := rapid.SampledFrom(checkedSKUs).Draw(t, "sku")
	for donor := range allocator.ShardID(checkedShards) {
		if w.activePulls[sku][donor] {
			delete(w.activePulls[sku], donor)
			w.scheduler.OnPullFinished(w.now, sku, donor, allocator.Quantity(rapid.IntRange(0, 3).Draw(t, "units")))
			return
		}
	}
}

// TestSchedulerIsConsistent sends random events to a Scheduler in any order. Each entry must end once, and must not
// be proposed twice at a time. A donor must have one pull per SKU at a time, and must not be the home shard. A step
// without events must return no actions.
func TestSchedulerIsConsistent(t *testing.T) {
	testseed.Check(t, func(t *rapid.T) {
		w := newInvariantChecker(t)
		t.Repeat(map[string]func(*rapid.T){
			"park":    w.enqueue,
			"picture": w.deliverView,
			"granted": w.finishPull,
			"short": func(t *rapid.T) {
				if id := w.takeProposedEntry(t); id > 0 {
					needs := []Need{{rapid.SampledFrom(checkedSKUs).Draw(t, "sku"), 1}}
					if rapid.Bool().Draw(t, "same") {
						needs = nil
					}
					w.scheduler.Requeue(id, needs, false)
				}
			},
			"done": func(t *rapid.T) {
				if id := w.takeProposedEntry(t); id > 0 {
					w.scheduler.OnFinalLogResult(id)
					delete(w.queued, id)
				}
			},
			"bucket": func(t *rapid.T) {
				r := w.buckets[rapid.SampledFrom(checkedSKUs).Draw(t, "sku")]
				r.HasBucket, r.Available = true, allocator.Quantity(rapid.IntRange(0, 5).Draw(t, "available"))
				if q := w.scheduler.queues[r.SKU]; q != nil {
					w.scheduler.markDirty(q)
				}
			},
			"later": func(t *rapid.T) { w.now = w.now.Add(drawDuration(t) / 20) },
			"":      func(t *rapid.T) { w.step() },
		})
	})
}
