package clusterconfig

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"stockade/raftfsm/format"
	"stockade/shard/shardrpc"
)

func TestSplitToNumber(t *testing.T) {
	for _, row := range []struct {
		splits     []int // All but the last succeed.
		wantActive int
		wantError  string
	}{
		{[]int{0}, 6, ""},
		{[]int{6}, 6, ""},
		{[]int{2}, 2, ""},
		{[]int{2, 2}, 2, ""},
		{[]int{6, 0}, 6, ""},
		{[]int{1}, 1, "choose a number from 2 to 6"},
		{[]int{7}, 1, "choose a number from 2 to 6"},
		{[]int{2, 0}, 2, "already split to 2 of its 6 shards"},
		{[]int{2, 3}, 2, "already split to 2 of its 6 shards"},
		{[]int{0, 2}, 6, "already split to 6 of its 6 shards"},
	} {
		c := newCluster(Config{Shards: 6, InUse: 1, NewestFormat: format.Newest}, []Member{newMember("a")})
		gotError := ""
		for _, to := range row.splits {
			if next, err := c.ApplyChange(Change{Op: Split, SplitTo: to}); err != nil {
				gotError = err.Error()
			} else {
				c = next
			}
		}
		if c.ActiveShards() != row.wantActive || (gotError == "") != (row.wantError == "") || !strings.Contains(gotError, row.wantError) {
			t.Errorf("splits to %v gave %d active shards and the error %q, want %d and %q",
				row.splits, c.ActiveShards(), gotError, row.wantActive, row.wantError)
		}
		if c.SplitTo == c.Shards {
			t.Errorf("splits to %v stored the number of all shards, want 0", row.splits)
		}
	}
}

// TestActiveShardsGetTheirOwnNodes grows a cluster from three nodes, and splits it before or after that. Each active
// shard must have its own leader, and its own replicas if there are enough nodes.
func TestActiveShardsGetTheirOwnNodes(t *testing.T) {
	for _, size := range []struct{ nodes, active int }{{3, 2}, {3, 3}, {4, 2}, {6, 2}, {6, 3}, {7, 2}, {9, 3}, {12, 4}} {
		for _, splitAt := range []int{3, size.nodes} {
			for _, zones := range []int{1, 3} {
				member := func(i int) Member {
					m := newMember(fmt.Sprint("n", i))
					m.Zone = fmt.Sprint("z", i%zones)
					return m
				}
				c := newCluster(Config{Shards: 6, InUse: 1, NewestFormat: format.Newest}, []Member{member(0), member(1), member(2)})
				apply := func(change Change) {
					var err error
					c, err = c.ApplyChange(change)
					check(t, err)
				}
				for nodes := 3; nodes <= size.nodes; nodes++ {
					if nodes > len(c.Members) {
						apply(Change{Op: Join, Member: member(nodes - 1)})
					}
					if nodes != splitAt {
						continue
					}
					checkSplitKeepsShard0(t, c, size.active)
					apply(Change{Op: Split, SplitTo: size.active})
				}
				hosts, leaders := map[string]bool{}, map[string]bool{}
				for _, shardHosts := range c.Hosts[:size.active] {
					leaders[shardHosts[0]] = true
					for _, host := range shardHosts {
						hosts[host] = true
					}
				}
				if len(leaders) != size.active || len(hosts) != min(size.nodes, 3*size.active) {
					t.Errorf("%+v, split at %d nodes in %d zones: the active shards are on %v", size, splitAt, zones, c.Hosts[:size.active])
				}
			}
		}
	}
}

// checkSplitKeepsShard0 checks that a split moves neither a replica nor the leader of shard 0, whichever host leads it.
func checkSplitKeepsShard0(t *testing.T, c *Cluster, activeShards int) {
	t.Helper()
	for _, leader := range c.Hosts[0] {
		before, err := c.ApplyChange(Change{Op: SetPreferredLeader, Node: shardrpc.NodeID(leader)})
		check(t, err)
		before.PinnedShards = nil
		after, err := before.ApplyChange(Change{Op: Split, SplitTo: activeShards})
		check(t, err)
		if !slices.Equal(before.Hosts[0], after.Hosts[0]) || len(after.PinnedShards) != 0 {
			t.Errorf("a split to %d shards on %d nodes moved shard 0 from %v to %v, and pinned the shards %v",
				activeShards, len(c.Members), before.Hosts[0], after.Hosts[0], after.PinnedShards)
		}
	}
}
