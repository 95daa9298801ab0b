package peernet

import (
	"context"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"stockade/internal/testutil/memnet"
	"stockade/raftfsm/format"
)

var testCluster = strings.Repeat("a1", clusterIDLen)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// host is a node that echoes requests of one kind, and never answers those of
// another.
type host struct {
	*Endpoint
	listener net.Listener
	done     sync.WaitGroup
}

const (
	kindEcho  = KindAppend
	kindAbyss = KindVote
)

// open opens a node whose name is its address.
func open(t testing.TB, n *memnet.Network, name string) *host {
	t.Helper()
	return openAt(t, n, name, Config{Self: name, Log: slog.New(slog.DiscardHandler)})
}

// openAt opens a node at an address.
func openAt(t testing.TB, n *memnet.Network, addr string, cfg Config) *host {
	t.Helper()
	l, err := n.Host(addr).Listen(addr)
	check(t, err)
	cfg.Cluster, cfg.Newest, cfg.Format = testCluster, format.Newest, func() format.Version { return format.Newest }
	cfg.Dial = func(ctx context.Context, to string) (net.Conn, error) { return n.Host(addr).Dial(ctx, to, to) }
	h := &host{listener: l, Endpoint: New(cfg)}
	h.Handle(kindEcho, func(r Request) error {
		r.From.Answer(r.Call, Text(r.Body))
		return nil
	})
	h.Handle(kindAbyss, func(Request) error { return nil })
	h.done.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			h.done.Go(func() {
				var magic [len(Magic)]byte
				if _, err := io.ReadFull(c, magic[:]); err == nil {
					_ = h.Accept(c)
				}
			})
		}
	})
	return h
}

func (h *host) shut() {
	_ = h.listener.Close()
	h.Close()
	h.done.Wait()
}

// twoNodes runs f with the nodes a and b.
func twoNodes(t *testing.T, n *memnet.Network, f func(a, b *host)) {
	a, b := open(t, n, "a"), open(t, n, "b")
	defer a.shut()
	defer b.shut()
	f(a, b)
}

// reply is a Caller that keeps the answer.
type reply struct {
	text string
	err  error
	at   time.Time
	done chan struct{}
}

func (r *reply) Answered(answer []byte, err error) {
	r.text, r.err, r.at = string(answer), err, time.Now()
	close(r.done)
}

// ask sends a request to a node; delay is how long it may wait for others.
func (h *host) ask(to string, k Kind, text string, patience, delay time.Duration) *reply {
	r := &reply{done: make(chan struct{})}
	c, err := h.Peer(to).Conn(context.Background())
	if err != nil {
		r.Answered(nil, err)
		return r
	}
	c.Call(Header{Kind: k}, Text(text), time.Now().Add(patience), delay, r)
	return r
}

// says waits for the answer and checks it.
func (r *reply) says(t *testing.T, want string) {
	t.Helper()
	if <-r.done; r.err != nil || r.text != want {
		t.Errorf("answered %.50q, want %.50q: %v", r.text, want, r.err)
	}
}
