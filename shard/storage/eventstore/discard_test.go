package eventstore

import (
	"path/filepath"
	"sync/atomic"
	"testing"

	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/events"
	"stockade/shard/storage/wal"
)

// removalTracker records whether a power failure could bring back a removed file.
type removalTracker struct {
	wal.Files
	hasUnsyncedRemoval atomic.Bool
}

func (f *removalTracker) Remove(path string) error {
	f.hasUnsyncedRemoval.Store(true)
	return f.Files.Remove(path)
}

func (f *removalTracker) SyncDir(dir string) error {
	f.hasUnsyncedRemoval.Store(false)
	return f.Files.SyncDir(dir)
}

// TestDiscardIsDurable checks that discarded events stay deleted, because they may contain erased buyer IDs.
func TestDiscardIsDurable(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		files := &removalTracker{Files: newDisk(1)}
		r := startNode(t, files, testLimits).open(filepath.Join(t.TempDir(), "events"), 1, 0)
		must(t, r.DiscardThrough(t.Context(), 20)) // The directory does not exist yet.
		r.apply(21)
		r.buffer.Reset(21)
		must(t, r.DiscardThrough(t.Context(), 20))
		r.expectHoles(events.Range{First: 1, Next: 21})
		if files.hasUnsyncedRemoval.Load() {
			t.Error("DiscardThrough returned before the removals were durable")
		}
	})
}
