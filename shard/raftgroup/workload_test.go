package raftgroup

import (
	"context"
	"sync"
	"testing"
	"time"

	"stockade/internal/sleep"
	"stockade/raftfsm"
	"stockade/raftfsm/format"
)

const (
	writeInterval = 60 * time.Millisecond
	checkInterval = 10 * time.Millisecond
	// maxLeaseStaleness is how long a leader with a read lease may lack an acknowledged record.
	maxLeaseStaleness = 50 * time.Millisecond
)

// workload makes every leader of a group commit records with consecutive revisions. It fails the test if a revision is
// acknowledged twice, if a term has two leaders, or if a read under the lease would be too stale.
type workload struct {
	t   *testing.T
	all []*testReplica

	mu           sync.Mutex
	writes       map[uint64]acknowledgedWrite // By revision.
	lastRevision uint64
	readyTerms   map[*testReplica]uint64 // The last term in which each replica has passed a barrier as the leader.
	leaders      map[uint64]*testReplica // By term.
}

type acknowledgedWrite struct {
	leader                     string
	proposedAt, acknowledgedAt time.Time
}

func newWorkload(t *testing.T, all []*testReplica) *workload {
	return &workload{
		t:          t,
		all:        all,
		writes:     make(map[uint64]acknowledgedWrite),
		readyTerms: make(map[*testReplica]uint64),
		leaders:    make(map[uint64]*testReplica),
	}
}

// run writes and checks until ctx is done.
func (w *workload) run(ctx context.Context) {
	var writers sync.WaitGroup
	defer writers.Wait()
	for _, replica := range w.all {
		writers.Go(func() {
			for sleep.For(ctx, writeInterval) {
				if w.prepareToLead(ctx, replica) {
					w.writeNextRecord(replica)
				}
			}
		})
	}
	for sleep.For(ctx, checkInterval) && !w.t.Failed() {
		for _, replica := range w.all {
			w.checkLeader(replica)
		}
	}
}

// prepareToLead reports whether a replica leads and has applied the entries of earlier terms, as a node requires of a leader.
func (w *workload) prepareToLead(ctx context.Context, replica *testReplica) bool {
	if w.isReady(replica) {
		return true
	}
	term := replica.raft.CurrentTerm()
	if !replica.IsLeader() || replica.Barrier(ctx) != nil {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.readyTerms[replica] = term
	return true
}

func (w *workload) isReady(replica *testReplica) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return replica.IsLeader() && w.readyTerms[replica] == replica.raft.CurrentTerm()
}

// readyLeader returns the ready leader of the highest term, or nil if there is none.
func (w *workload) readyLeader() (leader *testReplica) {
	for _, replica := range w.all {
		if w.isReady(replica) && (leader == nil || replica.raft.CurrentTerm() > leader.raft.CurrentTerm()) {
			leader = replica
		}
	}
	return leader
}

func (w *workload) writeNextRecord(leader *testReplica) {
	record := raftfsm.MetaRecord{Revision: leader.fsm.MetaRecord().Revision + 1, Content: leader.name()}
	proposedAt := time.Now()
	if raftfsm.SetMetaRecord(context.Background(), leader, format.Newest, record) != nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if earlier, exists := w.writes[record.Revision]; exists {
		w.t.Errorf("%s acknowledged revision %d, which %s had acknowledged before", leader.name(), record.Revision, earlier.leader)
	}
	w.writes[record.Revision] = acknowledgedWrite{leader: leader.name(), proposedAt: proposedAt, acknowledgedAt: time.Now()}
	w.lastRevision = max(w.lastRevision, record.Revision)
}

// lastWrite returns the acknowledged write with the highest revision.
func (w *workload) lastWrite() acknowledgedWrite {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.writes[w.lastRevision]
}

// checkLeader checks a replica if it is a leader.
func (w *workload) checkLeader(replica *testReplica) {
	term := replica.raft.CurrentTerm()
	if !replica.IsLeader() || replica.raft.CurrentTerm() != term {
		return
	}
	servesReads := w.isReady(replica) && replica.HasReadLease()
	w.mu.Lock()
	defer w.mu.Unlock()
	if other := w.leaders[term]; other != nil && other != replica {
		w.t.Errorf("term %d has the leaders %s and %s, want one", term, other.name(), replica.name())
	}
	w.leaders[term] = replica

	next := replica.fsm.MetaRecord().Revision + 1
	if missed, exists := w.writes[next]; exists && servesReads && time.Since(missed.acknowledgedAt) > maxLeaseStaleness {
		w.t.Errorf("%s has a read lease, but lacks revision %d, which %s acknowledged %v ago",
			replica.name(), next, missed.leader, time.Since(missed.acknowledgedAt))
	}
}
