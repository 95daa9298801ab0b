package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"time"

	"stockade/allocator"
	"stockade/internal/platform"
	"stockade/raftfsm"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// A restore loads a backup into an empty cluster, in these steps:
//   - The coordinator verifies the backup's checksums, and checks that the cluster can take the backup.
//   - The coordinator verifies the backup's contents, and closes all shards.
//   - The cluster configuration takes over the backup's active shards and hash secret. Without the secret,
//     idempotency keys and IDs would no longer match. The active shards get their nodes, and move there once they are open.
//   - The configuration records the limits of the backup's API tokens, without activating any token.
//   - The configuration takes over the backup's return window, unless an operator has already set one.
//   - The configuration stops all sales until the missing orders are re-entered. Even a backup of a stopped cluster can
//     lack orders, because that cluster still confirms reservations, and may have resumed.
//   - Each shard loads its state through its own Raft log (raftfsm.ShardRestore).
//   - All nodes adopt the new configuration, and only then are the shards opened.
//
// If a restore fails midway, the shards stay closed and the restore can be repeated. Loaded shards are not loaded
// again.
//
// Verifying the contents takes as much memory as a shard's state, and a node has no room for two states. The
// coordinator therefore does so only while the cluster holds no data.

// reopenTimeout limits the final steps of a restore. They continue if the client disconnects, because otherwise
// only some of the shards would be open.
const reopenTimeout = time.Minute

// maxLoadAttempts limits how often a restore sends the backup, because the load itself may be what causes elections.
const maxLoadAttempts = 5

// Restore returns the following errors before it loads any data. The same holds for raftfsm.ErrBackupDamaged.
var (
	// ErrClusterNotEmpty means that the restore would overwrite existing data.
	ErrClusterNotEmpty = errors.New("the cluster already contains stock or reservations: restore into a new, empty cluster")
	// ErrSettingsMismatch means that the cluster's fixed settings or its format do not fit the backup.
	ErrSettingsMismatch = errors.New("the backup is from a cluster with different settings")
	// ErrNodeUnreachable means that a node is unreachable. Every node must adopt the backup's hash secret before sales
	// resume.
	ErrNodeUnreachable = errors.New("a restore requires all nodes to be running")

	errRestoreRunning = errors.New("this node is already restoring a backup: wait until that restore has ended")
)

// IncompleteRestoreError means that a restore failed midway and left the shards closed.
type IncompleteRestoreError struct{ Err error }

// Error implements error.
func (e *IncompleteRestoreError) Error() string {
	return fmt.Sprintf("the restore is incomplete, and sales are unavailable until it succeeds; run the restore again: %v", e.Err)
}

// Unwrap returns the error that interrupted the restore.
func (e *IncompleteRestoreError) Unwrap() error { return e.Err }

// RestoreResult describes a completed restore.
type RestoreResult struct {
	raftfsm.BackupHeader
	raftfsm.BackupTotals
	FinishedAt time.Time // When the shards were opened. Writes made after TakenAt are lost.
}

// Restore loads a backup into the cluster, and stops all sales. The cluster must be empty, and all its nodes must be
// running. A cluster that rejects the backup keeps selling.
func (s *Service) Restore(ctx context.Context, backup io.Reader) (RestoreResult, error) {
	file, err := s.spoolToTempFile(backup)
	if err != nil {
		return RestoreResult{}, err
	}
	// Remove is needed on Windows, where the file still has a name.
	defer func() { _ = errors.Join(file.Close(), os.Remove(file.Name())) }()
	header, err := raftfsm.VerifyBackupChecksums(file)
	if err != nil {
		return RestoreResult{}, err
	}
	if err := s.checkSettings(&header); err != nil {
		return RestoreResult{}, err
	}
	progress, err := newProgressTracker(file, s.cfg.Log)
	if err != nil {
		return RestoreResult{}, err
	}
	if !s.runningRestore.CompareAndSwap(nil, progress) {
		return RestoreResult{}, errRestoreRunning
	}
	defer s.runningRestore.Store(nil)
	r := &restoreRun{service: s, ctx: ctx, header: header, progress: progress}
	defer r.closeSessions()
	if err := r.run(); err != nil {
		return RestoreResult{}, err
	}
	result := RestoreResult{BackupHeader: r.header, BackupTotals: r.totals(), FinishedAt: s.cfg.Clock.Wall().UTC()}
	s.cfg.Log.Warn("backup restored",
		"of_cluster", result.ClusterID, "taken", result.TakenAt, "skus", result.SKUs, "reservations", result.OpenReservations)
	return result, nil
}

