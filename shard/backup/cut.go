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

// cutLimit bounds the time until the states fit together. Transfers take milliseconds, and so does a
// round: a few are enough.
const cutLimit = 30 * time.Second

// errNoCut: see cutLimit.
var errNoCut = errors.New("cannot capture a consistent state because the shards are transferring stock too quickly: try again")

// Backup writes a backup of the cluster. After an error what was written is no backup, and is refused
// as one. An *shardrpc.UnavailableError says that a shard could not be used, and comes before anything
// is written.
func (b *Backups) Backup(ctx context.Context, w io.Writer) error {
	taken := b.cfg.Clock.Wall().UTC()
	cut, err := b.freeze(ctx)
	defer cut.close()
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, cut.close)
	defer stop()
	cluster := b.cfg.Cluster()
	secret := cluster.Secret()
	file, err := raftfsm.NewBackupWriter(w, raftfsm.BackupHeader{
		Format: cluster.Format, Number: rand.Uint64()>>1 + 1, ClusterID: cluster.ID, Version: b.cfg.Version, Taken: taken,
		RetentionMS: cluster.RetentionMS, HashSecret: secret[:], InUse: cluster.InUse, Split: cut.split(), Shards: cut.states(),
	})
	if err != nil {
		return fmt.Errorf("start backup: %w", err)
	}
	for i, h := range cut {
		err := h.say(question{Ask: askSend})
		if err == nil {
			err = file.Shard(raftfsm.NewBlockReader(h.in))
		}
		if err != nil {
			return fmt.Errorf("back up shard %d: %w", i, errors.Join(context.Cause(ctx), err))
		}
		_ = h.Close() // the leader lets its state go
	}
	if err := file.Close(); err != nil {
		return fmt.Errorf("finish backup: %w", err)
	}
	b.written.Set(float64(taken.Unix()))
	if err := clusterconfig.KeepBackup(b.cfg.DataDir, taken); err != nil {
		b.cfg.Log.Warn("cannot save the backup time; it will be lost when this node restarts", "error", err)
	}
	return nil
}

// frozen are the states that the leaders hold, by shard.
type frozen []*frozenShard

type frozenShard struct {
	*exchange // nil: not yet
	state     raftfsm.BackupOfOne
	split     bool // the leader's node knows that the cluster was
}

// close has all states let go.
func (f frozen) close() {
	for _, h := range f {
		if h.exchange != nil {
			_ = h.Close()
		}
	}
}

func (f frozen) states() []raftfsm.BackupOfOne {
	all := make([]raftfsm.BackupOfOne, len(f))
	for i, h := range f {
		all[i] = h.state
	}
	return all
}

// split reports whether any of the states may have reservations from after a split.
func (f frozen) split() bool {
	return slices.ContainsFunc(f, func(h *frozenShard) bool { return h.split })
}

// freeze has the leaders freeze states that fit together.
func (b *Backups) freeze(ctx context.Context) (frozen, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, cutLimit, errNoCut)
	defer cancel()
	shards := b.cfg.Cluster().Shards
	all, old := make(frozen, shards), make([]allocator.ShardID, shards)
	for i := range all {
		all[i], old[i] = new(frozenShard), allocator.ShardID(i)
	}
	for len(old) > 0 {
		errs := make([]error, len(old))
		var asked sync.WaitGroup
		for i, shard := range old {
			asked.Go(func() { errs[i] = b.freezeShard(ctx, shard, all[shard]) })
		}
		asked.Wait()
		if err := errors.Join(errs...); err != nil {
			return all, err
		}
		if ctx.Err() != nil {
			return all, context.Cause(ctx)
		}
		vectors := make([]allocator.Vector, len(all))
		for i, h := range all {
			vectors[i] = h.state.Vector
		}
		old = allocator.Behind(vectors)
	}
	return all, nil
}

// freezeShard has a leader freeze its state, in place of the one that it holds.
func (b *Backups) freezeShard(ctx context.Context, shard allocator.ShardID, h *frozenShard) error {
	if h.exchange != nil {
		if a, err := h.ask(ctx, question{Ask: askFreeze}); err == nil {
			h.state, h.split = a.Frozen, a.Split
			return nil
		}
		_ = h.Close() // the leader is gone: ask the next one
		h.exchange = nil
	}
	x, a, err := b.askLeader(ctx, shard, question{Ask: askFreeze})
	if err == nil {
		h.exchange, h.state, h.split = x, a.Frozen, a.Split
	}
	return err
}
