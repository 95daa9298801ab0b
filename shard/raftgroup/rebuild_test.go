package raftgroup

import (
	"errors"
	"testing"
)

// A replica that is being rebuilt must not stand for election: with another one
// that lacks the same entries it would be a majority, and what only the third
// has, acknowledged as it is, would be overwritten. (Tried with three real nodes:
// 3,000 acknowledged entries were gone.)
func TestHalfRebuiltReplicaDoesNotStandForElection(t *testing.T) {
	rebuilt := &transport{filter: &rpcFilter{votes: new(voteFilter)}}
	if err := rebuilt.RequestVote("", "", nil, nil); !errors.Is(err, errVotesWithheld) {
		t.Errorf("it asks for votes: %v", err)
	}
	if err := rebuilt.RequestPreVote("", "", nil, nil); !errors.Is(err, errVotesWithheld) {
		t.Errorf("it asks whether it would be elected: %v", err)
	}
}
