package waitqueue

import (
	"fmt"
	"testing"
	"time"

	"stockade/allocator"
)

// completeRound starts the next round, and responds to its calls. Each other shard has the given units of every SKU.
func (c *schedulerTest) completeRound(unitsPerShard allocator.Quantity) {
	c.t.Helper()
	reads, _ := c.scheduler.StartReads(c.now)
	if len(reads) != 3 {
		c.t.Fatalf("got the reads %v, want one per shard", reads)
	}
	for _, read := range reads {
		var reports []allocator.BucketReport
		for _, sku := range read.SKUs {
			report := allocator.BucketReport{Shard: read.Shard, ActiveShards: 3, HasBucket: true, Available: unitsPerShard}
			if read.Shard == 0 {
				report = c.BriefBucketReport(sku)
			}
			reports = append(reports, report)
		}
		c.scheduler.OnShardRead(c.now, read.Shard, reports)
	}
}

func TestScreenedEntryPullsWithTheViewOfItsRound(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 0)
	hopeless := c.enqueue(Arrival{Needs: []Need{{"a", 11}}, ReadFirst: true})
	c.enqueue(Arrival{Needs: []Need{{"a", 1}}, ReadFirst: true})
	withdrawn := c.enqueue(Arrival{Needs: []Need{{"a", 2}}, ReadFirst: true})
	c.expectActions()
	if c.scheduler.HasQueue("a") || !c.scheduler.Withdraw(withdrawn) {
		t.Error("an entry that waits for a read is queued or cannot be withdrawn, want neither")
	}
	c.completeRound(5)
	c.expectActions(rejectAction(hopeless, Need{"a", 11}, 10), pullAction("a", 1, 1))
}

func TestSoldOutViewRejectsNewRequestsWhileItIsFresh(t *testing.T) {
	const applied = 7
	needs := []Need{{"a", 1}}
	for _, test := range []struct {
		age                   time.Duration // of the view when the leader handles the request
		waited                time.Duration // between the arrival of the request and that moment
		applied               uint64
		rejected, isRefreshed bool
	}{
		{age: 0, applied: applied, rejected: true},
		{age: MaxViewAgeToReject, applied: applied, rejected: true, isRefreshed: true},
		{age: MaxViewAgeToReject + 1, applied: applied},
		{age: time.Second, waited: time.Second, applied: applied, rejected: true, isRefreshed: true},
		{age: time.Second, waited: time.Second - 1, applied: applied}, // The request arrived after the read had started.
		{age: 0, applied: applied - 1},                                // The key was checked before the replica had caught up with the view.
	} {
		t.Run(fmt.Sprintf("%+v", test), func(t *testing.T) {
			c := newSchedulerTest(t)
			c.setAvailable("a", 0)
			c.buckets["a"].AppliedCommands = applied
			first := c.enqueue(Arrival{Needs: needs, ReadFirst: true})
			c.completeRound(0)
			c.expectActions(rejectAction(first, needs[0], 0))
			now := c.now.Add(test.age)
			shortages, isRefreshed := c.scheduler.KnownShortages(needs, now.Add(-test.waited), test.applied, now)
			if len(shortages) > 0 != test.rejected || isRefreshed != test.isRefreshed {
				t.Errorf("got the shortages %v and a refresh: %v, want a rejection: %v and a refresh: %v",
					shortages, isRefreshed, test.rejected, test.isRefreshed)
			}
		})
	}
}

// TestPassingRequestsLeaveTheUnitsOfTheQueue lets new requests pass a queue while none of them has been applied.
func TestPassingRequestsLeaveTheUnitsOfTheQueue(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 5)
	c.setAvailable("b", 0)
	c.enqueueNeeds(Need{"a", 3}, Need{"b", 1})
	for i, want := range []bool{true, true, false} {
		if got := c.scheduler.TryPassQueues([]Need{{"a", 1}}); got != want {
			t.Errorf("request %d may pass: %v, want %v", i+1, got, want)
		}
	}
}

func TestStockRecordsArePruned(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 0)
	id := c.enqueue(Arrival{Needs: []Need{{"a", 1}}, ReadFirst: true})
	c.completeRound(0)
	c.expectActions(rejectAction(id, Need{"a", 1}, 0))
	c.now = c.now.Add(2 * stockRecordTTL)
	c.expectActions()
	if records := len(c.scheduler.rounds.records); records > 0 {
		t.Errorf("%d stock records remain, want none", records)
	}
}

// TestRejectionIncludesUnitsThatArrivedAfterTheView frees local units while a sold-out view is still fresh.
func TestRejectionIncludesUnitsThatArrivedAfterTheView(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 0)
	need := Need{"a", 5}
	first := c.enqueue(Arrival{Needs: []Need{need}, ReadFirst: true})
	c.completeRound(0)
	c.expectActions(rejectAction(first, need, 0))
	c.setAvailable("a", 3)
	second := c.enqueue(Arrival{Needs: []Need{need}, ReadFirst: true})
	c.expectActions(rejectAction(second, need, 3))
}

