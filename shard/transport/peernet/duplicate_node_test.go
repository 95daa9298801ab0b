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

// TestDuplicateNode runs a copy of node c next to the original. The copy must not take over the connections, must
// be logged with both addresses, and must be stopped. If the original disappears without closing its connections,
// as after a power failure, another process is accepted within seconds.
func TestDuplicateNode(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		w := memnet.NewLinks(func() time.Duration { return time.Millisecond }, nil)
		defer w.WaitConnsClosed()
		n := memnet.NewWithLinks(w)
		var log bytes.Buffer
		a := openNodeAt(t, n, "a", Config{Self: "a", Log: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelError}))})
		first := openNode(t, n, "c")
		conn, err := first.Peer("a").Conn(t.Context())
		check(t, err)

		var ended atomic.Pointer[error]
		copied := openNodeAt(t, n, "copy", Config{Self: "c", Log: slog.New(slog.DiscardHandler), OnDuplicateNode: func(err error) { ended.CompareAndSwap(nil, &err) }})
		if _, err := copied.Peer("a").Conn(t.Context()); err == nil {
			t.Error("the copy is connected, want it rejected")
		}
		<-time.After(duplicateExitDelay + time.Second)
		if err := ended.Load(); err == nil || !errors.Is(*err, ErrDuplicateNode) {
			t.Error("the copy's duplicate callback was not called with the duplicate-node error")
		}
		if conn.IsClosed() {
			t.Errorf("the original has lost its connection: %v", conn.closeErr())
		}

		w.Pause("c", true)
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		for copied.Peer("a").CurrentConn() == nil && ctx.Err() == nil {
			<-time.After(livenessInterval)
		}
		check(t, ctx.Err())
		w.UnblockAll()
		for _, h := range []*testNode{copied, first, a} {
			h.shutdown()
		}
		if s := log.String(); strings.Count(s, "two processes") != 1 || !strings.Contains(s, "connected=c refused=copy") {
			t.Errorf("logged %q, want one message with both addresses", s)
		}
	})
}

// TestConnectionClearsDuplicateRejection covers a process that is rejected just after its start, while the other
// nodes are still connected to its predecessor. One of them then connects to it. If the process is isolated much
// later, the old rejection must not make it exit.
func TestConnectionClearsDuplicateRejection(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		w := memnet.NewLinks(func() time.Duration { return time.Microsecond }, nil)
		defer w.WaitConnsClosed()
		n := memnet.NewWithLinks(w)
		c := openNodeAt(t, n, "c", Config{Self: "c", Log: slog.New(slog.DiscardHandler), OnDuplicateNode: func(err error) { t.Error(err) }})
		_, _ = c.Peer("a").Conn(t.Context()) // Node a is not listening yet.
		c.Peer("a").setRejectedAsDuplicate(true)
		a := openNode(t, n, "a")
		_, err := a.Peer("c").Conn(t.Context())
		check(t, err)
		<-time.After(duplicateExitDelay)
		w.Pause("a", true)
		<-time.After(2 * idleTimeout)
		w.UnblockAll()
		c.shutdown()
		a.shutdown()
	})
}
