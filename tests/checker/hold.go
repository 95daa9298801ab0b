package checker

import (
	"cmp"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// This file derives from the calls of each key how many units of a SKU were taken at each time.

// unitHold describes when a reservation took units of a SKU. The units are certainly taken from latestStart until
// earliestEnd. They may be taken from earliestStart until latestEnd.
type hold struct {
	key   string
	sku   string
	units int

	begun time.Duration
	held  time.Duration // It is forever if the reservation may not exist.
	// earliestEnd is the start of the first cancel attempt or the expiry time. It is forever if there is neither.
	ending time.Duration
	over   time.Duration // It is forever if no response shows that the reservation ended.

	byItself bool     // The expiry time has passed, so the units may have been released at any time since.
	returns  []change // The returns after the sale. A sold reservation releases units in no other way.
	shipped  change   // When the remaining units were shipped.
}

// unitChange is a number of units that were added, or a negative number of units that were removed. It took effect
// between earliest and latest. If it may not have taken effect at all, latest is forever.
type change struct {
	units       int
	begun, done time.Duration
}

// stockRejection is a call that was rejected for insufficient stock.
type refusal struct {
	call Call
	// The start of the period in which too few units must have been available at some time.
	from time.Duration
}

// holdFromCalls combines the calls of a key into a hold. A request that was retried until it got a response took
// effect once, between the first attempt and the response. end is the end of the history. mayExist is false if the
// calls imply that the key has no reservation.
func holdOf(key string, calls []Call, slack, end time.Duration) (h hold, made bool) {
	h = hold{
		key:     key,
		begun:   forever,
		held:    forever,
		ending:  forever,
		over:    forever,
		shipped: change{begun: forever, done: forever},
	}
	sold := time.Duration(forever)
	expires := time.Duration(forever)
	var last time.Duration
	refused := lastRefusal(calls)
	for _, c := range calls {
		switch {
		case c.Kind == Reserve:
			h.sku = c.SKU
			h.units = c.Units
			h.begun = min(h.begun, c.Begin)
			made = made || c.open() && c.Begin >= refused || c.Outcome == Held
			if c.Outcome == Held {
				h.held = min(h.held, c.End)
			}
		case c.Kind == Cancel && c.Outcome != NotDone && c.Outcome != Refused:
			h.ending = min(h.ending, c.Begin)
		}
		switch c.Outcome {
		case Canceled, Expired:
			h.over = min(h.over, c.End)
		case Sold, Returned:
			sold = min(sold, c.End)
		}
		// Stockade does not extend a reservation that has ended. The reservation therefore lasted until the latest
		// expiry time in any response, unless it was confirmed or canceled earlier.
		last = max(last, c.Expires)
	}
	if last > 0 {
		expires = last - slack
	}
	switch {
	case sold < forever:
		h.ending, h.over = forever, forever
		h.returns = changesOf(calls, Return)
		if shipped := changesOf(calls, Ship); len(shipped) > 0 {
			h.shipped = shipped[0]
		}
		if sold >= expires { // The reservation may have expired and been confirmed late.
			h.held, h.byItself = sold, true
		}
	case expires <= end:
		h.ending, h.byItself = min(h.ending, expires), true
	}
	return h, made
}

// lastRejectionStart returns when the last reserve attempt that was rejected for insufficient stock began. It
// returns -1 if there was none.
//
// A client stops retrying at the first rejection, which shows that its earlier attempts had not created a
// reservation by then. A delayed attempt may still create one afterward, which only the final state reveals.
func lastRefusal(calls []Call) time.Duration {
	last := time.Duration(-1)
	for _, c := range calls {
		if c.Kind == Reserve && c.Outcome == Short {
			last = max(last, c.Begin)
		}
	}
	return last
}

// levelStep is a change in the number of taken units at a point in time.
type step struct {
	at     time.Duration
	change int
}

// takenLevel is the number of units that are taken from a point in time until the next level.
type level struct {
	at    time.Duration
	units int
}

// accumulateSteps sorts the steps and returns their running totals. At equal times, it applies increases first.
func levels(steps []step) []level {
	slices.SortFunc(steps, func(a, b step) int {
		return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(b.change, a.change))
	})
	all := []level{{at: -1}}
	for _, s := range steps {
		all = append(all, level{s.at, all[len(all)-1].units + s.change})
	}
	return all
}

