package raftfsm

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/outcome"
)

// TestClusterSellsThroughPartitions runs three replicas with the real Raft library and its real transport over
// pipes, in virtual time. Clients reserve with unique keys and retry unknown outcomes, while leaders are
// partitioned repeatedly and followers recover from snapshots.
//
// In the end, all replicas must have the same state hash, and each key must have reserved once. Log time must match
// the virtual clock, although some wall clocks are wrong.
func TestClusterSellsThroughPartitions(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		sold := c.sell(4, 400)
		c.heal()
		c.awaitConvergence()
		c.verify(sold)
		c.shutdown()
	})
}

// clusterTimeLimit limits virtual time, so that a group without progress fails the test instead of running forever.
const clusterTimeLimit = 10 * time.Minute

type cluster struct {
	t      *testing.T
	ctx    context.Context
	cancel context.CancelFunc
	net    *pipeNet
	nodes  []*clusterNode
	began  time.Time
}

// clusterNode is one replica.
type clusterNode struct {
	*testFSM
	name     string
	raft     *raft.Raft
	trans    *raft.NetworkTransport
	proposer *Proposer
	clocks   *skewedClock
	isLeader atomic.Bool
	restores atomic.Int32 // The number of restored snapshots.
	notify   chan bool
	done     chan struct{} // Closed when watchLeadership has returned.
}

// skewedClock is the virtual clock with an offset on its wall clock.
type skewedClock struct {
	Clock
	skew time.Duration
}

func (c *skewedClock) Wall() time.Time { return c.Clock.Wall().Add(c.skew) }

func newCluster(t *testing.T, size int) *cluster {
	t.Helper()
	c := &cluster{t: t, net: newPipeNet(), began: time.Now()}
	c.ctx, c.cancel = context.WithTimeout(context.Background(), clusterTimeLimit)
	var members raft.Configuration
	for i := range size {
		name := fmt.Sprintf("node-%d", i)
		members.Servers = append(members.Servers, raft.Server{ID: raft.ServerID(name), Address: raft.ServerAddress(name)})
	}
	for i, s := range members.Servers {
		c.nodes = append(c.nodes, c.newNode(string(s.ID), members, time.Duration(i-1)*24*time.Hour))
	}
	for _, n := range c.nodes {
		go n.watchLeadership(c)
	}
	return c
}

func (c *cluster) newNode(name string, members raft.Configuration, skew time.Duration) *clusterNode {
	c.t.Helper()
	n := &clusterNode{name: name, clocks: &skewedClock{simtime.Clock{}, skew}, notify: make(chan bool, 64), done: make(chan struct{})}
	n.testFSM = newUnusedFSM(c.t, func(cfg *FSMConfig) {
		cfg.Clock = NewLogClock(n.clocks)
	})
	n.trans = raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: c.net.listen(name), MaxPool: 3, MaxRPCsInFlight: 1, Timeout: time.Second, Logger: hclog.NewNullLogger(),
	})
	store, snapshots, cfg := raft.NewInmemStore(), raft.NewInmemSnapshotStore(), clusterConfig(n)
	trans := mainLoopTransport{n.trans}
	if err := raft.BootstrapCluster(cfg, store, store, snapshots, trans, members); err != nil {
		c.t.Fatal(err)
	}
	r, err := raft.NewRaft(cfg, restoreCounter{n.FSM, &n.restores}, store, store, snapshots, trans)
	if err != nil {
		c.t.Fatal(err)
	}
	n.raft = r
	n.proposer, err = NewProposer(ProposerConfig{Raft: r, FSM: n.FSM, Limits: DefaultLimits(), ReturnWindow: testReturnWindow})
	if err != nil {
		c.t.Fatal(err)
	}
	return n
}

func clusterConfig(n *clusterNode) *raft.Config {
	cfg := raft.DefaultConfig()
	cfg.LocalID = raft.ServerID(n.name)
	cfg.NotifyCh = n.notify
	cfg.Logger = hclog.NewNullLogger()
	cfg.NoLegacyTelemetry = true
	cfg.SnapshotInterval, cfg.SnapshotThreshold, cfg.TrailingLogs = 500*time.Millisecond, 20, 5
	return cfg
}

// mainLoopTransport handles heartbeats in Raft's main loop.
type mainLoopTransport struct{ *raft.NetworkTransport }

