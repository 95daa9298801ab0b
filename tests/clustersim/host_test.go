package clustersim

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/allocator"
	"stockade/cmd/stockade/server"
	"stockade/raftfsm/format"
	"stockade/router"
	"stockade/router/httpapi"
	"stockade/shard"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
	"stockade/shard/storage/simdisk"
	"stockade/shard/storage/wal"
)

// openTimeout bounds the startup of a node, in virtual time.
const openTimeout = time.Minute

// host is a simulated machine with one node and its router. A directory holds the contents of its disk. After a
// kill or a power failure, the host uses a new directory, because the old node can write to the old one until it
// has closed.
type host struct {
	cluster      *cluster
	name         string
	clock        *hostClock
	newestFormat format.Version            // the newest format that the host's version supports
	slowSync     atomic.Int64              // the duration of each fsync while the disk is slow, and otherwise 0
	incarnations atomic.Uint64             // the number of incarnations that the host has generated
	stalledDirs  sync.Map                  // maps a directory to a channel that must be closed before a file can be created there
	router       *server.ClusterConnection // set if the host runs a standalone router instead of a node
	nonMember    atomic.Bool               // The host has not joined the cluster, or has left it.

	mu            sync.Mutex // guards the following fields
	dirGeneration int        // number of the current data directory
	lostDirs      []string   // the data directories of lost disks
	disk          *simdisk.Disk
	node          *shard.Node  // nil while no node is running
	history       *hostHistory // of the last process; nil unless the cluster records its history
	dataHandler   http.Handler
	adminHandler  http.Handler
	idSalt        allocator.IDSalt // decodes reservation IDs
	down          chan struct{}    // closed when the running node ends
	paused        bool
	closingNodes  sync.WaitGroup // counts killed nodes that are still closing
}

func newHost(c *cluster, number int) *host {
	h := &host{cluster: c, name: fmt.Sprintf("n%d", number+1), clock: newHostClock(c.randomDriftPPM()), newestFormat: format.Newest}
	h.disk = h.newDisk()
	return h
}

// newDisk returns a disk without unsynced data.
func (h *host) newDisk() *simdisk.Disk {
	c := h.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	return simdisk.New(c.rand.Uint64(), func() time.Duration {
		if slow := time.Duration(h.slowSync.Load()); slow > 0 {
			return slow
		}
		return 100*time.Microsecond + c.randomDuration(func() time.Duration { return c.maxSyncDelay })
	})
}

// setSyncTime makes each fsync on the given hosts take the given duration. 0 restores the usual speed.
func setSyncTime(duration time.Duration, hosts ...*host) {
	for _, h := range hosts {
		h.slowSync.Store(int64(duration))
	}
}

// stallingFiles is a disk that delays the creation of files in a host's stalled directories.
type stallingFiles struct {
	wal.Files
	stalledDirs *sync.Map
}

// Create implements wal.Files.
func (f stallingFiles) Create(path string, size int64, hasTime func() bool) error {
	if resumed, isStalled := f.stalledDirs.Load(filepath.Dir(path)); isStalled {
		<-resumed.(chan struct{})
	}
	return f.Files.Create(path, size, hasTime)
}

// dir returns the current data directory of the node.
func (h *host) dir() string {
	return filepath.Join(h.cluster.dir, fmt.Sprintf("%s-%d", h.name, h.dirGeneration))
}

// nextIncarnation returns an incarnation that depends only on the seed, the host and the number of earlier calls. The
// first incarnations of the hosts determine the cluster's secret, and thus the home shards. Each start gets another
// value, so a node with an empty data directory differs from the node that it replaces.
func (h *host) nextIncarnation() string {
	hash := sha256.Sum256(fmt.Appendf(nil, "%d %s %d", h.cluster.seed, h.name, h.incarnations.Add(1)))
	return hex.EncodeToString(hash[:16])
}

