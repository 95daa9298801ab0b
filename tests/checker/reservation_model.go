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
type reservationState struct {
	status Outcome // NotExecuted means that the reservation does not exist.
	id     string  // It is empty until a response reveals the ID.
	units  int     // The units in the reservation, without returned units.
	// The expiry time in the original response, which replays repeat. It is 0 if unknown.
	originalExpiry time.Duration
	earliestExpiry time.Duration // The earliest possible expiry time. It is 0 if unknown.
	// An extension may have set a later expiry time that no response has shown yet.
	maybeExtended bool
	cartChanged   bool
	storedResults []storedResult // The changes and returns that have taken effect.
	shippedUnits  int            // The shipped units, including those that were returned later.
}

// storedResult is the result of a change or return, which a retry with the same key must get too.
type storedResult struct {
	operationKey string
	unitsAfter   int
}

func (r *reservationState) equal(other *reservationState) bool {
	return r.status == other.status && r.id == other.id && r.units == other.units &&
		r.originalExpiry == other.originalExpiry && r.earliestExpiry == other.earliestExpiry &&
		r.maybeExtended == other.maybeExtended && r.cartChanged == other.cartChanged &&
		r.shippedUnits == other.shippedUnits && slices.Equal(r.storedResults, other.storedResults)
}

// reservationModel returns a model of how the calls of one key change its reservation. A reservation may expire any
// time after its expiry time, but at most MaxClockAhead before it.
func reservationModel(rules *Rules) porcupine.Model {
	m := porcupine.NondeterministicModel{
		Init: func() []any { return []any{reservationState{status: NotExecuted}} },
		Step: func(state, input, _ any) []any {
			r, c := state.(reservationState), input.(Call)
			var next []any
			for _, r := range append(r.afterPossibleExpiry(&c, rules.MaxClockAhead), r) {
				for _, n := range r.afterCall(&c, rules) {
					next = append(next, n)
				}
			}
			return next
		},
		Equal: func(a, b any) bool {
			x, y := a.(reservationState), b.(reservationState)
			return x.equal(&y)
		},
		DescribeOperation: func(input, _ any) string {
			c := input.(Call)
			return fmt.Sprintf("%s %s%s at %s: %s %s", c.Kind, c.Key, c.formatOptionalFields(), c.Server, c.Outcome, c.ID)
		},
		DescribeState: func(state any) string { return fmt.Sprintf("%+v", state) },
	}
	return m.ToModel()
}

// afterPossibleExpiry returns the expired state if the reservation may have expired before the call ended. Otherwise,
// it returns nil.
func (r reservationState) afterPossibleExpiry(c *Call, maxClockAhead time.Duration) []reservationState {
	if r.status != Reserved || r.earliestExpiry == 0 || !c.hasUnknownOutcome() && c.End+maxClockAhead < r.earliestExpiry {
		return nil
	}
	r.status = Expired
	return []reservationState{r}
}

// afterCall returns the possible states after a call. It returns nil if the call cannot have had its recorded
// outcome in this state.
func (r reservationState) afterCall(c *Call, rules *Rules) (states []reservationState) {
	switch {
	case c.hasUnknownOutcome():
		return append(r.applyCall(c, rules), r)
	case c.Outcome == NotExecuted || c.Outcome == RejectedOther:
		return []reservationState{r}
	case c.Kind == Reserve:
		return r.afterReserve(c)
	case (c.Kind == Ship || c.Kind == Return) && c.Outcome != Sold && c.Outcome != FullyReturned:
		return r.afterRejectedShipOrReturn(c, rules)
	case c.Kind == Return:
		return r.afterReturn(c, rules)
	case c.Kind == Change:
		return r.afterChange(c, rules.MaxClockAhead)
	case c.Kind == Ship && r.status == Sold && r.shippedUnits == 0 && r.units > 0:
		r.shippedUnits = r.units // A successful response proves that the shipment took effect.
	}
	for _, n := range r.applyCall(c, rules) {
		if n.matchOrAdoptResponse(c, rules.MaxClockAhead) {
			states = append(states, n)
		}
	}
	// A read, a retry or a rejection leaves the state unchanged. Of these, only a read may report the outcome
	// Reserved.
	if (c.Kind == Read || c.Outcome != Reserved) && r.matchOrAdoptResponse(c, rules.MaxClockAhead) {
		states = append(states, r)
	}
	return states
}

