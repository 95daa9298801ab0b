package checker

import "time"

// This file handles cart changes. For a call of the kind Change, Units is the number of units to add to the
// reservation, or a negative number to remove units.

// afterChange returns the possible states after the response to a cart change. A retry gets the original response.
func (r reservationState) afterChange(c *Call, maxClockAhead time.Duration) (states []reservationState) {
	for _, stored := range r.storedResults {
		if stored.operationKey != c.OperationKey {
			continue
		}
		if c.Outcome != Reserved || !r.matchOrAdoptID(c) || c.ReservationUnits != 0 && c.ReservationUnits != stored.unitsAfter {
			return nil
		}
		return []reservationState{r}
	}
	switch {
	case c.Outcome == Reserved:
		for _, n := range r.applyCall(c, nil) {
			if n.matchOrAdoptResponse(c, maxClockAhead) {
				states = append(states, n)
			}
		}
	case c.Outcome == InsufficientStock && r.status == Reserved && c.Units > 0, c.Outcome != InsufficientStock && r.matchOrAdoptResponse(c, maxClockAhead):
		states = append(states, r)
	}
	return states
}

// earliestDecisionTime returns the earliest time at which a rejection may have been decided. Stockade stores the
// rejection of a change, so it may be the result of an earlier attempt whose response was lost.
func earliestDecisionTime(rejected *Call, calls []Call) time.Duration {
	first := rejected.Begin
	for i := range calls {
		if c := &calls[i]; rejected.Kind == Change && c.Kind == Change && c.OperationKey == rejected.OperationKey && c.hasUnknownOutcome() {
			first = min(first, c.Begin)
		}
	}
	return first
}

// splitByCartChanges splits a hold into one hold for the units that stay throughout, and one for the units that
// each cart change added or removed. At any time, the parts add up to the units in the cart.
func (h unitHold) splitByCartChanges(calls []Call) []unitHold {
	all := []unitHold{h}
	for _, c := range possibleChanges(calls, Change) {
		part := h
		part.returns = nil
		if c.units > 0 {
			part.units = c.units
			part.earliestStart = max(h.earliestStart, c.earliest)
			part.latestStart = max(h.latestStart, c.latest)
		} else {
			all[0].units += c.units
			part.units = -c.units
			part.earliestEnd = min(h.earliestEnd, c.earliest)
			part.latestEnd = min(h.latestEnd, c.latest)
		}
		all = append(all, part)
	}
	return all
}
