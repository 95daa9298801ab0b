package peernet

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/simtime"
)

// TestTwoProcessesOfOneNode has a copy of node c run beside it. The copy must not take over the
// connections, must be reported with both addresses, and end. When the original is gone without closing
// its connections, as after a power cut, another process is let in within seconds.
func TestTwoProcessesOfOneNode(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		w := memnet.NewWires(func() time.Duration { return time.Millisecond }, nil)
		defer w.Wait()
		n := memnet.NewOver(w)
		var log bytes.Buffer
		a := openAt(t, n, "a", Config{Self: "a", Log: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelError}))})
		first := open(t, n, "c")
		conn, err := first.Peer("a").Conn(t.Context())
		check(t, err)

		var ended atomic.Pointer[error]
		copied := openAt(t, n, "copy", Config{Self: "c", Log: slog.New(slog.DiscardHandler), Twin: func(err error) { ended.CompareAndSwap(nil, &err) }})
		if _, err := copied.Peer("a").Conn(t.Context()); err == nil {
			t.Error("the copy is connected")
		}
		<-time.After(duplicateExitDelay + time.Second)
		if err := ended.Load(); err == nil || !errors.Is(*err, ErrTwin) {
			t.Error("the copy was not told to end")
		}
		if conn.Ended() {
			t.Errorf("the original has lost its connection: %v", conn.closeErr())
		}

		w.Pause("c", true)
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		for copied.Peer("a").Current() == nil && ctx.Err() == nil {
			<-time.After(livenessInterval)
		}
		check(t, ctx.Err())
		w.Resume()
		for _, h := range []*host{copied, first, a} {
			h.shut()
		}
		if s := log.String(); strings.Count(s, "two processes") != 1 || !strings.Contains(s, "connected=c refused=copy") {
			t.Errorf("logged: %s", s)
		}
	})
}

// TestRefusalEndsWithAConnection: a process was refused just after its start, while the others were still connected with the one
// before, and then one of them connects. When it is cut off much later, that refusal must not end it.
func TestRefusalEndsWithAConnection(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		w := memnet.NewWires(func() time.Duration { return time.Microsecond }, nil)
		defer w.Wait()
		n := memnet.NewOver(w)
		c := openAt(t, n, "c", Config{Self: "c", Log: slog.New(slog.DiscardHandler), Twin: func(err error) { t.Error(err) }})
		_, _ = c.Peer("a").Conn(t.Context()) // nobody listens yet
		c.Peer("a").setRejectedAsDuplicate(true)
		a := open(t, n, "a")
		_, err := a.Peer("c").Conn(t.Context())
		check(t, err)
		<-time.After(duplicateExitDelay)
		w.Pause("a", true)
		<-time.After(2 * idleTimeout)
		w.Resume()
		c.shut()
		a.shut()
	})
}
