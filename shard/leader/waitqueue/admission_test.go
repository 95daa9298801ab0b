package waitqueue

import (
	"slices"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

// TestDecide checks the decision for each predicted outcome, with and without a wait queue.
func TestDecide(t *testing.T) {
	for _, tt := range []struct {
		o             ledger.Prediction
		alone, behind Decision
		onlyShort     bool
	}{
		{ledger.Prediction{Code: allocator.CodeOK}, DecisionPropose, DecisionEnqueue, false},
		{ledger.Prediction{Code: allocator.CodeOK, KeySeen: true}, DecisionPropose, DecisionPropose, false},
		{ledger.Prediction{Code: allocator.CodeInsufficientStock}, DecisionShortage, DecisionShortage, true},
		{ledger.Prediction{Code: allocator.CodeInsufficientStock, KeySeen: true}, DecisionPropose, DecisionPropose, false},
		{ledger.Prediction{Code: allocator.CodeNoBucket}, DecisionAskAnchor, DecisionAskAnchor, true},
		{ledger.Prediction{Code: allocator.CodeSKUNotFound}, DecisionAskAnchor, DecisionAskAnchor, true},
		{ledger.Prediction{Code: allocator.CodeSKUPaused}, DecisionPropose, DecisionPropose, false},
		{ledger.Prediction{Code: allocator.CodeBuyerLimitExceeded}, DecisionPropose, DecisionPropose, false},
	} {
		if alone, behind := Decide(tt.o, false), Decide(tt.o, true); alone != tt.alone || behind != tt.behind {
			t.Errorf("%+v: the decision is %d without a queue and %d with one, want %d and %d",
				tt.o, alone, behind, tt.alone, tt.behind)
		}
		if CanRejectWithoutLog(tt.o, true) != tt.onlyShort || CanRejectWithoutLog(tt.o, false) {
			t.Errorf("%+v: wrong choice of rejecting without the log, want %v for a reservation and false otherwise",
				tt.o, tt.onlyShort)
		}
	}
}

// TestNeedsAfterShortage checks that a command that takes several lines atomically needs all of them, whichever is
// short.
func TestNeedsAfterShortage(t *testing.T) {
	a, b := allocator.Line{SKU: "a", Quantity: 1}, allocator.Line{SKU: "b", Quantity: 2}
	short := allocator.Result{
		Reservation: allocator.Reservation{Lines: []allocator.Line{a, b}},
		Shortages:   []allocator.Shortage{{SKU: "b", Requested: 2, HasBucket: true}},
	}
	id := allocator.ReservationID{Seq: 1}
	for _, tt := range []struct {
		cmd  allocator.Command
		want []Need
	}{
		{&allocator.Reserve{Key: allocator.Key{1}, Lines: []allocator.Line{a, b}}, []Need{Need(a), Need(b)}},
		{&allocator.Reserve{Key: allocator.Key{1}, Lines: []allocator.Line{b}, Bundles: []allocator.Line{a}}, []Need{Need(b), Need(a)}},
		{&allocator.Confirm{ID: id}, []Need{Need(a), Need(b)}},
		{&allocator.Confirm{ID: id, Lines: []allocator.Line{b}}, []Need{Need(b)}},
		{&allocator.Adjust{Key: allocator.Key{1}, SKU: "b", Delta: -2}, []Need{Need(b)}},
	} {
		if needs, policyUnchecked := NeedsAfterShortage(tt.cmd.AppendTo(nil), &short); !slices.Equal(needs, tt.want) || policyUnchecked {
			t.Errorf("%T needs %v, and policyUnchecked is %v; want %v and false", tt.cmd, needs, policyUnchecked, tt.want)
		}
	}
	short.Shortages = append(short.Shortages, allocator.Shortage{SKU: "c", Requested: 1})
	if _, policyUnchecked := NeedsAfterShortage((&allocator.Confirm{ID: id}).AppendTo(nil), &short); !policyUnchecked {
		t.Error("policyUnchecked is false for a SKU without a bucket, want true")
	}
}

// TestGrant checks that a donor sends something only if it has units for a claim, or can open a requested bucket.
func TestGrant(t *testing.T) {
	levels := fixedLocalState{"a": {HasBucket: true, Available: 10}, "b": {HasBucket: true}}
	d := NewScheduler(0, 2, levels)
	claims := []Claim{{QueuedAt: 1, Units: 4}}
	for _, tt := range []struct {
		ask PullRequest
		ok  bool
		min allocator.Quantity
	}{
		{PullRequest{SKU: "a", Requester: 1, Claims: claims}, true, 4},
		{PullRequest{SKU: "a", Requester: 1}, false, 0},
		{PullRequest{SKU: "b", Requester: 1, Claims: claims}, false, 0},
		{PullRequest{SKU: "b", Requester: 1, OpenBucket: true}, true, 0},
		{PullRequest{SKU: "c", Requester: 1, OpenBucket: true, Claims: claims}, false, 0},
	} {
		if units, ok := d.UnitsToGrant(tt.ask); ok != tt.ok || units < tt.min || units > levels[tt.ask.SKU].Available {
			t.Errorf("the pull %+v got %d units and %v, want %d up to the available units and %v", tt.ask, units, ok, tt.min, tt.ok)
		}
	}
}

// TestGrantsGrowWithTheStock checks how many units a shard gets when it needs 4.
func TestGrantsGrowWithTheStock(t *testing.T) {
	const needed = 4
	for _, tt := range []struct {
		name   string
		bucket allocator.BucketReport
		want   allocator.Quantity
	}{
		{"the anchor adds half of an equal share", allocator.BucketReport{IsAnchor: true, Available: 1204}, 104},
		{"the anchor adds one unit of a small stock", allocator.BucketReport{IsAnchor: true, Available: 10}, 5},
		{"the anchor keeps fewer units than there are shards", allocator.BucketReport{IsAnchor: true, Available: 9}, 4},
		{"another shard adds half", allocator.BucketReport{Available: 104}, 54},
		{"another shard keeps its last unit", allocator.BucketReport{Available: 5}, 4},
		{"too few units", allocator.BucketReport{Available: 3}, 3},
		{
			"a SKU with backorders gets nothing extra",
			allocator.BucketReport{IsAnchor: true, Available: 1204, Policy: allocator.Policy{BackorderLimit: 1}}, 4,
		},
	} {
		tt.bucket.HasBucket = true
		tt.bucket.ActiveShards = 6
		scheduler := NewScheduler(0, 6, fixedLocalState{"a": tt.bucket})
		got, _ := scheduler.UnitsToGrant(PullRequest{SKU: "a", Requester: 1, Claims: []Claim{{QueuedAt: 1, Units: needed}}})
		if got != tt.want {
			t.Errorf("%s: expected %d units, got %d", tt.name, tt.want, got)
		}
	}
}

// fixedLocalState implements LocalState with constant buckets.
type fixedLocalState map[allocator.SKU]allocator.BucketReport

func (l fixedLocalState) BriefBucketReport(sku allocator.SKU) allocator.BucketReport { return l[sku] }

// ActiveShards implements LocalState.
func (l fixedLocalState) ActiveShards() int { return l["a"].ActiveShards }

// UsableUnits implements LocalState.
func (l fixedLocalState) UsableUnits(sku allocator.SKU) allocator.Quantity {
	bucket := l.BriefBucketReport(sku)
	return UsableUnits(&bucket)
}
