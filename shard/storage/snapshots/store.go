// Package snapshots stores the snapshots of a replica on disk, and keeps the replica's log consistent with them.
//
// It wraps the file snapshot store of hashicorp/raft, and adds these guarantees:
//   - A failure to write a snapshot stops the node, as a failure to write a log entry does.
//   - A power failure leaves either the old snapshots or a complete new one.
//   - Damage is detected before Raft starts. Raft itself would skip a damaged snapshot and load an older one, and
//     the replica would come back without entries that it had acknowledged.
//   - A snapshot reaches the disk in small pieces, so that the log's fsyncs never wait for all of it.
//   - Opening a snapshot reads none of its content.
package snapshots

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"stockade/internal/atomicfile"
	"stockade/internal/platform"
	"stockade/shard/storage/filewatch"
	"stockade/shard/storage/wal"
)

const (
	// retainedSnapshots is the number of snapshots to keep. The older one is for manual repairs.
	retainedSnapshots = 2

	// These names are defined by hashicorp/raft.
	snapshotsDir = "snapshots"
	metaFile     = "meta.json"
	tmpSuffix    = ".tmp"
)

// StateFile is the name of the file that holds a snapshot's state. The name is defined by hashicorp/raft.
const StateFile = "state.bin"

// Config configures a Store.
type Config struct {
	Dir string        // the replica's directory
	Log raft.LogStore // the replica's log, which Open may empty
	// Watcher notices if the directory or the newest snapshot is removed or replaced. It may be nil.
	Watcher *filewatch.Watcher
	// Fatal stops the node. It returns to its caller.
	Fatal func(error)
	// OnWritten is called with the size of each snapshot once it is durable, whether it was taken locally or
	// received.
	OnWritten func(bytes int64)
	Logger    *slog.Logger
}

// Store implements raft.SnapshotStore. The methods that it adds are safe for concurrent use.
type Store struct {
	*raft.FileSnapshotStore
	cfg             Config
	newestLastEntry atomic.Pointer[LastEntry]
	newestSize      atomic.Int64
	incompleteBytes atomic.Int64
	corruptID       atomic.Pointer[string] // The snapshot in which a reader has found damage, until another is written.
	// lastCreationTime holds the time at which the last snapshot was created. It is empty during a creation, and so
	// also acts as a lock.
	lastCreationTime chan time.Time

	// completionMu is held while a snapshot is completed, which deletes old ones. It guards the next two fields.
	completionMu sync.Mutex
	watchedID    string    // The snapshot that Config.Watcher watches, or "" if there is none.
	watchedLast  LastEntry // The last entry of that snapshot.
}

// LastEntry identifies the last log entry that a snapshot covers. The zero value means that there is no snapshot.
type LastEntry struct{ Index, Term uint64 }

// Open verifies and opens the snapshots of a replica. It empties a log that conflicts with the newest snapshot, and
// removes incomplete snapshots. If it finds damage, it returns an error and modifies nothing.
func Open(cfg Config) (*Store, error) {
	s := &Store{cfg: cfg, lastCreationTime: make(chan time.Time, 1)}
	s.lastCreationTime <- time.Time{}
	if err := atomicfile.MakeDir(s.path()); err != nil {
		return nil, fmt.Errorf("create replica directory: %w", err)
	}
	// The file store needs no logger, because it also returns the errors that it logs.
	fileStore, err := raft.NewFileSnapshotStoreWithLogger(cfg.Dir, retainedSnapshots, hclog.NewNullLogger())
	if err != nil {
		return nil, fmt.Errorf("open snapshots: %w", err)
	}
	s.FileSnapshotStore = fileStore
	newest, leftovers, err := s.verify()
	if err != nil {
		return nil, err
	}
	last := LastEntry{newest.Index, newest.Term}
	s.newestLastEntry.Store(&last)
	s.newestSize.Store(newest.Size)
	// The log may be emptied on the strength of the newest snapshot, so that snapshot's name must be durable first.
	if err := platform.SyncDir(s.path()); err != nil {
		return nil, fmt.Errorf("fsync snapshot directory in %s: %w", cfg.Dir, err)
	}
	if err := s.reconcileLogWithSnapshot(last); err != nil {
		return nil, err
	}
	for _, path := range leftovers {
		if err := os.RemoveAll(path); err != nil {
			return nil, fmt.Errorf("remove incomplete snapshot: %w", err)
		}
	}
	// A replica whose directory is missing loses its log, so the directory must never be empty.
	if err := atomicfile.KeepDir(s.path()); err != nil {
		return nil, fmt.Errorf("write to the snapshot directory: %w", err)
	}
	if err := errors.Join(cfg.Watcher.Watch(cfg.Dir), s.watchIfNewest(newest.ID, last)); err != nil {
		return nil, fmt.Errorf("watch snapshots: %w", err)
	}
	return s, nil
}

