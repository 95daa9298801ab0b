package checker

import (
	"cmp"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// The effect of each key's calls on the units of a SKU.

// hold is a reservation's use of units. It certainly uses them from held until ending, and
// possibly from begun until over.
type hold struct {
	key          string
	sku          string
	units        int
	begun, held  time.Duration // held: forever if it is unknown whether it was made
	ending, over time.Duration // start of its end or its expiry, and when the end was certain; forever if it did not end
	byItself     bool          // it expired, so that it may have ended at any time since
	returns      []change      // of its units, after it was sold; then it has no other end
	shipped      change        // when all that were left of them were shipped
}

// change is a number of units added to a SKU, negative if removed. It may have happened
// from begun on, and certainly had by done; forever if that is unknown.
type change struct {
	units       int
	begun, done time.Duration
}

// refusal is a refusal for lack of units.
type refusal struct {
	call Call
	from time.Duration // start of the period in which it must be justified
}

// holdOf combines the calls of a key. An attempt that was repeated until it was answered
// took effect once, between the first attempt and the answer. end is the end of the
// history. made is false if the key certainly has no reservation.
func holdOf(key string, calls []Call, slack, end time.Duration) (h hold, made bool) {
	h = hold{key: key, held: forever, ending: forever, over: forever, begun: forever, shipped: change{begun: forever, done: forever}}
	sold, expires, last := time.Duration(forever), time.Duration(forever), time.Duration(0)
	refused := lastRefusal(calls)
	for _, c := range calls {
		switch {
		case c.Kind == Reserve:
			h.sku, h.units, h.begun = c.SKU, c.Units, min(h.begun, c.Begin)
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
		// An extension is refused once a hold has ended. So the hold lived until every
		// expiry in an answer, or was sold or canceled before: the last one counts.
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
		if sold >= expires { // its units may have been taken again
			h.held, h.byItself = sold, true
		}
	case expires <= end:
		h.ending, h.byItself = min(h.ending, expires), true
	}
	return h, made
}

// lastRefusal is when the last refused attempt began; -1 if there was none. A client that
// retries accepts the first refusal. Earlier attempts with unknown outcome had not made a
// reservation by then. One that arrived later may have, which only the end of the history
// shows.
func lastRefusal(calls []Call) time.Duration {
	last := time.Duration(-1)
	for _, c := range calls {
		if c.Kind == Reserve && c.Outcome == Short {
			last = max(last, c.Begin)
		}
	}
	return last
}

// step is a change of the number of units held.
type step struct {
	at     time.Duration
	change int
}

// level is the number of units held from a time on.
type level struct {
	at    time.Duration
	units int
}

// levels adds up steps. Units that come and go at the same time overlap.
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

// certain is how many units are certainly held over time, minus those added to the SKU by
// changes and plus those removed.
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

// possible is how many units are possibly held over time, corrected in the same way.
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

// most is the highest level between two times.
func most(levels []level, from, to time.Duration) (units int) {
	at, _ := slices.BinarySearchFunc(levels, from, func(l level, t time.Duration) int { return cmp.Compare(l.at, t) })
	if at > 0 {
		at-- // the level at the start
	}
	units = levels[at].units
	for ; at < len(levels) && levels[at].at <= to; at++ {
		units = max(units, levels[at].units)
	}
	return units
}

// skuModel models the units left of one SKU. A refusal leaves them unchanged, and requires
// them to be too few.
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

// skuChange is a change of the units left of a SKU, or its refusal.
type skuChange struct {
	units   int
	refused bool
	open    bool // it is unknown whether it was made
}

// skuOperations converts holds, stock changes and refusals to operations. ok is false if a
// hold expired: it may have ended at any time since, and the search would take too long.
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
