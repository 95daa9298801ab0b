package raftgroup

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"stockade/internal/testutil/simtime"
	"stockade/shard/cluster/placement"
)

// TestCandidateForgetsLostLeader covers a replica that receives a snapshot after its election timer has expired. The
// leader is then lost, and the third replica needs this replica's vote.
func TestCandidateForgetsLostLeader(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		all := startReplicas(t, "a", "b", "c")
		leader, lagging := waitForLeader(t, all)
		lagging.isolate(true)
		revision := commitNextRecord(t, leader)
		eventually(t, "the isolated replica is a candidate", func() bool { return lagging.raft.State() == raft.Candidate })

		sendTruncatedSnapshot(t, leader, lagging)
		expectCandidateWithLeader(t, lagging.raft, leader.cfg.Self)
		leader.stop(t)
		lagging.isolate(false)
		expectLeaderWithRevision(t, all, revision)
	})
}

// TestTransferTargetForgetsLostLeader covers the target of a leadership transfer that hears from a leader of its own term.
// The leader is then lost, and the third replica needs the target's vote.
func TestTransferTargetForgetsLostLeader(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		all := startReplicas(t, "a", "b", "c")
		leader, target := waitForLeader(t, all)
		target.isolate(true)
		revision := commitNextRecord(t, leader)

		header := headerOf(leader.cfg.Self)
		passToRaft(target, raft.RPC{Command: &raft.TimeoutNowRequest{RPCHeader: header}})
		synctest.Wait()
		passToRaft(target, raft.RPC{Command: &raft.AppendEntriesRequest{RPCHeader: header, Term: target.raft.CurrentTerm()}})
		expectCandidateWithLeader(t, target.raft, leader.cfg.Self)
		leader.stop(t)
		target.isolate(false)
		expectLeaderWithRevision(t, all, revision)
	})
}

// TestSubstituteHeartbeatKeepsTermAndLeader checks the state in which followKnownLeader leaves a candidate. The replica must
// still know its leader, because the read lease of that leader relies on it.
func TestSubstituteHeartbeatKeepsTermAndLeader(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		leader, lagging := waitForLeader(t, startReplicas(t, "a", "b", "c"))
		lagging.isolate(true)
		eventually(t, "the isolated replica is a candidate", func() bool { return lagging.raft.State() == raft.Candidate })
		sendTruncatedSnapshot(t, leader, lagging)
		want := observeReplica(lagging.raft)
		want.state = raft.Follower

		lagging.followKnownLeader()
		synctest.Wait()
		if got := observeReplica(lagging.raft); got != want {
			t.Errorf("after the heartbeat, the replica is %+v, want %+v", got, want)
		}
	})
}

// TestFollowerGetsNoSubstituteHeartbeat checks that the requests of candidates cannot keep a follower from noticing that its
// leader is lost.
func TestFollowerGetsNoSubstituteHeartbeat(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		leader, follower := waitForLeader(t, startReplicas(t, "a", "b", "c"))
		eventually(t, "the follower knows its leader", func() bool { return observeReplica(follower.raft).leaderID == leader.cfg.Self })
		follower.isolate(true)
		time.Sleep(testConfig().HeartbeatTimeout / 4)
		synctest.Wait()
		want := follower.raft.LastContact()

		follower.followKnownLeader()
		synctest.Wait()
		if got := follower.raft.LastContact(); !got.Equal(want) {
			t.Errorf("the follower's last contact with its leader is at %v, want %v", got, want)
		}
	})
}

// TestLaggingReplicaVotesForNewMember covers a replica that is absent while another one is replaced. The leader is then
// lost, and the new member needs this replica's vote.
func TestLaggingReplicaVotesForNewMember(t *testing.T) {
	for name, knowsNonvoter := range map[string]bool{"unknown member": false, "known as a non-voter": true} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) { replaceMemberAndLoseLeader(t, knowsNonvoter) })
		})
	}
}

func replaceMemberAndLoseLeader(t *testing.T, knowsNonvoter bool) {
	all := startReplicas(t, "a", "b", "c", "d")
	leader, _ := waitForLeader(t, all)
	followers := slices.DeleteFunc(slices.Clone(all), func(r *testReplica) bool { return r == leader })
	lagging, replaced, added := followers[0], followers[1], followers[2]
	change := func(action placement.Action, r *testReplica) {
		must(t, leader.ChangeMembership(t.Context(), action, string(r.cfg.Self)))
	}
	change(placement.Remove, added)
	if knowsNonvoter {
		change(placement.AddNonvoter, added)
	}
	eventually(t, "the replica knows the old members", func() bool { return slices.Equal(lagging.Servers(), leader.Servers()) })

	lagging.isolate(true)
	change(placement.Promote, added)
	change(placement.Remove, replaced)
	revision := commitNextRecord(t, leader)
	replaced.stop(t)
	leader.stop(t)
	lagging.isolate(false)
	expectLeaderWithRevision(t, all, revision)
}

