package shard

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/allocator"
	"stockade/internal/testutil/pauses"
	"stockade/internal/testutil/simtime"
	"stockade/raftfsm"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
	"stockade/shard/transport/peerport"
)

// TestNodesOnTCP runs three nodes on real loopback connections.
func TestNodesOnTCP(t *testing.T) {
	pauses.SkipRealCluster(t)
	c := newTestCluster(t, 3, 2, func(cfg *Config) { cfg.Clock = nil })
	taken := &reservedPorts{}
	for i := range c.base.InitialPeers {
		c.base.InitialPeers[i].Addr = taken.listen(t)
	}
	var wg sync.WaitGroup
	nodes := make([]*Node, 3)
	for i, p := range c.base.InitialPeers {
		wg.Go(func() {
			cfg := c.config(string(p.ID))
			cfg.Network = taken
			cfg.Listen = p.Addr
			cfg.Metrics = prometheus.NewRegistry()
			n, err := Open(context.Background(), cfg)
			if err != nil {
				t.Errorf("Open(%s) returned %v, want no error", p.ID, err)
				return
			}
			nodes[i] = n
		})
	}
	wg.Wait()
	for i, p := range c.base.InitialPeers {
		if nodes[i] == nil {
			t.FailNow()
		}
		c.nodes[string(p.ID)] = nodes[i]
	}
	defer c.stopAll()
	for s := range 2 {
		c.waitForLeader(allocator.ShardID(s))
		for name, n := range c.nodes {
			c.createSKU(n, allocator.ShardID(s), skuAnchoredOn(allocator.ShardID(s), 2, name))
		}
	}
	for _, n := range nodes {
		checkMetrics(t, n)
	}
}

// reservedPorts is a TCP network whose listeners are opened in advance, so that their ports can be put into the
// configuration.
type reservedPorts struct {
	peerport.TCP
	mu   sync.Mutex
	open map[string]net.Listener
}

func (p *reservedPorts) listen(t *testing.T) (addr string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open == nil {
		p.open = map[string]net.Listener{}
	}
	p.open[l.Addr().String()] = l
	return l.Addr().String()
}

func (p *reservedPorts) Listen(addr string) (net.Listener, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.open[addr]
	if l == nil {
		return nil, fmt.Errorf("listen %s: not reserved", addr)
	}
	delete(p.open, addr)
	return l, nil
}

// checkMetrics checks that a node exports the basic metrics.
func checkMetrics(t *testing.T, n *Node) {
	t.Helper()
	families, err := n.cfg.Metrics.(*prometheus.Registry).Gather()
	must(t, err)
	have := map[string]int{}
	for _, f := range families {
		have[f.GetName()] = len(f.GetMetric())
	}
	for _, name := range []string{"leader", "ready", "term", "commit_index", "applied_index"} {
		if have["stockade_shard_"+name] != 2 {
			t.Errorf("%s: %d series of stockade_shard_%s, want 2", n.ID(), have["stockade_shard_"+name], name)
		}
	}
	for _, f := range families {
		if name := f.GetName(); strings.HasPrefix(name, "stockade_data_") && f.GetMetric()[0].GetGauge().GetValue() <= 0 {
			t.Errorf("%s reports 0 or less for %s, want a positive value", n.ID(), name)
		}
	}
	if have["stockade_data_free_bytes"] != 1 || have["stockade_data_size_bytes"] != 1 {
		t.Errorf("%s lacks a disk space metric, want the free and the total size", n.ID())
	}
	if have["stockade_log_write_seconds"] != 1 {
		t.Errorf("%s lacks stockade_log_write_seconds, want one series", n.ID())
	}
}

func TestPortInUse(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 1, 1, nil)
		l, err := c.net.Host("n1").Listen("n1")
		must(t, err)
		defer l.Close()
		assertContains(t, mustFailToOpen(t, time.Minute, c.config("n1"))[0], "open the peer port", "n1", "already in use")
	})
}

func TestConfigIsValidated(t *testing.T) {
	good := newTestCluster(t, 3, 1, nil).config("n1")
	must(t, good.Validate())
	tests := map[string]struct {
		change func(*Config)
		want   string
	}{
		"node id":     {func(c *Config) { c.NodeID = "a.b" }, `node ID "a.b"`},
		"directory":   {func(c *Config) { c.DataDir = "" }, "no data directory"},
		"shards":      {func(c *Config) { c.Shards = 5000 }, "number of shards 5000"},
		"twice":       {func(c *Config) { c.InitialPeers = append(c.InitialPeers, c.InitialPeers[0]) }, "listed twice"},
		"lease":       {func(c *Config) { c.Timing.Lease = time.Hour }, "longer than the election timeout"},
		"segment":     {func(c *Config) { c.Storage.SegmentSize = 1 }, "segment"},
		"no address":  {func(c *Config) { c.Listen = "" }, "no peer address"},
		"bad address": {func(c *Config) { c.InitialPeers = []clusterconfig.Peer{{ID: "n1"}} }, "and an address"},
	}
	for name, tt := range tests {
		cfg := good
		cfg.InitialPeers = append([]clusterconfig.Peer{}, good.InitialPeers...)
		tt.change(&cfg)
		if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: Validate returned %v, want an error containing %q", name, err, tt.want)
		}
		if _, err := Open(context.Background(), cfg); err == nil {
			t.Errorf("%s: Open succeeded, want an error", name)
		}
	}
}

