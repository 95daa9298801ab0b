package router

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

// shardsExcept returns the numbers of all shards except one.
func shardsExcept(shards int, not allocator.ShardID) (rest []int) {
	for s := range shards {
		if s != int(not) {
			rest = append(rest, s)
		}
	}
	return rest
}

// TestPauseReportsEffectiveTime checks that a pause or a policy change returns once every shard uses it, including
// shards that never had the SKU.
func TestPauseReportsEffectiveTime(t *testing.T) {
	c := newFakeCluster(t, 8)
	// The log time of the fake cluster is a fixed date, which cannot be compared with the clock.
	r := c.router(t, func(r *Router) { r.logTime = time.Now })
	mustCreateSKU(t, r, "a", 10)
	ctx := t.Context()
	for _, paused := range []bool{true, true, false, false} {
		before := time.Now()
		got, err := r.SetPaused(ctx, "a", paused)
		if err != nil || got.EffectiveAt < api.TimeOf(before) || len(got.PendingShards) != 0 {
			t.Errorf("SetPaused(%v) returned %+v, %v, want an effective time and no pending shards", paused, got, err)
		}
		for shard, s := range c.Ledgers {
			if b := s.FullBucketReport("a"); !b.HasBucket || b.Policy.Paused != paused {
				t.Errorf("SetPaused(%v) returned before it reached shard %d", paused, shard)
			}
		}
	}
	got, err := r.PutSKU(ctx, &PutSKURequest{SKU: "a"})
	if err != nil || got.EffectiveAt == 0 || got.Version != 4 {
		t.Errorf("replacing the policy returned %+v, %v, want version 4 with an effective time", got, err)
	}
	// Version 1 needs no confirmation, because there is no older version.
	mustCreateSKU(t, r, "fresh", 10)
	reads := c.BucketReads
	if got, err := r.SetPaused(ctx, "fresh", false); err != nil || got.Version != 1 || got.EffectiveAt == 0 {
		t.Errorf("resuming a SKU that was never paused returned %+v, %v, want version 1 with an effective time", got, err)
	}
	if c.BucketReads == reads {
		t.Error("SetPaused read no shard, want at least one read")
	}
}

// TestPauseWaitsForItsMessages checks that a pause takes effect as soon as its messages have arrived and the
// reused reads have expired, and not before.
func TestPauseWaitsForItsMessages(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 4)
		// The fake cluster's log time stands still, so the router's estimate would jump back at each status poll.
		r := c.router(t, func(r *Router) { r.logTime = time.Now })
		mustCreateSKU(t, r, "a", 10)
		c.HoldShardMessages = true
		began := time.Now()
		done := make(chan SKUChangeResult, 1)
		go func() {
			got, _ := r.SetPaused(t.Context(), "a", true)
			done <- got
		}()
		<-time.After(300 * time.Millisecond)
		if len(done) != 0 {
			t.Fatal("SetPaused returned before its messages were delivered")
		}
		c.Mu.Lock()
		c.DeliverAll()
		c.Mu.Unlock()
		if took := (<-done).EffectiveAt.Time().Sub(began); took < 350*time.Millisecond || took > 400*time.Millisecond {
			t.Errorf("the pause took effect after %v, want 350ms to 400ms", took)
		}
	})
}

// TestConcurrentChangesShareReads checks that hundreds of concurrent changes read the shards' policy versions in
// batches.
func TestConcurrentChangesShareReads(t *testing.T) {
	const changes = 500
	simtime.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 4)
		r := c.router(t)
		for i := range changes {
			mustCreateSKU(t, r, fmt.Sprint(i), 1)
		}
		c.HoldShardMessages = true
		before, ask := c.BucketReads, r.policyReads.fetch
		r.policyReads.fetch = func(ctx context.Context, skus []allocator.SKU) []shardrpc.SKUReadResult {
			<-time.After(2 * time.Millisecond) // Simulate network latency.
			return ask(ctx, skus)
		}
		var changing sync.WaitGroup
		for i := range changes {
			changing.Go(func() {
				if got, err := r.SetPaused(t.Context(), fmt.Sprint(i), true); err != nil || got.EffectiveAt == 0 {
					t.Errorf("pausing SKU %d returned %+v, %v, want an effective time", i, got, err)
				}
			})
		}
		<-time.After(100 * time.Millisecond)
		c.Mu.Lock()
		c.HoldShardMessages = false
		c.DeliverAll()
		c.Mu.Unlock()
		changing.Wait()
		if reads := c.BucketReads - before; reads > changes {
			t.Errorf("the nodes served %d reads, want at most %d", reads, changes)
		}
	})
}

