package raftnet

import (
	"errors"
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

// followers answers a shard's requests with the index of the last entry, until the transport is
// closed.
func followers(tr *Transport) {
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

// entries asks b to append entries after the one at index.
func entries(tr *Transport, index uint64, data ...string) (raft.AppendEntriesResponse, error) {
	req := &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: index, PrevLogTerm: 1}
	for i, d := range data {
		req.Entries = append(req.Entries, &raft.Log{Index: index + uint64(i) + 1, Term: 1, Data: []byte(d)})
	}
	var resp raft.AppendEntriesResponse
	err := tr.AppendEntries("b", "b", req, &resp)
	return resp, err
}

// twoNodes are a and b on a network, in a bubble.
func twoNodes(t *testing.T, n *memnet.Network, f func(a, b *host)) {
	a, b := open(t, n, "a"), open(t, n, "b")
	defer a.shut()
	defer b.shut()
	f(a, b)
}

// A shard that does not answer must not delay others. Its queue is limited, and so are waits; a
// late answer must not be matched to another request.
func TestSlowShardHoldsUpNoOther(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		twoNodes(t, memnet.New(), func(a, b *host) {
			slow, other := a.serving(1), a.serving(2)
			stuck := b.serving(1)
			followers(b.serving(2))
			var timeouts, busy atomic.Int32
			for range maxQueuedRequests + 5 {
				go func() {
					switch _, err := entries(slow, 7); {
					case errors.Is(err, peernet.ErrTimeout):
						timeouts.Add(1)
					case err != nil && err.Error() == errQueueFull.Error():
						busy.Add(1)
					default:
						t.Error(err)
					}
				}()
			}
			synctest.Wait()
			if _, err := entries(other, 1); err != nil {
				t.Error(err)
			}
			time.Sleep(11 * time.Second)
			if timeouts.Load() != maxQueuedRequests+1 || busy.Load() != 4 { // Raft has one
				t.Errorf("%d were overdue, %d refused", timeouts.Load(), busy.Load())
			}
			followers(stuck) // now all are answered
			synctest.Wait()
			if resp, err := entries(slow, 8); err != nil || resp.LastLog != 8 {
				t.Errorf("another's answer: %+v, %v", resp, err)
			}
		})
	})
}

// While a server can't be reached, entries fail once and not as fast as Raft repeats them: it would pause for ten
// seconds after that, also when the server is back.
func TestEntriesWaitForTheirServer(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := memnet.New()
		twoNodes(t, n, func(a, b *host) {
			tr := a.serving(1)
			followers(b.serving(1))
			n.Isolate("b", true)
			if _, err := entries(tr, 1); err == nil {
				t.Fatal("b was reached")
			}
			const away = 3 * time.Second
			back := time.Now().Add(away)
			time.AfterFunc(away, func() { n.Isolate("b", false) })
			if _, err := entries(tr, 1); !errors.Is(err, peernet.ErrUnreachable) || time.Now().Before(back) {
				t.Errorf("failed %v before b was back: %v", time.Until(back), err)
			}
			if _, err := entries(tr, 1); err != nil || time.Since(back) > time.Second {
				t.Errorf("%v after b was back: %v", time.Since(back), err)
			}
		})
	})
}

// Closing a transport ends its requests in both directions.
func TestClosedTransport(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		twoNodes(t, memnet.New(), func(a, b *host) {
			tr, there := a.serving(1), b.serving(1)
			for _, closed := range []*Transport{there, tr} {
				began := time.Now()
				var ended sync.WaitGroup
				for range 3 { // Raft has one, the others wait
					ended.Go(func() {
						if _, err := entries(tr, 1); err == nil || err.Error() != errNoReplica.Error() {
							t.Error(err)
						}
					})
				}
				synctest.Wait()
				check(t, closed.Close())
				if ended.Wait(); time.Since(began) > 0 {
					t.Errorf("they ended after %v", time.Since(began))
				}
				b.serving(1)
			}
			if _, err := entries(tr, 1); err == nil {
				t.Error("a closed transport asks")
			}
			if _, err := entries(a.serving(2), 1); err == nil || err.Error() != errNoReplica.Error() {
				t.Errorf("asked a shard that is not there: %v", err)
			}
		})
	})
}

// oddGate passes requests whose previous entry is odd.
type oddGate struct {
	t       *testing.T
	busy    atomic.Bool // Raft has a request
	settled atomic.Int32
}

func (g *oddGate) Check(rpc *raft.RPC) bool {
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

func (g *oddGate) Settle() error {
	if g.settled.Add(1) == 5 {
		return errors.New("it is the last one")
	}
	return nil
}

// A request is checked after Raft has finished the previous one. Raft must not get a refused one,
// and no answer may be sent if Settle fails.
func TestGate(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		twoNodes(t, memnet.New(), func(a, b *host) {
			g := &oddGate{t: t}
			to := b.Transport(1, make(chan raft.RPC), g)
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
			from := a.serving(1)
			var all sync.WaitGroup
			var refused atomic.Int32
			for i := range uint64(10) {
				all.Go(func() {
					if resp, err := entries(from, i+1); err != nil {
						refused.Add(1)
					} else if resp.LastLog != i+1 || i%2 != 0 {
						t.Errorf("request %d: %+v", i+1, resp)
					}
				})
			}
			if all.Wait(); refused.Load() != 6 {
				t.Errorf("%d were refused, want 6", refused.Load())
			}
		})
	})
}
