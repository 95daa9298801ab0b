package shard

import (
	"context"
	"errors"
	"testing"
	"time"

	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/simtime"
	"stockade/shard/storage/wal"
)

// A node whose peers fell silent is stopped while it dials them: the packets vanish,
// so nobody refuses, and the dial goes on for seconds.
func TestCloseDoesNotWaitForDials(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.net = memnet.NewOver(memnet.NewWires(func() time.Duration { return time.Millisecond }, nil))
		c.startAll()
		defer c.stopAll()
		old := c.waitForLeader(0)
		name := string(old.ID())
		for _, other := range []string{"n1", "n2", "n3"} {
			if other != name {
				c.net.Wires().Cut(name, other, true)
				c.net.Break(name, other)
			}
		}
		<-time.After(time.Second) // its heartbeats dial by now
		began := time.Now()
		if err := old.Close(context.Background()); err != nil {
			t.Error(err)
		}
		delete(c.nodes, name)
		if took := time.Since(began); took > time.Second {
			t.Errorf("closing took %v", took)
		}
	})
}

// A node that is stopped while its disk hangs can't end in time, and says why.
func TestCloseReportsHungDisk(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.startAll()
		defer c.stopAll()
		old := c.waitForLeader(0)
		delete(c.nodes, string(old.ID()))
		disk := c.disks[string(old.ID())]
		disk.Stall(true)
		defer disk.Stall(false)
		ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
		defer cancel()
		go old.Dispatcher().Do(ctx, 0, putSKU("a", 1).AppendTo(nil)) // which Close waits for
		<-time.After(100 * time.Millisecond)
		err := old.Close(ctx)
		if !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, wal.ErrHung) {
			t.Fatalf("close: %v", err)
		}
		if err := old.Close(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("close once more: %v", err)
		}
		assertContains(t, err.Error(), "shard 0 did not shut down", "the disk has not responded for 3s", "check the disk")
	})
}
