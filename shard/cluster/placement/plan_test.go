package placement

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// A cluster lives through nodes that come and go. After each change every shard has its replicas on
// different nodes that are there, loads and leaders are even, zones are used, and little has moved.
func TestPlanAfterRandomMemberChanges(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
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
				t.Fatalf("a plan is no end: %v became %v, %v", next, again, err)
			}
			if moved, most := countMovedReplicas(table, next), 3*shards/len(nodes)+3; i > 0 && zones == 0 && moved > most {
				t.Fatalf("%d replicas moved, %d are enough: %v became %v", moved, most, table, next)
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
	there := make(map[string]bool)
	for _, n := range nodes {
		there[n.Zone] = true
	}
	for s, hosts := range table {
		used := make(map[string]bool)
		for _, h := range hosts {
			if _, ok := nodes[h]; !ok {
				t.Fatalf("shard %d is on %s, which is gone", s, h)
			}
			load[h]++
			used[nodes[h].Zone] = true
		}
		leads[hosts[0]]++
		if len(slices.Compact(slices.Sorted(slices.Values(hosts)))) != 3 {
			t.Fatalf("shard %d is on %v", s, hosts)
		}
		if zones > 0 && len(used) < min(3, len(there)) {
			t.Fatalf("shard %d is on %v, in %d of %d zones", s, hosts, len(used), len(there))
		}
	}
	if zones > 0 {
		return // zones go before an even load
	}
	names := slices.Collect(maps.Keys(nodes))
	if imbalance(names, load) > 1 || imbalance(names, leads) > 1 {
		t.Fatalf("loads %v and leaders %v are uneven: %v", load, leads, table)
	}
}

// countMovedReplicas counts the replicas that are new in a table.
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

// A group gets from any hosts to any others, one change at a time, with a leader that may be lost
// at each step, and never has fewer voters than it began with.
func TestNextActionConverges(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		all := []string{"a", "b", "c", "d", "e", "f"}
		have := make([]Server, 0, len(all))
		for _, name := range rapid.Permutation(all).Draw(t, "have")[:3] {
			have = append(have, Server{Name: name, Voter: true})
		}
		want := rapid.Permutation(all).Draw(t, "want")[:3]
		leader := have[0].Name
		for range 30 {
			if voters := countVoters(have); voters < 3 || voters > 4 {
				t.Fatalf("%d voters: %v", voters, have)
			}
			action, who := Next(have, want, leader)
			i := slices.IndexFunc(have, func(s Server) bool { return s.Name == who })
			switch action {
			case Learn:
				have = append(have, Server{Name: who})
			case Promote:
				have[i].Voter = true
			case Remove:
				if who == leader {
					t.Fatal("the leader removes itself")
				}
				have = slices.Delete(have, i, i+1)
			case HandOver:
				leader = who
			case Wait:
				if who == "" {
					if len(have) != 3 || slices.ContainsFunc(have, func(s Server) bool { return !s.Voter || !slices.Contains(want, s.Name) }) {
						t.Fatalf("it ends with %v, not with %v", have, want)
					}
					return
				}
				have[i].CaughtUp = true
			}
			if voters := slices.DeleteFunc(slices.Clone(have), func(s Server) bool { return !s.Voter }); rapid.Bool().Draw(t, "the leader is lost") {
				leader = rapid.SampledFrom(voters).Draw(t, "next").Name
			}
		}
		t.Fatalf("no end: %v, want %v", have, want)
	})
}

func countVoters(all []Server) (n int) {
	for _, s := range all {
		if s.Voter {
			n++
		}
	}
	return n
}

// imbalance is the difference between the largest and the smallest count.
func imbalance(nodes []string, counts map[string]int) int {
	low, high := counts[nodes[0]], counts[nodes[0]]
	for _, n := range nodes {
		low, high = min(low, counts[n]), max(high, counts[n])
	}
	return high - low
}
