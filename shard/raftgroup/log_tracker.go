package raftgroup

import (
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"stockade/raftfsm"
	"stockade/shard/storage/snapshots"
	"stockade/shard/storage/wal"
)

// logTracker reports which of a replica's log entries are committed, applied or durable. The write-ahead log and
// the RPC filter use it, even while Raft is still starting.
type logTracker struct {
	self                 raft.ServerID
	commitIndexAtStartup uint64                    // See inferCommitIndexFromLog.
	fatal                func(error)               // Stops the node.
	appliedTerms         func() raftfsm.LogTerms   // Returns the terms of the applied entries. Set before Raft starts.
	raft                 atomic.Pointer[raft.Raft] // nil until Raft has started.
	logStore             *wal.Log
	snapshots            *snapshots.Store
}

func newLogTracker(self raft.ServerID, log *wal.Log, s *snapshots.Store, fatal func(error)) (*logTracker, error) {
	proven, err := inferCommitIndexFromLog(log)
	return &logTracker{self: self, commitIndexAtStartup: proven, fatal: fatal, logStore: log, snapshots: s}, err
}

// positionOnDisk returns the stored current term, and the last index in the log or the latest snapshot.
func (t *logTracker) positionOnDisk() ackPosition {
	term, _ := t.logStore.Votes().GetUint64([]byte(wal.KeyCurrentTerm)) // An error means that no term is stored.
	last, _ := t.logStore.LastIndex()                                   // LastIndex cannot fail.
	return ackPosition{term, max(last, t.snapshots.LastEntry().Index)}
}

// currentTerm returns Raft's current term, or 0 before Raft has started.
func (t *logTracker) currentTerm() uint64 {
	if r := t.raft.Load(); r != nil {
		return r.CurrentTerm()
	}
	return 0
}

// appliedIndex returns the index of the last applied entry, or 0 before Raft has started.
func (t *logTracker) appliedIndex() uint64 {
	if r := t.raft.Load(); r != nil {
		return r.AppliedIndex()
	}
	return 0
}

// leaderProgress returns the state of the log. It returns false unless this replica is the leader.
func (t *logTracker) leaderProgress() (logProgress, bool) {
	r := t.raft.Load()
	if r == nil || r.State() != raft.Leader {
		return logProgress{}, false
	}
	// The commit index is read first, so that it cannot exceed the last index.
	return logProgress{commitIndex: r.CommitIndex(), lastIndex: r.LastIndex()}, true
}

// firstIndex returns the index of the first entry in the log, or 0 if the log is empty.
func (t *logTracker) firstIndex() uint64 {
	index, _ := t.logStore.FirstIndex() // FirstIndex cannot fail.
	return index
}

// containsEntry reports whether the committed entry with this index and term is applied or in the local log.
func (t *logTracker) containsEntry(index, term uint64) bool {
	if t.appliedIndex() >= index {
		return true
	}
	var l raft.Log
	return t.logStore.GetLog(index, &l) == nil && l.Term == term
}

// endsBefore reports whether the local log is less up to date than one whose last entry has this index and term.
func (t *logTracker) endsBefore(index, term uint64) bool {
	last := t.snapshots.LastEntry()
	lastInLog, _ := t.logStore.LastIndex() // LastIndex cannot fail.
	var l raft.Log
	if lastInLog > last.Index && t.logStore.GetLog(lastInLog, &l) == nil {
		last = snapshots.LastEntry{Index: l.Index, Term: l.Term}
	}
	return last.Term < term || last.Term == term && last.Index < index
}

// extendEntries appends the log entries that follow the given ones, up to maxExtendedEntries and maxExtendedBytes.
func (t *logTracker) extendEntries(entries []*raft.Log) []*raft.Log {
	r := t.raft.Load()
	if r == nil {
		return entries
	}
	bytes := dataSize(entries)
	last := min(r.LastIndex(), entries[0].Index+maxExtendedEntries-1)
	for index := entries[len(entries)-1].Index + 1; index <= last && bytes < maxExtendedBytes; index++ {
		next := new(raft.Log)
		if t.logStore.GetLog(index, next) != nil {
			break
		}
		entries = append(entries, next)
		bytes += len(next.Data)
	}
	return entries
}

