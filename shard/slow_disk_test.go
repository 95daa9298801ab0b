package shard

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"stockade/internal/testutil/simtime"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/storage/simdisk"
	"stockade/shard/storage/wal"
)

// TestVoteResponseWaitsForTerm checks that a replica does not respond before a term from a vote request is on disk.
// The term is normally written together with the vote, but here the vote is denied.
func TestVoteResponseWaitsForTerm(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.startAll()
		defer c.stopAll()
		candidate := c.waitForLeader(0)
		c.createSKU(candidate, 0, "a")
		voter := c.otherNode(candidate)
		term := candidate.replica(0).group.Term() + 10
		sender := candidate.raftNet.NewTransport(0, nil, nil)
		defer sender.Close()
		var resp raft.RequestVoteResponse
		must(t, sender.RequestVote(voter.replica(0).server(), "", &raft.RequestVoteRequest{Term: term}, &resp))
		if resp.Granted || resp.Term != term {
			t.Fatalf("the response is %+v, want the vote denied in term %d", resp, term)
		}

		dir := filepath.Join(t.TempDir(), "copy")
		copyDir(t, filepath.Join(voter.cfg.DataDir, clusterconfig.WALDir), dir)
		copied, err := wal.Open(wal.Config{Dir: dir, Shards: 1, SegmentSize: testSegment, WriteTimeout: time.Minute})
		must(t, err)
		defer copied.Close()
		if stored, _ := copied.Log(0).Votes().GetUint64([]byte(wal.KeyCurrentTerm)); stored < term {
			t.Errorf("the term on disk is %d, want at least %d", stored, term)
		}
	})
}

// TestSlowFollowerKeepsUp checks that a follower with a slow disk builds up no backlog. After a failover, the shard
// would be unavailable until the follower has stored that backlog.
func TestSlowFollowerKeepsUp(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.disks["n3"] = simdisk.New(1, func() time.Duration { return 500 * time.Millisecond })
		c.startAll()
		defer c.stopAll()
		eventually(t, "the first host leads", func() bool { return c.waitForLeader(0).ID() == "n1" })
		leader := c.nodes["n1"].replica(0).group
		follower := c.nodes["n3"].replica(0).group
		// The election leaves the follower with several slow writes, which must not count as a backlog.
		must(t, leader.Barrier(t.Context()))
		eventually(t, "the follower has caught up", func() bool { return follower.LastIndex() == leader.LastIndex() })
		for range 500 {
			must(t, leader.Barrier(t.Context()))
		}
		<-time.After(3 * time.Second)
		if got, want := follower.LastIndex(), leader.LastIndex(); got != want {
			t.Errorf("the slow follower has %d entries, want %d", got, want)
		}
	})
}

func TestStatusDescribesIdleNode(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const fsync, delay = 3 * time.Millisecond, 5 * time.Millisecond
		c := newTestCluster(t, 2, 1, nil)
		c.net = slowNetwork(delay)
		c.disks["n1"] = simdisk.New(1, func() time.Duration { return fsync })
		c.startAll()
		defer c.stopAll()
		<-time.After(3 * peerPollInterval)
		s := c.nodes["n1"].status()
		if s.FsyncLatency.Duration() != fsync || s.SlowDisk || s.RoundTrips["n2"].Duration() != 2*delay {
			t.Errorf("the fsync latency is %v (slow: %v) and the round trip %v, want %v, not slow, and %v",
				s.FsyncLatency.Duration(), s.SlowDisk, s.RoundTrips["n2"].Duration(), fsync, 2*delay)
		}
		if s.DiskTotalBytes == 0 || s.DiskFreeBytes > s.DiskTotalBytes || s.MemoryBytes == 0 || s.StartedAt.IsZero() {
			t.Errorf("the status is %+v, want disk space, memory and a start time", s)
		}
	})
}

func TestPeersLearnOfFullDisk(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.startAll()
		defer c.stopAll()
		leader := c.waitForLeader(0)
		full := c.otherNode(leader)
		c.disks[string(full.ID())].SetFull(true)
		c.createLargeSKU(leader, 0, "a")
		assertContains(t, waitForFatal(t, full).Error(), "the disk is full")
		delete(c.nodes, string(full.ID()))
		_ = full.Close(context.Background()) // The failed replica may not stop.
		if f := leader.status().PeerFaults[full.ID()]; f == nil || !f.IsDiskFull || !f.IsStorageFault {
			t.Errorf("the leader knows the fault %+v, want a full disk", f)
		}
	})
}
