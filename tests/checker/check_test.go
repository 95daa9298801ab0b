package checker

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testseed"
)

const ms = time.Millisecond

var defaultRules = Rules{InitialStock: map[string]int{"s": 3}, MaxClockAhead: ms, MaxRejectionStaleness: 5 * ms, LinearizationTimeout: time.Minute}

// millis returns a duration of n milliseconds.
func millis(n int) time.Duration { return time.Duration(n) * ms }

// reserveCall returns a call that reserves units of the SKU s. Its start and end are in milliseconds.
func reserveCall(key string, units int, from, to int, o Outcome, id string) Call {
	return Call{Kind: Reserve, Key: key, SKU: "s", Units: units, Span: Span{millis(from), millis(to)}, Outcome: o, ID: id}
}

func actionCall(kind Kind, key, id string, from, to int, o Outcome) Call {
	return Call{Kind: kind, Key: key, ID: id, SKU: "s", Span: Span{millis(from), millis(to)}, Outcome: o}
}

// withExpiry returns the call with an expiry time, in milliseconds, in its response.
func withExpiry(c Call, expires int) Call {
	c.Expires = millis(expires)
	return c
}

// historyCase is an operation history and a part of the violation that it should cause. If wantViolation is empty,
// the history is correct.
type historyCase struct {
	calls         []Call
	final         *FinalState
	wantViolation string
}

// checkHistories checks each history in a subtest.
func checkHistories(t *testing.T, samples map[string]historyCase) {
	t.Helper()
	for name, c := range samples {
		t.Run(name, func(t *testing.T) {
			r := Check(c.calls, defaultRules, c.final)
			isExpected := func(v Violation) bool { return strings.Contains(v.String(), c.wantViolation) }
			if c.wantViolation == "" && len(r.Violations) > 0 {
				t.Errorf("got the violations %v, want none", r.Violations)
			}
			if c.wantViolation != "" && !slices.ContainsFunc(r.Violations, isExpected) {
				t.Errorf("got the violations %v, want one that contains %q", r.Violations, c.wantViolation)
			}
		})
	}
}

