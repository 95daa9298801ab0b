package checker

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// This file defines the porcupine model of one reservation.

// forever is the end time of a call with an unknown outcome, which may take effect at any later time.
const forever = math.MaxInt64

// reservationState is the model's state for one idempotency key.
type reservation struct {
	status Outcome // NotExecuted means that the reservation does not exist.
	id     string  // It is empty until a response reveals the ID.
	units  int     // The units in the reservation, without returned units.
	// The expiry time in the original response, which replays repeat. It is 0 if unknown.
	first   time.Duration
	expires time.Duration // The earliest possible expiry time. It is 0 if unknown.
	// An extension may have set a later expiry time that no response has shown yet.
	vague   bool
	changed bool
	ops     []answered // The changes and returns that have taken effect.
	away    int        // The shipped units, including those that were returned later.
}

// storedResult is the result of a change or return, which a retry with the same key must get too.
type answered struct {
	op  string
	has int
}

func (r *reservation) equal(other *reservation) bool {
	return r.status == other.status && r.id == other.id && r.units == other.units &&
		r.first == other.first && r.expires == other.expires && r.vague == other.vague &&
		r.changed == other.changed && r.away == other.away && slices.Equal(r.ops, other.ops)
}

// keyModel returns a model of how the calls of one key change its reservation. A reservation may expire any time
// after its expiry time, but at most MaxClockAhead before it.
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

// afterExpiry returns the expired state if the reservation may have expired before the call ended. Otherwise, it
// returns nil.
func (r reservation) expired(c *Call, slack time.Duration) []reservation {
	if r.status != Held || r.expires == 0 || !c.open() && c.End+slack < r.expires {
		return nil
	}
	r.status = Expired
	return []reservation{r}
}

// afterCall returns the possible states after a call. It returns nil if the call cannot have had its recorded
// outcome in this state.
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
		r.away = r.units // A successful response proves that the shipment took effect.
	}
	for _, n := range r.done(c, rules) {
		if n.shows(c, rules.Slack) {
			may = append(may, n)
		}
	}
	// A read, a retry or a rejection leaves the state unchanged. Of these, only a read may report the outcome
	// Reserved.
	if (c.Kind == Read || c.Outcome != Held) && r.shows(c, rules.Slack) {
		may = append(may, r)
	}
	return may
}

// afterReserve returns the possible states after the response to a reserve request. A retry gets the original
// response whatever has happened since, with two exceptions. Its quantity may exclude returned units. After a cart
// change, it shows the current cart.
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

// afterRejectedShipOrReturn returns the unchanged state if it justifies the rejection of a shipment or return.
// Otherwise, it returns nil.
func (r reservation) notSold(c *Call, rules *Rules) []reservation {
	if c.Outcome == NotSold && r.status != Sold || (c.Outcome == Canceled || c.Outcome == Expired) && r.shows(c, rules.Slack) {
		return []reservation{r}
	}
	return nil
}

// afterReturn returns the possible states after a successful return. A retry gets the original response, and does
// not return the units again.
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

// matchID reports whether a call's reservation ID is consistent with this state. If the state has no ID yet, it
// adopts the call's ID.
func (r *reservation) named(c *Call) bool {
	if r.id == "" {
		r.id = c.ID
	}
	return r.id == c.ID || c.ID == ""
}

// matchResponse reports whether a call's response is consistent with this state. It may adopt the ID and the expiry
// time from the response.
func (r *reservation) shows(c *Call, slack time.Duration) bool {
	want, has := c.Outcome, (c.Has == 0 || c.Has == r.units) && (c.Away == 0 || c.Away == r.away)
	switch want {
	case Returned:
		want, has = Sold, r.units == 0
	case Short:
		want = Expired // A late confirmation found too few units.
	}
	return r.status == want && has && r.named(c) && r.ends(c, slack)
}

// matchExpiry reports whether a response's expiry time is consistent with this state. If the state's expiry time is
// not known exactly, it adopts the time from the response.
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

// applyCall returns the state after the call has taken effect. It returns nil if the call has no effect in this
// state.
func (r reservation) done(c *Call, rules *Rules) []reservation {
	switch {
	case c.Kind == Reserve && r.status == NotDone:
		r.status = Held
		r.id = c.ID
		r.units = c.Units
		r.first = c.Expires
		r.expires = c.Expires
	case c.Kind == Confirm && (r.status == Held || r.status == Expired && rules.Retake):
		r.status = Sold
	// Before format 5, an expired reservation stays expired.
	case c.Kind == Cancel && (r.status == Held || r.status == Expired):
		r.status = Canceled
	case c.Kind == Extend && r.status == Held && r.mayEnd(c, rules):
		r.vague = true // matchExpiry clears this when a response shows the new time.
	case c.Kind == Ship && r.status == Sold && r.away == 0 && r.units > 0:
		r.away = r.units
	case c.Kind == Return && r.status == Sold && c.Units <= r.units && !r.did(c):
		r.units -= c.Units
		r.ops = append(slices.Clip(r.ops), answered{c.Op, r.units})
	case c.Kind == Change && r.status == Held && r.units+c.Units > 0 && !r.did(c):
		r.units += c.Units
		r.changed = true
		r.ops = append(slices.Clip(r.ops), answered{c.Op, r.units})
	default:
		return nil
	}
	return []reservation{r}
}

// isValidExtension reports whether an extension may report the call's expiry time. The time must not be earlier
// than the previous expiry time. It must not be later than requested, unless the previous expiry time was later
// too.
func (r *reservation) mayEnd(c *Call, rules *Rules) bool {
	if c.Expires == 0 || r.expires == 0 {
		return true
	}
	return c.Expires == r.expires || c.Expires > r.expires && (r.vague || c.Expires <= c.End+c.TTL+rules.Slack)
}

func (r *reservation) did(c *Call) bool {
	return slices.ContainsFunc(r.ops, func(g answered) bool { return g.op == c.Op })
}

// toOperations converts calls to porcupine operations.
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

// groupByKey groups calls by idempotency key, and sorts each group by start time. It returns the keys in the order
// of their first calls.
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
