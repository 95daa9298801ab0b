package raftnet

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/format"
	"stockade/shard/transport/peernet"
)

var testCluster = strings.Repeat("a1", 16)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// network abstracts over the in-memory network and real TCP.
type network interface {
	Listen(addr string) (net.Listener, error)
	Dial(ctx context.Context, node, addr string) (net.Conn, error)
}

// testNode is a node that consists only of a Net.
type testNode struct {
	*Net
	listener net.Listener
	done     sync.WaitGroup
}

// openNode starts a node on an in-memory network.
func openNode(t testing.TB, n *memnet.Network, name string) *testNode {
	t.Helper()
	return openNodeOn(t, n.Host(name), name)
}

// openNodeOn starts a node whose name is the address on which it listens.
func openNodeOn(t testing.TB, n network, listen string) *testNode {
	t.Helper()
	l, err := n.Listen(listen)
	check(t, err)
	name, log := l.Addr().String(), slog.New(slog.DiscardHandler)
	e := peernet.New(peernet.Config{
		Cluster: testCluster, Self: name, Format: func() format.Version { return format.Newest }, NewestFormat: format.Newest, Log: log,
		Dial: func(ctx context.Context, to string) (net.Conn, error) { return n.Dial(ctx, to, to) },
	})
	h := &testNode{listener: l, Net: New(e, Config{
		Self: raft.ServerID(name), Shards: 16, Timeout: simtime.Timeout(10 * time.Second),
		HeartbeatDelay: 50 * time.Millisecond, Log: log,
	})}
	h.done.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			h.done.Go(func() {
				var magic [len(peernet.Magic)]byte
				if _, err := io.ReadFull(c, magic[:]); err == nil {
					_ = e.Accept(c)
				}
			})
		}
	})
	return h
}

func (h *testNode) shutdown() {
	_ = h.listener.Close()
	h.endpoint.Close()
	h.done.Wait()
}

// startTransport opens and runs the transport of a shard, without a filter.
func (h *testNode) startTransport(shard uint16) *Transport {
	t := h.NewTransport(shard, make(chan raft.RPC), nil)
	h.done.Go(t.Run)
	for h.transport(shard) != t {
		runtime.Gosched()
	}
	return t
}

// countingFSM is a state machine that counts entries and stores the last one.
type countingFSM struct {
	mu              sync.Mutex
	count           int
	last            string
	snapshotPadding int // bytes of padding in each snapshot
}

func (n *countingFSM) Apply(l *raft.Log) any {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.count, n.last = n.count+1, string(l.Data)
	return nil
}

func (n *countingFSM) state() (int, string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.count, n.last
}

func (n *countingFSM) Snapshot() (raft.FSMSnapshot, error) {
	count, last := n.state()
	return paddedSnapshot{fmt.Sprintf("%d %s", count, last), n.snapshotPadding}, nil
}

func (n *countingFSM) Restore(r io.ReadCloser) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, err := fmt.Fscan(r, &n.count, &n.last); err != nil {
		return err
	}
	_, err := io.Copy(io.Discard, r)
	return err
}

// paddedSnapshot is a snapshot of a countingFSM, padded with spaces.
type paddedSnapshot struct {
	text string
	size int
}

func (f paddedSnapshot) Persist(sink raft.SnapshotSink) error {
	_, err := io.WriteString(sink, f.text+" "+strings.Repeat(" ", f.size))
	return errors.Join(err, sink.Close())
}

func (paddedSnapshot) Release() {}

// replica is a member of a group with in-memory stores.
type replica struct {
	*raft.Raft
	fsm countingFSM
	id  raft.ServerID
}

// openReplica starts a member of a new Raft group. If change is not nil, it can adjust the configuration.
func openReplica(t testing.TB, trans raft.Transport, group []raft.ServerID, change func(*raft.Config, *replica)) *replica {
	t.Helper()
	conf := raft.DefaultConfig()
	conf.HeartbeatTimeout = 500 * time.Millisecond
	conf.ElectionTimeout = 500 * time.Millisecond
	conf.LeaderLeaseTimeout = 500 * time.Millisecond
	conf.LocalID = raft.ServerID(trans.LocalAddr())
	conf.Logger, conf.NoLegacyTelemetry = hclog.NewNullLogger(), true
	r := &replica{id: conf.LocalID}
	if change != nil {
		change(conf, r)
	}
	store, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	var servers raft.Configuration
	for _, id := range group {
		servers.Servers = append(servers.Servers, raft.Server{ID: id, Address: raft.ServerAddress(id)})
	}
	check(t, raft.BootstrapCluster(conf, store, store, snapshots, trans, servers))
	var err error
	r.Raft, err = raft.NewRaft(conf, &r.fsm, store, store, snapshots, trans)
	check(t, err)
	return r
}

// waitForLeader waits until one of the replicas is the verified leader, and returns it.
func waitForLeader(t testing.TB, group []*replica) *replica {
	t.Helper()
	for began := time.Now(); time.Since(began) < time.Minute; <-time.After(10 * time.Millisecond) {
		for _, r := range group {
			if r.State() == raft.Leader && r.VerifyLeader().Error() == nil {
				return r
			}
		}
	}
	t.Fatal("no leader in a minute")
	return nil
}

// waitForApplied waits until the last entry that every replica has applied is last.
func waitForApplied(t testing.TB, group []*replica, last string) {
	t.Helper()
	for began := time.Now(); time.Since(began) < time.Minute; <-time.After(10 * time.Millisecond) {
		same := true
		for _, r := range group {
			_, got := r.fsm.state()
			same = same && got == last
		}
		if same {
			return
		}
	}
	for _, r := range group {
		count, got := r.fsm.state()
		t.Errorf("%s has applied %d entries, the last was %.20q, want %q", r.id, count, got, last)
	}
	t.FailNow()
}
