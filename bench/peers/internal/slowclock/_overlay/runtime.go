package runtime

import "internal/runtime/atomic"

// SlowClock is nil until the process has mapped the clock of its cluster. It has the layout of slowclock.schedule.
var SlowClock *SlowClockSchedule

// SlowClockSchedule lists the speeds of the clock. All times are in nanoseconds.
type SlowClockSchedule struct {
	wallOffset int64 // The wall clock minus the monotonic clock.
	last       atomic.Int64
	periods    [8]slowPeriod
}

type slowPeriod struct{ hostStart, slowStart, factor int64 }

// slowTime converts a time of the host's monotonic clock. The last period is announced before it starts.
//
//go:nosplit
func slowTime(host int64) int64 {
	if SlowClock == nil {
		return host
	}
	i := SlowClock.last.Load()
	if host < SlowClock.periods[i&7].hostStart {
		i--
	}
	period := &SlowClock.periods[i&7] // The mask avoids a bounds check, for which a nosplit caller has no stack.
	return period.slowStart + (host-period.hostStart)/period.factor
}

// hostDuration converts the duration of a sleep, in any unit, up to a limit. A negative duration means forever.
//
//go:nosplit
func hostDuration(d, limit int64) int64 {
	if SlowClock == nil || d <= 0 || d >= limit {
		return d
	}
	return min(d*SlowClock.periods[SlowClock.last.Load()&7].factor, limit)
}

// slowNow derives the wall clock from the monotonic clock, so that a pause between two readings cannot make it jump.
func slowNow() (sec int64, nsec int32, mono int64) {
	sec, nsec, mono = time_now()
	if SlowClock == nil {
		return sec, nsec, mono
	}
	mono = slowTime(mono)
	wall := mono + SlowClock.wallOffset
	return wall / 1e9, int32(wall % 1e9), mono
}

// SlowNanotime returns the time of the slow monotonic clock.
func SlowNanotime() int64 { return nanotime() }
