package raftgroup

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"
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

// TestRebuildWaitsForUncommittedAcks covers a replica that has acknowledged entry 8 and then lost its log. With five voters,
// one more acknowledgment commits that entry. If the replica voted without it, a quorum could lack the entry.
func TestRebuildWaitsForUncommittedAcks(t *testing.T) {
	votes := new(voteFilter)
	for _, previous := range []uint64{8, 0} { // The leader goes back after the first request is rejected.
		votes.intercept(&raft.RPC{Command: &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: previous, LeaderCommitIndex: 7}})
	}
	if _, index := votes.catchUpTarget(); index != 8 {
		t.Errorf("the replica waits for entry %d, want 8", index)
	}
}
