package snapshots

import (
	"errors"
	"fmt"
	"runtime"

	"github.com/hashicorp/raft"

	"stockade/shard/storage/wal"
)

// A follower may have entries that were never committed, of a leader that lost its term. Where
// the next leader's log reaches back to the point at which the two differ, Raft cuts them. Where
// the leader sends a snapshot instead, Raft keeps them (hashicorp/raft issue 697): it then
// refuses every entry after the snapshot, because its own entry before that is of another term,
// and is sent the snapshot again, without end. It can't be helped while it runs, since it has
// the end of its log in memory.
//
// So the node stops as soon as such a snapshot is on disk, and at the next start the log is
// emptied before Raft sees it. The sign is an entry of another term at the snapshot's last
// index. That a follower needs many snapshots is no sign: it may be slow or often cut off, and would
// need another one after each restart.

// exitOnLogConflict ends the node, and the calling goroutine, if the log has another entry at the
// end of a new snapshot. The goroutine is Raft's main loop, which must not cut the log before the
// next start has seen it.
func (s *Store) exitOnLogConflict(last Last) {
	var l raft.Log
	if err := s.cfg.Log.GetLog(last.Index, &l); err != nil || l.Term == last.Term {
		return // an error: the log has no entry there
	}
	s.cfg.Fatal(fmt.Errorf("the log in %s contains uncommitted entries that conflict with the leader's snapshot (entry "+
		"%d has term %d, but the snapshot has term %d): the node is exiting; restart it to discard these entries",
		s.cfg.Dir, last.Index, l.Term, last.Term))
	runtime.Goexit()
}

// reconcileLogWithSnapshot drops entries that conflict with the newest snapshot or can't be continued, and refuses
// a log that begins too late.
func (s *Store) reconcileLogWithSnapshot(last Last) error {
	first, err := s.cfg.Log.FirstIndex()
	if err != nil {
		return err
	}
	end, err := s.cfg.Log.LastIndex()
	if err != nil {
		return err
	}
	if err := CheckGap(s.cfg.Dir, first, end, last); err != nil {
		return err
	}
	if first == 0 || first > last.Index {
		return nil
	}
	var l raft.Log
	err = s.cfg.Log.GetLog(last.Index, &l)
	// When it is missing, a stop came between the two steps of an install. The snapshot has all
	// these entries, and the log takes none that does not follow its last.
	missing := errors.Is(err, raft.ErrLogNotFound)
	if !missing && (err != nil || l.Term == last.Term) {
		return err
	}
	// What a snapshot has is committed. So the log is another history: whatever it has beyond
	// was never acknowledged.
	s.cfg.Logger.Warn("discarding log entries that are covered by the latest snapshot or were never committed",
		"entries", end-first+1, "snapshot_index", last.Index)
	return s.cfg.Log.DeleteRange(first, end)
}

// CheckGap refuses a replica whose log has the entries from first to end, when some are missing
// between the newest snapshot and these.
func CheckGap(replicaDir string, first, end uint64, last Last) error {
	if end <= last.Index || first <= last.Index+1 {
		return nil
	}
	return &wal.DamageError{
		Path: replicaDir, Offset: -1, Repair: wal.RepairReplica(replicaDir),
		What: fmt.Sprintf("the log starts at entry %d, but the latest snapshot ends at entry %d", first, last.Index),
	}
}
