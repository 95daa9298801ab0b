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

// testNode is a node that echoes requests of kindEcho, and never responds to those of kindIgnored.
type testNode struct {
	*Endpoint
	listener net.Listener
	done     sync.WaitGroup
}

const (
	kindEcho    = KindAppendEntries
	kindIgnored = KindVote
)

// openNode starts a node whose name is also its address.
func openNode(t testing.TB, n *memnet.Network, name string) *testNode {
	t.Helper()
	return openNodeAt(t, n, name, Config{Self: name, Log: slog.New(slog.DiscardHandler)})
}

// openNodeAt starts a node at the given address.
func openNodeAt(t testing.TB, n *memnet.Network, addr string, cfg Config) *testNode {
	t.Helper()
	l, err := n.Host(addr).Listen(addr)
	check(t, err)
	cfg.Cluster = testCluster
	cfg.NewestFormat = format.Newest
	cfg.Format = func() format.Version { return format.Newest }
	cfg.Dial = func(ctx context.Context, to string) (net.Conn, error) { return n.Host(addr).Dial(ctx, to, to) }
	h := &testNode{listener: l, Endpoint: New(cfg)}
	h.Handle(kindEcho, func(r Request) error {
		r.From.Respond(r.CallID, Text(r.Body))
		return nil
	})
	h.Handle(kindIgnored, func(Request) error { return nil })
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

func (h *testNode) shutdown() {
	_ = h.listener.Close()
	h.Close()
	h.done.Wait()
}

// withTwoNodes runs f with two nodes named a and b.
func withTwoNodes(t *testing.T, n *memnet.Network, f func(a, b *testNode)) {
	a, b := openNode(t, n, "a"), openNode(t, n, "b")
	defer a.shutdown()
	defer b.shutdown()
	f(a, b)
}

// recordedResponse is a ResponseHandler that stores the response and its arrival time.
type recordedResponse struct {
	text string
	err  error
	at   time.Time
	done chan struct{}
}

func (r *recordedResponse) HandleResponse(body []byte, err error) {
	r.text = string(body)
	r.err = err
	r.at = time.Now()
	close(r.done)
}

// send sends a request to a node. The delay is how long the request may be held back to share a write.
func (h *testNode) send(to string, k Kind, text string, timeout, delay time.Duration) *recordedResponse {
	r := &recordedResponse{done: make(chan struct{})}
	c, err := h.Peer(to).Conn(context.Background())
	if err != nil {
		r.HandleResponse(nil, err)
		return r
	}
	c.Call(Header{Kind: k}, Text(text), time.Now().Add(timeout), delay, r)
	return r
}

// expect waits for the response and checks its body.
func (r *recordedResponse) expect(t *testing.T, want string) {
	t.Helper()
	<-r.done
	if r.err != nil || r.text != want {
		t.Errorf("got response %.50q and error %v, want %.50q", r.text, r.err, want)
	}
}