// TestPauseListsPendingShards checks that the result lists unreachable shards and shards that have not received the
// change, before the request's deadline.
func TestPauseListsPendingShards(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 6)
		r := c.router(t)
		mustCreateSKU(t, r, "a", 10)
		anchor := allocator.AnchorShard("a", 6)
		c.SetDown(c.Leader(anchor+1), true) // That node leads two of the six shards.
		down := []int{int(anchor+1) % 6, int(anchor+4) % 6}
		slices.Sort(down)
		for _, timeout := range []time.Duration{0, 800 * time.Millisecond} {
			ctx, limit := t.Context(), 2*time.Second
			if timeout != 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, timeout)
				defer cancel()
				limit = timeout
			}
			began := time.Now()
			got, err := r.SetPaused(ctx, "a", true)
			took := time.Since(began)
			if err != nil || got.EffectiveAt != 0 || !slices.Equal(got.PendingShards, down) || took >= limit {
				t.Errorf("with a node down, got %+v (error %v) after %v, want the shards %v pending before the deadline", got.Effect, err, took, down)
			}
		}
		c.SetDown(c.Leader(anchor+1), false)
		c.HoldShardMessages = true
		got, err := r.SetPaused(t.Context(), "a", false)
		if want := shardsExcept(6, anchor); err != nil || !slices.Equal(got.PendingShards, want) {
			t.Errorf("with undelivered messages, got %+v (error %v), want the shards %v pending", got.Effect, err, want)
		}
	})
}

// TestOldPolicyInTransit checks that a shard without a bucket does not count as paused. A transfer from before the
// pause can create an unpaused bucket on a shard that the pause has not reached.
func TestOldPolicyInTransit(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 3)
		r := c.router(t)
		mustCreateSKU(t, r, "a", 10)
		anchor := allocator.AnchorShard("a", 3)
		giver, taker := (anchor+1)%3, (anchor+2)%3
		c.Mu.Lock()
		out := allocator.TransferOut{SKU: "a", To: giver, Quantity: 5}
		c.MustApply(anchor, out.AppendTo(nil))
		c.DeliverBetween(anchor, giver)
		out = allocator.TransferOut{SKU: "a", To: taker, Quantity: 3}
		c.MustApply(giver, out.AppendTo(nil))
		messages, first := c.Ledgers[giver].OutboxMessages(taker, 0, allocator.MaxMessagesPerTransfer) // They carry the unpaused policy.
		c.HoldShardMessages = true
		c.Mu.Unlock()

		done := make(chan SKUChangeResult, 1)
		go func() {
			got, _ := r.SetPaused(t.Context(), "a", true)
			done <- got
		}()
		<-time.After(100 * time.Millisecond)
		c.Mu.Lock()
		c.DeliverBetween(anchor, giver)
		c.Mu.Unlock()
		<-time.After(100 * time.Millisecond)
		if len(done) != 0 {
			t.Fatal("SetPaused returned while a transfer with the old policy was in transit")
		}
		c.Mu.Lock()
		in := allocator.TransferIn{From: giver, FirstSeq: first, Messages: messages}
		c.MustApply(taker, in.AppendTo(nil))
		opened := c.Ledgers[taker].FullBucketReport("a")
		c.Mu.Unlock()
		if !opened.HasBucket || opened.Policy.Paused || opened.Available != 3 {
			t.Fatalf("test setup: the transfer created the bucket %+v, want 3 unpaused units", opened)
		}
		<-time.After(100 * time.Millisecond)
		if len(done) != 0 {
			t.Fatal("SetPaused returned while a shard was still selling")
		}
		c.Mu.Lock()
		c.DeliverBetween(anchor, taker)
		paused := c.Ledgers[taker].FullBucketReport("a").Policy.Paused
		c.Mu.Unlock()
		if got := <-done; got.EffectiveAt == 0 || !paused {
			t.Errorf("SetPaused returned %+v and the last shard has paused = %v, want an effective time and true", got, paused)
		}
	})
}
