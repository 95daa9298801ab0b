package raftnet

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/simtime"
	"stockade/shard/transport/peernet"
)

// startFakeFollower acknowledges all append requests on tr in the background, until the transport is closed.
func startFakeFollower(tr *Transport) {
	go func() {
		for {
			select {
			case rpc := <-tr.Consumer():
				req := rpc.Command.(*raft.AppendEntriesRequest)
				rpc.Respond(&raft.AppendEntriesResponse{Term: req.Term, LastLog: req.PrevLogEntry + uint64(len(req.Entries)), Success: true}, nil)
			case <-tr.ctx.Done():
				return
			}
		}
	}()
}

// appendEntries asks node b to append entries after the given index.
func appendEntries(tr *Transport, index uint64, data ...string) (raft.AppendEntriesResponse, error) {
	req := &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: index, PrevLogTerm: 1}
	for i, d := range data {
		req.Entries = append(req.Entries, &raft.Log{Index: index + uint64(i) + 1, Term: 1, Data: []byte(d)})
	}
	var resp raft.AppendEntriesResponse
	err := tr.AppendEntries("b", "b", req, &resp)
	return resp, err
}

// withTwoNodes runs f with two nodes named a and b.
func withTwoNodes(t *testing.T, n *memnet.Network, f func(a, b *testNode)) {
	a, b := openNode(t, n, "a"), openNode(t, n, "b")
	defer a.shutdown()
	defer b.shutdown()
	f(a, b)
}

// A shard that does not respond must not delay other shards. Its queue and the wait for it are bounded, and a late
// response must not be matched to another request.
func TestSlowShardDoesNotDelayOthers(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		withTwoNodes(t, memnet.New(), func(a, b *testNode) {
			slow, other := a.startTransport(1), a.startTransport(2)
			stuck := b.startTransport(1)
			startFakeFollower(b.startTransport(2))
			var timeouts, busy atomic.Int32
			for range maxQueuedRequests + 5 {
				go func() {
					switch _, err := appendEntries(slow, 7); {
					case errors.Is(err, peernet.ErrTimeout):
						timeouts.Add(1)
					case err != nil && err.Error() == errQueueFull.Error():
						busy.Add(1)
					default:
						t.Error(err)
					}
				}()
				synctest.Wait() // The first request must leave the queue before the others fill it.
			}
			if _, err := appendEntries(other, 1); err != nil {
				t.Error(err)
			}
			time.Sleep(11 * time.Second)
			if timeouts.Load() != maxQueuedRequests+1 || busy.Load() != 4 { // One request has already left the queue.
				t.Errorf("got %d timeouts and %d rejections, want %d and 4", timeouts.Load(), busy.Load(), maxQueuedRequests+1)
			}
			startFakeFollower(stuck) // Now all queued requests get their responses.
			synctest.Wait()
			if resp, err := appendEntries(slow, 8); err != nil || resp.LastLog != 8 {
				t.Errorf("got response %+v, %v, want this request's own, with LastLog 8", resp, err)
			}
		})
	})
}

// While a server is unreachable, an append must wait and fail once. If it failed as fast as Raft retries, Raft
// would back off for ten seconds, even after the server has returned.
func TestAppendWaitsForReconnect(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := memnet.New()
		withTwoNodes(t, n, func(a, b *testNode) {
			tr := a.startTransport(1)
			startFakeFollower(b.startTransport(1))
			n.Isolate("b", true)
			if _, err := appendEntries(tr, 1); err == nil {
				t.Fatal("the append to the isolated node succeeded, want an error")
			}
			const away = 3 * time.Second
			back := time.Now().Add(away)
			time.AfterFunc(away, func() { n.Isolate("b", false) })
			if _, err := appendEntries(tr, 1); !errors.Is(err, ErrJustReturned) || time.Now().Before(back) {
				t.Errorf("the append returned %v, %v before b was back, want ErrJustReturned after that", err, time.Until(back))
			}
			if _, err := appendEntries(tr, 1); err != nil || time.Since(back) > time.Second {
				t.Errorf("the append returned %v, %v after b was back, want success within 1s", err, time.Since(back))
			}
		})
	})
}

