package wal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"sync"
)

// voteHeaderLen is the size of the fixed part of an encoded vote. Its fields and their sizes in bytes are:
// checksum 4, current term 8, term of the last vote 8, withheld 1. The candidate follows.
const voteHeaderLen = 21

// errNotFound is returned for a missing value. Raft recognizes it by its text, so the text must not change.
var errNotFound = errors.New("not found")

// These are the keys that Raft uses in its StableStore.
const (
	KeyCurrentTerm = "CurrentTerm"
	keyVotedTerm   = "LastVoteTerm"
	keyVotedFor    = "LastVoteCand"
)

// Votes stores a replica's term and vote, and implements raft.StableStore. Raft sets a vote in two steps, but Votes
// writes it as one value. With two writes, a crash between them could let a replica vote twice in one term
// (hashicorp/raft issue 661). A failed write stops the node, as it does for a Log.
type Votes struct {
	wal     *WAL
	boltKey string

	mu              sync.Mutex // never held during a write
	vote            vote       // includes changes that are not durable yet
	pendingVoteTerm uint64     // set by the first step of a vote, and written by the second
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

// Votes returns the store for the term and vote of the log's replica.
func (l *Log) Votes() *Votes { return l.votes }

// stage changes the vote in memory. The next write of any replica's vote makes the change durable.
func (v *Votes) stage(change func(*vote)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	change(&v.vote)
	v.wal.votes.stage(v.boltKey, v.vote.encode())
}

// Sync blocks until the term and the vote are durable. It writes nothing if they already are.
func (v *Votes) Sync() {
	v.wal.syncVote(v.boltKey)
	if first := v.wal.Failure(); first != nil {
		v.wal.FailAndExitGoroutine(first)
	}
}

// Set implements raft.StableStore.
func (v *Votes) Set(key, value []byte) error {
	if string(key) != keyVotedFor {
		return fmt.Errorf("unknown key %q", key)
	}
	v.stage(func(to *vote) {
		to.votedTerm = v.pendingVoteTerm
		to.votedFor = bytes.Clone(value)
	})
	v.Sync()
	return nil
}

// SetUint64 implements raft.StableStore.
func (v *Votes) SetUint64(key []byte, value uint64) error {
	switch string(key) {
	case keyVotedTerm:
		v.mu.Lock()
		defer v.mu.Unlock()
		v.pendingVoteTerm = value // Raft sets the candidate next
	case KeyCurrentTerm:
		v.StageTerm(value)
		v.Sync()
	default:
		return fmt.Errorf("unknown key %q", key)
	}
	return nil
}

// StageTerm sets the current term without waiting for the disk. The term becomes durable with the next vote, or
// with Sync.
func (v *Votes) StageTerm(term uint64) {
	v.stage(func(to *vote) { to.term = term })
}

// SetTermAndVote durably starts a new term and votes for a candidate in that term, with one write.
func (v *Votes) SetTermAndVote(term uint64, candidate []byte) {
	v.stage(func(to *vote) {
		to.term = term
		to.votedTerm = term
		to.votedFor = bytes.Clone(candidate)
	})
	v.Sync()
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
	case KeyCurrentTerm:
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
	v.stage(func(to *vote) { to.withheld = withheld })
	v.Sync()
}
