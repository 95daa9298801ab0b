// Package opening decides whether a change admits buyers who are waiting for a sale or for their turn in a draw. The
// fastest of those buyers would get the units. Every preview of a policy change, a resume, an import or an undo uses this
// check. The check only warns, because such a change can be intended.
package opening

import "stockade/router/api"

// Sale is the part of a SKU's state that decides when buyers are admitted.
type Sale struct {
	api.PolicyRequest
	Paused       bool
	StoppedSince api.Time // The time at which all sales were stopped, or zero if they are not stopped.
}

func (s *Sale) hasEnded(now api.Time) bool { return s.SaleEndsAt != 0 && s.SaleEndsAt <= now }

// hasWaitingBuyers reports whether some buyers may not have had their chance to reserve.
func (s *Sale) hasWaitingBuyers(now api.Time) bool {
	if s.Paused && s.DrawSeconds != 0 {
		return true // The time of a pause is not stored, so the pause may have begun during the draw.
	}
	admittedUntil := now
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
	None            Cause = iota
	OpensEarly            // The start is removed or is not in the future, or a running draw is shortened or removed.
	RemovesDraw           // A sale that starts in the future loses its draw.
	InterruptedDraw       // Sales continue after turns have passed during a pause, during a stop or after the end.
	causeCount
)

// Check returns the way in which a change of a sale admits waiting buyers.
//
// A new schedule counts even while sales are paused or stopped. The later resume could not detect it, because the old
// schedule is gone by then.
func Check(before, after *Sale, now api.Time) Cause {
	hadEnded := before.hasEnded(now)
	buyersWait := before.hasWaitingBuyers(now)
	switch {
	case after.hasEnded(now):
		return None
	case now < after.SaleStartsAt:
		if buyersWait && !hadEnded && before.DrawSeconds != 0 && after.DrawSeconds == 0 {
			return RemovesDraw
		}
		return None
	case after.SaleStartsAt != before.SaleStartsAt && (buyersWait || hadEnded): // After an end, buyers await the next drop.
		return OpensEarly
	case !buyersWait:
		return None
	case after.DrawSeconds < before.DrawSeconds:
		return OpensEarly
	case after.DrawSeconds != 0 && (hadEnded || resumes(before, after)):
		return InterruptedDraw
	}
	return None
}

// resumes reports whether a change ends a SKU's pause, or ends a stop of all sales for a SKU that is not paused.
func resumes(before, after *Sale) bool {
	endsStop := before.StoppedSince != 0 && after.StoppedSince == 0
	return !after.Paused && (before.Paused || endsStop)
}
