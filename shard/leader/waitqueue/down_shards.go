package waitqueue

import (
	"slices"
	"time"

	"stockade/allocator"
)

// A request that only an unreachable shard can serve normally waits until its deadline, because an election is short.
// If the shard is down, a request with MayFailEarly ends at once instead. That is no out-of-stock rejection, so the view
// behind it has to be recent, but neither complete nor linearizable.

// OnShardDown reports that a ShardRead has failed because its shard is down.
func (s *Scheduler) OnShardDown(now time.Time, shard allocator.ShardID) {
	s.OnShardRead(now, shard, nil)
	if int(shard) < len(s.rounds.shards) {
		s.rounds.shards[shard].foundDown = true
	}
}

// mayRespond reports whether it is worth waiting for a shard, because its last read did not find it down.
func (s *Scheduler) mayRespond(shard allocator.ShardID) bool {
	return int(shard) >= len(s.rounds.shards) || !s.rounds.shards[shard].foundDown
}

// rejectUnreachable ends the entries with MayFailEarly that need more units than the shards that are not down have
// together, regardless of the other entries.
func (q *queue) rejectUnreachable(local *allocator.BucketReport, now time.Time) {
	s, view := q.scheduler, &q.view
	if view.shards == nil || len(view.missingShards) == 0 || slices.ContainsFunc(view.missingShards, s.mayRespond) {
		return
	}
	units := max(view.sellableUnits, local.Available+q.pulls.incoming.unappliedUnits(local))
	for _, e := range q.entries {
		mayStay := !e.MayFailEarly || !e.isWaiting() || e.awaitsRead || e.positionIn(q).need <= units || s.awaitsPolicyCheck(e)
		if !mayStay && view.isRecentFor(&e.Arrival, now) {
			s.emit(Action{Kind: ActionRejectUnreachable, EntryID: e.id, Request: e.Request, MissingShards: view.missingShards})
			s.removeEntry(e)
		}
	}
}

// awaitsPolicyCheck reports whether the log can still check the policies of an entry. A policy may reject the entry for
// another reason, or show that its SKU needs no units.
func (s *Scheduler) awaitsPolicyCheck(e *entry) bool {
	if !e.PolicyUnchecked {
		return false
	}
	sku := s.firstSKUWithoutBucket(e)
	return sku == "" || s.mayRespond(allocator.AnchorShard(sku, s.anchorShards))
}
