package peernet

import (
	"bytes"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/format"
)

// A broken connection fails its calls immediately, and is soon replaced.
func TestBrokenConnectionEndsItsCalls(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := memnet.New()
		withTwoNodes(t, n, func(a, b *testNode) {
			sent := a.send("b", kindIgnored, "x", time.Minute, 0)
			synctest.Wait()
			unsent := a.send("b", kindIgnored, "x", time.Minute, time.Minute)
			began := time.Now()
			n.BreakConnections("a", "b")
			<-sent.done
			<-unsent.done
			if sent.err == nil || errors.Is(sent.err, ErrUnsent) || !errors.Is(unsent.err, ErrUnsent) || !unsent.at.Equal(began) {
				t.Errorf("after %v, the sent call failed with %v and the queued one with %v, "+
					"want both to fail immediately and only the queued one with ErrUnsent", unsent.at.Sub(began), sent.err, unsent.err)
			}
			synctest.Wait()
			if r := a.send("b", kindEcho, "x", time.Minute, 0); !errors.Is(r.err, ErrUnreachable) {
				t.Errorf("a call without a connection returned %v, want ErrUnreachable", r.err)
			}
			time.Sleep(2 * minRedialDelay)
			a.send("b", kindEcho, "again", time.Minute, 0).expect(t, "again")
		})
	})
}

// The connection to a node that stops responding without closing it is closed after idleTimeout.
func TestUnresponsiveNodeIsDisconnected(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		w := memnet.NewLinks(func() time.Duration { return time.Millisecond }, nil)
		defer w.WaitConnsClosed()
		withTwoNodes(t, memnet.NewWithLinks(w), func(a, b *testNode) {
			a.send("b", kindEcho, "x", time.Minute, 0).expect(t, "x")
			time.Sleep(time.Minute)
			a.send("b", kindIgnored, "x", time.Second, 0)
			began := time.Now()
			w.Pause("b", true)
			r := a.send("b", kindEcho, "x", time.Minute, 0)
			<-r.done
			if d := r.at.Sub(began); !errors.Is(r.err, errUnresponsive) || d < idleTimeout-livenessInterval || d > idleTimeout+livenessInterval {
				t.Errorf("the call returned %v after %v, want errUnresponsive after about %v", r.err, d, idleTimeout)
			}
			w.UnblockAll()
		})
	})
}

// Each call completes exactly once, with its response or with a timeout. A late response must not be matched to
// another call.
func TestLateResponses(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := memnet.New()
		a, b := openNode(t, n, "a"), openNode(t, n, "b")
		defer a.shutdown()
		defer b.shutdown()
		b.Handle(kindEcho, func(r Request) error {
			text := Text(r.RetainBody())
			time.AfterFunc(time.Second, func() {
				r.From.Respond(r.CallID, text)
				r.From.Respond(r.CallID, Text("twice"))
			})
			return nil
		})
		late := a.send("b", kindEcho, "late", 900*time.Millisecond, 0)
		good := a.send("b", kindEcho, "good", 1100*time.Millisecond, 0)
		began := time.Now()
		<-late.done
		if !errors.Is(late.err, ErrTimeout) || late.at.Sub(began) != 900*time.Millisecond {
			t.Errorf("the call returned %v after %v, want ErrTimeout after 900ms", late.err, late.at.Sub(began))
		}
		good.expect(t, "good")
		a.send("b", kindEcho, "next", time.Minute, 0).expect(t, "next")
	})
}

// Long messages are sent in fragments, and arrive complete.
func TestLargeMessages(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		withTwoNodes(t, memnet.New(), func(a, b *testNode) {
			large := strings.Repeat("0123456789", 300_000)
			first, second := a.send("b", kindEcho, large, time.Minute, 0), a.send("b", kindEcho, large[5:], time.Minute, 0)
			a.send("b", kindEcho, "small", time.Minute, 0).expect(t, "small")
			first.expect(t, large)
			second.expect(t, large[5:])
		})
	})
}

