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
	"stockade/shard/shardrpc"
)

// A backup is a consistent cut of the whole cluster, taken without stopping sales. The leader of each shard freezes
// its state, which takes microseconds, and reports its transfer vector. States that lag behind the others
// (allocator.StaleShards) are frozen again until all vectors are consistent. The leaders then send their states one
// at a time. Each state includes every write that its shard acknowledged before the backup started. copies.go
// handles a shard that has no leader because nodes have lost their data files, and inactive.go an inactive one.

// consistentCutTimeout limits the search for a consistent cut. A transfer and a round of freezing both take
// milliseconds, so a few rounds normally suffice.
const consistentCutTimeout = 30 * time.Second

// errConsistentCutTimeout means that no consistent cut was found within consistentCutTimeout.
var errConsistentCutTimeout = errors.New("cannot capture a consistent state because the shards are transferring stock too quickly: try again")

// Options changes how a backup is taken.
type Options struct {
	// AllowsIncomplete accepts copies from memory that may lack acknowledged writes.
	AllowsIncomplete bool
	// AwaitsAcknowledgment leaves it to the caller to call RecordBackup, once the backup is stored.
	AwaitsAcknowledgment bool
}

// Backup writes a backup of the cluster to w. After an error, the output is incomplete and a restore rejects it. A
// *shardrpc.UnavailableError means that a shard was unavailable, and is returned before anything is written.
func (s *Service) Backup(ctx context.Context, w io.Writer) error {
	return s.BackupWithOptions(ctx, w, Options{})
}

// BackupWithOptions is like Backup, with options.
func (s *Service) BackupWithOptions(ctx context.Context, w io.Writer, options Options) error {
	taken := s.cfg.Clock.Wall().UTC()
	cut, err := s.freezeConsistentCut(ctx)
	defer cut.close()
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, cut.close)
	defer stop()
	completeUntil, mayBeIncomplete := cut.completeUntil()
	if mayBeIncomplete {
		if !options.AllowsIncomplete {
			return incompleteCopiesError(completeUntil)
		}
		taken = completeUntil
	}
	cluster := s.cfg.Cluster()
	secret := cluster.HashSecretKey()
	file, err := raftfsm.NewBackupWriter(w, raftfsm.BackupHeader{
		Format:              cluster.Format,
		BackupID:            rand.Uint64()>>1 + 1,
		ClusterID:           cluster.ID,
		ProgramVersion:      s.cfg.Version,
		TakenAt:             taken,
		RetentionMS:         cluster.RetentionMS,
		HashSecret:          secret[:],
		InitialActiveShards: cluster.ConfiguredAnchorShards,
		WasSplit:            cut.anySawSplit(),
		SplitTo:             cut.splitTo(),
		Shards:              cut.states(),
		StoppedSince:        cluster.Sales.StoppedSince(),
		ReturnWindowMS:      cluster.ReturnWindowMS,
		MayBeIncomplete:     mayBeIncomplete,
		Tokens:              cluster.EncodeTokensForBackup(),
	})
	if err != nil {
		return fmt.Errorf("start backup: %w", err)
	}
	for i, frozen := range cut {
		if err := frozen.writeTo(file); err != nil {
			return fmt.Errorf("back up shard %d: %w", i, errors.Join(context.Cause(ctx), err))
		}
	}
	if err := file.Close(); err != nil {
		return fmt.Errorf("finish backup: %w", err)
	}
	if !mayBeIncomplete && !options.AwaitsAcknowledgment { // Monitoring must not count an incomplete backup.
		s.RecordBackup(taken)
	}
	return nil
}

// frozenCut describes the frozen states that the leaders hold, indexed by shard.
type frozenCut []*frozenShard

