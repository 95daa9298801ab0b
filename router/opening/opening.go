// Package opening decides whether a change admits buyers who are waiting for a sale or for their turn in a draw. The
// fastest of those buyers would get the units. Every policy change, resume, import and undo uses this check, and so does
// its preview. The check only warns, because such a change can be intended.
//
// The previews also use GroupCheck, which warns if the SKUs of a limit group would differ in their limit, start or draw,
// and OldWaitlists, which warns if a waitlist would be served ahead of a new sale.
package opening

import (
	"time"

	"stockade/router/api"
)

// Sale is the part of a SKU's state that decides when buyers are admitted.
type Sale struct {
	api.PolicyRequest
	Paused       bool
	PausedSince  api.Time // The start of the pause, or zero if it is unknown. It is ignored unless Paused is set.
	StoppedSince api.Time // The time at which all sales were stopped, or zero if they are not stopped.
}

func (s *Sale) hasEnded(now api.Time) bool { return s.SaleEndsAt != 0 && s.SaleEndsAt <= now }

func (s *Sale) hasPausedDraw() bool { return s.Paused && s.DrawSeconds != 0 }

// hasWaitingBuyers reports whether some buyers may not have had their chance to reserve.
func (s *Sale) hasWaitingBuyers(now api.Time) bool {
	admittedUntil := now
	if s.hasPausedDraw() {
		admittedUntil = min(now, s.PausedSince) // An unknown time counts as one before the draw.
	}
	for _, closedAt := range []api.Time{s.SaleEndsAt, s.StoppedSince} {
		if closedAt != 0 {
			admittedUntil = min(admittedUntil, closedAt)
		}
	}
	return admittedUntil < s.SaleStartsAt+api.Time(s.DrawSeconds*1000)
}

// Cause is the way in which a change admits waiting buyers.
type Cause uint8

// These constants are the results of Check.
const (
	None              Cause = iota
	OpensEarly              // The start is removed or is not in the future, or a running draw is shortened or removed.
	RemovesDraw             // A sale that starts in the future loses its draw.
	InterruptedDraw         // Sales resume after turns have passed, or an ended sale with a draw reopens.
	InterruptedBundle       // A bundle is resumed or reopened after turns have passed in the draw of a component.
	Reopens                 // An ended sale without a draw reopens at once.
	StartsInPast            // A new or a paused SKU gets a start in the past.
	SkipsWaitingRoom        // Reservations no longer need a purchase token.
	causeCount
)

// Check returns the way in which a change of a sale admits waiting buyers.
func Check(before, after *Sale, now api.Time) Cause {
	if after.hasEnded(now) {
		return None
	}
	cause := checkSchedule(before, after, now)
	if cause == None && before.RequireToken && !after.RequireToken {
		return SkipsWaitingRoom
	}
	return cause
}

// CheckCreation is Check for a new SKU.
func CheckCreation(created *Sale, now api.Time) Cause {
	if IsStartInPast(created.SaleStartsAt, now) && !created.hasEnded(now) {
		return StartsInPast
	}
	return None
}

// IsStartInPast reports whether a new start is too long ago to mean "now". It is then probably a typo, such as the wrong year.
func IsStartInPast(start, now api.Time) bool {
	return start != 0 && start.Time().Before(now.Time().Add(-time.Minute))
}

// CheckComponent is Check for opening a paused or ended bundle, whose buyers also need their turns for a component. For a
// resume, it returns None if the component is paused, because the component's own resume admits the buyers.
func CheckComponent(bundle, component *Sale, now api.Time) Cause {
	inBundle := *component
	inBundle.SaleEndsAt = bundle.SaleEndsAt
	inBundle.Paused = bundle.Paused
	inBundle.PausedSince = bundle.PausedSince
	if Check(&inBundle, component, now) == InterruptedDraw {
		return InterruptedBundle
	}
	return None
}

// checkSchedule is Check for the sale window, the draw, the pause and the stop.
//
// A new schedule counts even while sales are paused or stopped. The later resume could not detect it, because the old
// schedule is gone by then.
func checkSchedule(before, after *Sale, now api.Time) Cause {
	hadEnded := before.hasEnded(now)
	buyersWait := before.hasWaitingBuyers(now)
	awaitsNextDrop := hadEnded || before.hasPausedDraw()
	switch {
	case now < after.SaleStartsAt:
		if buyersWait && !hadEnded && before.DrawSeconds != 0 && after.DrawSeconds == 0 {
			return RemovesDraw
		}
		return None
	case after.SaleStartsAt != before.SaleStartsAt && (buyersWait || awaitsNextDrop):
		return OpensEarly
	case buyersWait && after.DrawSeconds < before.DrawSeconds:
		return OpensEarly
	case hadEnded && (before.DrawSeconds != 0 || after.DrawSeconds != 0):
		return InterruptedDraw // Even after a complete draw, buyers may be waiting for the next one.
	case hadEnded:
		return Reopens
	case buyersWait && after.DrawSeconds != 0 && resumes(before, after):
		return InterruptedDraw
	case before.Paused && after.SaleStartsAt != before.SaleStartsAt && IsStartInPast(after.SaleStartsAt, now):
		return StartsInPast
	}
	return None
}

// resumes reports whether a change ends a SKU's pause, or ends a stop of all sales for a SKU that is not paused.
func resumes(before, after *Sale) bool {
	endsStop := before.StoppedSince != 0 && after.StoppedSince == 0
	return !after.Paused && (before.Paused || endsStop)
}