// A node that starts is connected while it still loads its replicas. An append must wait for the replica too.
func TestAppendWaitsForLoadingReplica(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		withTwoNodes(t, memnet.New(), func(a, b *testNode) {
			tr := a.startTransport(1)
			heartbeat := func() {
				_ = tr.AppendEntries("b", "b", &raft.AppendEntriesRequest{Term: 1}, new(raft.AppendEntriesResponse))
			}
			heartbeat()
			const loading = 30 * time.Second
			loaded := time.Now().Add(loading)
			timer := time.AfterFunc(loading, func() {
				startFakeFollower(b.startTransport(1))
				heartbeat()
			})
			defer timer.Stop()
			if _, err := appendEntries(tr, 1); err == nil || time.Now().Before(loaded) {
				t.Fatalf("the append returned %v, %v before the replica was open, want an error after that", err, time.Until(loaded))
			}
			if _, err := appendEntries(tr, 1); err != nil || time.Since(loaded) > time.Second {
				t.Errorf("the append returned %v, %v after the replica was open, want success within 1s", err, time.Since(loaded))
			}
		})
	})
}

// slowHost is a host that sends 3 Mbit/s on each connection that it opens.
type slowHost struct{ *memnet.Host }

func (h slowHost) Dial(ctx context.Context, node, addr string) (net.Conn, error) {
	c, err := h.Host.Dial(ctx, node, addr)
	return slowConn{c}, err
}

type slowConn struct{ net.Conn }

func (c slowConn) Write(b []byte) (int, error) {
	time.Sleep(time.Duration(8*len(b)) * time.Second / 3e6)
	return c.Conn.Write(b)
}

// A request that times out is sent again in full, so a follower on a slow link would never catch up.
func TestLargeAppendCrossesSlowLink(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := memnet.New()
		a, b := openNodeOn(t, slowHost{n.Host("a")}, "a"), openNode(t, n, "b")
		defer a.shutdown()
		defer b.shutdown()
		startFakeFollower(b.startTransport(1))
		_, err := appendEntries(a.startTransport(1), 1, strings.Repeat("x", 4<<20))
		check(t, err)
	})
}

// Closing a transport ends its requests in both directions.
func TestClosedTransport(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		withTwoNodes(t, memnet.New(), func(a, b *testNode) {
			tr, there := a.startTransport(1), b.startTransport(1)
			for _, closed := range []*Transport{there, tr} {
				began := time.Now()
				var ended sync.WaitGroup
				for range 3 { // One request is being handled, and the others are queued.
					ended.Go(func() {
						if _, err := appendEntries(tr, 1); err == nil || err.Error() != errNoReplica.Error() {
							t.Errorf("the append returned %v, want %v", err, errNoReplica)
						}
					})
				}
				synctest.Wait()
				check(t, closed.Close())
				ended.Wait()
				if time.Since(began) > 0 {
					t.Errorf("the requests ended after %v, want no delay", time.Since(began))
				}
				b.startTransport(1)
			}
			if _, err := appendEntries(tr, 1); err == nil {
				t.Error("an append on a closed transport succeeded, want an error")
			}
			if _, err := appendEntries(a.startTransport(2), 1); err == nil || err.Error() != errNoReplica.Error() {
				t.Errorf("an append to a shard without a replica returned %v, want %v", err, errNoReplica)
			}
		})
	})
}

// oddIndexFilter passes only the requests whose previous index is odd. Its fifth BeforeResponse call fails.
type oddIndexFilter struct {
	t     *testing.T
	busy  atomic.Bool // Raft has a request
	syncs atomic.Int32
}

func (g *oddIndexFilter) Admit(rpc *raft.RPC) bool {
	if g.busy.Load() {
		g.t.Error("a request is checked while Raft is busy")
	}
	if rpc.Command.(*raft.AppendEntriesRequest).PrevLogEntry%2 == 0 {
		rpc.Respond(nil, errors.New("it is even"))
		return false
	}
	g.busy.Store(true)
	return true
}

