package waitqueue_test

import (
	"testing"
	"time"

	"stockade/allocator"
	"stockade/shard/leader/waitqueue"
)

// emptyShard is a shard that has an empty bucket of every SKU.
type emptyShard struct{}

// BriefBucketReport implements waitqueue.LocalState.
func (emptyShard) BriefBucketReport(sku allocator.SKU) allocator.BucketReport {
	return allocator.BucketReport{SKU: sku, HasBucket: true, ActiveShards: 2}
}

// ActiveShards implements waitqueue.LocalState.
func (emptyShard) ActiveShards() int { return 2 }

// UsableUnits implements waitqueue.LocalState.
func (emptyShard) UsableUnits(allocator.SKU) allocator.Quantity { return 0 }

// TestLongWaitsLeaveRoomForOtherEntries checks that long waits fill only a part of the scheduler, that other
// requests can use the rest, and that a wait that ends frees its slot.
func TestLongWaitsLeaveRoomForOtherEntries(t *testing.T) {
	d := waitqueue.NewScheduler(0, 2, emptyShard{})
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	park := func(wait time.Duration) bool {
		a := waitqueue.Arrival{Needs: []waitqueue.Need{{SKU: "a", Quantity: 1}}, QueuedAt: 1, Deadline: now.Add(time.Hour)}
		if wait != 0 {
			a.WaitUntil = now.Add(wait)
		}
		_, ok := d.Enqueue(a)
		return ok
	}
	for i := range waitqueue.MaxLongWaitEntries {
		if !park(time.Second) {
			t.Fatalf("long wait %d was rejected, want it queued", i+1)
		}
	}
	if park(time.Second) {
		t.Error("a long wait beyond the limit was queued, want it rejected")
	}
	for i := range waitqueue.MaxEntries - waitqueue.MaxLongWaitEntries {
		if !park(0) {
			t.Fatalf("request %d without a long wait was rejected, want it queued", i+1)
		}
	}
	if park(0) {
		t.Error("a request beyond MaxEntries was queued, want it rejected")
	}
	now = now.Add(2 * time.Second)
	d.OnRead("a", now, allocator.Cut{{Shard: 0, ActiveShards: 2, HasBucket: true}, {Shard: 1, ActiveShards: 2, HasBucket: true}}, nil, true)
	rejected := 0
	actions, _ := d.Step(now)
	for _, a := range actions {
		if a.Kind == waitqueue.ActionRejectOutOfStock {
			rejected++
		}
	}
	if rejected != waitqueue.MaxEntries || d.QueueLen("a") != 0 {
		t.Fatalf("%d entries were rejected and %d remain, want all rejected", rejected, d.QueueLen("a"))
	}
	for i := range waitqueue.MaxLongWaitEntries {
		if !park(time.Second) {
			t.Fatalf("after the queue emptied, long wait %d was rejected, want it queued", i+1)
		}
	}
}