func TestHistories(t *testing.T) {
	checkHistories(t, map[string]historyCase{
		"sale": {calls: []Call{
			reserveCall("a", 2, 1, 2, Reserved, "r1"), actionCall(Confirm, "a", "r1", 3, 4, Sold), reserveCall("b", 2, 10, 11, InsufficientStock, ""),
		}, final: &FinalState{StatusByReservationID: map[string]Outcome{"r1": Sold}, ReservedOrCommitted: map[string]int{"s": 2}}},
		"retry": {calls: []Call{
			reserveCall("a", 2, 1, 2, Unknown, ""), reserveCall("a", 2, 3, 4, Reserved, "r1"), reserveCall("a", 2, 5, 6, Reserved, "r1"),
		}},
		"retry gets another reservation": {calls: []Call{
			reserveCall("a", 1, 1, 2, Reserved, "r1"), reserveCall("a", 1, 5, 6, Reserved, "r2"),
		}, wantViolation: "key a"},
		"retry is rejected": {calls: []Call{
			reserveCall("a", 3, 1, 2, Reserved, "r1"), reserveCall("a", 3, 5, 6, InsufficientStock, ""),
		}, wantViolation: "key a"},
		"two keys with one reservation": {calls: []Call{
			reserveCall("a", 1, 1, 2, Reserved, "r1"), reserveCall("b", 1, 5, 6, Reserved, "r1"),
		}, wantViolation: "two keys"},
		"attempt with an unknown outcome takes effect late": {calls: []Call{
			reserveCall("a", 3, 1, 2, Unknown, ""), reserveCall("b", 3, 3, 4, Reserved, "r2"), actionCall(Cancel, "b", "r2", 5, 6, Canceled),
			reserveCall("a", 3, 10, 11, Reserved, "r1"),
		}},
		"oversold": {calls: []Call{
			reserveCall("a", 2, 1, 2, Reserved, "r1"), reserveCall("b", 2, 3, 4, Reserved, "r2"),
		}, wantViolation: "4 units of s are reserved or sold"},
		"units are reserved during a concurrent cancel": {calls: []Call{
			reserveCall("a", 3, 1, 2, Reserved, "r1"), actionCall(Cancel, "a", "r1", 3, 9, Canceled), reserveCall("b", 3, 4, 5, Reserved, "r2"),
		}},
		"rejection although enough units are available": {calls: []Call{
			reserveCall("a", 1, 1, 2, Reserved, "r1"), reserveCall("b", 2, 10, 11, InsufficientStock, ""),
		}, wantViolation: "2 units of s were rejected"},
		"unknown outcome justifies a rejection": {calls: []Call{
			reserveCall("a", 2, 1, 2, Unknown, ""), reserveCall("b", 2, 10, 11, InsufficientStock, ""),
		}},
		"rejection soon after units were released": {calls: []Call{
			reserveCall("a", 3, 1, 2, Reserved, "r1"), actionCall(Cancel, "a", "r1", 3, 4, Canceled), reserveCall("b", 2, 8, 10, InsufficientStock, ""),
		}},
		"rejection long after units were released": {calls: []Call{
			reserveCall("a", 3, 1, 2, Reserved, "r1"), actionCall(Cancel, "a", "r1", 3, 4, Canceled), reserveCall("b", 2, 10, 12, InsufficientStock, ""),
		}, wantViolation: "2 units of s were rejected"},
		"oversold by an attempt with an unknown outcome": {calls: []Call{
			reserveCall("a", 3, 20, 21, Reserved, "r1"), reserveCall("b", 3, 30, 90, InsufficientStock, ""), actionCall(Cancel, "a", "r1", 22, 24, Canceled),
			reserveCall("c", 3, 40, 80, Unknown, ""), reserveCall("d", 3, 60, 61, Reserved, "r2"), reserveCall("c", 3, 62, 63, Reserved, "r3"),
		}, wantViolation: "6 units"},
		"confirmed and then expired": {calls: []Call{
			withExpiry(reserveCall("a", 1, 1, 2, Reserved, "r1"), 10), actionCall(Confirm, "a", "r1", 3, 4, Sold), actionCall(Read, "a", "r1", 20, 21, Expired),
		}, wantViolation: "key a"},
		"expired in time": {calls: []Call{
			withExpiry(reserveCall("a", 3, 1, 2, Reserved, "r1"), 10), actionCall(Confirm, "a", "r1", 13, 14, Expired), reserveCall("b", 3, 15, 16, Reserved, "r2"),
		}},
		"expired and then canceled": {calls: []Call{
			withExpiry(reserveCall("a", 3, 1, 2, Reserved, "r1"), 10), actionCall(Extend, "a", "r1", 13, 14, Expired), actionCall(Cancel, "a", "r1", 15, 16, Canceled),
			actionCall(Read, "a", "r1", 17, 18, Canceled),
		}},
		"canceled and then expired": {calls: []Call{
			withExpiry(reserveCall("a", 3, 1, 2, Reserved, "r1"), 10), actionCall(Cancel, "a", "r1", 15, 16, Canceled), actionCall(Read, "a", "r1", 17, 18, Expired),
		}, wantViolation: "key a"},
		"expired early": {calls: []Call{
			withExpiry(reserveCall("a", 1, 1, 2, Reserved, "r1"), 10), actionCall(Confirm, "a", "r1", 3, 4, Expired),
		}, wantViolation: "key a"},
		"units are reserved again before the expiry": {calls: []Call{
			withExpiry(reserveCall("a", 3, 1, 2, Reserved, "r1"), 10), reserveCall("b", 3, 4, 5, Reserved, "r2"), actionCall(Read, "a", "r1", 12, 13, Expired),
		}, wantViolation: "6 units of s are reserved or sold"},
		"confirmed after the expiry": {calls: []Call{
			withExpiry(reserveCall("a", 1, 1, 2, Reserved, "r1"), 10), actionCall(Read, "a", "r1", 12, 13, Expired), actionCall(Confirm, "a", "r1", 15, 16, Sold),
		}, wantViolation: "key a"},
		"canceled and confirmed concurrently": {calls: []Call{
			reserveCall("a", 1, 1, 2, Reserved, "r1"), actionCall(Cancel, "a", "r1", 3, 6, Canceled), actionCall(Confirm, "a", "r1", 3, 6, Sold),
		}, wantViolation: "key a"},
		"cancel with an unknown outcome takes effect late": {calls: []Call{
			reserveCall("a", 1, 1, 2, Reserved, "r1"), actionCall(Cancel, "a", "r1", 3, 4, Unknown), actionCall(Read, "a", "r1", 5, 6, Reserved), actionCall(Read, "a", "r1", 7, 8, Canceled),
		}},
		"cancel is undone": {calls: []Call{
			reserveCall("a", 1, 1, 2, Reserved, "r1"), actionCall(Cancel, "a", "r1", 3, 4, Canceled), actionCall(Read, "a", "r1", 5, 6, Reserved),
		}, wantViolation: "key a"},
		"read of a reservation that was never created": {calls: []Call{actionCall(Read, "a", "r1", 5, 6, Reserved)}, wantViolation: "key a"},
		"reservation disappears": {calls: []Call{
			reserveCall("a", 1, 1, 2, Reserved, "r1"), actionCall(Read, "a", "r1", 5, 6, NotFound),
		}, wantViolation: "key a"},
		"expired by the final state": {calls: []Call{
			withExpiry(reserveCall("a", 1, 1, 2, Reserved, "r1"), 10),
		}, final: &FinalState{At: 20 * ms, StatusByReservationID: map[string]Outcome{"r1": Expired}, ReservedOrCommitted: map[string]int{"s": 0}}},
		"expired too early in the final state": {calls: []Call{
			withExpiry(reserveCall("a", 1, 1, 2, Reserved, "r1"), 30),
		}, final: &FinalState{At: 20 * ms, StatusByReservationID: map[string]Outcome{"r1": Expired}, ReservedOrCommitted: map[string]int{"s": 0}}, wantViolation: "key a"},
		"final state has another status": {calls: []Call{
			reserveCall("a", 1, 1, 2, Reserved, "r1"), actionCall(Confirm, "a", "r1", 3, 4, Sold),
		}, final: &FinalState{StatusByReservationID: map[string]Outcome{"r1": Reserved}, ReservedOrCommitted: map[string]int{"s": 1}}, wantViolation: "key a"},
		"final state has lost a unit": {calls: []Call{
			reserveCall("a", 1, 1, 2, Reserved, "r1"),
		}, final: &FinalState{ReservedOrCommitted: map[string]int{"s": 0}}, wantViolation: "in the end 0 units"},
		"final state has an extra unit": {calls: []Call{
			reserveCall("a", 1, 1, 2, Reserved, "r1"), reserveCall("b", 1, 1, 2, NotExecuted, ""),
		}, final: &FinalState{ReservedOrCommitted: map[string]int{"s": 2}}, wantViolation: "in the end 2 units"},
		"final state includes an unknown outcome": {calls: []Call{
			reserveCall("a", 1, 1, 2, Unknown, ""),
		}, final: &FinalState{ReservedOrCommitted: map[string]int{"s": 1}}},
		"attempt takes effect after its retry was rejected": {calls: []Call{
			reserveCall("a", 1, 1, 2, Unknown, ""), reserveCall("b", 3, 1, 2, Reserved, "r1"), reserveCall("a", 1, 3, 4, InsufficientStock, ""), actionCall(Cancel, "b", "r1", 5, 6, Canceled),
		}, final: &FinalState{ReservedOrCommitted: map[string]int{"s": 1}}},
		"rejected attempt takes a unit": {calls: []Call{
			reserveCall("b", 3, 1, 2, Reserved, "r1"), reserveCall("a", 1, 3, 4, InsufficientStock, ""), actionCall(Cancel, "b", "r1", 5, 6, Canceled),
		}, final: &FinalState{ReservedOrCommitted: map[string]int{"s": 1}}, wantViolation: "in the end 1 units"},
		"attempt after a rejection takes effect": {calls: []Call{
			reserveCall("b", 3, 1, 2, Reserved, "r1"), reserveCall("a", 1, 3, 4, InsufficientStock, ""), actionCall(Cancel, "b", "r1", 5, 6, Canceled), reserveCall("a", 1, 7, 8, Unknown, ""),
		}, final: &FinalState{ReservedOrCommitted: map[string]int{"s": 1}}},
	})
}

