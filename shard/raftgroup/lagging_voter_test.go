package raftgroup

import (
	"slices"
	"strings"
	"testing"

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
		eventually(t, "the isolated replica is a candidate", func() bool { return lagging.Raft.State() == raft.Candidate })

		sendTruncatedSnapshot(t, leader, lagging)
		if _, id := lagging.Raft.LeaderWithID(); id != leader.cfg.Self || lagging.Raft.State() != raft.Candidate {
			t.Fatal("the replica is not a candidate with a leader; the library may have fixed the hazard")
		}
		leader.stop(t)
		lagging.isolate(false)
		expectLeaderWithRevision(t, all, revision)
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
		eventually(t, "the replica has no leader", func() bool { return voter.Raft.State() == raft.Candidate })
		term, last := voter.Raft.CurrentTerm(), voter.Raft.LastIndex()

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

// sendTruncatedSnapshot passes a snapshot without data directly to a replica's Raft, and waits until it has failed.
func sendTruncatedSnapshot(t *testing.T, from, to *testReplica) {
	t.Helper()
	sender, term := []byte(from.cfg.Self), from.Raft.CurrentTerm()
	request := &raft.InstallSnapshotRequest{
		RPCHeader:       raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: sender, Addr: sender},
		SnapshotVersion: raft.SnapshotVersionMax,
		Term:            term,
		LastLogIndex:    from.Raft.LastIndex(),
		LastLogTerm:     term,
		Configuration:   raft.EncodeConfiguration(from.Raft.GetConfiguration().Configuration()),
		Size:            1,
	}
	responses := make(chan raft.RPCResponse, 1)
	to.transport.filter.toRaft <- raft.RPC{Command: request, Reader: strings.NewReader(""), RespChan: responses}
	if response := <-responses; response.Error == nil {
		t.Fatalf("the replica responded with %+v, want an error", response.Response)
	}
}