// TestOnlyReservationsAreRejectedFromEarlierViews queues an adjustment right after a view has shown no units. Another
// shard has released a unit since then.
func TestOnlyReservationsAreRejectedFromEarlierViews(t *testing.T) {
	c := newSchedulerTest(t)
	c.setAvailable("a", 0)
	reservation := c.enqueue(Arrival{Needs: []Need{{"a", 1}}, ReadFirst: true})
	c.completeRound(0)
	c.expectActions(rejectAction(reservation, Need{"a", 1}, 0))
	c.now = c.now.Add(10 * time.Millisecond)
	c.enqueue(Arrival{Needs: []Need{{"a", 1}}, ExemptFromShedding: true})
	c.expectActions(readAction("a"))
	c.deliverView("a", 0, 1, 0)
	c.expectActions(pullAction("a", 1, 1))
}

// TestViewOfAnotherSKUHasLimits reads one SKU while only this shard is active, and then asks about another one.
func TestViewOfAnotherSKUHasLimits(t *testing.T) {
	for _, row := range []struct {
		name         string
		age          time.Duration
		activeShards int
		applied      uint64
		wantRejected bool
	}{
		{"fresh", MaxViewAgeToReject, 1, 7, true},
		{"expired", MaxViewAgeToReject + 1, 1, 7, false},
		{"after a split", 0, 3, 7, false},
		{"key checked in an older state", 0, 1, 6, false},
	} {
		c := newSchedulerTest(t)
		read := allocator.BucketReport{ActiveShards: 1, HasBucket: true, AppliedCommands: 7}
		c.buckets["a"] = &read
		c.scheduler.ReadInNextRound("a")
		c.scheduler.StartReads(c.now)
		c.scheduler.OnShardRead(c.now, 0, []allocator.BucketReport{read})
		c.buckets["b"] = &allocator.BucketReport{HasBucket: true}
		c.buckets["a"].ActiveShards = row.activeShards
		c.now = c.now.Add(row.age)
		shortages, _ := c.scheduler.KnownShortages([]Need{{"b", 1}}, c.now, row.applied, c.now)
		if rejected := len(shortages) > 0; rejected != row.wantRejected {
			t.Errorf("%s: the request was rejected: %v, want %v", row.name, rejected, row.wantRejected)
		}
	}
}

// TestDeposedLeaderRejectsNoOtherSKU gets the report of one SKU from a successor. The successor has applied a command
// that this replica lacks, which may be a restock of another SKU.
func TestDeposedLeaderRejectsNoOtherSKU(t *testing.T) {
	const applied = 7
	c := newSchedulerTest(t)
	for _, sku := range []allocator.SKU{"a", "b"} {
		c.buckets[sku] = &allocator.BucketReport{ActiveShards: 1, HasBucket: true, AppliedCommands: applied}
	}
	c.scheduler.ReadInNextRound("a")
	c.scheduler.StartReads(c.now)
	c.scheduler.OnShardRead(c.now, 0, []allocator.BucketReport{{ActiveShards: 1, HasBucket: true, AppliedCommands: applied + 1}})
	if shortages, _ := c.scheduler.KnownShortages([]Need{{"b", 1}}, c.now, applied, c.now); len(shortages) > 0 {
		t.Errorf("got the shortages %v, want no rejection", shortages)
	}
}

// TestOnlyALinearizableReadProvesTheStateRecent reads one of three shards.
func TestOnlyALinearizableReadProvesTheStateRecent(t *testing.T) {
	const applied = 7
	for _, test := range []struct {
		name      string
		shard     allocator.ShardID
		isPoll    bool
		age       time.Duration
		predicted uint64 // the applied commands at the time of the prediction
		want      bool
	}{
		{name: "fresh", age: MaxViewAgeToReject, predicted: applied, want: true},
		{name: "expired", age: MaxViewAgeToReject + 1, predicted: applied},
		{name: "another shard", shard: 1, predicted: applied},
		{name: "a poll", isPoll: true, predicted: applied},
		{name: "predicted from an older state", predicted: applied - 1},
	} {
		c := newSchedulerTest(t)
		c.setAvailable("a", 0)
		c.buckets["a"].AppliedCommands = applied
		c.scheduler.addToNextRound("a")
		c.scheduler.rounds.next.strong = !test.isPoll
		c.scheduler.StartReads(c.now)
		c.scheduler.OnShardRead(c.now, test.shard, []allocator.BucketReport{{Shard: test.shard, AppliedCommands: applied}})
		now := c.now.Add(test.age)
		if got, _ := c.scheduler.IsStateRecent("a", now, test.predicted, now); got != test.want {
			t.Errorf("%s: IsStateRecent returned %v, want %v", test.name, got, test.want)
		}
	}
}