// watchIfNewest watches a snapshot instead of the one that was watched before, if it is newer in Raft's order. Raft
// deletes a snapshot only when two newer ones exist, so it never deletes the watched one.
//
// List cannot be used here, because it silently omits a snapshot that it fails to read.
func (s *Store) watchIfNewest(id string, last LastEntry) error {
	order := cmp.Or(cmp.Compare(last.Term, s.watchedLast.Term), cmp.Compare(last.Index, s.watchedLast.Index), cmp.Compare(id, s.watchedID))
	if order <= 0 {
		return nil
	}
	err := errors.Join(
		s.cfg.Watcher.WatchContent(s.path(id, metaFile)),
		s.cfg.Watcher.WatchContent(s.path(id, StateFile)),
	)
	if err != nil {
		return err // The log is not trimmed, so it still depends on the previous snapshot.
	}
	if s.watchedID != "" {
		s.cfg.Watcher.Forget(s.path(s.watchedID))
	}
	s.watchedID, s.watchedLast = id, last
	return nil
}

// path returns the directory that holds all snapshots, or the directory of the named snapshot.
func (s *Store) path(snapshot ...string) string {
	return filepath.Join(append([]string{s.cfg.Dir, snapshotsDir}, snapshot...)...)
}

// LastEntry returns the last entry that the newest snapshot covers.
func (s *Store) LastEntry() LastEntry { return *s.newestLastEntry.Load() }

// NewestSize returns the size of the newest snapshot in bytes, or 0 if there is none.
func (s *Store) NewestSize() int64 { return s.newestSize.Load() }

// HasCorruptSnapshot reports whether a reader has found damage since the newest snapshot was written.
func (s *Store) HasCorruptSnapshot() bool { return s.corruptID.Load() != nil }

// IncompleteBytes returns the disk space of the snapshots that are being written.
func (s *Store) IncompleteBytes() int64 { return s.incompleteBytes.Load() }

// DamageError wraps err, a failure to load the store's snapshots, as NewDamageError does.
func (s *Store) DamageError(err error) error { return s.damageErrorAt(s.path(), err) }

func (s *Store) damageErrorAt(path string, err error) error {
	return NewDamageError(s.cfg.Dir, path, err)
}

// NewDamageError returns a *wal.DamageError for a snapshot or snapshot file at path that cannot be read. It returns
// err unchanged if err is only an access error (see wal.IsAccessError).
func NewDamageError(replicaDir, path string, err error) error {
	if wal.IsAccessError(err) {
		return err
	}
	return &wal.DamageError{Path: path, Offset: -1, Problem: "cannot read the snapshot: " + err.Error(), Repair: wal.ReplicaRepairAdvice(replicaDir)}
}

// Create implements raft.SnapshotStore. It returns a *Sink.
func (s *Store) Create(
	version raft.SnapshotVersion, index, term uint64, c raft.Configuration, cIndex uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	create := func() (raft.SnapshotSink, error) {
		// Raft would recreate a directory that was moved away, and moving the original back would then put it inside the new one.
		if _, err := os.Stat(s.path()); filewatch.IsMissing(err) {
			return nil, err
		}
		return s.FileSnapshotStore.Create(version, index, term, c, cIndex, t)
	}
	// Raft distinguishes snapshots of the same entry by the millisecond in their names, so wait for a new
	// millisecond.
	time.Sleep(time.Until((<-s.lastCreationTime).Add(time.Millisecond)))
	k, err := create()
	if filewatch.IsMissing(err) { // One stat can fail, and a cleanup can delete the new directory before it has a file.
		k, err = create()
	}
	s.lastCreationTime <- time.Now()
	if err != nil {
		return nil, s.stopNodeAfterWriteError(err)
	}
	// Raft fsyncs the files, but not the new directory that holds their names.
	if err := platform.SyncDir(s.path(k.ID() + tmpSuffix)); err != nil {
		return nil, s.stopNodeAfterWriteError(errors.Join(err, k.Cancel()))
	}
	return s.newSink(k, LastEntry{index, term}), nil
}

// stopNodeAfterWriteError stops the node because a snapshot could not be written, and returns the error that it
// reported.
func (s *Store) stopNodeAfterWriteError(err error) error {
	err = fmt.Errorf("cannot write a snapshot to %s: %w. The node is exiting. Check the disk and its free space, then restart the node", s.cfg.Dir, err)
	s.cfg.Fatal(err)
	return err
}

// recordWrittenAndCheckLog records that a snapshot is durable. The newest index never decreases, because a snapshot
// from the leader may be older than one that was taken locally in the meantime.
func (s *Store) recordWrittenAndCheckLog(last LastEntry, size int64) {
	for old := s.newestLastEntry.Load(); last.Index > old.Index && !s.newestLastEntry.CompareAndSwap(old, &last); {
		old = s.newestLastEntry.Load()
	}
	if s.LastEntry() == last {
		s.newestSize.Store(size)
		s.corruptID.Store(nil)
	}
	s.cfg.Logger.Debug("snapshot written", "index", last.Index, "term", last.Term, "bytes", size)
	s.cfg.OnWritten(size)
	s.exitOnLogConflict(last)
}
