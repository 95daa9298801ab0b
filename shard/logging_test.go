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

// logBuffer is an in-memory log that is safe for concurrent use.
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

// take returns and clears the logged text.
func (b *logBuffer) take() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer b.text.Reset()
	return b.text.String()
}

// TestStreamsEndQuietlyAtAStop checks that a stopping node logs no warnings about its closing streams.
func TestStreamsEndQuietlyAtAStop(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var log logBuffer
		c := newTestCluster(t, 3, 1, func(cfg *Config) {
			cfg.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		})
		c.startAll()
		defer c.stopAll()
		leader := c.waitForLeader(0)
		c.createSKU(leader, 0, "a") // This opens a stream from the leader to each follower.
		name := string(c.otherNode(leader).ID())
		log.take()
		c.stop(name)
		if logged := log.take(); strings.Contains(logged, "node="+name) {
			t.Errorf("the stopping follower logged %q, want no warnings", logged)
		}
	})
}

// TestLostQuorumIsLoggedOnce checks that one warning names the unreachable nodes and their addresses, and that
// Raft's messages about the outage stay at debug level.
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
		logged := log.take()
		if n := strings.Count(logged, "no quorum: n2 and n3 cannot be reached"); n != 1 || !strings.Contains(logged, "n2=n2,n3=n3") {
			t.Errorf("the lost quorum was logged %d times, want once with the addresses:\n%s", n, logged)
		}
		if strings.Contains(logged, "raft: ") {
			t.Errorf("Raft logged the outage above debug level, want no such messages:\n%s", logged)
		}
		c.start("n2")
		eventually(t, "only n3 is logged as unreachable", func() bool {
			logged += log.take()
			return strings.Contains(logged, `msg="n3 cannot be reached`)
		})
		c.start("n3")
		c.createSKU(c.waitForLeader(0), 0, "a")
		time.Sleep(time.Minute)
		if logged += log.take(); strings.Contains(logged, "raft: ") {
			t.Errorf("Raft logged the recovery above debug level, want no such messages:\n%s", logged)
		}
	})
}

// TestMovedNodeIsLoggedAsUnreachable covers a node that dials its peers from a new address, while they still dial
// the old one. The peers have a connection to it but cannot send HTTP requests, so they must log a warning.
func TestMovedNodeIsLoggedAsUnreachable(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var log logBuffer
		c := newTestCluster(t, 3, 4, func(cfg *Config) {
			cfg.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		})
		c.startAll()
		defer c.stopAll()
		c.waitForLeader(0)
		c.nodes["n1"].peers.SetAddress("n2", "old")
		c.net.BreakConnections("n1", "n2")
		eventually(t, "n1 logs that n2 is unreachable", func() bool {
			return strings.Contains(log.take(), `msg="n2 cannot be reached; start the nodes that are down, or, if addresses have changed`)
		})
	})
}
