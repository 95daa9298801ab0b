// Package placement decides which node hosts which shard.
//
// It is a pure planner: node names in, a table out. It reads no clock and no
// network, so every node that knows the members computes the same table.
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
	Zone string // what fails together; empty: not known
}

// Table has the names of the hosts by shard. The first host of a shard is the one that should lead
// it.
type Table [][]string

// Plan gives every shard its replicas on the nodes, and changes as little of a table as it takes
// for that and for an even load: the numbers of replicas on two nodes differ by at most one, and the
// shards that nodes lead are as even as their hosts allow. A shard's replicas are in different zones
// where that is possible, which goes before an even load. A node that is not among nodes loses
// its replicas.
//
// The result depends on the arguments alone, but not on the order of nodes.
func Plan(nodes []Node, replicas int, current Table) (Table, error) {
	p := &planner{nodes: make(map[string]Node, len(nodes)), load: make(map[string]int, len(nodes))}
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

// planner is a table in the making.
type planner struct {
	nodes map[string]Node
	names []string // sorted
	table Table
	load  map[string]int // replicas by node
}

// keepValidHosts takes over what may stay of a table.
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
	p.load[name]++
}

// bestNewHost is the node that should get another replica of a shard.
func (p *planner) bestNewHost(s int) string {
	free := slices.DeleteFunc(slices.Clone(p.names), func(n string) bool { return slices.Contains(p.table[s], n) })
	return slices.MinFunc(free, func(a, b string) int {
		return cmp.Or(
			cmp.Compare(p.sameZonePairs(append(slices.Clone(p.table[s]), a)), p.sameZonePairs(append(slices.Clone(p.table[s]), b))),
			cmp.Compare(p.load[a], p.load[b]),
			cmp.Compare(a, b))
	})
}

// spreadAcrossZones moves a replica out of a zone that has others of its shard, if a zone is free; false: none
// is.
func (p *planner) spreadAcrossZones(s int) bool {
	hosts := p.table[s]
	for i, from := range slices.Backward(hosts) {
		rest := slices.Delete(slices.Clone(hosts), i, i+1)
		p.table[s] = rest
		to := p.bestNewHost(s) // it may be the same
		p.table[s] = hosts
		if p.sameZonePairs(append(rest, to)) < p.sameZonePairs(hosts) {
			hosts[i] = to
			p.load[from]--
			p.load[to]++
			return true
		}
	}
	return false
}

// sameZonePairs counts the pairs of hosts that are in one zone.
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

// balanceReplicas moves a replica from a node with more to one with at least two fewer, unless that would
// crowd a zone; false: there is none to move.
func (p *planner) balanceReplicas() bool {
	byLoad := slices.Clone(p.names)
	slices.SortStableFunc(byLoad, func(a, b string) int { return cmp.Compare(p.load[a], p.load[b]) })
	for _, to := range byLoad {
		for _, from := range slices.Backward(byLoad) {
			if p.load[from]-p.load[to] < 2 {
				break
			}
			if p.moveReplica(from, to) {
				return true
			}
		}
	}
	return false
}

// moveReplica moves a replica of some shard that only one of two nodes hosts: rather one that it does not
// lead.
func (p *planner) moveReplica(from, to string) bool {
	chosen, position := -1, 0
	for s, hosts := range p.table {
		i := slices.Index(hosts, from)
		if i <= position && chosen >= 0 || i < 0 || slices.Contains(hosts, to) {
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
	p.load[from]--
	p.load[to]++
	return true
}

// balanceLeaders has a node that leads at least two shards more than another one lead one less, and that one lead one
// more. Where they share no shard, nodes between them pass one on. False: leaders are as even as hosts allow.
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

// leaderMove makes another host of a shard its leader.
type leaderMove struct {
	shard int
	to    string
}

// findLeaderMoves finds the shortest way to pass the lead of one shard from a node to one that is wanted:
// each node on the way gets one and gives one.
func (p *planner) findLeaderMoves(from string, wanted func(string) bool) []leaderMove {
	pathTo := map[string][]leaderMove{from: nil}
	for queue := []string{from}; len(queue) > 0; queue = queue[1:] {
		node := queue[0]
		for s, hosts := range p.table {
			if hosts[0] != node {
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
