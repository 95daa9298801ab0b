package router

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"stockade/allocator"
	"stockade/internal/sleep"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

const (
	// effectLook limits one read of the shards' versions, so that a shard that
	// does not answer does not hide the others. It is for all who wait at that moment: a read for each
	// of a thousand changes would leave a leader no time for its followers.
	effectLook = 200 * time.Millisecond

	// effectMargin is the part of the request's time, at most a quarter, that is
	// kept for naming the shards that did not answer.
	effectMargin = 500 * time.Millisecond
)

// awaits reports whether anything is under way to a shard.
func awaits(cut allocator.Cut, to *allocator.BucketReport) bool {
	return slices.ContainsFunc(cut, func(from allocator.BucketReport) bool {
		sent, received := from.Vector.Sent, to.Vector.Received
		return from.Shard != to.Shard && (int(to.Shard) >= len(sent) || int(from.Shard) >= len(received) || sent[to.Shard] > received[from.Shard])
	})
}

// takeEffect waits until all shards use a version of a SKU's policy, or until ctx is about to end. The change is
// stored at the anchor, and reaches the pending shards as soon as they are reachable.
func (r *skus) takeEffect(ctx context.Context, sku allocator.SKU, version uint64) (e api.Effect) {
	now := time.Now()
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = now.Add(shardrpc.DefaultTimeout)
	}
	whole := ctx
	ctx, cancel := context.WithDeadline(ctx, before(deadline, now, effectMargin))
	defer cancel()
	for pause := minCutPause; ; pause = min(2*pause, maxCutPause) {
		all, ok := r.versions.read(ctx, sku)
		if !ok && e.PendingShards == nil { // there was less time than a look may take
			all, ok = r.lookAlone(whole, sku, before(deadline, time.Now(), effectMargin)), true
		}
		if ok {
			e.PendingShards = behind(&all, version)
		}
		if len(e.PendingShards) == 0 {
			return api.Effect{EffectiveAt: api.TimeOf(r.now())}
		}
		if !sleep.For(ctx, pause/2+rand.N(pause/2)) {
			return e
		}
	}
}

// behind lists the shards that did not confirm a version or a later one, or don't count yet what buyers had before.
// Versions never decrease, so no barrier is needed.
//
// A shard without a bucket can't sell, but counts as behind: a transfer from
// before the change may still arrive, and open the bucket with its older policy.
// This does not last long, because the anchor sends every version to every
// shard. Only the first version is not sent, but there is no older one. A shard
// that sells since a split was sent none of those before it, and awaits nothing.
func behind(g *shardrpc.Gathered, version uint64) (behind []int) {
	for i := range g.Cut {
		b := &g.Cut[i]
		if b.Known && (b.Policy.Version < version || b.Counting) || !b.Known && version > 1 && awaits(g.Cut, b) {
			behind = append(behind, int(b.Shard))
		}
	}
	for _, shard := range g.Missing {
		behind = append(behind, int(shard))
	}
	slices.Sort(behind)
	return behind
}

// lookAlone reads one SKU until a deadline.
func (r *core) lookAlone(ctx context.Context, sku allocator.SKU, until time.Time) shardrpc.Gathered {
	ctx, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	return r.dispatch.Buckets(ctx, sku, false)
}

// lookBriefly is look for what shards answer at once.
func (r *core) lookBriefly(ctx context.Context, skus []allocator.SKU) []shardrpc.Gathered {
	ctx, cancel := context.WithTimeout(ctx, effectLook)
	defer cancel()
	return r.look(ctx, skus)
}
