package raftgroup

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"stockade/raftfsm"
)

// A gate stands between a group's transport and Raft, and sees each request of the
// other replicas first. It makes up for what hashicorp/raft v1.8.0 does with some of
// them:
//
//   - A follower takes entries of its own for committed that the request does not show. See
//     limitCommitIndex.
//   - It does not know the terms of entries that are in a snapshot. See skipApplied.
//   - It installs each snapshot it is sent, also when it has all that is in it and more. See
//     needless.
//   - A replica that is being rebuilt is asked for votes like any other. See rebuild.go.
//   - A leader may have entries that are not on its disk yet. When it no longer leads, it must
//     not tell the next leader that it has them. See Settle.
//   - An entry of an unknown type, or a configuration that can't be read, ends the process. See
//     checkEntries.
//
// The remedies are at the receiver, so they hold whatever the sender is.
type rpcFilter struct {
	out       chan raft.RPC
	votes     *voteFilter
	state     logState
	coldStart coldStart
	peerAcks  peerAcks
	log       *slog.Logger

	// committed is the last entry that any leader called committed. Raft's own commit index ends with
	// the entries that are here, and so does not tell that a replica lags.
	committed atomic.Uint64
}

func newRPCFilter(state logState, log *slog.Logger) *rpcFilter {
	return &rpcFilter{out: make(chan raft.RPC), state: state, log: log}
}

var errDivergedLog = errors.New("this replica has committed conflicting entries and is shutting down")

// logState is what a gate must know of the entries that its replica has; see history.
type logState interface {
	currentTerm() uint64
	appliedIndex() uint64
	firstIndex() uint64
	containsEntry(index, term uint64) bool
	failIfEntryConflicts(index, term uint64) bool
	failIfTermsDiverge(raftfsm.Terms) bool
	waitSynced() error
}

// Check implements raftnet.Gate.
func (f *rpcFilter) Check(rpc *raft.RPC) bool {
	if f.votes.intercept(rpc) {
		return false
	}
	switch req := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		if err := checkEntries(req.Entries); err != nil {
			f.log.Warn("rejected log entries from another replica", "leader", string(req.ID), "error", err)
			rpc.Respond(new(raft.AppendEntriesResponse), err)
			return false
		}
		if req.Term >= f.state.currentTerm() && f.state.failIfEntryConflicts(req.PrevLogEntry, req.PrevLogTerm) {
			rpc.Respond(new(raft.AppendEntriesResponse), errDivergedLog)
			return false
		}
		f.coldStart.recordLeaderContact()
		f.peerAcks.record(raft.ServerID(req.ID), ackPosition{req.Term, req.LeaderCommitIndex})
		f.observeCommit(req.LeaderCommitIndex)
		limitCommitIndex(req)
		f.skipApplied(req)
	case *raft.InstallSnapshotRequest:
		if req.Term >= f.state.currentTerm() && f.state.failIfEntryConflicts(req.LastLogIndex, req.LastLogTerm) {
			rpc.Respond(nil, errDivergedLog)
			return false
		}
		f.observeCommit(req.LastLogIndex)
		if f.isRedundantSnapshot(req) {
			if err := f.state.waitSynced(); err != nil { // it may be in the log only
				rpc.Respond(nil, err)
				return false
			}
			go discardSnapshotAndAck(*rpc, req.Term) // ends with the transport
			return false
		}
		var snapshot raftfsm.SnapshotHeader // if it can't be read, Raft says so
		snapshot, rpc.Reader, _ = raftfsm.PeekSnapshot(rpc.Reader)
		if f.state.failIfTermsDiverge(snapshot.Terms) {
			rpc.Respond(nil, errDivergedLog)
			return false
		}
	}
	return true
}

// observeCommit notes that a leader calls an entry committed.
func (f *rpcFilter) observeCommit(committed uint64) {
	for known := f.committed.Load(); committed > known && !f.committed.CompareAndSwap(known, committed); {
		known = f.committed.Load()
	}
}

// Settle implements raftnet.Gate: what Raft says it has is on the disk before others hear of it. It
// is called after Raft has answered, because a leader may append until the very request that ends
// its term.
func (f *rpcFilter) Settle() error { return f.state.waitSynced() }

// checkEntries returns an error for entries that no leader sends. Raft panics on them.
func checkEntries(entries []*raft.Log) error {
	for _, l := range entries {
		switch {
		case l.Type > raft.LogConfiguration || l.Type == raft.LogAddPeerDeprecated || l.Type == raft.LogRemovePeerDeprecated:
			return fmt.Errorf("entry %d has type %d, which no version of Stockade writes", l.Index, l.Type)
		case l.Type == raft.LogConfiguration && !isConfiguration(l.Data):
			return fmt.Errorf("entry %d is not a valid Raft configuration", l.Index)
		}
	}
	return nil
}

// isConfiguration reports whether Raft can read a configuration: it panics on others.
func isConfiguration(data []byte) (ok bool) {
	defer func() { ok = recover() == nil }()
	raft.DecodeConfiguration(data)
	return
}

// limitCommitIndex lowers the leader's commit index to the last entry that the request shows this
// replica to share with the leader. Raft's follower commits all entries that it has up to that
// index. Those behind the request's last one may be its own, from when it led in an older term,
// and nobody else's. The Raft paper stops at the last new entry (figure 2, AppendEntries, step 5).
// The next request tells the rest.
func limitCommitIndex(req *raft.AppendEntriesRequest) {
	req.LeaderCommitIndex = min(req.LeaderCommitIndex, req.PrevLogEntry+uint64(len(req.Entries)))
}

// skipApplied takes applied entries out of a request that begins before this replica's log. Raft
// would look in the log for the entry before those of the request and, when a snapshot has it,
// refuse the request. That happens when a request is repeated because its answer was lost, or
// when it replaces entries that were never committed, and the replica would be sent one snapshot
// after the other. Applied entries need no check: every leader of this term or a later one has
// them. Raft itself refuses requests of an older term.
func (f *rpcFilter) skipApplied(req *raft.AppendEntriesRequest) {
	applied, first := f.state.appliedIndex(), f.state.firstIndex()
	if req.PrevLogEntry == 0 || req.PrevLogEntry > applied || first > 0 && req.PrevLogEntry >= first {
		return
	}
	req.PrevLogEntry, req.PrevLogTerm = 0, 0 // before the first entry of all
	req.Entries = slices.DeleteFunc(req.Entries, func(l *raft.Log) bool { return l.Index <= applied })
}

// isRedundantSnapshot reports whether this replica has all that is in a snapshot. Such a one may have been sent
// long ago: it arrives when a partition heals or a stopped process goes on. Raft would set the
// state back to it and empty the log, acknowledged entries included. The Raft paper keeps what
// follows the snapshot's last entry, and agrees (figure 13, step 6).
func (f *rpcFilter) isRedundantSnapshot(req *raft.InstallSnapshotRequest) bool {
	if req.Term < f.state.currentTerm() || !f.state.containsEntry(req.LastLogIndex, req.LastLogTerm) {
		return false // Raft itself refuses requests of an older term
	}
	f.log.Info("skipping snapshot because this replica already has its entries", "index", req.LastLogIndex, "leader", string(req.ID))
	return true
}

// discardSnapshotAndAck reads a snapshot to its end, and agrees to it.
func discardSnapshotAndAck(rpc raft.RPC, term uint64) {
	_, err := io.Copy(io.Discard, rpc.Reader)
	rpc.Respond(&raft.InstallSnapshotResponse{Term: term, Success: err == nil}, err)
}
