package checker

import (
	"strings"
	"testing"
)

// extendCall returns a call that extends reservation r1 of key a. If expires is 0, the response has no expiry time.
func extend(from, to, ttl, expires int, o Outcome) Call {
	c := until(act(Extend, "a", "r1", from, to, o), expires)
	c.TTL = at(ttl)
	return c
}

// readWithExpiry returns a read call whose response has the given expiry time.
func shown(from, to, expires int, o Outcome) Call {
	return until(act(Read, "a", "r1", from, to, o), expires)
}

// reserveAllUnits returns the call that starts each history in this file. It reserves all units until millisecond
// 20.
func held() Call { return until(reserve("a", 3, 1, 2, Held, "r1"), 20) }

// TestExtensions checks histories in which a reservation is extended.
func TestExtensions(t *testing.T) {
	judge(t, map[string]sample{
		"expires at the new time": {calls: []Call{
			held(), extend(10, 11, 30, 41, Held), shown(30, 31, 41, Held), shown(45, 46, 41, Expired), reserve("b", 3, 47, 48, Held, "r2"),
		}},
		"expires before the new time": {calls: []Call{
			held(), extend(10, 11, 30, 41, Held), shown(30, 31, 41, Expired),
		}, wrong: "key a"},
		"units are reserved again before the new time": {calls: []Call{
			held(), extend(10, 11, 30, 41, Held), reserve("b", 3, 30, 31, Held, "r2"), shown(45, 46, 41, Expired),
		}, wrong: "6 units of s are held"},
		"units are reserved again before a new time that only a read shows": {calls: []Call{
			held(), extend(10, 11, 30, 0, Unknown), reserve("b", 3, 30, 31, Held, "r2"), shown(45, 46, 41, Expired),
		}, wrong: "6 units of s are held"},
		"unknown extension had no effect": {calls: []Call{
			held(), extend(10, 11, 30, 0, Unknown), shown(22, 23, 20, Expired), reserve("b", 3, 25, 26, Held, "r2"),
		}},
		"unknown extension took effect": {calls: []Call{
			held(), extend(10, 11, 30, 0, Unknown), shown(30, 31, 42, Held), shown(45, 46, 42, Expired),
		}},
		"expires before the time that a read showed": {calls: []Call{
			held(), extend(10, 11, 30, 0, Unknown), shown(15, 16, 42, Held), shown(30, 31, 42, Expired),
		}, wrong: "key a"},
		"two reads show different expiry times": {calls: []Call{
			held(), extend(10, 11, 30, 0, Unknown), shown(15, 16, 42, Held), shown(17, 18, 43, Held),
		}, wrong: "key a"},
		"expired with an expiry time in the future": {calls: []Call{
			held(), extend(10, 11, 30, 0, Unknown), shown(25, 26, 42, Expired),
		}, wrong: "key a"},
		"unknown extension shortens the reservation": {calls: []Call{
			held(), extend(10, 11, 30, 0, Unknown), shown(12, 13, 15, Held),
		}, wrong: "key a"},
		"unknown extension changes a sold reservation": {calls: []Call{
			held(), act(Confirm, "a", "r1", 3, 4, Sold), extend(10, 11, 30, 0, Unknown), shown(30, 31, 42, Sold),
		}, wrong: "key a"},
		"extended without a request": {calls: []Call{
			held(), shown(30, 31, 42, Held),
		}, wrong: "key a"},
		"extension is lost": {calls: []Call{
			held(), extend(10, 11, 30, 41, Held), shown(12, 13, 20, Held),
		}, wrong: "key a"},
		"reserve replay shows the original expiry": {calls: []Call{
			held(), extend(10, 11, 30, 41, Held), until(reserve("a", 3, 12, 13, Held, "r1"), 20), shown(14, 15, 41, Held),
		}},
		"reserve replay shows the new expiry": {calls: []Call{
			held(), extend(10, 11, 30, 41, Held), until(reserve("a", 3, 12, 13, Held, "r1"), 41),
		}, wrong: "key a"},
		"extension shortens the reservation": {calls: []Call{
			held(), extend(10, 11, 5, 16, Held),
		}, wrong: "key a"},
		"short extension changes nothing": {calls: []Call{
			held(), extend(10, 11, 5, 20, Held), shown(12, 13, 20, Held),
		}},
		"extended by less than requested": {calls: []Call{
			held(), extend(10, 11, 30, 38, Held),
		}, wrong: "for less than was asked for"},
		"extended by more than requested": {calls: []Call{
			held(), extend(10, 11, 30, 43, Held),
		}, wrong: "key a"},
		"extension of an expired reservation": {calls: []Call{
			held(), shown(25, 26, 20, Expired), extend(27, 28, 30, 58, Held),
		}, wrong: "key a"},
		"extension of an overdue reservation that has not expired yet": {calls: []Call{
			held(), extend(27, 28, 30, 58, Held), reserve("b", 3, 29, 30, Short, ""),
		}},
		"extension of a sold reservation": {calls: []Call{
			held(), act(Confirm, "a", "r1", 3, 4, Sold), extend(10, 11, 30, 41, Held),
		}, wrong: "key a"},
		"extension of a sold reservation is rejected": {calls: []Call{
			held(), act(Confirm, "a", "r1", 3, 4, Sold), extend(10, 11, 30, 0, Sold),
		}},
		"extension of an open reservation is rejected as canceled": {calls: []Call{
			held(), extend(10, 11, 30, 0, Canceled), shown(12, 13, 20, Held),
		}, wrong: "key a"},
		"sold within the new time": {calls: []Call{
			held(), extend(10, 11, 30, 41, Held), act(Confirm, "a", "r1", 30, 31, Sold), reserve("b", 1, 32, 33, Short, ""),
		}, final: &Final{Taken: map[string]int{"s": 3}}},
		"sold within the new time after another key had the units": {calls: []Call{
			held(), extend(10, 11, 30, 41, Held), reserve("b", 3, 25, 26, Held, "r2"), act(Confirm, "a", "r1", 30, 31, Sold), act(Cancel, "b", "r2", 27, 28, Canceled),
		}, wrong: "6 units of s are held"},
		"final state is expired before the new time": {calls: []Call{
			held(), extend(10, 11, 100, 111, Held),
		}, final: &Final{At: at(50), Status: map[string]Outcome{"r1": Expired}, Taken: map[string]int{"s": 0}}, wrong: "key a"},
		"final state has released the units before the new time": {calls: []Call{
			held(), extend(10, 11, 100, 111, Held), act(Read, "a", "r1", 50, 51, Held),
		}, final: &Final{At: at(52), Taken: map[string]int{"s": 0}}, wrong: "in the end 0 units"},
	})
}