// minTakenLevels returns a lower bound on the taken units over time. Stock changes are included with the opposite
// sign, so that each level can be compared with the initial stock.
func certain(holds []hold, changes []change) []level {
	var steps []step
	for _, h := range holds {
		if h.held >= h.ending {
			continue
		}
		steps = append(steps, step{h.held, h.units})
		if h.ending < forever {
			steps = append(steps, step{h.ending, -h.units})
		}
		for _, r := range h.returns {
			steps = append(steps, step{max(h.held, r.begun), -r.units})
		}
	}
	for _, c := range changes {
		if c.units > 0 {
			steps = append(steps, step{c.begun, -c.units})
		} else if c.done < forever {
			steps = append(steps, step{c.done, -c.units})
		}
	}
	return levels(steps)
}

// maxTakenLevels returns an upper bound on the taken units over time. It includes stock changes as minTakenLevels
// does.
func possible(holds []hold, changes []change) []level {
	var steps []step
	for _, h := range holds {
		steps = append(steps, step{h.begun, h.units})
		if h.over < forever {
			steps = append(steps, step{h.over, -h.units})
		}
		for _, r := range h.returns {
			if r.done < forever {
				steps = append(steps, step{r.done, -r.units})
			}
		}
	}
	for _, c := range changes {
		if c.units < 0 {
			steps = append(steps, step{c.begun, -c.units})
		} else if c.done < forever {
			steps = append(steps, step{c.done, -c.units})
		}
	}
	return levels(steps)
}

// peakLevel returns the highest level between two times.
func most(levels []level, from, to time.Duration) (units int) {
	at, _ := slices.BinarySearchFunc(levels, from, func(l level, t time.Duration) int { return cmp.Compare(l.at, t) })
	if at > 0 {
		at-- // This level is in effect at the start of the period.
	}
	units = levels[at].units
	for ; at < len(levels) && levels[at].at <= to; at++ {
		units = max(units, levels[at].units)
	}
	return units
}

// skuModel returns a model whose state is the number of available units of one SKU. A rejection leaves the state
// unchanged, and is valid only if too few units are available.
func skuModel(stock int) porcupine.Model {
	m := porcupine.NondeterministicModel{
		Init: func() []any { return []any{stock} },
		Step: func(state, input, _ any) []any {
			left, change := state.(int), input.(skuChange)
			switch {
			case change.refused && left < change.units:
				return []any{left}
			case change.refused || left+change.units < 0 && !change.open:
				return nil
			case left+change.units < 0:
				return []any{left}
			case change.open:
				return []any{left, left + change.units}
			}
			return []any{left + change.units}
		},
	}
	return m.ToModel()
}

// skuOperation is an input of skuModel. It is either a change in the available units or a rejected request for
// units.
type skuChange struct {
	units   int
	refused bool
	open    bool // The change may or may not have taken effect.
}

// skuOperations converts holds, stock changes and rejections to porcupine operations. ok is false if a hold has
// expired, because such a hold may have ended at any later time, which makes the search too slow.
func skuOperations(holds []hold, changes []change, refusals []refusal) (all []porcupine.Operation, ok bool) {
	add := func(from, to time.Duration, c skuChange) {
		c.open = to == forever
		all = append(all, porcupine.Operation{Input: c, Call: int64(from), Return: int64(to)})
	}
	for _, h := range holds {
		add(h.begun, h.held, skuChange{units: -h.units})
		if h.byItself {
			return nil, false
		}
		if h.ending < forever {
			add(h.ending, h.over, skuChange{units: h.units})
		}
		changes = append(changes[:len(changes):len(changes)], h.returns...)
	}
	for _, c := range changes {
		add(c.begun, c.done, skuChange{units: c.units})
	}
	for _, r := range refusals {
		add(r.from, r.call.End, skuChange{units: r.call.Units, refused: true})
	}
	return all, true
}
