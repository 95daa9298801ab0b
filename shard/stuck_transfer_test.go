package shard

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"stockade/internal/testutil/simtime"
	"stockade/shard/shardrpc"
)

// stuckTransferEnv tells the child process which of the cases below it is.
const stuckTransferEnv = "STOCKADE_TEST_WEDGE"

// Hazard: an interrupted transfer of leadership wedges a group (hashicorp/raft
// issue 696): the leader of that time says "transfer in progress" for ever, also
// in a term that it wins later, and refuses everything.
//
// The state is the real one, made by the real library (see wedge), and its
// goroutines never end, which a bubble of virtual time does not forgive. So each
// case runs in a process of its own, that exits from inside the bubble.
func TestStuckLeadershipTransfer(t *testing.T) {
	for _, name := range []string{"without the watch", "with it"} {
		t.Run(name, func(t *testing.T) {
			child := exec.Command(os.Args[0], "-test.run=^TestWedgedTransferChild$", "-test.v", "-test.timeout=2m")
			child.Env = append(os.Environ(), stuckTransferEnv+"="+name, "TMPDIR="+t.TempDir()) // the child removes nothing
			if out, err := child.CombinedOutput(); err != nil || !strings.Contains(string(out), childPassedMessage) {
				t.Fatalf("%v\n%s", err, out)
			}
		})
	}
}

const childPassedMessage = "the case has passed"

// TestStuckLeadershipTransferChild is the child process of TestStuckLeadershipTransfer, and else
// nothing.
func TestStuckLeadershipTransferChild(t *testing.T) {
	name := os.Getenv(stuckTransferEnv)
	if name == "" {
		t.Skip("only for TestWedgedTransfer")
	}
	simtime.Test(t, func(t *testing.T) {
		defer func() { // the goroutines of the transfer never end
			if t.Failed() {
				os.Exit(1)
			}
			t.Log(childPassedMessage)
			os.Exit(0)
		}()
		c := newTestCluster(t, 3, 1, nil)
		c.startAll()
		defer c.stopAll()
		if name == "with it" {
			checkWatchdogStopsNode(t, c)
		} else {
			checkTransferStaysStuck(t, c)
		}
	})
}

// makeTransferStuck brings the leader of shard 0 into the state of issue 696 and gives its
// node. What it takes from v1.8.0 of the library: a transfer asks the goroutine
// that replicates to its target for a last round, through a channel with one
// place. While that goroutine waits for a target with a hung disk, the first
// transfer times out and leaves its question in the channel; the second one
// blocks at the full channel, where it does not look whether it was called off
// (leadershipTransfer in raft.go). When the leader then loses its term, the
// replicating goroutine ends and nobody takes the question. The flag is not part
// of the term, so the next term has it too.
func makeTransferStuck(t *testing.T, c *testCluster) *Node {
	t.Helper()
	leader := c.waitForLeader(0)
	r := leader.replica(0)
	target := c.otherNode(leader)
	var third *Node
	for _, n := range c.nodes {
		if n != leader && n != target {
			third = n
		}
	}
	c.createSKU(leader, 0, "before")
	to := target.replica(0).server()
	eventually(t, "the target has everything", func() bool {
		lag, heard := r.group.Lags()[to]
		return heard && lag == 0
	})

	release := stallDisk(target.replica(0))
	defer release()
	c.createSKU(leader, 0, "during") // with the third; the target's answer hangs
	for range 2 {
		var err error
		eventually(t, "no other transfer is under way", func() bool {
			err = r.group.Raft.LeadershipTransferToServer(to, raft.ServerAddress(to)).Error()
			return !errors.Is(err, raft.ErrLeadershipTransferInProgress)
		})
		if err == nil {
			t.Fatal("the leadership was transferred to a node with a hung disk")
		}
	}
	c.net.Isolate(string(third.ID()), true)
	eventually(t, "the leader loses its term", func() bool { return !r.group.Leading() })
	synctest.Wait() // all that ends with the term has been told so
	release()
	eventually(t, "the target has answered", func() bool {
		return hasSKU(target, 0, "before") && target.replica(0).group.Raft.LastIndex() >= r.group.Raft.LastIndex()
	})
	c.net.Isolate(string(third.ID()), false)

	eventually(t, "the leader of before leads again", func() bool {
		for _, n := range c.nodes {
			if n != leader && n.replica(0).isReadyLeader() {
				_ = n.replica(0).group.Raft.LeadershipTransferToServer(r.server(), raft.ServerAddress(r.server())).Error()
			}
		}
		return r.group.Leading()
	})
	return leader
}

// checkTransferStaysStuck shows the hazard: nothing but the end of its node helps.
func checkTransferStaysStuck(t *testing.T, c *testCluster) {
	for _, n := range c.nodes {
		n.shutdown.fatalOnce.Do(func() {}) // it goes on, whatever happens
	}
	r := makeTransferStuck(t, c).replica(0)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for ctx.Err() == nil {
		if err := r.group.Raft.Barrier(time.Second).Error(); !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
			t.Fatalf("the group answers %v: if the library has learned to end its transfers, the watch may be let go", err)
		}
		attempt, done := context.WithTimeout(ctx, 5*time.Second)
		if a := c.otherNode(nil).Dispatcher().Do(attempt, 0, putSKU("after", 1).AppendTo(nil)); a.Outcome == shardrpc.Applied {
			t.Fatal("the wedged group serves")
		}
		done()
	}
	if !r.group.Leading() {
		t.Error("it has lost its term by itself")
	}
}

// checkWatchdogStopsNode shows the remedy: the node ends itself and says why, the others
// serve, nothing is lost, and the node is good again after a start.
func checkWatchdogStopsNode(t *testing.T, c *testCluster) {
	node := makeTransferStuck(t, c)
	began := time.Now()
	name := string(node.ID())
	delete(c.nodes, name)
	select {
	case err := <-node.Fatal():
		assertContains(t, err.Error(), "shard 0", "has been stuck for 10s", "restart it")
	case <-time.After(time.Minute):
		t.Fatal("the node goes on")
	}
	next := c.waitForLeader(0)
	if d := time.Since(began); d > 15*time.Second {
		t.Errorf("the others took over after %v", d)
	}
	c.createSKU(next, 0, "after")
	for _, sku := range []string{"before", "during"} {
		if !hasSKU(next, 0, sku) {
			t.Errorf("%s was acknowledged and is gone", sku)
		}
	}
	must(t, node.Close(context.Background()))
	c.start(name)
	again := c.nodes[name]
	eventually(t, "the node has caught up", func() bool { return hasSKU(again, 0, "after") && hasSKU(again, 0, "during") })
}