// TestConfirmOrCancelCannotLeaveReserved checks that the outcome Reserved is a violation for a confirm or a cancel,
// but not for a read.
func TestHoldsAreNoSuccess(t *testing.T) {
	judge(t, map[string]sample{
		"confirm": {calls: []Call{held(), act(Confirm, "a", "r1", 3, 4, Held)}, wrong: "key a"},
		"cancel":  {calls: []Call{held(), act(Cancel, "a", "r1", 3, 4, Held)}, wrong: "key a"},
		"read":    {calls: []Call{held(), act(Read, "a", "r1", 3, 4, Held)}},
	})
}

// TestLateClock checks that log time may be behind the recorder's clock by at most MaxClockBehind.
func TestLateClock(t *testing.T) {
	calls := []Call{held(), extend(10, 11, 30, 35, Held)}
	rules := usual
	rules.Late = 5 * ms
	if r := Check(calls, rules, nil); len(r.Violations) > 0 {
		t.Errorf("got the violations %v, want none", r.Violations)
	}
	rules.Late = 4 * ms
	if r := Check(calls, rules, nil); len(r.Violations) != 1 {
		t.Errorf("got the violations %v, want exactly one", r.Violations)
	}
}

// TestInvalidResponseIsViolation checks that an invalid response is a violation, and that its call may still have
// taken effect.
func TestOddAnswersAreNoticed(t *testing.T) {
	odd := act(Cancel, "a", "r1", 3, 4, Odd)
	odd.Note = `200 "{}"`
	judge(t, map[string]sample{
		"invalid outcome":   {calls: []Call{held(), odd}, wrong: `200 "{}"`},
		"empty outcome":     {calls: []Call{held(), act(Cancel, "a", "r1", 3, 4, "")}, wrong: `answered "", which is no answer`},
		"undefined outcome": {calls: []Call{held(), act(Cancel, "a", "r1", 3, 4, "perhaps")}, wrong: `answered "perhaps"`},
	})
	for _, o := range []Outcome{Canceled, Held} { // The cancellation may or may not have taken effect.
		r := Check([]Call{held(), odd, act(Read, "a", "r1", 5, 6, o)}, usual, nil)
		if len(r.Violations) != 1 || !strings.Contains(r.Violations[0].What, "no answer") || r.Open != 1 {
			t.Errorf("got the report %v with %v, want one invalid response and one unknown outcome", r, r.Violations)
		}
	}
}
