package wal

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"time"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"stockade/internal/atomicfile"
	"stockade/internal/platform"
	"stockade/shard/storage/filewatch"
)

const (
	votesFile = "votes.db"
	walIDLen  = 16

	// walIDKey is the bolt key of the WAL's random ID, which ties the segments to the votes file.
	walIDKey = "journal"
	// stableStoreBucket is the bolt bucket in which raft-boltdb keeps the values of a raft.StableStore.
	stableStoreBucket = "conf"

	// boltLockTimeout limits the wait for bolt's file lock. That lock should always be free, because the data
	// directory is locked.
	boltLockTimeout = time.Second

	// fsyncsPerVotesUpdate is the number of fsyncs in a bolt transaction: one for the data and one for the root.
	fsyncsPerVotesUpdate = 2
	// fsyncsPerVotesReplacement is the number of fsyncs in replaceVotesFile: for the new file, its content and its name.
	fsyncsPerVotesReplacement = 3
)

// voteStore is the raft-boltdb file that holds the votes of all replicas. Replicas that vote at the same time share
// one transaction, so an election of all shards costs about as many fsyncs as an election of one.
//
// The first write after a start replaces the file with a fresh copy. Opening an existing bolt file for writing
// would read all its pages, and crash the process if any is damaged. Nothing is written before that, because a node
// that fails to start must not modify any file. The values that were read at startup count as not durable until
// then, because the previous process may have been killed before its fsync.
type voteStore struct {
	dir     string
	walID   []byte
	watcher *filewatch.Watcher

	writeTurn chan struct{} // a semaphore that admits one write at a time, and guards db
	db        *bbolt.DB     // nil until the first write

	mu             sync.Mutex        // guards the following fields, and is never held during a write
	values         map[string][]byte // the newest values by key, including those that are not durable yet
	changedIn      map[string]uint64 // the version in which each key last changed
	version        uint64            // the number of changes to values
	durableVersion uint64
}

func newVoteStore(dir string, watcher *filewatch.Watcher) *voteStore {
	return &voteStore{
		dir:       dir,
		watcher:   watcher,
		writeTurn: make(chan struct{}, 1),
		values:    make(map[string][]byte),
		changedIn: make(map[string]uint64),
	}
}

func (s *voteStore) path() string { return filepath.Join(s.dir, votesFile) }

// stage sets a value in memory. Setting the current value again causes no write.
func (s *voteStore) stage(key string, value []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if bytes.Equal(s.values[key], value) {
		return
	}
	s.version++
	s.values[key] = value
	s.changedIn[key] = s.version
}

// isDurable reports whether the newest value of a key is on disk.
func (s *voteStore) isDurable(key string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changedIn[key] <= s.durableVersion
}

// syncVote blocks until the newest value of a key is durable, or the WAL has failed.
func (wal *WAL) syncVote(key string) {
	s := wal.votes
	if s.isDurable(key) {
		return
	}
	s.writeTurn <- struct{}{}
	defer func() { <-s.writeTurn }()
	if s.isDurable(key) || wal.Failure() != nil { // The write of another replica may have included the value.
		return
	}
	if err := wal.writeStagedVotes(); err != nil {
		wal.fail(fmt.Errorf("cannot write a Raft vote to %s: %w. %s", wal.cfg.Dir, err, failedWriteAdvice))
	}
}

