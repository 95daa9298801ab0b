package clusterconfig

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"stockade/internal/testutil/testseed"
	"stockade/raftfsm/format"
	"stockade/shard/shardrpc"
)

func newMember(name string) Member {
	return Member{ID: shardrpc.NodeID(name), Incarnation: newIncarnation(), Address: name}
}

// TestRandomClusterChanges applies random membership changes. Each must either be rejected with a reason, or give a
// valid configuration in which no shard has fewer replicas than before.
func TestRandomClusterChanges(t *testing.T) {
	ops := []Op{Join, Join, Drain, Undrain, Remove, Replace, SetPreferredLeader, opFinishRemoval, Split}
	testseed.Check(t, func(t *rapid.T) {
		cfg := twoNodeConfig()
		cfg.Shards = rapid.IntRange(1, 8).Draw(t, "shards")
		cfg.InUse = rapid.IntRange(1, min(2, cfg.Shards)).Draw(t, "active shards")
		now := newCluster(cfg, []Member{newMember("n0")})
		for range rapid.IntRange(1, 20).Draw(t, "changes") {
			node := fmt.Sprint("n", rapid.IntRange(0, 6).Draw(t, "node"))
			change := Change{Op: rapid.SampledFrom(ops).Draw(t, "op"), Node: shardrpc.NodeID(node), Member: newMember(node)}
			if known, ok := now.Member(change.Node); ok && change.Op == Join && rapid.Bool().Draw(t, "it moves") {
				change.Member = known
				change.Member.Zone = rapid.SampledFrom([]string{"", "x", "y"}).Draw(t, "zone")
			}
			if change.Op == Split {
				change.SplitTo = rapid.IntRange(0, 4).Draw(t, "to")
			}
			next, err := now.ApplyChange(change)
			if err != nil {
				if rejection, ok := errors.AsType[*RejectedError](err); !ok || rejection.Reason == "" {
					t.Fatalf("%s returned %v, want a rejection with a reason", change.Op, err)
				}
				continue
			}
			if next == now {
				continue
			}
			read, err := Parse(next.Encode(), "it")
			if err != nil || read.Revision != now.Revision+1 {
				t.Fatalf("after %s, Parse returned revision %d and error %v, want revision %d",
					change.Op, read.Revision, err, now.Revision+1)
			}
			replicas := len(next.Hosts[0])
			enoughNodes := len(placementNodes(next.Members)) >= next.Replicas
			if replicas < len(now.Hosts[0]) || enoughNodes && replicas < next.Replicas && change.Op == Join {
				t.Fatalf("%s changed the hosts from %v to %v, want more replicas per shard",
					change.Op, now.Hosts, next.Hosts)
			}
			if again, err := next.ApplyChange(change); again != next && change.Op != opFinishRemoval && change.Op != SetPreferredLeader {
				t.Fatalf("repeating %s gave a different configuration (error %v), want no change", change.Op, err)
			}
			now = next
		}
	})
}

// TestServerIDIncludesIncarnation covers the hazard that Raft gives a vote to any process with a voter's ID. A node
// with a new data directory must get a different server ID, also in a group's first Raft configuration.
func TestServerIDIncludesIncarnation(t *testing.T) {
	before := Member{ID: "n1", Incarnation: "0123456789"}
	after := Member{ID: "n1", Incarnation: "1123456789"}
	if before.ServerID() == after.ServerID() || NodeOf(before.ServerID()) != "n1" || NodeOf(after.ServerID()) != "n1" {
		t.Errorf("the server IDs are %s and %s, want two different IDs of node n1", before.ServerID(), after.ServerID())
	}
	for _, m := range []Member{before, after} {
		cluster := &Cluster{Members: []Member{m}, Hosts: [][]string{{"n1"}}}
		if first := cluster.ServerIDs(0); !slices.Equal(first, []string{m.ServerID()}) {
			t.Errorf("shard 0 has the servers %v, want only %s", first, m.ServerID())
		}
	}
}

