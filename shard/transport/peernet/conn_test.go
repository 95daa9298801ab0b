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

// A connection that breaks ends its calls at once, and there is a new one soon.
func TestBrokenConnectionEndsItsCalls(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := memnet.New()
		twoNodes(t, n, func(a, b *host) {
			sent := a.ask("b", kindAbyss, "x", time.Minute, 0)
			synctest.Wait()
			unsent := a.ask("b", kindAbyss, "x", time.Minute, time.Minute)
			began := time.Now()
			n.Break("a", "b")
			<-sent.done
			<-unsent.done
			if sent.err == nil || errors.Is(sent.err, ErrUnsent) || !errors.Is(unsent.err, ErrUnsent) || !unsent.at.Equal(began) {
				t.Errorf("after %v: %v, and of what was not sent: %v", unsent.at.Sub(began), sent.err, unsent.err)
			}
			synctest.Wait()
			if r := a.ask("b", kindEcho, "x", time.Minute, 0); !errors.Is(r.err, ErrUnreachable) {
				t.Errorf("without a connection: %v", r.err)
			}
			time.Sleep(2 * minRedialDelay)
			a.ask("b", kindEcho, "again", time.Minute, 0).says(t, "again")
		})
	})
}

// A node that stops without closing its connection is given up.
func TestSilentNodeIsGivenUp(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		w := memnet.NewWires(func() time.Duration { return time.Millisecond }, nil)
		defer w.Wait()
		twoNodes(t, memnet.NewOver(w), func(a, b *host) {
			a.ask("b", kindEcho, "x", time.Minute, 0).says(t, "x")
			time.Sleep(time.Minute)
			a.ask("b", kindAbyss, "x", time.Second, 0)
			began := time.Now()
			w.Pause("b", true)
			r := a.ask("b", kindEcho, "x", time.Minute, 0)
			<-r.done
			if d := r.at.Sub(began); !errors.Is(r.err, errUnresponsive) || d < idleTimeout-livenessInterval || d > idleTimeout+livenessInterval {
				t.Errorf("after %v: %v", d, r.err)
			}
			w.Resume()
		})
	})
}

// Each call is answered exactly once: in time, or with a timeout. A late answer
// must not be matched to another call.
func TestLateAnswers(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := memnet.New()
		a, b := open(t, n, "a"), open(t, n, "b")
		defer a.shut()
		defer b.shut()
		b.Handle(kindEcho, func(r Request) error {
			text := Text(r.Keep())
			time.AfterFunc(time.Second, func() {
				r.From.Answer(r.Call, text)
				r.From.Answer(r.Call, Text("twice"))
			})
			return nil
		})
		late := a.ask("b", kindEcho, "late", 900*time.Millisecond, 0)
		good := a.ask("b", kindEcho, "good", 1100*time.Millisecond, 0)
		began := time.Now()
		<-late.done
		if !errors.Is(late.err, ErrTimeout) || late.at.Sub(began) != 900*time.Millisecond {
			t.Errorf("after %v: %v", late.at.Sub(began), late.err)
		}
		good.says(t, "good")
		a.ask("b", kindEcho, "next", time.Minute, 0).says(t, "next")
	})
}

// Long messages are sent in pieces, and arrive complete.
func TestLargeMessages(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		twoNodes(t, memnet.New(), func(a, b *host) {
			large := strings.Repeat("0123456789", 300_000)
			first, second := a.ask("b", kindEcho, large, time.Minute, 0), a.ask("b", kindEcho, large[5:], time.Minute, 0)
			a.ask("b", kindEcho, "small", time.Minute, 0).says(t, "small")
			first.says(t, large)
			second.says(t, large[5:])
		})
	})
}

// Short messages go before the remaining pieces of long ones.
func TestLargeMessagesHoldUpNothing(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		c := newConn(near, "b", true, nil)
		var done sync.WaitGroup
		done.Go(c.writeLoop)
		c.enqueue(Header{Kind: KindAnswer}, Text(strings.Repeat("x", 3*maxBodyLen)))
		synctest.Wait() // the first piece is being sent
		c.enqueue(Header{Kind: kindPing}, Text(""))
		frames := NewReader(far)
		for i, want := range []Kind{kindFragment, kindPing, kindFragment, kindFragment, kindFragment} {
			if h, _, err := frames.readFrame(); err != nil || h.Kind != want {
				t.Errorf("frame %d has kind %d: %v", i, h.Kind, err)
			}
		}
		c.closeWithError(errClosed)
		done.Wait()
	})
}

