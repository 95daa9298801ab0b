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

// testSegment is small, so that tests use many.
const testSegment = 64 << 10

// testLogger writes to the test's log, if the test is verbose.
func testLogger(t testing.TB) *slog.Logger {
	if !testing.Verbose() {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// futureClock lets virtual time, which begins in the year 2000, pass for today.
type futureClock struct{ raftfsm.Clock }

func (c futureClock) Wall() time.Time { return c.Clock.Wall().AddDate(50, 0, 0) }

// testCluster is some nodes in this process, with their directories.
type testCluster struct {
	t             testing.TB
	net           *memnet.Network
	base          Config
	dir           string
	nodes         map[string]*Node // those that run
	addrPrefix    string           // put before the addresses they listen on
	disks         map[string]*simdisk.Disk
	configureNode func(*Config) // may adapt the configuration of one node
}

// newTestCluster prepares a cluster of nodes n1, n2, … in memory; nothing runs
// yet. change may adapt the configuration of all.
func newTestCluster(t testing.TB, size, shards int, change func(*Config)) *testCluster {
	c := &testCluster{t: t, net: memnet.New(), base: DefaultConfig(), dir: t.TempDir(), nodes: map[string]*Node{}, disks: map[string]*simdisk.Disk{}}
	for i := range size {
		name := fmt.Sprintf("n%d", i+1)
		c.base.Initial = append(c.base.Initial, clusterconfig.Peer{ID: shardrpc.NodeID(name), Addr: name})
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

// config is the configuration of one node.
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

// must ends a test that went wrong.
func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// start opens nodes side by side, which the forming of a cluster needs.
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
				c.t.Errorf("open %s: %v", name, err)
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
	for _, p := range c.base.Initial {
		names = append(names, string(p.ID))
	}
	c.start(names...)
}

// stop closes a node gracefully.
func (c *testCluster) stop(name string) {
	c.t.Helper()
	if err := c.nodes[name].Close(context.Background()); err != nil {
		c.t.Errorf("close %s: %v", name, err)
	}
	delete(c.nodes, name)
}

func (c *testCluster) stopAll() {
	if wires := c.net.Wires(); wires != nil {
		wires.Resume()
		defer wires.Wait()
	}
	var wg sync.WaitGroup
	for name, n := range c.nodes {
		wg.Go(func() {
			if err := n.Close(context.Background()); err != nil {
				c.t.Errorf("close %s: %v", name, err)
			}
		})
	}
	wg.Wait()
	clear(c.nodes)
}

// eventually polls until f is true. In virtual time the pauses cost nothing.
func eventually(t testing.TB, what string, f func() bool) {
	t.Helper()
	const limit, pause = 30 * time.Second, 5 * time.Millisecond
	deadline := time.Now().Add(limit)
	tick := time.NewTicker(pause)
	defer tick.Stop()
	for !f() {
		if time.Now().After(deadline) {
			t.Fatalf("not within %v: %s", limit, what)
		}
		<-tick.C
	}
}

// waitForLeader waits until one of the running nodes leads a shard and is ready.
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

// createSKU creates a SKU on a shard through any node, and returns the result.
func (c *testCluster) createSKU(via *Node, shard allocator.ShardID, sku string) allocator.Result {
	c.t.Helper()
	return c.apply(via, shard, putSKU(sku, 100).AppendTo(nil))
}

// createLargeSKU does so with a command of more than 4,000 bytes.
func (c *testCluster) createLargeSKU(via *Node, shard allocator.ShardID, sku string) allocator.Result {
	c.t.Helper()
	command := putSKU(sku, 100)
	command.Metadata = []byte(`{"a":"` + strings.Repeat("x", 4000) + `"}`)
	return c.apply(via, shard, command.AppendTo(nil))
}

// apply has a command applied.
func (c *testCluster) apply(via *Node, shard allocator.ShardID, command []byte) allocator.Result {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	r := via.Dispatcher().Do(ctx, shard, command)
	if r.Outcome != shardrpc.Applied {
		c.t.Fatalf("shard %d: outcome %v, reason %v", shard, r.Outcome, r.Reason)
	}
	var res allocator.Result
	if err := allocator.DecodeResult(r.Result, &res); err != nil {
		c.t.Fatal(err)
	}
	return res
}

// skuAnchoredOn is a name for a SKU whose anchor is the shard.
func skuAnchoredOn(shard allocator.ShardID, shards int, name string) string {
	for i := 0; ; i++ {
		sku := fmt.Sprintf("%s-%d", name, i)
		if allocator.Anchor(allocator.SKU(sku), shards) == shard {
			return sku
		}
	}
}

func putSKU(sku string, units allocator.Quantity) *allocator.PutSKU {
	var key allocator.Key
	copy(key[:], sku+" key")
	return &allocator.PutSKU{
		Key: key, Body: 1, SKU: allocator.SKU(sku), HasOnHand: true, OnHand: units,
		Policy: allocator.Policy{DefaultTTL: 1000, MaxTTL: 1000},
	}
}

// replica is this node's replica of a shard.
func (n *Node) replica(s allocator.ShardID) *replica { return n.replicas.get(s) }

// server is the replica's id in Raft.
func (r *replica) server() raft.ServerID { return r.env.group.Self }

// status is what the node tells about itself.
func (n *Node) status() shardrpc.Status {
	s, _ := n.Local().Status(context.Background()) // it never fails
	return s
}

// hasSKU reports whether a node's replica has a SKU in its applied state.
func hasSKU(n *Node, shard allocator.ShardID, sku string) (known bool) {
	n.replica(shard).fsm.Read(func(s *ledger.State) { known = s.Bucket(allocator.SKU(sku)).Known })
	return known
}

// copyDir copies a directory, to damage the copy.
func copyDir(t testing.TB, from, to string) {
	t.Helper()
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
}

// readAll reads a file.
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

// otherNode is a running node that is not n.
func (c *testCluster) otherNode(n *Node) *Node {
	for _, o := range c.nodes {
		if o != n {
			return o
		}
	}
	return nil
}

// shiftedClock is a wall clock that can be set while the monotonic one goes on.
type shiftedClock struct {
	raftfsm.Clock
	offset atomic.Int64
}

func (c *shiftedClock) Wall() time.Time { return c.Clock.Wall().Add(time.Duration(c.offset.Load())) }

// slowNetwork is a network on which each packet takes delay. Streams of Raft can be
// paused alone.
func slowNetwork(delay time.Duration) *memnet.Network {
	return memnet.NewOver(memnet.NewWires(func() time.Duration { return delay }, []byte(peernet.Magic)))
}