// config returns the configuration for the next start of the node.
func (h *host) config() shard.Config {
	cfg := h.cluster.baseConfig
	cfg.NodeID = shardrpc.NodeID(h.name)
	cfg.DataDir, cfg.Listen = h.dir(), h.name
	cfg.Network = h.cluster.net.Host(h.name)
	cfg.Files = stallingFiles{Files: tracedFiles{h.disk, h.cluster.trace}, stalledDirs: &h.stalledDirs}
	cfg.Clock = h.clock
	cfg.Incarnation = h.nextIncarnation()
	cfg.NewestFormat = h.newestFormat
	cfg.FindPeers = func(context.Context) (all []clusterconfig.Peer, _ error) { // This replaces gossip.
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
	cfg := h.config()
	history := h.cluster.newHostHistory()
	history.connectTo(&cfg)
	node, err := shard.Open(ctx, cfg)
	if err != nil {
		return err
	}
	if err := history.startOnNode(node, cfg.DataDir); err != nil {
		return errors.Join(err, node.Close(ctx))
	}
	node.OnHashSecretChange(func(context.Context) error {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.setHandlers(node, node.Dispatcher())
		return nil
	})
	h.mu.Lock()
	defer h.mu.Unlock()
	h.history = history
	h.setHandlers(node, node.Dispatcher())
	h.node, h.down = node, make(chan struct{})
	return nil
}

// setHandlers puts a router and the HTTP API in front of a dispatcher, as the stockade binary does. The caller must
// hold mu.
func (h *host) setHandlers(members router.Members, dispatcher *shardrpc.Dispatcher) {
	registry := prometheus.NewRegistry()
	r := router.New(router.Config{Members: members, Dispatcher: dispatcher, Metrics: router.NewMetrics(registry)})
	cfg := httpapi.Config{Router: r, Metrics: httpapi.NewMetrics(registry), Log: h.cluster.baseConfig.Logger}
	if h.history != nil {
		cfg.History = h.history.recorder
	}
	h.idSalt = r.IDSalt()
	h.dataHandler, h.adminHandler = httpapi.New(cfg)
}

// setNonMember sets whether the host is outside the cluster. openAll starts no node on such a host.
func (h *host) setNonMember(nonMember bool) { h.nonMember.Store(nonMember) }

// members returns the hosts that belong to the cluster.
func (c *cluster) members() (in []*host) {
	for _, h := range c.hosts {
		if !h.nonMember.Load() {
			in = append(in, h)
		}
	}
	return in
}

// runningNode returns the host's node, or nil if none is running.
func (h *host) runningNode() *shard.Node {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.node
}

// detachNode removes the running node from the host and returns it. It returns nil if none is running. Requests in
// flight end without a response.
func (h *host) detachNode() *shard.Node {
	h.mu.Lock()
	defer h.mu.Unlock()
	n := h.node
	h.node = nil
	h.dataHandler = nil
	h.adminHandler = nil
	if n != nil {
		close(h.down)
		_ = h.cluster.takeFatalError(n)
	}
	return n
}

// takeFatalError receives the error that made a node exit, and returns nil if there is none. It fails the test if
// the injected faults do not explain the error.
func (c *cluster) takeFatalError(n *shard.Node) error {
	select {
	case err := <-n.Fatal():
		// A node that was removed while it was cut off can learn of an upgrade before it learns of its removal.
		isMember := slices.ContainsFunc(c.members(), func(h *host) bool { return h.name == string(n.ID()) })
		isOutdated := !isMember && strings.Contains(err.Error(), "formats up to")
		if !isExpectedFatalError(err) && !isOutdated {
			c.t.Errorf("%s exited with an unexpected error: %v", n.ID(), err)
		}
		return err
	default:
		return nil
	}
}

// stop shuts the node down gracefully, so requests in flight get their responses. A node with a failed or stalled
// disk does not close in time. stop then kills it, because a real process would exit anyway.
func (h *host) stop(t *testing.T) {
	n := h.runningNode()
	if n == nil {
		return
	}
	h.history.flush()
	switch err := n.Close(context.Background()); {
	case err == nil:
		h.detachNode()
		h.history.close()
		return
	case !isExpectedFatalError(err) && h.cluster.takeFatalError(n) == nil:
		t.Errorf("closing %s returned %v, want nil or an error from an injected fault", h.name, err)
	}
	if err := h.kill(); err != nil {
		t.Error(err)
	}
}

// setPaused pauses or resumes the host. A paused host sends and receives nothing, but its connections stay open.
func (h *host) setPaused(paused bool) {
	h.mu.Lock()
	h.paused = paused
	h.mu.Unlock()
	h.cluster.net.Links().Pause(h.name, paused)
}

// kill ends the node abruptly, as kill -9 does. Everything that the node wrote stays readable, but unsynced data
// can still be lost in a later power failure.
func (h *host) kill() error {
	oldDir, err := h.abortNode()
	if oldDir == "" || err != nil {
		return err
	}
	h.disk, err = h.disk.SuccessorAfterKill(oldDir, h.dir())
	return err
}

// losePower simulates a power failure. The disk keeps all fsynced data, and the argument selects which unsynced
// data survives.
func (h *host) losePower(leftover simdisk.CrashMode) error {
	oldDir, err := h.abortNode()
	if oldDir == "" || err != nil {
		return err
	}
	lost, err := h.disk.ApplyPowerFailure(oldDir, h.dir(), leftover)
	h.cluster.lostSectors.Add(int64(lost))
	h.disk = h.newDisk()
	return err
}

// loseDisk kills the node, and gives the host an empty disk.
func (h *host) loseDisk() error {
	err := h.kill()
	h.lostDirs = append(h.lostDirs, h.dir())
	h.dirGeneration, h.disk = h.dirGeneration+1, h.newDisk()
	return err
}

// abortNode ends the node immediately. It isolates the host from the network, and copies the data to a new
// directory for the next start. The old node closes in the background, in the old directory.
//
// It returns the old directory, or an empty string if no node was running.
func (h *host) abortNode() (oldDir string, err error) {
	n := h.detachNode()
	if n == nil {
		return "", nil
	}
	history := h.history
	history.kill()
	h.cluster.net.Isolate(h.name, true)
	h.disk.PowerOff()
	synctest.Wait() // No goroutine is in the middle of a system call.
	oldDir = h.dir()
	h.dirGeneration++
	if err := os.CopyFS(h.dir(), os.DirFS(oldDir)); err != nil {
		return "", err
	}
	h.closingNodes.Go(func() {
		canceled, cancel := context.WithCancel(context.Background())
		cancel() // A killed node finishes no work and notifies no peers.
		_ = n.Close(canceled)
		history.close()
		_ = os.RemoveAll(oldDir)
	})
	return oldDir, nil
}

// reconnect waits until killed nodes have closed, and then connects the host to the network again.
func (h *host) reconnect() {
	h.closingNodes.Wait()
	h.cluster.net.Isolate(h.name, false)
}

// hostClock provides the monotonic clock and the wall clock of a host. Both drift, and the wall clock can also
// jump.
type hostClock struct {
	driftPPM   int64
	wallOffset atomic.Int64
}

func newHostClock(ppm int64) *hostClock { return &hostClock{driftPPM: ppm} }

// Monotonic implements raftfsm.Clock.
func (c *hostClock) Monotonic() time.Duration {
	m := time.Since(simulationStart)
	return m + m/1_000_000*time.Duration(c.driftPPM)
}

// Wall implements raftfsm.Clock.
func (c *hostClock) Wall() time.Time {
	return simulationStart.Add(c.Monotonic() + time.Duration(c.wallOffset.Load()))
}

// newNodeLogger returns a logger that discards everything, unless logEnv is set.
func newNodeLogger() *slog.Logger {
	if os.Getenv(logEnv) == "" {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelInfo}))
}
