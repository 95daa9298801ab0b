package checker

import (
	"strings"
	"testing"
)

// extendCall returns a call that extends reservation r1 of key a. If expires is 0, the response has no expiry time.
func extendCall(from, to, ttl, expires int, o Outcome) Call {
	c := withExpiry(actionCall(Extend, "a", "r1", from, to, o), expires)
	c.TTL = millis(ttl)
	return c
}

// readWithExpiry returns a read call whose response has the given expiry time.
func readWithExpiry(from, to, expires int, o Outcome) Call {
	return withExpiry(actionCall(Read, "a", "r1", from, to, o), expires)
}

// reserveAllUnits returns the call that starts each history in this file. It reserves all units until millisecond
// 20.
func reserveAllUnits() Call { return withExpiry(reserveCall("a", 3, 1, 2, Reserved, "r1"), 20) }

// TestExtensions checks histories in which a reservation is extended.
func TestExtensions(t *testing.T) {
	checkHistories(t, map[string]historyCase{
		"expires at the new time": {calls: []Call{
			reserveAllUnits(), extendCall(10, 11, 30, 41, Reserved), readWithExpiry(30, 31, 41, Reserved), readWithExpiry(45, 46, 41, Expired), reserveCall("b", 3, 47, 48, Reserved, "r2"),
		}},
		"expires before the new time": {calls: []Call{
			reserveAllUnits(), extendCall(10, 11, 30, 41, Reserved), readWithExpiry(30, 31, 41, Expired),
		}, wantViolation: "key a"},
		"units are reserved again before the new time": {calls: []Call{
			reserveAllUnits(), extendCall(10, 11, 30, 41, Reserved), reserveCall("b", 3, 30, 31, Reserved, "r2"), readWithExpiry(45, 46, 41, Expired),
		}, wantViolation: "6 units of s are reserved or sold"},
		"units are reserved again before a new time that only a read shows": {calls: []Call{
			reserveAllUnits(), extendCall(10, 11, 30, 0, Unknown), reserveCall("b", 3, 30, 31, Reserved, "r2"), readWithExpiry(45, 46, 41, Expired),
		}, wantViolation: "6 units of s are reserved or sold"},
		"unknown extension had no effect": {calls: []Call{
			reserveAllUnits(), extendCall(10, 11, 30, 0, Unknown), readWithExpiry(22, 23, 20, Expired), reserveCall("b", 3, 25, 26, Reserved, "r2"),
		}},
		"unknown extension took effect": {calls: []Call{
			reserveAllUnits(), extendCall(10, 11, 30, 0, Unknown), readWithExpiry(30, 31, 42, Reserved), readWithExpiry(45, 46, 42, Expired),
		}},
		"expires before the time that a read showed": {calls: []Call{
			reserveAllUnits(), extendCall(10, 11, 30, 0, Unknown), readWithExpiry(15, 16, 42, Reserved), readWithExpiry(30, 31, 42, Expired),
		}, wantViolation: "key a"},
		"two reads show different expiry times": {calls: []Call{
			reserveAllUnits(), extendCall(10, 11, 30, 0, Unknown), readWithExpiry(15, 16, 42, Reserved), readWithExpiry(17, 18, 43, Reserved),
		}, wantViolation: "key a"},
		"expired with an expiry time in the future": {calls: []Call{
			reserveAllUnits(), extendCall(10, 11, 30, 0, Unknown), readWithExpiry(25, 26, 42, Expired),
		}, wantViolation: "key a"},
		"unknown extension shortens the reservation": {calls: []Call{
			reserveAllUnits(), extendCall(10, 11, 30, 0, Unknown), readWithExpiry(12, 13, 15, Reserved),
		}, wantViolation: "key a"},
		"unknown extension changes a sold reservation": {calls: []Call{
			reserveAllUnits(), actionCall(Confirm, "a", "r1", 3, 4, Sold), extendCall(10, 11, 30, 0, Unknown), readWithExpiry(30, 31, 42, Sold),
		}, wantViolation: "key a"},
		"extended without a request": {calls: []Call{
			reserveAllUnits(), readWithExpiry(30, 31, 42, Reserved),
		}, wantViolation: "key a"},
		"extension is lost": {calls: []Call{
			reserveAllUnits(), extendCall(10, 11, 30, 41, Reserved), readWithExpiry(12, 13, 20, Reserved),
		}, wantViolation: "key a"},
		"reserve replay shows the original expiry": {calls: []Call{
			reserveAllUnits(), extendCall(10, 11, 30, 41, Reserved), withExpiry(reserveCall("a", 3, 12, 13, Reserved, "r1"), 20), readWithExpiry(14, 15, 41, Reserved),
		}},
		"reserve replay shows the new expiry": {calls: []Call{
			reserveAllUnits(), extendCall(10, 11, 30, 41, Reserved), withExpiry(reserveCall("a", 3, 12, 13, Reserved, "r1"), 41),
		}, wantViolation: "key a"},
		"extension shortens the reservation": {calls: []Call{
			reserveAllUnits(), extendCall(10, 11, 5, 16, Reserved),
		}, wantViolation: "key a"},
		"short extension changes nothing": {calls: []Call{
			reserveAllUnits(), extendCall(10, 11, 5, 20, Reserved), readWithExpiry(12, 13, 20, Reserved),
		}},
		"extended by less than requested": {calls: []Call{
			reserveAllUnits(), extendCall(10, 11, 30, 38, Reserved),
		}, wantViolation: "by less than requested"},
		"extended by more than requested": {calls: []Call{
			reserveAllUnits(), extendCall(10, 11, 30, 43, Reserved),
		}, wantViolation: "key a"},
		"extension of an expired reservation": {calls: []Call{
			reserveAllUnits(), readWithExpiry(25, 26, 20, Expired), extendCall(27, 28, 30, 58, Reserved),
		}, wantViolation: "key a"},
		"extension of an overdue reservation that has not expired yet": {calls: []Call{
			reserveAllUnits(), extendCall(27, 28, 30, 58, Reserved), reserveCall("b", 3, 29, 30, InsufficientStock, ""),
		}},
		"extension of a sold reservation": {calls: []Call{
			reserveAllUnits(), actionCall(Confirm, "a", "r1", 3, 4, Sold), extendCall(10, 11, 30, 41, Reserved),
		}, wantViolation: "key a"},
		"extension of a sold reservation is rejected": {calls: []Call{
			reserveAllUnits(), actionCall(Confirm, "a", "r1", 3, 4, Sold), extendCall(10, 11, 30, 0, Sold),
		}},
		"extension of an open reservation is rejected as canceled": {calls: []Call{
			reserveAllUnits(), extendCall(10, 11, 30, 0, Canceled), readWithExpiry(12, 13, 20, Reserved),
		}, wantViolation: "key a"},
		"sold within the new time": {calls: []Call{
			reserveAllUnits(), extendCall(10, 11, 30, 41, Reserved), actionCall(Confirm, "a", "r1", 30, 31, Sold), reserveCall("b", 1, 32, 33, InsufficientStock, ""),
		}, final: &FinalState{ReservedOrCommitted: map[string]int{"s": 3}}},
		"sold within the new time after another key had the units": {calls: []Call{
			reserveAllUnits(), extendCall(10, 11, 30, 41, Reserved), reserveCall("b", 3, 25, 26, Reserved, "r2"), actionCall(Confirm, "a", "r1", 30, 31, Sold), actionCall(Cancel, "b", "r2", 27, 28, Canceled),
		}, wantViolation: "6 units of s are reserved or sold"},
		"final state is expired before the new time": {calls: []Call{
			reserveAllUnits(), extendCall(10, 11, 100, 111, Reserved),
		}, final: &FinalState{At: millis(50), StatusByReservationID: map[string]Outcome{"r1": Expired}, ReservedOrCommitted: map[string]int{"s": 0}}, wantViolation: "key a"},
		"final state has released the units before the new time": {calls: []Call{
			reserveAllUnits(), extendCall(10, 11, 100, 111, Reserved), actionCall(Read, "a", "r1", 50, 51, Reserved),
		}, final: &FinalState{At: millis(52), ReservedOrCommitted: map[string]int{"s": 0}}, wantViolation: "in the end 0 units"},
	})
}

