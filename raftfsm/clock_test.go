package raftfsm

import (
	"math/rand/v2"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/walltime"
)

var testEpoch = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// fakeClock simulates a machine whose monotonic clock drifts by driftPPM, and whose wall clock can be set.
type fakeClock struct {
	mono     time.Duration
	wall     time.Time
	driftPPM int64
}

func newFakeClock() *fakeClock { return &fakeClock{mono: 42 * time.Hour, wall: testEpoch} }

func (c *fakeClock) Monotonic() time.Duration { return c.mono }
func (c *fakeClock) Wall() time.Time          { return c.wall }

// advance lets d of true time pass. The wall clock drifts with the monotonic clock.
func (c *fakeClock) advance(d time.Duration) {
	d += d * time.Duration(c.driftPPM) / million
	c.mono += d
	c.wall = c.wall.Add(d)
}

// shiftWall moves only the wall clock.
func (c *fakeClock) shiftWall(by time.Duration) { c.wall = c.wall.Add(by) }

// millis converts a wall time to log time.
func millis(t time.Time) allocator.Millis { return allocator.Millis(t.UnixMilli()) }

// newLeaderClock returns a leader's clock that did a cold start at testEpoch.
func newLeaderClock(t *testing.T) (*LogClock, *fakeClock) {
	t.Helper()
	machine := newFakeClock()
	c := NewLogClock(machine)
	if !c.JumpForwardOnColdStart(machine.wall) || !c.BecomeLeader() {
		t.Fatal("JumpForwardOnColdStart or BecomeLeader returned false for a new clock, want true")
	}
	return c, machine
}

func TestClockLeaderRunsWithTheMonotonicClock(t *testing.T) {
	c, machine := newLeaderClock(t)
	for range 10 {
		before := c.Stamp()
		machine.advance(time.Second)
		if got := c.Stamp() - before; got != 1000 {
			t.Fatalf("the stamp advanced by %d ms in one second, want 1000", got)
		}
	}
}

func TestClockIgnoresJumpsOfTheWallClock(t *testing.T) {
	const day = 24 * time.Hour
	for _, test := range []struct {
		name string
		jump time.Duration
		slew allocator.Millis // The milliseconds that slewing adds in an hour, at up to 100 ppm.
	}{
		{"a day ahead", day, 360},
		{"a day back", -day, 0},
		{"a millisecond ahead", time.Millisecond, 1},
		{"not at all", 0, 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			c, machine := newLeaderClock(t)
			before := c.Stamp()
			machine.shiftWall(test.jump)
			if got := c.Stamp(); got != before {
				t.Fatalf("the jump alone moved the stamp by %d ms, want 0", got-before)
			}
			machine.advance(time.Hour)
			if got, want := c.Stamp()-before, 3_600_000+test.slew; got != want {
				t.Fatalf("the stamp advanced by %d ms in the hour after the jump, want %d", got, want)
			}
		})
	}
}

func TestClockStampsNeverDecrease(t *testing.T) {
	c, machine := newLeaderClock(t)
	random := rand.New(rand.NewPCG(1, 2))
	start, last := c.Stamp(), c.Stamp()
	const steps = 10_000
	for range steps {
		machine.shiftWall(time.Duration(random.Int64N(int64(48*time.Hour))) - 24*time.Hour)
		machine.advance(10 * time.Millisecond)
		now := c.Stamp()
		if now < last {
			t.Fatalf("stamp went back from %d to %d", last, now)
		}
		last = now
	}
	passed := allocator.Millis(steps * 10)
	if got := last - start; got < passed || got > passed+passed*maxSlewPPM/million+1 {
		t.Fatalf("stamps advanced by %d ms, want %d ms plus at most the slew", got, passed)
	}
}