// hasCaughtUp reports whether the replica has committed all entries up to commit, which is the commit index of the
// leader of term. The entry at commit must itself be from that term.
func (t *logTracker) hasCaughtUp(term, commit uint64) bool {
	r := t.raft.Load()
	if commit == 0 || term != r.CurrentTerm() || r.CommitIndex() < commit {
		return false
	}
	if t.snapshots.LastEntry() == (snapshots.LastEntry{Index: commit, Term: term}) {
		return true // The entry is the last one of the latest snapshot.
	}
	var l raft.Log
	return t.logStore.GetLog(commit, &l) == nil && l.Term == term
}

// waitSynced waits until all log entries are on disk.
func (t *logTracker) waitSynced() error { return t.logStore.Sync() }

// waitVoteSynced waits until the term and the vote are on disk.
func (t *logTracker) waitVoteSynced() { t.logStore.Votes().Sync() }

// snapshotAndCommitIndexes returns the last index of the latest snapshot, and the highest index that is known to be
// committed. The write-ahead log uses them to detect a deletion of committed entries.
func (t *logTracker) snapshotAndCommitIndexes() (snapshot, commit uint64) {
	commit = t.commitIndexAtStartup
	if r := t.raft.Load(); r != nil {
		commit = max(commit, r.CommitIndex(), r.AppliedIndex())
	}
	return t.snapshots.LastEntry().Index, commit
}

// failIfEntryConflicts stops the node and returns true if the leader's entry at index has a different term than the
// entry that was committed here. Raft would truncate the log or install a snapshot, and destroy entries that exist
// only on this node.
func (t *logTracker) failIfEntryConflicts(index, term uint64) bool {
	var l raft.Log
	switch {
	case index == 0 || index > max(t.commitIndexAtStartup, t.snapshots.LastEntry().Index):
		return false
	case t.logStore.GetLog(index, &l) != nil:
		l.Term = t.appliedTerms().TermAt(index) // The entry has been compacted.
	}
	if l.Term == 0 || l.Term == term {
		return false
	}
	t.fatal(t.logStore.DivergenceError(index))
	return true
}

// failIfTermsDiverge stops the node and returns true if the terms in a received snapshot conflict with the terms of
// the entries that were committed here.
func (t *logTracker) failIfTermsDiverge(theirs raftfsm.LogTerms) bool {
	ours := t.appliedTerms()
	for index := t.commitIndexAtStartup; index > t.snapshots.LastEntry().Index; index-- {
		var l raft.Log
		if t.logStore.GetLog(index, &l) == nil && l.Type == raft.LogCommand { // The state machine sees only commands.
			ours = append(ours, raftfsm.TermSpan{Term: l.Term, First: index, Last: index})
			break
		}
	}
	index := ours.DivergesAt(theirs)
	if index == 0 {
		return false
	}
	t.fatal(t.logStore.DivergenceError(index))
	return true
}

// inferCommitIndexFromLog returns an index that the log itself proves to be committed, or 0 if there is none. It is
// needed because, after a restart, Raft knows no commit index until a leader sends one.
//
// A leader proposes a batch of commands only after its previous batch and the barrier of its term are committed.
// The last batch in the log therefore proves that the previous batch and all entries of older terms are committed.
func inferCommitIndexFromLog(store *wal.Log) (uint64, error) {
	first, _ := store.FirstIndex() // Neither call can fail.
	index, _ := store.LastIndex()
	newestTerm := uint64(0) // The term of the last batch of commands.
	for ; index > 0 && index >= first; index-- {
		var l raft.Log
		if err := store.GetLog(index, &l); err != nil {
			return 0, err
		}
		commands := l.Type == raft.LogCommand && raftfsm.EntryKind(l.Data) == "commands"
		switch {
		case newestTerm > 0 && (commands || l.Term < newestTerm):
			return index, nil
		case commands:
			newestTerm = l.Term
		}
	}
	return 0, nil
}

// canDeferSync reports whether Raft may continue before the given entries are on this node's disk.
//
// A leader may do so. Raft counts the leader toward the quorum immediately, but transport.AppendEntries holds back
// the followers' acknowledgments until the leader's fsync is done, so nothing commits without that fsync. This does
// not work if the leader is the only voter, or if an entry changes the set of voters. Raft's main loop calls
// canDeferSync, so the Raft state cannot change during the call.
func (t *logTracker) canDeferSync(entries []*raft.Log) bool {
	r := t.raft.Load()
	if r == nil || r.State() != raft.Leader {
		return false
	}
	for _, e := range entries {
		if e.Type == raft.LogConfiguration {
			return false
		}
	}
	return slices.ContainsFunc(r.GetConfiguration().Configuration().Servers, func(s raft.Server) bool {
		return s.Suffrage == raft.Voter && s.ID != t.self
	})
}
