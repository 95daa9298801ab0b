package backup

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// An inactive shard has no stock, reservations or transfers. Its state consists of settings, which its next leader takes
// from the cluster configuration, and of the idempotency keys of commands that go to all shards, which matter only for a
// retry after a later split. Any state of the shard therefore fits a backup, so a backup does not need its leader.

// inactiveLeaderTimeout is how long a backup waits for the leader of an inactive shard. It covers an election.
const inactiveLeaderTimeout = 2 * time.Second

// freezeInactiveShard stores the best available state of an inactive shard in frozen: the leader's, or else the newest
// copy, or else an empty one.
func (s *Service) freezeInactiveShard(ctx context.Context, shard allocator.ShardID, frozen *frozenShard) error {
	leaderCtx, cancel := context.WithTimeout(ctx, inactiveLeaderTimeout)
	defer cancel()
	if sess, resp, err := s.openLeaderSession(leaderCtx, shard, request{Op: opFreeze}); err == nil {
		frozen.set(sess, resp)
		return nil
	}
	cluster := s.cfg.Cluster()
	var copies []*frozenCopy
	if cluster.AnchorShardsBeforeRestore == 0 { // Otherwise, a copy from before the restore has the wrong number of anchors.
		copies = s.freezeCopies(ctx, shard)
	}
	if len(copies) == 0 {
		return frozen.setEmpty(cluster, shard)
	}
	newest := slices.MaxFunc(copies, compareCopies)
	closeOtherCopies(copies, newest)
	frozen.set(newest.session, newest.response)
	frozen.requiresInactive = true
	return nil
}

// EmptyShard returns the state that a backup contains for an inactive shard of which no replica is available.
func EmptyShard(c *clusterconfig.Cluster, shard allocator.ShardID) (raftfsm.SnapshotHeader, *ledger.State, error) {
	config := c.LedgerConfig(shard)
	config.InUse = c.AnchorShards()
	state, err := ledger.New(config)
	return raftfsm.SnapshotHeader{Format: c.Format, ClusterID: c.ID, Shard: shard}, state, err
}

// setEmpty records the empty state of an inactive shard.
func (f *frozenShard) setEmpty(c *clusterconfig.Cluster, shard allocator.ShardID) error {
	header, state, err := EmptyShard(c, shard)
	if err != nil {
		return err
	}
	view := state.Freeze()
	snapshot := new(bytes.Buffer)
	*f = frozenShard{
		state:            raftfsm.ShardBackupInfo{Vector: view.TransferVector()},
		emptySnapshot:    snapshot,
		requiresInactive: true,
	}
	return raftfsm.WriteCompressedSnapshot(snapshot, header, view)
}

// checkStillInactive returns an error if the cut lacks the leader's state of a shard that a split has activated. The
// coordinator may learn of a split later than the other nodes.
func (f frozenCut) checkStillInactive() error {
	if !f.anySawSplit() {
		return nil
	}
	for shard, frozen := range f[:cmp.Or(f.splitTo(), len(f))] {
		if frozen.requiresInactive {
			return &shardrpc.UnavailableError{Shard: allocator.ShardID(shard), Reason: shardrpc.ReasonNotLeader}
		}
	}
	return nil
}
