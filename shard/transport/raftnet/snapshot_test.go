package raftnet

import (
	"bytes"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/simtime"
)

// snapshotTransfer is a snapshot on its way from node a to node b. The test supplies the data, and plays b's Raft.
type snapshotTransfer struct {
	network *memnet.Network
	sender  *testNode
	data    *io.PipeWriter
	rpc     raft.RPC
	result  chan error // receives the result of InstallSnapshot
}

const testSnapshotParts = 64

// withSnapshotTransfer runs f with a transfer whose first part has arrived.
func withSnapshotTransfer(t *testing.T, f func(*testing.T, *snapshotTransfer)) {
	simtime.Test(t, func(t *testing.T) {
		n := slowNetwork(t, time.Millisecond)
		withTwoNodes(t, n, func(a, b *testNode) {
			defer n.Links().UnblockAll()
			from, to := a.startTransport(1), b.startTransport(1)
			check(t, from.FailSlowlyIfAbsent("b", 1))
			source, data := io.Pipe()
			defer data.Close()
			s := &snapshotTransfer{network: n, sender: a, data: data, result: make(chan error, 1)}
			go func() {
				defer source.Close()
				req := &raft.InstallSnapshotRequest{Term: 1, Size: testSnapshotParts * snapshotBufferSize}
				s.result <- from.InstallSnapshot("b", "b", req, new(raft.InstallSnapshotResponse), source)
			}()
			s.sendParts(1)
			s.rpc = <-to.Consumer()
			f(t, s)
		})
	})
}

// sendParts lets the sender continue. If the transfer has failed, its result reports that.
func (s *snapshotTransfer) sendParts(count int) {
	_, _ = s.data.Write(bytes.Repeat([]byte{1}, count*snapshotBufferSize))
}

// receive reads the snapshot as Raft does, which drains the reader again after a failure.
func (s *snapshotTransfer) receive() error {
	_, err := io.Copy(io.Discard, s.rpc.Reader)
	_, _ = io.Copy(io.Discard, s.rpc.Reader)
	return err
}

// disconnectFor silences node a for long enough that the nodes lose the connection that they share.
func (s *snapshotTransfer) disconnectFor(d time.Duration) {
	s.network.Links().BlockDirection("a", "b", true)
	time.Sleep(d)
	s.network.Links().BlockDirection("a", "b", false)
}

// A follower cannot vote while it reads a snapshot.
func TestSnapshotOfLostSenderEnds(t *testing.T) {
	withSnapshotTransfer(t, func(t *testing.T, s *snapshotTransfer) {
		s.network.Links().BlockDirection("a", "b", true)
		lostAt := time.Now()
		if err := s.receive(); err == nil || time.Since(lostAt) > 5*time.Second {
			t.Errorf("the read returned %v after %v, want an error within 5s", err, time.Since(lostAt))
		}
	})
}

func TestStalledSnapshotOfConnectedSenderEnds(t *testing.T) {
	withSnapshotTransfer(t, func(t *testing.T, s *snapshotTransfer) {
		stalledAt := time.Now()
		if err := s.receive(); err == nil || time.Since(stalledAt) > maxStall+time.Second {
			t.Errorf("the read returned %v after %v, want an error after %v", err, time.Since(stalledAt), maxStall)
		}
	})
}

// The leader sends a follower nothing else while it waits for the response to a snapshot.
func TestWaitForLostInstallerEnds(t *testing.T) {
	withSnapshotTransfer(t, func(t *testing.T, s *snapshotTransfer) {
		go s.sendParts(testSnapshotParts - 1)
		check(t, s.receive())
		s.network.Links().BlockDirection("b", "a", true)
		lostAt := time.Now()
		if err := <-s.result; err == nil || time.Since(lostAt) > 20*time.Second {
			t.Errorf("InstallSnapshot returned %v after %v, want an error within 20s", err, time.Since(lostAt))
		}
	})
}

// A snapshot can fill the queues of a slow link, so that the nodes cannot reopen the connection that they share.
func TestProgressingSnapshotOutlastsDisconnection(t *testing.T) {
	withSnapshotTransfer(t, func(t *testing.T, s *snapshotTransfer) {
		s.sender.endpoint.RetainPeers(func(string) bool { return false }) // The follower now counts as disconnected.
		received := make(chan error, 1)
		go func() { received <- s.receive() }()
		for range testSnapshotParts - 1 {
			time.Sleep(time.Second)
			s.sendParts(1)
		}
		check(t, <-received)
		s.rpc.Respond(&raft.InstallSnapshotResponse{Success: true}, nil)
		check(t, <-s.result)
	})
}

// On a lossy link, a transfer pauses and the shared connection breaks, also while the follower installs the snapshot.
func TestSnapshotSurvivesLossyLink(t *testing.T) {
	withSnapshotTransfer(t, func(t *testing.T, s *snapshotTransfer) {
		go func() {
			for range 4 {
				time.Sleep(30 * time.Second)
				s.disconnectFor(3 * time.Second)
				time.Sleep(time.Second)
				s.sendParts(testSnapshotParts / 4)
			}
		}()
		check(t, s.receive())
		time.Sleep(time.Minute)
		s.disconnectFor(5 * time.Second)
		s.rpc.Respond(&raft.InstallSnapshotResponse{Success: true}, nil)
		check(t, <-s.result)
	})
}
