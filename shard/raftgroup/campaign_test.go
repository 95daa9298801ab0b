package raftgroup

import (
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testseed"
)

// failoverRig is a group with a leader, on links whose delay a test can change.
type failoverRig struct {
	t         *testing.T
	links     *memnet.Links
	oneWay    atomic.Int64 // The delay of a packet, as a time.Duration.
	leader    *testReplica
	followers []*testReplica // In the order of their rank.
	term      uint64
	random    *rand.Rand
}

func startFailoverRig(t *testing.T, replicas int) *failoverRig {
	r := &failoverRig{t: t, random: testseed.Rand(t)}
	r.oneWay.Store(int64(time.Millisecond))
	r.links = memnet.NewLinks(func() time.Duration { return time.Duration(r.oneWay.Load()) }, nil)
	t.Cleanup(r.links.WaitConnsClosed)
	conf := testConfig()
	conf.CommitTimeout = 2 * time.Second
	all := startReplicasOn(t, memnet.NewWithLinks(r.links), conf, strings.Split("edcba"[:replicas], "")...)
	t.Cleanup(r.links.UnblockAll) // The replicas cannot stop before this.
	for _, from := range all {
		for _, to := range all {
			if from != to {
				eventually(t, "the nodes are connected", func() bool { return from.transport.IsConnected(to.cfg.Self) })
			}
		}
	}
	r.leader, _ = waitForLeader(t, all)
	r.term = r.leader.Term()
	r.followers = slices.DeleteFunc(slices.Clone(all), func(s *testReplica) bool { return s == r.leader })
	time.Sleep(100*time.Millisecond + r.fractionOfSecond())
	return r
}

func (r *failoverRig) fractionOfSecond() time.Duration {
	return time.Duration(r.random.Int64N(int64(time.Second)))
}

func (r *failoverRig) freeze(s *testReplica) { r.links.Pause(s.name(), true) }

// waitForSuccessor returns the follower that is elected, and checks that this takes at most limit.
func (r *failoverRig) waitForSuccessor(limit time.Duration) *testReplica {
	r.t.Helper()
	began, winner := time.Now(), -1
	eventually(r.t, "a follower is elected", func() bool {
		winner = slices.IndexFunc(r.followers, (*testReplica).IsLeader)
		return winner >= 0
	})
	if took := time.Since(began); took > limit {
		r.t.Errorf("the failover took %v, want at most %v", took, limit)
	}
	return r.followers[winner]
}

// expectOnlyTerm checks that the successor has won the first election, and that no other follows.
func (r *failoverRig) expectOnlyTerm(successor *testReplica) {
	r.t.Helper()
	must(r.t, successor.Barrier(r.t.Context()))
	time.Sleep(3 * time.Second)
	if !successor.IsLeader() || successor.Term() != r.term+1 {
		r.t.Errorf("the successor is %+v, want the leader of term %d", observeReplica(successor.raft), r.term+1)
	}
}

// onTime is the heartbeat timeout and a few round trips.
const onTime = 530 * time.Millisecond

func TestOneElectionFollowsOneFault(t *testing.T) {
	suite.Require(t, suite.Slow)
	groups := map[string]struct {
		replicas      int
		losesFollower bool
	}{"1 of 3": {3, false}, "1 of 5": {5, false}, "2 of 5": {5, true}}
	faults := map[string]func(*failoverRig, *testReplica){
		"killed": func(_ *failoverRig, s *testReplica) { s.isolate(true) },
		"frozen": (*failoverRig).freeze,
	}
	// The state before the fault decides which follower notices it first, and which can win.
	states := map[string]func(*failoverRig){
		"idle":                func(*failoverRig) {},
		"right after a write": func(r *failoverRig) { commitNextRecord(r.t, r.leader) },
		"first choice lags": func(r *failoverRig) {
			r.links.BlockDirection(r.leader.name(), r.followers[0].name(), true)
			commitNextRecord(r.t, r.leader)
		},
	}
	for groupName, group := range groups {
		for faultName, fail := range faults {
			for stateName, prepare := range states {
				t.Run(groupName+" "+faultName+", "+stateName, func(t *testing.T) {
					simtime.Test(t, func(t *testing.T) {
						r := startFailoverRig(t, group.replicas)
						prepare(r)
						fail(r, r.leader)
						if group.losesFollower {
							fail(r, r.followers[r.random.IntN(len(r.followers))])
						}
						successor := r.waitForSuccessor(onTime)
						if r.leader.HasReadLease() {
							t.Error("the old leader has its read lease although it has a successor")
						}
						r.expectOnlyTerm(successor)
					})
				})
			}
		}
	}
}

