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
	// policyReadTimeout limits one read of the shards' policy versions, so that an unresponsive shard does not hide
	// the others. All changes that wait at the same time share the read. A separate read for each of a thousand
	// changes would leave a leader no time for its followers.
	policyReadTimeout = 200 * time.Millisecond

	// policyWaitDeadlineMargin is how long before its deadline a request stops waiting for shards to apply a policy. It
	// leaves time to respond with the list of pending shards.
	policyWaitDeadlineMargin = 500 * time.Millisecond
)

// hasMessagesInTransit reports whether another shard has sent messages that the given shard has not received. It
// also returns true if a report lacks the message counters.
func hasMessagesInTransit(cut allocator.Cut, to *allocator.BucketReport) bool {
	return slices.ContainsFunc(cut, func(from allocator.BucketReport) bool {
		sent, received := from.TransferVector.LastSentSeq, to.TransferVector.LastReceivedSeq
		if from.Shard == to.Shard {
			return false
		}
		return int(to.Shard) >= len(sent) || int(from.Shard) >= len(received) || sent[to.Shard] > received[from.Shard]
	})
}

// awaitPolicyVersion waits until all shards use the given version of a SKU's policy, or until ctx is about to end.
// The result lists the shards that are still pending. The anchor shard has stored the change, and delivers it as
// soon as those shards are reachable. Views of a hot SKU show the policy later than the shards, so it waits for them too.
func (r *skuOps) awaitPolicyVersion(ctx context.Context, sku allocator.SKU, version uint64) api.Effect {
	effect := r.awaitShards(ctx, sku, func(read *shardrpc.SKUReadResult) []int { return shardsBehindVersion(read, version) })
	if len(effect.PendingShards) == 0 {
		waitForReusedReadsToExpire(ctx)
		effect.EffectiveAt = api.TimeOf(r.logTime())
	}
	return effect
}

// awaitShards reads a SKU from all shards until shardsBehind returns no shard, or until ctx is about to end. The
// result lists the shards that are still behind.
func (r *skuOps) awaitShards(
	ctx context.Context, sku allocator.SKU, shardsBehind func(*shardrpc.SKUReadResult) []int,
) (e api.Effect) {
	now := time.Now()
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = now.Add(r.defaultTimeout)
	}
	requestCtx := ctx
	ctx, cancel := context.WithDeadline(ctx, deadlineWithMargin(deadline, now, policyWaitDeadlineMargin))
	defer cancel()
	for pause := minRereadBackoff; ; pause = min(2*pause, maxRereadBackoff) {
		cut, ok := r.policyReads.read(ctx, sku)
		if !ok && e.PendingShards == nil { // The time ran out before the first shared read completed.
			cut, ok = r.readCutWithDeadline(requestCtx, sku, deadlineWithMargin(deadline, time.Now(), policyWaitDeadlineMargin)), true
		}
		if ok {
			e.PendingShards = shardsBehind(&cut)
		}
		if len(e.PendingShards) == 0 {
			return api.Effect{EffectiveAt: api.TimeOf(r.logTime())}
		}
		if !sleep.For(ctx, pause/2+rand.N(pause/2)) {
			return e
		}
	}
}

// shardsBehindVersion returns the shards that have not confirmed the given policy version or a later one. It
// includes shards that are still counting earlier purchases for a per-buyer limit. Versions never decrease, so the
// read needs no barrier.
//
// A shard without a bucket cannot sell, but it counts as behind while messages to it are in transit. A transfer
// from before the change could still arrive and create the bucket with the older policy. This state is brief,
// because the anchor shard sends every version to every shard. There are two exceptions:
//   - Version 1 is not sent, but it has no older version.
//   - A shard that a split activated was not sent the versions from before the split, and has no messages in
//     transit.
func shardsBehindVersion(g *shardrpc.SKUReadResult, version uint64) (behind []int) {
	for i := range g.Cut {
		b := &g.Cut[i]
		outdated := b.HasBucket && (b.Policy.Version < version || b.BuyerLimitBackfillRunning)
		mayGetOldPolicy := !b.HasBucket && version > 1 && hasMessagesInTransit(g.Cut, b)
		if outdated || mayGetOldPolicy {
			behind = append(behind, int(b.Shard))
		}
	}
	for _, shard := range g.MissingShards {
		behind = append(behind, int(shard))
	}
	slices.Sort(behind)
	return behind
}

// readCutWithDeadline reads one SKU from all active shards without batching, and gives up at the given time.
func (r *core) readCutWithDeadline(ctx context.Context, sku allocator.SKU, until time.Time) shardrpc.SKUReadResult {
	ctx, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	return r.dispatcher.ReadBuckets(ctx, sku, false)
}

// readPolicyVersions reads the reports of all shards with a short timeout. Shards that do not respond in time are
// listed as missing.
func (r *core) readPolicyVersions(ctx context.Context, skus []allocator.SKU) []shardrpc.SKUReadResult {
	ctx, cancel := context.WithTimeout(ctx, policyReadTimeout)
	defer cancel()
	r.metrics.allShardReads.Inc()
	return r.dispatcher.ReadLevels(ctx, skus, false, false)
}
