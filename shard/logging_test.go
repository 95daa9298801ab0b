package shard

import (
	"bytes"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
)

// logBuffer is a log in memory that several nodes may write to.
type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

// Write implements io.Writer.
func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

// take gives what was logged and forgets it.
func (b *logBuffer) take() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer b.text.Reset()
	return b.text.String()
}

// That streams to a node end when it is stopped is not worth a line of the log.
func TestStreamsEndQuietlyAtAStop(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var log logBuffer
		c := newTestCluster(t, 3, 1, func(cfg *Config) {
			cfg.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		})
		c.startAll()
		defer c.stopAll()
		leader := c.waitForLeader(0)
		c.createSKU(leader, 0, "a") // so every follower has a stream of the leader
		name := string(c.otherNode(leader).ID())
		log.take()
		c.stop(name)
		if said := log.take(); strings.Contains(said, "node="+name) {
			t.Errorf("a follower that stops says: %s", said)
		}
	})
}

// TestLostQuorumIsLoggedOnce names the nodes that can't be reached, with their addresses, and
// Raft's messages about the same are for debugging.
func TestLostQuorumIsLoggedOnce(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var log logBuffer
		c := newTestCluster(t, 3, 4, func(cfg *Config) {
			cfg.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelInfo}))
		})
		c.startAll()
		defer c.stopAll()
		c.waitForLeader(0)
		c.stop("n2")
		c.stop("n3")
		log.take()
		time.Sleep(time.Minute)
		said := log.take()
		if n := strings.Count(said, "no quorum: n2 and n3 cannot be reached"); n != 1 || !strings.Contains(said, "n2=n2,n3=n3") {
			t.Errorf("it is said %d times: %s", n, said)
		}
		if strings.Contains(said, "raft: ") {
			t.Errorf("Raft says the same: %s", said)
		}
		c.start("n2")
		eventually(t, "one node less is down", func() bool {
			said += log.take()
			return strings.Contains(said, `msg="n3 cannot be reached`)
		})
		c.start("n3")
		c.createSKU(c.waitForLeader(0), 0, "a")
		time.Sleep(time.Minute)
		if said += log.take(); strings.Contains(said, "raft: ") {
			t.Errorf("elections and replicas that catch up look like trouble: %s", said)
		}
	})
}

// TestMovedNodeIsLoggedAsUnreachable: a node that has moved dials the others, and they still look for it at
// its old address. They have a connection, but can't ask it everything.
func TestMovedNodeIsLoggedAsUnreachable(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var log logBuffer
		c := newTestCluster(t, 3, 4, func(cfg *Config) {
			cfg.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		})
		c.startAll()
		defer c.stopAll()
		c.waitForLeader(0)
		c.nodes["n1"].peers.Relocate("n2", "old")
		c.net.Break("n1", "n2")
		eventually(t, "n1 names n2", func() bool {
			return strings.Contains(log.take(), `msg="n2 cannot be reached; start the nodes that are down, or, if addresses have changed`)
		})
	})
}