// checkSettings returns ErrSettingsMismatch if the cluster's fixed settings or its format do not fit a backup.
func (s *Service) checkSettings(h *raftfsm.BackupHeader) error {
	switch cluster := s.cfg.Cluster(); {
	case len(h.Shards) != cluster.Shards || h.RetentionMS != cluster.RetentionMS:
		advice := fmt.Sprintf("start a new cluster with --shards %d --retention %v", len(h.Shards), time.Duration(h.RetentionMS)*time.Millisecond)
		return &AdvisedError{Cause: ErrSettingsMismatch, Advice: advice}
	case h.Format > cluster.Format:
		return fmt.Errorf("%w: the backup has format %d, but the cluster uses format %d until its upgrade is finalized: run stockade cluster upgrade",
			ErrSettingsMismatch, h.Format, cluster.Format)
	}
	return nil
}

// spoolToTempFile copies a backup to a temporary file in the data directory. It unlinks the file immediately, so
// that a crash leaves nothing behind. On Windows, that fails for an open file, so the caller must remove the file
// too.
func (s *Service) spoolToTempFile(backup io.Reader) (*os.File, error) {
	file, err := os.CreateTemp(s.cfg.DataDir, "restore-*")
	if err != nil {
		return nil, err
	}
	_ = os.Remove(file.Name())
	pieces := platform.NewPieceWriter(file, func() error { return platform.WriteBack(file) })
	if _, err = io.Copy(pieces, backup); err == nil {
		_, err = file.Seek(0, io.SeekStart)
	}
	if err != nil {
		err = errors.Join(fmt.Errorf("save the backup to the data directory: %w", err), file.Close())
		_ = os.Remove(file.Name())
		return nil, err
	}
	return file, nil
}

// restoreRun is the coordinator's state during one restore.
type restoreRun struct {
	service        *Service
	ctx            context.Context // The context of the client's request.
	header         raftfsm.BackupHeader
	progress       *progressTracker
	leaderSessions []*session // Indexed by shard.
	nodeSessions   map[shardrpc.NodeID]*session

	verifiedTotals *raftfsm.BackupTotals  // Nil unless this attempt has verified the backup's contents.
	reportedTotals []raftfsm.BackupTotals // Indexed by shard.
}

func (r *restoreRun) closeSessions() {
	for _, sess := range slices.AppendSeq(slices.Clone(r.leaderSessions), maps.Values(r.nodeSessions)) {
		_ = sess.Close()
	}
	r.leaderSessions, r.nodeSessions = nil, nil
}

func (r *restoreRun) run() error {
	states, err := r.openSessions()
	if err != nil {
		return err
	}
	if r.needsVerification(states) {
		if err := r.verifyContents(states); err != nil {
			return err
		}
		r.closeSessions() // The cluster may have changed during the verification.
		if states, err = r.openSessions(); err != nil {
			return err
		}
	}
	switch chooseRestorePlan(states) {
	case planReject:
		// An earlier attempt may have closed some shards before it found one that is not empty, so reopen them.
		return errors.Join(ErrClusterNotEmpty, r.reopenShards(states))
	case planFinishOpening:
		if _, err := r.stopSales(); err != nil {
			return &IncompleteRestoreError{err}
		}
		return r.reopenShards(states)
	}
	if err := r.restoreAllShards(); err != nil {
		return &IncompleteRestoreError{err}
	}
	return nil
}

// needsVerification reports whether this attempt must verify the backup's contents. If a shard has loaded the backup,
// an earlier attempt has verified them.
func (r *restoreRun) needsVerification(states []raftfsm.RestoreState) bool {
	hasLoadedBackup := func(s raftfsm.RestoreState) bool { return s.SnapshotLoaded && s.BackupID == r.header.BackupID }
	return chooseRestorePlan(states) == planLoad && !slices.ContainsFunc(states, hasLoadedBackup)
}

// verifyContents decodes and checks every shard of the backup. It first makes the shards drop the states that an
// unfinished restore of another backup has left, which this restore would replace anyway.
func (r *restoreRun) verifyContents(states []raftfsm.RestoreState) error {
	replacesStates := chooseRestorePlan(states) == planLoad
	for shard, s := range states {
		if !replacesStates || !s.SnapshotLoaded {
			continue
		}
		// The second step waits for another log entry, from which the followers learn that the first is committed.
		for _, step := range [...]op{opCloseShard, opGetRestoreState} {
			if _, err := r.callLeader(r.ctx, shard, request{Op: step, RestoreID: r.header.BackupID}); err != nil {
				return &IncompleteRestoreError{err}
			}
		}
	}
	header, totals, err := raftfsm.VerifyBackup(r.progress.readBackup(r.ctx, PhaseVerifying), nil)
	if err != nil {
		return cmp.Or(context.Cause(r.ctx), err)
	}
	r.header, r.verifiedTotals = header, &totals
	return nil
}

