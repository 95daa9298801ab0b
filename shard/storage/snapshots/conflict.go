package snapshots

import (
	"errors"
	"fmt"
	"runtime"

	"github.com/hashicorp/raft"

	"stockade/shard/storage/wal"
)

// A follower may have uncommitted entries from a deposed leader. If the next leader's log reaches back to the point
// where the two logs differ, Raft truncates these entries. If the leader sends a snapshot instead, Raft keeps them
// (hashicorp/raft issue 697). The follower then rejects every entry after the snapshot, because its own preceding
// entry has a different term, and the leader resends the snapshot forever. This cannot be repaired while Raft is
// running, because Raft caches the end of its log in memory.
//
// The node therefore stops as soon as such a snapshot is on disk, and the next start empties the log before Raft
// sees it. The conflict is detected by an entry with a different term at the snapshot's last index. The number of
// snapshots that a follower needs is not a usable signal. A slow or often disconnected follower also needs many,
// and would need another one after each restart.

// exitOnLogConflict stops the node and ends the calling goroutine if the log's entry at the last index of a new
// snapshot has a different term. That goroutine is Raft's main loop, which must not truncate the log before the
// next start has seen the conflict.
func (s *Store) exitOnLogConflict(last LastEntry) {
	var l raft.Log
	if err := s.cfg.Log.GetLog(last.Index, &l); err != nil || l.Term == last.Term {
		return // An error means that the log has no entry at that index.
	}
	s.cfg.Fatal(fmt.Errorf("the log in %s contains uncommitted entries that conflict with the leader's snapshot (entry "+
		"%d has term %d, but the snapshot has term %d): the node is exiting; restart it to discard these entries",
		s.cfg.Dir, last.Index, l.Term, last.Term))
	runtime.Goexit()
}

// reconcileLogWithSnapshot empties the log if it conflicts with the newest snapshot or ends before it. It returns
// an error if there is a gap between the snapshot and the start of the log.
func (s *Store) reconcileLogWithSnapshot(last LastEntry) error {
	first, err := s.cfg.Log.FirstIndex()
	if err != nil {
		return err
	}
	end, err := s.cfg.Log.LastIndex()
	if err != nil {
		return err
	}
	if err := CheckNoGapBeforeLog(s.cfg.Dir, first, end, last); err != nil {
		return err
	}
	if first == 0 || first > last.Index {
		return nil
	}
	var l raft.Log
	err = s.cfg.Log.GetLog(last.Index, &l)
	// If the entry is missing, the node stopped between the two steps of installing a snapshot. The snapshot covers
	// all entries of the log. They must be deleted, because the log only accepts entries that directly follow its
	// last one.
	missing := errors.Is(err, raft.ErrLogNotFound)
	if !missing && (err != nil || l.Term == last.Term) {
		return err
	}
	// Everything in a snapshot is committed. A log that conflicts with the snapshot is therefore from a deposed
	// leader, and its entries after the snapshot were never acknowledged to a client.
	s.cfg.Logger.Warn("discarding log entries that are covered by the latest snapshot or were never committed",
		"entries", end-first+1, "snapshot_index", last.Index)
	return s.cfg.Log.DeleteRange(first, end)
}

// CheckNoGapBeforeLog returns a *wal.DamageError if entries are missing between a replica's newest snapshot, which ends
// at last, and its log, which has the entries from first to end.
func CheckNoGapBeforeLog(replicaDir string, first, end uint64, last LastEntry) error {
	if end <= last.Index || first <= last.Index+1 {
		return nil
	}
	return &wal.DamageError{
		Path: replicaDir, Offset: -1, Repair: wal.ReplicaRepairAdvice(replicaDir),
		Problem: fmt.Sprintf("the log starts at entry %d, but the latest snapshot ends at entry %d", first, last.Index),
	}
}
