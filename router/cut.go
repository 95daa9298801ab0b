package router

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"stockade/allocator"
	"stockade/internal/sleep"
	"stockade/shard/shardrpc"
)

// These constants bound the backoff before an inexact cut is read again. A cut is the set of all shards' reports on
// one SKU. It is inexact if it may count units twice or miss them, because a transfer progressed between the
// reports of two shards. A transfer takes only milliseconds.
const (
	minRereadBackoff = time.Millisecond
	maxRereadBackoff = 20 * time.Millisecond
)

// readExactCut reads a SKU from all active shards until their reports count every unit exactly once, as if they
// were read at the same instant. On failure, it returns an *Unavailable that names a shard.
func (r *core) readExactCut(ctx context.Context, sku allocator.SKU, strong bool) (shardrpc.SKUReadResult, error) {
	for pause := minRereadBackoff; ; pause = min(2*pause, maxRereadBackoff) {
		cut, err := r.readCut(ctx, sku, strong)
		if err != nil {
			return cut, err
		}
		if cut.IsExact() {
			return cut, nil
		}
		if err := r.sleepBeforeReread(ctx, sku, pause); err != nil {
			return cut, err
		}
	}
}

// sleepBeforeReread waits for at most pause before a SKU is read again. If ctx ends first, it returns an *Unavailable
// that names the SKU's anchor shard.
func (r *core) sleepBeforeReread(ctx context.Context, sku allocator.SKU, pause time.Duration) error {
	if !sleep.For(ctx, pause/2+rand.N(pause/2)) {
		return shardUnavailable(allocator.AnchorShard(sku, r.anchorShardCount), shardrpc.ReasonDeadline, time.Time{})
	}
	return nil
}

// unitsCountedTwice returns the number of units that appear in two reports of a cut, because the sender reported
// before a transfer and the receiver after it. It returns 0 for an exact cut.
func unitsCountedTwice(cut allocator.Cut) (units allocator.Quantity) {
	for i := range cut {
		for _, flow := range cut[i].Flows {
			if sender := cut.ReportOf(flow.Peer); sender != nil {
				units += max(0, flow.Received-sender.FlowWith(cut[i].Shard).Sent)
			}
		}
	}
	return units
}

// anchorReportIn returns the report of the anchor shard, or nil if no anchor shard knows the SKU.
func anchorReportIn(cut allocator.Cut) *allocator.BucketReport {
	for i := range cut {
		if cut[i].HasBucket && cut[i].IsAnchor {
			return &cut[i]
		}
	}
	return nil
}

// canProveSellout reports whether a new request certainly gets no more units than the cut has available or in transit.
// That requires that no request is waiting, which would be served first.
func canProveSellout(cut shardrpc.SKUReadResult) bool {
	return cut.MissesNoUnits() && !slices.ContainsFunc(cut.WaitQueueLengths, func(n int) bool { return n > 0 })
}

// readCut reads a SKU once from all active shards. The cut may be inexact.
func (r *core) readCut(ctx context.Context, sku allocator.SKU, strong bool) (shardrpc.SKUReadResult, error) {
	r.metrics.allShardReads.Inc()
	cut := r.dispatcher.ReadBuckets(ctx, sku, strong)
	return cut, r.requireAllShards(cut)
}

// requireAllShards returns an *Unavailable that names the first shard without a report, or nil if all shards have
// responded.
func (r *core) requireAllShards(cut shardrpc.SKUReadResult) error {
	if len(cut.MissingShards) == 0 {
		return nil
	}
	if cut.IsOverloaded {
		return shardUnavailable(cut.MissingShards[0], shardrpc.ReasonOverloaded, time.Time{})
	}
	return r.outageError(cut.MissingShards[0])
}

// outageError returns the *Unavailable for a shard that has not responded to a read.
func (r *core) outageError(shard allocator.ShardID) error {
	reason, since := r.dispatcher.Directory().Outage(shard)
	if reason == shardrpc.ReasonNone {
		reason = shardrpc.ReasonDeadline
	}
	return shardUnavailable(shard, reason, since)
}

// asUnavailable converts a *shardrpc.UnavailableError to an *Unavailable. It returns other errors unchanged.
func asUnavailable(err error) error {
	if u, ok := errors.AsType[*shardrpc.UnavailableError](err); ok {
		return shardUnavailable(u.Shard, u.Reason, u.Since)
	}
	return err
}

// deadlineWithMargin returns deadline minus margin. The margin is capped at a quarter of the time between began and
// deadline.
func deadlineWithMargin(deadline, began time.Time, margin time.Duration) time.Time {
	return deadline.Add(-min(margin, deadline.Sub(began)/4))
}
