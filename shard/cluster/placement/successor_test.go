package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testseed"
)

var allReasons = []Reason{Rebalance, EscapeSlowDisk, MustLeave}

// vary returns the given voters, and a copy of each for each of the alternative changes.
func vary(voters []Voter, changes ...func(*Voter)) []Voter {
	all := slices.Clone(voters)
	for _, change := range changes {
		for _, v := range voters {
			change(&v)
			all = append(all, v)
		}
	}
	return all
}

func varyHealth(voters []Voter) []Voter {
	return vary(voters,
		func(v *Voter) { v.SlowDisk = true },
		func(v *Voter) { v.PoorLink = true },
		func(v *Voter) { v.PoorLink, v.SlowDisk = true, true },
		func(v *Voter) { v.Partitioned = true },
		func(v *Voter) { v.Drained = true },
		func(v *Voter) { v.Position = Unassigned },
	)
}

func healthyVoter() Voter {
	return Voter{Connected: true, Fitness: Fit, WouldVote: true, FsyncLatency: fast}
}

// followerStates combines each kind of response with each fault of a node, with and without a backoff.
func followerStates() []Voter {
	states := vary([]Voter{healthyVoter()}, func(v *Voter) { v.FsyncLatency = slow })
	states = vary(states, func(v *Voter) { v.HasSpareCPU = true })
	states = vary(states, func(v *Voter) { v.SpreadsLeaders = true })
	states = append(states,
		Voter{},                        // It has just stopped.
		Voter{Connected: true},         // It has sent no status.
		Voter{Connected: true, Lag: 1}, // It is frozen.
		Voter{Connected: true, FsyncLatency: fast, WouldVote: true},                       // It lacks log time.
		Voter{Connected: true, FsyncLatency: fast, WouldVote: true, Fitness: Unfit},       // It cannot open connections.
		Voter{Connected: true, FsyncLatency: fast, WouldVote: true, Fitness: Fit, Lag: 1}, // It is busy.
		Voter{Connected: true, FsyncLatency: fast, Fitness: Unfit},                        // It is being rebuilt.
	)
	return varyHealth(vary(states, func(v *Voter) { v.BackedOff = true }))
}

// at returns v as the host with the given position, unless v is unassigned.
func at(position int, v Voter) Voter {
	v.Name = "abcdef"[position : position+1]
	if v.Position != Unassigned {
		v.Position = position
	}
	return v
}

func checkChoice(g *Group, reason Reason) error {
	choice := ChooseSuccessor(g, reason)
	if rule := brokenRule(g, reason, choice); rule != "" {
		return fmt.Errorf("for reason %d, the choice is %q, but %s: %+v", reason, choice, rule, *g)
	}
	return nil
}

// TestSuccessorAmongThreeVoters checks every combination of the states of a leader and two followers.
func TestSuccessorAmongThreeVoters(t *testing.T) {
	suite.Require(t, suite.Full) // It checks millions of combinations.
	leaders, followers := varyHealth([]Voter{{FsyncLatency: fast}, {FsyncLatency: slow}}), followerStates()
	for _, test := range []struct {
		reason Reason
		group  Group
	}{
		{MustLeave, Group{LeaderSaturated: true}},
		{EscapeSlowDisk, Group{LeaderSaturated: true}},
		{Rebalance, Group{}},
		{Rebalance, Group{SharesSales: true}},
		{Rebalance, Group{SharesSales: true, LeaderSaturated: true}},
		{Rebalance, Group{SharesSales: true, LeaderSaturated: true, Pinned: true}},
	} {
		g := &test.group
		for position := range 3 {
			for _, leader := range leaders {
				g.Leader = at(position, leader)
				for _, first := range followers {
					for _, second := range followers {
						g.Followers = append(g.Followers[:0], at((position+1)%3, first), at((position+2)%3, second))
						if err := checkChoice(g, test.reason); err != nil {
							t.Fatal(err)
						}
					}
				}
			}
		}
	}
}

// randomGroup returns one to six voters whose facts are independent. A shard with five replicas has six voters during a move.
func randomGroup(random *rand.Rand) *Group {
	rarity := 2 + random.IntN(8)
	rarely := func() bool { return random.IntN(rarity) == 0 }
	often := func() bool { return random.IntN(2) == 0 }
	var voters []Voter
	for _, position := range random.Perm(1 + random.IntN(6)) {
		v := Voter{
			Drained: rarely(), Partitioned: rarely(), PoorLink: rarely(), SlowDisk: rarely(),
			Connected: !rarely(), BackedOff: rarely(),
			Fitness: Fit, WouldVote: !rarely(), FsyncLatency: fast, HasSpareCPU: often(), SpreadsLeaders: often(),
		}
		if rarely() {
			v.Position = Unassigned
		}
		if rarely() {
			v.Lag = 1 + random.Uint64N(2)
		}
		if rarely() {
			v.Fitness = []Fitness{FitnessUnknown, Unfit}[random.IntN(2)]
		}
		if rarely() || v.SlowDisk && often() {
			v.FsyncLatency = []time.Duration{0, slow}[random.IntN(2)]
		}
		voters = append(voters, at(position, v))
	}
	return &Group{Leader: voters[0], Followers: voters[1:], Pinned: often(), LeaderSaturated: often(), SharesSales: often()}
}

