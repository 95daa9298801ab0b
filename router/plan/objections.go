package plan

import (
	"fmt"
	"slices"
	"time"

	"stockade/internal/wording"
	"stockade/router/api"
	"stockade/router/warnings"
)

// This file has the conditions of the objections to the change of one SKU. delivery.go, row.go, groups.go and selection.go
// have the others.

// recentDrawAge is how long after its end a draw may still be the one that staff are running.
const recentDrawAge = 24 * time.Hour

// mayMeet reports whether an objection can reject the change. An undo restores an earlier state on purpose, including a start
// that has passed since. Only the turns that pass during a pause cannot be restored.
func (c *Change) mayMeet(code string) bool {
	return !c.Allowed.Has(code) && (!c.IsUndo || code == api.ObjectionInterruptedDraw)
}

// Object adds an objection, unless the change is exempt from it or has it already.
func (p *Plan) Object(code, format string, args ...any) {
	if p.Change.mayMeet(code) && !p.HasObjection(code) {
		p.Objections = append(p.Objections, newObjection(code, p.Change.SKU, fmt.Sprintf(format, args...)))
	}
}

func newObjection(code, sku, detail string) api.Objection {
	return api.Objection{Code: code, Detail: detail, Count: 1, SKUs: []string{sku}}
}

// HasObjection reports whether the plan has the objection with the given code.
func (p *Plan) HasObjection(code string) bool {
	return slices.ContainsFunc(p.Objections, func(o api.Objection) bool { return o.Code == code })
}

// objectToPastStart objects if a start in the past replaces one that keeps buyers waiting, or is given to a closed sale. A
// sale that is ended afterward may need such a start, because the start must precede the end.
func (p *Plan) objectToPastStart() {
	start := p.After.Settings.SaleStartsAt
	if start == p.Before.Settings.SaleStartsAt || !IsStartInPast(start, p.now) {
		return
	}
	wasClosed := p.now < p.Before.openToAllAt() || p.Before.Paused || p.Before.hasEnded(p.now)
	if wasClosed && !p.After.hasEnded(p.now) {
		p.Object(api.ObjectionStartInPast, "The new start of SKU %s, %s, is in the past, so it would keep no buyer waiting. "+
			"Check the date. To open the sale at once, remove the start.", p.Change.SKU, start)
	}
}

// schedulesNewDraw reports whether the change adds a draw in the future, or moves one.
func (p *Plan) schedulesNewDraw() bool {
	start := p.After.Settings.SaleStartsAt
	return p.After.hasDraw() && p.now < start && (start != p.Before.Settings.SaleStartsAt || !p.Before.hasDraw())
}

// hasCurrentDraw reports whether the SKU has a draw that staff may still be running.
func (p *Plan) hasCurrentDraw() bool {
	return p.Before.hasDraw() && !p.Before.hasEnded(p.now) && isWithin(recentDrawAge, p.Before.openToAllAt(), p.now)
}

// objectToOldWaitlist objects to a new draw that a waitlist would precede. Moving the current draw is a postponement, which
// must work during an outage.
func (p *Plan) objectToOldWaitlist() {
	if !p.schedulesNewDraw() || p.hasCurrentDraw() || !p.Change.mayMeet(api.ObjectionOldWaitlist) {
		return
	}
	p.NeedsStock = p.Before.Stock == nil
	if entries := p.WaitlistAheadOfStart; entries > 0 {
		p.Object(api.ObjectionOldWaitlist, "SKU %s has %s, which would be served ahead of all buyers in the new draw. "+
			"Clear the waitlist first.", p.Change.SKU, warnings.CountWaitlistEntries(entries))
	}
}

// objectToDiscardedUnits objects to a deletion that discards sold units.
func (p *Plan) objectToDiscardedUnits() {
	if units := p.DiscardedUnits; units > 0 {
		p.Object(api.ObjectionSoldUnits, "SKU %s has %s that %s not marked as shipped. The deletion would discard that "+
			"record, so a new SKU could sell the same units again. Mark those orders as shipped first.",
			p.Change.SKU, wording.Count(units, "sold unit"), wording.ByCount(units, "is", "are"))
	}
}
