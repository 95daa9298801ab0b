package wal

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"sync"
	"time"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"stockade/internal/platform"
)

const (
	votesFile = "votes.db"
	walIDLen  = 16

	// boltLockTimeout limits the wait for bolt's file lock. That lock should always be free, because the data
	// directory is locked.
	boltLockTimeout = time.Second

	// voteHeaderLen is the size of the fixed part of an encoded vote. Its fields and their sizes in bytes are:
	// checksum 4, current term 8, term of the last vote 8, withheld 1. The candidate follows.
	voteHeaderLen = 21
)

// walIDKey is the bolt key of the WAL's random ID, which ties the segments to the votes file.
const walIDKey = "journal"

// errNotFound is returned for a missing value. Raft recognizes it by its text, so the text must not change.
var errNotFound = errors.New("not found")

// These are the keys that Raft uses in its StableStore.
const (
	keyCurrentTerm = "CurrentTerm"
	keyVotedTerm   = "LastVoteTerm"
	keyVotedFor    = "LastVoteCand"
)

// voteStore is the bolt file that holds the votes of all replicas.
//
// The first write after a start replaces the file with a fresh copy. Opening an existing bolt file for writing
// would read all its pages, and crash the process if any is damaged. Nothing is written before that, because a node
// that fails to start must not modify any file.
type voteStore struct {
	dir             string
	walID           []byte
	valuesAtStartup map[string][]byte // the values that were read at startup, by key
	mu              sync.Mutex        // serializes writes, so that the write timeout measures only the disk
	db              *raftboltdb.BoltStore
}

func (s *voteStore) set(key, value []byte) (err error) {
	if s.db == nil {
		if err := replaceVotesFile(s.dir, s.valuesAtStartup); err != nil {
			return err
		}
		s.db, err = openBolt(s.dir, votesFile, bbolt.Options{})
		if err != nil {
			return err
		}
	}
	return s.db.Set(key, value)
}

// replaceVotesFile atomically creates or replaces the votes file in dir.
func replaceVotesFile(dir string, values map[string][]byte) error {
	const tmp = votesFile + ".tmp"
	if err := os.RemoveAll(filepath.Join(dir, tmp)); err != nil {
		return err
	}
	db, err := openBolt(dir, tmp, bbolt.Options{NoSync: true})
	if err != nil {
		return err
	}
	for key, value := range values {
		err = errors.Join(err, db.Set([]byte(key), value))
	}
	if err := errors.Join(err, db.Sync(), db.Close()); err != nil {
		return err
	}
	if err := os.Rename(filepath.Join(dir, tmp), filepath.Join(dir, votesFile)); err != nil {
		return err
	}
	return platform.SyncDir(dir)
}

func (s *voteStore) close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.db == nil {
		return nil
	}
	return callAndRecover(s.db.Close)
}

// Votes stores a replica's term and vote, and implements raft.StableStore. Raft sets a vote in two steps, but Votes
// writes it as one value. With two writes, a crash between them could let a replica vote twice in one term
// (hashicorp/raft issue 661). A failed write stops the node, as it does for a Log.
type Votes struct {
	wal     *WAL
	boltKey string

	mu              sync.Mutex
	vote            vote
	pendingVoteTerm uint64 // set by the first step of a vote, and written by the second
}

// vote is the persistent election state of a replica.
type vote struct {
	term, votedTerm uint64
	votedFor        []byte
	withheld        bool
}

func (v vote) encode() []byte {
	b := make([]byte, checksumLen, voteHeaderLen+len(v.votedFor))
	b = binary.LittleEndian.AppendUint64(b, v.term)
	b = binary.LittleEndian.AppendUint64(b, v.votedTerm)
	withheld := byte(0)
	if v.withheld {
		withheld = 1
	}
	b = append(append(b, withheld), v.votedFor...)
	binary.LittleEndian.PutUint32(b, crc32.Checksum(b[checksumLen:], castagnoli))
	return b
}

func decodeVote(b []byte) (v vote, err error) {
	if len(b) < voteHeaderLen || binary.LittleEndian.Uint32(b) != crc32.Checksum(b[checksumLen:], castagnoli) {
		return v, errors.New("checksum mismatch")
	}
	return vote{
		term: binary.LittleEndian.Uint64(b[4:]), votedTerm: binary.LittleEndian.Uint64(b[12:]),
		withheld: b[20] == 1, votedFor: bytes.Clone(b[voteHeaderLen:]),
	}, nil
}

