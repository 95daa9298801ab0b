package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"time"

	"stockade/allocator"
	"stockade/raftfsm"
	"stockade/shard/shardrpc"
)

// A restore brings a backup into an empty cluster. First the backup is verified to its end. Then all
// shards are closed, and each takes its state through its own log (raftfsm.Restore). All nodes change
// to the backup's hash secret, without which no key and no id would mean the same, and use as many shards
// as it has stock in. Only then the shards open. When it fails in the middle they stay closed, and it can be repeated: what is loaded
// stays loaded.

// openLimit bounds the last steps. They don't end with the client: some shards would sell and others
// not.
const openLimit = time.Minute

// Errors of Restore, beside raftfsm.ErrBackupDamaged and *shardrpc.UnavailableError. In all these
// cases nothing was changed.
var (
	// ErrClusterInUse: a restore would lose what there is.
	ErrClusterInUse = errors.New("the cluster already contains stock or reservations: restore into a new, empty cluster")
	// ErrOtherSettings: what can't be changed any more differs.
	ErrOtherSettings = errors.New("the backup is from a cluster with different settings")
	// ErrNodeMissing: each must learn how to hash keys before it sells again.
	ErrNodeMissing = errors.New("a restore requires all nodes to be running")
)

// HalfRestoredError says that the shards are closed because a restore has failed.
type HalfRestoredError struct{ Err error }

// Error implements error.
func (e *HalfRestoredError) Error() string {
	return fmt.Sprintf("the restore is incomplete, and sales are unavailable until it succeeds; run the restore again: %v", e.Err)
}

// Unwrap gives the reason.
func (e *HalfRestoredError) Unwrap() error { return e.Err }

// Restored is what a restore has brought.
type Restored struct {
	raftfsm.BackupHeader
	raftfsm.BackupTotals
	At time.Time // when the cluster began to sell again; what happened since Taken is missing
}

// Restore brings a backup into the cluster, which must be empty, with all its nodes up.
func (b *Backups) Restore(ctx context.Context, backup io.Reader) (Restored, error) {
	file, err := b.spool(backup)
	if err != nil {
		return Restored{}, err
	}
	defer func() { _ = errors.Join(file.Close(), os.Remove(file.Name())) }() // where it still has its name
	var done Restored
	if done.BackupHeader, done.BackupTotals, err = raftfsm.VerifyBackup(file, nil); err != nil {
		return done, err
	}
	switch cluster := b.cfg.Cluster(); {
	case len(done.Shards) != cluster.Shards || done.RetentionMS != cluster.RetentionMS:
		return done, fmt.Errorf("%w: start a new cluster with --shards %d --retention %v",
			ErrOtherSettings, len(done.Shards), time.Duration(done.RetentionMS)*time.Millisecond)
	case done.Format > cluster.Format:
		return done, fmt.Errorf("%w: the backup has format %d, but the cluster uses format %d until its upgrade is finalized: run stockade cluster upgrade", ErrOtherSettings, done.Format, cluster.Format)
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return done, err
	}
	r := &restore{backups: b, ctx: ctx, header: &done.BackupHeader}
	defer r.end()
	if err := r.run(file); err != nil {
		return done, err
	}
	done.At = b.cfg.Clock.Wall().UTC()
	b.cfg.Log.Warn("backup restored", "of_cluster", done.ClusterID, "taken", done.Taken, "skus", done.SKUs, "reservations", done.Reservations)
	return done, nil
}

// spool keeps a backup in a file without a name, which is gone with the process. Windows keeps the name of
// an open file.
func (b *Backups) spool(backup io.Reader) (*os.File, error) {
	file, err := os.CreateTemp(b.cfg.DataDir, "restore-*")
	if err != nil {
		return nil, err
	}
	_ = os.Remove(file.Name())
	if _, err = io.Copy(file, backup); err == nil {
		_, err = file.Seek(0, io.SeekStart)
	}
	if err != nil {
		err = errors.Join(fmt.Errorf("save the backup to the data directory: %w", err), file.Close())
		_ = os.Remove(file.Name())
		return nil, err
	}
	return file, nil
}

// restore is one under way.
type restore struct {
	backups *Backups
	ctx     context.Context // of the client
	header  *raftfsm.BackupHeader
	leaders []*exchange // by shard
	nodes   map[shardrpc.NodeID]*exchange
}

func (r *restore) end() {
	for _, x := range slices.AppendSeq(slices.Clone(r.leaders), maps.Values(r.nodes)) {
		_ = x.Close()
	}
}

func (r *restore) run(file io.Reader) error {
	states, err := r.meet()
	if err != nil {
		return err
	}
	switch judge(states) {
	case inUse:
		// An earlier restore may have closed some shards before it met one that is not empty.
		return errors.Join(ErrClusterInUse, r.open(states))
	case nearlyDone:
		return r.open(states)
	}
	if err := r.load(file); err != nil {
		return &HalfRestoredError{err}
	}
	return nil
}

