// Package placement decides which nodes host each shard, and which of them leads it.
//
// The package consists of pure functions that use neither a clock nor the network, so every node that knows the
// members computes the same placement.
package placement

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// Node is a node that may host replicas.
type Node struct {
	Name string
	Zone string // The node's failure domain, or empty if it is unknown.
}

// Table lists the names of the nodes that host each shard, indexed by shard. The first host of a shard is its
// preferred leader.
type Table [][]string

// Equal reports whether both tables have the same hosts in the same order.
func (t Table) Equal(other Table) bool { return slices.EqualFunc(t, other, slices.Equal) }

// Plan returns a table that gives each shard the requested number of replicas on the given nodes, with few changes
// to the current table. Replicas on nodes that are not listed are moved. The goals are, in order of priority:
//   - The pinned shards keep their first host.
//   - The replicas of a shard are in different zones where possible.
//   - The numbers of replicas on any two nodes differ by at most one.
//   - The preferred leaders are spread as evenly as the hosts allow.
//   - If shard 0 is pinned, the replicas of other shards move rather than its own.
//
// The result is deterministic, and does not depend on the order of nodes.
func Plan(nodes []Node, replicas int, current Table, pinned ...int) (Table, error) {
	p := &planner{
		nodes:           make(map[string]Node, len(nodes)),
		replicasPerNode: make(map[string]int, len(nodes)),
		pinned:          pinned,
	}
	for _, n := range nodes {
		if _, duplicate := p.nodes[n.Name]; duplicate || n.Name == "" {
			return nil, fmt.Errorf("node %q has an empty or duplicate name", n.Name)
		}
		p.nodes[n.Name] = n
		p.names = append(p.names, n.Name)
	}
	slices.Sort(p.names)
	switch {
	case replicas < 1 || len(current) < 1:
		return nil, errors.New("a cluster requires at least one shard and one replica per shard")
	case len(nodes) < replicas:
		return nil, fmt.Errorf("%d replicas per shard require at least that many nodes, but there are only %d", replicas, len(nodes))
	}
	p.keepValidHosts(current, replicas)
	for s := range p.table {
		for len(p.table[s]) < replicas {
			p.addReplica(s, p.bestNewHost(s))
		}
	}
	for s := range p.table {
		for p.spreadAcrossZones(s) {
		}
	}
	for p.balanceReplicas() {
	}
	for p.balanceLeaders() {
	}
	return p.table, nil
}

// planner holds the table that Plan is building.
type planner struct {
	nodes           map[string]Node
	names           []string // The sorted node names.
	table           Table
	replicasPerNode map[string]int // The number of replicas on each node.
	pinned          []int          // The shards that keep their first host.
}

// isPinned reports whether the host at position i of shard s must stay there.
func (p *planner) isPinned(s, i int) bool { return i == 0 && slices.Contains(p.pinned, s) }

// keepValidHosts initializes the table from current. It drops the hosts that no longer exist or exceed the number
// of replicas.
func (p *planner) keepValidHosts(current Table, replicas int) {
	p.table = make(Table, len(current))
	for s, hosts := range current {
		for _, h := range hosts {
			if _, ok := p.nodes[h]; ok && len(p.table[s]) < replicas {
				p.addReplica(s, h)
			}
		}
	}
}

func (p *planner) addReplica(s int, name string) {
	p.table[s] = append(p.table[s], name)
	p.replicasPerNode[name]++
}

// bestNewHost returns the best node for another replica of shard s. It prefers an unused zone, and then the lowest
// load.
func (p *planner) bestNewHost(s int) string {
	free := slices.DeleteFunc(slices.Clone(p.names), func(n string) bool { return slices.Contains(p.table[s], n) })
	pairsWith := func(node string) int { return p.sameZonePairs(append(slices.Clone(p.table[s]), node)) }
	return slices.MinFunc(free, func(a, b string) int {
		return cmp.Or(
			cmp.Compare(pairsWith(a), pairsWith(b)),
			cmp.Compare(p.replicasPerNode[a], p.replicasPerNode[b]),
			cmp.Compare(a, b))
	})
}

