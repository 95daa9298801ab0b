package shard

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/simtime"
	"stockade/raftfsm"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
	"stockade/shard/storage/simdisk"
	"stockade/shard/transport/peernet"
)

// testSegment is a small WAL segment size, so that tests use many segments.
const testSegment = 64 << 10

// testLogger returns a logger that writes to standard error in verbose tests, and otherwise discards its output.
func testLogger(t testing.TB) *slog.Logger {
	if !testing.Verbose() {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// futureClock adds 50 years to virtual time, which starts in 2000, so that the wall clock looks plausible.
type futureClock struct{ raftfsm.Clock }

func (c futureClock) Wall() time.Time { return c.Clock.Wall().AddDate(50, 0, 0) }

// testCluster is a cluster of in-process nodes on a simulated network.
type testCluster struct {
	t             testing.TB
	net           *memnet.Network
	base          Config
	dir           string
	nodes         map[string]*Node // The running nodes.
	addrPrefix    string           // Prepended to each node's listen address.
	disks         map[string]*simdisk.Disk
	configureNode func(*Config) // If set, it modifies the configuration of each node.
}

// newTestCluster prepares a cluster of nodes n1, n2 and so on, without starting them. If change is not nil, it
// modifies the configuration that all nodes share.
func newTestCluster(t testing.TB, size, shards int, change func(*Config)) *testCluster {
	c := &testCluster{
		t:     t,
		net:   memnet.New(),
		base:  DefaultConfig(),
		dir:   t.TempDir(),
		nodes: map[string]*Node{},
		disks: map[string]*simdisk.Disk{},
	}
	for i := range size {
		name := fmt.Sprintf("n%d", i+1)
		c.base.InitialPeers = append(c.base.InitialPeers, clusterconfig.Peer{ID: shardrpc.NodeID(name), Addr: name})
		c.disks[name] = simdisk.New(1, func() time.Duration { return 0 })
	}
	c.base.Shards = shards
	c.base.Logger = testLogger(t)
	c.base.Clock = futureClock{simtime.Clock{}}
	c.base.Storage.SegmentSize = 1 << 20
	if change != nil {
		change(&c.base)
	}
	return c
}

// config returns the configuration of one node.
func (c *testCluster) config(name string) Config {
	cfg := c.base
	cfg.NodeID = shardrpc.NodeID(name)
	cfg.DataDir = filepath.Join(c.dir, name)
	cfg.Listen = c.addrPrefix + name
	cfg.Network = c.net.Host(cfg.Listen)
	if disk := c.disks[name]; disk != nil {
		cfg.Files = disk
	}
	cfg.Metrics = prometheus.NewRegistry()
	if c.configureNode != nil {
		c.configureNode(&cfg)
	}
	return cfg
}

// must fails the test if err is not nil.
func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// start opens nodes concurrently, which is necessary for them to form a cluster.
func (c *testCluster) start(names ...string) {
	c.t.Helper()
	var wg sync.WaitGroup
	var mu sync.Mutex
	for _, name := range names {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			defer cancel()
			n, err := Open(ctx, c.config(name))
			if err != nil {
				c.t.Errorf("Open(%s) returned %v, want no error", name, err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			c.nodes[name] = n
		})
	}
	wg.Wait()
	if c.t.Failed() {
		c.stopAll()
		c.t.FailNow()
	}
}

func (c *testCluster) startAll() {
	c.t.Helper()
	var names []string
	for _, p := range c.base.InitialPeers {
		names = append(names, string(p.ID))
	}
	c.start(names...)
}

// stop closes a node gracefully.
func (c *testCluster) stop(name string) {
	c.t.Helper()
	if err := c.nodes[name].Close(context.Background()); err != nil {
		c.t.Errorf("Close of %s returned %v, want no error", name, err)
	}
	delete(c.nodes, name)
}

func (c *testCluster) stopAll() {
	if wires := c.net.Links(); wires != nil {
		wires.UnblockAll()
		defer wires.WaitConnsClosed()
	}
	var wg sync.WaitGroup
	for name, n := range c.nodes {
		wg.Go(func() {
			if err := n.Close(context.Background()); err != nil {
				c.t.Errorf("Close of %s returned %v, want no error", name, err)
			}
		})
	}
	wg.Wait()
	clear(c.nodes)
}

// eventually polls until f returns true, and fails the test after 30 seconds. In virtual time, the waiting is free.
func eventually(t testing.TB, what string, f func() bool) {
	t.Helper()
	const limit, pause = 30 * time.Second, 5 * time.Millisecond
	deadline := time.Now().Add(limit)
	tick := time.NewTicker(pause)
	defer tick.Stop()
	for !f() {
		if time.Now().After(deadline) {
			t.Fatalf("timed out after %v waiting until %s", limit, what)
		}
		<-tick.C
	}
}

// waitForFatal waits until a node stops itself, and returns the cause.
func waitForFatal(t testing.TB, n *Node) error {
	t.Helper()
	const limit = 10 * time.Minute
	select {
	case err := <-n.Fatal():
		return err
	case <-time.After(limit):
		t.Fatalf("%s is still running after %v, want it to stop itself", n.ID(), limit)
		return nil
	}
}

// waitForLeader waits until a running node is the ready leader of a shard, and returns that node.
func (c *testCluster) waitForLeader(shard allocator.ShardID) *Node {
	c.t.Helper()
	var found *Node
	eventually(c.t, fmt.Sprintf("shard %d has a leader that is ready", shard), func() bool {
		for _, n := range c.nodes {
			if r := n.replica(shard); r != nil && r.isReadyLeader() {
				found = n
				return true
			}
		}
		return false
	})
	return found
}

// createSKU creates a SKU with 100 units on a shard through the node via, and returns the result.
func (c *testCluster) createSKU(via *Node, shard allocator.ShardID, sku string) allocator.Result {
	c.t.Helper()
	return c.apply(via, shard, putSKU(sku, 100).AppendTo(nil))
}

// createLargeSKU is like createSKU, but uses a command of more than 4,000 bytes.
func (c *testCluster) createLargeSKU(via *Node, shard allocator.ShardID, sku string) allocator.Result {
	c.t.Helper()
	command := putSKU(sku, 100)
	command.Metadata = []byte(`{"a":"` + strings.Repeat("x", 4000) + `"}`)
	return c.apply(via, shard, command.AppendTo(nil))
}

// apply proposes a command through the node via and returns its result. It fails the test if the command is not
// applied.
func (c *testCluster) apply(via *Node, shard allocator.ShardID, command []byte) allocator.Result {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	r := via.Dispatcher().ProposeAndWait(ctx, shard, command)
	if r.Outcome != shardrpc.Applied {
		c.t.Fatalf("the proposal to shard %d has outcome %v with reason %v, want Applied", shard, r.Outcome, r.Reason)
	}
	var res allocator.Result
	if err := allocator.DecodeResult(r.Result, &res); err != nil {
		c.t.Fatal(err)
	}
	return res
}

// skuAnchoredOn returns a SKU that starts with name and has the given anchor shard.
func skuAnchoredOn(shard allocator.ShardID, shards int, name string) string {
	for i := 0; ; i++ {
		sku := fmt.Sprintf("%s-%d", name, i)
		if allocator.AnchorShard(allocator.SKU(sku), shards) == shard {
			return sku
		}
	}
}

func putSKU(sku string, units allocator.Quantity) *allocator.PutSKU {
	var key allocator.Key
	copy(key[:], sku+" key")
	return &allocator.PutSKU{
		Key: key, Fingerprint: 1, SKU: allocator.SKU(sku), HasOnHand: true, OnHand: units,
		Policy: allocator.Policy{DefaultTTL: 1000, MaxTTL: 1000},
	}
}

// replica returns the node's replica of a shard, or nil if there is none.
func (n *Node) replica(s allocator.ShardID) *replica { return n.replicas.get(s) }

// server returns the replica's Raft server ID.
func (r *replica) server() raft.ServerID { return r.env.groupConfig.Self }

// status returns the node's own status.
func (n *Node) status() shardrpc.Status {
	s, _ := n.LocalRPC().Status(context.Background()) // The local call never fails.
	return s
}

// hasSKU reports whether a SKU exists in the applied state of a node's replica.
func hasSKU(n *Node, shard allocator.ShardID, sku string) (known bool) {
	n.replica(shard).fsm.Read(func(s *ledger.State) { known = s.FullBucketReport(allocator.SKU(sku)).HasBucket })
	return known
}

// copyDir copies a directory recursively.
func copyDir(t testing.TB, from, to string) {
	t.Helper()
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
}

// readAll returns the content of a file.
func readAll(t testing.TB, path string) []byte {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b, err := io.ReadAll(f)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// otherNode returns any running node except n.
func (c *testCluster) otherNode(n *Node) *Node {
	for _, o := range c.nodes {
		if o != n {
			return o
		}
	}
	return nil
}

// shiftedClock is a clock whose wall time can be shifted without affecting its monotonic time.
type shiftedClock struct {
	raftfsm.Clock
	offset atomic.Int64
}

func (c *shiftedClock) Wall() time.Time { return c.Clock.Wall().Add(time.Duration(c.offset.Load())) }

// slowNetwork returns a network on which each packet takes delay. Its peernet streams, which carry Raft, can be
// paused separately.
func slowNetwork(delay time.Duration) *memnet.Network {
	return memnet.NewWithLinks(memnet.NewLinks(func() time.Duration { return delay }, []byte(peernet.Magic)))
}

// keepEntries makes a node keep a fixed number of log entries after each snapshot.
func keepEntries(cfg *Config, trailing uint64) {
	cfg.Storage.Snapshots.Adaptive = false
	cfg.Storage.Snapshots.Trailing = trailing
}

// snapshotWithoutAbsentees takes a snapshot of shard 0, once the node no longer keeps its log for followers that have
// just become silent.
func snapshotWithoutAbsentees(t testing.TB, n *Node) {
	t.Helper()
	<-time.After(5 * time.Second)
	must(t, n.replica(0).group.TakeSnapshot(t.Context()))
}
