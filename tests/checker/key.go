package checker

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// A model of one reservation's answers, for porcupine.

// forever is the end of a call without an answer, which may take effect at any time.
const forever = math.MaxInt64

// reservation is the state of one key.
type reservation struct {
	status  Outcome       // NotDone: there is no reservation
	id      string        // empty if the answer to the call that made it was lost
	units   int           // its units; of a confirmed one without those returned
	first   time.Duration // expiry in the first answer, which repetitions get too; 0: unknown
	expires time.Duration // earliest expiry; 0: unknown
	vague   bool          // it may live longer, because the answer to an extension was lost
	changed bool          // its cart was changed
	ops     []answered    // changes and returns done
	away    int           // how many units were shipped, also if they came back
}

// answered is the answer for repetitions of a change or a return.
type answered struct {
	op  string
	has int
}

func (r *reservation) equal(other *reservation) bool {
	return r.status == other.status && r.id == other.id && r.units == other.units && r.first == other.first &&
		r.expires == other.expires && r.vague == other.vague && r.changed == other.changed && r.away == other.away && slices.Equal(r.ops, other.ops)
}

// keyModel models how the calls of one key change its reservation. A hold may live longer
// than promised, and shorter only by the rules' Slack.
func keyModel(rules *Rules) porcupine.Model {
	m := porcupine.NondeterministicModel{
		Init: func() []any { return []any{reservation{status: NotDone}} },
		Step: func(state, input, _ any) []any {
			r, c := state.(reservation), input.(Call)
			var next []any
			for _, r := range append(r.expired(&c, rules.Slack), r) {
				for _, n := range r.after(&c, rules) {
					next = append(next, n)
				}
			}
			return next
		},
		Equal: func(a, b any) bool {
			x, y := a.(reservation), b.(reservation)
			return x.equal(&y)
		},
		DescribeOperation: func(input, _ any) string {
			c := input.(Call)
			return fmt.Sprintf("%s %s%s at %s: %s %s", c.Kind, c.Key, c.details(), c.Server, c.Outcome, c.ID)
		},
		DescribeState: func(state any) string { return fmt.Sprintf("%+v", state) },
	}
	return m.ToModel()
}

// expired returns the states that a hold may have reached by itself before a call was
// answered.
func (r reservation) expired(c *Call, slack time.Duration) []reservation {
	if r.status != Held || r.expires == 0 || !c.open() && c.End+slack < r.expires {
		return nil
	}
	r.status = Expired
	return []reservation{r}
}

// after returns the possible states after a call with its outcome; none if the call can't
// have had that outcome.
func (r reservation) after(c *Call, rules *Rules) (may []reservation) {
	switch {
	case c.open():
		return append(r.done(c, rules), r)
	case c.Outcome == NotDone || c.Outcome == Refused:
		return []reservation{r}
	case c.Kind == Reserve:
		return r.afterReserve(c)
	case (c.Kind == Ship || c.Kind == Return) && c.Outcome != Sold && c.Outcome != Returned:
		return r.notSold(c, rules)
	case c.Kind == Return:
		return r.afterReturn(c, rules)
	case c.Kind == Change:
		return r.afterChange(c, rules.Slack)
	case c.Kind == Ship && r.status == Sold && r.away == 0 && r.units > 0:
		r.away = r.units // an answer is no repetition before it was done
	}
	for _, n := range r.done(c, rules) {
		if n.shows(c, rules.Slack) {
			may = append(may, n)
		}
	}
	// A call without effect is a read, a repetition or a refusal. Only a read may find a
	// hold and leave it unchanged.
	if (c.Kind == Read || c.Outcome != Held) && r.shows(c, rules.Slack) {
		may = append(may, r)
	}
	return may
}

// afterReserve handles the answer to a reservation. A repetition gets the first answer, whatever has happened since, but
// its units may be without those returned. After a change it shows the cart as it is now.
func (r reservation) afterReserve(c *Call) []reservation {
	now := c.Has == 0 || c.Has == r.units
	switch {
	case c.Outcome == Short && r.status == NotDone:
		return []reservation{r}
	case c.Outcome != Held:
		return nil
	case r.changed && r.named(c) && (now || r.status == Sold):
		return []reservation{r}
	case r.changed || c.Has != c.Units && !now:
		return nil
	case r.status == NotDone:
		return r.done(c, nil)
	case !r.named(c) || r.first != 0 && c.Expires != 0 && r.first != c.Expires:
		return nil
	}
	r.first = max(r.first, c.Expires)
	if r.expires == 0 {
		r.expires = c.Expires
	}
	return []reservation{r}
}

