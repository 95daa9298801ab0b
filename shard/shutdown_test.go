package shard

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"stockade/internal/platform"
	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/simtime"
	"stockade/shard/storage/wal"
)

// TestCloseDoesNotWaitForDials closes a node while it dials peers that drop all packets. Such a dial would take
// seconds to time out.
func TestCloseDoesNotWaitForDials(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.net = memnet.NewWithLinks(memnet.NewLinks(func() time.Duration { return time.Millisecond }, nil))
		c.startAll()
		defer c.stopAll()
		old := c.waitForLeader(0)
		name := string(old.ID())
		for _, other := range []string{"n1", "n2", "n3"} {
			if other != name {
				c.net.Links().BlockDirection(name, other, true)
				c.net.BreakConnections(name, other)
			}
		}
		<-time.After(time.Second) // The node's heartbeats are dialing by now.
		start := time.Now()
		if err := old.Close(context.Background()); err != nil {
			t.Error(err)
		}
		delete(c.nodes, name)
		if took := time.Since(start); took > time.Second {
			t.Errorf("Close took %v, want at most 1s", took)
		}
	})
}

// TestCloseReportsHungDisk checks that Close times out while the disk hangs, and that its error names the disk.
func TestCloseReportsHungDisk(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.startAll()
		defer c.stopAll()
		old := c.waitForLeader(0)
		delete(c.nodes, string(old.ID()))
		disk := c.disks[string(old.ID())]
		disk.StallSyncs(true)
		defer disk.StallSyncs(false)
		ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
		defer cancel()
		go old.Dispatcher().ProposeAndWait(ctx, 0, putSKU("a", 1).AppendTo(nil)) // Close waits for this proposal.
		<-time.After(100 * time.Millisecond)
		err := old.Close(ctx)
		if !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, wal.ErrHung) {
			t.Fatalf("Close returned %v, want DeadlineExceeded and wal.ErrHung", err)
		}
		if err := old.Close(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the second Close returned %v, want DeadlineExceeded", err)
		}
		assertContains(t, err.Error(), "shard 0 did not shut down", "the disk has not responded for 4s", "check the disk")
	})
}

// isDirLocked reports whether a node has the lock of a data directory.
func isDirLocked(t *testing.T, dir string) bool {
	t.Helper()
	file, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_RDWR, 0)
	must(t, err)
	defer file.Close()
	isFree, err := platform.TryLock(file)
	must(t, err)
	return !isFree
}

// TestCloseReportsHungLog closes a node whose replicas stop in time, while a write to their log never returns.
func TestCloseReportsHungLog(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 1, 1, nil)
		c.startAll()
		n := c.waitForLeader(0)
		must(t, n.replica(0).close(t.Context()))
		c.disks["n1"].StallSyncs(true)
		last, err := n.wal.Log(0).LastIndex()
		must(t, err)
		go func() { _ = n.wal.Log(0).StoreLog(&raft.Log{Index: last + 1, Term: 100, Type: raft.LogNoop}) }()
		<-time.After(100 * time.Millisecond)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		err = n.Close(ctx)
		if !errors.Is(err, wal.ErrHung) {
			t.Fatalf("Close returned %v, want wal.ErrHung", err)
		}
		assertContains(t, err.Error(), "the write-ahead log did not close")
		if !isDirLocked(t, n.cfg.DataDir) {
			t.Error("the data directory is unlocked while a write is pending, want it locked")
		}
		c.disks["n1"].StallSyncs(false)
		<-time.After(time.Second) // The log closes in the background.
		if isDirLocked(t, n.cfg.DataDir) {
			t.Error("the data directory is locked after the write has ended, want it unlocked")
		}
	})
}

// TestHealthyNodeClosesAfterDeadline closes a leader whose followers respond to heartbeats, but cannot write. Its pending
// work uses up the whole deadline, which must not make the node report that it is stuck.
func TestHealthyNodeClosesAfterDeadline(t *testing.T) {
	for _, timeout := range []time.Duration{0, time.Second, 5 * time.Second} {
		t.Run(timeout.String(), func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				c := newTestCluster(t, 3, 1, nil)
				c.startAll()
				defer c.stopAll()
				leader := c.waitForLeader(0)
				delete(c.nodes, string(leader.ID()))
				for name := range c.nodes {
					c.disks[name].StallSyncs(true)
					defer c.disks[name].StallSyncs(false)
				}
				go leader.Dispatcher().ProposeAndWait(t.Context(), 0, putSKU("a", 1).AppendTo(nil))
				go func() { _ = leader.replicas.all()[0].group.Barrier(t.Context()) }() // As for a strong read.
				<-time.After(100 * time.Millisecond)

				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				defer cancel()
				if err := leader.Close(ctx); err != nil {
					t.Errorf("Close returned %v, want nil", err)
				}
				if ctx.Err() == nil {
					t.Error("Close returned before its deadline, so no work was pending")
				}
			})
		})
	}
}

// hungSpaceDisk is a disk that does not report its space while hung is set, until released is closed.
type hungSpaceDisk struct {
	wal.Files
	hung     atomic.Bool
	released chan struct{}
}

func (d *hungSpaceDisk) Space(dir string) (free, total uint64, err error) {
	if d.hung.Load() {
		<-d.released
	}
	return d.Files.Space(dir)
}

// TestCloseDoesNotWaitForEventRetention closes a node while the check of the event history's limits hangs.
func TestCloseDoesNotWaitForEventRetention(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 1, 1, nil)
		disk := &hungSpaceDisk{Files: c.disks["n1"], released: make(chan struct{})}
		c.configureNode = func(cfg *Config) { cfg.Files = disk }
		c.startAll()
		c.waitForLeader(0)
		disk.hung.Store(true)
		<-time.After(2 * time.Second)
		release := time.AfterFunc(time.Hour, func() { close(disk.released) })
		c.stopAll()
		if !release.Stop() {
			t.Fatal("Close waited until the disk responded, want it to return")
		}
		close(disk.released)
	})
}

// TestCloseStopsStartingReplica covers a new replica that finishes its start only after Close has timed out. The
// write-ahead log must stay open for it, and the replica must then stop.
func TestCloseStopsStartingReplica(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 1, 1, nil)
		c.startAll()
		n := c.waitForLeader(0)
		n.tasks.stop() // The test takes the place of the cluster manager.
		n.clusterManager.running.Wait()
		must(t, n.replicas.remove(t.Context(), n.replica(0)))
		starting := make(chan struct{})
		n.clusterManager.running.Go(func() {
			<-starting
			_ = n.replicas.add(0, []string{"n1"})
		})
		_ = n.Close(t.Context())
		close(starting)
		n.clusterManager.running.Wait()
		if r := n.replica(0); r != nil {
			t.Error("the replica runs after Close, want it to be closed")
			must(t, r.close(t.Context()))
		}
		must(t, n.wal.Failure())
	})
}

// TestCloseEndsWithItsContext closes a node with a goroutine that ignores the shutdown.
func TestCloseEndsWithItsContext(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 1, 1, nil)
		c.startAll()
		n := c.waitForLeader(0)
		n.tasks.run(func(context.Context) { time.Sleep(time.Minute) })
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		err := n.Close(ctx)
		if took, want := time.Since(began), time.Second+closeGracePeriod+stuckReportTimeout; !errors.Is(err, context.DeadlineExceeded) || took != want {
			t.Errorf("Close returned %v after %v, want DeadlineExceeded after %v", err, took, want)
		}
		time.Sleep(time.Minute) // The shutdown completes in the background.
	})
}
