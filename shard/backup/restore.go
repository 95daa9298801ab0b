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

// reopenTimeout bounds the last steps. They don't end with the client: some shards would sell and others
// not.
const reopenTimeout = time.Minute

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
func (s *Backups) Restore(ctx context.Context, backup io.Reader) (Restored, error) {
	file, err := s.spoolToTempFile(backup)
	if err != nil {
		return Restored{}, err
	}
	defer func() { _ = errors.Join(file.Close(), os.Remove(file.Name())) }() // where it still has its name
	var result Restored
	if result.BackupHeader, result.BackupTotals, err = raftfsm.VerifyBackup(file, nil); err != nil {
		return result, err
	}
	switch cluster := s.cfg.Cluster(); {
	case len(result.Shards) != cluster.Shards || result.RetentionMS != cluster.RetentionMS:
		return result, fmt.Errorf("%w: start a new cluster with --shards %d --retention %v",
			ErrOtherSettings, len(result.Shards), time.Duration(result.RetentionMS)*time.Millisecond)
	case result.Format > cluster.Format:
		return result, fmt.Errorf("%w: the backup has format %d, but the cluster uses format %d until its upgrade is finalized: run stockade cluster upgrade", ErrOtherSettings, result.Format, cluster.Format)
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return result, err
	}
	r := &restoreRun{service: s, ctx: ctx, header: &result.BackupHeader}
	defer r.closeSessions()
	if err := r.run(file); err != nil {
		return result, err
	}
	result.At = s.cfg.Clock.Wall().UTC()
	s.cfg.Log.Warn("backup restored", "of_cluster", result.ClusterID, "taken", result.Taken, "skus", result.SKUs, "reservations", result.Reservations)
	return result, nil
}

// spoolToTempFile keeps a backup in a file without a name, which is gone with the process. Windows keeps the name of
// an open file.
func (s *Backups) spoolToTempFile(backup io.Reader) (*os.File, error) {
	file, err := os.CreateTemp(s.cfg.DataDir, "restore-*")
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

// restoreRun is one under way.
type restoreRun struct {
	service *Backups
	ctx     context.Context // of the client
	header  *raftfsm.BackupHeader
	leaders []*session // by shard
	nodes   map[shardrpc.NodeID]*session
}

func (r *restoreRun) closeSessions() {
	for _, sess := range slices.AppendSeq(slices.Clone(r.leaders), maps.Values(r.nodes)) {
		_ = sess.Close()
	}
}

func (r *restoreRun) run(file io.Reader) error {
	states, err := r.openSessions()
	if err != nil {
		return err
	}
	switch chooseRestorePlan(states) {
	case planReject:
		// An earlier restore may have closed some shards before it met one that is not empty.
		return errors.Join(ErrClusterInUse, r.reopenShards(states))
	case planFinishOpening:
		return r.reopenShards(states)
	}
	if err := r.loadAllShards(file); err != nil {
		return &HalfRestoredError{err}
	}
	return nil
}

// openSessions connects to the leaders and to all nodes, and asks how far an earlier restore is.
func (r *restoreRun) openSessions() (states []raftfsm.RestoreState, err error) {
	for shard := range r.header.Shards {
		sess, resp, err := r.service.openLeaderSession(r.ctx, allocator.ShardID(shard), request{Ask: opRestoreState})
		if err != nil {
			return nil, err
		}
		r.leaders, states = append(r.leaders, sess), append(states, resp.Restore)
	}
	r.nodes = make(map[shardrpc.NodeID]*session)
	for _, m := range r.service.cfg.Cluster().Members {
		sess, err := r.service.connect(r.ctx, m.ID, 0)
		if err != nil {
			return nil, fmt.Errorf("%w, but node %s is unreachable: %w", ErrNodeMissing, m.ID, err)
		}
		r.nodes[m.ID] = sess
	}
	return states, nil
}

// restorePlan is what to do about what the shards have.
type restorePlan uint8

const (
	planLoad          restorePlan = iota // nothing would be lost
	planReject                           // something would
	planFinishOpening                    // a restore has ended while it opened the shards: open the rest
)

// chooseRestorePlan decides. A shard opens only when all are loaded, so one that is open and not empty beside
// one that is loaded and closed came from the same restore.
func chooseRestorePlan(states []raftfsm.RestoreState) restorePlan {
	hasData, loaded, closed := false, 0, 0
	for _, s := range states {
		if s.Number == 0 {
			hasData = hasData || !s.Empty
			continue
		}
		closed++
		if s.Loaded {
			loaded++
		}
	}
	switch {
	case !hasData:
		return planLoad
	case closed > 0 && loaded == closed:
		return planFinishOpening
	}
	return planReject
}

// loadAllShards closes all shards, has them take their states, and opens them.
func (r *restoreRun) loadAllShards(file io.Reader) error {
	for shard := range r.leaders {
		if _, err := r.callLeader(r.ctx, shard, request{Ask: opCloseShard, Number: r.header.Number}); err != nil {
			return err
		}
	}
	changed, err := r.callLeader(r.ctx, 0, request{Ask: opSetSecret, Secret: r.header.HashSecret, InUse: r.header.Used(), Split: r.header.Split})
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
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.ctx), reopenTimeout)
	defer cancel()
	for id, sess := range r.nodes {
		resp, err := sess.call(ctx, request{Ask: opAdoptCluster, Cluster: changed.Cluster})
		if err = resp.combinedError(err); err != nil {
			return fmt.Errorf("node %s could not apply the backup's hash secret: %w", id, err)
		}
	}
	return r.openShards(ctx, func(int) uint64 { return r.header.Number })
}

