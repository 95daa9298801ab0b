package checker

import "time"

// This file handles cart changes. For a call of the kind Change, Units is the number of units to add to the
// reservation, or a negative number to remove units.

// afterChange returns the possible states after the response to a cart change. A retry gets the original response.
func (r reservation) afterChange(c *Call, slack time.Duration) (may []reservation) {
	for _, g := range r.ops {
		if g.op != c.Op {
			continue
		}
		if c.Outcome != Held || !r.named(c) || c.Has != 0 && c.Has != g.has {
			return nil
		}
		return []reservation{r}
	}
	switch {
	case c.Outcome == Held:
		for _, n := range r.done(c, nil) {
			if n.shows(c, slack) {
				may = append(may, n)
			}
		}
	case c.Outcome == Short && r.status == Held && c.Units > 0, c.Outcome != Short && r.shows(c, slack):
		may = append(may, r)
	}
	return may
}

// earliestDecisionTime returns the earliest time at which a rejection may have been decided. Stockade stores the
// rejection of a change, so it may be the result of an earlier attempt whose response was lost.
func firstAttempt(refused *Call, calls []Call) time.Duration {
	first := refused.Begin
	for i := range calls {
		if c := &calls[i]; refused.Kind == Change && c.Kind == Change && c.Op == refused.Op && c.open() {
			first = min(first, c.Begin)
		}
	}
	return first
}

// splitByCartChanges splits a hold into one hold for the units that stay throughout, and one for the units that
// each cart change added or removed. At any time, the parts add up to the units in the cart.
func (h hold) parts(calls []Call) []hold {
	all := []hold{h}
	for _, c := range changesOf(calls, Change) {
		part := h
		part.returns = nil
		if c.units > 0 {
			part.units = c.units
			part.begun = max(h.begun, c.begun)
			part.held = max(h.held, c.done)
		} else {
			all[0].units += c.units
			part.units = -c.units
			part.ending = min(h.ending, c.begun)
			part.over = min(h.over, c.done)
		}
		all = append(all, part)
	}
	return all
}
