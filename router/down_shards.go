package router

import (
	"context"
	"time"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

// New demand and views do not wait for a shard that is down, unless their caller has chosen a long timeout. The
// dispatcher and the leaders apply that rule to proposals. This file applies it to the router's own reads.

// mustNotWaitFor reports whether a shard is down, and ctx has no long timeout.
func (r *core) mustNotWaitFor(ctx context.Context, shard allocator.ShardID) bool {
	if !r.dispatcher.IsShardDown(shard) {
		return false
	}
	deadline, ok := ctx.Deadline()
	return !ok || !shardrpc.IsLongTimeout(time.Until(deadline))
}

// rejectViewIfShardDown returns an *Unavailable if a view must not wait for one of the shards with an ID below count.
func (r *core) rejectViewIfShardDown(ctx context.Context, count int) error {
	for shard := range allocator.ShardID(count) {
		if r.mustNotWaitFor(ctx, shard) {
			return r.outageError(shard)
		}
	}
	return nil
}

// rejectIfComponentsUnreachable returns an *Unavailable if a search that may fail early cannot continue after a
// rejection, because only an anchor shard that is down knows the components of the rejected bundle.
func (p *pendingCommand) rejectIfComponentsUnreachable(rejection *Rejection) error {
	r := p.router
	lacksComponents := rejection.Code == allocator.CodeSKUHasComponents && !p.search.supply.Of(string(rejection.SKU)).IsBundle()
	anchor := allocator.AnchorShard(rejection.SKU, r.anchorShardCount)
	if p.WaitsForDownShards || !lacksComponents || !r.dispatcher.IsShardDown(anchor) {
		return nil
	}
	_, since := r.dispatcher.Directory().Outage(anchor)
	return shardUnavailable(anchor, shardrpc.ReasonStockUnreachable, since)
}