func (mainLoopTransport) SetHeartbeatHandler(func(raft.RPC)) {}

// restoreCounter counts the snapshots that Raft restores.
type restoreCounter struct {
	*FSM
	n *atomic.Int32
}

func (r restoreCounter) Restore(source io.ReadCloser) error {
	r.n.Add(1)
	return r.FSM.Restore(source)
}

// watchLeadership starts and stops the proposer when leadership changes, as a real replica does.
func (n *clusterNode) watchLeadership(c *cluster) {
	defer close(n.done)
	for leads := range n.notify {
		n.isLeader.Store(false)
		if !leads {
			n.proposer.StopLeading(outcome.NotLeader)
			continue
		}
		n.proposer.StopLeading(outcome.NotReady)
		if n.raft.Barrier(time.Second).Error() != nil {
			continue
		}
		for _, o := range c.nodes { // Collect the log time of the other replicas.
			if now, warm := o.clock.Reading(); warm {
				n.clock.Observe(now, true)
			}
		}
		n.clock.JumpForwardOnColdStart(c.quorumWallTime())
		if err := n.proposer.StartLeading(n.raft.CurrentTerm()); err != nil {
			c.t.Error(err)
		}
		n.isLeader.Store(true)
	}
}

// quorumWallTime returns the time that a quorum of wall clocks has reached. Here that is the one correct clock.
func (c *cluster) quorumWallTime() time.Time { return c.nodes[1].clocks.Wall() }

// leader returns a reachable node that is the leader, or nil if there is none.
func (c *cluster) leader() *clusterNode {
	for _, n := range c.nodes {
		if n.isLeader.Load() && !c.net.isPartitioned(n.name) {
			return n
		}
	}
	return nil
}

// sell runs clients that reserve while leaders are partitioned. It returns the number of keys that they used.
func (c *cluster) sell(clients, perClient int) int {
	c.t.Helper()
	c.propose(putSKUCommand())
	var selling sync.WaitGroup
	for g := range clients {
		selling.Go(func() {
			random := rand.New(rand.NewPCG(uint64(g), 1))
			for i := range perClient {
				c.propose(reserveCommand(g*perClient + i))
				time.Sleep(time.Duration(random.IntN(100)) * time.Millisecond)
			}
		})
	}
	sold := make(chan struct{})
	go func() {
		selling.Wait()
		close(sold)
	}()
	c.partitionLeaders(sold)
	return clients * perClient
}

