package raftgroup

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"stockade/internal/testutil/simtime"
)

// TestReadLease checks the lease of the leader a. Its follower b has just responded, so it needs one more voter.
func TestReadLease(t *testing.T) {
	const term, duration = 4, time.Second
	servers := []raft.Server{{ID: "a"}, {ID: "b"}, {ID: "c"}, {ID: "d"}, {ID: "new", Suffrage: raft.Nonvoter}}
	for name, c := range map[string]struct {
		follower     raft.ServerID
		term         uint64
		roundTrip    time.Duration
		takeoverTerm uint64
		want         bool
	}{
		"a voter responds in time":      {follower: "c", term: term, roundTrip: duration - 1, want: true},
		"a voter responds late":         {follower: "c", term: term, roundTrip: duration},
		"a response of an earlier term": {follower: "c", term: term - 1},
		"a nonvoter responds":           {follower: "new", term: term},
		"a takeover in this term":       {follower: "c", term: term, takeoverTerm: term},
		"a takeover in an earlier term": {follower: "c", term: term, takeoverTerm: term - 1, want: true},
	} {
		simtime.Test(t, func(t *testing.T) {
			var lease readLease
			lease.suspend(c.takeoverTerm)
			lease.renew("b", sentRequest{term, time.Now()})
			lease.renew(c.follower, sentRequest{c.term, time.Now().Add(-c.roundTrip)})
			if got := lease.isValid("a", servers, term, duration); got != c.want {
				t.Errorf("%s: isValid returned %v, want %v", name, got, c.want)
			}
		})
	}
}