// TestVotesForUnknownCandidates checks that an unknown candidate needs a newer log, and that a replica votes once per term.
func TestVotesForUnknownCandidates(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		leader, voter := waitForLeader(t, startReplicas(t, "a", "b"))
		leader.stop(t)
		eventually(t, "the replica has no leader", func() bool { return voter.raft.State() == raft.Candidate })
		term, last := voter.raft.CurrentTerm(), voter.raft.LastIndex()

		steps := []struct {
			candidate                 string
			term, lastTerm, lastIndex uint64
			wantGranted               bool
			wantTerm                  uint64
		}{
			{"shorter-log", term + 1, term, last - 1, false, term},
			{"equal-log", term + 1, term, last, false, term},
			{"older-term", term + 1, term - 1, last + 1, false, term},
			{"longer-log", term + 1, term, last + 1, true, term + 1},
			{"second-in-term", term + 1, term, last + 2, false, term + 1},
			{"newer-term", term + 2, term + 1, last - 1, true, term + 2},
		}
		for _, step := range steps {
			from := openNet(t, voter.network, step.candidate).NewTransport(0, nil, nil)
			request := &raft.RequestVoteRequest{Term: step.term, LastLogTerm: step.lastTerm, LastLogIndex: step.lastIndex}
			var got raft.RequestVoteResponse
			must(t, from.RequestVote(voter.cfg.Self, raft.ServerAddress(voter.cfg.Self), request, &got))
			if got.Granted != step.wantGranted || got.Term != step.wantTerm {
				t.Errorf("%s: granted is %v in term %d, want %v in term %d",
					step.candidate, got.Granted, got.Term, step.wantGranted, step.wantTerm)
			}
		}
	})
}

func expectLeaderWithRevision(t *testing.T, all []*testReplica, want uint64) {
	t.Helper()
	leader, _ := waitForLeader(t, all)
	if got := leader.fsm.MetaRecord().Revision; got != want {
		t.Errorf("the new leader has revision %d, want %d", got, want)
	}
}

func expectCandidateWithLeader(t *testing.T, r *raft.Raft, leader raft.ServerID) {
	t.Helper()
	if got := observeReplica(r); got.state != raft.Candidate || got.leaderID != leader {
		t.Fatalf("the replica is %+v, want a candidate with the leader %s; the library may have fixed the hazard", got, leader)
	}
}

// replicaState is the part of Raft's state that a heartbeat could change.
type replicaState struct {
	state                        raft.RaftState
	leaderID                     raft.ServerID
	leaderAddress                raft.ServerAddress
	term, lastIndex, commitIndex uint64
}

func observeReplica(r *raft.Raft) replicaState {
	s := replicaState{state: r.State(), term: r.CurrentTerm(), lastIndex: r.LastIndex(), commitIndex: r.CommitIndex()}
	s.leaderAddress, s.leaderID = r.LeaderWithID()
	return s
}

// headerOf returns the header of a request from a server whose address is its ID.
func headerOf(id raft.ServerID) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(id)}
}

// passToRaft passes a request directly to a replica's Raft, even if the replica is isolated, and returns the response.
func passToRaft(to *testReplica, rpc raft.RPC) raft.RPCResponse {
	responses := make(chan raft.RPCResponse, 1)
	rpc.RespChan = responses
	to.transport.filter.toRaft <- rpc
	return <-responses
}

// sendTruncatedSnapshot passes a snapshot without data to a replica's Raft, and waits until it has failed.
func sendTruncatedSnapshot(t *testing.T, from, to *testReplica) {
	t.Helper()
	request := snapshotRequest(from.cfg.Self, from.raft)
	if response := passToRaft(to, raft.RPC{Command: request, Reader: strings.NewReader("")}); response.Error == nil {
		t.Fatalf("the replica responded with %+v, want an error", response.Response)
	}
}

// snapshotRequest announces a snapshot of one byte, with the term, the last index and the members of r.
func snapshotRequest(sender raft.ServerID, r *raft.Raft) *raft.InstallSnapshotRequest {
	return &raft.InstallSnapshotRequest{
		RPCHeader:       headerOf(sender),
		SnapshotVersion: raft.SnapshotVersionMax,
		Term:            r.CurrentTerm(),
		LastLogIndex:    r.LastIndex(),
		LastLogTerm:     r.CurrentTerm(),
		Configuration:   raft.EncodeConfiguration(r.GetConfiguration().Configuration()),
		Size:            1,
	}
}