// totals returns the totals of a restore that has succeeded.
func (r *restoreRun) totals() (sum raftfsm.BackupTotals) {
	if r.verifiedTotals != nil {
		return *r.verifiedTotals
	}
	for _, shard := range r.reportedTotals {
		sum.Add(shard)
	}
	return sum
}

// openSessions connects to all leaders and all nodes. It returns the restore state of each shard, which shows how
// far an earlier attempt got.
func (r *restoreRun) openSessions() (states []raftfsm.RestoreState, err error) {
	r.reportedTotals = make([]raftfsm.BackupTotals, len(r.header.Shards))
	for shard := range r.header.Shards {
		sess, resp, err := r.service.openLeaderSession(r.ctx, allocator.ShardID(shard), request{Op: opGetRestoreState})
		if err != nil {
			return nil, err
		}
		r.leaderSessions = append(r.leaderSessions, sess)
		states = append(states, resp.RestoreState)
		r.reportedTotals[shard] = resp.Totals
	}
	r.nodeSessions = make(map[shardrpc.NodeID]*session)
	for _, m := range r.service.cfg.Cluster().Members {
		sess, err := r.service.connect(r.ctx, m.ID, 0)
		if err != nil {
			return nil, fmt.Errorf("%w, but node %s is unreachable: %w", ErrNodeUnreachable, m.ID, err)
		}
		r.nodeSessions[m.ID] = sess
	}
	return states, nil
}

// restorePlan is the action that a restore takes, depending on the current state of the shards.
type restorePlan uint8

const (
	planLoad          restorePlan = iota // No data would be lost, so load the backup.
	planReject                           // The cluster has data, so reject the restore.
	planFinishOpening                    // An earlier restore opened only some shards, so open the rest.
)