// propose retries a command until it is applied.
func (c *cluster) propose(command []byte) {
	for c.ctx.Err() == nil {
		n := c.leader()
		if n == nil {
			time.Sleep(20 * time.Millisecond)
			continue
		}
		done := make(chan Completion, 1)
		deadline := time.Now().Add(500 * time.Millisecond)
		n.proposer.Submit(&Item{Command: command, Deadline: deadline, Done: func(c Completion) { done <- c }})
		if (<-done).Outcome == outcome.Applied {
			return
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// partitionLeaders repeatedly partitions the current leader until the channel sold is closed.
func (c *cluster) partitionLeaders(sold chan struct{}) {
	random := rand.New(rand.NewPCG(8, 8))
	for cuts := 0; ; {
		select {
		case <-sold:
			if cuts < 3 {
				c.t.Errorf("only %d leaders were partitioned, want at least 3", cuts)
			}
			return
		case <-time.After(time.Duration(500+random.IntN(1500)) * time.Millisecond):
		}
		if n := c.leader(); n != nil {
			cuts++
			c.net.partition(n.name)
			time.Sleep(time.Duration(1000+random.IntN(3000)) * time.Millisecond)
			c.heal()
		}
	}
}

func (c *cluster) heal() { c.net.heal() }

// awaitConvergence waits until all replicas have applied the same entries.
func (c *cluster) awaitConvergence() {
	c.t.Helper()
	for c.ctx.Err() == nil {
		want, count := c.nodes[0].hash()
		same := c.leader() != nil
		for _, n := range c.nodes {
			h, k := n.hash()
			same = same && h == want && k == count && n.raft.AppliedIndex() == c.nodes[0].raft.LastIndex()
		}
		if same {
			return
		}
		time.Sleep(50 * time.Millisecond)
	}
	c.t.Error("the replicas did not converge")
}

func (c *cluster) verify(sold int) {
	c.t.Helper()
	passed := time.Since(c.began)
	restores := int32(0)
	for _, n := range c.nodes {
		restores += n.restores.Load()
		n.requireHealthy(c.t)
		n.checkInvariants(c.t)
		n.Read(func(s *ledger.State) {
			if got := s.Stats(); got.Reserved != allocator.Quantity(sold) || got.OpenReservations != sold {
				c.t.Errorf("%s: %d units in %d reservations, want %d of each", n.name, got.Reserved, got.OpenReservations, sold)
			}
			// Failovers lose at most ten seconds.
			if behind := time.Since(time.UnixMilli(int64(s.LogTime()))); behind < -time.Second || behind > 10*time.Second {
				c.t.Errorf("%s: log time is %v behind after %v, want between -1s and 10s", n.name, behind, passed)
			}
		})
	}
	if restores == 0 {
		c.t.Error("no replica recovered from a snapshot, want at least one")
	}
	c.t.Logf("%d sold in %v of virtual time, term %d, %d snapshots restored", sold, passed, c.nodes[0].raft.CurrentTerm(), restores)
}

func (c *cluster) shutdown() {
	c.t.Helper()
	for _, n := range c.nodes {
		if err := n.proposer.Drain(c.ctx); err != nil {
			c.t.Error(err)
		}
		n.proposer.Close()
	}
	for _, n := range c.nodes {
		if err := n.raft.Shutdown().Error(); err != nil {
			c.t.Error(err)
		}
		if err := n.trans.Close(); err != nil {
			c.t.Error(err)
		}
		close(n.notify)
		<-n.done
	}
	c.net.close()
	c.cancel()
}

// pipeNet is a network of net.Pipe connections in which nodes can be partitioned.
type pipeNet struct {
	mu          sync.Mutex
	listeners   map[string]*pipeListener
	partitioned map[string]bool
	open        map[net.Conn][2]string // Maps both ends of every connection to its two nodes.
}

func newPipeNet() *pipeNet {
	return &pipeNet{listeners: map[string]*pipeListener{}, partitioned: map[string]bool{}, open: map[net.Conn][2]string{}}
}

// pipeListener implements raft.StreamLayer for one node of a pipeNet.
type pipeListener struct {
	net    *pipeNet
	name   string
	accept chan net.Conn
	once   sync.Once
	closed chan struct{}
}

func (p *pipeNet) listen(name string) *pipeListener {
	l := &pipeListener{net: p, name: name, accept: make(chan net.Conn), closed: make(chan struct{})}
	p.listeners[name] = l
	return l
}

// errPartitioned is the error for dialing across a partition.
var errPartitioned = errors.New("no route to host")

// Dial implements raft.StreamLayer.
func (l *pipeListener) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	here, there, to, err := l.net.connect(l.name, string(address))
	if err != nil {
		return nil, err
	}
	select {
	case to.accept <- there:
		return here, nil
	case <-to.closed:
	case <-time.After(timeout):
	}
	here.Close()
	there.Close()
	return nil, errPartitioned
}

// connect creates a connection and records it, so that partition can close it.
func (p *pipeNet) connect(from, address string) (here, there net.Conn, to *pipeListener, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	to = p.listeners[address]
	if to == nil || p.partitioned[from] || p.partitioned[address] {
		return nil, nil, nil, errPartitioned
	}
	here, there = net.Pipe()
	p.open[here], p.open[there] = [2]string{from, address}, [2]string{from, address}
	return here, there, to, nil
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.accept:
		return c, nil
	case <-l.closed:
		return nil, io.EOF
	}
}

func (l *pipeListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *pipeListener) Addr() net.Addr { return pipeAddr(l.name) }

type pipeAddr string

func (pipeAddr) Network() string  { return "pipe" }
func (a pipeAddr) String() string { return string(a) }

// partition closes both ends of a node's connections, and rejects new connections.
func (p *pipeNet) partition(name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.partitioned[name] = true
	for c, ends := range p.open {
		if ends[0] == name || ends[1] == name {
			c.Close()
			delete(p.open, c)
		}
	}
}

func (p *pipeNet) isPartitioned(name string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.partitioned[name]
}

func (p *pipeNet) heal() {
	p.mu.Lock()
	defer p.mu.Unlock()
	clear(p.partitioned)
}

// close closes all remaining connections.
func (p *pipeNet) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.open {
		c.Close()
	}
}