// TestGracefulStop checks that a graceful stop leaves no proposal with an unknown outcome, and transfers leadership
// so that no election timeout is needed.
func TestGracefulStop(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 4, nil)
		c.startAll()
		defer c.stopAll()
		leader := c.waitForLeader(0)
		for s := range 4 {
			c.waitForLeader(allocator.ShardID(s))
		}
		answers := make(chan raftfsm.Completion, 100)
		for i := range 100 {
			leader.replica(0).proposer.Submit(&raftfsm.Item{
				Command:  putSKU(fmt.Sprintf("sku-%d", i), 1).AppendTo(nil),
				Deadline: time.Now().Add(time.Minute),
				Done:     func(a raftfsm.Completion) { answers <- a },
			})
		}
		start := time.Now()
		c.stop(string(leader.ID()))
		for range 100 {
			if a := <-answers; a.Outcome == shardrpc.Unknown {
				t.Errorf("a proposal completed with %+v, want a known outcome", a)
			}
		}
		for s := range 4 {
			c.waitForLeader(allocator.ShardID(s))
		}
		if d := time.Since(start); d > 400*time.Millisecond {
			t.Errorf("the other nodes took over after %v, want at most 400ms", d)
		}
	})
}

// TestStopWhileForming checks that a node can start again after it was stopped while waiting for the other initial
// nodes.
func TestStopWhileForming(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 2, 1, nil)
		ctx, cancel := context.WithCancel(context.Background())
		time.AfterFunc(time.Second, cancel)
		if _, err := Open(ctx, c.config("n1")); !errors.Is(err, context.Canceled) {
			t.Fatalf("Open returned %v, want context.Canceled", err)
		}
		c.startAll()
		defer c.stopAll()
		c.waitForLeader(0)
	})
}

// TestMoreNodesThanReplicas checks that each shard is on only three of five nodes, and is reachable through all
// five.
func TestMoreNodesThanReplicas(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const shards = 5
		c := newTestCluster(t, 5, shards, nil)
		c.startAll()
		defer c.stopAll()
		for s := range allocator.ShardID(shards) {
			hosts := 0
			for _, n := range c.nodes {
				if n.replica(s) != nil {
					hosts++
				}
			}
			if hosts != 3 {
				t.Errorf("shard %d has %d hosts, want 3", s, hosts)
			}
			for name, n := range c.nodes {
				c.createSKU(n, s, skuAnchoredOn(s, shards, name))
			}
		}
	})
}

// TestCorruptWAL checks that a node with a corrupt write-ahead log does not start, and that it rebuilds all
// replicas after the log is moved away.
func TestCorruptWAL(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 2, nil)
		c.startAll()
		defer c.stopAll()
		for i := range 5 {
			c.createSKU(c.waitForLeader(1), 1, skuAnchoredOn(1, 2, fmt.Sprint(i)))
		}
		c.stop("n1")
		dir := filepath.Join(c.config("n1").DataDir, clusterconfig.WALDir)
		corruptByte(t, filepath.Join(dir, "000001.log"), 0.0002)
		assertContains(t, mustRejectCorruptNode(t, c.config("n1")), "000001.log", "at offset", "followed by a valid one", "move the directory "+dir)

		status := func(name string) shardrpc.Status {
			s, err := c.nodes[name].LocalRPC().Status(t.Context())
			must(t, err)
			return s
		}
		if f := status("n2").PeerFaults["n1"]; f == nil || f.Shard != nil || !f.IsStorageFault || !strings.Contains(f.Reason, "000001.log") {
			t.Errorf("n2 reports the fault %+v for n1, want corruption in 000001.log", f)
		}

		must(t, os.Rename(dir, dir+"-damaged"))
		c.start("n1")
		eventually(t, "no node reports the repaired fault", func() bool { return status("n1").Fault == nil && status("n2").PeerFaults == nil })
		for shard := range allocator.ShardID(2) {
			eventually(t, "the replica votes again", func() bool { return !c.nodes["n1"].wal.Log(int(shard)).Votes().Withheld() })
		}
		if !hasSKU(c.nodes["n1"], 1, skuAnchoredOn(1, 2, "4")) {
			t.Error("the rebuilt replica votes while it lacks a SKU, want it to catch up first")
		}
	})
}

// TestFatalIsReportedOnce checks that a state machine error stops the node and is saved, and that later errors are
// dropped.
func TestFatalIsReportedOnce(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.startAll()
		defer c.stopAll()
		leader := c.waitForLeader(0)
		leader.fatal(&stateMachineError{0, errors.New("replicas differ")})
		leader.fatal(errors.New("and again"))
		assertContains(t, waitForFatal(t, leader).Error(), "replicas differ")
		if len(leader.Fatal()) != 0 {
			t.Error("Fatal delivered a second error, want only the first")
		}
		if f := clusterconfig.LoadFault(c.config(string(leader.ID())).DataDir); f == nil || f.Shard == nil || f.Reason != "replicas differ" {
			t.Errorf("the saved fault is %+v, want the first error with its shard", f)
		}
		delete(c.nodes, string(leader.ID()))
		defer leader.Close(context.Background())
		if next := c.waitForLeader(0); next.ID() == leader.ID() {
			t.Error("the failed node still leads, want another leader")
		}
	})
}

// TestFailedNodeClosesAtOnce checks that Close does not wait after a failed write. A leadership transfer would
// never finish, because Raft's main goroutine has exited.
func TestFailedNodeClosesAtOnce(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.startAll()
		defer c.stopAll()
		leader := c.waitForLeader(0)
		delete(c.nodes, string(leader.ID()))
		c.disks[string(leader.ID())].SetFull(true)
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if got := leader.Dispatcher().ProposeAndWait(ctx, 0, putSKU("a", 1).AppendTo(nil)); got.Outcome == shardrpc.Applied {
			t.Fatal("the command was applied with a full disk, want it to fail")
		}
		start := time.Now()
		must(t, leader.Close(context.Background()))
		if took := time.Since(start); took > 2*closeGracePeriod {
			t.Errorf("Close took %v, want at most %v", took, 2*closeGracePeriod)
		}
	})
}