func TestLateConfirmationTakesAgain(t *testing.T) {
	rules := defaultRules
	rules.AllowLateConfirm = true
	calls := []Call{
		withExpiry(reserveCall("a", 3, 1, 2, Reserved, "r1"), 10), actionCall(Read, "a", "r1", 12, 13, Expired),
		withExpiry(reserveCall("b", 3, 14, 15, Reserved, "r2"), 20), actionCall(Confirm, "a", "r1", 16, 17, InsufficientStock),
		actionCall(Read, "b", "r2", 24, 25, Expired), actionCall(Confirm, "a", "r1", 27, 28, Sold),
	}
	if r := Check(calls, rules, nil); len(r.Violations) > 0 {
		t.Errorf("got the violations %v, want none", r.Violations)
	}
}

// modelServer is a correct inventory service for one SKU. Its reservations last for hours, so none expires in a
// test.
type modelServer struct {
	mu              sync.Mutex
	began           time.Time
	available       int
	ids             map[string]string
	storedResponses map[string]Response // The stored response to each request, by its kind and keys.
	reservations    map[string]Response // The current state of each reservation, by ID.
	changedCarts    map[string]bool     // The IDs of the reservations whose carts were changed.
	onHand          int
}

func newModelServer(stock int) *modelServer {
	return &modelServer{began: time.Now(), available: stock, onHand: stock, ids: map[string]string{}, storedResponses: map[string]Response{}, reservations: map[string]Response{}, changedCarts: map[string]bool{}}
}