func voteKey(shard int) string { return fmt.Sprintf("vote-%04d", shard) }

func openBolt(dir, name string, opts bbolt.Options) (*raftboltdb.BoltStore, error) {
	opts.Timeout = boltLockTimeout
	opts.NoFreelistSync = true
	opts.FreelistType = bbolt.FreelistMapType
	return raftboltdb.New(raftboltdb.Options{Path: filepath.Join(dir, name), NoSync: opts.NoSync, BoltOptions: &opts})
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
	path := filepath.Join(wal.cfg.Dir, votesFile)
	err := callAndRecover(func() error {
		db, err := openBolt(wal.cfg.Dir, votesFile, bbolt.Options{ReadOnly: true})
		if err != nil {
			return err
		}
		defer func() { _ = db.Close() }() // opened for reading
		wal.votes.walID, err = db.Get([]byte(walIDKey))
		if err != nil {
			return fmt.Errorf("write-ahead log ID: %w", err)
		}
		wal.votes.valuesAtStartup = map[string][]byte{walIDKey: wal.votes.walID}
		for shard, l := range wal.logs {
			l.votes = &Votes{wal: wal, boltKey: voteKey(shard)}
			value, err := db.Get([]byte(l.votes.boltKey))
			if err == nil {
				l.votes.vote, err = decodeVote(value)
				wal.votes.valuesAtStartup[l.votes.boltKey] = value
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

// Votes returns the store for the term and vote of the log's replica.
func (l *Log) Votes() *Votes { return l.votes }

// persist durably writes the vote to, and makes it the current one. The caller must hold v.mu.
func (v *Votes) persist(to vote) {
	err := func() error {
		s := &v.wal.votes
		s.mu.Lock()
		defer s.mu.Unlock()
		defer v.wal.beginWrite(&v.wal.voteWrite)()
		return callAndRecover(func() error { return s.set([]byte(v.boltKey), to.encode()) })
	}()
	if err != nil {
		v.wal.FailAndExitGoroutine(fmt.Errorf("cannot write a Raft vote to %s: %w. %s", v.wal.cfg.Dir, err, failedWriteAdvice))
	}
	if first := v.wal.Failure(); first != nil {
		v.wal.FailAndExitGoroutine(first)
	}
	v.vote = to
}

// Set implements raft.StableStore.
func (v *Votes) Set(key, value []byte) error {
	if string(key) != keyVotedFor {
		return fmt.Errorf("unknown key %q", key)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	to := v.vote
	to.votedTerm = v.pendingVoteTerm
	to.votedFor = bytes.Clone(value)
	v.persist(to)
	return nil
}

// SetUint64 implements raft.StableStore.
func (v *Votes) SetUint64(key []byte, value uint64) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch string(key) {
	case keyVotedTerm:
		v.pendingVoteTerm = value // Raft sets the candidate next
	case keyCurrentTerm:
		to := v.vote
		to.term = value
		v.persist(to)
	default:
		return fmt.Errorf("unknown key %q", key)
	}
	return nil
}

// Get implements raft.StableStore.
func (v *Votes) Get(key []byte) ([]byte, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if string(key) != keyVotedFor || len(v.vote.votedFor) == 0 {
		return nil, errNotFound
	}
	return bytes.Clone(v.vote.votedFor), nil
}

// GetUint64 implements raft.StableStore.
func (v *Votes) GetUint64(key []byte) (value uint64, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch string(key) {
	case keyVotedTerm:
		value = v.vote.votedTerm
	case keyCurrentTerm:
		value = v.vote.term
	}
	if value == 0 {
		return 0, errNotFound
	}
	return value, nil
}

// Withheld reports whether the replica must not vote, because it has lost its record of past votes and is being
// rebuilt from the other replicas.
func (v *Votes) Withheld() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.vote.withheld
}

// SetWithheld durably sets the value that Withheld returns.
func (v *Votes) SetWithheld(withheld bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	to := v.vote
	to.withheld = withheld
	v.persist(to)
}
