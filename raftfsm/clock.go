package raftfsm

import (
	"sync"
	"time"

	"stockade/allocator"
	"stockade/internal/walltime"
)

// Log time is the only time that the ledger knows. The leader puts a timestamp (a stamp) on each entry, and a
// reservation expires when a stamp is past its expiry time. Stamps therefore decide when buyers lose reserved units.
// They cannot come from wall clocks, which differ between machines, and which operators and time daemons may set to any
// value.
//
// Stamps follow the monotonic clock, which only drifts. That clock keeps running while the machine sleeps, so log time
// is correct when a laptop wakes up. The following rules ensure that a reservation may last longer than its TTL, but
// never shorter:
//
//  1. Every replica observes the stamps of the entries that it applies. If an entry with stamp S was applied at time m,
//     log time is at least S plus the time since m. A follower's reading is the highest such bound, by its own monotonic
//     clock. The reading is late by the replication delay, and is never early.
//
//  2. Clocks drift apart. A follower with a fast clock that extrapolated from one stamp for a month would be minutes
//     ahead, and would shorten reservations by that much when it became leader. Followers therefore extrapolate more
//     slowly, by followerSlowdownPPM, which is more than two clocks can differ. Their reading stays a lower bound of the
//     leader's log time.
//
//  3. A leader continues from its reading at the rate of its own clock. A reservation that starts under one leader and
//     expires under the next has lasted at least its TTL, by the leaders' clocks.
//
//  4. Failovers lose time, through the delay of rule 1 and the discount of rule 2, and clocks drift. The error would add
//     up over years, and clients see log time in expires_at. A leader therefore slews its log time towards its wall
//     clock: only forward, by at most maxSlewPPM, and never beyond the wall clock. A wall clock that is ahead does no
//     more harm than a drifting one, and a wall clock that is behind does no harm.
//
//  5. If all replicas were down, no monotonic clock covers the gap. A leader that has not had contact with another
//     leader since its process started may jump forward once (a cold start). It jumps to the time that the wall clocks
//     of a quorum have reached, so that a minority of fast clocks cannot expire reservations early. Without the jump, a
//     shard that was down for a night would keep its reservations for another night.
//
// Log time can still fall far behind, for example if a hypervisor pauses all replicas. An operator can then make it jump
// to the walltime.Agreed (Proposer.AdvanceClock). That is the only case in which reservations are shortened on purpose.
//
// Stamps never decrease within one process. A new leader's stamp may be lower than the last one in the log, in which
// case the ledger keeps the higher one.
const (
	// maxSlewPPM is how much faster than its monotonic clock a leader's log time may run, in parts per million.
	// Ordinary quartz clocks are specified to 20–100 ppm.
	maxSlewPPM = 100
	// followerSlowdownPPM is how much slower than its monotonic clock a follower extrapolates log time, in parts
	// per million. It covers the combined error of two clocks.
	followerSlowdownPPM = 2 * maxSlewPPM
	// minSlewInterval is the shortest interval for which a slew is computed. For shorter intervals, integer
	// division would lose too much precision.
	minSlewInterval = time.Millisecond

	million = 1_000_000
)

// Clock reads the clocks of a machine. Implementations are safe for concurrent
// use.
type Clock interface {
	// Monotonic returns the time since a fixed moment, including the time that the machine was asleep. It never
	// decreases and cannot be set.
	Monotonic() time.Duration
	// Wall returns the time of day, which can be set forward or backward at any moment.
	Wall() time.Time
}

// LogClock generates the log timestamps of one replica, following the rules at the top of clock.go. All methods are
// safe for concurrent use and do not block.
type LogClock struct {
	clock Clock

	mu sync.Mutex
	// A stamp was observed or a cold start happened, so baseLogTime is valid.
	initialized       bool
	coldStartRuledOut bool          // A cold start (rule 5) is no longer allowed.
	leading           bool          // Rules 3 and 4 apply instead of rule 2.
	baseLogTime       time.Duration // The log time since the Unix epoch at the moment baseMonotonic.
	baseMonotonic     time.Duration // A reading of the monotonic clock.
	lastStamp         allocator.Millis
}

// NewLogClock returns a log clock that has not observed any stamp.
func NewLogClock(c Clock) *LogClock {
	return &LogClock{clock: c}
}

// Observe records that log time has reached stamp. It ignores the stamp 0 of an empty state.
//
// Pass live as true only if stamp is the current reading of a warm replica (see Reading), which rules out a cold
// start. It must be false for the stamps of applied entries, because those may be old.
func (c *LogClock) Observe(stamp allocator.Millis, live bool) {
	if stamp <= 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if live {
		c.coldStartRuledOut = true
	}
	c.advanceTo(time.Duration(stamp)*time.Millisecond, c.clock.Monotonic())
}