// afterReserve returns the possible states after the response to a reserve request. A retry gets the original
// response whatever has happened since, with two exceptions. Its quantity may exclude returned units. After a cart
// change, it shows the current cart.
func (r reservationState) afterReserve(c *Call) []reservationState {
	matchesCurrentUnits := c.ReservationUnits == 0 || c.ReservationUnits == r.units
	switch {
	case c.Outcome == InsufficientStock && r.status == NotExecuted:
		return []reservationState{r}
	case c.Outcome != Reserved:
		return nil
	case r.cartChanged && r.matchOrAdoptID(c) && (matchesCurrentUnits || r.status == Sold):
		return []reservationState{r}
	case r.cartChanged || c.ReservationUnits != c.Units && !matchesCurrentUnits:
		return nil
	case r.status == NotExecuted:
		return r.applyCall(c, nil)
	case !r.matchOrAdoptID(c) || r.originalExpiry != 0 && c.Expires != 0 && r.originalExpiry != c.Expires:
		return nil
	}
	r.originalExpiry = max(r.originalExpiry, c.Expires)
	if r.earliestExpiry == 0 {
		r.earliestExpiry = c.Expires
	}
	return []reservationState{r}
}

// afterRejectedShipOrReturn returns the unchanged state if it justifies the rejection of a shipment or return.
// Otherwise, it returns nil.
func (r reservationState) afterRejectedShipOrReturn(c *Call, rules *Rules) []reservationState {
	reportsEnded := c.Outcome == Canceled || c.Outcome == Expired
	if (c.Outcome == NotConfirmed && r.status != Sold) || (reportsEnded && r.matchOrAdoptResponse(c, rules.MaxClockAhead)) {
		return []reservationState{r}
	}
	return nil
}

// afterReturn returns the possible states after a successful return. A retry gets the original response, and does
// not return the units again.
func (r reservationState) afterReturn(c *Call, rules *Rules) []reservationState {
	for _, stored := range r.storedResults {
		if stored.operationKey == c.OperationKey {
			original := r
			original.units = stored.unitsAfter
			if !original.matchOrAdoptResponse(c, rules.MaxClockAhead) {
				return nil
			}
			return []reservationState{r}
		}
	}
	var states []reservationState
	for _, n := range r.applyCall(c, rules) {
		if n.matchOrAdoptResponse(c, rules.MaxClockAhead) {
			states = append(states, n)
		}
	}
	return states
}

// matchOrAdoptID reports whether a call's reservation ID is consistent with this state. If the state has no ID yet, it
// adopts the call's ID.
func (r *reservationState) matchOrAdoptID(c *Call) bool {
	if r.id == "" {
		r.id = c.ID
	}
	return r.id == c.ID || c.ID == ""
}

// matchOrAdoptResponse reports whether a call's response is consistent with this state. It may adopt the ID and the
// expiry time from the response.
func (r *reservationState) matchOrAdoptResponse(c *Call, maxClockAhead time.Duration) bool {
	want, unitsMatch := c.Outcome, (c.ReservationUnits == 0 || c.ReservationUnits == r.units) && (c.ShippedUnits == 0 || c.ShippedUnits == r.shippedUnits)
	switch want {
	case FullyReturned:
		want, unitsMatch = Sold, r.units == 0
	case InsufficientStock:
		want = Expired // A late confirmation found too few units.
	}
	return r.status == want && unitsMatch && r.matchOrAdoptID(c) && r.matchOrAdoptExpiry(c, maxClockAhead)
}

