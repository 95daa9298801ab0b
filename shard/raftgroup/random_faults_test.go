package raftgroup

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/testseed"
	"stockade/shard/cluster/placement"
)

const (
	// faultSeeds is the default number of random runs. "make sim" sets a higher number in faultSeedsEnv.
	faultSeeds    = 3
	faultSeedsEnv = "RAFT_FAULT_SEEDS"

	stepsPerRun  = 25
	maxStepPause = 900 * time.Millisecond
)

// TestAnyQuorumElectsAfterRandomFaults changes members, moves leadership, takes snapshots and blocks links at random, while
// a workload writes and checks records. A random quorum of the final voters must then elect a leader on its own.
//
// An even seed has three to five voters. An odd seed has five or six, like a shard with five replicas of which one may be
// moving, so its run always ends with two failed voters.
func TestAnyQuorumElectsAfterRandomFaults(t *testing.T) {
	for seed := range testseed.Seeds(t, countFaultSeeds(t), faultSeedsEnv) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) { runRandomFaults(t, seed) })
		})
	}
}

func countFaultSeeds(t *testing.T) int {
	count := faultSeeds
	if asked := os.Getenv(faultSeedsEnv); asked != "" {
		var err error
		if count, err = strconv.Atoi(asked); err != nil || count < 1 {
			t.Fatalf("%s is %q, want a positive number of seeds", faultSeedsEnv, asked)
		}
	}
	return count
}

// faultRun is a group of replicas under random faults.
type faultRun struct {
	t        *testing.T
	random   *rand.Rand
	links    *memnet.Links
	all      []*testReplica
	workload *workload
	steps    []string // The steps so far, for the report of a failure.

	minVoters int // The run removes no member of a group with this many voters.
	transfers []attemptedTransfer
}

// attemptedTransfer is a leadership transfer that a run has started.
type attemptedTransfer struct {
	term   uint64
	target string
}

func runRandomFaults(t *testing.T, seed uint64) {
	r := startFaultRun(t, seed)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { r.workload.run(ctx) })
	defer running.Wait()
	defer cancel()
	defer r.reportFailure()

	for range stepsPerRun {
		r.takeRandomStep()
		time.Sleep(time.Duration(r.random.Int64N(int64(maxStepPause))))
	}
	quorum := r.isolateAllButQuorum()
	cutAt := time.Now()
	// The workload fails the test if the new leader lacks a record, because that leader would then repeat a revision.
	eventually(t, "a member of the quorum has committed a new record", func() bool {
		last := r.workload.lastWrite()
		return last.proposedAt.After(cutAt) && slices.Contains(quorum, last.leader)
	})
	for _, replica := range r.all {
		if len(replica.fatal) > 0 {
			t.Errorf("replica %s stopped: %v", replica.name(), <-replica.fatal)
		}
	}
}

func startFaultRun(t *testing.T, seed uint64) *faultRun {
	r := &faultRun{t: t, random: rand.New(rand.NewPCG(seed, 0))}
	maxDelay := pickOne(r.random, []time.Duration{time.Millisecond, 10 * time.Millisecond, 40 * time.Millisecond})
	delays := testseed.NewRand(seed)
	r.links = memnet.NewLinks(func() time.Duration { return time.Duration(delays.Int64N(int64(maxDelay))) }, nil)
	t.Cleanup(r.links.WaitConnsClosed)

	conf := testConfig() // The following settings are like those of a node.
	conf.ShutdownOnRemove = false
	conf.MaxAppendEntries = MaxAppendEntries
	conf.CommitTimeout = time.Second
	names := []string{"a", "b", "c", "d", "e"}
	r.minVoters = 3
	if seed%2 == 1 {
		names = append(names, "f")
		r.minVoters = 5
	}
	r.all = startReplicasOn(t, memnet.NewWithLinks(r.links), conf, names...)
	t.Cleanup(r.links.UnblockAll)
	r.workload = newWorkload(t, r.all)
	return r
}

func pickOne[T any](random *rand.Rand, choices []T) T { return choices[random.IntN(len(choices))] }

func (r *faultRun) record(format string, args ...any) {
	r.steps = append(r.steps, time.Now().Format("04:05.000 ")+fmt.Sprintf(format, args...))
}

func (r *faultRun) reportFailure() {
	if !r.t.Failed() {
		return
	}
	for _, step := range r.steps {
		r.t.Log(step)
	}
	for _, replica := range r.all {
		r.t.Logf("replica %s is %+v, with the members %v", replica.name(), observeReplica(replica.raft), replica.Servers())
		if len(replica.fatal) > 0 {
			r.t.Logf("replica %s stopped: %v", replica.name(), <-replica.fatal)
		}
	}
}

