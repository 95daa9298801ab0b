package raftgroup

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"stockade/internal/testutil/simtime"
)

// TestTermsAfterAFullStop checks that a cold start skips all terms that may have been used before, and that a
// normal failover is not delayed.
func TestTermsAfterAFullStop(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var c coldStart
		now := coldStartTermEpoch.Add(1000 * time.Second)
		ask := func(term uint64) uint64 {
			var resp raft.RequestVoteResponse
			if !c.interceptVoteRequest(&raft.RequestVoteRequest{Term: term}, &resp, now) {
				return 0
			}
			return resp.Term
		}
		for _, step := range []struct{ term, want uint64 }{{7, 1000}, {7, 1000}, {1001, 0}, {1002, 0}} {
			if got := ask(step.term); got != step.want {
				t.Errorf("a vote request in term %d was raised to term %d, want %d", step.term, got, step.want)
			}
		}
		c.recordLeaderContact()
		if got := ask(8); got != 0 {
			t.Errorf("a vote request in a normal failover was raised to term %d, want it to be sent", got)
		}
		<-time.After(leaderlessTimeForColdStart)
		if got := ask(8); got == 0 {
			t.Error("a vote request after a minute without a leader was sent, want its term to be raised")
		}
	})
}
