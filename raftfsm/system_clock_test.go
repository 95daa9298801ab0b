package raftfsm

import (
	"os"
	"strings"
	"testing"
	"time"
)

// TestSystemClockGoesOnWhileTheMachineSleeps compares the monotonic clock with the Linux uptime, which includes the
// time in suspend.
func TestSystemClockGoesOnWhileTheMachineSleeps(t *testing.T) {
	uptime := func() time.Duration {
		text, err := os.ReadFile("/proc/uptime")
		if err != nil {
			t.Skip(err)
		}
		seconds, err := time.ParseDuration(strings.Fields(string(text))[0] + "s")
		if err != nil {
			t.Fatal(err)
		}
		return seconds
	}
	const resolution = 10 * time.Millisecond
	before, now, after := uptime(), NewSystemClock().Monotonic(), uptime()
	if now < before || now > after+resolution {
		t.Errorf("Monotonic returned %v, want an uptime between %v and %v", now, before, after)
	}
}

func TestSystemClock(t *testing.T) {
	c := NewSystemClock()
	if a, b := c.Monotonic(), c.Monotonic(); b < a {
		t.Fatalf("monotonic clock went from %v to %v", a, b)
	}
	if d := time.Since(c.Wall()); d < -time.Minute || d > time.Minute {
		t.Fatalf("wall clock is off by %v", d)
	}
}

// fakeMachine has the clocks that a SystemClock reads.
type fakeMachine struct {
	awake, asleep, wallOffset time.Duration
	systemCalls               int
	pauseAfterNextCall        time.Duration // how long the thread is descheduled after the next system call
}

func (m *fakeMachine) newClock() *SystemClock {
	return &SystemClock{
		readGoClocks: func() (awake, wall time.Duration) { return m.awake, m.uptime() + m.wallOffset },
		readIncludingSleep: func() time.Duration {
			m.systemCalls++
			reading := m.uptime()
			m.awake += m.pauseAfterNextCall
			m.pauseAfterNextCall = 0
			return reading
		},
	}
}

func (m *fakeMachine) uptime() time.Duration { return m.awake + m.asleep }

func TestSystemClockMakesASystemCallOnlyAfterAJump(t *testing.T) {
	machine := &fakeMachine{asleep: time.Minute, wallOffset: 24 * time.Hour}
	clock := machine.newClock()
	for _, step := range []struct {
		name      string
		change    func()
		wantCalls int
	}{
		{"the start", func() {}, 1},
		{"an hour awake", func() { machine.awake += time.Hour }, 0},
		{"a night asleep", func() { machine.asleep += 8 * time.Hour }, 1},
		{"setting the wall clock forward", func() { machine.wallOffset += time.Hour }, 1},
		{"setting the wall clock back", func() { machine.wallOffset -= 2 * time.Hour }, 1},
	} {
		step.change()
		machine.systemCalls = 0
		for range 3 {
			if got, want := clock.Monotonic(), machine.uptime(); got != want {
				t.Errorf("after %s, Monotonic returned %v, want %v", step.name, got, want)
			}
		}
		if machine.systemCalls != step.wantCalls {
			t.Errorf("after %s, three readings made %d system calls, want %d", step.name, machine.systemCalls, step.wantCalls)
		}
	}
}

// TestSystemClockSurvivesAPauseDuringItsSystemCall checks that a pause makes the clock neither go back nor lag. A lag
// would become a jump at the next system call, and expire reservations early.
func TestSystemClockSurvivesAPauseDuringItsSystemCall(t *testing.T) {
	machine := &fakeMachine{asleep: time.Minute, wallOffset: 24 * time.Hour, pauseAfterNextCall: time.Second}
	clock := machine.newClock()
	clock.Monotonic()
	before := clock.Monotonic()
	if before != machine.uptime() {
		t.Errorf("after a long pause, Monotonic returned %v, want %v", before, machine.uptime())
	}
	machine.wallOffset += time.Hour
	machine.pauseAfterNextCall = clockTolerance
	if after := clock.Monotonic(); after < before {
		t.Errorf("during a short pause, Monotonic went from %v to %v, want no decrease", before, after)
	}
}
