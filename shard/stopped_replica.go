package shard

import (
	"context"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"stockade/shard/backup"
)

// stoppedReplica is a replica that has left its Raft group because the node has lost data files. It keeps its state in
// memory for a backup, and never runs again.
//
// A follower acknowledges an entry before it learns that the entry is committed. Its applied state can therefore lack
// acknowledged writes, so a stopped replica applies its whole log, as "stockade cluster recover" does. The outcome of an
// uncommitted entry is unknown to its clients, so including the entry breaks no guarantee.
type stoppedReplica struct {
	*replica
	lastEntry atomic.Pointer[raft.Log] // The end of the log. It is nil until the whole log is applied.
}

// stopAndApplyLog stops the replica, and then applies the rest of its log. It gives up when ctx ends. If the log is
// unreadable, the write-ahead log ends the calling goroutine.
func (r *stoppedReplica) stopAndApplyLog(ctx context.Context) {
	if r.close(ctx) != nil {
		return
	}
	log := r.env.groupConfig.WAL.Log(int(r.shard))
	first, _ := log.FirstIndex() // Neither call can fail.
	last, _ := log.LastIndex()
	applied := r.fsm.Progress()
	entry := &raft.Log{Index: applied.Index, Term: applied.Term}
	// The entries between the applied index and the start of the log are barriers, which change no state.
	for index := max(first, applied.Index+1); index <= last; index++ {
		entry = new(raft.Log)
		if log.GetLog(index, entry) != nil {
			return
		}
		r.fsm.Apply(entry)
	}
	r.lastEntry.Store(entry)
}

// copyForBackup returns the state of a stopped replica, or nil if it has no usable state.
func (r *stoppedReplica) copyForBackup() *backup.Copy {
	last := r.lastEntry.Load() // It must be read first, because the state may still advance.
	c := r.replica.copyForBackup()
	if c == nil {
		return nil
	}
	c.IsStopped = true
	if last != nil {
		c.Term, c.Index = last.Term, last.Index
		c.HasAllAcknowledged = !r.group.IsRebuilding()
	}
	return c
}

// copyForBackup returns the applied state of a replica, or nil if it has no usable state.
func (r *replica) copyForBackup() *backup.Copy {
	if r.fsm.StateContext().Err() != nil { // The replica is loading a snapshot.
		return nil
	}
	snapshot, err := r.fsm.Snapshot() // It fails after a failure of the state machine, and during a restore.
	if err != nil {
		return nil
	}
	snapshot.Release()
	applied := r.fsm.Progress()
	return &backup.Copy{
		CopyInfo:    backup.CopyInfo{Term: applied.Term, Index: applied.Index, Voters: r.Voters()},
		FSM:         r.fsm,
		ViewContext: r.viewContext,
	}
}