func (*oddIndexFilter) CurrentTerm() uint64 { return 1 }

func (g *oddIndexFilter) BeforeResponse(_, _ any) error {
	if g.syncs.Add(1) == 5 {
		return errors.New("it is the last one")
	}
	return nil
}

// A request is checked only after Raft has finished the previous one. Raft must not receive a request that the
// filter rejects, and a failure of BeforeResponse must replace Raft's response with an error.
func TestRPCFilter(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		withTwoNodes(t, memnet.New(), func(a, b *testNode) {
			g := &oddIndexFilter{t: t}
			to := b.NewTransport(1, make(chan raft.RPC), g)
			b.done.Go(to.Run)
			synctest.Wait()
			go func() {
				for range 5 {
					rpc := <-to.Consumer()
					time.Sleep(time.Second)
					g.busy.Store(false)
					rpc.Respond(&raft.AppendEntriesResponse{LastLog: rpc.Command.(*raft.AppendEntriesRequest).PrevLogEntry}, nil)
				}
			}()
			from := a.startTransport(1)
			var all sync.WaitGroup
			var rejected atomic.Int32
			for i := range uint64(10) {
				all.Go(func() {
					if resp, err := appendEntries(from, i+1); err != nil {
						rejected.Add(1)
					} else if resp.LastLog != i+1 || i%2 != 0 {
						t.Errorf("request %d got response %+v, want only odd requests to succeed, each with its own index", i+1, resp)
					}
				})
			}
			all.Wait()
			if rejected.Load() != 6 {
				t.Errorf("%d requests were rejected, want 6", rejected.Load())
			}
		})
	})
}

// termFilter passes all requests, and reports a fixed term.
type termFilter uint64

func (termFilter) Admit(*raft.RPC) bool          { return true }
func (termFilter) BeforeResponse(_, _ any) error { return nil }
func (f termFilter) CurrentTerm() uint64         { return uint64(f) }

// While Raft writes entries, only heartbeats of its current term are acknowledged without it.
func TestHeartbeatsDoNotWaitForWrites(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		withTwoNodes(t, memnet.New(), func(a, b *testNode) {
			const term, writeTime = 5, 3 * time.Second
			to := b.NewTransport(1, make(chan raft.RPC), termFilter(term))
			b.done.Go(to.Run)
			synctest.Wait()
			from := a.startTransport(1)
			send := func(req raft.AppendEntriesRequest) (acknowledged bool) {
				var resp raft.AppendEntriesResponse
				return from.AppendEntries(to.net.cfg.Self, "", &req, &resp) == nil && resp.Success
			}
			var running sync.WaitGroup
			defer running.Wait()
			running.Go(func() { // Raft, which acknowledges nothing here.
				for range 4 {
					rpc := <-to.Consumer()
					if len(rpc.Command.(*raft.AppendEntriesRequest).Entries) > 0 {
						time.Sleep(writeTime)
					}
					rpc.Respond(&raft.AppendEntriesResponse{}, nil)
				}
			})
			running.Go(func() { send(raft.AppendEntriesRequest{Term: term, Entries: []*raft.Log{{Index: 1, Term: term}}}) })
			<-time.After(time.Second)
			if !send(raft.AppendEntriesRequest{Term: term}) {
				t.Error("a heartbeat waited for the write, want it acknowledged at once")
			}
			var others sync.WaitGroup
			for _, req := range []raft.AppendEntriesRequest{{Term: term - 1}, {Term: term, PrevLogEntry: 1}} {
				others.Go(func() {
					if send(req) {
						t.Errorf("the request %+v bypassed Raft, want Raft to handle it", req)
					}
				})
			}
			others.Wait()
			if send(raft.AppendEntriesRequest{Term: term}) {
				t.Error("a heartbeat bypassed Raft after the write, want Raft to handle it")
			}
		})
	})
}
