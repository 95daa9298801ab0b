package raftfsm

import (
	"sync"
	"time"

	"stockade/allocator"
	"stockade/internal/platform"
)

// Log time is the allocator's only time. The leader puts a stamp on each entry,
// and a reservation expires when a stamp is past its end. So stamps decide when
// customers lose units that were promised to them. They can't come from wall
// clocks, which operators and time daemons may set by any amount, and which
// differ between machines.
//
// Stamps follow the monotonic clock, which only drifts, and goes on while the
// machine sleeps: then log time is right when a laptop is opened again. These rules ensure that
// a hold may live longer than promised, but never shorter:
//
//  1. Every replica observes the stamps of the entries it applies. If an entry
//     with stamp S was applied at the time m, log time is at least S plus the
//     time since m. A follower's reading is the highest such bound by its own
//     monotonic clock. It is late by the replication delay, and never early.
//
//  2. Clocks drift apart. A follower with a fast clock that had extrapolated
//     from one stamp for a month would be minutes ahead, and cut holds short by
//     as much when it becomes leader. So followers extrapolate more slowly, by
//     followerDiscount, which is more than two clocks can differ. Their reading
//     stays a lower bound of the leader's log time.
//
//  3. A leader continues from its reading at the rate of its own clock. A hold
//     that begins under one leader and ends under the next has lived at least
//     as long as promised, by the leaders' clocks.
//
//  4. Failovers lose time (the delays of rule 1, the discount of rule 2) and
//     clocks drift. This would add up over years, and clients read log time in
//     expires_at. So a leader slews its log time towards its wall clock: only
//     forward, by at most maxSlew, and never beyond the wall clock. A wrong
//     wall clock thus does no more harm than a drifting one, and none if it is
//     behind.
//
//  5. If all replicas were down, no monotonic clock covers the gap. A leader
//     that has heard from no other leader since its process started may jump
//     forward, once, to the time that the wall clocks of a majority have reached,
//     so that no minority of fast clocks can end holds early. Without the jump, a
//     shard that was down for a night would keep its holds for another night.
//
// Stamps never go backward in one process. A new leader's may be lower than the
// last one in the log; the allocator keeps the highest.
const (
	// maxSlew is how much faster than its monotonic clock a leader's log time
	// may run, in parts per million. Ordinary quartz clocks are specified to
	// 20–100 ppm.
	maxSlew = 100
	// followerDiscount is how much slower than its monotonic clock a follower
	// extrapolates log time, in parts per million: the error of two clocks.
	followerDiscount = 2 * maxSlew
	// slewStep is the shortest time for which a slew is computed: below it,
	// integer division would lose too much.
	slewStep = time.Millisecond

	million = 1_000_000
)

// Wall clocks outside of these years are ignored: machines without a battery
// start in 1970. A jump to a wrong future would be permanent, since log time
// never goes back.
const (
	firstYear = 2000
	lastYear  = 2200
)

// Clock reads the clocks of a machine. Implementations are safe for concurrent
// use.
type Clock interface {
	// Monotonic is the time since a fixed moment, with the time that the machine
	// slept. It never goes backward and can't be set.
	Monotonic() time.Duration
	// Wall is the time of day. It can be set at any time, in either direction.
	Wall() time.Time
}

// SystemClock is the clocks of this machine.
type SystemClock struct{}

// Monotonic implements Clock.
func (SystemClock) Monotonic() time.Duration { return platform.Monotonic() }

// Wall implements Clock.
func (SystemClock) Wall() time.Time { return time.Now() }

// LogClock makes the stamps of one replica by the rules above. All methods are
// safe for concurrent use and don't block.
type LogClock struct {
	clock Clock

	mu      sync.Mutex
	set     bool          // anchor is valid: a stamp was observed or ColdStart called
	warm    bool          // rule 5 no longer applies
	leading bool          // rules 3 and 4 apply instead of 2
	anchor  time.Duration // log time at the monotonic time at, since the Unix epoch
	at      time.Duration // monotonic
	last    allocator.Millis
}

// NewLogClock returns a clock without observations.
func NewLogClock(c Clock) *LogClock {
	return &LogClock{clock: c}
}

