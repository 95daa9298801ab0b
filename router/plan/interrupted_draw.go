package plan

import "stockade/router/api"

// This file has the objection to a resume that would turn a draw into a race. It needs two conditions: turns have passed while
// the SKU sold nothing, and the SKU has units for which those buyers would race.

// hasUnitsAtStake reports whether buyers can get units of the SKU now, or can join the waitlist for units that may be released. It
// returns true if the stock is unknown, or does not limit the sale.
func (s *State) hasUnitsAtStake() bool {
	return s.Stock == nil || !s.HasOwnStock() || s.ReservableUnits() > 0 || s.Stock.Reserved > 0
}

// objectToInterruptedDraw objects to a resume after turns have passed. closed has the draw, and the pause or the stop that
// ends. Reopening an ended sale is only a note, because the request names that effect.
func (p *Plan) objectToInterruptedDraw(closed *State) {
	if closed.hasEnded(p.now) || !p.Change.mayMeet(api.ObjectionInterruptedDraw) {
		return
	}
	if p.Before.Stock == nil && p.Before.HasOwnStock() {
		p.NeedsStock = true
	}
	p.Object(api.ObjectionInterruptedDraw, "Turns in the draw of SKU %s have passed while %s was not on sale. All of those "+
		"buyers would be admitted together, so the fastest would win.",
		closed.SKU, describeIfOther(p.Change.SKU, closed.SKU))
}

// describeIfOther returns the words for a SKU in a sentence that has just named the SKU of a draw.
func describeIfOther(sku, skuOfDraw string) string {
	if sku == skuOfDraw {
		return "it"
	}
	return "the bundle " + sku
}