// TestConfirmOrCancelCannotLeaveReserved checks that the outcome Reserved is a violation for a confirm or a cancel,
// but not for a read.
func TestConfirmOrCancelCannotLeaveReserved(t *testing.T) {
	checkHistories(t, map[string]historyCase{
		"confirm": {calls: []Call{reserveAllUnits(), actionCall(Confirm, "a", "r1", 3, 4, Reserved)}, wantViolation: "key a"},
		"cancel":  {calls: []Call{reserveAllUnits(), actionCall(Cancel, "a", "r1", 3, 4, Reserved)}, wantViolation: "key a"},
		"read":    {calls: []Call{reserveAllUnits(), actionCall(Read, "a", "r1", 3, 4, Reserved)}},
	})
}

// TestLateClock checks that log time may be behind the recorder's clock by at most MaxClockBehind.
func TestLateClock(t *testing.T) {
	calls := []Call{reserveAllUnits(), extendCall(10, 11, 30, 35, Reserved)}
	rules := defaultRules
	rules.MaxClockBehind = 5 * ms
	if r := Check(calls, rules, nil); len(r.Violations) > 0 {
		t.Errorf("got the violations %v, want none", r.Violations)
	}
	rules.MaxClockBehind = 4 * ms
	if r := Check(calls, rules, nil); len(r.Violations) != 1 {
		t.Errorf("got the violations %v, want exactly one", r.Violations)
	}
}

// TestInvalidResponseIsViolation checks that an invalid response is a violation, and that its call may still have
// taken effect.
func TestInvalidResponseIsViolation(t *testing.T) {
	odd := actionCall(Cancel, "a", "r1", 3, 4, InvalidResponse)
	odd.Note = `200 "{}"`
	checkHistories(t, map[string]historyCase{
		"invalid outcome":   {calls: []Call{reserveAllUnits(), odd}, wantViolation: `200 "{}"`},
		"empty outcome":     {calls: []Call{reserveAllUnits(), actionCall(Cancel, "a", "r1", 3, 4, "")}, wantViolation: `invalid response with the outcome ""`},
		"undefined outcome": {calls: []Call{reserveAllUnits(), actionCall(Cancel, "a", "r1", 3, 4, "perhaps")}, wantViolation: `outcome "perhaps"`},
	})
	for _, o := range []Outcome{Canceled, Reserved} { // The cancellation may or may not have taken effect.
		r := Check([]Call{reserveAllUnits(), odd, actionCall(Read, "a", "r1", 5, 6, o)}, defaultRules, nil)
		if len(r.Violations) != 1 || !strings.Contains(r.Violations[0].Description, "invalid response") || r.UnknownOutcomes != 1 {
			t.Errorf("got the report %v with %v, want one invalid response and one unknown outcome", r, r.Violations)
		}
	}
}
