package leader

import (
	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/shard/leader/waitqueue"
)

// localState implements waitqueue.LocalState for a replica. Every rejection reads a bucket, so localState reuses its
// callbacks and their results instead of allocating them. Like its Scheduler, it is not safe for concurrent use.
type localState struct {
	replica          Replica
	shard            allocator.ShardID
	configuredShards func() int // Config.ActiveShards

	sku        allocator.SKU // the argument of the callbacks
	readReport func(*ledger.State)
	report     allocator.BucketReport
	readUnits  func(*ledger.State)
	units      allocator.Quantity
	readShards func(*ledger.State)
	shards     int
}

func newLocalState(cfg Config) *localState {
	l := &localState{replica: cfg.Replica, shard: cfg.Shard, configuredShards: cfg.ActiveShards}
	l.readReport = func(s *ledger.State) { l.report = s.BriefBucketReport(l.sku) }
	l.readUnits = func(s *ledger.State) { l.units = waitqueue.UsableUnitsIn(s, l.sku) }
	l.readShards = func(s *ledger.State) { l.shards = s.ActiveShards() }
	return l
}

// BriefBucketReport implements waitqueue.LocalState.
func (l *localState) BriefBucketReport(sku allocator.SKU) allocator.BucketReport {
	l.sku = sku
	l.replica.Read(l.readReport)
	return l.report
}

// UsableUnits implements waitqueue.LocalState.
func (l *localState) UsableUnits(sku allocator.SKU) allocator.Quantity {
	l.sku = sku
	l.replica.Read(l.readUnits)
	return l.units
}

// ActiveShards implements waitqueue.LocalState. A split takes effect in the log of shard 0, so that shard asks its ledger.
// The ledger of a newly active shard assumes that all shards are active until its next log entry. Such a shard therefore
// prefers the cluster configuration, unless the node has not learned of the split yet.
func (l *localState) ActiveShards() int {
	if configured := l.configuredShards(); l.shard > 0 && int(l.shard) < configured {
		return configured
	}
	l.replica.Read(l.readShards)
	return l.shards
}
