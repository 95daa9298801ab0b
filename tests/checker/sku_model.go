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
type unitHold struct {
	key   string
	sku   string
	units int

	earliestStart time.Duration
	latestStart   time.Duration // It is forever if the reservation may not exist.
	// earliestEnd is the start of the first cancel attempt or the expiry time. It is forever if there is neither.
	earliestEnd time.Duration
	latestEnd   time.Duration // It is forever if no response shows that the reservation ended.

	mayHaveExpired bool         // The expiry time has passed, so the units may have been released at any time since.
	returns        []unitChange // The returns after the sale. A sold reservation releases units in no other way.
	shipment       unitChange   // When the remaining units were shipped.
}

// unitChange is a number of units that were added, or a negative number of units that were removed. It took effect
// between earliest and latest. If it may not have taken effect at all, latest is forever.
type unitChange struct {
	units            int
	earliest, latest time.Duration
}

// stockRejection is a call that was rejected for insufficient stock.
type stockRejection struct {
	call Call
	// The start of the period in which too few units must have been available at some time.
	earliestStockReadAt time.Duration
}

// holdFromCalls combines the calls of a key into a hold. A request that was retried until it got a response took
// effect once, between the first attempt and the response. end is the end of the history. mayExist is false if the
// calls imply that the key has no reservation.
func holdFromCalls(key string, calls []Call, maxClockAhead, end time.Duration) (h unitHold, mayExist bool) {
	h = unitHold{
		key:           key,
		earliestStart: forever,
		latestStart:   forever,
		earliestEnd:   forever,
		latestEnd:     forever,
		shipment:      unitChange{earliest: forever, latest: forever},
	}
	soldBy := time.Duration(forever)
	expires := time.Duration(forever)
	var latestExpiry time.Duration
	rejectedAt := lastRejectionStart(calls)
	for _, c := range calls {
		switch {
		case c.Kind == Reserve:
			h.sku = c.SKU
			h.units = c.Units
			h.earliestStart = min(h.earliestStart, c.Begin)
			mayExist = mayExist || c.hasUnknownOutcome() && c.Begin >= rejectedAt || c.Outcome == Reserved
			if c.Outcome == Reserved {
				h.latestStart = min(h.latestStart, c.End)
			}
		case c.Kind == Cancel && c.Outcome != NotExecuted && c.Outcome != RejectedOther:
			h.earliestEnd = min(h.earliestEnd, c.Begin)
		}
		switch c.Outcome {
		case Canceled, Expired:
			h.latestEnd = min(h.latestEnd, c.End)
		case Sold, FullyReturned:
			soldBy = min(soldBy, c.End)
		}
		// Stockade does not extend a reservation that has ended. The reservation therefore lasted until the latest
		// expiry time in any response, unless it was confirmed or canceled earlier.
		latestExpiry = max(latestExpiry, c.Expires)
	}
	if latestExpiry > 0 {
		expires = latestExpiry - maxClockAhead
	}
	switch {
	case soldBy < forever:
		h.earliestEnd, h.latestEnd = forever, forever
		h.returns = possibleChanges(calls, Return)
		if shipped := possibleChanges(calls, Ship); len(shipped) > 0 {
			h.shipment = shipped[0]
		}
		if soldBy >= expires { // The reservation may have expired and been confirmed late.
			h.latestStart, h.mayHaveExpired = soldBy, true
		}
	case expires <= end:
		h.earliestEnd, h.mayHaveExpired = min(h.earliestEnd, expires), true
	}
	return h, mayExist
}

// lastRejectionStart returns when the last reserve attempt that was rejected for insufficient stock began. It
// returns -1 if there was none.
//
// A client stops retrying at the first rejection, which shows that its earlier attempts had not created a
// reservation by then. A delayed attempt may still create one afterward, which only the final state reveals.
func lastRejectionStart(calls []Call) time.Duration {
	last := time.Duration(-1)
	for _, c := range calls {
		if c.Kind == Reserve && c.Outcome == InsufficientStock {
			last = max(last, c.Begin)
		}
	}
	return last
}

// levelStep is a change in the number of taken units at a point in time.
type levelStep struct {
	at    time.Duration
	delta int
}

// takenLevel is the number of units that are taken from a point in time until the next level.
type takenLevel struct {
	at    time.Duration
	units int
}