func TestRejectedChanges(t *testing.T) {
	now := newCluster(Config{Shards: 2, NewestFormat: format.Newest}, []Member{newMember("a"), newMember("b"), newMember("c")})
	must := func(change Change) {
		next, err := now.ApplyChange(change)
		check(t, err)
		now = next
	}
	rejection := func(change Change, unknown bool, want string) {
		t.Helper()
		_, err := now.ApplyChange(change)
		if r, ok := errors.AsType[*RejectedError](err); !ok || r.NotFound != unknown || !strings.Contains(r.Reason, want) {
			t.Errorf("%+v returned %v, want a rejection containing %q (not found: %v)", change, err, want, unknown)
		}
	}
	rejection(Change{Op: Remove, Node: "b"}, false, "3 replicas, but only 2 nodes would remain: add a node first")
	rejection(Change{Op: Remove, Node: "x"}, true, `node "x" is not in the cluster`)
	rejection(Change{Op: SetPreferredLeader, Shard: 2}, true, "shard 2 does not exist")
	rejection(Change{Op: Join, Member: newMember("b")}, false, "stockade cluster replace b")
	rejection(Change{Op: Join, Member: Member{ID: "d"}}, false, "a valid identity and address")
	rejection(Change{Op: "paint", Node: "a"}, false, "does not support the cluster change")
	must(Change{Op: Drain, Node: "a"})
	must(Change{Op: Drain, Node: "b"})
	rejection(Change{Op: Drain, Node: "c"}, false, "undrain or add another node, or restart this node without a drain")
	rejection(Change{Op: SetPreferredLeader, Shard: 1, Node: "a"}, false, "is not drained")
	must(Change{Op: SetPreferredLeader, Shard: 1, Node: "c"})
	if now.Hosts[1][0] != "c" {
		t.Errorf("shard 1 is on %v, want c first", now.Hosts[1])
	}
	must(Change{Op: Join, Member: newMember("d")})
	must(Change{Op: Remove, Node: "a"})
	rejection(Change{Op: Undrain, Node: "a"}, false, "is being removed")
	if slices.Contains(now.Hosts[0], "a") {
		t.Errorf("the hosts are %v, want shard 0 without the removed node a", now.Hosts)
	}
}

// TestPinnedLeader pins all shards to one node, which the placement would never choose by itself.
func TestPinnedLeader(t *testing.T) {
	cfg := twoNodeConfig()
	cfg.Shards = 6
	c := newCluster(cfg, []Member{newMember("a"), newMember("b"), newMember("c")})
	apply := func(change Change) {
		t.Helper()
		next, err := c.ApplyChange(change)
		check(t, err)
		c, err = Parse(next.Encode(), "the next revision")
		check(t, err)
	}
	for shard := range c.Shards {
		apply(Change{Op: SetPreferredLeader, Shard: shard, Node: "a"})
	}
	for _, name := range []string{"d", "e", "f"} {
		joining := newMember(name)
		joining.Zone = name
		apply(Change{Op: Join, Member: joining})
	}
	apply(Change{Op: Drain, Node: "a"})
	apply(Change{Op: Remove, Node: "b"})
	for shard, hosts := range c.Hosts {
		if hosts[0] != "a" || c.PinnedLeader(shard) != "a" {
			t.Errorf("shard %d has the hosts %v and is pinned to %q, want a first and pinned", shard, hosts, c.PinnedLeader(shard))
		}
	}

	apply(Change{Op: SetPreferredLeader, Shard: 2})
	if want := []int{0, 1, 3, 4, 5}; !slices.Equal(c.PinnedShards, want) {
		t.Errorf("after a handoff without a node, the pinned shards are %v, want %v", c.PinnedShards, want)
	}
	apply(Change{Op: Remove, Node: "a"})
	if len(c.PinnedShards) > 0 {
		t.Errorf("after the node's removal, the pinned shards are %v, want none", c.PinnedShards)
	}
}

func TestMinLogTimeNeverDecreases(t *testing.T) {
	c, err := sampleCluster().ApplyChange(Change{Op: AdvanceLogTime, MinLogTime: 900})
	check(t, err)
	next, err := c.ApplyChange(Change{Op: AdvanceLogTime, MinLogTime: 500})
	if err != nil || next != c || c.MinLogTime != 900 {
		t.Errorf("a delayed request returned %+v, %v, want the unchanged configuration with the time 900", next, err)
	}
}
