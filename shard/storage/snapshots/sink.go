package snapshots

import (
	"errors"
	"os"

	"github.com/hashicorp/raft"

	"stockade/internal/platform"
)

// Sink is a snapshot that is being written. It stops the node if a write fails.
type Sink struct {
	raft.SnapshotSink
	store   *Store
	last    LastEntry
	size    int64
	pieces  *platform.PieceWriter // writes to SnapshotSink
	durable bool
}

func (s *Store) newSink(file raft.SnapshotSink, last LastEntry) *Sink {
	sink := &Sink{SnapshotSink: file, store: s, last: last}
	sink.pieces = platform.NewPieceWriter(file, sink.writeBack)
	return sink
}

// LastEntry returns the last entry that the snapshot covers.
func (s *Sink) LastEntry() LastEntry { return s.last }

// Write implements io.Writer.
func (s *Sink) Write(b []byte) (int, error) {
	n, err := s.pieces.Write(b)
	s.size += int64(n)
	s.store.incompleteBytes.Add(int64(n))
	if err != nil {
		return n, s.store.stopNodeAfterWriteError(err)
	}
	return n, nil
}

// writeBack waits until the disk has taken the content so far. It opens the file again, because Raft does not expose it.
func (s *Sink) writeBack() error {
	file, err := os.OpenFile(s.store.path(s.ID()+tmpSuffix, StateFile), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(platform.WriteBack(file), file.Close())
}

// Cancel implements raft.SnapshotSink. Both the state machine and Raft cancel a local snapshot that fails.
func (s *Sink) Cancel() error {
	s.store.incompleteBytes.Add(-s.size)
	s.size = 0
	return s.SnapshotSink.Cancel()
}

// Close implements io.Closer. When it returns nil the snapshot is durable. Both the state machine and Raft close a
// local snapshot, and the second call does nothing.
func (s *Sink) Close() error {
	if s.durable {
		return nil
	}
	if err := s.complete(); err != nil {
		return s.store.stopNodeAfterWriteError(err)
	}
	s.durable = true
	s.store.incompleteBytes.Add(-s.size)
	s.store.recordWrittenAndCheckLog(s.last, s.size)
	return nil
}

// complete makes the snapshot durable, and deletes the snapshots that are no longer needed.
func (s *Sink) complete() error {
	s.store.completionMu.Lock()
	defer s.store.completionMu.Unlock()
	if err := s.SnapshotSink.Close(); err != nil {
		return err
	}
	if err := writeMetaChecksum(s.store.path(s.ID())); err != nil {
		return err
	}
	return s.store.watchIfNewest(s.ID(), s.last)
}