// JumpForwardOnColdStart lets the clock jump forward to wall, and reports whether it jumped. It has an effect at most
// once, and none if the clock has observed a live reading since the process started.
//
// The caller passes the time that the wall clocks of a quorum have reached. An implausible time is ignored. Call
// JumpForwardOnColdStart after each election win, before Proposer.StartLeading.
func (c *LogClock) JumpForwardOnColdStart(wall time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.coldStartRuledOut || !walltime.IsPlausible(wall) {
		return false
	}
	c.coldStartRuledOut = true
	return c.advanceTo(time.Duration(wall.UnixMilli())*time.Millisecond, c.clock.Monotonic())
}

// Reading returns a lower bound of log time, and whether the clock is warm, which means that a cold start is ruled
// out. A replica that is about to cold-start may pass the reading of a warm replica to Observe as live.
//
// A leader's reading is the stamp that an entry would get, however long ago the last entry was proposed.
func (c *LogClock) Reading() (now allocator.Millis, warm bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.slewAndRead(), c.coldStartRuledOut
}

// Stamp returns the timestamp for an entry that is proposed now. Only the leader may call it, after BecomeLeader.
func (c *LogClock) Stamp() allocator.Millis {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastStamp = max(c.lastStamp, c.slewAndRead())
	return c.lastStamp
}

// Until returns how long it takes until log time reaches t. It returns zero if log time has reached t.
func (c *LogClock) Until(t allocator.Millis) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lastStamp >= t {
		return 0
	}
	return max(0, time.Duration(t)*time.Millisecond-c.readAt(c.clock.Monotonic()))
}

// BecomeLeader makes the clock run at the leader's rate. It returns false and does nothing if the clock has neither
// observed a stamp nor done a cold start.
func (c *LogClock) BecomeLeader() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.initialized && !c.leading {
		c.setLeading(true)
	}
	return c.initialized
}

// BecomeFollower makes the clock run at a follower's rate again.
func (c *LogClock) BecomeFollower() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leading {
		c.setLeading(false)
	}
}

// setLeading switches between the leader's and the follower's rate without changing the current reading.
func (c *LogClock) setLeading(leading bool) {
	at := c.clock.Monotonic()
	c.baseLogTime, c.baseMonotonic = c.readAt(at), at
	c.leading = leading
}

// advanceTo sets log time to t at the monotonic time at, if t is later than the current reading. It reports whether
// it changed the clock.
func (c *LogClock) advanceTo(t, at time.Duration) bool {
	if c.initialized && t <= c.readAt(at) {
		return false
	}
	c.initialized = true
	c.baseLogTime, c.baseMonotonic = t, at
	return true
}

// readAt extrapolates log time to the monotonic time at.
func (c *LogClock) readAt(at time.Duration) time.Duration {
	if !c.initialized {
		return 0
	}
	passed := at - c.baseMonotonic
	if !c.leading {
		passed -= ppm(passed, followerSlowdownPPM)
	}
	return c.baseLogTime + passed
}

// slewAndRead returns the current log time. On a leader, it first applies the slew that is due by rule 4.
func (c *LogClock) slewAndRead() allocator.Millis {
	at := c.clock.Monotonic()
	if c.leading && at-c.baseMonotonic >= minSlewInterval {
		c.baseLogTime, c.baseMonotonic = c.slewedReadingAt(at), at
	}
	return toMillis(c.readAt(at))
}

// slewedReadingAt returns the leader's log time at the monotonic time at, including the slew of rule 4.
func (c *LogClock) slewedReadingAt(at time.Duration) time.Duration {
	now := c.readAt(at)
	wall := c.clock.Wall()
	if !walltime.IsPlausible(wall) {
		return now
	}
	ahead := time.Duration(wall.UnixNano()) - now
	return now + max(0, min(ahead, ppm(at-c.baseMonotonic, maxSlewPPM)))
}

// ppm returns the given number of millionths of d. It does not overflow for durations of years, and its rounding
// error is at most parts nanoseconds.
func ppm(d time.Duration, parts int64) time.Duration {
	if d < time.Hour {
		return d * time.Duration(parts) / million
	}
	return d / million * time.Duration(parts)
}

// toMillis converts a duration to milliseconds. It rounds down, because a stamp must not be ahead of log time.
func toMillis(d time.Duration) allocator.Millis {
	return allocator.Millis(d / time.Millisecond)
}
