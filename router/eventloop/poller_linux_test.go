//go:build !nethttp

package eventloop

import (
	"io"
	"net/http"
	"os"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestSaturatedLoopLetsNetworkInputThrough counts the rounds that a loop on a single core runs before another goroutine
// gets its input. That goroutine stands for the reader of a connection between nodes.
func TestSaturatedLoopLetsNetworkInputThrough(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	for name, hasBacklog := range map[string]bool{"the loop has a backlog": true, "requests keep arriving": false} {
		t.Run(name, func(t *testing.T) {
			l, err := newLoop(New(new(http.Server), Config{MaxConns: 1, HostsReplicas: true}).(*loopServer))
			if err != nil {
				t.Fatal(err)
			}
			p := l.poller
			defer p.close()
			if !hasBacklog {
				addReadyFile(t, p)
			}
			reader, writer := openPipe(t)
			var received atomic.Int64
			go func() { // It ends when the test closes the pipe.
				for buffer := make([]byte, 1); ; received.Add(1) {
					if _, err := io.ReadFull(reader, buffer); err != nil {
						return
					}
				}
			}()

			const messages = 21
			late := 0
			for sent := int64(1); sent <= messages; sent++ {
				if _, err := writer.WriteString("x"); err != nil {
					t.Fatal(err)
				}
				rounds := 0
				for ; received.Load() < sent; rounds++ {
					p.wait(time.Time{}, func() bool { return hasBacklog })
				}
				if rounds > 1 {
					late++
				}
			}
			// The scheduler does not guarantee an order, so a few messages may take longer.
			if late > messages/2 {
				t.Errorf("%d of %d messages waited for more than one round, want at most half", late, messages)
			}
		})
	}
}

// addReadyFile makes every poll of p find an event.
func addReadyFile(t *testing.T, p *poller) {
	t.Helper()
	_, writer := openPipe(t)
	event := unix.EpollEvent{Events: unix.EPOLLOUT}
	if err := unix.EpollCtl(p.fd, unix.EPOLL_CTL_ADD, int(writer.Fd()), &event); err != nil {
		t.Fatal(err)
	}
}

// openPipe returns a pipe that stays open until the end of the test.
func openPipe(t *testing.T) (reader, writer *os.File) {
	t.Helper()
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = reader.Close()
		_ = writer.Close()
	})
	return reader, writer
}
