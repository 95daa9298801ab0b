package raftgroup

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"stockade/internal/testutil/simtime"
)

// TestTermsAfterAFullStop: nobody leads again in a term of a history that may have been lost, and a failover
// needs no further attempt.
func TestTermsAfterAFullStop(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var c coldStart
		now := termEpoch.Add(1000 * time.Second)
		ask := func(term uint64) uint64 {
			var resp raft.RequestVoteResponse
			if !c.interceptVoteRequest(&raft.RequestVoteRequest{Term: term}, &resp, now) {
				return 0
			}
			return resp.Term
		}
		for _, step := range []struct{ term, want uint64 }{{7, 1000}, {7, 1000}, {1001, 0}, {1002, 0}} {
			if got := ask(step.term); got != step.want {
				t.Errorf("in term %d others are said to be in %d, want %d", step.term, got, step.want)
			}
		}
		c.recordLeaderContact()
		if got := ask(8); got != 0 {
			t.Errorf("after a leader has died the term is %d", got)
		}
		<-time.After(coldStartAfter)
		if got := ask(8); got == 0 {
			t.Error("others may have been led for a minute")
		}
	})
}
