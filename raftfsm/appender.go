package raftfsm

import "context"

// Appender appends the entries that bypass the Proposer to the log of a shard's leader.
type Appender interface {
	// Append passes an entry to Raft, and does not wait for its commit. Entries enter the log in the order of the calls.
	Append(entry []byte) PendingEntry
}

// PendingEntry waits until this node has applied an entry, and returns the state machine's response. It stops waiting
// when ctx ends or the replica stops. After an error, the outcome may be unknown. It must be called at most once.
type PendingEntry func(ctx context.Context) (response any, err error)
