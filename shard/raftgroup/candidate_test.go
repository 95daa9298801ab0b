package raftgroup

import (
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"stockade/internal/testutil/simtime"
)

// TestCandidateForgetsLostLeader covers a replica that receives a snapshot after its election timer has expired. The
// leader is then lost, and the third replica needs this replica's vote.
func TestCandidateForgetsLostLeader(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		all := startReplicas(t, "a", "b", "c")
		leader, lagging := waitForLeader(t, all)
		lagging.network.Isolate(string(lagging.cfg.Self), true)
		revision := commitNextRecord(t, leader)
		eventually(t, "the isolated replica is a candidate", func() bool { return lagging.Raft.State() == raft.Candidate })

		sendTruncatedSnapshot(t, leader, lagging)
		if _, id := lagging.Raft.LeaderWithID(); id != leader.cfg.Self || lagging.Raft.State() != raft.Candidate {
			t.Fatal("the replica is not a candidate with a leader; the library may have fixed the hazard")
		}
		leader.PrepareShutdown(t.Context())
		leader.Shutdown()
		lagging.network.Isolate(string(lagging.cfg.Self), false)

		successor, _ := waitForLeader(t, all)
		if got := successor.fsm.MetaRecord().Revision; got != revision {
			t.Errorf("the new leader has revision %d, want %d", got, revision)
		}
	})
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