// writeStagedVotes makes all staged values durable. The caller must hold voteStore.writeTurn.
func (wal *WAL) writeStagedVotes() error {
	s := wal.votes
	s.mu.Lock()
	values := maps.Clone(s.values)
	version := s.version
	s.mu.Unlock()

	write, fsyncs := s.update, fsyncsPerVotesUpdate
	if s.db == nil {
		write, fsyncs = s.replaceAndOpen, fsyncsPerVotesReplacement
	}
	end := wal.beginWrite(&wal.voteWrite)
	defer end()
	began := time.Now()
	if err := callAndRecover(func() error { return write(values) }); err != nil {
		return err
	}
	wal.cfg.Files.NoteExternalSyncs(fsyncs)
	perFsync := time.Since(began) / time.Duration(fsyncs)
	for range fsyncs {
		wal.recordWrite(perFsync, perFsync)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.durableVersion = version
	return nil
}

// update writes all values in one transaction. It uses bolt directly, because raft-boltdb would need a transaction
// for each value.
func (s *voteStore) update(values map[string][]byte) error {
	put := func(tx *bbolt.Tx) error {
		bucket := tx.Bucket([]byte(stableStoreBucket))
		for key, value := range values {
			if err := bucket.Put([]byte(key), value); err != nil {
				return err
			}
		}
		return nil
	}
	return s.watcher.Update(s.path(), func() error { return s.db.Update(put) })
}

// replaceAndOpen writes all values to a fresh file, and opens that file for update.
func (s *voteStore) replaceAndOpen(values map[string][]byte) (err error) {
	if err := s.watcher.Replace(s.path(), func() error { return replaceVotesFile(s.dir, values) }); err != nil {
		return err
	}
	s.db, err = bbolt.Open(s.path(), atomicfile.FileMode, boltOptions())
	return err
}

// replaceVotesFile atomically creates or replaces the votes file in dir.
func replaceVotesFile(dir string, values map[string][]byte) error {
	tmp := filepath.Join(dir, votesFile+".tmp")
	if err := os.RemoveAll(tmp); err != nil {
		return err
	}
	options := boltOptions()
	options.NoGrowSync = true
	db, err := raftboltdb.New(raftboltdb.Options{Path: tmp, NoSync: true, BoltOptions: options})
	if err != nil {
		return err
	}
	for key, value := range values {
		err = errors.Join(err, db.Set([]byte(key), value))
	}
	if err := errors.Join(err, db.Sync(), db.Close()); err != nil {
		return err
	}
	if err := os.Rename(tmp, filepath.Join(dir, votesFile)); err != nil {
		return err
	}
	return platform.SyncDir(dir)
}

func (s *voteStore) close() error {
	s.writeTurn <- struct{}{}
	defer func() { <-s.writeTurn }()
	if s.db == nil {
		return nil
	}
	return callAndRecover(s.db.Close)
}

func voteKey(shard int) string { return fmt.Sprintf("vote-%04d", shard) }

// boltOptions returns the options for opening a votes file.
func boltOptions() *bbolt.Options {
	return &bbolt.Options{Timeout: boltLockTimeout, NoFreelistSync: true, FreelistType: bbolt.FreelistMapType}
}

// createVotesFileWithNewID creates the votes file with a new WAL ID, and returns that ID. It stores a value for every
// replica, so that a missing value can be recognized as damage.
func createVotesFileWithNewID(cfg Config) (id []byte, err error) {
	id = make([]byte, walIDLen)
	rand.Read(id) // never fails
	values := map[string][]byte{walIDKey: id}
	for shard := range cfg.Shards {
		values[voteKey(shard)] = vote{withheld: cfg.WithholdVotesIfMissing}.encode()
	}
	return id, replaceVotesFile(cfg.Dir, values)
}

// loadVotes reads the WAL's ID and the votes of all replicas.
func (wal *WAL) loadVotes() error {
	path := wal.votes.path()
	err := callAndRecover(func() error {
		if info, err := os.Stat(path); err == nil && info.Size() == 0 { // Bolt would try to initialize it.
			return errors.New("the file is empty")
		}
		options := boltOptions()
		options.ReadOnly = true
		db, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: options})
		if err != nil {
			return err
		}
		defer func() { _ = db.Close() }() // opened for reading
		wal.votes.walID, err = db.Get([]byte(walIDKey))
		if err != nil {
			return fmt.Errorf("write-ahead log ID: %w", err)
		}
		if len(wal.votes.walID) != walIDLen { // Bolt does not check the sizes of values.
			return fmt.Errorf("the write-ahead log ID has %d bytes instead of %d", len(wal.votes.walID), walIDLen)
		}
		wal.votes.stage(walIDKey, wal.votes.walID)
		for shard, l := range wal.logs {
			l.votes = &Votes{wal: wal, boltKey: voteKey(shard)}
			value, err := db.Get([]byte(l.votes.boltKey))
			if err == nil {
				l.votes.vote, err = decodeVote(value)
				wal.votes.stage(l.votes.boltKey, value)
			}
			if err != nil {
				return fmt.Errorf("vote for shard %d: %w", shard, err)
			}
		}
		return nil
	})
	if err != nil && !IsAccessError(err) {
		return wal.damageError(path, -1, "%v", err)
	}
	return err
}
