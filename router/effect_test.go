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

// shardsBut lists the shards of a cluster except one.
func shardsBut(shards int, not allocator.ShardID) (rest []int) {
	for s := range shards {
		if s != int(not) {
			rest = append(rest, s)
		}
	}
	return rest
}

// TestPauseSaysWhenItHolds: the answer to a change of policy or sale comes when
// every shard uses it, even those that never had the SKU.
func TestPauseSaysWhenItHolds(t *testing.T) {
	c := newFakeCluster(t, 8)
	r := c.router(t)
	put(t, r, "a", 10)
	ctx := t.Context()
	for _, paused := range []bool{true, true, false, false} {
		before := time.Now()
		got, err := r.SetPaused(ctx, "a", paused)
		if err != nil || got.EffectiveAt < api.TimeOf(before) || len(got.PendingShards) != 0 {
			t.Errorf("paused %v: %+v (%v)", paused, got, err)
		}
		for shard, s := range c.States {
			if b := s.Bucket("a"); !b.Known || b.Policy.Paused != paused {
				t.Errorf("paused %v: shard %d is not told", paused, shard)
			}
		}
	}
	got, err := r.PutSKU(ctx, &PutSKURequest{SKU: "a"})
	if err != nil || got.EffectiveAt == 0 || got.Version != 4 {
		t.Errorf("a new policy: %+v (%v)", got, err)
	}
	// A first version need not be confirmed: there is none before it.
	put(t, r, "fresh", 10)
	reads := c.Reads
	if got, err := r.SetPaused(ctx, "fresh", false); err != nil || got.Version != 1 || got.EffectiveAt == 0 {
		t.Errorf("was never paused: %+v (%v)", got, err)
	}
	if c.Reads == reads {
		t.Error("no shard was asked")
	}
}

// TestPauseWaitsForItsMessages: a pause takes effect as soon as its messages
// have arrived, not before.
func TestPauseWaitsForItsMessages(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 4)
		r := c.router(t)
		put(t, r, "a", 10)
		c.Undelivered = true
		began := r.now()
		done := make(chan Changed, 1)
		go func() {
			got, _ := r.SetPaused(t.Context(), "a", true)
			done <- got
		}()
		<-time.After(300 * time.Millisecond) // virtual
		if len(done) != 0 {
			t.Fatal("answered before anybody was told")
		}
		c.Mu.Lock()
		c.Deliver()
		c.Mu.Unlock()
		if got := <-done; got.EffectiveAt.Time().Sub(began) < 300*time.Millisecond || got.EffectiveAt.Time().Sub(began) > 350*time.Millisecond {
			t.Errorf("in effect after %v", got.EffectiveAt.Time().Sub(began))
		}
	})
}

// TestManyChangesLookTogether: who changes hundreds of SKUs at once has the shards asked for all of them, not for each.
func TestManyChangesLookTogether(t *testing.T) {
	const changes = 500
	simtime.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 4)
		r := c.router(t)
		for i := range changes {
			put(t, r, fmt.Sprint(i), 1)
		}
		c.Undelivered = true
		before, ask := c.Reads, r.versions.ask
		r.versions.ask = func(ctx context.Context, skus []allocator.SKU) []shardrpc.Gathered {
			<-time.After(2 * time.Millisecond) // as over a network
			return ask(ctx, skus)
		}
		var changing sync.WaitGroup
		for i := range changes {
			changing.Go(func() {
				if got, err := r.SetPaused(t.Context(), fmt.Sprint(i), true); err != nil || got.EffectiveAt == 0 {
					t.Errorf("%d: %+v (%v)", i, got, err)
				}
			})
		}
		<-time.After(100 * time.Millisecond) // virtual
		c.Mu.Lock()
		c.Undelivered = false
		c.Deliver()
		c.Mu.Unlock()
		changing.Wait()
		if reads := c.Reads - before; reads > changes {
			t.Errorf("nodes were asked %d times", reads)
		}
	})
}

// TestPauseNamesWhoIsNotTold: shards that can't be asked, and shards without the
// message, are named before the request's deadline.
func TestPauseNamesWhoIsNotTold(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 6)
		r := c.router(t)
		put(t, r, "a", 10)
		anchor := allocator.Anchor("a", 6)
		c.SetDown(c.Leader(anchor+1), true) // leads two of the six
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
				t.Errorf("down: %+v (%v) after %v, want %v pending", got.Effect, err, took, down)
			}
		}
		c.SetDown(c.Leader(anchor+1), false)
		c.Undelivered = true
		got, err := r.SetPaused(t.Context(), "a", false)
		if want := shardsBut(6, anchor); err != nil || !slices.Equal(got.PendingShards, want) {
			t.Errorf("not delivered: %+v (%v), want %v pending", got.Effect, err, want)
		}
	})
}

// TestOldPolicyOnItsWay: a transfer sent before a pause can open a bucket that
// is not paused, at a shard that the pause has not reached. So a shard without a
// bucket does not count as paused.
func TestOldPolicyOnItsWay(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 3)
		r := c.router(t)
		put(t, r, "a", 10)
		anchor := allocator.Anchor("a", 3)
		giver, taker := (anchor+1)%3, (anchor+2)%3
		c.Mu.Lock()
		out := allocator.TransferOut{SKU: "a", To: giver, Quantity: 5}
		c.Must(anchor, out.AppendTo(nil))
		c.Carry(anchor, giver)
		out = allocator.TransferOut{SKU: "a", To: taker, Quantity: 3}
		c.Must(giver, out.AppendTo(nil))
		messages, first := c.States[giver].Outbox(taker, 0, allocator.MaxMessages) // with the current policy
		c.Undelivered = true
		c.Mu.Unlock()

		done := make(chan Changed, 1)
		go func() {
			got, _ := r.SetPaused(t.Context(), "a", true)
			done <- got
		}()
		<-time.After(100 * time.Millisecond) // virtual
		c.Mu.Lock()
		c.Carry(anchor, giver)
		c.Mu.Unlock()
		<-time.After(100 * time.Millisecond)
		if len(done) != 0 {
			t.Fatal("a shard that may be opened with the old policy counts as paused")
		}
		c.Mu.Lock()
		in := allocator.TransferIn{From: giver, First: first, Messages: messages}
		c.Must(taker, in.AppendTo(nil))
		opened := c.States[taker].Bucket("a")
		c.Mu.Unlock()
		if !opened.Known || opened.Policy.Paused || opened.Available != 3 {
			t.Fatalf("this is not the case that was meant: %+v", opened)
		}
		<-time.After(100 * time.Millisecond)
		if len(done) != 0 {
			t.Fatal("a shard sells, and counts as paused")
		}
		c.Mu.Lock()
		c.Carry(anchor, taker)
		paused := c.States[taker].Bucket("a").Policy.Paused
		c.Mu.Unlock()
		if got := <-done; got.EffectiveAt == 0 || !paused {
			t.Errorf("%+v, the last shard paused: %v", got, paused)
		}
	})
}