// Short messages overtake the remaining fragments of long ones.
func TestLargeMessagesDoNotDelayShortOnes(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		c := newConn(near, "b", true, nil)
		var done sync.WaitGroup
		done.Go(c.writeLoop)
		c.enqueue(Header{Kind: KindResponse}, Text(strings.Repeat("x", 3*maxFrameBodyLen)))
		synctest.Wait() // The first fragment is being sent.
		c.enqueue(Header{Kind: kindPing}, Text(""))
		frames := NewReader(far)
		for i, want := range []Kind{kindFragment, kindPing, kindFragment, kindFragment, kindFragment} {
			if h, _, err := frames.readFrame(); err != nil || h.Kind != want {
				t.Errorf("frame %d has kind %d (error %v), want %d", i, h.Kind, err, want)
			}
		}
		c.closeWithError(errClosed)
		done.Wait()
	})
}

// The data queued for a peer that does not read must be bounded.
func TestUnreadConnectionIsClosed(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer far.Close()
		c := newConn(near, "b", true, nil)
		var done sync.WaitGroup
		done.Go(c.writeLoop)
		body := Text(strings.Repeat("x", maxFrameBodyLen))
		for i := 0; c.closeErr() == nil; i++ {
			if i*maxFrameBodyLen > 2*maxQueuedBytes {
				t.Fatal("the connection is still open after queuing twice maxQueuedBytes")
			}
			c.enqueue(Header{Kind: KindResponse}, body)
		}
		done.Wait()
	})
}

// Both nodes use the same connection, whichever dialed.
func TestBothChooseTheSameConnection(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := memnet.New()
		withTwoNodes(t, n, func(a, b *testNode) {
			for range 20 {
				go a.Peer("b")
				go b.Peer("a")
				synctest.Wait()
				from, to := a.Peer("b").CurrentConn(), b.Peer("a").CurrentConn()
				if from == nil || to == nil || from.isOutbound == to.isOutbound {
					t.Fatalf("a has %+v, b has %+v, want the two ends of one connection", from, to)
				}
				n.BreakConnections("a", "b")
				time.Sleep(2 * maxRedialDelay)
			}
		})
	})
}

// Delayed requests are sent together, or earlier along with a request that has no delay.
func TestDelayedRequestsShareAWrite(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		withTwoNodes(t, memnet.New(), func(a, b *testNode) {
			a.send("b", kindEcho, "x", time.Minute, 0).expect(t, "x")
			const delay = 50 * time.Millisecond
			for _, hurry := range []bool{false, true} {
				time.Sleep(time.Until(time.Now().Truncate(delay).Add(delay + time.Millisecond)))
				var all []*recordedResponse
				began := time.Now()
				for range 8 {
					all = append(all, a.send("b", kindEcho, "x", time.Minute, delay))
					time.Sleep(time.Millisecond)
				}
				want := began.Truncate(delay).Add(delay)
				if hurry {
					want = time.Now()
					a.send("b", kindEcho, "y", time.Minute, 0)
				}
				for _, r := range all {
					r.expect(t, "x")
					if !r.at.Equal(want) {
						t.Errorf("the response arrived after %v, want %v", r.at.Sub(began), want.Sub(began))
					}
				}
			}
		})
	})
}

// Invalid data is logged as a warning, but the normal end of a connection is not.
func TestInvalidDataIsLogged(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := memnet.New()
		b := openNode(t, n, "b")
		var log bytes.Buffer
		b.cfg.Log = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelInfo}))
		for _, last := range [][]byte{Header{Kind: kindPong}.appendTo(nil, 0), bytes.Repeat([]byte{0xff}, headerLen)} {
			if log.Len() > 0 {
				t.Errorf("a normal close logged %q, want nothing", log.String())
			}
			c := dialTo(t, n, "b")
			_, err := clientHandshake(c, handshake{format: format.Newest, cluster: testCluster, target: "b", sender: "a"}, time.Now().Add(time.Second))
			check(t, err)
			_, err = c.Write(last)
			check(t, err)
			check(t, c.Close())
			synctest.Wait()
		}
		b.shutdown()
		if !strings.Contains(log.String(), "does not understand") {
			t.Errorf("invalid data logged %q, want a warning", log.String())
		}
	})
}

