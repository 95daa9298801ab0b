package snapshots

import (
	"errors"
	"os"

	"github.com/hashicorp/raft"

	"stockade/internal/platform"
)

// flushBytes is how much of a snapshot may wait in the page cache. An fsync of the log can queue behind that much data,
// which takes 8 ms on a volume of 125 MB/s.
const flushBytes = 1 << 20

// Sink is a snapshot that is being written. It stops the node if a write fails.
type Sink struct {
	raft.SnapshotSink
	store       *Store
	last        LastEntry
	size        int64
	flushedSize int64
	durable     bool
}

// LastEntry returns the last entry that the snapshot covers.
func (s *Sink) LastEntry() LastEntry { return s.last }

// Write implements io.Writer.
func (s *Sink) Write(b []byte) (int, error) {
	n, err := s.SnapshotSink.Write(b)
	s.size += int64(n)
	s.store.incompleteBytes.Add(int64(n))
	if err == nil && s.size-s.flushedSize >= flushBytes {
		err = s.flush()
	}
	if err != nil {
		return n, s.store.stopNodeAfterWriteError(err)
	}
	return n, nil
}

// flush waits until the disk has taken the content so far. It opens the file again, because Raft does not expose it.
func (s *Sink) flush() error {
	file, err := os.OpenFile(s.store.path(s.ID()+tmpSuffix, StateFile), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	s.flushedSize = s.size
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