// apply executes a call and returns its response. Each idempotency key takes effect only once.
func (s *modelServer) apply(c Call) Response {
	s.mu.Lock()
	defer s.mu.Unlock()
	name := string(c.Kind) + c.Key + c.OperationKey
	if a, known := s.storedResponses[name]; known && (c.Kind == Reserve || c.Kind == Change || c.Kind == Return || c.changesStock()) {
		if now := s.reservations[a.ID]; c.Kind == Reserve && s.changedCarts[a.ID] {
			a.ReservationUnits, a.Expires = now.ReservationUnits, now.Expires
		}
		return a
	}
	a := s.reservations[c.ID]
	switch {
	case (c.Kind == Reserve || c.Kind == Adjust) && s.available < max(c.Units, -c.Units):
		return Response{Outcome: map[Kind]Outcome{Reserve: InsufficientStock, Adjust: RejectedOther}[c.Kind]}
	case c.changesStock():
		s.available += c.Units
		s.onHand += c.Units
		a = Response{Outcome: StockChanged}
	case c.Kind == Reserve:
		a = Response{Outcome: Reserved, ID: "r-" + c.Key, ReservationUnits: c.Units, Expires: s.began.Add(time.Hour)}
		s.available -= c.Units
	case c.Kind == Change && a.Outcome == Reserved && s.available < c.Units:
		a = Response{Outcome: InsufficientStock}
	case c.Kind == Change && a.Outcome == Reserved:
		a.ReservationUnits += c.Units
		s.available -= c.Units
		s.changedCarts[a.ID] = true
	case c.Kind == Extend && a.Outcome == Reserved:
		a.Expires = time.Now().Add(c.TTL)
	case c.Kind == Confirm && a.Outcome == Reserved:
		a.Outcome = Sold
	case c.Kind == Cancel && a.Outcome == Reserved:
		a.Outcome = Canceled
		s.available += a.ReservationUnits
	case (c.Kind == Ship || c.Kind == Return) && a.Outcome != Sold && a.Outcome != FullyReturned:
		return Response{Outcome: NotConfirmed}
	case c.Kind == Ship && a.ShippedUnits == 0:
		a.ShippedUnits = a.ReservationUnits
	case c.Kind == Return && a.ReservationUnits < c.Units:
		return Response{Outcome: RejectedOther}
	case c.Kind == Return:
		s.available += c.Units
		a.ReservationUnits -= c.Units
		if a.ReservationUnits == 0 {
			a.Outcome = FullyReturned
		}
	}
	s.storedResponses[name] = a
	if a.ID != "" {
		s.reservations[a.ID] = a
	}
	return a
}