func TestFirstChoiceWinsAlthoughItNoticesLast(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r := startFailoverRig(t, 3)
		r.links.BlockDirection(r.leader.name(), r.followers[1].name(), true)
		time.Sleep(200 * time.Millisecond)
		r.freeze(r.leader)
		if got := r.waitForSuccessor(onTime); got != r.followers[0] {
			t.Errorf("%s was elected, want %s", got.name(), r.followers[0].name())
		}
	})
}

func TestOneElectionOnSlowDisks(t *testing.T) {
	const fsync = 500 * time.Millisecond
	for _, group := range []struct{ replicas, lostFollowers int }{{3, 0}, {5, 0}, {5, 1}} {
		simtime.Test(t, func(t *testing.T) {
			r := startFailoverRig(t, group.replicas)
			for i, s := range r.followers {
				s.fsyncLatency.Store(int64(fsync))
				s.AdaptElectionTimeout(fsync)
				s.isolate(i < group.lostFollowers)
			}
			r.freeze(r.leader)
			r.expectOnlyTerm(r.waitForSuccessor(onTime + 4*fsync)) // Two votes in sequence take two fsyncs each.
		})
	}
}

// TestFirstChoiceThatCannotWin checks that the ranking never prevents an election that needs the first choice's vote.
func TestFirstChoiceThatCannotWin(t *testing.T) {
	for name, test := range map[string]struct{ blockedBefore, limit time.Duration }{
		"it knows that it reaches no quorum": {3 * time.Second, onTime},
		"its link fails with the leader":     {0, 3 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				r := startFailoverRig(t, 5)
				r.followers[3].isolate(true)
				r.links.BlockDirection(r.followers[0].name(), r.followers[2].name(), true)
				r.links.BlockDirection(r.followers[2].name(), r.followers[0].name(), true)
				time.Sleep(test.blockedBefore)
				r.leader.isolate(true)
				r.expectOnlyTerm(r.waitForSuccessor(test.limit))
			})
		})
	}
}

// TestNewLeaderSurvivesSlowFirstResponses covers round trips that exceed the lease from the start of a term.
func TestNewLeaderSurvivesSlowFirstResponses(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r := startFailoverRig(t, 3)
		r.followers[0].raft.RegisterObserver(raft.NewObserver(nil, false, func(o *raft.Observation) bool {
			if state, ok := o.Data.(raft.RaftState); ok && state == raft.Leader {
				r.oneWay.Store(int64(350 * time.Millisecond))
			}
			return false
		}))
		r.leader.isolate(true)
		successor := r.waitForSuccessor(onTime)
		for range 100 {
			time.Sleep(10 * time.Millisecond)
			if successor.HasReadLease() {
				t.Fatal("the leader has a read lease, although no response has arrived within one lease")
			}
		}
		r.expectOnlyTerm(successor)
	})
}

// TestNewLeaderWithoutResponsesStepsDown checks the limit of a new leader's patience.
func TestNewLeaderWithoutResponsesStepsDown(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r := startFailoverRig(t, 3)
		r.leader.isolate(true)
		successor := r.waitForSuccessor(onTime)
		r.freeze(successor)
		lease := testConfig().LeaderLeaseTimeout
		time.Sleep(3*lease + lease/4)
		if successor.IsLeader() {
			t.Error("the replica still leads after three leases without a response, want it to step down")
		}
	})
}

// TestFollowerWithoutLeaderCausesNoElection covers a candidate that retries while the others still have their leader.
func TestFollowerWithoutLeaderCausesNoElection(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r := startFailoverRig(t, 3)
		r.links.BlockDirection(r.leader.name(), r.followers[0].name(), true)
		time.Sleep(5 * time.Second)
		r.links.UnblockAll()
		eventually(t, "the follower has a leader", func() bool { return r.followers[0].LeaderServer() != "" })
		if got := r.followers[0].Term(); got != r.term {
			t.Errorf("the term is %d, want %d", got, r.term)
		}
	})
}

func TestRanksBefore(t *testing.T) {
	order := []string{"d", "b", "a", "c"}
	for i, a := range order {
		for j, b := range order {
			if got := ranksBefore(order[:2], a, b); got != (i < j) {
				t.Errorf("ranksBefore(%v, %s, %s) returned %v, want %v", order[:2], a, b, got, i < j)
			}
		}
	}
}