// Data for a node that does not read must not fill this one's memory.
func TestUnreadConnectionIsClosed(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer far.Close()
		c := newConn(near, "b", true, nil)
		var done sync.WaitGroup
		done.Go(c.writeLoop)
		body := Text(strings.Repeat("x", maxBodyLen))
		for i := 0; c.closeErr() == nil; i++ {
			if i*maxBodyLen > 2*maxQueuedBytes {
				t.Fatal("it takes everything")
			}
			c.enqueue(Header{Kind: KindAnswer}, body)
		}
		done.Wait()
	})
}

// Both nodes use the same connection, whichever dialed.
func TestBothChooseTheSameConnection(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := memnet.New()
		twoNodes(t, n, func(a, b *host) {
			for range 20 {
				go a.Peer("b")
				go b.Peer("a")
				synctest.Wait()
				from, to := a.Peer("b").Current(), b.Peer("a").Current()
				if from == nil || to == nil || from.dialled == to.dialled {
					t.Fatalf("a has %+v, b has %+v", from, to)
				}
				n.Break("a", "b")
				time.Sleep(2 * maxRedialDelay)
			}
		})
	})
}

// Requests with a delay are sent together, or with one that has none.
func TestPatientRequestsLeaveTogether(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		twoNodes(t, memnet.New(), func(a, b *host) {
			a.ask("b", kindEcho, "x", time.Minute, 0).says(t, "x")
			const delay = 50 * time.Millisecond
			for _, hurry := range []bool{false, true} {
				time.Sleep(time.Until(time.Now().Truncate(delay).Add(delay + time.Millisecond)))
				var all []*reply
				began := time.Now()
				for range 8 {
					all = append(all, a.ask("b", kindEcho, "x", time.Minute, delay))
					time.Sleep(time.Millisecond)
				}
				want := began.Truncate(delay).Add(delay)
				if hurry {
					want = time.Now()
					a.ask("b", kindEcho, "y", time.Minute, 0)
				}
				for _, r := range all {
					if r.says(t, "x"); !r.at.Equal(want) {
						t.Errorf("it was answered after %v, want %v", r.at.Sub(began), want.Sub(began))
					}
				}
			}
		})
	})
}

// Invalid data is logged as a warning, the end of a connection is not.
func TestNonsenseIsLogged(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := memnet.New()
		b := open(t, n, "b")
		var log bytes.Buffer
		b.cfg.Log = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelInfo}))
		for _, last := range [][]byte{Header{Kind: kindPong}.appendTo(nil, 0), bytes.Repeat([]byte{0xff}, headerLen)} {
			if log.Len() > 0 {
				t.Errorf("logged: %s", log.String())
			}
			c := dialTo(t, n, "b")
			_, err := clientHandshake(c, handshake{format: format.First, cluster: testCluster, target: "b", self: "a"}, time.Now().Add(time.Second))
			check(t, err)
			_, err = c.Write(last)
			check(t, err)
			check(t, c.Close())
			synctest.Wait()
		}
		b.shut()
		if !strings.Contains(log.String(), "does not understand") {
			t.Errorf("logged: %s", log.String())
		}
	})
}

// A node that is not retained is not dialled any more, until somebody asks for it again.
func TestRetain(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		twoNodes(t, memnet.New(), func(a, _ *host) {
			before := a.Peer("b")
			conn, err := before.Conn(t.Context())
			check(t, err)
			a.Retain(func(name string) bool { return name != "b" })
			<-conn.ctx.Done()
			<-time.After(time.Minute)
			if before.Current() != nil || len(a.allConns()) != 0 {
				t.Error("there is a connection again")
			}
			_, err = a.Peer("b").Conn(t.Context())
			check(t, err)
		})
	})
}
