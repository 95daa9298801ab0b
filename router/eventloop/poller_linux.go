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

// maxEvents is how many events are read at once.
const maxEvents = 256

// poller waits for the events of a loop's connections with epoll, and for the epoll instance with
// the runtime's poller, like a goroutine that waits for a file. So no thread is blocked, and wake
// needs no system call. Only wake may be called concurrently.
type poller struct {
	fd     int
	file   *os.File // of fd
	raw    syscall.RawConn
	look   func(uintptr) bool
	events [maxEvents]unix.EpollEvent
	ready  int         // number of events
	alarm  time.Time   // when wait must end; zero: never
	woken  bool        // the alarm fired, or wake fired it
	parked atomic.Bool // wake must end wait
}

func newPoller() (*poller, error) {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("create epoll instance: %w", err)
	}
	if err := unix.SetNonblock(fd, true); err != nil { // required by the runtime's poller
		return nil, errors.Join(fmt.Errorf("configure epoll instance: %w", err), unix.Close(fd))
	}
	p := &poller{fd: fd, file: os.NewFile(uintptr(fd), "epoll")}
	if p.raw, err = p.file.SyscallConn(); err != nil {
		return nil, errors.Join(fmt.Errorf("poll epoll instance: %w", err), p.file.Close())
	}
	p.look = func(uintptr) bool {
		p.ready, _ = unix.EpollWait(p.fd, p.events[:], 0) // retried if interrupted
		return p.ready > 0
	}
	return p, nil
}

func (p *poller) close() { _ = p.file.Close() } // it has no data to lose

// wake ends wait, now or when it is next called. It does not block.
func (p *poller) wake() {
	if p.parked.CompareAndSwap(true, false) {
		_ = p.file.SetReadDeadline(time.Unix(1, 0)) // fails when the loop has ended
	}
}

// wait returns events. It returns none if wake was called, at the given time unless that is zero,
// and at once if busy says that there is something else to do. Whoever changes what busy says calls
// wake afterwards.
func (p *poller) wait(until time.Time, busy func() bool) []unix.EpollEvent {
	p.setAlarm(until)
	p.parked.Store(true)
	now := busy()
	if !now {
		p.ready = 0
		p.woken = p.raw.Read(p.look) != nil // fired by wake or the alarm
	}
	p.parked.Store(false)
	if now || p.woken {
		p.look(0)
	}
	return p.events[:max(p.ready, 0)]
}

// setAlarm makes wait end in time. wake uses the same deadline.
func (p *poller) setAlarm(at time.Time) {
	if p.woken || !at.Equal(p.alarm) {
		p.alarm, p.woken = at, false
		_ = p.file.SetReadDeadline(at) // can't fail: the file is open and polled
	}
}
