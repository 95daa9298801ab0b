package clusterconfig

import (
	"context"
	"testing"

	"stockade/internal/testutil/simtime"
)

// TestJoinFindsMovedLeader joins through a follower, after the leader of shard 0 has left its stored address.
func TestJoinFindsMovedLeader(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newTestNetwork(t, "n1", "n2")
		nodes, errs := h.startAll(h.config("n1"), h.config("n2"))
		check(t, errs[0])
		check(t, errs[1])
		follower := nodes[1]
		defer follower.stop(t)
		follower.SetChangeHandler(func(context.Context, Change) (Transition, error) { return Transition{}, ErrNotLeader })

		nodes[0].stop(t)
		cfg := h.config("n1")
		cfg.InitialPeers = []Peer{{"n1", "elsewhere"}, {"n2", "n2"}}
		leader, err := h.start(cfg, "elsewhere", h.net.Host("n1"))
		check(t, err)
		defer leader.stop(t)
		follower.SharePeerAddresses(func() []Peer { return []Peer{{"n1", "elsewhere"}} })

		cfg = h.config("n3")
		cfg.InitialPeers, cfg.Address = nil, "n3"
		cfg.FindPeers = func(context.Context) ([]Peer, error) { return []Peer{{"n2", "n2"}}, nil }
		joined, err := h.start(cfg, cfg.Address, h.net.Host("n3"))
		check(t, err)
		defer joined.stop(t)
		if !joined.cluster.hasMember(joined.Self()) {
			t.Errorf("the members are %+v, want n3 among them", joined.cluster.Members)
		}
	})
}