func TestClockSlewStopsAtTheWall(t *testing.T) {
	c, machine := newLeaderClock(t)
	machine.shiftWall(50 * time.Millisecond) // Catching up takes 500 s at 100 ppm.
	for range 1000 {
		machine.advance(time.Second)
		if stamp, wall := c.Stamp(), millis(machine.wall); stamp > wall {
			t.Fatalf("stamp %d is beyond the wall clock %d", stamp, wall)
		}
	}
	if stamp, wall := c.Stamp(), millis(machine.wall); stamp != wall {
		t.Fatalf("after 1,000 s the stamp is %d ms behind the wall clock, want 0", wall-stamp)
	}
}

func TestClockSlewsWithFrequentStamps(t *testing.T) {
	c, machine := newLeaderClock(t)
	machine.shiftWall(time.Hour)
	before := c.Stamp()
	const step = 9 * time.Microsecond // The slew for one step is less than a nanosecond.
	for range int(10 * time.Second / step) {
		machine.advance(step)
		c.Stamp()
	}
	// The slew in 10 s is 1 ms. Rounding down may hide it for one step.
	machine.advance(time.Millisecond)
	if got := c.Stamp() - before; got < 10_001 || got > 10_002 {
		t.Fatalf("the stamp advanced by %d ms in 10.001 s, want 10001 to 10002", got)
	}
}

// TestClockOfAnIdleLeaderSlews checks the reading of a leader that proposes nothing. The leader compares that reading
// with the start of a sale, so it must not be behind the stamp that an entry would get.
func TestClockOfAnIdleLeaderSlews(t *testing.T) {
	c, machine := newLeaderClock(t)
	machine.shiftWall(time.Minute)
	machine.advance(10 * time.Hour)
	want := millis(testEpoch.Add(10*time.Hour)) + 3600
	if got, _ := c.Reading(); got != want {
		t.Errorf("the reading is %d ms behind the slewed log time, want 0", want-got)
	}
	machine.shiftWall(-time.Hour)
	if got := c.Stamp(); got != want {
		t.Errorf("after the wall clock was set back, the stamp is %d ms behind the slewed log time, want 0", want-got)
	}
}

func TestClockColdStart(t *testing.T) {
	night := 8 * time.Hour
	old := millis(testEpoch.Add(-night))
	for _, test := range []struct {
		name  string
		setup func(*LogClock)
		wall  time.Time
		jumps bool
		want  allocator.Millis // The stamp after the cold start.
	}{
		{"an empty state", func(*LogClock) {}, testEpoch, true, millis(testEpoch)},
		{"a replayed log", func(c *LogClock) { c.Observe(old, false) }, testEpoch, true, millis(testEpoch)},
		{"a wall clock that was never set", func(c *LogClock) { c.Observe(old, false) }, time.Unix(0, 0), false, old},
		{"a wall clock in the far future", func(c *LogClock) { c.Observe(old, false) }, testEpoch.AddDate(40_000, 0, 0), false, old},
		{"a live reading was observed", func(c *LogClock) { c.Observe(old, true) }, testEpoch, false, old},
		{"live, then replayed", func(c *LogClock) { c.Observe(old, true); c.Observe(old+1, false) }, testEpoch, false, old + 1},
		{"the wall is behind the state", func(c *LogClock) { c.Observe(millis(testEpoch), false) }, testEpoch.Add(-night), false, millis(testEpoch)},
		{"a second time", func(c *LogClock) { c.JumpForwardOnColdStart(testEpoch.Add(-night)) }, testEpoch, false, old},
		{"a second time after the wall was behind", func(c *LogClock) { c.Observe(old, false); c.JumpForwardOnColdStart(testEpoch.Add(-2 * night)) }, testEpoch, false, old},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := NewLogClock(newFakeClock())
			test.setup(c)
			if got := c.JumpForwardOnColdStart(test.wall); got != test.jumps {
				t.Errorf("JumpForwardOnColdStart returned %v, want %v", got, test.jumps)
			}
			c.BecomeLeader()
			if got := c.Stamp(); got != test.want {
				t.Errorf("stamp is %d, want %d", got, test.want)
			}
			if _, warm := c.Reading(); warm != walltime.IsPlausible(test.wall) {
				t.Errorf("Reading reports warm as %v, want %v", warm, !warm)
			}
		})
	}
}

