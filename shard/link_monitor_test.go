package shard

import (
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/platform"
	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/suite"
)

// lossyLinks invents the TCP statistics of simulated connections. Each sample adds 20 packets, one of which is lost if
// either node has a lossy link.
type lossyLinks struct {
	mu    sync.Mutex
	lossy []string
	stats map[net.Conn]platform.TCPStats
}

func (l *lossyLinks) set(nodes ...string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lossy = nodes
}

func (l *lossyLinks) configure(cfg *Config) {
	self := string(cfg.NodeID)
	cfg.ReadTCPStats = func(c net.Conn) (platform.TCPStats, bool) {
		l.mu.Lock()
		defer l.mu.Unlock()
		stats := l.stats[c]
		stats.Sent += 20
		if slices.Contains(l.lossy, self) || slices.Contains(l.lossy, c.RemoteAddr().String()) {
			stats.Retransmitted++
		}
		l.stats[c] = stats
		return stats, true
	}
}

// withLossyLinks runs a test against three nodes, each of which leads one shard.
func withLossyLinks(t *testing.T, test func(t *testing.T, c *testCluster, links *lossyLinks)) {
	simtime.Test(t, func(t *testing.T) {
		links := &lossyLinks{stats: make(map[net.Conn]platform.TCPStats)}
		c := newTestCluster(t, 3, 3, nil)
		c.configureNode = links.configure
		c.startAll()
		defer c.stopAll()
		c.waitForPlacement()
		test(t, c, links)
	})
}

// shardsLedBy returns how many shards a node leads.
func (c *testCluster) shardsLedBy(node string) (count int) {
	for shard := range allocator.ShardID(c.base.Shards) {
		if c.nodes[node].replica(shard).isReadyLeader() {
			count++
		}
	}
	return count
}

// expectNoElection fails the test if a shard starts a new term within the given time.
func (c *testCluster) expectNoElection(duration time.Duration) {
	c.t.Helper()
	readTerms := func() (terms []uint64) {
		for _, r := range c.nodes["n2"].replicas.all() {
			terms = append(terms, r.group.Term())
		}
		return terms
	}
	before := readTerms()
	<-time.After(duration)
	if after := readTerms(); !slices.Equal(after, before) {
		c.t.Errorf("the terms changed from %v to %v, want no election", before, after)
	}
}

func TestLeadershipAvoidsLossyLink(t *testing.T) {
	withLossyLinks(t, func(t *testing.T, c *testCluster, links *lossyLinks) {
		links.set("n1")
		eventually(t, "n2 and n3 lead all shards", func() bool { return c.shardsLedBy("n2")+c.shardsLedBy("n3") == 3 })
		c.expectNoElection(30 * time.Second)
		links.set()
		c.expectNoElection(time.Minute)
		<-time.After(30 * time.Second)
		eventually(t, "n1 leads a shard again", func() bool { return c.shardsLedBy("n1") == 1 })
	})
}

func TestLeadershipStaysIfAllLinksAreLossy(t *testing.T) {
	suite.Require(t, suite.Slow)
	withLossyLinks(t, func(t *testing.T, c *testCluster, links *lossyLinks) {
		links.set("n1", "n2", "n3")
		c.expectNoElection(40 * time.Second)
		if named := c.nodes["n1"].links.verdict(); len(named) != 3 {
			t.Errorf("the poor links are %q, want all three", named)
		}
		links.set()
		c.expectNoElection(2 * time.Minute)
	})
}
