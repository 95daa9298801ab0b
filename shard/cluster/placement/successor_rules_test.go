package placement

import (
	"slices"
	"time"
)

// This file states the rules for choosing a successor. It calls no code of the package, and knows only two fsync latencies.

const (
	fast = time.Millisecond
	slow = 200 * time.Millisecond
)

// hasFastQuorumWithout reports whether most voters are known to commit quickly, not counting v.
func hasFastQuorumWithout(g *Group, v *Voter) bool {
	count := 0
	if v != &g.Leader && g.Leader.FsyncLatency == fast {
		count++
	}
	for i := range g.Followers {
		if f := &g.Followers[i]; f != v && f.WouldVote && f.Lag == 0 && f.FsyncLatency == fast {
			count++
		}
	}
	return 2*count > len(g.Followers)+1
}

func seemsSlow(g *Group, v *Voter) bool {
	return v.SlowDisk || v != &g.Leader && v.FsyncLatency == slow && hasFastQuorumWithout(g, v)
}

// health is higher for a better node.
func health(g *Group, v *Voter) int {
	isSlow := seemsSlow(g, v)
	worstFirst := []bool{v.Position < 0, v.Drained, v.Partitioned, v.PoorLink && isSlow, v.PoorLink, isSlow, true}
	return slices.Index(worstFirst, true)
}

func precedes(g *Group, a, b *Voter) bool {
	difference := health(g, a) - health(g, b)
	return difference > 0 || difference == 0 && a.Position < b.Position
}

func anyFollower(g *Group, matches func(*Voter) bool) bool {
	for i := range g.Followers {
		if matches(&g.Followers[i]) {
			return true
		}
	}
	return false
}

// objectionTo returns the rule that forbids a transfer to v, or "" if there is none.
func objectionTo(g *Group, reason Reason, v *Voter) string {
	isUnknown := v.Fitness == FitnessUnknown
	switch {
	case v.Fitness == Unfit:
		return "an unfit voter never leads"
	case isUnknown && (v.Lag > 0 || !v.Connected):
		return "a voter that may be down never leads"
	case v.Lag > 0 && !anyFollower(g, func(f *Voter) bool { return f.Fitness == Unfit }):
		return "Raft chooses among lagging voters, unless it could choose an unfit voter"
	case reason == MustLeave:
		return ""
	case v.Lag > 0 || v.BackedOff:
		return "a leader that can stay risks no transfer that is likely to fail"
	case !precedes(g, v, &g.Leader):
		return "a leader that can stay never chooses a voter that would hand leadership back"
	case reason == EscapeSlowDisk:
		return objectionToEscape(g, v)
	case isUnknown && (!g.Leader.Drained || anyFollower(g, func(f *Voter) bool { return f.WouldVote && f.Lag == 0 })):
		return "only a drained leader without any useful status rebalances blindly"
	case health(g, v) == health(g, &g.Leader):
		return objectionAmongEquals(g, v)
	}
	return ""
}

func objectionToEscape(g *Group, v *Voter) string {
	switch {
	case !g.Leader.SlowDisk || g.Leader.FsyncLatency != slow:
		return "entries are abandoned only if the disk has been slow, and still is"
	case !hasFastQuorumWithout(g, &g.Leader):
		return "a takeover needs a fast quorum without the leader"
	case v.Fitness != Fit || seemsSlow(g, v):
		return "a takeover needs a fit and fast successor"
	}
	return ""
}

func objectionAmongEquals(g *Group, v *Voter) string {
	isFirst := !anyFollower(g, func(f *Voter) bool { return !f.Drained && f.Position >= 0 && f.Position < v.Position })
	spreads := g.SharesSales && v.SpreadsLeaders
	isOperatorsChoice := isFirst && g.Pinned
	switch {
	case v.Drained || !isFirst && !spreads:
		return "a transfer must improve something"
	case g.LeaderSaturated && !v.HasSpareCPU && !isOperatorsChoice:
		return "overload postpones balancing"
	}
	return ""
}

// flaws lists what speaks against a successor, with the most important flaw first.
func flaws(g *Group, v *Voter) [6]int {
	oneIf := func(condition bool) int {
		if condition {
			return 1
		}
		return 0
	}
	return [...]int{oneIf(v.Lag > 0), oneIf(v.Fitness != Fit), oneIf(v.BackedOff), int(v.Lag), -health(g, v), v.Position}
}

// brokenRule returns the rule that a choice breaks, or "" if it breaks none.
func brokenRule(g *Group, reason Reason, choice string) string {
	isAllowed := func(v *Voter) bool { return objectionTo(g, reason, v) == "" }
	if choice == Stay {
		if anyFollower(g, isAllowed) {
			return "the leader hands over if no rule forbids it"
		}
		return ""
	}
	i := slices.IndexFunc(g.Followers, func(v Voter) bool { return v.Name == choice })
	if i < 0 {
		return "the successor is a follower"
	}
	chosen := flaws(g, &g.Followers[i])
	isBetter := func(v *Voter) bool {
		other := flaws(g, v)
		return slices.Compare(other[:], chosen[:]) < 0 && isAllowed(v)
	}
	if anyFollower(g, isBetter) {
		return "no allowed voter is better than the successor"
	}
	return objectionTo(g, reason, &g.Followers[i])
}