// meet connects to the leaders and to all nodes, and asks how far an earlier restore is.
func (r *restore) meet() (states []raftfsm.RestoreState, err error) {
	for shard := range r.header.Shards {
		x, a, err := r.backups.askLeader(r.ctx, allocator.ShardID(shard), question{Ask: askState})
		if err != nil {
			return nil, err
		}
		r.leaders, states = append(r.leaders, x), append(states, a.Restore)
	}
	r.nodes = make(map[shardrpc.NodeID]*exchange)
	for _, m := range r.backups.cfg.Cluster().Members {
		x, err := r.backups.connect(r.ctx, m.ID, 0)
		if err != nil {
			return nil, fmt.Errorf("%w, but node %s is unreachable: %w", ErrNodeMissing, m.ID, err)
		}
		r.nodes[m.ID] = x
	}
	return states, nil
}

// course is what to do about what the shards have.
type course uint8

const (
	begin      course = iota // nothing would be lost
	inUse                    // something would
	nearlyDone               // a restore has ended while it opened the shards: open the rest
)

// judge decides. A shard opens only when all are loaded, so one that is open and not empty beside
// one that is loaded and closed came from the same restore.
func judge(states []raftfsm.RestoreState) course {
	full, loaded, closed := false, 0, 0
	for _, s := range states {
		if s.Number == 0 {
			full = full || !s.Empty
			continue
		}
		closed++
		if s.Loaded {
			loaded++
		}
	}
	switch {
	case !full:
		return begin
	case closed > 0 && loaded == closed:
		return nearlyDone
	}
	return inUse
}

// load closes all shards, has them take their states, and opens them.
func (r *restore) load(file io.Reader) error {
	for shard := range r.leaders {
		if _, err := r.step(r.ctx, shard, question{Ask: askClose, Number: r.header.Number}); err != nil {
			return err
		}
	}
	changed, err := r.step(r.ctx, 0, question{Ask: askSecret, Secret: r.header.HashSecret, InUse: r.header.Used(), Split: r.header.Split})
	if err != nil {
		return err
	}
	backup, err := raftfsm.NewBackupReader(file)
	if err != nil {
		return err
	}
	for shard := range r.leaders {
		if err := r.loadShard(shard, backup.Shard()); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.ctx), openLimit)
	defer cancel()
	for id, x := range r.nodes {
		a, err := x.ask(ctx, question{Ask: askAdopt, Cluster: changed.Cluster})
		if err = a.orError(err); err != nil {
			return fmt.Errorf("node %s could not apply the backup's hash secret: %w", id, err)
		}
	}
	return r.openAll(ctx, func(int) uint64 { return r.header.Number })
}

// loadShard sends a shard its state.
func (r *restore) loadShard(shard int, snapshot io.Reader) error {
	x := r.leaders[shard]
	stop := context.AfterFunc(r.ctx, func() { _ = x.Close() })
	defer stop()
	if err := x.say(question{Ask: askLoad, Number: r.header.Number}); err != nil {
		return err
	}
	blocks := raftfsm.NewBlockWriter(x.out)
	_, err := io.Copy(blocks, snapshot)
	if err == nil {
		err = blocks.Close()
	}
	if err == nil {
		err = x.out.Flush()
	}
	var a reply
	if err == nil {
		err = x.hear(&a)
	}
	if err = a.orError(err); err != nil {
		return fmt.Errorf("restore shard %d: %w", shard, errors.Join(context.Cause(r.ctx), err))
	}
	return nil
}

// open opens the shards that an earlier restore has closed.
func (r *restore) open(states []raftfsm.RestoreState) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.ctx), openLimit)
	defer cancel()
	return r.openAll(ctx, func(shard int) uint64 { return states[shard].Number })
}

// openAll opens shards by the number of the restore that has closed them; 0: none has.
func (r *restore) openAll(ctx context.Context, number func(shard int) uint64) error {
	for shard := range r.leaders {
		if n := number(shard); n != 0 {
			if _, err := r.step(ctx, shard, question{Ask: askOpen, Number: n}); err != nil {
				return err
			}
		}
	}
	return nil
}

// step has a leader do a step. When the leader is gone the next one is asked: each step may be done
// twice.
func (r *restore) step(ctx context.Context, shard int, q question) (reply, error) {
	a, err := r.leaders[shard].ask(ctx, q)
	if err != nil {
		_ = r.leaders[shard].Close()
		var x *exchange
		if x, a, err = r.backups.askLeader(ctx, allocator.ShardID(shard), q); err == nil {
			r.leaders[shard] = x
		}
	}
	if err = a.orError(err); err != nil {
		return a, fmt.Errorf("restore shard %d: %w", shard, err)
	}
	return a, nil
}