func TestClockCannotLeadUninitialized(t *testing.T) {
	c := NewLogClock(newFakeClock())
	c.Observe(0, false)                        // The stamp of an empty state.
	c.JumpForwardOnColdStart(time.Unix(10, 0)) // The wall clock of a machine without a battery.
	if c.BecomeLeader() {
		t.Fatal("BecomeLeader returned true for a clock without a stamp, want false")
	}
	c.Observe(1, false)
	if !c.BecomeLeader() {
		t.Fatal("BecomeLeader returned false for a clock with a stamp, want true")
	}
}

func TestClockIgnoresImplausibleWallTime(t *testing.T) {
	for _, wall := range []time.Time{time.Unix(0, 0), testEpoch.AddDate(40_000, 0, 0)} {
		c, machine := newLeaderClock(t)
		before := c.Stamp()
		machine.wall = wall
		machine.advance(time.Hour)
		if got := c.Stamp() - before; got != 3_600_000 {
			t.Errorf("with the wall clock at %v, the stamp advanced by %d ms in an hour, want 3600000", wall, got)
		}
	}
}

func TestClockUntil(t *testing.T) {
	c, machine := newLeaderClock(t)
	due := c.Stamp() + 1500
	if got := c.Until(due); got != 1500*time.Millisecond {
		t.Fatalf("Until returned %v, want 1.5s", got)
	}
	machine.advance(c.Until(due) - 1)
	if c.Until(due) == 0 || c.Stamp() >= due {
		t.Fatal("the clock reached the due time one nanosecond early")
	}
	machine.advance(1)
	if c.Until(due) != 0 || c.Stamp() != due {
		t.Fatal("the clock did not reach the due time after the duration that Until returned")
	}
}

// TestClockFollowerStaysBehindTheLeader checks that, after a month without an entry, a follower with a fast clock
// is not ahead of a leader with a slow clock. Otherwise a failover would shorten reservations.
func TestClockFollowerStaysBehindTheLeader(t *testing.T) {
	leader, leadMachine := newLeaderClock(t)
	leadMachine.driftPPM = -100
	followMachine := newFakeClock()
	followMachine.driftPPM = 100
	follower := NewLogClock(followMachine)
	follower.Observe(leader.Stamp(), true)
	for range 30 * 24 {
		leadMachine.advance(time.Hour)
		followMachine.advance(time.Hour)
		reading, _ := follower.Reading()
		if now, _ := leader.Reading(); reading > now {
			t.Fatalf("the follower reads %d, want at most the leader's %d", reading, now)
		}
	}
	before, _ := follower.Reading()
	follower.BecomeLeader()
	if got := follower.Stamp(); got != before {
		t.Fatalf("BecomeLeader moved the reading by %d ms, want 0", got-before)
	}
}

func TestClockFollowKeepsTheReading(t *testing.T) {
	c, machine := newLeaderClock(t)
	machine.advance(time.Hour)
	stamp := c.Stamp()
	c.BecomeFollower()
	if got, _ := c.Reading(); got != stamp {
		t.Fatalf("BecomeFollower changed the reading from %d to %d, want no change", stamp, got)
	}
	machine.advance(time.Hour)
	if got, _ := c.Reading(); got != stamp+3_600_000-720 {
		t.Fatalf("a follower's reading advanced by %d ms in an hour, want 200 ppm less than an hour", got-stamp)
	}
	c.Observe(stamp+3_600_000, true)
	if got, _ := c.Reading(); got != stamp+3_600_000 {
		t.Fatalf("the reading is %d after observing a higher stamp, want %d", got, stamp+3_600_000)
	}
	c.Observe(stamp, true)
	if got, _ := c.Reading(); got != stamp+3_600_000 {
		t.Fatalf("the reading is %d after observing a lower stamp, want %d", got, stamp+3_600_000)
	}
}

