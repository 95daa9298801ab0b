package waitqueue

import (
	"slices"
	"testing"
	"time"

	"stockade/allocator"
)

// After a read to which no shard responded, a request counts as short of stock. Only another read can change that.
func TestFailedReadIsRepeated(t *testing.T) {
	const sku = "a"
	anchor := allocator.AnchorShard(sku, 2)
	scheduler := NewScheduler(1-anchor, 2, fixedLocalState{sku: {HasBucket: true}})
	isLook := func(a Action) bool { return a.Kind == ActionReadStock }
	now := simStart
	scheduler.OnPullFailed(now, anchor)
	scheduler.Enqueue(Arrival{Needs: []Need{{SKU: sku, Quantity: 1}}, LocalArrivalTime: now, Deadline: now.Add(time.Minute)})
	if actions, _ := scheduler.Step(now); !slices.ContainsFunc(actions, isLook) {
		t.Fatalf("expected a read while the anchor is unresponsive, got %+v", actions)
	}

	now = now.Add(2 * anchorSkipDuration)
	scheduler.OnRead(sku, simStart, nil, []allocator.ShardID{0, 1}, false)
	if actions, _ := scheduler.Step(now); !slices.ContainsFunc(actions, isLook) {
		t.Errorf("expected another read, got %+v", actions)
	}
}
