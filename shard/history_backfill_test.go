package shard

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/suite"
	"stockade/raftfsm/events"
	"stockade/shard/shardrpc"
	"stockade/shard/storage/wal"
)

// crowdedDisk reports too little free space for an event history while isCrowded is set.
type crowdedDisk struct {
	wal.Files
	isCrowded *atomic.Bool
}

func (d crowdedDisk) Space(dir string) (free, total uint64, err error) {
	if d.isCrowded.Load() {
		return 200 << 20, 1 << 30, nil
	}
	return d.Files.Space(dir)
}

// historyCluster is a cluster of three nodes whose first events are only in the files of their histories.
type historyCluster struct {
	*testCluster
	isCrowded map[string]*atomic.Bool
	positions []events.Position // The positions of those events.
}

func startHistoryCluster(t *testing.T) *historyCluster {
	c := &historyCluster{
		testCluster: newTestCluster(t, 3, 1, nil),
		isCrowded:   map[string]*atomic.Bool{"n1": {}, "n2": {}, "n3": {}},
	}
	c.configureNode = func(cfg *Config) { cfg.Files = crowdedDisk{cfg.Files, c.isCrowded[string(cfg.NodeID)]} }
	c.startAll()
	c.createSKU(c.waitForLeader(0), 0, "sku")
	<-time.After(time.Second)
	c.positions = eventPositions(t, c.waitForLeader(0), events.Position{Index: 1})
	for _, n := range c.nodes {
		must(t, n.replica(0).group.TakeSnapshot(t.Context()))
	}
	c.stopAll()
	c.startAll()
	c.waitForLeader(0)
	return c
}

// setCrowded takes away or returns the free space of a node, and gives the node time to react.
func (c *historyCluster) setCrowded(name string, isCrowded bool) {
	c.isCrowded[name].Store(isCrowded)
	<-time.After(5 * time.Second)
}

// hasFirstEvent reports whether a node can read the first event without the help of another.
func (c *historyCluster) hasFirstEvent(name string) bool {
	_, err := c.nodes[name].replica(0).history.Read(c.positions[0])
	return err == nil
}

// TestHistoryReturnsAfterLowDiskSpace lets each node in turn delete its whole history.
func TestHistoryReturnsAfterLowDiskSpace(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := startHistoryCluster(t)
		defer c.stopAll()
		for name := range c.nodes {
			for _, isCrowded := range []bool{true, false} {
				c.setCrowded(name, isCrowded)
				if got := c.hasFirstEvent(name); got == isCrowded {
					t.Errorf("%s (low on space: %v) has the first event: %v, want %v", name, isCrowded, got, !got)
				}
				status := c.nodes[name].status().Shards[0]
				if status.HistoryShortened != isCrowded || (status.HistoryEntries == 0) != isCrowded {
					t.Errorf("%s reports a history of %d entries (shortened: %v), want it empty and shortened: %v",
						name, status.HistoryEntries, status.HistoryShortened, isCrowded)
				}
			}
		}
		if got := eventPositions(t, c.waitForLeader(0), events.Position{Index: 1}); !slices.Equal(got, c.positions) {
			t.Errorf("the events are at %v, want %v", got, c.positions)
		}
	})
}

// TestHistoryReturnsAfterLongOutageOfLastCopy checks that replicas still ask for events after consumers have stopped
// waiting for them.
func TestHistoryReturnsAfterLongOutageOfLastCopy(t *testing.T) {
	suite.Require(t, suite.Slow)
	simtime.Test(t, func(t *testing.T) {
		c := startHistoryCluster(t)
		defer c.stopAll()
		c.stop("n3")
		for _, isCrowded := range []bool{true, false} {
			c.setCrowded("n1", isCrowded)
			c.setCrowded("n2", isCrowded)
		}
		<-time.After(shardrpc.MaxHoleWait)
		c.start("n3")
		<-time.After(15 * time.Second) // The failure tolerance is too high until the copy starts, so that must be soon.
		for name := range c.nodes {
			if !c.hasFirstEvent(name) {
				t.Errorf("%s lacks the first event, want it copied from n3", name)
			}
		}
	})
}