// buyer is a client of a modelServer that records its calls.
type buyer struct {
	*modelServer
	recorder *Recorder
	rand     *rand.Rand
	number   int
}

// sendOnce sends and records a call. It loses one in five responses.
func (b *buyer) sendOnce(c Call) Response {
	c.Client, c.SKU = b.number, "s"
	p := b.recorder.Begin(c)
	a := b.apply(c)
	if b.rand.IntN(5) == 0 {
		a = Response{Outcome: Unknown}
	}
	p.End(a)
	return a
}

// sendUntilResponse retries a call until a response arrives.
func (b *buyer) sendUntilResponse(c Call) (a Response) {
	for a.Outcome = Unknown; a.Outcome == Unknown; {
		a = b.sendOnce(c)
	}
	return a
}

// runRandomOrder creates a reservation and performs random operations on it. Sometimes it changes the stock
// instead.
func (b *buyer) runRandomOrder(key string) {
	if n := b.rand.IntN(20); n < 3 {
		b.sendUntilResponse(Call{Kind: []Kind{Restock, Adjust, Count}[n], Key: key, Units: []int{1, -1, 1}[n]})
		return
	}
	mayExist := Call{Kind: Reserve, Key: key, Units: 1 + b.rand.IntN(3)}
	a := b.sendUntilResponse(mayExist)
	if a.Outcome != Reserved {
		return
	}
	steps := [][]Kind{{Confirm, Cancel}, {Cancel}, {Extend, Read, Confirm}, {Confirm, Return, Return, Read}, {Extend, Cancel},
		{Change, Reserve, Cancel}, {Change, Extend, Change, Confirm, Return}, {Confirm, Ship, Return, Ship, Read}, {Confirm, Return, Ship}}
	for i, kind := range steps[b.rand.IntN(len(steps))] {
		c := Call{Kind: kind, Key: key, ID: a.ID}
		switch kind {
		case Extend:
			c.TTL = time.Duration(1+b.rand.IntN(5)) * time.Hour
		case Reserve:
			c = mayExist
		case Ship:
			b.sendUntilResponse(c)
			continue
		case Change, Return:
			c.OperationKey, c.Units = fmt.Sprintf("%s-%d", key, i), 1
			if kind == Change && a.ReservationUnits > 2 && b.rand.IntN(2) == 0 {
				c.Units = -1
			}
			b.sendUntilResponse(c)
			continue
		}
		b.sendOnce(c)
	}
}

// simulateSale runs concurrent buyers against a modelServer, and returns their calls and the final state.
func simulateSale(seed uint64, clients, orders, stock int) ([]Call, *FinalState) {
	s := newModelServer(stock)
	recorder := NewRecorder()
	var all sync.WaitGroup
	for client := range clients {
		all.Go(func() {
			b := &buyer{modelServer: s, recorder: recorder, rand: rand.New(rand.NewPCG(seed, uint64(client))), number: client}
			for n := range orders {
				b.runRandomOrder(fmt.Sprintf("%d-%d", client, n))
			}
		})
	}
	all.Wait()
	final := &FinalState{
		At: recorder.SinceStart(time.Now()), StatusByReservationID: map[string]Outcome{}, ReservationUnits: map[string]int{},
		ReservedOrCommitted: map[string]int{"s": s.onHand - s.available}, OnHand: map[string]int{"s": s.onHand},
	}
	for id, a := range s.reservations {
		final.StatusByReservationID[id], final.ReservationUnits[id] = a.Outcome, a.ReservationUnits
		if a.ShippedUnits > 0 {
			final.ReservedOrCommitted["s"] -= a.ReservationUnits
			final.OnHand["s"] -= a.ReservationUnits
		}
	}
	return recorder.Calls(), final
}

