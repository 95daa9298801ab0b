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
type history struct {
	self      raft.ServerID
	proven    uint64                    // see provenCommit
	fatal     func(error)               // ends the node
	terms     func() raftfsm.Terms      // of what is applied; set before Raft is opened
	raft      atomic.Pointer[raft.Raft] // nil until it is open
	store     *wal.Log
	snapshots *snapshots.Store
}

func newHistory(self raft.ServerID, log *wal.Log, s *snapshots.Store, fatal func(error)) (*history, error) {
	proven, err := provenCommit(log)
	return &history{self: self, proven: proven, fatal: fatal, store: log, snapshots: s}, err
}

// onDisk is the last entry that the replica has before it starts, and the term in which it had that.
func (h *history) onDisk() acknowledged {
	term, _ := h.store.Votes().GetUint64([]byte("CurrentTerm")) // an error: there was none yet
	last, _ := h.store.LastIndex()                              // it can't fail
	return acknowledged{term, max(last, h.snapshots.Last().Index)}
}

// term is Raft's current term.
func (h *history) term() uint64 {
	if r := h.raft.Load(); r != nil {
		return r.CurrentTerm()
	}
	return 0
}

// applied is the last entry that is in the state.
func (h *history) applied() uint64 {
	if r := h.raft.Load(); r != nil {
		return r.AppliedIndex()
	}
	return 0
}

// leaderProgress returns the state of the log. It returns false unless this replica is the leader.
func (h *history) leaderProgress() (logProgress, bool) {
	r := h.raft.Load()
	if r == nil || r.State() != raft.Leader {
		return logProgress{}, false
	}
	// The commit index is read first, so that it cannot exceed the last index.
	return logProgress{commitIndex: r.CommitIndex(), lastIndex: r.LastIndex()}, true
}

// first is the first entry of the log; 0: it is empty.
func (h *history) first() uint64 {
	index, _ := h.store.FirstIndex() // it can't fail
	return index
}

// includes reports whether an entry that was committed is in the state or in the log.
func (h *history) includes(index, term uint64) bool {
	if h.applied() >= index {
		return true
	}
	var l raft.Log
	return h.store.GetLog(index, &l) == nil && l.Term == term
}

// has reports whether the log has all up to an entry that the leader of a term calls committed.
func (h *history) has(term, commit uint64) bool {
	r := h.raft.Load()
	if commit == 0 || term != r.CurrentTerm() || r.CommitIndex() < commit {
		return false
	}
	if h.snapshots.Last() == (snapshots.Last{Index: commit, Term: term}) {
		return true // it came with a snapshot, and nothing was written since
	}
	var l raft.Log
	return h.store.GetLog(commit, &l) == nil && l.Term == term
}

// synced returns when all entries of the log are on the disk.
func (h *history) synced() error { return h.store.Sync() }

// settled gives the last entry of the newest snapshot, and the last one that is known to be
// committed.
func (h *history) settled() (snapshot, commit uint64) {
	commit = h.proven
	if r := h.raft.Load(); r != nil {
		commit = max(commit, r.CommitIndex(), r.AppliedIndex())
	}
	return h.snapshots.Last().Index, commit
}

// replaced reports whether the leader has another entry than one that was committed here, and ends the node then.
// Raft would look for where the two logs part, or take a snapshot, and lose what is only here.
func (h *history) replaced(index, term uint64) bool {
	var l raft.Log
	switch {
	case index == 0 || index > max(h.proven, h.snapshots.Last().Index):
		return false
	case h.store.GetLog(index, &l) != nil:
		l.Term = h.terms().At(index) // the log begins later
	}
	if l.Term == 0 || l.Term == term {
		return false
	}
	h.fatal(h.store.Differs(index))
	return true
}

// parted reports whether the terms of a snapshot differ from those of what was committed here, and ends the node
// then.
func (h *history) parted(theirs raftfsm.Terms) bool {
	ours := h.terms()
	for index := h.proven; index > h.snapshots.Last().Index; index-- {
		var l raft.Log
		if h.store.GetLog(index, &l) == nil && l.Type == raft.LogCommand { // state machines get no others
			ours = append(ours, raftfsm.Span{Term: l.Term, First: index, Last: index})
			break
		}
	}
	index := ours.Parted(theirs)
	if index == 0 {
		return false
	}
	h.fatal(h.store.Differs(index))
	return true
}

// provenCommit is an entry that was committed by what the log has behind it; 0: there is none. After a
// restart Raft knows of no commit until a leader tells. A leader proposes commands when those before are
// committed, and not before a barrier of its term is.
func provenCommit(store *wal.Log) (uint64, error) {
	first, _ := store.FirstIndex() // neither can fail
	index, _ := store.LastIndex()
	newest := uint64(0) // the term of the newest commands
	for ; index > 0 && index >= first; index-- {
		var l raft.Log
		if err := store.GetLog(index, &l); err != nil {
			return 0, err
		}
		commands := l.Type == raft.LogCommand && raftfsm.EntryKind(l.Data) == "commands"
		switch {
		case newest > 0 && (commands || l.Term < newest):
			return index, nil
		case commands:
			newest = l.Term
		}
	}
	return 0, nil
}

// mayStoreEarly reports whether Raft may go on before entries are on this node's disk. A leader may:
// it counts itself among the replicas that have them, but hears of its followers only after its own
// sync (see transport.AppendEntries), so that nothing is committed without it. Not so when no
// follower votes, or when an entry changes who does. Raft's main loop calls this, so its state is
// that of this very append.
func (h *history) mayStoreEarly(entries []*raft.Log) bool {
	r := h.raft.Load()
	if r == nil || r.State() != raft.Leader {
		return false
	}
	for _, e := range entries {
		if e.Type == raft.LogConfiguration {
			return false
		}
	}
	return slices.ContainsFunc(r.GetConfiguration().Configuration().Servers, func(s raft.Server) bool {
		return s.Suffrage == raft.Voter && s.ID != h.self
	})
}
