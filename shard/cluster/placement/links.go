package placement

import (
	"maps"
	"slices"
	"time"
)

// Every request passes through the leader, but a commit waits only for the fastest followers. A node whose network
// link loses packets or goes down repeatedly therefore harms sales most while it leads. This file decides which nodes
// have such a poor link. Nodes can only measure the paths between them, and a poor link affects both ends of each path.
const (
	// A path is poor if it loses at least poorLossRatio of its packets. The losses must be spread over minLossySeconds,
	// counted at both ends, so that one burst does not suffice. A path is also poor after minOutages.
	poorLossRatio   = 0.02
	minLossySeconds = 5
	minOutages      = 2

	// A path is good in comparison with a node if it loses less by lossFactor. A path that is merely not poor yet says
	// nothing, because a path with little traffic shows the same loss later.
	lossFactor = 4

	// minSentPackets is the number of packets from which a path counts as measured.
	minSentPackets = 50

	// poorLinkHold is how long a link remains poor after the last poll that showed it to be.
	poorLinkHold = time.Minute
	// peerVerdictHold is how long the verdict of another node applies. It spans a few polls, because some of them fail.
	peerVerdictHold = 15 * time.Second
)

// Path holds the recent measurements of the connection between two nodes.
type Path struct {
	Sent         int // The number of packets that were sent.
	Lost         int // The number of those packets that did not arrive.
	LossySeconds int // The number of seconds in which a packet was lost.
	Outages      int // How often the path delivered nothing for a while, and then recovered.
}

func (p Path) add(other Path) Path {
	return Path{
		Sent:         p.Sent + other.Sent,
		Lost:         p.Lost + other.Lost,
		LossySeconds: p.LossySeconds + other.LossySeconds,
		Outages:      max(p.Outages, other.Outages), // Both ends notice the same outages.
	}
}

func (p Path) lossRatio() float64 { return float64(p.Lost) / float64(max(p.Sent, 1)) }

func (p Path) isPoor() bool {
	return p.Outages >= minOutages || p.LossySeconds >= minLossySeconds && p.lossRatio() >= poorLossRatio
}

// isMuchBetterThan reports whether p is good in comparison with the sum of a node's paths.
func (p Path) isMuchBetterThan(sum Path) bool {
	hasFewOutages := p.Outages == 0 || p.Outages*lossFactor <= sum.Outages
	return !p.isPoor() && hasFewOutages && p.lossRatio()*lossFactor <= max(sum.lossRatio(), poorLossRatio)
}

// LinkReport is what one node reports about the network.
type LinkReport struct {
	// Paths holds the node's measurements, by peer.
	Paths map[string]Path
	// Verdict is the node's LinkState.Verdict.
	Verdict []string
}

// LinkState says which nodes have a poor link. The zero value is a cluster without one.
//
// If all paths become poor, the links of all nodes become poor at the same time, and recover at the same time. No node is
// then a better leader than another.
type LinkState struct {
	lastSuspects []string             // The nodes that the previous poll showed to have a poor link.
	poorUntil    map[string]time.Time // The verdict of this node.
	namedUntil   map[string]time.Time // The verdicts of all nodes, so that two leaders do not disagree.
}

// Next returns the state after another poll. reports has an element for this node, and for each node that responded.
// Two consecutive polls must agree before a link becomes poor.
func (s LinkState) Next(now time.Time, reports map[string]LinkReport) LinkState {
	next := LinkState{poorUntil: withoutExpired(s.poorUntil, now), namedUntil: withoutExpired(s.namedUntil, now)}
	for _, report := range reports {
		for _, node := range report.Verdict {
			next.namedUntil[node] = now.Add(peerVerdictHold)
		}
	}
	next.lastSuspects = next.findPoorLinks(reports)
	isNew := func(node string) bool { return !slices.Contains(s.lastSuspects, node) && next.poorUntil[node].IsZero() }
	if !slices.ContainsFunc(next.lastSuspects, isNew) {
		for _, node := range next.lastSuspects {
			next.poorUntil[node] = now.Add(poorLinkHold)
		}
	}
	return next
}