// notSold handles the refusal of a shipment or a return.
func (r reservation) notSold(c *Call, rules *Rules) []reservation {
	if c.Outcome == NotSold && r.status != Sold || (c.Outcome == Canceled || c.Outcome == Expired) && r.shows(c, rules.Slack) {
		return []reservation{r}
	}
	return nil
}

// afterReturn handles the answer to a return that was done. A repetition gets the first answer, and
// returns nothing.
func (r reservation) afterReturn(c *Call, rules *Rules) []reservation {
	for _, g := range r.ops {
		if g.op == c.Op {
			then := r
			then.units = g.has
			if !then.shows(c, rules.Slack) {
				return nil
			}
			return []reservation{r}
		}
	}
	var may []reservation
	for _, n := range r.done(c, rules) {
		if n.shows(c, rules.Slack) {
			may = append(may, n)
		}
	}
	return may
}

// named reports whether a call concerns this reservation. It may be the first one to name its
// ID.
func (r *reservation) named(c *Call) bool {
	if r.id == "" {
		r.id = c.ID
	}
	return r.id == c.ID || c.ID == ""
}

// shows reports whether an answer shows the current state of this reservation.
func (r *reservation) shows(c *Call, slack time.Duration) bool {
	want, has := c.Outcome, (c.Has == 0 || c.Has == r.units) && (c.Away == 0 || c.Away == r.away)
	switch want {
	case Returned:
		want, has = Sold, r.units == 0
	case Short:
		want = Expired // a late confirmation that found too few units
	}
	return r.status == want && has && r.named(c) && r.ends(c, slack)
}

// ends reports whether an answer shows the expiry of this hold. It may be the first one to
// name it.
func (r *reservation) ends(c *Call, slack time.Duration) bool {
	switch {
	case c.Expires == 0, c.Expires == r.expires && !r.vague:
		return true
	case r.expires == 0, r.vague && c.Expires >= r.expires:
		r.expires, r.vague = c.Expires, false
		return r.status != Expired || c.Expires <= c.End+slack
	}
	return false
}

// done returns the states after the call was done; none if it would change nothing.
func (r reservation) done(c *Call, rules *Rules) []reservation {
	switch {
	case c.Kind == Reserve && r.status == NotDone:
		r.status, r.id, r.units, r.first, r.expires = Held, c.ID, c.Units, c.Expires, c.Expires
	case c.Kind == Confirm && (r.status == Held || r.status == Expired && rules.Retake):
		r.status = Sold
	case c.Kind == Cancel && (r.status == Held || r.status == Expired): // until format 5 it stays expired
		r.status = Canceled
	case c.Kind == Extend && r.status == Held && r.mayEnd(c, rules):
		r.vague = true // until an answer shows the expiry, usually this one
	case c.Kind == Ship && r.status == Sold && r.away == 0 && r.units > 0:
		r.away = r.units
	case c.Kind == Return && r.status == Sold && c.Units <= r.units && !r.did(c):
		r.units -= c.Units
		r.ops = append(slices.Clip(r.ops), answered{c.Op, r.units})
	case c.Kind == Change && r.status == Held && r.units+c.Units > 0 && !r.did(c):
		r.units, r.changed = r.units+c.Units, true
		r.ops = append(slices.Clip(r.ops), answered{c.Op, r.units})
	default:
		return nil
	}
	return []reservation{r}
}

// mayEnd reports whether an extension may return this expiry: not earlier than before, and
// not later than requested, unless the old one was.
func (r *reservation) mayEnd(c *Call, rules *Rules) bool {
	if c.Expires == 0 || r.expires == 0 {
		return true
	}
	return c.Expires == r.expires || c.Expires > r.expires && (r.vague || c.Expires <= c.End+c.TTL+rules.Slack)
}

func (r *reservation) did(c *Call) bool {
	return slices.ContainsFunc(r.ops, func(g answered) bool { return g.op == c.Op })
}

// operations converts calls for porcupine.
func operations(calls []Call) []porcupine.Operation {
	all := make([]porcupine.Operation, len(calls))
	for i, c := range calls {
		all[i] = porcupine.Operation{ClientId: c.Client, Input: c, Call: int64(c.Begin), Return: int64(c.End)}
		if c.open() {
			all[i].Return = forever
		}
	}
	return all
}

// byKey groups calls by key. Keys are in the order of their first calls.
func byKey(calls []Call) (keys []string, of map[string][]Call) {
	of = make(map[string][]Call)
	for _, c := range calls {
		if _, known := of[c.Key]; !known {
			keys = append(keys, c.Key)
		}
		of[c.Key] = append(of[c.Key], c)
	}
	for _, all := range of {
		slices.SortStableFunc(all, func(a, b Call) int { return int(a.Begin - b.Begin) })
	}
	return keys, of
}
