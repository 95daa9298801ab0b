package raftgroup

import (
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"stockade/raftfsm"
	"stockade/shard/storage/snapshots"
	"stockade/shard/storage/wal"
)

// A history is what a replica knows of the entries that it has: which are committed, applied,
// or on the disk. The journal and the gate ask it, also while Raft is still being opened.
type logTracker struct {
	self         raft.ServerID
	provenCommit uint64                    // see findProvenCommit
	fatal        func(error)               // ends the node
	terms        func() raftfsm.Terms      // of what is applied; set before Raft is opened
	raft         atomic.Pointer[raft.Raft] // nil until it is open
	store        *wal.Log
	snapshots    *snapshots.Store
}

func newLogTracker(self raft.ServerID, log *wal.Log, s *snapshots.Store, fatal func(error)) (*logTracker, error) {
	proven, err := findProvenCommit(log)
	return &logTracker{self: self, provenCommit: proven, fatal: fatal, store: log, snapshots: s}, err
}

// positionOnDisk is the last entry that the replica has before it starts, and the term in which it had that.
func (t *logTracker) positionOnDisk() ackPosition {
	term, _ := t.store.Votes().GetUint64([]byte("CurrentTerm")) // an error: there was none yet
	last, _ := t.store.LastIndex()                              // it can't fail
	return ackPosition{term, max(last, t.snapshots.Last().Index)}
}

// currentTerm is Raft's current term.
func (t *logTracker) currentTerm() uint64 {
	if r := t.raft.Load(); r != nil {
		return r.CurrentTerm()
	}
	return 0
}

// appliedIndex is the last entry that is in the state.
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

// firstIndex is the first entry of the log; 0: it is empty.
func (t *logTracker) firstIndex() uint64 {
	index, _ := t.store.FirstIndex() // it can't fail
	return index
}

// containsEntry reports whether an entry that was committed is in the state or in the log.
func (t *logTracker) containsEntry(index, term uint64) bool {
	if t.appliedIndex() >= index {
		return true
	}
	var l raft.Log
	return t.store.GetLog(index, &l) == nil && l.Term == term
}

// hasCaughtUp reports whether the log has all up to an entry that the leader of a term calls committed.
func (t *logTracker) hasCaughtUp(term, commit uint64) bool {
	r := t.raft.Load()
	if commit == 0 || term != r.CurrentTerm() || r.CommitIndex() < commit {
		return false
	}
	if t.snapshots.Last() == (snapshots.Last{Index: commit, Term: term}) {
		return true // it came with a snapshot, and nothing was written since
	}
	var l raft.Log
	return t.store.GetLog(commit, &l) == nil && l.Term == term
}

// waitSynced returns when all entries of the log are on the disk.
func (t *logTracker) waitSynced() error { return t.store.Sync() }

// protectedIndexes gives the last entry of the newest snapshot, and the last one that is known to be
// committed.
func (t *logTracker) protectedIndexes() (snapshot, commit uint64) {
	commit = t.provenCommit
	if r := t.raft.Load(); r != nil {
		commit = max(commit, r.CommitIndex(), r.AppliedIndex())
	}
	return t.snapshots.Last().Index, commit
}

// failIfEntryConflicts reports whether the leader has another entry than one that was committed here, and ends the node then.
// Raft would look for where the two logs part, or take a snapshot, and lose what is only here.
func (t *logTracker) failIfEntryConflicts(index, term uint64) bool {
	var l raft.Log
	switch {
	case index == 0 || index > max(t.provenCommit, t.snapshots.Last().Index):
		return false
	case t.store.GetLog(index, &l) != nil:
		l.Term = t.terms().At(index) // the log begins later
	}
	if l.Term == 0 || l.Term == term {
		return false
	}
	t.fatal(t.store.Differs(index))
	return true
}

// failIfTermsDiverge reports whether the terms of a snapshot differ from those of what was committed here, and ends the node
// then.
func (t *logTracker) failIfTermsDiverge(theirs raftfsm.Terms) bool {
	ours := t.terms()
	for index := t.provenCommit; index > t.snapshots.Last().Index; index-- {
		var l raft.Log
		if t.store.GetLog(index, &l) == nil && l.Type == raft.LogCommand { // state machines get no others
			ours = append(ours, raftfsm.Span{Term: l.Term, First: index, Last: index})
			break
		}
	}
	index := ours.Parted(theirs)
	if index == 0 {
		return false
	}
	t.fatal(t.store.Differs(index))
	return true
}

// findProvenCommit is an entry that was committed by what the log has behind it; 0: there is none. After a
// restart Raft knows of no commit until a leader tells. A leader proposes commands when those before are
// committed, and not before a barrier of its term is.
func findProvenCommit(store *wal.Log) (uint64, error) {
	first, _ := store.FirstIndex() // neither can fail
	index, _ := store.LastIndex()
	newestTerm := uint64(0) // the term of the newest commands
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

// canDeferSync reports whether Raft may go on before entries are on this node's disk. A leader may:
// it counts itself among the replicas that have them, but hears of its followers only after its own
// sync (see transport.AppendEntries), so that nothing is committed without it. Not so when no
// follower votes, or when an entry changes who does. Raft's main loop calls this, so its state is
// that of this very append.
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