// frozenShard describes the frozen state of one shard. The leader keeps the state for as long as the session is
// open.
type frozenShard struct {
	*session // nil until the state is frozen.
	state    raftfsm.ShardBackupInfo
	wasSplit bool // The leader's node knows that the cluster was split.
	splitTo  int  // The node's value of clusterconfig.Cluster.SplitTo.

	copyOf          shardrpc.NodeID // The node whose Copy of an active shard is frozen, or empty.
	mayBeIncomplete bool            // The Copy may lack acknowledged writes.

	requiresInactive bool      // The state is not a leader's, and is valid only if the shard is inactive.
	emptySnapshot    io.Reader // It takes the place of the session if no node has a state of an inactive shard.
}

// writeTo adds the state to a backup, and releases the state.
func (f *frozenShard) writeTo(file *raftfsm.BackupWriter) error {
	if f.emptySnapshot != nil {
		return file.WriteShard(f.emptySnapshot)
	}
	defer func() { _ = f.Close() }()
	if err := f.send(request{Op: opSendSnapshot}); err != nil {
		return err
	}
	return file.WriteShard(raftfsm.NewBlockReader(f.in))
}

// set records a session and the response to its latest request to freeze.
func (f *frozenShard) set(sess *session, resp response) {
	*f = frozenShard{session: sess, state: resp.Frozen, wasSplit: resp.WasSplit, splitTo: resp.SplitTo}
}

// close closes all sessions, which makes the leaders release their states.
func (f frozenCut) close() {
	for _, frozen := range f {
		if frozen.session != nil {
			_ = frozen.Close()
		}
	}
}

func (f frozenCut) states() []raftfsm.ShardBackupInfo {
	all := make([]raftfsm.ShardBackupInfo, len(f))
	for i, frozen := range f {
		all[i] = frozen.state
	}
	return all
}

// anySawSplit reports whether any of the states may contain reservations from after a split.
func (f frozenCut) anySawSplit() bool {
	return slices.ContainsFunc(f, func(frozen *frozenShard) bool { return frozen.wasSplit })
}

// splitTo returns the number of active shards if any leader knows of a partial split, and otherwise zero.
func (f frozenCut) splitTo() (activeShards int) {
	for _, frozen := range f {
		activeShards = max(activeShards, frozen.splitTo)
	}
	return activeShards
}

// freezeConsistentCut makes the leaders freeze mutually consistent states. The caller must close the result, even after
// an error.
func (s *Service) freezeConsistentCut(ctx context.Context) (frozenCut, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, consistentCutTimeout, errConsistentCutTimeout)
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
		if err := errors.Join(slices.Compact(errs)...); err != nil {
			return all, err
		}
		if ctx.Err() != nil {
			return all, context.Cause(ctx)
		}
		if err := all.checkStillInactive(); err != nil {
			return all, err
		}
		vectors := make([]allocator.TransferVector, len(all))
		for i, frozen := range all {
			vectors[i] = frozen.state.Vector
		}
		stale = allocator.StaleShards(vectors)
	}
	return all, nil
}

// freezeShard makes the leader of a shard freeze its current state, replacing the state in frozen, if any.
func (s *Service) freezeShard(ctx context.Context, shard allocator.ShardID, frozen *frozenShard) error {
	if frozen.copyOf != "" || frozen.requiresInactive { // A copy does not advance.
		return errInconsistentCopies
	}
	if frozen.session != nil {
		if resp, err := frozen.call(ctx, request{Op: opFreeze}); err == nil {
			frozen.set(frozen.session, resp)
			return nil
		}
		_ = frozen.Close() // The leader is gone, so find the next one.
		frozen.session = nil
	}
	if int(shard) >= s.cfg.Cluster().ActiveShards() {
		return s.freezeInactiveShard(ctx, shard, frozen)
	}
	sess, resp, err := s.openLeaderSession(ctx, shard, request{Op: opFreeze})
	if err == nil {
		frozen.set(sess, resp)
		return nil
	}
	if s.freezeNewestCopy(ctx, shard, frozen) {
		return nil
	}
	return err
}
