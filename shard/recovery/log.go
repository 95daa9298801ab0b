package recovery

import (
	"slices"

	"github.com/hashicorp/raft"

	"stockade/shard/storage/snapshots"
	"stockade/shard/storage/wal"
)

// joinedLog is a log without holes. It consists of runs from any disks, newest first, each of which supplies the entries
// before the previous one. It is empty if it has no run.
type joinedLog []*wal.Run

func (l joinedLog) first() uint64 { return l[len(l)-1].First }
func (l joinedLog) last() uint64  { return l[0].Last }

func (l joinedLog) contains(index uint64) bool {
	return len(l) > 0 && l.first() <= index && index <= l.last()
}

// entry reads an entry that the log contains.
func (l joinedLog) entry(index uint64, entry *raft.Log) error {
	return l[slices.IndexFunc(l, func(run *wal.Run) bool { return run.First <= index })].Entry(index, entry)
}

// termAt returns the term of an entry, or zero if the log lacks the entry or cannot read it.
func (l joinedLog) termAt(index uint64) uint64 {
	var entry raft.Log
	if !l.contains(index) || l.entry(index, &entry) != nil {
		return 0
	}
	return entry.Term
}

// follows reports whether the log is known to extend the history that ends with an entry. Two logs that share an entry
// also share all earlier entries, and two consecutive entries of one term are from the log of one leader.
func (l joinedLog) follows(end snapshots.LastEntry) bool {
	if end.Index == 0 {
		return l.contains(1)
	}
	if l.contains(end.Index) {
		return l.termAt(end.Index) == end.Term
	}
	return l.termAt(end.Index+1) == end.Term
}

// conflictsWith reports whether the log has another entry at the same index.
func (l joinedLog) conflictsWith(e snapshots.LastEntry) bool {
	term := l.termAt(e.Index)
	return term != 0 && term != e.Term
}

// joinRuns returns the longest log that ends with a run and takes its earlier entries from the others.
func joinRuns(newest *wal.Run, others []*wal.Run) joinedLog {
	l := joinedLog{newest}
	for {
		i := slices.IndexFunc(others, func(run *wal.Run) bool {
			if run.First >= l.first() || run.Last+1 < l.first() {
				return false
			}
			joint := min(run.Last, l.first())
			term := joinedLog{run}.termAt(joint)
			return term != 0 && l.follows(snapshots.LastEntry{Index: joint, Term: term})
		})
		if i < 0 {
			return l
		}
		l = append(l, others[i])
	}
}

// lastValidEntry returns the last entry of a run that no other run or snapshot proves to be replaced. That proof holds even
// if the other data cannot be replayed. It returns false if the whole run was replaced.
func lastValidEntry(run *wal.Run, runs []*wal.Run, bases []base) (e snapshots.LastEntry, ok bool) {
	// The terms in a log never decrease, and a snapshot has only committed entries.
	hasLaterTerm := func(other *wal.Run) bool { return joinedLog{other}.termAt(min(other.Last, e.Index)) > e.Term }
	contradicts := func(b base) bool {
		return b.Index <= e.Index && b.Term > e.Term || b.Index >= e.Index && b.Term < e.Term
	}
	for e.Index = run.Last; e.Index >= run.First; e.Index-- {
		e.Term = joinedLog{run}.termAt(e.Index)
		isUnreadable := e.Term == 0 // The replay reports this damage.
		if isUnreadable || !slices.ContainsFunc(runs, hasLaterTerm) && !slices.ContainsFunc(bases, contradicts) {
			return e, true
		}
	}
	return e, false
}
