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

// network is what nodes need of one.
type network interface {
	Listen(addr string) (net.Listener, error)
	Dial(ctx context.Context, node, addr string) (net.Conn, error)
}

// host is a node that only has a Net.
type host struct {
	*Net
	listener net.Listener
	done     sync.WaitGroup
}

// open opens a node on a host of a network in memory.
func open(t testing.TB, n *memnet.Network, name string) *host {
	t.Helper()
	return openOn(t, n.Host(name), name)
}

// openOn opens a node whose name is its address.
func openOn(t testing.TB, n network, listen string) *host {
	t.Helper()
	l, err := n.Listen(listen)
	check(t, err)
	name, log := l.Addr().String(), slog.New(slog.DiscardHandler)
	e := peernet.New(peernet.Config{
		Cluster: testCluster, Self: name, Format: func() format.Version { return format.Newest }, Newest: format.Newest, Log: log,
		Dial: func(ctx context.Context, to string) (net.Conn, error) { return n.Dial(ctx, to, to) },
	})
	h := &host{listener: l, Net: New(e, Config{
		Self: raft.ServerID(name), Shards: 16, Timeout: 10 * time.Second, HeartbeatDelay: 50 * time.Millisecond, Log: log,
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

func (h *host) shut() {
	_ = h.listener.Close()
	h.endpoint.Close()
	h.done.Wait()
}

// serving opens the transport of a shard without a gate.
func (h *host) serving(shard uint16) *Transport {
	t := h.Transport(shard, make(chan raft.RPC), nil)
	h.done.Go(t.Run)
	for h.transport(shard) != t {
		runtime.Gosched()
	}
	return t
}

// notes is a state machine that counts entries and keeps the last one.
type notes struct {
	mu      sync.Mutex
	count   int
	last    string
	content int // bytes of a snapshot
}

func (n *notes) Apply(l *raft.Log) any {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.count, n.last = n.count+1, string(l.Data)
	return nil
}

func (n *notes) state() (int, string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.count, n.last
}

func (n *notes) Snapshot() (raft.FSMSnapshot, error) {
	count, last := n.state()
	return frozen{fmt.Sprintf("%d %s", count, last), n.content}, nil
}

func (n *notes) Restore(r io.ReadCloser) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, err := fmt.Fscan(r, &n.count, &n.last); err != nil {
		return err
	}
	_, err := io.Copy(io.Discard, r)
	return err
}

// frozen is a snapshot, padded with spaces.
type frozen struct {
	text string
	size int
}

func (f frozen) Persist(sink raft.SnapshotSink) error {
	_, err := io.WriteString(sink, f.text+" "+strings.Repeat(" ", f.size))
	return errors.Join(err, sink.Close())
}

func (frozen) Release() {}

// replica is a member of a group with in-memory stores.
type replica struct {
	*raft.Raft
	notes notes
	id    raft.ServerID
}

// openReplica starts a member of a new group, with settings adapted by change.
func openReplica(t testing.TB, trans raft.Transport, group []raft.ServerID, change func(*raft.Config, *replica)) *replica {
	t.Helper()
	conf := raft.DefaultConfig()
	conf.HeartbeatTimeout, conf.ElectionTimeout, conf.LeaderLeaseTimeout = 500*time.Millisecond, 500*time.Millisecond, 500*time.Millisecond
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
	r.Raft, err = raft.NewRaft(conf, &r.notes, store, store, snapshots, trans)
	check(t, err)
	return r
}

// leader waits until replicas follow a leader.
func leader(t testing.TB, group []*replica) *replica {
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

// agree waits until all have applied the same entries.
func agree(t testing.TB, group []*replica, last string) {
	t.Helper()
	for began := time.Now(); time.Since(began) < time.Minute; <-time.After(10 * time.Millisecond) {
		same := true
		for _, r := range group {
			_, got := r.notes.state()
			same = same && got == last
		}
		if same {
			return
		}
	}
	for _, r := range group {
		count, got := r.notes.state()
		t.Errorf("%s has applied %d entries, the last was %.20q, want %q", r.id, count, got, last)
	}
	t.FailNow()
}