// Verdict returns the sorted nodes that have a poor link according to this node's own polls.
func (s LinkState) Verdict() []string { return slices.Sorted(maps.Keys(s.poorUntil)) }

// IsPoor reports whether a node has a poor link according to any node.
func (s LinkState) IsPoor(node string) bool {
	return !s.poorUntil[node].IsZero() || !s.namedUntil[node].IsZero()
}

// withoutExpired returns a copy of deadlines without those that have passed.
func withoutExpired(deadlines map[string]time.Time, now time.Time) map[string]time.Time {
	kept := make(map[string]time.Time)
	for node, deadline := range deadlines {
		if deadline.After(now) {
			kept[node] = deadline
		}
	}
	return kept
}

// findPoorLinks returns the nodes to which one poll attributes the poor paths.
//
// A link that is already poor needs no comparison with a better node. Otherwise, its node would lead again as soon as
// another node stopped or lost a few packets. The exception is a majority of poor links, which must recover together.
func (s LinkState) findPoorLinks(reports map[string]LinkReport) (nodes []string) {
	paths := mergePaths(reports)
	areMostLinksPoor := s.areMostLinksPoor(paths)
	areAllPoor := true
	for node := range paths {
		isPoor := paths.areMostPoor(node)
		isKnown := s.IsPoor(node) && !areMostLinksPoor
		if isPoor && (isKnown || paths.hasBetterNodeThan(node)) {
			nodes = append(nodes, node)
		}
		_, hasReported := reports[node] // Without all reports, a node with a poor link sees only poor paths.
		areAllPoor = areAllPoor && isPoor && hasReported
	}
	if len(nodes) == 0 && areAllPoor {
		return slices.Collect(maps.Keys(paths))
	}
	return nodes
}

// areMostLinksPoor reports whether more than half of the nodes in paths already have a poor link.
func (s LinkState) areMostLinksPoor(paths pathTable) bool {
	poor := 0
	for node := range paths {
		if s.IsPoor(node) {
			poor++
		}
	}
	return 2*poor > len(paths)
}

// pathTable holds each measured path under both of its ends.
type pathTable map[string]map[string]Path

// mergePaths combines the measurements from both ends of each path. Each end sees only the loss of its own packets.
func mergePaths(reports map[string]LinkReport) pathTable {
	table := make(pathTable)
	set := func(from, to string, path Path) {
		if table[from] == nil {
			table[from] = make(map[string]Path)
		}
		table[from][to] = path
	}
	for node, report := range reports {
		for peer, outgoing := range report.Paths {
			path := outgoing.add(reports[peer].Paths[node])
			if path.Sent >= minSentPackets || path.isPoor() {
				set(node, peer, path)
				set(peer, node, path)
			}
		}
	}
	return table
}

// areMostPoor reports whether more than half of a node's paths are poor.
func (t pathTable) areMostPoor(node string) bool {
	poor := 0
	for _, path := range t[node] {
		if path.isPoor() {
			poor++
		}
	}
	return 2*poor > len(t[node])
}

// hasBetterNodeThan reports whether another node has much better paths to at least half of the remaining nodes.
// It returns false if the node has only one measured path, because the other end of that path can be at fault.
func (t pathTable) hasBetterNodeThan(node string) bool {
	if len(t[node]) == 1 {
		return false
	}
	var sum Path
	for _, path := range t[node] {
		sum = sum.add(path)
	}
	for other, paths := range t {
		better, remaining := 0, 0
		for peer, path := range paths {
			if other == node || peer == node {
				continue
			}
			remaining++
			if path.isMuchBetterThan(sum) {
				better++
			}
		}
		if better > 0 && 2*better >= remaining {
			return true
		}
	}
	return false
}
