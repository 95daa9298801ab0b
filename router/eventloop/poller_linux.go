//go:build !nethttp

package eventloop

import (
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// maxEpollEvents is the largest number of epoll events that a loop handles in one batch.
const maxEpollEvents = 256

// poller gets the events of a loop's connections from epoll. It waits for the epoll instance through the Go
// runtime's poller, like a goroutine that waits for a file. No thread is therefore blocked, and wake needs no
// system call. Only wake may be called concurrently.
type poller struct {
	fd              int
	file            *os.File // It wraps fd for the runtime's poller.
	raw             syscall.RawConn
	pollOnce        func(uintptr) bool // It fetches events without blocking, and reports whether there are any.
	events          [maxEpollEvents]unix.EpollEvent
	readyCount      int         // The number of valid entries in events.
	deadline        time.Time   // When wait must return. It is zero if there is no deadline.
	deadlineExpired bool        // The file's read deadline has expired, by itself or through wake.
	parked          atomic.Bool // The loop is in wait, so wake must interrupt it.
	wasIdle         bool        // A poll of the current wait has found no events.
	yielder         *yielder    // It is nil unless the loop must yield.
}

func newPoller(mustYield bool) (*poller, error) {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("create epoll instance: %w", err)
	}
	if err := unix.SetNonblock(fd, true); err != nil { // The runtime's poller requires it.
		return nil, errors.Join(fmt.Errorf("configure epoll instance: %w", err), unix.Close(fd))
	}
	p := &poller{fd: fd, file: os.NewFile(uintptr(fd), "epoll")}
	p.raw, err = p.file.SyscallConn()
	if err != nil {
		return nil, errors.Join(fmt.Errorf("poll epoll instance: %w", err), p.file.Close())
	}
	p.pollOnce = func(uintptr) bool {
		p.readyCount, _ = unix.EpollWait(p.fd, p.events[:], 0) // An interrupted call counts as no events, and is repeated.
		p.wasIdle = p.wasIdle || p.readyCount <= 0
		return p.readyCount > 0
	}
	if mustYield {
		p.yielder, err = newYielder()
		if err != nil {
			return nil, errors.Join(err, p.file.Close())
		}
	}
	return p, nil
}

func (p *poller) close() {
	_ = p.file.Close() // An error cannot lose any data.
	if p.yielder != nil {
		p.yielder.close()
	}
}

// wake interrupts a call to wait that is in progress. It does not block.
func (p *poller) wake() {
	if p.parked.CompareAndSwap(true, false) {
		_ = p.file.SetReadDeadline(time.Unix(1, 0)) // It fails only if the loop has ended.
	}
}

// wait blocks until there are events, and returns them. It also returns, possibly without events, when wake is
// called or until passes. A zero until means no deadline. It does not block if busy returns true. Code that makes
// busy return true must call wake afterward. If the loop must yield, a call that does not block yields.
func (p *poller) wait(until time.Time, busy func() bool) []unix.EpollEvent {
	p.setDeadline(until)
	p.wasIdle = false
	p.parked.Store(true)
	isBusy := busy()
	if !isBusy {
		p.readyCount = 0
		p.deadlineExpired = p.raw.Read(p.pollOnce) != nil // The read fails when the deadline expires.
	}
	p.parked.Store(false)
	if p.yielder != nil && !p.wasIdle {
		p.yielder.yield()
	}
	if isBusy || p.deadlineExpired {
		p.pollOnce(0)
	}
	return p.events[:max(p.readyCount, 0)]
}

// setDeadline sets the time at which wait returns. It also resets the file's deadline after wake has used it.
func (p *poller) setDeadline(at time.Time) {
	if p.deadlineExpired || !at.Equal(p.deadline) {
		p.deadline, p.deadlineExpired = at, false
		_ = p.file.SetReadDeadline(at) // It cannot fail, because the file is open and pollable.
	}
}