// A peer that RetainPeers has removed is not redialed until Peer is called for it again.
func TestRetainPeers(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		withTwoNodes(t, memnet.New(), func(a, _ *testNode) {
			before := a.Peer("b")
			conn, err := before.Conn(t.Context())
			check(t, err)
			a.RetainPeers(func(name string) bool { return name != "b" })
			<-conn.ctx.Done()
			<-time.After(time.Minute)
			if before.CurrentConn() != nil || len(a.allConns()) != 0 {
				t.Error("the removed peer was redialed")
			}
			_, err = a.Peer("b").Conn(t.Context())
			check(t, err)
		})
	})
}

// blockingHandler is a ResponseHandler that blocks until its channel is closed.
type blockingHandler chan struct{}

func (h blockingHandler) HandleResponse([]byte, error) { <-h }

// Raft's requests and responses overtake other messages whose handlers are waiting, for example for a lock.
func TestRaftMessagesOvertakeWaitingHandlers(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		withTwoNodes(t, memnet.New(), func(a, b *testNode) {
			lock := make(blockingHandler)
			unlock := sync.OnceFunc(func() { close(lock) })
			defer unlock()
			b.Handle(KindPropose, func(r Request) error {
				r.From.Respond(r.CallID, Text(r.Body))
				<-lock
				return nil
			})
			conn, err := a.Peer("b").Conn(t.Context())
			check(t, err)
			conn.Call(Header{Kind: KindPropose}, Text("first"), time.Now().Add(time.Minute), 0, lock)
			synctest.Wait() // A handler now waits in each node.

			second := a.send("b", KindPropose, "second", time.Minute, 0)
			a.send("b", KindAppendEntries, "heartbeat", time.Second, 0).expect(t, "heartbeat")
			unlock()
			second.expect(t, "second")
		})
	})
}

// A waiting handler stops the read loop once the inbox is full. No message is lost or changed.
func TestFullInboxStopsReading(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		withTwoNodes(t, memnet.New(), func(a, b *testNode) {
			lock := make(chan struct{})
			b.Handle(KindPropose, func(r Request) error {
				<-lock
				r.From.Respond(r.CallID, Text(r.Body))
				return nil
			})
			body := func(i int) string { return strings.Repeat(string(rune('A'+i%26)), maxFrameBodyLen) }
			var calls []*recordedResponse
			for i := range 3 * maxInboxBytes / maxFrameBodyLen {
				calls = append(calls, a.send("b", KindPropose, body(i), time.Minute, 0))
			}
			last := a.send("b", KindAppendEntries, "heartbeat", time.Second, 0)
			if <-last.done; !errors.Is(last.err, ErrTimeout) {
				t.Errorf("a request behind a full inbox returned %v, want ErrTimeout", last.err)
			}
			close(lock)
			for i, call := range calls {
				call.expect(t, body(i))
			}
		})
	})
}

// A broken connection is closed without waiting for its handlers. Its waiting requests are dropped, because the peer
// may already have retried them. The responses that it has received are still delivered.
func TestBrokenConnectionDoesNotWaitForHandlers(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := memnet.New()
		withTwoNodes(t, n, func(a, b *testNode) {
			lock := make(chan struct{})
			var handled []string
			a.Handle(KindPropose, func(r Request) error {
				r.From.Respond(r.CallID, Text(r.Body))
				return nil
			})
			b.Handle(KindPropose, func(r Request) error {
				<-lock
				handled = append(handled, string(r.Body))
				return nil
			})
			a.send("b", KindPropose, "first", time.Minute, 0)
			a.send("b", KindPropose, "second", time.Minute, 0)
			synctest.Wait()
			received := b.send("a", KindPropose, "response", time.Minute, 0)
			conn := b.Peer("a").CurrentConn()
			synctest.Wait()

			n.BreakConnections("a", "b")
			synctest.Wait()
			if !conn.IsClosed() {
				t.Error("the broken connection is open while a handler waits")
			}
			close(lock)
			received.expect(t, "response")
			if len(handled) != 1 {
				t.Errorf("the node handled %q, want only the first request", handled)
			}
		})
	})
}
