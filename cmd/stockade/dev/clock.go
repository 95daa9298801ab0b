package dev

import (
	"sync"
	"sync/atomic"
	"time"

	"stockade/allocator"
	"stockade/raftfsm"
	"stockade/shard"
)

// Clock implements server.DevClock. It keeps running after an advance, with a fixed lead over the machine's wall clock.
type Clock struct {
	*raftfsm.SystemClock
	lead atomic.Int64 // In nanoseconds. It is written only under mu, and never decreases.

	// The clock has its own list of nodes, because the lock of cluster.nodes is held while a shutdown waits for requests.
	mu           sync.Mutex
	runningNodes map[int]*shard.Node
}

// NewClock returns a clock without a lead, and without nodes.
func NewClock() *Clock {
	return &Clock{SystemClock: raftfsm.NewSystemClock(), runningNodes: make(map[int]*shard.Node)}
}

// Wall implements raftfsm.Clock.
func (c *Clock) Wall() time.Time { return c.SystemClock.Wall().Add(time.Duration(c.lead.Load())) }

// AdvanceTo implements router.DevClock.
func (c *Clock) AdvanceTo(to time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	lead := to.Sub(c.SystemClock.Wall())
	c.lead.Store(max(c.lead.Load(), int64(lead)))
}

// IsAhead implements router.DevClock.
func (c *Clock) IsAhead() bool { return c.lead.Load() > 0 }

// HasClusterCaughtUp implements router.DevClock.
func (c *Clock) HasClusterCaughtUp(logTime allocator.Millis) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	var activeShards int
	caughtUpShards := make(map[allocator.ShardID]bool)
	for _, node := range c.runningNodes {
		if !node.HasAdoptedLogTime(logTime) {
			return false
		}
		activeShards = max(activeShards, node.Cluster().ActiveShards())
		for _, id := range node.LedShardsCaughtUpTo(logTime) {
			caughtUpShards[id] = true
		}
	}
	for id := range allocator.ShardID(activeShards) {
		if !caughtUpShards[id] {
			return false
		}
	}
	return len(c.runningNodes) > 0
}

// AddNode makes an advance wait for the running node with the index i.
func (c *Clock) AddNode(i int, node *shard.Node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.runningNodes[i] = node
}

func (c *Clock) removeNode(i int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.runningNodes, i)
}
