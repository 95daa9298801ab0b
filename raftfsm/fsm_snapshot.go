package raftfsm

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"stockade/allocator/ledger"
)

// This file has the methods with which Raft takes and loads the snapshots of an FSM.

// ErrStateReplaced is the cause with which the context of FSM.StateContext ends.
var ErrStateReplaced = errors.New("the replica is replacing its state with a snapshot from the leader")

// minCollectedStateBytes is the size from which a discarded state is worth a garbage collection of its own.
const minCollectedStateBytes = 16 << 20

// Snapshot implements raft.FSM. It takes only microseconds, because Persist does the encoding. It fails while a
// backup is being restored into the shard, so that the log keeps all entries of the restore.
func (f *FSM) Snapshot() (raft.FSMSnapshot, error) {
	start, clusterFormat := time.Now(), f.cfg.Format()
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.failed:
		return nil, fmt.Errorf("take snapshot: %w", ErrFSMFailed)
	case f.restore.backupID != 0:
		return nil, fmt.Errorf("take snapshot: %w", errRestoring)
	}
	s := &fsmSnapshot{
		metrics:    f.cfg.Metrics,
		stateCtx:   f.stateCtx,
		header:     f.snapshotHeader(clusterFormat),
		syncEvents: f.cfg.SyncEvents,
	}
	s.view.Store(f.state.Freeze())
	// Raft cannot start to write the snapshot while it installs another one, so the view must not wait for Release.
	s.stopWatching = context.AfterFunc(f.stateCtx, func() { s.view.Store(nil) })
	s.header.Erasures = f.erasuresForSnapshot()
	f.cfg.Metrics.freezeSeconds.Observe(time.Since(start).Seconds())
	return s, nil
}

// Restore implements raft.FSM. It discards the old state before it builds the new one, so that the node never needs
// memory for both. That is safe because the snapshot is already durable. After an error, the FSM has no state and
// applies no more entries, so the caller must stop the node. Raft closes r.
func (f *FSM) Restore(r io.ReadCloser) error {
	if err := f.loadSnapshot(r); err != nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.failed = true
		return fmt.Errorf("shard %d: %w", f.cfg.Ledger.Shard, err)
	}
	return nil
}

func (f *FSM) loadSnapshot(r io.Reader) error {
	if f.hasFailed() {
		return fmt.Errorf("restore snapshot: %w", ErrFSMFailed)
	}
	settings, freedBytes := f.discardState()
	if freedBytes >= minCollectedStateBytes {
		runtime.GC()
	}
	header, state, err := readSnapshot(r, f.cfg.NewestFormat)
	switch {
	case err != nil:
		return err
	case header.ClusterID != f.cfg.ClusterID:
		return fmt.Errorf("%w: it belongs to cluster %q, but this node belongs to %q",
			ErrSnapshotForeign, header.ClusterID, f.cfg.ClusterID)
	case header.Shard != f.cfg.Ledger.Shard:
		return fmt.Errorf("%w: it belongs to shard %d", ErrSnapshotForeign, header.Shard)
	case !state.Config().CompatibleWith(settings):
		return fmt.Errorf("%w: its settings are %+v, but this shard's are %+v", ErrSnapshotForeign, state.Config(), settings)
	}
	f.installState(header, state)
	f.cfg.Clock.Observe(header.Stamp, false)
	f.publishProgress()
	f.notifyMetaRecord()
	return nil
}

// discardState drops the state, and makes the users of its views drop them too. It returns the state's settings and its
// estimated size.
func (f *FSM) discardState() (settings ledger.Config, bytes int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	settings, bytes = f.state.Config(), f.state.Stats().MemoryBytes
	f.state = nil
	f.restore = activeRestore{}
	f.stateLoaded = make(chan struct{})
	f.discardViews(ErrStateReplaced)
	return settings, bytes
}

// installState makes the state from a snapshot the current one.
func (f *FSM) installState(h SnapshotHeader, state *ledger.State) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.state = state
	f.stateCtx, f.discardViews = context.WithCancelCause(context.Background())
	close(f.stateLoaded)
	f.metaRecord = h.MetaRecord
	f.index = h.Index
	f.term = h.Term
	f.terms = h.Terms
	if len(f.terms) == 0 && h.Index > 0 {
		f.terms = LogTerms{{h.Term, h.Index, h.Index}} // Snapshots before format 4 contain no terms.
	}
	f.syncActiveShards()
	f.closedForRestore.Store(false)
	if f.cfg.Events != nil {
		f.cfg.Events.Install(h.Index+1, h.Erasures)
	}
}

// fsmSnapshot is a frozen state that Raft writes to disk on a separate goroutine, while entries continue to be
// applied.
type fsmSnapshot struct {
	metrics      *Metrics
	view         atomic.Pointer[ledger.View] // It is nil once Persist has taken it, or stateCtx has ended.
	stateCtx     context.Context
	stopWatching func() bool // Stops waiting for the end of stateCtx.
	header       SnapshotHeader
	syncEvents   func()
}

// Persist implements raft.FSMSnapshot. It returns ErrStateReplaced if a newer snapshot is installed meanwhile.
func (s *fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	start := time.Now()
	view := s.view.Swap(nil)
	if view == nil {
		return errors.Join(ErrStateReplaced, sink.Cancel())
	}
	if _, err := WriteSnapshot(contextWriter{s.stateCtx, sink}, s.header, view); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if s.syncEvents != nil {
		s.syncEvents()
	}
	if err := sink.Close(); err != nil {
		return fmt.Errorf("close snapshot: %w", err)
	}
	s.metrics.snapshotSeconds.Observe(time.Since(start).Seconds())
	return nil
}

// Release implements raft.FSMSnapshot.
func (s *fsmSnapshot) Release() {
	s.stopWatching()
	s.view.Store(nil)
}

// contextWriter is a writer that fails once its context has ended.
type contextWriter struct {
	ctx context.Context
	w   io.Writer
}

// Write implements io.Writer.
func (c contextWriter) Write(b []byte) (int, error) {
	if err := context.Cause(c.ctx); err != nil {
		return 0, err
	}
	return c.w.Write(b)
}