// chooseRestorePlan returns the plan for shards in the given states. A restore opens a shard only after all shards
// are loaded. So if all closed shards are loaded, the data in an open shard must come from the same restore.
func chooseRestorePlan(states []raftfsm.RestoreState) restorePlan {
	var hasData bool
	var loaded, closed int
	for _, s := range states {
		if s.BackupID == 0 {
			hasData = hasData || !s.ShardEmpty
			continue
		}
		closed++
		if s.SnapshotLoaded {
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

// restoreAllShards closes all shards, loads their states from the backup, switches all nodes to the backup's hash
// secret, and opens the shards.
func (r *restoreRun) restoreAllShards() error {
	if err := r.closeShards(); err != nil {
		return err
	}
	config, err := r.applyBackupSettings()
	if err != nil {
		return err
	}
	if err := r.loadShards(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.ctx), reopenTimeout)
	defer cancel()
	for id, sess := range r.nodeSessions {
		resp, err := sess.call(ctx, request{Op: opAdoptCluster, Cluster: config})
		if err = resp.callOrResponseError(err); err != nil {
			return fmt.Errorf("node %s could not apply the backup's hash secret: %w", id, err)
		}
	}
	return r.openShards(ctx, func(int) uint64 { return r.header.BackupID })
}

// closeShards closes all shards through their current leaders. A shard that is already closed keeps a loaded snapshot,
// and drops a partial one.
func (r *restoreRun) closeShards() error {
	for shard := range r.leaderSessions {
		if _, err := r.callLeader(r.ctx, shard, request{Op: opCloseShard, RestoreID: r.header.BackupID}); err != nil {
			return err
		}
	}
	return nil
}

// loadShards loads the backup into the closed shards. It sends the backup again if a leader has changed.
func (r *restoreRun) loadShards() error {
	for attempt := 1; ; attempt++ {
		err := r.sendBackup()
		if _, leaderChanged := errors.AsType[*shardrpc.UnavailableError](err); !leaderChanged || attempt == maxLoadAttempts {
			return err
		}
		r.service.cfg.Log.Info("a leader changed during the restore; sending the backup again", "error", err)
		if err := r.closeShards(); err != nil {
			return err
		}
	}
}

// sendBackup sends each shard its snapshot. A shard that has already loaded its snapshot ignores it.
func (r *restoreRun) sendBackup() error {
	backup, err := raftfsm.NewBackupReader(r.progress.readBackup(r.ctx, PhaseReplicating))
	if err != nil {
		return err
	}
	for shard := range r.leaderSessions {
		if err := r.loadShard(shard, backup.NextShard()); err != nil {
			return err
		}
	}
	return nil
}

// applyBackupSettings changes the cluster configuration to match the backup. It returns the new configuration, encoded.
func (r *restoreRun) applyBackupSettings() ([]byte, error) {
	changed, err := r.callLeader(r.ctx, 0, request{
		Op:           opSetHashSecret,
		Secret:       r.header.HashSecret,
		AnchorShards: r.header.AnchorShards(),
		WasSplit:     r.header.WasSplit,
		SplitTo:      r.header.SplitTo,
		RestoreID:    r.header.BackupID,
		BackupAt:     r.header.EarliestLogTime(),
		BackupEnd:    r.header.LatestLogTime(),
		Tokens:       r.header.Tokens,
	})
	if err != nil {
		return nil, err
	}
	config, err := clusterconfig.Parse(changed.Cluster, "the cluster configuration from the leader of shard 0")
	if err != nil {
		return nil, err
	}
	if r.header.ReturnWindowMS != 0 && config.ReturnWindowMS == 0 {
		change := clusterconfig.Change{Op: clusterconfig.SetReturnWindow, ReturnWindow: allocator.Millis(r.header.ReturnWindowMS)}
		if _, err := r.requestChange(change); err != nil {
			return nil, fmt.Errorf("set the return window: %w", err)
		}
	}
	if config, err = r.stopSales(); err != nil {
		return nil, err
	}
	return config.Encode(), nil
}

// stopSales stops all sales until the missing orders are re-entered, and returns the new configuration.
func (r *restoreRun) stopSales() (*clusterconfig.Cluster, error) {
	config, err := r.requestChange(StopOfRestore(&r.header))
	if err != nil {
		return nil, fmt.Errorf("stop all sales: %w", err)
	}
	return config, nil
}

// StopOfRestore returns the change with which the restore of a backup stops all sales. The stop begins where the backup's sales
// end, because the turns of a draw have passed unused since then.
func StopOfRestore(backup *raftfsm.BackupHeader) clusterconfig.Change {
	since := backup.ClosedSince().UTC().Truncate(time.Millisecond)
	return clusterconfig.Change{
		Op:        clusterconfig.StopOrResumeSales,
		StopSales: true,
		Sales:     clusterconfig.SalesState{Since: since, ChangedBy: clusterconfig.ChangedByRestore, AwaitsReentry: true},
	}
}

func (r *restoreRun) requestChange(change clusterconfig.Change) (*clusterconfig.Cluster, error) {
	ctx, cancel := context.WithTimeout(r.ctx, leaderWaitTimeout)
	defer cancel()
	changed, err := r.service.cfg.RequestChange(ctx, change)
	return changed.After, err
}

// loadShard streams a snapshot to the leader of a shard, and waits until the shard has loaded it. It returns a
// shardrpc.UnavailableError if the leader has changed.
func (r *restoreRun) loadShard(shard int, snapshot io.Reader) error {
	r.progress.begin(PhaseReplicating)
	sess := r.leaderSessions[shard]
	stop := context.AfterFunc(r.ctx, func() { _ = sess.Close() })
	defer stop()
	if err := sess.send(request{Op: opLoadShard, RestoreID: r.header.BackupID}); err != nil {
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
		r.progress.begin(PhaseLoading)
		err = sess.receive(&resp)
	}
	if err == nil && resp.UnavailableReason != shardrpc.ReasonNone {
		err = &shardrpc.UnavailableError{Shard: allocator.ShardID(shard), Reason: resp.UnavailableReason}
	}
	if err = resp.callOrResponseError(err); err != nil {
		return fmt.Errorf("restore shard %d: %w", shard, errors.Join(context.Cause(r.ctx), err))
	}
	r.reportedTotals[shard] = resp.Totals
	return nil
}

// reopenShards opens the shards that an earlier restore has closed.
func (r *restoreRun) reopenShards(states []raftfsm.RestoreState) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.ctx), reopenTimeout)
	defer cancel()
	return r.openShards(ctx, func(shard int) uint64 { return states[shard].BackupID })
}

// openShards opens the closed shards. restoreID returns the ID of the restore that closed a shard, or 0 if the
// shard is open.
func (r *restoreRun) openShards(ctx context.Context, restoreID func(shard int) uint64) error {
	for shard := range r.leaderSessions {
		if n := restoreID(shard); n != 0 {
			if _, err := r.callLeader(ctx, shard, request{Op: opOpenShard, RestoreID: n}); err != nil {
				return err
			}
		}
	}
	return nil
}

// callLeader sends a request to the leader of a shard. If the session fails or its node is no longer the leader, it
// sends the request to the current leader again, which is safe because every step is idempotent.
func (r *restoreRun) callLeader(ctx context.Context, shard int, req request) (response, error) {
	resp, err := r.leaderSessions[shard].call(ctx, req)
	if err != nil || resp.UnavailableReason != shardrpc.ReasonNone {
		_ = r.leaderSessions[shard].Close()
		var sess *session
		if sess, resp, err = r.service.openLeaderSession(ctx, allocator.ShardID(shard), req); err == nil {
			r.leaderSessions[shard] = sess
		}
	}
	if err = resp.callOrResponseError(err); err != nil {
		return resp, fmt.Errorf("restore shard %d: %w", shard, err)
	}
	return resp, nil
}