func TestCorrectServerHasNoViolations(t *testing.T) {
	done := map[Kind]int{}
	for seed := range uint64(20) {
		calls, final := simulateSale(seed, 4, 40, 20)
		r := Check(calls, Rules{InitialStock: map[string]int{"s": 20}, MaxClockAhead: ms, LinearizationTimeout: time.Minute}, final)
		if len(r.Violations) > 0 {
			t.Fatalf("seed %d: got the report %v, want no violations; the first is\n%v", seed, r, r.Violations[:1])
		}
		if len(r.LinearizedSKUs) == 0 {
			t.Errorf("seed %d: got the report %v, want a linearized SKU", seed, r)
		}
		for kind, n := range r.Succeeded {
			done[kind] += n
		}
	}
	for _, kind := range allKinds {
		if done[kind] < 20 {
			t.Errorf("got %d successful %s calls, want at least 20", done[kind], kind)
		}
	}
}

// TestNonLinearizableSKUIsDetected checks a history whose totals are possible at every time, but which has no
// linearization. The rejection of x implies that b was reserved earlier, so a, b and d together have more than the
// two units in stock.
func TestNonLinearizableSKUIsDetected(t *testing.T) {
	calls := []Call{
		reserveCall("a", 1, 0, 4, Reserved, "r1"),
		reserveCall("b", 1, 5, 30, Reserved, "r2"),
		reserveCall("x", 1, 11, 12, InsufficientStock, ""),
		reserveCall("d", 1, 13, 14, Reserved, "r3"),
		actionCall(Cancel, "a", "r1", 20, 25, Canceled),
	}
	rules := Rules{InitialStock: map[string]int{"s": 2}}
	if r := Check(calls, rules, nil); len(r.Violations) > 0 {
		t.Fatalf("checking only the totals found %v, want no violations", r.Violations)
	}
	rules.LinearizationTimeout = time.Minute
	r := Check(calls, rules, nil)
	if len(r.Violations) != 1 || !strings.Contains(r.Violations[0].Description, "rejections of s are not linearizable") {
		t.Errorf("got the report %v with %v, want one violation because there is no linearization", r, r.Violations)
	}
	rules.InitialStock["s"] = 3 // With one more unit, x should not have been rejected.
	if r := Check(calls, rules, nil); len(r.Violations) == 0 {
		t.Errorf("got the report %v, want a violation", r)
	}
}

// TestCorruptedHistoriesAreDetected checks that changing one call of a correct history causes a violation.
func TestCorruptedHistoriesAreDetected(t *testing.T) {
	suite.Require(t, suite.Slow)
	const plenty = 150
	changes := map[string]func(c *Call) bool{
		"different ID": func(c *Call) bool {
			c.ID += "x"
			return c.Kind != Reserve && c.ID != "x" && c.Outcome != Unknown && c.Outcome != RejectedOther
		},
		"confirm finds it expired": func(c *Call) bool { c.Outcome = Expired; return c.Kind == Confirm && c.Outcome != Unknown },
		"sold instead of canceled": func(c *Call) bool { was := c.Outcome; c.Outcome = Sold; return c.Kind == Cancel && was == Canceled },
		"more than the stock":      func(c *Call) bool { c.Units += plenty; return c.Kind == Reserve && c.Outcome == Reserved },
		"extended by half":         func(c *Call) bool { c.Expires -= c.TTL / 2; return c.Kind == Extend && c.Outcome == Reserved },
		"one unit missing":         func(c *Call) bool { c.ReservationUnits--; return c.ReservationUnits > 0 },
		"larger change":            func(c *Call) bool { c.Units++; return c.Kind == Change && c.Outcome == Reserved && c.Units != 0 },
		"larger return": func(c *Call) bool {
			c.Units++
			return c.Kind == Return && (c.Outcome == Sold || c.Outcome == FullyReturned)
		},
		"empty outcome":  func(c *Call) bool { c.Outcome = ""; return true },
		"larger restock": func(c *Call) bool { c.Units += 3; return c.Kind == Restock && c.Outcome == StockChanged },
		"larger removal": func(c *Call) bool { c.Units -= 3; return c.Kind == Adjust && c.Outcome == StockChanged },
	}
	for name, change := range changes {
		t.Run(name, func(t *testing.T) {
			calls, final := simulateSale(1, 4, 40, plenty)
			changed := 0
			for i := range calls {
				mine := slices.Clone(calls)
				if !change(&mine[i]) || mine[i] == calls[i] {
					continue
				}
				changed++
				setUnitsOfAllAttempts(mine, mine[i])
				if r := Check(mine, Rules{InitialStock: map[string]int{"s": plenty}, MaxClockAhead: ms}, final); len(r.Violations) == 0 {
					t.Fatalf("the corrupted call %+v caused no violation, want one", mine[i])
				}
				if changed == 20 {
					break
				}
			}
			if changed == 0 {
				t.Error("the corruption applied to no call, want at least one")
			}
		})
	}
}