// takeRandomStep blocks links in a third of the steps. The other steps need a leader, and heal the network if there is none.
func (r *faultRun) takeRandomStep() {
	target, other := pickOne(r.random, r.all).name(), pickOne(r.random, r.all).name()
	leader := r.workload.readyLeader()
	switch choice := r.random.IntN(12); {
	case choice < 2:
		r.record("pause %s", target)
		r.links.Pause(target, true)
	case choice < 4:
		r.record("block the link from %s to %s", target, other)
		r.links.BlockDirection(target, other, true)
	case choice == 4 || leader == nil:
		r.record("heal the network")
		r.links.UnblockAll()
	case choice == 5:
		r.record("take snapshots")
		for _, replica := range r.all {
			if !r.snapshotMayConflict(replica) {
				replica.raft.Snapshot()
			}
		}
	case target == leader.name():
	default:
		r.changeRoleOf(target, leader)
	}
}

// snapshotMayConflict reports whether a snapshot of the replica could end at an index at which another replica has an entry
// of a deposed leader. That replica would need a restart, which a run cannot do. TestSnapshotConflictingWithLogStopsNode
// covers that hazard.
func (r *faultRun) snapshotMayConflict(replica *testReplica) bool {
	return slices.ContainsFunc(r.all, func(other *testReplica) bool {
		endsInOlderTerm := other.logTracker.endsBefore(0, replica.Term())
		return endsInOlderTerm && other.LastIndex() >= replica.fsm.Progress().Index
	})
}

// changeRoleOf asks the leader to add a replica, to remove it, or to make it the leader. The faults may prevent the change.
func (r *faultRun) changeRoleOf(target string, leader *testReplica) {
	ctx, cancel := context.WithTimeout(r.t.Context(), 2*time.Second)
	defer cancel()
	voters := leader.voters()
	switch choice := r.random.IntN(6); {
	case !slices.Contains(voters, target):
		r.record("%s adds %s: %v", leader.name(), target, leader.ChangeMembership(ctx, placement.Promote, target))
	case choice == 0:
		r.transferLeadership(ctx, leader, target)
	case choice == 1:
		r.record("%s asks %s to take over: %v", leader.name(), target, leader.RequestTakeover(ctx, target))
	case len(voters) > r.minVoters:
		r.record("%s removes %s: %v", leader.name(), target, leader.ChangeMembership(ctx, placement.Remove, target))
	}
}

// transferLeadership tries each target only once per term. A second attempt can block a goroutine of the library forever,
// which virtual time treats as a deadlock. TestStuckLeadershipTransfer in package shard covers that hazard.
func (r *faultRun) transferLeadership(ctx context.Context, leader *testReplica, target string) {
	transfer := attemptedTransfer{leader.raft.CurrentTerm(), target}
	if slices.Contains(r.transfers, transfer) {
		return
	}
	r.transfers = append(r.transfers, transfer)
	r.record("%s transfers leadership to %s: %v", leader.name(), target, leader.TransferLeadership(ctx, target))
}

// isolateAllButQuorum leaves only a random quorum of the voters connected, and returns their names. In half of the runs, the
// removed members stay connected too, and can disrupt the election.
func (r *faultRun) isolateAllButQuorum() (quorum []string) {
	voters := r.waitForCommittedVoters()
	r.random.Shuffle(len(voters), func(i, j int) { voters[i], voters[j] = voters[j], voters[i] })
	quorum = voters[:len(voters)/2+1]
	keepsRemoved := r.random.IntN(2) == 0
	for _, replica := range r.all {
		isRemoved := !slices.Contains(voters, replica.name())
		staysConnected := slices.Contains(quorum, replica.name()) || isRemoved && keepsRemoved
		replica.isolate(!staysConnected)
	}
	r.links.UnblockAll()
	r.record("keep %v of the voters %v; removed members stay connected: %v", quorum, voters, keepsRemoved)
	return quorum
}

// waitForCommittedVoters heals the network only if it must, so that the replicas that lag do not catch up.
func (r *faultRun) waitForCommittedVoters() (voters []string) {
	eventually(r.t, "a leader has committed its members", func() bool {
		ctx, cancel := context.WithTimeout(r.t.Context(), time.Second)
		defer cancel()
		leader := r.workload.readyLeader()
		if leader == nil || leader.Barrier(ctx) != nil || leader.CommittedServers() == nil {
			r.links.UnblockAll()
			return false
		}
		voters = leader.voters()
		return true
	})
	return voters
}

func (r *testReplica) name() string { return string(r.cfg.Self) }

// voters returns the names of the voters in the replica's latest configuration.
func (r *testReplica) voters() (names []string) {
	for _, server := range r.Servers() {
		if server.Voter {
			names = append(names, server.Name)
		}
	}
	return names
}
