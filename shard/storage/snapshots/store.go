// Package snapshots keeps the snapshots of a replica on disk, and its log consistent with
// them.
//
// They are the files that hashicorp/raft makes, and this package adds what Raft leaves out: a snapshot
// that can't be written ends the node, as a log entry does; a power failure leaves the old
// ones or the new one; and damage is found before Raft starts. Raft would pass a damaged
// snapshot over and take an older one, and the replica would come back without entries that
// it once acknowledged.
package snapshots

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"stockade/internal/atomicfile"
	"stockade/internal/platform"
	"stockade/shard/storage/wal"
)

const (
	// retainedSnapshots keeps the snapshot before the newest for repairs by hand.
	retainedSnapshots = 2

	// These names are Raft's.
	snapshotsDir = "snapshots"
	metaFile     = "meta.json"
	tmpSuffix    = ".tmp"
)

// StateFile is the file of a snapshot that has the state; this name is Raft's too.
const StateFile = "state.bin"

// Config is what a Store is made from.
type Config struct {
	Dir string        // of the replica
	Log raft.LogStore // of the replica; Open may cut it
	// Fatal ends the node. It returns.
	Fatal func(error)
	// Written is told the size of each snapshot that is durable, own or received.
	Written func(bytes int64)
	Logger  *slog.Logger
}

// Store is a raft.SnapshotStore. Its own methods may be called from any goroutine.
type Store struct {
	*raft.FileSnapshotStore
	cfg         Config
	newest      atomic.Pointer[Last]
	lastCreated chan time.Time // when the last snapshot got its name; empty while one gets it
}

// Last is the last log entry in a snapshot. The zero value: there is no snapshot.
type Last struct{ Index, Term uint64 }

// Open opens the snapshots of a replica, and drops what its log has beside them. An error says
// what is damaged; then nothing was changed.
func Open(cfg Config) (*Store, error) {
	s := &Store{cfg: cfg, lastCreated: make(chan time.Time, 1)}
	s.lastCreated <- time.Time{}
	if err := atomicfile.MakeDir(s.path()); err != nil {
		return nil, fmt.Errorf("create replica directory: %w", err)
	}
	var err error
	// What it logs, it returns as well.
	if s.FileSnapshotStore, err = raft.NewFileSnapshotStoreWithLogger(cfg.Dir, retainedSnapshots, hclog.NewNullLogger()); err != nil {
		return nil, fmt.Errorf("open snapshots: %w", err)
	}
	last, leftovers, err := s.verify()
	if err != nil {
		return nil, err
	}
	s.newest.Store(&last)
	// The log is cut by the newest snapshot, whose name may not be durable yet.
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
	return s, nil
}

// path is the directory of all snapshots, or of the one with a name.
func (s *Store) path(snapshot ...string) string {
	return filepath.Join(append([]string{s.cfg.Dir, snapshotsDir}, snapshot...)...)
}

// Last is the last entry in the newest snapshot.
func (s *Store) Last() Last { return *s.newest.Load() }

// Damaged is the error for snapshots that can't be used.
func (s *Store) Damaged(err error) error { return s.damageErrorAt(s.path(), err) }

func (s *Store) damageErrorAt(path string, err error) error { return Damage(s.cfg.Dir, path, err) }

// Damage is the error for a snapshot of a replica, or one of its files, that can't be read.
func Damage(replicaDir, path string, err error) error {
	if wal.Unread(err) {
		return err
	}
	return &wal.DamageError{Path: path, Offset: -1, What: "cannot read the snapshot: " + err.Error(), Repair: wal.RepairReplica(replicaDir)}
}

// Create implements raft.SnapshotStore.
func (s *Store) Create(version raft.SnapshotVersion, index, term uint64, c raft.Configuration, cIndex uint64, t raft.Transport) (raft.SnapshotSink, error) {
	// Raft tells snapshots of the same entry apart by the millisecond in their names.
	time.Sleep(time.Until((<-s.lastCreated).Add(time.Millisecond)))
	k, err := s.FileSnapshotStore.Create(version, index, term, c, cIndex, t)
	s.lastCreated <- time.Now()
	if err != nil {
		return nil, s.fail(err)
	}
	// Raft syncs the files, but not their names in the new directory.
	if err := platform.SyncDir(s.path(k.ID() + tmpSuffix)); err != nil {
		return nil, s.fail(errors.Join(err, k.Cancel()))
	}
	return &sink{SnapshotSink: k, store: s, last: Last{index, term}}, nil
}

// fail ends the node for a snapshot that could not be written.
func (s *Store) fail(err error) error {
	err = fmt.Errorf("cannot write a snapshot to %s: %w. The node is exiting. Check the disk and its free space, then restart the node", s.cfg.Dir, err)
	s.cfg.Fatal(err)
	return err
}

// recordWritten notes a durable snapshot. One that the leader sent may be older than one that was
// written here meanwhile.
func (s *Store) recordWritten(last Last, size int64) {
	for old := s.newest.Load(); last.Index > old.Index && !s.newest.CompareAndSwap(old, &last); {
		old = s.newest.Load()
	}
	s.cfg.Logger.Debug("snapshot written", "index", last.Index, "term", last.Term, "bytes", size)
	s.cfg.Written(size)
	s.exitOnLogConflict(last)
}

// sink is a snapshot that is being written.
type sink struct {
	raft.SnapshotSink
	store *Store
	last  Last
	size  int64
}

// Write implements io.Writer.
func (k *sink) Write(b []byte) (int, error) {
	n, err := k.SnapshotSink.Write(b)
	k.size += int64(n)
	if err != nil {
		return n, k.store.fail(err)
	}
	return n, nil
}

// Close implements io.Closer. When it returns nil the snapshot is durable.
func (k *sink) Close() error {
	err := k.SnapshotSink.Close()
	if err == nil {
		err = writeMetaChecksum(k.store.path(k.ID()))
	}
	if err != nil {
		return k.store.fail(err)
	}
	k.store.recordWritten(k.last, k.size)
	return nil
}