// Observe records that log time has reached stamp. live means that stamp is the
// current reading of a warm replica, which rules out a cold start. It must be
// false for the stamps of applied entries, which may be old. The stamp 0 of an
// empty state is ignored.
func (c *LogClock) Observe(stamp allocator.Millis, live bool) {
	if stamp <= 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if live {
		c.warm = true
	}
	c.raise(time.Duration(stamp)*time.Millisecond, c.clock.Monotonic())
}

// ColdStart lets the clock jump forward to wall, at most once, unless it has
// observed a live leader since the process started. The caller passes the time that
// the wall clocks of a majority have reached; one that is not Plausible is ignored. It
// reports whether the clock jumped. Call it after each election win, before
// Proposer.Start.
func (c *LogClock) ColdStart(wall time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.warm || !Plausible(wall) {
		return false
	}
	c.warm = true
	return c.raise(time.Duration(wall.UnixMilli())*time.Millisecond, c.clock.Monotonic())
}

// Reading returns a lower bound of log time, and whether a cold start is ruled
// out. Another replica that is about to cold-start may observe the reading of a
// warm one as live.
func (c *LogClock) Reading() (now allocator.Millis, warm bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return toMillis(c.read(c.clock.Monotonic())), c.warm
}

// Stamp returns the stamp for an entry proposed now. Only the leader may call
// it, after Lead.
func (c *LogClock) Stamp() allocator.Millis {
	c.mu.Lock()
	defer c.mu.Unlock()
	at := c.clock.Monotonic()
	if c.leading && at-c.at >= slewStep {
		c.anchor, c.at = c.slewed(at), at
	}
	c.last = max(c.last, toMillis(c.read(at)))
	return c.last
}

// Until returns the time until stamps reach t; 0 if they have.
func (c *LogClock) Until(t allocator.Millis) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.last >= t {
		return 0
	}
	return max(0, time.Duration(t)*time.Millisecond-c.read(c.clock.Monotonic()))
}

// Lead makes the clock run at the leader's rate. It returns false, and does
// nothing, if no stamp was observed and ColdStart was not called.
func (c *LogClock) Lead() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.set && !c.leading {
		c.rebase(true)
	}
	return c.set
}

// Follow makes the clock run at a follower's rate again.
func (c *LogClock) Follow() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leading {
		c.rebase(false)
	}
}

// rebase changes the rate without changing the reading.
func (c *LogClock) rebase(leading bool) {
	at := c.clock.Monotonic()
	c.anchor, c.at = c.read(at), at
	c.leading = leading
}

// raise moves the anchor to t if that is ahead of the reading.
func (c *LogClock) raise(t, at time.Duration) bool {
	if c.set && t <= c.read(at) {
		return false
	}
	c.set = true
	c.anchor, c.at = t, at
	return true
}

// read extrapolates from the anchor to the monotonic time at.
func (c *LogClock) read(at time.Duration) time.Duration {
	if !c.set {
		return 0
	}
	passed := at - c.at
	if !c.leading {
		passed -= ppm(passed, followerDiscount)
	}
	return c.anchor + passed
}

// slewed is the leader's reading with the slew of rule 4.
func (c *LogClock) slewed(at time.Duration) time.Duration {
	now := c.read(at)
	wall := c.clock.Wall()
	if !Plausible(wall) {
		return now
	}
	ahead := time.Duration(wall.UnixNano()) - now
	return now + max(0, min(ahead, ppm(at-c.at, maxSlew)))
}

// Plausible reports whether a wall clock seems to have been set.
func Plausible(wall time.Time) bool {
	year := wall.UTC().Year()
	return year >= firstYear && year < lastYear
}

// ppm returns parts millionths of d. It does not overflow for years, and loses
// at most parts nanoseconds.
func ppm(d time.Duration, parts int64) time.Duration {
	if d < time.Hour {
		return d * time.Duration(parts) / million
	}
	return d / million * time.Duration(parts)
}

// toMillis rounds down, since log time must have reached a stamp.
func toMillis(d time.Duration) allocator.Millis {
	return allocator.Millis(d / time.Millisecond)
}
