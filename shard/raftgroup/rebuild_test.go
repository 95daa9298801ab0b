package raftgroup

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"stockade/internal/testutil/simtime"
)

// TestHalfRebuiltReplicaDoesNotStandForElection checks that a rebuilding replica requests no votes. Together with
// another replica that lacks the same entries, it would form a quorum and overwrite acknowledged entries that only
// the third replica has. An experiment with three real nodes lost 3,000 entries that way.
func TestHalfRebuiltReplicaDoesNotStandForElection(t *testing.T) {
	rebuilt := &transport{filter: &rpcFilter{votes: new(voteFilter)}}
	if err := rebuilt.RequestVote("", "", nil, nil); !errors.Is(err, errVotesWithheld) {
		t.Errorf("RequestVote returned %v, want errVotesWithheld", err)
	}
	if err := rebuilt.RequestPreVote("", "", nil, nil); !errors.Is(err, errVotesWithheld) {
		t.Errorf("RequestPreVote returned %v, want errVotesWithheld", err)
	}
}

// TestRebuildWaitsForUncommittedAcks covers a replica that has acknowledged an entry and then lost its log. With five voters,
// one more acknowledgment commits that entry. If the replica voted without it, a quorum could lack the entry. But if it
// waited for the commit, a replica that stays ahead of the quorum would never vote.
func TestRebuildWaitsForUncommittedAcks(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r := startFailoverRig(t, 5)
		fastest, committed := r.followers[0], r.leader.CommitIndex()
		for _, s := range r.followers[1:] {
			s.fsyncLatency.Store(int64(time.Second))
		}
		votes := new(voteFilter)
		for _, previous := range []uint64{committed + 1, 0} { // The leader goes back after the first request is rejected.
			votes.intercept(&raft.RPC{Command: &raft.AppendEntriesRequest{Term: r.term, PrevLogEntry: previous, LeaderCommitIndex: committed}})
		}
		isRebuilt := func() bool { return votes.catchUpTarget().isReachedBy(fastest.logTracker) }
		if isRebuilt() {
			t.Error("the replica votes without the entry, want it to wait")
		}

		entry := r.leader.raft.Barrier(0)
		eventually(t, "the replica votes", isRebuilt)
		if r.leader.CommitIndex() > committed {
			t.Error("the replica waited for the commit, want it to vote as soon as it has the entry")
		}
		must(t, entry.Error())
	})
}
