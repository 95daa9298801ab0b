package placement

import (
	"math"
	"slices"
	"time"
)

// Group has the facts from which the leader of a shard chooses its successor.
type Group struct {
	Leader    Voter
	Followers []Voter // The other voters.

	Pinned          bool // An operator has chosen the first host.
	LeaderSaturated bool // The leader's node uses all of its CPU time.
	SharesSales     bool // The shard is one of several active shards.

	isMoving bool // See MarkMoving.
}

// MarkMoving records that the shard's replicas are moving. A transfer restarts the copy to a new replica, so only a
// HealthierNode then counts as a gain. A move can wait indefinitely for a node that is down, so the voters that it will
// remove may lead meanwhile.
func (g *Group) MarkMoving() {
	g.isMoving = true
	g.Leader.rankAsHost()
	g.AllowOutgoingSuccessors()
}

// AllowOutgoingSuccessors lets the followers that a move will remove take over. They rank after equally healthy hosts.
// A leader that is the next voter to leave would otherwise stall the move whenever the only new voter is down.
func (g *Group) AllowOutgoingSuccessors() {
	for i := range g.Followers {
		g.Followers[i].rankAsHost()
	}
}

// rankAsHost makes an unassigned voter rank as the last host.
func (v *Voter) rankAsHost() {
	if v.Position == Unassigned {
		v.Position = math.MaxInt
	}
}

// Reason says why a leader looks for a successor.
type Reason uint8

// These are the reasons for which a leader looks for a successor.
const (
	Rebalance      Reason = iota // The leader can stay, and hands over only for a Gain.
	EscapeSlowDisk               // The leader would hand over at once, and abandon the entries in flight.
	MustLeave                    // The leader is stopping, or cannot serve.
)

// Stay is the result of ChooseSuccessor if no follower should take over. A leader that must leave then lets Raft choose
// the most up-to-date voter.
const Stay = ""

// ChooseSuccessor returns the name of the follower that should take over, or Stay. The reason decides which followers
// are acceptable, but not their order.
func ChooseSuccessor(g *Group, reason Reason) string {
	best := Voter{Name: Stay}
	for _, v := range g.Followers {
		// A disk is known to be slow only after some seconds, so the current latency counts against a successor too.
		v.SlowDisk = v.SlowDisk || g.isBottleneck(&v)
		if g.accepts(&v, reason) && (best.Name == Stay || v.isBetterSuccessorThan(&best)) {
			best = v
		}
	}
	return best.Name
}

// accepts reports whether a transfer to v is better than Stay.
func (g *Group) accepts(v *Voter, reason Reason) bool {
	switch {
	case !g.isReadyEnough(v, reason):
		return false
	case reason == MustLeave:
		return true
	case v.BackedOff:
		return false
	case reason == EscapeSlowDisk:
		// The followers must form a fast quorum. Without one, commits would be no faster, and the successor would need the
		// vote of the leader, which may have a longer log.
		return g.Leader.SlowDisk && !v.SlowDisk && v.Outranks(&g.Leader) && g.isBottleneck(&g.Leader)
	}
	return g.isWorthTransfer(v)
}

// isReadyEnough reports whether the reason justifies the risk that v cannot take over.
func (g *Group) isReadyEnough(v *Voter, reason Reason) bool {
	switch v.readiness() {
	case ready:
		return true
	case unverified:
		// The leader may be the node that cannot open connections. It must still be possible to drain or stop that node.
		isDrainedWithoutStatuses := g.Leader.Drained && !slices.ContainsFunc(g.Followers, isVoting)
		return reason == MustLeave || reason == Rebalance && isDrainedWithoutStatuses
	case lagging:
		// Raft knows better which voter is the most up to date, but could choose an unfit one.
		return reason == MustLeave && slices.ContainsFunc(g.Followers, func(f Voter) bool { return f.Fitness == Unfit })
	default:
		return false
	}
}

// isWorthTransfer reports whether the gain of a transfer to v justifies a pause of sales.
func (g *Group) isWorthTransfer(v *Voter) bool {
	// A transfer from a saturated node to a busy one tends to time out, and to cause further elections.
	hasCPUTime := !g.LeaderSaturated || v.HasSpareCPU
	switch g.possibleGainOf(v) {
	case HealthierNode:
		return true
	case PreferredLeader:
		return hasCPUTime || g.Pinned
	case EvenLoad:
		return hasCPUTime && v.SpreadsLeaders
	default:
		return false
	}
}

// Gain is what a transfer of leadership improves. Higher values matter more.
type Gain uint8

// These are the values of Gain.
const (
	NoGain          Gain = iota
	EvenLoad             // The leaders of the active shards are spread more evenly.
	PreferredLeader      // The successor is the first host that is not drained.
	HealthierNode        // The successor's node has a lesser fault than the leader's, or none.
)

// PossibleGain returns the most that rebalancing could gain. It needs no statuses of the followers, so a leader that has
// nothing to gain requests none.
func (g *Group) PossibleGain() (gain Gain) {
	for i := range g.Followers {
		gain = max(gain, g.possibleGainOf(&g.Followers[i]))
	}
	return gain
}

func (g *Group) possibleGainOf(v *Voter) Gain {
	isPreferredToV := func(f Voter) bool { return f.Position != Unassigned && f.Position < v.Position && !f.Drained }
	switch {
	case v.Lag > 0 || !v.Outranks(&g.Leader): // Leadership moves only up the ranking, so it comes to rest.
		return NoGain
	case v.penalty() < g.Leader.penalty():
		return HealthierNode
	case v.Drained || g.isMoving:
		return NoGain
	case !slices.ContainsFunc(g.Followers, isPreferredToV):
		return PreferredLeader
	case g.SharesSales:
		return EvenLoad
	}
	return NoGain
}

// isBottleneck reports whether a quorum without v currently has much faster disks than v.
func (g *Group) isBottleneck(v *Voter) bool {
	if v.FsyncLatency <= SlowFsync {
		return false
	}
	var latencies []time.Duration
	include := func(other *Voter) {
		if other.Name != v.Name && other.FsyncLatency > 0 {
			latencies = append(latencies, other.FsyncLatency)
		}
	}
	include(&g.Leader)
	for _, f := range g.Followers {
		if isVoting(f) {
			include(&f)
		}
	}
	return DiskSample{Latency: v.FsyncLatency, Baseline: QuorumLatency(latencies, len(g.Followers)+1)}.IsSlow()
}

// SharesSales reports whether a shard is one of several active shards. The table must list only the active shards.
func (t Table) SharesSales(shard int) bool { return len(t) > 1 && shard < len(t) }

// SpreadsLeaders reports whether the transfer of a shard's leadership from one node to another spreads the leaders more
// evenly. The table must list only the active shards. The argument leaders has the leading node of each shard, and may
// omit the shards that neither node leads.
//
// The shards of a node decide at the same time. So that they do not all move, each assumes that the shards with lower
// numbers move first if they can.
func (t Table) SpreadsLeaders(leaders map[int]string, shard int, from, to string) bool {
	othersOnSource, othersOnTarget := 0, 0
	for other, hosts := range t {
		prefersTarget := slices.Contains(hosts, to) && slices.Index(hosts, to) < slices.Index(hosts, from)
		switch {
		case other == shard:
		case leaders[other] == to, leaders[other] == from && other < shard && prefersTarget:
			othersOnTarget++
		case leaders[other] == from:
			othersOnSource++
		}
	}
	return shard < len(t) && othersOnTarget < othersOnSource
}
