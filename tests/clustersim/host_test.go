package clustersim

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/internal/testutil/simtime"
	"stockade/raftfsm"
	"stockade/raftfsm/format"
	"stockade/router"
	"stockade/router/httpapi"
	"stockade/shard"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
	"stockade/shard/storage/simdisk"
)

// openTimeout bounds the opening of a node, in virtual time.
const openTimeout = time.Minute

// host is a machine with one node and its router. What its disk has is in a
// directory, and after a power failure in another one: the old node may still write
// to the first until it has ended.
type host struct {
	cluster      *cluster
	name         string
	clock        *hostClock
	newestFormat format.Version // that the program there knows

	mu            sync.Mutex // guards what follows
	dirGeneration int        // directories so far
	disk          *simdisk.Disk
	node          *shard.Node // nil: it does not run
	dataHandler   http.Handler
	adminHandler  http.Handler
	down          chan struct{} // closed when the node that runs has crashed
	paused        bool
	nonMember     bool           // it is no part of the cluster: not yet, or not any more
	closingNodes  sync.WaitGroup // nodes that crashed and are still being closed
}

func newHost(c *cluster, number int) *host {
	h := &host{cluster: c, name: fmt.Sprintf("n%d", number+1), clock: newHostClock(c.randomDriftPPM()), newestFormat: format.Newest}
	h.disk = c.newDisk()
	return h
}

// dir is where the node has its data now.
func (h *host) dir() string {
	return filepath.Join(h.cluster.dir, fmt.Sprintf("%s-%d", h.name, h.dirGeneration))
}

// config is the node's configuration.
func (h *host) config() shard.Config {
	cfg := h.cluster.baseConfig
	cfg.NodeID = shardrpc.NodeID(h.name)
	cfg.DataDir, cfg.Listen = h.dir(), h.name
	cfg.Network, cfg.Files, cfg.Clock, cfg.Newest = h.cluster.net.Host(h.name), h.disk, h.clock, h.newestFormat
	cfg.Find = func(context.Context) (all []clusterconfig.Peer, _ error) { // as gossip does
		for _, other := range h.cluster.members() {
			all = append(all, clusterconfig.Peer{ID: shardrpc.NodeID(other.name), Addr: other.name})
		}
		return all, nil
	}
	return cfg
}

// open starts the node.
func (h *host) open() error {
	ctx, cancel := context.WithTimeout(context.Background(), openTimeout)
	defer cancel()
	node, err := shard.Open(ctx, h.config())
	if err != nil {
		return err
	}
	node.OnSecret(func(context.Context) error {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.dataHandler, h.adminHandler = newHandlers(node, h.cluster.baseConfig.Logger)
		return nil
	})
	h.mu.Lock()
	defer h.mu.Unlock()
	h.dataHandler, h.adminHandler = newHandlers(node, h.cluster.baseConfig.Logger)
	h.node, h.down = node, make(chan struct{})
	return nil
}

// newHandlers puts a router and the API before a node, as the program does.
func newHandlers(node *shard.Node, log *slog.Logger) (data, ops http.Handler) {
	registry := prometheus.NewRegistry()
	return httpapi.New(httpapi.Config{
		Router:  router.New(router.Config{Members: node, Dispatcher: node.Dispatcher(), Levels: node.LevelTable(), Metrics: router.NewMetrics(registry)}),
		Metrics: httpapi.NewMetrics(registry), Log: log,
	})
}

// setNonMember reports whether the host is no part of the cluster.
func (h *host) setNonMember(nonMember bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.nonMember = nonMember
}

// members are the hosts that are part of the cluster.
func (c *cluster) members() (in []*host) {
	for _, h := range c.hosts {
		h.mu.Lock()
		if !h.nonMember {
			in = append(in, h)
		}
		h.mu.Unlock()
	}
	return in
}

// runningNode is the node, if it runs.
func (h *host) runningNode() *shard.Node {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.node
}

// detachNode gets the node out of the host; nil: none runs. Requests under way at it end
// without an answer.
func (h *host) detachNode() *shard.Node {
	h.mu.Lock()
	defer h.mu.Unlock()
	n := h.node
	h.node, h.dataHandler, h.adminHandler = nil, nil, nil
	if n != nil {
		close(h.down)
		_ = h.cluster.takeFatalError(n)
	}
	return n
}