// expirySim simulates reservation expiry in a Raft group with one leader at a time. Entries reach followers late or
// never, clocks drift, and wall clocks jump.
type expirySim struct {
	t        *testing.T
	random   *rand.Rand
	clocks   []*LogClock
	machines []*fakeClock
	leader   int
	logTime  allocator.Millis // The highest applied stamp.
	now      time.Duration    // The true time.
	open     []simReservation
	ended    int
}

// simReservation is a reservation with its true creation time and its expiry in log time.
type simReservation struct {
	created time.Duration
	ttl     time.Duration
	expires allocator.Millis
}

// TestClockNeverShortensReservations checks that a reservation lasts for its TTL in true time, minus the allowed
// drift and slew, under any sequence of failovers and clock changes.
func TestClockNeverShortensReservations(t *testing.T) {
	for seed := range uint64(20) {
		s := &expirySim{t: t, random: rand.New(rand.NewPCG(seed, 7))}
		for _, drift := range []int64{-100, 0, 100} {
			machine := newFakeClock()
			machine.driftPPM = drift
			s.machines = append(s.machines, machine)
			s.clocks = append(s.clocks, NewLogClock(machine))
		}
		s.clocks[0].JumpForwardOnColdStart(testEpoch)
		s.clocks[0].BecomeLeader()
		for range 2000 {
			s.step()
		}
		if s.ended < 100 {
			t.Fatalf("only %d reservations expired, want at least 100 for a meaningful simulation", s.ended)
		}
	}
}

func (s *expirySim) step() {
	s.advance(time.Duration(s.random.ExpFloat64() * float64(20*time.Second)))
	switch s.random.IntN(20) {
	case 0:
		s.machines[s.random.IntN(3)].shiftWall(time.Duration(s.random.Int64N(int64(48*time.Hour))) - 24*time.Hour)
	case 1:
		s.clocks[s.leader].BecomeFollower()
		s.leader = s.random.IntN(3)
		// This call must have no effect, or reservations would expire early.
		s.clocks[s.leader].JumpForwardOnColdStart(s.machines[s.leader].wall)
		s.clocks[s.leader].BecomeLeader()
	default:
		s.propose()
	}
}

func (s *expirySim) advance(d time.Duration) {
	s.now += d
	for _, m := range s.machines {
		m.advance(d)
	}
}

// propose applies an entry with one new reservation on all replicas.
func (s *expirySim) propose() {
	stamp := s.clocks[s.leader].Stamp()
	s.logTime = max(s.logTime, stamp)
	stillOpen := s.open[:0]
	for _, h := range s.open {
		if h.expires > s.logTime {
			stillOpen = append(stillOpen, h)
			continue
		}
		s.ended++
		tolerance := h.ttl*(maxSlewPPM+100)/million + time.Millisecond
		if lived := s.now - h.created; lived < h.ttl-tolerance {
			s.t.Fatalf("a reservation with a TTL of %v expired after only %v", h.ttl, lived)
		}
	}
	ttl := time.Duration(1+s.random.IntN(1800)) * time.Second
	stillOpen = append(stillOpen, simReservation{created: s.now, ttl: ttl, expires: s.logTime + allocator.Millis(ttl.Milliseconds())})
	s.open = stillOpen
	for i, c := range s.clocks {
		if i == s.leader || s.random.IntN(10) > 0 { // One entry in ten never reaches a follower.
			c.Observe(stamp, true)
		}
		if i == s.leader {
			s.advance(time.Duration(s.random.IntN(3)) * time.Millisecond) // This is the replication delay.
		}
	}
}

func TestPPMDoesNotOverflow(t *testing.T) {
	year := 365 * 24 * time.Hour
	if got, want := ppm(50*year, maxSlewPPM), 50*year/10_000; got > want || want-got > time.Millisecond {
		t.Fatalf("100 ppm of 50 years is %v, want %v", got, want)
	}
	if got := ppm(time.Second, maxSlewPPM); got != 100*time.Microsecond {
		t.Fatalf("100 ppm of a second is %v, want 100µs", got)
	}
}
