// Package slowclock builds a stockade whose clock a benchmark can slow down, and controls that clock.
//
// A process that has 1/n of a core, and whose clock runs n times slower, does as much work between two timer ticks as a
// process with a whole core. Its timeouts, batches and caches therefore behave as on a machine of its own. The build uses
// "go build -overlay", so no release contains any of this code. The package needs Linux.
package slowclock

import (
	"errors"
	"os"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// notice is the time between the announcement of a new speed and its start. Without it, a process could read the clock at
// the old speed just after the start, and then see the time go back.
const notice = 100 * time.Millisecond

// schedule is the content of a clock's file. It has the layout of SlowClockSchedule in _overlay/runtime.go.
type schedule struct {
	wallOffset time.Duration
	last       atomic.Int64 // The index of the last period.
	periods    [8]period
}

// period is a time during which the clock runs factor times slower than the host's monotonic clock.
type period struct {
	hostStart, slowStart time.Duration
	factor               int64
}

// Clock is the clock that the processes of one cluster share. It is not safe for concurrent use.
type Clock struct {
	path     string
	memory   []byte
	schedule *schedule
}

// New creates a clock in a file. The clock equals the host's until the first call of SlowDown, and all processes must
// start before that call.
func New(path string) (*Clock, error) {
	file, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }() // The mapping outlives the descriptor.
	const size = unsafe.Sizeof(schedule{})
	if err := file.Truncate(int64(size)); err != nil {
		return nil, err
	}
	memory, err := unix.Mmap(int(file.Fd()), 0, int(size), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return nil, os.NewSyscallError("mmap", err)
	}
	c := &Clock{path: path, memory: memory, schedule: (*schedule)(unsafe.Pointer(&memory[0]))}
	c.schedule.wallOffset = time.Duration(time.Now().UnixNano()) - hostTime()
	c.schedule.periods[0].factor = 1
	return c, nil
}

// Env returns the environment variable with which a program from Build finds the clock.
func (c *Clock) Env() string { return "SLOW_CLOCK_FILE=" + c.path }

// SlowDown makes the clock run factor times slower than the host's, and returns once that speed applies. The clock cannot
// speed up again, because sleeping processes would then wake up late.
func (c *Clock) SlowDown(factor int) error {
	start := hostTime() + notice
	if err := c.schedule.add(start, int64(factor)); err != nil {
		return err
	}
	remaining := start - hostTime()
	if remaining <= 0 {
		return errors.New("the clock may have gone back, because the host stalled while the clock was slowed down")
	}
	time.Sleep(remaining)
	return nil
}

// Close releases the clock. Running processes can still read it.
func (c *Clock) Close() error { return unix.Munmap(c.memory) }

// add appends a period that continues the last one without a jump.
func (s *schedule) add(hostStart time.Duration, factor int64) error {
	last := s.last.Load()
	previous := s.periods[last]
	if factor < previous.factor {
		return errors.New("the clock cannot speed up")
	}
	if int(last)+1 == len(s.periods) {
		return errors.New("the clock has changed its speed too often")
	}
	elapsed := (hostStart - previous.hostStart) / time.Duration(previous.factor)
	s.periods[last+1] = period{hostStart: hostStart, slowStart: previous.slowStart + elapsed, factor: factor}
	s.last.Store(last + 1)
	return nil
}

// hostTime reads the clock on which Go's monotonic clock is based.
func hostTime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &t) // Linux always has this clock.
	return time.Duration(t.Nano())
}