// takeFatalError is why a node had to end itself, if it had to. It may for few reasons.
func (c *cluster) takeFatalError(n *shard.Node) error {
	select {
	case err := <-n.Fatal():
		if !isExpectedFatalError(err) {
			c.t.Errorf("%s ended itself: %v", n.ID(), err)
		}
		return err
	default:
		return nil
	}
}

// stop ends the node gracefully; requests under way are answered first. One whose disk
// fails or hangs does not end in time, and its process exits all the same.
func (h *host) stop(t *testing.T) {
	n := h.runningNode()
	if n == nil {
		return
	}
	switch err := n.Close(context.Background()); {
	case err == nil:
		h.detachNode()
		return
	case !isExpectedFatalError(err) && h.cluster.takeFatalError(n) == nil:
		t.Errorf("%s: close: %v", h.name, err)
	}
	if err := h.kill(); err != nil {
		t.Error(err)
	}
}

// setPaused has the host hear and say nothing, without a connection that breaks, or lets it
// go on.
func (h *host) setPaused(paused bool) {
	h.mu.Lock()
	h.paused = paused
	h.mu.Unlock()
	h.cluster.net.Wires().Pause(h.name, paused)
}

// kill ends the node without a word, as kill -9 does. What it wrote can be read, and
// what the disk has of that is another question.
func (h *host) kill() error {
	oldDir, err := h.abortNode()
	if oldDir == "" || err != nil {
		return err
	}
	h.disk, err = h.disk.Killed(oldDir, h.dir())
	return err
}

// losePower takes the power. The disk keeps what was synced and of the rest what left
// says.
func (h *host) losePower(leftover simdisk.Leftover) error {
	oldDir, err := h.abortNode()
	if oldDir == "" || err != nil {
		return err
	}
	lost, err := h.disk.Lose(oldDir, h.dir(), leftover)
	h.cluster.lostSectors.Add(int64(lost))
	h.disk = h.cluster.newDisk()
	return err
}

// abortNode ends the node at this moment: its network goes silent, and its directory is a
// new one with what can be read in the old one, which is returned; empty: no node
// runs. The old one is for the node to end in.
func (h *host) abortNode() (oldDir string, err error) {
	n := h.detachNode()
	if n == nil {
		return "", nil
	}
	h.cluster.net.Isolate(h.name, true)
	h.disk.PowerOff()
	synctest.Wait() // nobody is in the middle of a system call
	oldDir = h.dir()
	h.dirGeneration++
	if err := os.CopyFS(h.dir(), os.DirFS(oldDir)); err != nil {
		return "", err
	}
	h.closingNodes.Go(func() {
		canceled, cancel := context.WithCancel(context.Background())
		cancel() // there is nothing to be finished, and nobody to be told
		_ = n.Close(canceled)
		_ = os.RemoveAll(oldDir)
	})
	return oldDir, nil
}

// reconnect lets the network reach the host again, when what ran there has ended.
func (h *host) reconnect() {
	h.closingNodes.Wait()
	h.cluster.net.Isolate(h.name, false)
}

// hostClock is the clocks of a host: both drift, and the time of day can be set.
type hostClock struct {
	raftfsm.Clock
	driftPPM   int64
	wallOffset atomic.Int64
}

func newHostClock(ppm int64) *hostClock { return &hostClock{Clock: simtime.Clock{}, driftPPM: ppm} }

// wallNow is the right time of day: virtual time begins in the year 2000.
func wallNow() time.Time { return time.Now().AddDate(26, 0, 0) }

// toVirtualTime is a moment of today in the time of the test; zero stays zero.
func toVirtualTime(t time.Time) time.Time {
	if t.IsZero() {
		return t
	}
	return time.Now().Add(t.Sub(wallNow()))
}

// Monotonic implements raftfsm.Clock.
func (c *hostClock) Monotonic() time.Duration {
	m := c.Clock.Monotonic()
	return m + m/1_000_000*time.Duration(c.driftPPM)
}

// Wall implements raftfsm.Clock.
func (c *hostClock) Wall() time.Time {
	drifted := c.Monotonic() - c.Clock.Monotonic()
	return wallNow().Add(drifted + time.Duration(c.wallOffset.Load()))
}

// newNodeLogger drops what nodes log, unless the test is verbose.
func newNodeLogger() *slog.Logger {
	if os.Getenv(logEnv) == "" {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelInfo}))
}
