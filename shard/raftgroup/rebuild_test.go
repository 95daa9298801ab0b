package raftgroup

import (
	"errors"
	"testing"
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