// accumulateSteps sorts the steps and returns their running totals. At equal times, it applies increases first.
func accumulateSteps(steps []levelStep) []takenLevel {
	slices.SortFunc(steps, func(a, b levelStep) int {
		return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(b.delta, a.delta))
	})
	all := []takenLevel{{at: -1}}
	for _, s := range steps {
		all = append(all, takenLevel{s.at, all[len(all)-1].units + s.delta})
	}
	return all
}

// minTakenLevels returns a lower bound on the taken units over time. Stock changes are included with the opposite
// sign, so that each level can be compared with the initial stock.
func minTakenLevels(holds []unitHold, changes []unitChange) []takenLevel {
	var steps []levelStep
	for _, h := range holds {
		if h.latestStart >= h.earliestEnd {
			continue
		}
		steps = append(steps, levelStep{h.latestStart, h.units})
		if h.earliestEnd < forever {
			steps = append(steps, levelStep{h.earliestEnd, -h.units})
		}
		for _, r := range h.returns {
			steps = append(steps, levelStep{max(h.latestStart, r.earliest), -r.units})
		}
	}
	for _, c := range changes {
		if c.units > 0 {
			steps = append(steps, levelStep{c.earliest, -c.units})
		} else if c.latest < forever {
			steps = append(steps, levelStep{c.latest, -c.units})
		}
	}
	return accumulateSteps(steps)
}

// maxTakenLevels returns an upper bound on the taken units over time. It includes stock changes as minTakenLevels
// does.
func maxTakenLevels(holds []unitHold, changes []unitChange) []takenLevel {
	var steps []levelStep
	for _, h := range holds {
		steps = append(steps, levelStep{h.earliestStart, h.units})
		if h.latestEnd < forever {
			steps = append(steps, levelStep{h.latestEnd, -h.units})
		}
		for _, r := range h.returns {
			if r.latest < forever {
				steps = append(steps, levelStep{r.latest, -r.units})
			}
		}
	}
	for _, c := range changes {
		if c.units < 0 {
			steps = append(steps, levelStep{c.earliest, -c.units})
		} else if c.latest < forever {
			steps = append(steps, levelStep{c.latest, -c.units})
		}
	}
	return accumulateSteps(steps)
}

// peakLevel returns the highest level between two times.
func peakLevel(levels []takenLevel, from, to time.Duration) (units int) {
	at, _ := slices.BinarySearchFunc(levels, from, func(l takenLevel, t time.Duration) int { return cmp.Compare(l.at, t) })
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
			available, change := state.(int), input.(skuOperation)
			switch {
			case change.rejected && available < change.units:
				return []any{available}
			case change.rejected || available+change.units < 0 && !change.outcomeUnknown:
				return nil
			case available+change.units < 0:
				return []any{available}
			case change.outcomeUnknown:
				return []any{available, available + change.units}
			}
			return []any{available + change.units}
		},
	}
	return m.ToModel()
}

// skuOperation is an input of skuModel. It is either a change in the available units or a rejected request for
// units.
type skuOperation struct {
	units          int
	rejected       bool
	outcomeUnknown bool // The change may or may not have taken effect.
}

// skuOperations converts holds, stock changes and rejections to porcupine operations. ok is false if a hold may
// have expired, because such a hold may have ended at any later time, which makes the search too slow.
func skuOperations(holds []unitHold, changes []unitChange, rejections []stockRejection) (all []porcupine.Operation, ok bool) {
	add := func(from, to time.Duration, c skuOperation) {
		c.outcomeUnknown = to == forever
		all = append(all, porcupine.Operation{Input: c, Call: int64(from), Return: int64(to)})
	}
	for _, h := range holds {
		add(h.earliestStart, h.latestStart, skuOperation{units: -h.units})
		if h.mayHaveExpired {
			return nil, false
		}
		if h.earliestEnd < forever {
			add(h.earliestEnd, h.latestEnd, skuOperation{units: h.units})
		}
		changes = append(slices.Clip(changes), h.returns...)
	}
	for _, c := range changes {
		add(c.earliest, c.latest, skuOperation{units: c.units})
	}
	for _, r := range rejections {
		add(r.earliestStockReadAt, r.call.End, skuOperation{units: r.call.Units, rejected: true})
	}
	return all, true
}
