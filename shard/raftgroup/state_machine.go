package raftgroup

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"stockade/internal/sleep"
	"stockade/raftfsm"
	"stockade/raftfsm/format"
	"stockade/shard/storage/snapshots"
)

const (
	// snapshotPauseFactor is how much longer a local snapshot pauses than it works. It leaves three quarters of a core
	// and of the disk's time to sales.
	snapshotPauseFactor = 3
	// maxSnapshotPause limits one pause. On a busy node, most of the measured work is waiting for a core. A snapshot
	// must still end soon, because the node keeps two versions of all data that changes meanwhile.
	maxSnapshotPause = 25 * time.Millisecond
)

// SnapshotTurn lets the replicas of a node write their snapshots one at a time.
type SnapshotTurn chan struct{}

// NewSnapshotTurn returns a SnapshotTurn that no replica has taken.
func NewSnapshotTurn() SnapshotTurn { return make(SnapshotTurn, 1) }

func (t SnapshotTurn) isTaken() bool { return len(t) > 0 }

// stateMachine is the raft.FSM of a group. It adds the group's part to the taking and loading of snapshots.
type stateMachine struct {
	*raftfsm.FSM
	group *Group
}

// Restore implements raft.FSM. On an error it fails the WAL, which stops the node. Raft would only log the error and
// fall back to an older snapshot.
func (m stateMachine) Restore(content io.ReadCloser) error {
	g := m.group
	err := m.FSM.Restore(io.NopCloser(newProgressReader(content, g.snapshots.NewestSize(), g.cfg.Log, "loading snapshot")))
	if err != nil && !errors.Is(err, format.ErrUnknown) {
		err = g.snapshots.DamageError(err)
	}
	if err != nil {
		g.cfg.WAL.FailAndExitGoroutine(err)
	}
	return nil
}

// Snapshot implements raft.FSM.
func (m stateMachine) Snapshot() (raft.FSMSnapshot, error) {
	frozen, err := m.FSM.Snapshot()
	if err != nil {
		return nil, err
	}
	m.group.compactor.isWriting.Store(true)
	baseIndex := max(m.group.SnapshotIndex(), m.Progress().LastRestoreIndex)
	return &localSnapshot{frozen: frozen, group: m.group, baseIndex: baseIndex}, nil
}

// localSnapshot is a snapshot of this replica's state that Raft is writing.
type localSnapshot struct {
	frozen       raft.FSMSnapshot
	group        *Group
	baseIndex    uint64 // See compactor.recordSnapshot.
	durableIndex uint64 // The snapshot's last entry, or 0 unless Persist has succeeded.
}

// Persist implements raft.FSMSnapshot. It fails if the group shuts down first.
func (s *localSnapshot) Persist(sink raft.SnapshotSink) error {
	ctx, turn := s.group.ctx, s.group.cfg.SnapshotTurn
	select {
	case turn <- struct{}{}:
		defer func() { <-turn }()
	case <-ctx.Done():
		return raft.ErrRaftShutdown
	}
	if err := s.frozen.Persist(&pacedSink{SnapshotSink: sink, ctx: ctx, resumedAt: time.Now()}); err != nil {
		return err
	}
	s.durableIndex = sink.(*snapshots.Sink).LastEntry().Index
	return nil
}

// Release implements raft.FSMSnapshot. Raft calls it after it has recorded the snapshot, so the log can be trimmed.
func (s *localSnapshot) Release() {
	s.frozen.Release()
	if s.durableIndex > 0 {
		s.group.compactor.recordSnapshot(s.durableIndex, s.baseIndex)
	}
	s.group.compactor.isWriting.Store(false)
}

// pacedSink pauses after each write, in proportion to the time that encoding and writing took. The speed of a snapshot
// therefore follows that of the machine.
type pacedSink struct {
	raft.SnapshotSink
	ctx       context.Context // Ends the snapshot.
	resumedAt time.Time
}

// Write implements io.Writer.
func (s *pacedSink) Write(b []byte) (int, error) {
	n, err := s.SnapshotSink.Write(b)
	if err != nil {
		return n, err
	}
	if !sleep.For(s.ctx, min(snapshotPauseFactor*time.Since(s.resumedAt), maxSnapshotPause)) {
		return n, raft.ErrRaftShutdown
	}
	s.resumedAt = time.Now()
	return n, nil
}
