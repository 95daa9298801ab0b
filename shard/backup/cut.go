package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/raftfsm"
	"stockade/shard/cluster/clusterconfig"
)

// A backup is one state of the whole cluster, taken while it sells. The leader of each shard freezes
// its state, which takes microseconds, and tells what it has exchanged with the other shards. States
// that are too old beside the others (allocator.Behind) are frozen anew, until all fit together. Then
// one after the other is sent. A state includes all that its shard answered before the backup began.

// cutTimeout bounds the time until the states fit together. Transfers take milliseconds, and so does a
// round: a few are enough.
const cutTimeout = 30 * time.Second

// errCutTimeout: see cutTimeout.
var errCutTimeout = errors.New("cannot capture a consistent state because the shards are transferring stock too quickly: try again")

// Backup writes a backup of the cluster. After an error what was written is no backup, and is refused
// as one. An *shardrpc.UnavailableError says that a shard could not be used, and comes before anything
// is written.
func (s *Backups) Backup(ctx context.Context, w io.Writer) error {
	taken := s.cfg.Clock.Wall().UTC()
	cut, err := s.freezeCut(ctx)
	defer cut.close()
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, cut.close)
	defer stop()
	cluster := s.cfg.Cluster()
	secret := cluster.Secret()
	file, err := raftfsm.NewBackupWriter(w, raftfsm.BackupHeader{
		Format: cluster.Format, Number: rand.Uint64()>>1 + 1, ClusterID: cluster.ID, Version: s.cfg.Version, Taken: taken,
		RetentionMS: cluster.RetentionMS, HashSecret: secret[:], InUse: cluster.InUse, Split: cut.includesSplit(), Shards: cut.states(),
	})
	if err != nil {
		return fmt.Errorf("start backup: %w", err)
	}
	for i, held := range cut {
		err := held.send(request{Ask: opSendSnapshot})
		if err == nil {
			err = file.Shard(raftfsm.NewBlockReader(held.in))
		}
		if err != nil {
			return fmt.Errorf("back up shard %d: %w", i, errors.Join(context.Cause(ctx), err))
		}
		_ = held.Close() // the leader lets its state go
	}
	if err := file.Close(); err != nil {
		return fmt.Errorf("finish backup: %w", err)
	}
	s.lastBackupTime.Set(float64(taken.Unix()))
	if err := clusterconfig.KeepBackup(s.cfg.DataDir, taken); err != nil {
		s.cfg.Log.Warn("cannot save the backup time; it will be lost when this node restarts", "error", err)
	}
	return nil
}

// frozenCut are the states that the leaders hold, by shard.
type frozenCut []*frozenShard

type frozenShard struct {
	*session // nil: not yet
	state    raftfsm.BackupOfOne
	split    bool // the leader's node knows that the cluster was
}

// close has all states let go.
func (f frozenCut) close() {
	for _, held := range f {
		if held.session != nil {
			_ = held.Close()
		}
	}
}

func (f frozenCut) states() []raftfsm.BackupOfOne {
	all := make([]raftfsm.BackupOfOne, len(f))
	for i, held := range f {
		all[i] = held.state
	}
	return all
}

// includesSplit reports whether any of the states may have reservations from after a split.
func (f frozenCut) includesSplit() bool {
	return slices.ContainsFunc(f, func(held *frozenShard) bool { return held.split })
}

// freezeCut has the leaders freeze states that fit together.
func (s *Backups) freezeCut(ctx context.Context) (frozenCut, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, cutTimeout, errCutTimeout)
	defer cancel()
	shards := s.cfg.Cluster().Shards
	all, stale := make(frozenCut, shards), make([]allocator.ShardID, shards)
	for i := range all {
		all[i], stale[i] = new(frozenShard), allocator.ShardID(i)
	}
	for len(stale) > 0 {
		errs := make([]error, len(stale))
		var requests sync.WaitGroup
		for i, shard := range stale {
			requests.Go(func() { errs[i] = s.freezeShard(ctx, shard, all[shard]) })
		}
		requests.Wait()
		if err := errors.Join(errs...); err != nil {
			return all, err
		}
		if ctx.Err() != nil {
			return all, context.Cause(ctx)
		}
		vectors := make([]allocator.Vector, len(all))
		for i, held := range all {
			vectors[i] = held.state.Vector
		}
		stale = allocator.Behind(vectors)
	}
	return all, nil
}

// freezeShard has a leader freeze its state, in place of the one that it holds.
func (s *Backups) freezeShard(ctx context.Context, shard allocator.ShardID, held *frozenShard) error {
	if held.session != nil {
		if resp, err := held.call(ctx, request{Ask: opFreeze}); err == nil {
			held.state, held.split = resp.Frozen, resp.Split
			return nil
		}
		_ = held.Close() // the leader is gone: ask the next one
		held.session = nil
	}
	sess, resp, err := s.openLeaderSession(ctx, shard, request{Ask: opFreeze})
	if err == nil {
		held.session, held.state, held.split = sess, resp.Frozen, resp.Split
	}
	return err
}
