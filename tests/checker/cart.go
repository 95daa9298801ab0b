package checker

import "time"

// Changes of carts. A call of the kind Change has the units that its reservation gets more; negative: fewer.

// afterChange handles the answer to a change of a cart. A repetition gets the first answer.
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

// firstAttempt is when a refusal may have been decided at the earliest. That of a change is recorded: it may be the answer to an
// earlier attempt, which was lost.
func firstAttempt(refused *Call, calls []Call) time.Duration {
	first := refused.Begin
	for i := range calls {
		if c := &calls[i]; refused.Kind == Change && c.Kind == Change && c.Op == refused.Op && c.open() {
			first = min(first, c.Begin)
		}
	}
	return first
}

// parts returns a hold as several, if its cart was changed: what came later, and what left before the rest, are holds
// of their own. Their sum is right at any time.
func (h hold) parts(calls []Call) []hold {
	all := []hold{h}
	for _, c := range changesOf(calls, Change) {
		part := h
		part.returns = nil
		if c.units > 0 {
			part.units, part.begun, part.held = c.units, max(h.begun, c.begun), max(h.held, c.done)
		} else {
			all[0].units += c.units
			part.units, part.ending, part.over = -c.units, min(h.ending, c.begun), min(h.over, c.done)
		}
		all = append(all, part)
	}
	return all
}
