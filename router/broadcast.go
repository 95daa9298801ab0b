package router

import (
	"context"
	"errors"
	"slices"
	"time"

	"stockade/allocator"
)

// maxInactiveShardWait limits how long an inactive shard can delay a broadcast.
const maxInactiveShardWait = time.Second

// proposeFunc applies a command on one shard, like core.propose.
type proposeFunc func(context.Context, allocator.ShardID, allocator.Command) (allocator.Result, error)

// broadcast applies a command on every active shard, and reports whether all of them have replayed it.
//
// While a split is still possible, the inactive shards get the command too. They would otherwise lack its idempotency
// key, and apply a retry that arrives after the split. Their failures are ignored, because they have nothing to change.
func (r *core) broadcast(ctx context.Context, cmd allocator.Command, propose proposeFunc) (replayed bool, err error) {
	active := r.activeShardCount()
	recipients := active
	if active == 1 {
		recipients = r.shardCount
	}
	inactiveCtx, cancel := context.WithTimeout(ctx, inactiveShardWait(ctx))
	defer cancel()
	outcomes := make([]Outcome, r.shardCount)
	_ = InParallel(recipients, recipients, func(shard int) error {
		shardCtx := ctx
		if shard >= active {
			shardCtx = inactiveCtx
		}
		outcomes[shard].Result, outcomes[shard].Err = propose(shardCtx, allocator.ShardID(shard), cmd)
		return nil
	})
	outcomes = outcomes[:r.activeShardCount()] // A split may have activated more shards meanwhile.
	replayed = true
	for i := range outcomes {
		if err := outcomes[i].Err; err != nil {
			return false, errorAfterPartialChange(err, slices.ContainsFunc(outcomes, mayBeApplied))
		}
		replayed = replayed && outcomes[i].Replayed
	}
	return replayed, nil
}

// inactiveShardWait returns how long a broadcast waits for inactive shards. It leaves time for the rest of the request.
func inactiveShardWait(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return min(maxInactiveShardWait, time.Until(deadline)/4)
	}
	return maxInactiveShardWait
}

// mayBeApplied reports whether a command has succeeded or has an unknown outcome.
func mayBeApplied(outcome Outcome) bool {
	_, unknown := errors.AsType[*UnknownOutcome](outcome.Err)
	return outcome.Err == nil || unknown
}

// errorAfterPartialChange returns the error of a request of which one command has failed with err. An *Unavailable
// guarantees that nothing was applied, so it becomes an *UnknownOutcome if other commands may have taken effect.
func errorAfterPartialChange(err error, othersMayBeApplied bool) error {
	if unavailable, ok := errors.AsType[*Unavailable](err); ok && othersMayBeApplied {
		return &UnknownOutcome{Shard: unavailable.Shard, Reason: unavailable.Reason}
	}
	return err
}
