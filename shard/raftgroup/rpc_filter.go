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

// rpcFilter inspects each incoming Raft RPC before Raft receives it. It works around these problems of
// hashicorp/raft v1.8.0:
//   - A follower may commit its own stale entries beyond the last entry in the request. See limitCommitIndex.
//   - A follower does not know the terms of entries that are only in a snapshot. See stripAppliedEntries.
//   - A follower installs every snapshot that it receives, even if it has newer entries. See isRedundantSnapshot.
//   - A replica that is being rebuilt would vote like any other. See rebuild.go.
//   - A replica that lags may reject the only candidate that can win. See lagging_voter.go.
//   - A leader may have entries that are not on its disk yet. After losing leadership, it must not acknowledge them
//     to the next leader before they are durable. See BeforeResponse.
//   - An entry of an unknown type or an invalid configuration causes a panic. See checkEntries.
//
// The workarounds are on the receiving side, so they do not depend on the sender's version.
type rpcFilter struct {
	toRaft    chan raft.RPC
	votes     *voteFilter
	state     logState
	coldStart coldStart
	elections elections
	peerAcks  peerAcks
	log       *slog.Logger
	// beforeVote is called before Raft receives a request for a vote or a pre-vote. By default, it does nothing.
	beforeVote func(candidate *raft.RPCHeader, lastIndex, lastTerm uint64)
	// rejectsRival reports whether to reject a pre-vote that Raft has granted. By default, it returns false.
	rejectsRival func(*raft.RequestPreVoteRequest) bool

	// highestLeaderCommit is the highest commit index that any leader has sent. Raft's own commit index never
	// exceeds the local log, so it does not show that the replica lags.
	highestLeaderCommit atomic.Uint64
	// catchingUp is true if the leader's last request was a snapshot, or found the replica far behind. Such a request
	// takes long, so highestLeaderCommit is outdated when it ends. Only the next request shows how far the leader is.
	// The commit index of an idle leader stays current, and its next request comes only seconds later.
	catchingUp atomic.Bool
	// incomingSnapshotBytes is the size of the last snapshot that a leader has started to send.
	incomingSnapshotBytes atomic.Int64
}

func newRPCFilter(state logState, log *slog.Logger) *rpcFilter {
	return &rpcFilter{
		toRaft:       make(chan raft.RPC),
		state:        state,
		log:          log,
		beforeVote:   func(*raft.RPCHeader, uint64, uint64) {},
		rejectsRival: func(*raft.RequestPreVoteRequest) bool { return false },
	}
}

// maxReadyLag is how many committed entries a replica may have left to apply without counting as catching up. The
// health checks use the same limit.
const maxReadyLag = 512

var errDivergedLog = errors.New("this replica has committed conflicting entries and is shutting down")

// logState is the information about the local log that rpcFilter and transport need. logTracker implements it.
type logState interface {
	currentTerm() uint64
	appliedIndex() uint64
	firstIndex() uint64
	containsEntry(index, term uint64) bool
	failIfEntryConflicts(index, term uint64) bool
	failIfTermsDiverge(raftfsm.LogTerms) bool
	waitSynced() error
	waitVoteSynced()
	extendEntries([]*raft.Log) []*raft.Log
}

// Admit implements raftnet.RPCFilter. It reports whether to pass rpc on to Raft, and may modify the request. If it
// returns false, the filter responds to the request itself.
func (f *rpcFilter) Admit(rpc *raft.RPC) bool {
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
		if req.Term >= f.state.currentTerm() {
			f.elections.endSupport()
		}
		f.peerAcks.record(raft.ServerID(req.ID), ackPosition{req.Term, req.LeaderCommitIndex})
		f.observeCommit(req.LeaderCommitIndex)
		if req.Term >= f.state.currentTerm() && req.LeaderCommitIndex > 0 { // A heartbeat has no commit index.
			isFarBehind := f.highestLeaderCommit.Load() > f.state.appliedIndex()+maxReadyLag
			leaderIsIdle := len(req.Entries) == 0 && req.PrevLogEntry == req.LeaderCommitIndex
			f.catchingUp.Store(isFarBehind && !leaderIsIdle)
		}
		limitCommitIndex(req)
		f.stripAppliedEntries(req)
	case *raft.RequestPreVoteRequest:
		f.beforeVote(&req.RPCHeader, req.LastLogIndex, req.LastLogTerm)
	case *raft.RequestVoteRequest:
		f.beforeVote(&req.RPCHeader, req.LastLogIndex, req.LastLogTerm)
		f.elections.requestedTerm.Store(req.Term)
	case *raft.InstallSnapshotRequest:
		if req.Term >= f.state.currentTerm() && f.state.failIfEntryConflicts(req.LastLogIndex, req.LastLogTerm) {
			rpc.Respond(nil, errDivergedLog)
			return false
		}
		f.observeCommit(req.LastLogIndex)
		if f.isRedundantSnapshot(req) {
			if err := f.state.waitSynced(); err != nil { // The entries may not be on disk yet.
				rpc.Respond(nil, err)
				return false
			}
			go discardSnapshotAndAck(*rpc, req.Term) // It exits at the latest when the transport closes.
			return false
		}
		var snapshot raftfsm.SnapshotHeader // If the header is unreadable, Raft reports the error.
		snapshot, rpc.Reader, _ = raftfsm.PeekSnapshot(rpc.Reader)
		if f.state.failIfTermsDiverge(snapshot.Terms) {
			rpc.Respond(nil, errDivergedLog)
			return false
		}
		if req.Term >= f.state.currentTerm() {
			f.catchingUp.Store(true)
			f.incomingSnapshotBytes.Store(req.Size)
			rpc.Reader = newProgressReader(rpc.Reader, req.Size, f.log, "receiving snapshot from the leader")
		}
	}
	return true
}

