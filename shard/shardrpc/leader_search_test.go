package shardrpc

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
)

// searchCluster has 30 members, n0 to n29. Its only shard is assigned to the first three, and has no leader.
type searchCluster struct {
	*Directory
	nodes [30]*fakeNode
	asked [30]atomic.Int64
}

func newSearchCluster(t *testing.T) *searchCluster {
	c := &searchCluster{Directory: newTestDirectory(t, 1, nil)}
	c.SetHosts([][]string{{"n0", "n1", "n2"}})
	for i := range c.nodes {
		c.nodes[i] = &fakeNode{onStatus: func() { c.asked[i].Add(1) }}
		c.SetMember(NodeID(fmt.Sprint("n", i)), c.nodes[i])
	}
	<-time.After(time.Second)
	return c
}

// search looks up the leader every millisecond, until it is known or the limit has passed. It returns the time that
// this took, and the number of status requests to n0 and to the members that are not hosts.
func (c *searchCluster) search(limit time.Duration) (elapsed time.Duration, toHost, toOthers int64) {
	for i := range c.asked {
		c.asked[i].Store(0)
	}
	for ; elapsed < limit; elapsed += time.Millisecond {
		if _, _, ok := c.Leader(0); ok {
			break
		}
		<-time.After(time.Millisecond)
	}
	for i := 3; i < len(c.asked); i++ {
		toOthers += c.asked[i].Load()
	}
	return elapsed, c.asked[0].Load(), toOthers
}

func (c *searchCluster) elect(node int, term uint64) {
	c.nodes[node].setStatus(leaderStatus(NodeID(fmt.Sprint("n", node)), term, 0), nil)
}

// loseLeader makes the directory forget the leader, which keeps its replica.
func (c *searchCluster) loseLeader(node int) {
	c.nodes[node].setStatus(Status{Shards: []ShardStatus{{Shard: 0}}}, nil)
	c.ForgetLeader(0, NodeID(fmt.Sprint("n", node)))
}

func TestSearchAsksHostsAndOneOtherMember(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newSearchCluster(t)
		defer c.Close()
		_, toHost, toOthers := c.search(time.Second + refreshInterval/2)
		if rounds := int64(time.Second/refreshInterval) + 1; toHost != rounds || toOthers != rounds {
			t.Errorf("sent %d status requests to a host and %d to the 27 other members, want %d each", toHost, toOthers, rounds)
		}
	})
}

func TestSearchBacksOffOnlyDuringALongOutage(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newSearchCluster(t)
		defer c.Close()
		c.search(time.Minute)
		if _, toHost, _ := c.search(10 * time.Second); toHost > int64(10*time.Second/maxSearchPause) {
			t.Errorf("sent %d status requests to a host in ten seconds of a long outage, want one per %v", toHost, maxSearchPause)
		}
		c.elect(1, 1)
		if elapsed, _, _ := c.search(time.Minute); elapsed > maxSearchPause+refreshInterval {
			t.Errorf("found the leader after %v, want at most one pause", elapsed)
		}

		<-time.After(2 * searchIdleTimeout)
		c.loseLeader(1)
		c.search(1900 * time.Millisecond)
		c.elect(2, 2)
		if elapsed, _, _ := c.search(time.Minute); elapsed > refreshInterval+time.Millisecond {
			t.Errorf("found the leader %v after a normal election, want at most one refresh interval", elapsed)
		}
	})
}

func TestSearchFindsAReplicaThatHasMoved(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newSearchCluster(t)
		defer c.Close()
		c.elect(17, 1)
		c.search(5 * time.Minute) // The chance of missing one member in so many rounds is below 1e-20.
		if got := c.leaderName(0); got != "n17" {
			t.Fatalf("the leader is %q, want n17, which is not assigned a replica", got)
		}

		<-time.After(2 * searchIdleTimeout)
		c.loseLeader(17)
		c.search(time.Second + refreshInterval/2)
		if got, want := c.asked[17].Load(), c.asked[0].Load(); got != want {
			t.Errorf("sent %d status requests to the member that reported a replica, want %d as to an assigned host", got, want)
		}
	})
}
