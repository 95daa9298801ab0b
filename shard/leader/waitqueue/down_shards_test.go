package waitqueue

import (
	"slices"
	"testing"

	"stockade/allocator"
)

// These values stand for a shard without a report in completePartialRound.
const (
	shardDown     allocator.Quantity = -1
	shardElecting allocator.Quantity = -2
)

// completePartialRound responds to the reads of a round with the units of shards 1 and 2. Shard 1 also reports flows.
func (c *schedulerTest) completePartialRound(units1, units2 allocator.Quantity, flows ...allocator.TransferFlow) {
	c.now = c.now.Add(maxRoundInterval)
	reads, _ := c.scheduler.StartReads(c.now)
	for _, read := range reads {
		units := [...]allocator.Quantity{0, units1, units2}[read.Shard]
		var reports []allocator.BucketReport
		for _, sku := range read.SKUs {
			report := allocator.BucketReport{Shard: read.Shard, ActiveShards: 3, HasBucket: true, Available: units, Flows: flows}
			if read.Shard == 0 {
				report = c.BriefBucketReport(sku)
			}
			reports = append(reports, report)
		}
		switch units {
		case shardDown:
			c.scheduler.OnShardDown(c.now, read.Shard)
		case shardElecting:
			c.scheduler.OnShardRead(c.now, read.Shard, nil)
		default:
			c.scheduler.OnShardRead(c.now, read.Shard, reports)
		}
	}
}

// stepAndListUnreachable runs one step, and returns the entries that it rejects because of shards that are down.
func (c *schedulerTest) stepAndListUnreachable() (rejected []EntryID) {
	c.t.Helper()
	actions, _ := c.scheduler.Step(c.now)
	for _, a := range actions {
		switch a.Kind {
		case ActionRejectUnreachable:
			rejected = append(rejected, a.EntryID)
		case ActionReadStock:
			c.scheduler.ReadInNextRound(a.SKU)
		case ActionRejectOutOfStock:
			c.t.Errorf("entry %d is out of stock, want no such rejection without a complete view", a.EntryID)
		}
	}
	return rejected
}

func TestEntryFailsEarlyOnlyIfItsUnitsAreDown(t *testing.T) {
	for name, test := range map[string]struct {
		units1, units2 allocator.Quantity
		flows          []allocator.TransferFlow
		mustWait       bool
		wantRejected   bool
	}{
		"too few reachable units":   {units1: 1, units2: shardDown, wantRejected: true},
		"two shards are down":       {units1: shardDown, units2: shardDown, wantRejected: true},
		"units went to a dead peer": {units2: shardDown, flows: []allocator.TransferFlow{{Peer: 2, Sent: 9}}, wantRejected: true},
		"enough reachable units":    {units1: 2, units2: shardDown},
		"units are in transit":      {units2: shardDown, flows: []allocator.TransferFlow{{Peer: 0, Sent: 2}}},
		"an election":               {units2: shardElecting},
		"an election and an outage": {units1: shardElecting, units2: shardDown},
		"the request must wait":     {units2: shardDown, mustWait: true},
	} {
		t.Run(name, func(t *testing.T) {
			c := newSchedulerTest(t)
			c.setAvailable("a", 1)
			c.enqueue(Arrival{Needs: []Need{{"a", 3}}, ReadFirst: true, MayFailEarly: !test.mustWait})
			c.completePartialRound(test.units1, test.units2, test.flows...)
			if got := len(c.stepAndListUnreachable()) > 0; got != test.wantRejected {
				t.Errorf("the entry was rejected: %v, want %v", got, test.wantRejected)
			}
		})
	}
}

// TestEntryWithoutBucketFailsEarlyOnlyIfItsAnchorIsDown covers SKUs that may be untracked, and then need no units.
func TestEntryWithoutBucketFailsEarlyOnlyIfItsAnchorIsDown(t *testing.T) {
	c := newSchedulerTest(t)
	var ids []EntryID
	for _, anchor := range []allocator.ShardID{1, 2} {
		sku := skuAnchoredAt(anchor)
		ids = append(ids, c.enqueue(Arrival{Needs: []Need{{sku, 1}}, PolicyUnchecked: true, MayFailEarly: true}))
		c.scheduler.ReadInNextRound(sku)
	}
	c.completePartialRound(0, shardDown)
	if got := c.stepAndListUnreachable(); !slices.Equal(got, ids[1:]) {
		t.Errorf("the entries %v were rejected, want %v", got, ids[1:])
	}
}

func TestEntriesWaitAgainOnceShardIsElecting(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 0)
	for _, units2 := range []allocator.Quantity{shardDown, shardElecting} {
		c.enqueue(Arrival{Needs: []Need{{"a", 1}}, ReadFirst: true, MayFailEarly: true})
		c.completePartialRound(0, units2)
		if got, want := len(c.stepAndListUnreachable()) > 0, units2 == shardDown; got != want {
			t.Errorf("the entry was rejected: %v, want %v", got, want)
		}
	}
}
