package plan

import (
	"time"

	"stockade/router/api"
)

// This file decides whether a change admits buyers who are waiting for a sale or for their turn in a draw. The fastest of
// those buyers would get the units.

// Opening is the way in which a change admits waiting buyers.
type Opening uint8

// These constants are the values of Notes.Opening.
const (
	AdmitsNobody      Opening = iota
	OpensEarly                // The start is removed or is not in the future, or a running draw is shortened or removed.
	RemovesDraw               // A sale that starts in the future loses its draw.
	InterruptedDraw           // Sales resume after turns have passed, or an ended sale with a draw reopens.
	InterruptedBundle         // A bundle is resumed or reopened after turns have passed in the draw of a component.
	Reopens                   // An ended sale without a draw reopens at once.
	StartsInPast              // A new or a paused SKU gets a start in the past.
	SkipsWaitingRoom          // Reservations no longer need a purchase token.
	openingCount
)

// checkSale sets the note and the objections about the buyers who wait for the SKU.
func (p *Plan) checkSale(facts Facts) {
	if p.Before == nil {
		if IsStartInPast(p.After.Settings.SaleStartsAt, p.now) && !p.After.hasEnded(p.now) {
			p.Opening = StartsInPast
		}
		return
	}
	p.Opening = openingOf(p.Before, p.After, p.now)
	p.objectToPastStart()
	p.objectToEmptiedStart()
	p.objectToOldWaitlist()
	if p.Opening == InterruptedDraw {
		p.objectToInterruptedDraw(p.Before)
	}
	opensBundle := p.Before.IsBundle() && !p.Before.isOpen(p.now) && p.After.isOpen(p.now)
	if opensBundle && len(p.Objections) == 0 {
		p.checkComponents(facts.Components)
	}
}

// checkComponents checks the opening of a paused or ended bundle, whose buyers also need their turns for each component. A
// paused component is left to its own resume, which admits the buyers.
func (p *Plan) checkComponents(states map[string]*State) {
	p.WantsComponents = states == nil
	p.NeedsComponents = states == nil && p.Before.Paused && p.Change.mayMeet(api.ObjectionInterruptedDraw)
	for _, c := range p.Before.Settings.Components {
		component := states[c.SKU]
		if component == nil {
			continue
		}
		inBundle := *component
		inBundle.Settings.SaleEndsAt = p.Before.Settings.SaleEndsAt
		inBundle.Paused = p.Before.Paused
		inBundle.PausedSince = p.Before.PausedSince
		if openingOf(&inBundle, component, p.now) != InterruptedDraw {
			continue
		}
		if p.Opening == AdmitsNobody || p.Opening == Reopens {
			p.Opening = InterruptedBundle
		}
		p.objectToInterruptedDraw(&inBundle)
	}
}

// IsStartInPast reports whether a new start is too long ago to mean "now". It is then probably a typo, such as the wrong year.
func IsStartInPast(start, now api.Time) bool {
	return start != 0 && start.Time().Before(now.Time().Add(-time.Minute))
}

// openingOf returns the way in which a change of an existing SKU admits waiting buyers.
func openingOf(before, after *State, now api.Time) Opening {
	if after.hasEnded(now) {
		return AdmitsNobody
	}
	opening := openingOfSchedule(before, after, now)
	if opening == AdmitsNobody && before.Settings.RequireToken && !after.Settings.RequireToken {
		return SkipsWaitingRoom
	}
	return opening
}

// openingOfSchedule is openingOf for the sale window, the draw, the pause and the stop.
//
// A new schedule counts even while sales are paused or stopped. The later resume could not detect it, because the old
// schedule is gone by then.
func openingOfSchedule(before, after *State, now api.Time) Opening {
	hadEnded := before.hasEnded(now)
	buyersWait := before.hasWaitingBuyers(now)
	awaitsNextDrop := hadEnded || before.Paused && before.hasDraw()
	start := after.Settings.SaleStartsAt
	movesStart := start != before.Settings.SaleStartsAt
	switch {
	case now < start:
		if buyersWait && !hadEnded && before.hasDraw() && !after.hasDraw() {
			return RemovesDraw
		}
		return AdmitsNobody
	case movesStart && (buyersWait || awaitsNextDrop):
		return OpensEarly
	case buyersWait && after.Settings.DrawSeconds < before.Settings.DrawSeconds:
		return OpensEarly
	case hadEnded && (before.hasDraw() || after.hasDraw()):
		return InterruptedDraw // Even after a complete draw, buyers may be waiting for the next one.
	case hadEnded:
		return Reopens
	case buyersWait && after.hasDraw() && resumes(before, after) && after.hasUnitsAtStake():
		return InterruptedDraw
	case before.Paused && movesStart && IsStartInPast(start, now):
		return StartsInPast
	}
	return AdmitsNobody
}

// hasWaitingBuyers reports whether some buyers may not have had their chance to reserve.
func (s *State) hasWaitingBuyers(now api.Time) bool {
	admittedUntil := now
	if s.Paused && s.hasDraw() {
		admittedUntil = min(now, s.PausedSince)
	}
	for _, closedAt := range []api.Time{s.Settings.SaleEndsAt, s.StoppedSince} {
		if closedAt != 0 {
			admittedUntil = min(admittedUntil, closedAt)
		}
	}
	return admittedUntil < s.openToAllAt()
}

// resumes reports whether a change ends a SKU's pause, or ends a stop of all sales for a SKU that is not paused.
func resumes(before, after *State) bool {
	endsStop := before.StoppedSince != 0 && after.StoppedSince == 0
	return !after.Paused && (before.Paused || endsStop)
}
