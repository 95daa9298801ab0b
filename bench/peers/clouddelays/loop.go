package main

import (
	"errors"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// loop runs handlers for readable descriptors and for timers, one at a time. Go's own timers cannot serve here,
// because they can be a millisecond late.
type loop struct {
	epoll    int
	handlers map[int]func() error
	now      time.Time // When the current events were reported.

	timers   []timer // Sorted by their due time, and then by their creation.
	alarm    int     // A timerfd that ends the wait for events when the first timer is due.
	alarmDue time.Time
}

type timer struct {
	due time.Time
	run func() error
}

func newLoop() (*loop, error) {
	epoll, err := unix.EpollCreate1(0)
	if err != nil {
		return nil, os.NewSyscallError("epoll_create1", err)
	}
	alarm, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, 0)
	if err != nil {
		return nil, os.NewSyscallError("timerfd_create", err)
	}
	// An edge-triggered alarm does not have to be read.
	event := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLET, Fd: int32(alarm)}
	if err := unix.EpollCtl(epoll, unix.EPOLL_CTL_ADD, alarm, &event); err != nil {
		return nil, os.NewSyscallError("epoll_ctl", err)
	}
	return &loop{epoll: epoll, alarm: alarm, handlers: make(map[int]func() error)}, nil
}

// watch calls handle whenever fd is readable.
func (l *loop) watch(fd int, handle func() error) error {
	l.handlers[fd] = handle
	return unix.EpollCtl(l.epoll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(fd)})
}

func (l *loop) unwatch(fd int) error {
	delete(l.handlers, fd)
	return unix.EpollCtl(l.epoll, unix.EPOLL_CTL_DEL, fd, nil)
}

// after calls run when delay has passed since the current event. Calls with equal delays keep their order.
func (l *loop) after(delay time.Duration, run func() error) {
	due := l.now.Add(delay)
	i := len(l.timers)
	for i > 0 && l.timers[i-1].due.After(due) {
		i--
	}
	l.timers = slices.Insert(l.timers, i, timer{due, run})
}

// run handles events and timers until one of them fails.
func (l *loop) run() error {
	events := make([]unix.EpollEvent, 256)
	for {
		n, err := unix.EpollWait(l.epoll, events, -1)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil {
			return os.NewSyscallError("epoll_wait", err)
		}
		l.now = time.Now()
		for _, event := range events[:n] {
			if handle, watched := l.handlers[int(event.Fd)]; watched {
				if err := handle(); err != nil {
					return err
				}
			}
		}
		if err := l.runDueTimers(); err != nil {
			return err
		}
	}
}

// runDueTimers runs the timers that are due, and sets the alarm for the next one.
func (l *loop) runDueTimers() error {
	for len(l.timers) > 0 {
		next := l.timers[0]
		if next.due.After(time.Now()) {
			return l.setAlarm(next.due)
		}
		l.timers = l.timers[1:]
		if err := next.run(); err != nil {
			return err
		}
	}
	return nil
}

func (l *loop) setAlarm(due time.Time) error {
	if due.Equal(l.alarmDue) {
		return nil
	}
	l.alarmDue = due
	wait := max(time.Until(due), time.Nanosecond) // Zero would turn the alarm off.
	setting := unix.ItimerSpec{Value: unix.NsecToTimespec(wait.Nanoseconds())}
	return os.NewSyscallError("timerfd_settime", unix.TimerfdSettime(l.alarm, 0, &setting, nil))
}