// spreadAcrossZones moves one replica of shard s to another node if fewer replicas then share a zone. It reports
// whether it moved one.
func (p *planner) spreadAcrossZones(s int) bool {
	hosts := p.table[s]
	for i, from := range slices.Backward(hosts) {
		if p.isPinned(s, i) {
			continue
		}
		rest := slices.Delete(slices.Clone(hosts), i, i+1)
		p.table[s] = rest
		to := p.bestNewHost(s) // This may be the same node.
		p.table[s] = hosts
		if p.sameZonePairs(append(rest, to)) < p.sameZonePairs(hosts) {
			hosts[i] = to
			p.replicasPerNode[from]--
			p.replicasPerNode[to]++
			return true
		}
	}
	return false
}

// sameZonePairs returns the number of pairs of hosts that share a zone.
func (p *planner) sameZonePairs(hosts []string) (pairs int) {
	for i, a := range hosts {
		for _, b := range hosts[:i] {
			if zone := p.nodes[a].Zone; zone != "" && zone == p.nodes[b].Zone {
				pairs++
			}
		}
	}
	return pairs
}

// balanceReplicas moves one replica from a node to another that has at least two replicas fewer, unless more
// replicas would then share a zone. It reports whether it moved one.
func (p *planner) balanceReplicas() bool {
	byLoad := slices.Clone(p.names)
	slices.SortStableFunc(byLoad, func(a, b string) int { return cmp.Compare(p.replicasPerNode[a], p.replicasPerNode[b]) })
	for _, to := range byLoad {
		for _, from := range slices.Backward(byLoad) {
			if p.replicasPerNode[from]-p.replicasPerNode[to] < 2 {
				break
			}
			if p.moveReplica(from, to) {
				return true
			}
		}
	}
	return false
}

// moveReplica moves one replica between two nodes, for a shard that the target does not host yet. It prefers a
// shard that the source does not lead, and reports whether it found a shard.
func (p *planner) moveReplica(from, to string) bool {
	chosen, position := -1, 0
	for s, hosts := range p.table {
		i := slices.Index(hosts, from)
		isPreferred := chosen < 0 || i > position || chosen == 0 && p.isPinned(0, 0)
		if !isPreferred || i < 0 || slices.Contains(hosts, to) || p.isPinned(s, i) {
			continue
		}
		moved := slices.Clone(hosts)
		moved[i] = to
		if p.sameZonePairs(moved) <= p.sameZonePairs(hosts) {
			chosen, position = s, i
		}
	}
	if chosen < 0 {
		return false
	}
	p.table[chosen][position] = to
	p.replicasPerNode[from]--
	p.replicasPerNode[to]++
	return true
}

// balanceLeaders shifts one preferred leadership from a node to another that leads at least two shards fewer. If
// the two nodes share no shard, the leadership is passed along through other nodes. It returns false if no such
// shift is possible.
func (p *planner) balanceLeaders() bool {
	leads := make(map[string]int)
	for _, hosts := range p.table {
		leads[hosts[0]]++
	}
	byLeads := slices.Clone(p.names)
	slices.SortStableFunc(byLeads, func(a, b string) int { return cmp.Compare(leads[b], leads[a]) })
	for _, from := range byLeads {
		path := p.findLeaderMoves(from, func(to string) bool { return leads[from]-leads[to] >= 2 })
		for _, step := range path {
			hosts := p.table[step.shard]
			i := slices.Index(hosts, step.to)
			hosts[0], hosts[i] = hosts[i], hosts[0]
		}
		if path != nil {
			return true
		}
	}
	return false
}

// leaderMove makes another host the preferred leader of a shard.
type leaderMove struct {
	shard int
	to    string
}

// findLeaderMoves returns the shortest chain of moves that passes one leadership from the node from to a node for
// which wanted is true. Each intermediate node gains one shard and loses another. It returns nil if there is no
// such chain.
func (p *planner) findLeaderMoves(from string, wanted func(string) bool) []leaderMove {
	pathTo := map[string][]leaderMove{from: nil}
	for queue := []string{from}; len(queue) > 0; queue = queue[1:] {
		node := queue[0]
		for s, hosts := range p.table {
			if hosts[0] != node || p.isPinned(s, 0) {
				continue
			}
			for _, to := range hosts[1:] {
				if _, seen := pathTo[to]; seen {
					continue
				}
				pathTo[to] = append(slices.Clone(pathTo[node]), leaderMove{s, to})
				if wanted(to) {
					return pathTo[to]
				}
				queue = append(queue, to)
			}
		}
	}
	return nil
}