func forRandomGroups(t *testing.T, check func(*rapid.T, *Group)) {
	testseed.Check(t, func(t *rapid.T) {
		random := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0))
		for range 200 {
			check(t, randomGroup(random))
		}
	})
}

func TestSuccessorInGroupsOfAnySize(t *testing.T) {
	forRandomGroups(t, func(t *rapid.T, g *Group) {
		for _, reason := range allReasons {
			if err := checkChoice(g, reason); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// TestLeadershipComesToRest lets each successor choose again, while the facts stay the same.
func TestLeadershipComesToRest(t *testing.T) {
	forRandomGroups(t, func(t *rapid.T, g *Group) {
		for range len(g.Followers) + 1 {
			choice := ChooseSuccessor(g, EscapeSlowDisk)
			if choice == Stay {
				choice = ChooseSuccessor(g, Rebalance)
			}
			if choice == Stay {
				return
			}
			i := slices.IndexFunc(g.Followers, func(v Voter) bool { return v.Name == choice })
			g.Leader, g.Followers[i] = g.Followers[i], g.Leader
		}
		t.Fatalf("a voter has led twice, want leadership to come to rest: %+v", *g)
	})
}

// TestPossibleGainNeedsNoStatuses checks that a leader which requests no statuses misses no transfer.
func TestPossibleGainNeedsNoStatuses(t *testing.T) {
	forRandomGroups(t, func(t *rapid.T, g *Group) {
		choice := ChooseSuccessor(g, Rebalance)
		for i, v := range g.Followers {
			g.Followers[i] = Voter{
				Name: v.Name, Position: v.Position, Lag: v.Lag,
				Drained: v.Drained, Partitioned: v.Partitioned, PoorLink: v.PoorLink, SlowDisk: v.SlowDisk,
			}
		}
		if choice != Stay && g.PossibleGain() == NoGain {
			t.Fatalf("no gain seems possible, want one because %s should take over: %+v", choice, *g)
		}
	})
}

func TestSuccessorAmongFiveVoters(t *testing.T) {
	ok, down := healthyVoter(), Voter{Lag: 1000}
	slowDisk := Voter{Fitness: Fit, WouldVote: true, SlowDisk: true, FsyncLatency: slow}
	busy := func(lag uint64) Voter { return Voter{Fitness: Fit, Lag: lag} }
	for name, test := range map[string]struct {
		hosts  []Voter // The hosts are a to e, and e leads.
		reason Reason
		want   string
	}{
		"the winner stays after two failures":    {[]Voter{down, down, ok, ok, ok}, Rebalance, Stay},
		"the second host is back":                {[]Voter{down, ok, ok, ok, ok}, Rebalance, Stay},
		"the first host is back":                 {[]Voter{ok, down, ok, ok, ok}, Rebalance, "a"},
		"three fast disks are a quorum":          {[]Voter{slowDisk, ok, ok, ok, slowDisk}, EscapeSlowDisk, "b"},
		"two fast disks are no quorum":           {[]Voter{slowDisk, down, ok, ok, slowDisk}, EscapeSlowDisk, Stay},
		"the busy voter that lags least is best": {[]Voter{{Fitness: Unfit}, busy(900), busy(300), down, ok}, MustLeave, "c"},
	} {
		for position, v := range test.hosts {
			test.hosts[position] = at(position, v)
		}
		g := Group{Leader: test.hosts[4], Followers: test.hosts[:4]}
		if got := ChooseSuccessor(&g, test.reason); got != test.want {
			t.Errorf("%s: the choice is %q, want %q", name, got, test.want)
		}
	}
}

// TestSimultaneousTransfersSpreadLeaders lets all shards of node c decide at once whether to move to node b.
func TestSimultaneousTransfersSpreadLeaders(t *testing.T) {
	testseed.Check(t, func(t *rapid.T) {
		nodes := []string{"a", "b", "c"}
		table := Table(rapid.SliceOfN(rapid.Permutation(nodes), 1, 12).Draw(t, "table"))
		leaders, counts := map[int]string{}, map[string]int{}
		for shard := range table {
			leaders[shard] = rapid.SampledFrom([]string{"c", "c", "b", "a"}).Draw(t, "leader")
			counts[leaders[shard]]++
		}
		movable, moved := 0, 0
		for shard := range table {
			if leaders[shard] != "c" || slices.Index(table[shard], "c") < slices.Index(table[shard], "b") {
				continue
			}
			movable++
			if table.SpreadsLeaders(leaders, shard, "c", "b") {
				moved++
			}
		}
		if want := min(movable, max(0, counts["c"]-counts["b"])/2); moved != want {
			t.Fatalf("%d leaders move, want %d", moved, want)
		}
		if table.SpreadsLeaders(leaders, len(table), "c", "b") {
			t.Fatal("an inactive shard moves, want it to stay")
		}
	})
}