// loadShard sends a shard its state.
func (r *restoreRun) loadShard(shard int, snapshot io.Reader) error {
	sess := r.leaders[shard]
	stop := context.AfterFunc(r.ctx, func() { _ = sess.Close() })
	defer stop()
	if err := sess.send(request{Ask: opLoadShard, Number: r.header.Number}); err != nil {
		return err
	}
	blocks := raftfsm.NewBlockWriter(sess.out)
	_, err := io.Copy(blocks, snapshot)
	if err == nil {
		err = blocks.Close()
	}
	if err == nil {
		err = sess.out.Flush()
	}
	var resp response
	if err == nil {
		err = sess.receive(&resp)
	}
	if err = resp.combinedError(err); err != nil {
		return fmt.Errorf("restore shard %d: %w", shard, errors.Join(context.Cause(r.ctx), err))
	}
	return nil
}

// reopenShards opens the shards that an earlier restore has closed.
func (r *restoreRun) reopenShards(states []raftfsm.RestoreState) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.ctx), reopenTimeout)
	defer cancel()
	return r.openShards(ctx, func(shard int) uint64 { return states[shard].Number })
}

// openShards opens shards by the number of the restore that has closed them; 0: none has.
func (r *restoreRun) openShards(ctx context.Context, number func(shard int) uint64) error {
	for shard := range r.leaders {
		if n := number(shard); n != 0 {
			if _, err := r.callLeader(ctx, shard, request{Ask: opOpenShard, Number: n}); err != nil {
				return err
			}
		}
	}
	return nil
}

// callLeader has a leader do a step. When the leader is gone the next one is asked: each step may be done
// twice.
func (r *restoreRun) callLeader(ctx context.Context, shard int, req request) (response, error) {
	resp, err := r.leaders[shard].call(ctx, req)
	if err != nil {
		_ = r.leaders[shard].Close()
		var sess *session
		if sess, resp, err = r.service.openLeaderSession(ctx, allocator.ShardID(shard), req); err == nil {
			r.leaders[shard] = sess
		}
	}
	if err = resp.combinedError(err); err != nil {
		return resp, fmt.Errorf("restore shard %d: %w", shard, err)
	}
	return resp, nil
}