// setUnitsOfAllAttempts copies the units of one attempt to all other attempts of the same request.
func setUnitsOfAllAttempts(calls []Call, attempt Call) {
	for i := range calls {
		if c := &calls[i]; c.Kind == attempt.Kind && c.Key == attempt.Key && c.OperationKey == attempt.OperationKey {
			c.Units = attempt.Units
		}
	}
}

func TestHistoryFileRoundTrip(t *testing.T) {
	testseed.Check(t, func(t *rapid.T) {
		calls := rapid.SliceOf(rapid.Custom(func(t *rapid.T) Call {
			return Call{
				Client: rapid.Int().Draw(t, "client"), Key: rapid.String().Draw(t, "key"), Kind: Reserve,
				Units: rapid.Int().Draw(t, "units"), Span: Span{Begin: time.Duration(rapid.Int64().Draw(t, "begin"))},
				Outcome: rapid.SampledFrom([]Outcome{Reserved, Unknown}).Draw(t, "outcome"),
			}
		})).Draw(t, "calls")
		var b bytes.Buffer
		if err := Write(&b, calls); err != nil {
			t.Fatal(err)
		}
		again, err := Parse(&b)
		if err != nil || !slices.Equal(again, calls) {
			t.Fatalf("Parse returned %v, %v, want %v", again, err, calls)
		}
	})
	for _, bad := range []string{"{", "[]", `{"units":"x"}`, strings.Repeat("x", 2*maxLineBytes)} {
		if _, err := Parse(strings.NewReader(bad)); err == nil {
			t.Errorf("Parse accepted %.20s…, want an error", bad)
		}
	}
}

func TestFindStalls(t *testing.T) {
	calls := []Call{
		reserveCall("a", 1, 0, 10, Reserved, "r1"), reserveCall("b", 1, 20, 30, NotExecuted, ""), reserveCall("b", 1, 20, 31, Unknown, ""), reserveCall("b", 1, 20, 31, InvalidResponse, ""),
		reserveCall("b", 1, 40, 100, InsufficientStock, ""),
	}
	stuck := FindStalls(calls, []time.Duration{0, 11 * ms, 90 * ms, 101 * ms}, 20*ms)
	if !slices.Equal(stuck, []time.Duration{11 * ms, 101 * ms}) {
		t.Errorf("got stalls after %v, want 11ms and 101ms", stuck)
	}
}

func TestWriteVisualization(t *testing.T) {
	var b bytes.Buffer
	if err := WriteVisualization(&b, []Call{reserveCall("a", 1, 1, 2, Reserved, "r1")}, defaultRules); err != nil || !strings.Contains(b.String(), "r1") {
		t.Errorf("got the error %v and the page %.200s, want a page that shows r1", err, b.String())
	}
}
