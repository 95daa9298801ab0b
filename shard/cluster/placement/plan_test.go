package placement

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"stockade/internal/testutil/testseed"

	"pgregory.net/rapid"
)

// TestPlanAfterRandomMemberChanges adds and removes random nodes. After each change, the replicas of every shard
// must be on distinct existing nodes and spread over the zones. Replicas and leaders must be balanced, and few
// replicas may move.
func TestPlanAfterRandomMemberChanges(t *testing.T) {
	testseed.Check(t, func(t *rapid.T) {
		shards := rapid.IntRange(1, 20).Draw(t, "shards")
		zones := rapid.IntRange(0, 4).Draw(t, "zones")
		table, nodes := make(Table, shards), map[string]Node{}
		for i := range 3 {
			nodes[fmt.Sprint("n", i)] = newNode(i, zones)
		}
		for i := range rapid.IntRange(1, 12).Draw(t, "changes") {
			if len(nodes) > 3 && rapid.Bool().Draw(t, "one goes") {
				delete(nodes, rapid.SampledFrom(slices.Sorted(maps.Keys(nodes))).Draw(t, "who"))
			} else {
				nodes[fmt.Sprint("n", i+3)] = newNode(i+3, zones)
			}
			next, err := Plan(slices.Collect(maps.Values(nodes)), 3, table)
			if err != nil {
				t.Fatal(err)
			}
			checkTable(t, next, nodes, zones)
			again, err := Plan(slices.Collect(maps.Values(nodes)), 3, next)
			if err != nil || fmt.Sprint(again) != fmt.Sprint(next) {
				t.Fatalf("planning again changed %v to %v (error %v), want no change", next, again, err)
			}
			if moved, maxMoved := countMovedReplicas(table, next), 3*shards/len(nodes)+3; i > 0 && zones == 0 && moved > maxMoved {
				t.Fatalf("%d replicas moved, want at most %d: %v became %v", moved, maxMoved, table, next)
			}
			table = next
		}
	})
}

func newNode(i, zones int) Node {
	n := Node{Name: fmt.Sprint("n", i)}
	if zones > 0 {
		n.Zone = fmt.Sprint("z", i%zones)
	}
	return n
}

func checkTable(t *rapid.T, table Table, nodes map[string]Node, zones int) {
	load, leads := make(map[string]int), make(map[string]int)
	allZones := make(map[string]bool)
	for _, n := range nodes {
		allZones[n.Zone] = true
	}
	for s, hosts := range table {
		used := make(map[string]bool)
		for _, h := range hosts {
			if _, ok := nodes[h]; !ok {
				t.Fatalf("shard %d is on the removed node %s, want only existing nodes", s, h)
			}
			load[h]++
			used[nodes[h].Zone] = true
		}
		leads[hosts[0]]++
		if len(slices.Compact(slices.Sorted(slices.Values(hosts)))) != 3 {
			t.Fatalf("shard %d is on %v, want 3 distinct nodes", s, hosts)
		}
		if zones > 0 && len(used) < min(3, len(allZones)) {
			t.Fatalf("shard %d is on %v, in %d of %d zones, want as many zones as possible", s, hosts, len(used), len(allZones))
		}
	}
	if zones > 0 {
		return // Zones take priority over balance.
	}
	names := slices.Collect(maps.Keys(nodes))
	if imbalance(names, load) > 1 || imbalance(names, leads) > 1 {
		t.Fatalf("the loads are %v and the leaders %v in %v, want differences of at most 1", load, leads, table)
	}
}

// countMovedReplicas returns the number of replicas in after that are not in before.
func countMovedReplicas(before, after Table) (n int) {
	for s := range after {
		for _, h := range after[s] {
			if !slices.Contains(before[s], h) {
				n++
			}
		}
	}
	return n
}

// imbalance returns the difference between the largest and the smallest count.
func imbalance(nodes []string, counts map[string]int) int {
	low, high := counts[nodes[0]], counts[nodes[0]]
	for _, n := range nodes {
		low, high = min(low, counts[n]), max(high, counts[n])
	}
	return high - low
}
