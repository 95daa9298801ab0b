package raftfsm

import (
	"sync"
	"time"

	"stockade/internal/platform"
)

// clockTolerance is the largest difference between two clocks that SystemClock ignores. It is the resolution of log time.
const clockTolerance = time.Millisecond

// SystemClock implements Clock with the operating system's clocks.
//
// A leader reads the clock for every rejection, but the clock that includes the time asleep takes a system call. Go's
// clocks take none. Its monotonic clock stops while the machine sleeps, and its wall clock does not. SystemClock therefore
// follows Go's monotonic clock, and makes the system call only after the wall clock has jumped against it.
type SystemClock struct {
	readGoClocks       func() (awake, wall time.Duration)
	readIncludingSleep func() time.Duration

	mu sync.Mutex
	// These are the leads of two clocks over Go's monotonic clock, as of the last system call. The zero values look like
	// a jump, so the first reading makes that call.
	leadWithSleep time.Duration
	wallLead      time.Duration
}

// NewSystemClock returns a clock that reads the operating system's clocks.
func NewSystemClock() *SystemClock {
	origin := time.Now()
	readGoClocks := func() (awake, wall time.Duration) {
		now := time.Now()
		return now.Sub(origin), time.Duration(now.UnixNano())
	}
	return &SystemClock{readGoClocks: readGoClocks, readIncludingSleep: platform.Monotonic}
}

// Monotonic implements Clock.
func (c *SystemClock) Monotonic() time.Duration {
	awake, wall := c.readGoClocks()
	c.mu.Lock()
	defer c.mu.Unlock()
	if jump := wall - awake - c.wallLead; jump.Abs() > clockTolerance {
		c.wallLead = wall - awake
		c.measureLeadWithSleep()
	}
	return awake + c.leadWithSleep
}

// measureLeadWithSleep updates leadWithSleep. A measurement is too low by up to its own duration, so a slow one is
// repeated, and a lower result than the last one is ignored.
func (c *SystemClock) measureLeadWithSleep() {
	for {
		before, _ := c.readGoClocks()
		includingSleep := c.readIncludingSleep()
		after, _ := c.readGoClocks()
		if after-before <= clockTolerance {
			c.leadWithSleep = max(c.leadWithSleep, includingSleep-after)
			return
		}
	}
}

// Wall implements Clock.
func (*SystemClock) Wall() time.Time { return time.Now() }