// matchOrAdoptExpiry reports whether a response's expiry time is consistent with this state. If the state's expiry time
// is not known exactly, it adopts the time from the response.
func (r *reservationState) matchOrAdoptExpiry(c *Call, maxClockAhead time.Duration) bool {
	switch {
	case c.Expires == 0, c.Expires == r.earliestExpiry && !r.maybeExtended:
		return true
	case r.earliestExpiry == 0, r.maybeExtended && c.Expires >= r.earliestExpiry:
		r.earliestExpiry, r.maybeExtended = c.Expires, false
		return r.status != Expired || c.Expires <= c.End+maxClockAhead
	}
	return false
}

// applyCall returns the state after the call has taken effect. It returns nil if the call has no effect in this
// state.
func (r reservationState) applyCall(c *Call, rules *Rules) []reservationState {
	switch {
	case c.Kind == Reserve && r.status == NotExecuted:
		r.status = Reserved
		r.id = c.ID
		r.units = c.Units
		r.originalExpiry = c.Expires
		r.earliestExpiry = c.Expires
	case c.Kind == Confirm && (r.status == Reserved || r.status == Expired && rules.AllowLateConfirm):
		r.status = Sold
	// Before format 5, an expired reservation stays expired.
	case c.Kind == Cancel && (r.status == Reserved || r.status == Expired):
		r.status = Canceled
	case c.Kind == Extend && r.status == Reserved && r.isValidExtension(c, rules):
		r.maybeExtended = true // matchOrAdoptExpiry clears this when a response shows the new time.
	case c.Kind == Ship && r.status == Sold && r.shippedUnits == 0 && r.units > 0:
		r.shippedUnits = r.units
	case c.Kind == Return && r.status == Sold && c.Units <= r.units && !r.hasApplied(c):
		r.units -= c.Units
		r.storedResults = append(slices.Clip(r.storedResults), storedResult{c.OperationKey, r.units})
	case c.Kind == Change && r.status == Reserved && r.units+c.Units > 0 && !r.hasApplied(c):
		r.units += c.Units
		r.cartChanged = true
		r.storedResults = append(slices.Clip(r.storedResults), storedResult{c.OperationKey, r.units})
	default:
		return nil
	}
	return []reservationState{r}
}

// isValidExtension reports whether an extension may report the call's expiry time. The time must not be earlier
// than the previous expiry time. It must not be later than requested, unless the previous expiry time was later
// too.
func (r *reservationState) isValidExtension(c *Call, rules *Rules) bool {
	if c.Expires == 0 || r.earliestExpiry == 0 {
		return true
	}
	withinRequestedTTL := c.Expires <= c.End+c.TTL+rules.MaxClockAhead
	return c.Expires == r.earliestExpiry || (c.Expires > r.earliestExpiry && (r.maybeExtended || withinRequestedTTL))
}

func (r *reservationState) hasApplied(c *Call) bool {
	return slices.ContainsFunc(r.storedResults, func(stored storedResult) bool { return stored.operationKey == c.OperationKey })
}

// toOperations converts calls to porcupine operations.
func toOperations(calls []Call) []porcupine.Operation {
	all := make([]porcupine.Operation, len(calls))
	for i, c := range calls {
		all[i] = porcupine.Operation{ClientId: c.Client, Input: c, Call: int64(c.Begin), Return: int64(c.End)}
		if c.hasUnknownOutcome() {
			all[i].Return = forever
		}
	}
	return all
}

// groupByKey groups calls by idempotency key, and sorts each group by start time. It returns the keys in the order
// of their first calls.
func groupByKey(calls []Call) (keys []string, callsByKey map[string][]Call) {
	callsByKey = make(map[string][]Call)
	for _, c := range calls {
		if _, known := callsByKey[c.Key]; !known {
			keys = append(keys, c.Key)
		}
		callsByKey[c.Key] = append(callsByKey[c.Key], c)
	}
	for _, all := range callsByKey {
		slices.SortStableFunc(all, func(a, b Call) int { return int(a.Begin - b.Begin) })
	}
	return keys, callsByKey
}