// observeCommit raises f.highestLeaderCommit to a commit index that a leader has sent.
func (f *rpcFilter) observeCommit(committed uint64) {
	for known := f.highestLeaderCommit.Load(); committed > known && !f.highestLeaderCommit.CompareAndSwap(known, committed); {
		known = f.highestLeaderCommit.Load()
	}
}

// BeforeResponse implements raftnet.RPCFilter. It waits until the local log and term are durable, so that a response
// never acknowledges anything that is not on disk. It is called after Raft has produced the response, because a leader
// may append entries right up to the request that ends its term.
func (f *rpcFilter) BeforeResponse(request, response any) error {
	switch resp := response.(type) {
	case *raft.RequestVoteResponse:
		f.elections.requestedTerm.Store(0)
		f.state.waitVoteSynced() // See voteWriter.
		if resp.Granted {
			f.elections.recordSupport(request.(*raft.RequestVoteRequest).RPCHeader)
		}
	case *raft.RequestPreVoteResponse:
		// Admit would be too early, because the replica can become a candidate before Raft handles the request.
		req := request.(*raft.RequestPreVoteRequest)
		resp.Granted = resp.Granted && !f.rejectsRival(req)
		if resp.Granted {
			f.elections.recordSupport(req.RPCHeader)
		}
	}
	return f.state.waitSynced()
}

// CurrentTerm implements raftnet.RPCFilter.
func (f *rpcFilter) CurrentTerm() uint64 { return f.state.currentTerm() }

// checkEntries returns an error for entries that a correct leader never sends. Raft would panic on them.
func checkEntries(entries []*raft.Log) error {
	for _, l := range entries {
		switch {
		case l.Type > raft.LogConfiguration || l.Type == raft.LogAddPeerDeprecated || l.Type == raft.LogRemovePeerDeprecated:
			return fmt.Errorf("entry %d has type %d, which no version of Stockade writes", l.Index, l.Type)
		case l.Type == raft.LogConfiguration && !isValidRaftConfiguration(l.Data):
			return fmt.Errorf("entry %d is not a valid Raft configuration", l.Index)
		}
	}
	return nil
}

// isValidRaftConfiguration reports whether Raft can decode data as a configuration. The decoder panics on invalid data.
func isValidRaftConfiguration(data []byte) (ok bool) {
	defer func() { ok = recover() == nil }()
	raft.DecodeConfiguration(data)
	return
}

// limitCommitIndex lowers the commit index in req to the last entry that the request proves to match the leader's
// log. The library's follower commits all its entries up to the leader's commit index. But entries beyond the end
// of the request may be left over from a term in which this replica was the leader, and exist nowhere else. The
// Raft paper stops at the last new entry (figure 2, AppendEntries, step 5). A later request commits the rest.
func limitCommitIndex(req *raft.AppendEntriesRequest) {
	req.LeaderCommitIndex = min(req.LeaderCommitIndex, req.PrevLogEntry+uint64(len(req.Entries)))
}

// stripAppliedEntries removes already applied entries from a request that starts before the first entry of the local
// log.
//
// Raft looks up the entry that precedes the request in its log, and rejects the request if that entry is only in a
// snapshot. This happens when a request is retried after a lost response, or when it replaces uncommitted entries.
// The leader would then send snapshots endlessly. Applied entries need no consistency check, because every leader
// of the current or a later term has them. Raft itself rejects requests from older terms.
func (f *rpcFilter) stripAppliedEntries(req *raft.AppendEntriesRequest) {
	applied, first := f.state.appliedIndex(), f.state.firstIndex()
	if req.PrevLogEntry == 0 || req.PrevLogEntry > applied || first > 0 && req.PrevLogEntry >= first {
		return
	}
	req.PrevLogEntry, req.PrevLogTerm = 0, 0 // Index 0 makes Raft skip the check.
	req.Entries = slices.DeleteFunc(req.Entries, func(l *raft.Log) bool { return l.Index <= applied })
}

// isRedundantSnapshot reports whether this replica already has all entries of a snapshot. Such a snapshot may have
// been sent long ago, and arrive when a partition heals or a paused process resumes. Raft would roll the state back
// to it and clear the log, including acknowledged entries. The Raft paper instead keeps the entries after the
// snapshot and responds with success (figure 13, step 6).
func (f *rpcFilter) isRedundantSnapshot(req *raft.InstallSnapshotRequest) bool {
	if req.Term < f.state.currentTerm() || !f.state.containsEntry(req.LastLogIndex, req.LastLogTerm) {
		return false // Raft itself rejects requests from older terms.
	}
	f.log.Info("skipping snapshot because this replica already has its entries",
		"index", req.LastLogIndex, "leader", string(req.ID))
	return true
}

// discardSnapshotAndAck reads and discards a snapshot, and responds with success.
func discardSnapshotAndAck(rpc raft.RPC, term uint64) {
	_, err := io.Copy(io.Discard, rpc.Reader)
	rpc.Respond(&raft.InstallSnapshotResponse{Term: term, Success: err == nil}, err)
}
