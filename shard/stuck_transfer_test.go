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
	"stockade/internal/testutil/suite"
	"stockade/shard/shardrpc"
)

// stuckTransferEnv tells the child process which case to run.
const stuckTransferEnv = "STOCKADE_TEST_WEDGE"

// TestStuckLeadershipTransfer covers a hazard of hashicorp/raft (issue 696). After an interrupted leadership
// transfer, the leader rejects all requests with "transfer in progress" forever, even in later terms.
//
// The test provokes the bug in the real library (see makeTransferStuck). The stuck goroutines never exit, which
// virtual time treats as a deadlock. Each case therefore runs in a child process that exits from inside the
// simulation.
func TestStuckLeadershipTransfer(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, name := range []string{"without the watchdog", "with the watchdog"} {
		t.Run(name, func(t *testing.T) {
			child := exec.Command(os.Args[0], "-test.run=^TestStuckLeadershipTransferChild$", "-test.v", "-test.timeout=2m")
			// The child does not clean up.
			child.Env = append(os.Environ(), stuckTransferEnv+"="+name, "TMPDIR="+t.TempDir())
			if out, err := child.CombinedOutput(); err != nil || !strings.Contains(string(out), childPassedMessage) {
				t.Fatalf("the child process returned %v, want it to pass:\n%s", err, out)
			}
		})
	}
}

const childPassedMessage = "the case has passed"

// TestStuckLeadershipTransferChild is the child process of TestStuckLeadershipTransfer. It is skipped in a normal
// run.
func TestStuckLeadershipTransferChild(t *testing.T) {
	name := os.Getenv(stuckTransferEnv)
	if name == "" {
		t.Skip("runs only as a child of TestStuckLeadershipTransfer")
	}
	simtime.Test(t, func(t *testing.T) {
		defer func() { // The goroutines of the transfer never exit.
			if t.Failed() {
				os.Exit(1)
			}
			t.Log(childPassedMessage)
			os.Exit(0)
		}()
		c := newTestCluster(t, 3, 1, nil)
		c.startAll()
		defer c.stopAll()
		if name == "with the watchdog" {
			checkWatchdogStopsNode(t, c)
		} else {
			checkTransferStaysStuck(t, c)
		}
	})
}

// makeTransferStuck provokes issue 696 in the leader of shard 0, and returns that node.
//
// It relies on these details of hashicorp/raft v1.8.0. A transfer asks the replication goroutine of its target for
// a final round, through a channel of capacity 1. While that goroutine waits for a target with a hung disk, the
// first transfer times out and leaves its request in the channel. The second transfer blocks on the full channel,
// where it does not check for cancellation (leadershipTransfer in raft.go). When the leader then loses its term,
// the replication goroutine exits and never drains the channel. The in-progress flag is not reset between terms.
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
		lag, heard := r.group.FollowerLags()[to]
		return heard && lag == 0
	})

	release := stallDisk(target.replica(0))
	defer release()
	c.createSKU(leader, 0, "during") // The third node completes the quorum while the target hangs.
	for range 2 {
		var err error
		eventually(t, "no other transfer is under way", func() bool {
			err = r.group.TransferLeadership(t.Context(), string(to))
			return !errors.Is(err, raft.ErrLeadershipTransferInProgress)
		})
		if err == nil {
			t.Fatal("the transfer to a node with a hung disk succeeded, want an error")
		}
	}
	must(t, r.group.RequestTakeover(t.Context(), string(third.replica(0).server())))
	eventually(t, "the leader loses its term", func() bool { return !r.group.IsLeader() })
	synctest.Wait() // Let the goroutines of the term exit.
	release()
	eventually(t, "the target has answered", func() bool {
		return hasSKU(target, 0, "before") && target.replica(0).group.LastIndex() >= r.group.LastIndex()
	})

	eventually(t, "the original leader leads again", func() bool {
		for _, n := range c.nodes {
			if n != leader && n.replica(0).isReadyLeader() {
				_ = n.replica(0).group.TransferLeadership(t.Context(), string(r.server()))
			}
		}
		return r.group.IsLeader()
	})
	return leader
}

// checkTransferStaysStuck demonstrates the hazard. Unless the node stops, the shard stays unavailable.
func checkTransferStaysStuck(t *testing.T, c *testCluster) {
	for _, n := range c.nodes {
		n.shutdown.fatalOnce.Do(func() {}) // This disables Node.fatal.
	}
	r := makeTransferStuck(t, c).replica(0)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for ctx.Err() == nil {
		if err := r.group.Barrier(t.Context()); !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
			t.Fatalf("Barrier returned %v, want ErrLeadershipTransferInProgress; if Raft has fixed this, the watchdog may be unnecessary",
				err)
		}
		attempt, done := context.WithTimeout(ctx, 5*time.Second)
		if a := c.otherNode(nil).Dispatcher().ProposeAndWait(attempt, 0, putSKU("after", 1).AppendTo(nil)); a.Outcome == shardrpc.Applied {
			t.Fatal("the stuck group applied a command, want it to be unavailable")
		}
		done()
	}
	if !r.group.IsLeader() {
		t.Error("the stuck leader stepped down by itself, want it to remain the leader")
	}
}

// checkWatchdogStopsNode demonstrates the fix. The node exits with an explanation, the other nodes take over
// without data loss, and the node works after a restart.
func checkWatchdogStopsNode(t *testing.T, c *testCluster) {
	node := makeTransferStuck(t, c)
	start := time.Now()
	name := string(node.ID())
	delete(c.nodes, name)
	select {
	case err := <-node.Fatal():
		assertContains(t, err.Error(), "shard 0", "has been stuck for 10s", "restart it")
	case <-time.After(time.Minute):
		t.Fatal("the node is still running after a minute, want a fatal error")
	}
	next := c.waitForLeader(0)
	if d := time.Since(start); d > 15*time.Second {
		t.Errorf("failover took %v, want at most 15s", d)
	}
	c.createSKU(next, 0, "after")
	for _, sku := range []string{"before", "during"} {
		if !hasSKU(next, 0, sku) {
			t.Errorf("the new leader lacks the acknowledged SKU %s, want it to survive", sku)
		}
	}
	must(t, node.Close(context.Background()))
	c.start(name)
	again := c.nodes[name]
	eventually(t, "the node has caught up", func() bool { return hasSKU(again, 0, "after") && hasSKU(again, 0, "during") })
}
