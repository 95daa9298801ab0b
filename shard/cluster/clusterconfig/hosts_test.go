package clusterconfig

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"stockade/raftfsm/format"
)

// formedBy returns a new cluster of six shards. Each letter of nodes is a member.
func formedBy(nodes string, activeShards int) *Cluster {
	var members []Member
	for id := range strings.SplitSeq(nodes, "") {
		members = append(members, newMember(id))
	}
	return newCluster(Config{Shards: 6, InUse: activeShards, NewestFormat: format.Newest}, members)
}

func applyAll(t *testing.T, c *Cluster, changes ...Change) *Cluster {
	t.Helper()
	for _, change := range changes {
		var err error
		c, err = c.ApplyChange(change)
		check(t, err)
	}
	return c
}

func joinOf(id string) Change { return Change{Op: Join, Member: newMember(id)} }

func checkInactiveShardsFollow(t *testing.T, c *Cluster) {
	t.Helper()
	for _, hosts := range c.Hosts[c.ActiveShards():] {
		if !slices.Equal(slices.Sorted(slices.Values(hosts)), slices.Sorted(slices.Values(c.Hosts[0]))) {
			t.Errorf("an inactive shard is on %v, want the hosts of shard 0, %v", hosts, c.Hosts[0])
		}
	}
}

// TestFirstPlacementIsThatOfTheReleases checks the table on which initial nodes of different releases must agree.
func TestFirstPlacementIsThatOfTheReleases(t *testing.T) {
	const want = "[[a b c] [d e a] [b c d] [e a b] [c d e] [a b c]]"
	if got := fmt.Sprint(formedBy("abcde", 1).Hosts); got != want {
		t.Errorf("the first placement is %s, want %s", got, want)
	}
}

func TestEveryPlanSpreadsOnlyTheActiveShards(t *testing.T) {
	grown := applyAll(t, formedBy("abc", 1), joinOf("d"), joinOf("e"), joinOf("f"))
	if first := formedBy("abc", 1); !grown.Hosts.Equal(first.Hosts) {
		t.Errorf("joins before a split moved the replicas from %v to %v", first.Hosts, grown.Hosts)
	}
	splitByRelease := *grown
	splitByRelease.WasSplit = true
	restoredByRelease := *grown
	restoredByRelease.ConfiguredAnchorShards = 2
	splitInTwo := Change{Op: Split, SplitTo: 2}
	for name, c := range map[string]*Cluster{
		"formation of three":        applyAll(t, formedBy("abc", 3), ReplanChange()),
		"formation of five":         applyAll(t, formedBy("abcde", 1), ReplanChange()),
		"removal":                   applyAll(t, grown, Change{Op: Remove, Node: "a"}),
		"full split":                applyAll(t, grown, Change{Op: Split}),
		"partial split":             applyAll(t, grown, splitInTwo),
		"repeated split":            applyAll(t, &splitByRelease, Change{Op: Split}),
		"split to the --in-use":     applyAll(t, &restoredByRelease, splitInTwo),
		"restore of a split backup": applyAll(t, grown, BackupSettingsChange([16]byte{1}, 1, true, 2, 0)),
		"restore with --in-use":     applyAll(t, grown, BackupSettingsChange([16]byte{1}, 2, false, 0, 0)),
		"restore of fewer shards":   applyAll(t, formedBy("abcdef", 6), BackupSettingsChange([16]byte{1}, 1, false, 0, 0)),
	} {
		t.Run(name, func(t *testing.T) {
			hosts := slices.Compact(slices.Sorted(slices.Values(slices.Concat(c.ActiveHosts()...))))
			leaders := make(map[string]bool)
			for _, shardHosts := range c.ActiveHosts() {
				leaders[shardHosts[0]] = true
			}
			if len(leaders) != c.ActiveShards() || len(hosts) != min(len(c.Members), 3*c.ActiveShards()) {
				t.Errorf("the active shards are on %v, want them spread over %d nodes", c.ActiveHosts(), len(c.Members))
			}
			checkInactiveShardsFollow(t, c)
			if again := applyAll(t, c, ReplanChange(), FollowShard0Change()); again != c {
				t.Errorf("another plan changed %v to %v", c.Hosts, again.Hosts)
			}
		})
	}
}

func TestGrowingAndShrinkingKeepsShard0(t *testing.T) {
	c := formedBy("abc", 1)
	want := c.Hosts[0]
	for _, change := range []Change{
		{Op: Split, SplitTo: 2}, joinOf("d"), joinOf("e"), joinOf("f"),
		{Op: Remove, Node: "d"}, {Op: Remove, Node: "e"}, {Op: Remove, Node: "f"},
	} {
		c = applyAll(t, c, change)
		if !slices.Equal(c.Hosts[0], want) || c.Hosts[1][0] == want[0] {
			t.Errorf("after a %s, the active shards are on %v, want shard 0 on %v and two leaders", change.Op, c.ActiveHosts(), want)
		}
	}
}

func TestDefaultClusterKeepsItsFirstRevision(t *testing.T) {
	if c := applyAll(t, formedBy("abc", 1), ReplanChange(), FollowShard0Change()); c.Revision != 0 {
		t.Errorf("the cluster has revision %d, want 0", c.Revision)
	}
}

func TestFollowingKeepsActiveShardsAndPins(t *testing.T) {
	c := formedBy("abcdef", 2)
	c.Hosts[1] = c.Hosts[0]
	next := applyAll(t, c, FollowShard0Change())
	checkInactiveShardsFollow(t, next)
	if !next.ActiveHosts().Equal(c.ActiveHosts()) {
		t.Errorf("the active shards moved from %v to %v", c.ActiveHosts(), next.ActiveHosts())
	}
	next = applyAll(t, c, Change{Op: SetPreferredLeader, Shard: 3, Node: "e"}, FollowShard0Change(), joinOf("g"))
	if got := next.PinnedLeader(3); got != "e" {
		t.Errorf("the inactive shard is pinned to %q, want e", got)
	}
	checkInactiveShardsFollow(t, applyAll(t, next, Change{Op: Remove, Node: "e"}))
}

func TestReplacementInAnotherZonePlansAgain(t *testing.T) {
	inZone := func(id, zone string) Change {
		join := joinOf(id)
		join.Member.Zone = zone
		return join
	}
	c := formedBy("abc", 1)
	for i, zone := range []string{"x", "y", "z"} {
		c.Members[i].Zone = zone
	}
	c = applyAll(t, c, inZone("d", "z"))
	for zone, want := range map[string]string{"z": "[c a b]", "x": "[c d b]"} {
		next := applyAll(t, c, Change{Op: Replace, Node: "c"}, inZone("c", zone))
		if got := fmt.Sprint(next.Hosts[0]); got != want {
			t.Errorf("after a replacement in zone %s, shard 0 is on %s, want %s", zone, got, want)
		}
		checkInactiveShardsFollow(t, next)
	}
}
