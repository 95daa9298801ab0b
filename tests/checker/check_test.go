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
)

const ms = time.Millisecond

var usual = Rules{Stock: map[string]int{"s": 3}, Slack: ms, Stale: 5 * ms, Patience: time.Minute}

// millis returns a duration of n milliseconds.
func at(n int) time.Duration { return time.Duration(n) * ms }

// reserveCall returns a call that reserves units of the SKU s. Its start and end are in milliseconds.
func reserve(key string, units int, from, to int, o Outcome, id string) Call {
	return Call{Kind: Reserve, Key: key, SKU: "s", Units: units, Span: Span{at(from), at(to)}, Outcome: o, ID: id}
}

func act(kind Kind, key, id string, from, to int, o Outcome) Call {
	return Call{Kind: kind, Key: key, ID: id, SKU: "s", Span: Span{at(from), at(to)}, Outcome: o}
}

// withExpiry returns the call with an expiry time, in milliseconds, in its response.
func until(c Call, expires int) Call {
	c.Expires = at(expires)
	return c
}

// historyCase is an operation history and a part of the violation that it should cause. If wantViolation is empty,
// the history is correct.
type sample struct {
	calls []Call
	final *Final
	wrong string
}

// checkHistories checks each history in a subtest.
func judge(t *testing.T, samples map[string]sample) {
	t.Helper()
	for name, c := range samples {
		t.Run(name, func(t *testing.T) {
			r := Check(c.calls, usual, c.final)
			isExpected := func(v Violation) bool { return strings.Contains(v.String(), c.wrong) }
			if c.wrong == "" && len(r.Violations) > 0 {
				t.Errorf("got the violations %v, want none", r.Violations)
			}
			if c.wrong != "" && !slices.ContainsFunc(r.Violations, isExpected) {
				t.Errorf("got the violations %v, want one that contains %q", r.Violations, c.wrong)
			}
		})
	}
}

func TestHistories(t *testing.T) {
	judge(t, map[string]sample{
		"sale": {calls: []Call{
			reserve("a", 2, 1, 2, Held, "r1"), act(Confirm, "a", "r1", 3, 4, Sold), reserve("b", 2, 10, 11, Short, ""),
		}, final: &Final{Status: map[string]Outcome{"r1": Sold}, Taken: map[string]int{"s": 2}}},
		"retry": {calls: []Call{
			reserve("a", 2, 1, 2, Unknown, ""), reserve("a", 2, 3, 4, Held, "r1"), reserve("a", 2, 5, 6, Held, "r1"),
		}},
		"retry gets another reservation": {calls: []Call{
			reserve("a", 1, 1, 2, Held, "r1"), reserve("a", 1, 5, 6, Held, "r2"),
		}, wrong: "key a"},
		"retry is rejected": {calls: []Call{
			reserve("a", 3, 1, 2, Held, "r1"), reserve("a", 3, 5, 6, Short, ""),
		}, wrong: "key a"},
		"two keys with one reservation": {calls: []Call{
			reserve("a", 1, 1, 2, Held, "r1"), reserve("b", 1, 5, 6, Held, "r1"),
		}, wrong: "two keys"},
		"attempt with an unknown outcome takes effect late": {calls: []Call{
			reserve("a", 3, 1, 2, Unknown, ""), reserve("b", 3, 3, 4, Held, "r2"), act(Cancel, "b", "r2", 5, 6, Canceled),
			reserve("a", 3, 10, 11, Held, "r1"),
		}},
		"oversold": {calls: []Call{
			reserve("a", 2, 1, 2, Held, "r1"), reserve("b", 2, 3, 4, Held, "r2"),
		}, wrong: "4 units of s are held"},
		"units are reserved during a concurrent cancel": {calls: []Call{
			reserve("a", 3, 1, 2, Held, "r1"), act(Cancel, "a", "r1", 3, 9, Canceled), reserve("b", 3, 4, 5, Held, "r2"),
		}},
		"rejection although enough units are available": {calls: []Call{
			reserve("a", 1, 1, 2, Held, "r1"), reserve("b", 2, 10, 11, Short, ""),
		}, wrong: "2 units of s were refused"},
		"unknown outcome justifies a rejection": {calls: []Call{
			reserve("a", 2, 1, 2, Unknown, ""), reserve("b", 2, 10, 11, Short, ""),
		}},
		"rejection soon after units were released": {calls: []Call{
			reserve("a", 3, 1, 2, Held, "r1"), act(Cancel, "a", "r1", 3, 4, Canceled), reserve("b", 2, 8, 10, Short, ""),
		}},
		"rejection long after units were released": {calls: []Call{
			reserve("a", 3, 1, 2, Held, "r1"), act(Cancel, "a", "r1", 3, 4, Canceled), reserve("b", 2, 10, 12, Short, ""),
		}, wrong: "2 units of s were refused"},
		"oversold by an attempt with an unknown outcome": {calls: []Call{
			reserve("a", 3, 20, 21, Held, "r1"), reserve("b", 3, 30, 90, Short, ""), act(Cancel, "a", "r1", 22, 24, Canceled),
			reserve("c", 3, 40, 80, Unknown, ""), reserve("d", 3, 60, 61, Held, "r2"), reserve("c", 3, 62, 63, Held, "r3"),
		}, wrong: "6 units"},
		"confirmed and then expired": {calls: []Call{
			until(reserve("a", 1, 1, 2, Held, "r1"), 10), act(Confirm, "a", "r1", 3, 4, Sold), act(Read, "a", "r1", 20, 21, Expired),
		}, wrong: "key a"},
		"expired in time": {calls: []Call{
			until(reserve("a", 3, 1, 2, Held, "r1"), 10), act(Confirm, "a", "r1", 13, 14, Expired), reserve("b", 3, 15, 16, Held, "r2"),
		}},
		"expired and then canceled": {calls: []Call{
			until(reserve("a", 3, 1, 2, Held, "r1"), 10), act(Extend, "a", "r1", 13, 14, Expired), act(Cancel, "a", "r1", 15, 16, Canceled),
			act(Read, "a", "r1", 17, 18, Canceled),
		}},
		"canceled and then expired": {calls: []Call{
			until(reserve("a", 3, 1, 2, Held, "r1"), 10), act(Cancel, "a", "r1", 15, 16, Canceled), act(Read, "a", "r1", 17, 18, Expired),
		}, wrong: "key a"},
		"expired early": {calls: []Call{
			until(reserve("a", 1, 1, 2, Held, "r1"), 10), act(Confirm, "a", "r1", 3, 4, Expired),
		}, wrong: "key a"},
		"units are reserved again before the expiry": {calls: []Call{
			until(reserve("a", 3, 1, 2, Held, "r1"), 10), reserve("b", 3, 4, 5, Held, "r2"), act(Read, "a", "r1", 12, 13, Expired),
		}, wrong: "6 units of s are held"},
		"confirmed after the expiry": {calls: []Call{
			until(reserve("a", 1, 1, 2, Held, "r1"), 10), act(Read, "a", "r1", 12, 13, Expired), act(Confirm, "a", "r1", 15, 16, Sold),
		}, wrong: "key a"},
		"canceled and confirmed concurrently": {calls: []Call{
			reserve("a", 1, 1, 2, Held, "r1"), act(Cancel, "a", "r1", 3, 6, Canceled), act(Confirm, "a", "r1", 3, 6, Sold),
		}, wrong: "key a"},
		"cancel with an unknown outcome takes effect late": {calls: []Call{
			reserve("a", 1, 1, 2, Held, "r1"), act(Cancel, "a", "r1", 3, 4, Unknown), act(Read, "a", "r1", 5, 6, Held), act(Read, "a", "r1", 7, 8, Canceled),
		}},
		"cancel is undone": {calls: []Call{
			reserve("a", 1, 1, 2, Held, "r1"), act(Cancel, "a", "r1", 3, 4, Canceled), act(Read, "a", "r1", 5, 6, Held),
		}, wrong: "key a"},
		"read of a reservation that was never created": {calls: []Call{act(Read, "a", "r1", 5, 6, Held)}, wrong: "key a"},
		"reservation disappears": {calls: []Call{
			reserve("a", 1, 1, 2, Held, "r1"), act(Read, "a", "r1", 5, 6, NotFound),
		}, wrong: "key a"},
		"expired by the final state": {calls: []Call{
			until(reserve("a", 1, 1, 2, Held, "r1"), 10),
		}, final: &Final{At: 20 * ms, Status: map[string]Outcome{"r1": Expired}, Taken: map[string]int{"s": 0}}},
		"expired too early in the final state": {calls: []Call{
			until(reserve("a", 1, 1, 2, Held, "r1"), 30),
		}, final: &Final{At: 20 * ms, Status: map[string]Outcome{"r1": Expired}, Taken: map[string]int{"s": 0}}, wrong: "key a"},
		"final state has another status": {calls: []Call{
			reserve("a", 1, 1, 2, Held, "r1"), act(Confirm, "a", "r1", 3, 4, Sold),
		}, final: &Final{Status: map[string]Outcome{"r1": Held}, Taken: map[string]int{"s": 1}}, wrong: "key a"},
		"final state has lost a unit": {calls: []Call{
			reserve("a", 1, 1, 2, Held, "r1"),
		}, final: &Final{Taken: map[string]int{"s": 0}}, wrong: "in the end 0 units"},
		"final state has an extra unit": {calls: []Call{
			reserve("a", 1, 1, 2, Held, "r1"), reserve("b", 1, 1, 2, NotDone, ""),
		}, final: &Final{Taken: map[string]int{"s": 2}}, wrong: "in the end 2 units"},
		"final state includes an unknown outcome": {calls: []Call{
			reserve("a", 1, 1, 2, Unknown, ""),
		}, final: &Final{Taken: map[string]int{"s": 1}}},
		"attempt takes effect after its retry was rejected": {calls: []Call{
			reserve("a", 1, 1, 2, Unknown, ""), reserve("b", 3, 1, 2, Held, "r1"), reserve("a", 1, 3, 4, Short, ""), act(Cancel, "b", "r1", 5, 6, Canceled),
		}, final: &Final{Taken: map[string]int{"s": 1}}},
		"rejected attempt takes a unit": {calls: []Call{
			reserve("b", 3, 1, 2, Held, "r1"), reserve("a", 1, 3, 4, Short, ""), act(Cancel, "b", "r1", 5, 6, Canceled),
		}, final: &Final{Taken: map[string]int{"s": 1}}, wrong: "in the end 1 units"},
		"attempt after a rejection takes effect": {calls: []Call{
			reserve("b", 3, 1, 2, Held, "r1"), reserve("a", 1, 3, 4, Short, ""), act(Cancel, "b", "r1", 5, 6, Canceled), reserve("a", 1, 7, 8, Unknown, ""),
		}, final: &Final{Taken: map[string]int{"s": 1}}},
	})
}

func TestLateConfirmationTakesAgain(t *testing.T) {
	rules := usual
	rules.Retake = true
	calls := []Call{
		until(reserve("a", 3, 1, 2, Held, "r1"), 10), act(Read, "a", "r1", 12, 13, Expired),
		until(reserve("b", 3, 14, 15, Held, "r2"), 20), act(Confirm, "a", "r1", 16, 17, Short),
		act(Read, "b", "r2", 24, 25, Expired), act(Confirm, "a", "r1", 27, 28, Sold),
	}
	if r := Check(calls, rules, nil); len(r.Violations) > 0 {
		t.Errorf("got the violations %v, want none", r.Violations)
	}
}

// modelServer is a correct inventory service for one SKU. Its reservations last for hours, so none expires in a
// test.
type server struct {
	mu      sync.Mutex
	began   time.Time
	left    int
	ids     map[string]string
	first   map[string]Answer // The stored response to each request, by its kind and keys.
	now     map[string]Answer // The current state of each reservation, by ID.
	changed map[string]bool   // The IDs of the reservations whose carts were changed.
	onHand  int
}

func newServer(stock int) *server {
	return &server{began: time.Now(), left: stock, onHand: stock, ids: map[string]string{}, first: map[string]Answer{}, now: map[string]Answer{}, changed: map[string]bool{}}
}

// apply executes a call and returns its response. Each idempotency key takes effect only once.
func (s *server) do(c Call) Answer {
	s.mu.Lock()
	defer s.mu.Unlock()
	name := string(c.Kind) + c.Key + c.Op
	if a, known := s.first[name]; known && (c.Kind == Reserve || c.Kind == Change || c.Kind == Return || c.changesStock()) {
		if now := s.now[a.ID]; c.Kind == Reserve && s.changed[a.ID] {
			a.Has, a.Expires = now.Has, now.Expires
		}
		return a
	}
	a := s.now[c.ID]
	switch {
	case (c.Kind == Reserve || c.Kind == Adjust) && s.left < max(c.Units, -c.Units):
		return Answer{Outcome: map[Kind]Outcome{Reserve: Short, Adjust: Refused}[c.Kind]}
	case c.changesStock():
		s.left += c.Units
		s.onHand += c.Units
		a = Answer{Outcome: Done}
	case c.Kind == Reserve:
		a = Answer{Outcome: Held, ID: "r-" + c.Key, Has: c.Units, Expires: s.began.Add(time.Hour)}
		s.left -= c.Units
	case c.Kind == Change && a.Outcome == Held && s.left < c.Units:
		a = Answer{Outcome: Short}
	case c.Kind == Change && a.Outcome == Held:
		a.Has += c.Units
		s.left -= c.Units
		s.changed[a.ID] = true
	case c.Kind == Extend && a.Outcome == Held:
		a.Expires = time.Now().Add(c.TTL)
	case c.Kind == Confirm && a.Outcome == Held:
		a.Outcome = Sold
	case c.Kind == Cancel && a.Outcome == Held:
		a.Outcome = Canceled
		s.left += a.Has
	case (c.Kind == Ship || c.Kind == Return) && a.Outcome != Sold && a.Outcome != Returned:
		return Answer{Outcome: NotSold}
	case c.Kind == Ship && a.Away == 0:
		a.Away = a.Has
	case c.Kind == Return && a.Has < c.Units:
		return Answer{Outcome: Refused}
	case c.Kind == Return:
		s.left += c.Units
		a.Has -= c.Units
		if a.Has == 0 {
			a.Outcome = Returned
		}
	}
	s.first[name] = a
	if a.ID != "" {
		s.now[a.ID] = a
	}
	return a
}

// buyer is a client of a modelServer that records its calls.
type buyer struct {
	*server
	recorder *Recorder
	rand     *rand.Rand
	number   int
}

// sendOnce sends and records a call. It loses one in five responses.
func (b *buyer) ask(c Call) Answer {
	c.Client, c.SKU = b.number, "s"
	p := b.recorder.Begin(c)
	a := b.do(c)
	if b.rand.IntN(5) == 0 {
		a = Answer{Outcome: Unknown}
	}
	p.End(a)
	return a
}

// sendUntilResponse retries a call until a response arrives.
func (b *buyer) insist(c Call) (a Answer) {
	for a.Outcome = Unknown; a.Outcome == Unknown; {
		a = b.ask(c)
	}
	return a
}

// runRandomOrder creates a reservation and performs random operations on it. Sometimes it changes the stock
// instead.
func (b *buyer) order(key string) {
	if n := b.rand.IntN(20); n < 3 {
		b.insist(Call{Kind: []Kind{Restock, Adjust, Count}[n], Key: key, Units: []int{1, -1, 1}[n]})
		return
	}
	made := Call{Kind: Reserve, Key: key, Units: 1 + b.rand.IntN(3)}
	a := b.insist(made)
	if a.Outcome != Held {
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
			c = made
		case Ship:
			b.insist(c)
			continue
		case Change, Return:
			c.Op, c.Units = fmt.Sprintf("%s-%d", key, i), 1
			if kind == Change && a.Has > 2 && b.rand.IntN(2) == 0 {
				c.Units = -1
			}
			b.insist(c)
			continue
		}
		b.ask(c)
	}
}

// simulateSale runs concurrent buyers against a modelServer, and returns their calls and the final state.
func sale(seed uint64, clients, orders, stock int) ([]Call, *Final) {
	s := newServer(stock)
	recorder := NewRecorder()
	var all sync.WaitGroup
	for client := range clients {
		all.Go(func() {
			b := &buyer{server: s, recorder: recorder, rand: rand.New(rand.NewPCG(seed, uint64(client))), number: client}
			for n := range orders {
				b.order(fmt.Sprintf("%d-%d", client, n))
			}
		})
	}
	all.Wait()
	final := &Final{
		At: recorder.Since(time.Now()), Status: map[string]Outcome{}, Has: map[string]int{},
		Taken: map[string]int{"s": s.onHand - s.left}, OnHand: map[string]int{"s": s.onHand},
	}
	for id, a := range s.now {
		final.Status[id], final.Has[id] = a.Outcome, a.Has
		if a.Away > 0 {
			final.Taken["s"] -= a.Has
			final.OnHand["s"] -= a.Has
		}
	}
	return recorder.Calls(), final
}

func TestCorrectServer(t *testing.T) {
	done := map[Kind]int{}
	for seed := range uint64(20) {
		calls, final := sale(seed, 4, 40, 20)
		r := Check(calls, Rules{Stock: map[string]int{"s": 20}, Slack: ms, Patience: time.Minute}, final)
		if len(r.Violations) > 0 {
			t.Fatalf("seed %d: got the report %v, want no violations; the first is\n%v", seed, r, r.Violations[:1])
		}
		if len(r.Ordered) == 0 {
			t.Errorf("seed %d: got the report %v, want a linearized SKU", seed, r)
		}
		for kind, n := range r.Done {
			done[kind] += n
		}
	}
	for _, kind := range kinds {
		if done[kind] < 20 {
			t.Errorf("got %d successful %s calls, want at least 20", done[kind], kind)
		}
	}
}

// TestNonLinearizableSKUIsDetected checks a history whose totals are possible at every time, but which has no
// linearization. The rejection of x implies that b was reserved earlier, so a, b and d together have more than the
// two units in stock.
func TestNoOrderIsNoticed(t *testing.T) {
	calls := []Call{
		reserve("a", 1, 0, 4, Held, "r1"),
		reserve("b", 1, 5, 30, Held, "r2"),
		reserve("x", 1, 11, 12, Short, ""),
		reserve("d", 1, 13, 14, Held, "r3"),
		act(Cancel, "a", "r1", 20, 25, Canceled),
	}
	rules := Rules{Stock: map[string]int{"s": 2}}
	if r := Check(calls, rules, nil); len(r.Violations) > 0 {
		t.Fatalf("checking only the totals found %v, want no violations", r.Violations)
	}
	rules.Patience = time.Minute
	r := Check(calls, rules, nil)
	if len(r.Violations) != 1 || !strings.Contains(r.Violations[0].What, "no order") {
		t.Errorf("got the report %v with %v, want one violation because there is no linearization", r, r.Violations)
	}
	rules.Stock["s"] = 3 // With one more unit, x should not have been rejected.
	if r := Check(calls, rules, nil); len(r.Violations) == 0 {
		t.Errorf("got the report %v, want a violation", r)
	}
}

// TestCorruptedHistoriesAreDetected checks that changing one call of a correct history causes a violation.
func TestChangedHistoriesAreNoticed(t *testing.T) {
	const plenty = 150
	changes := map[string]func(c *Call) bool{
		"another id": func(c *Call) bool {
			c.ID += "x"
			return c.Kind != Reserve && c.ID != "x" && c.Outcome != Unknown && c.Outcome != Refused
		},
		"a lost hold":       func(c *Call) bool { c.Outcome = Expired; return c.Kind == Confirm && c.Outcome != Unknown },
		"sold instead":      func(c *Call) bool { was := c.Outcome; c.Outcome = Sold; return c.Kind == Cancel && was == Canceled },
		"more than was had": func(c *Call) bool { c.Units += plenty; return c.Kind == Reserve && c.Outcome == Held },
		"half the time":     func(c *Call) bool { c.Expires -= c.TTL / 2; return c.Kind == Extend && c.Outcome == Held },
		"one unit less":     func(c *Call) bool { c.Has--; return c.Has > 0 },
		"one more wanted":   func(c *Call) bool { c.Units++; return c.Kind == Change && c.Outcome == Held && c.Units != 0 },
		"one more is back":  func(c *Call) bool { c.Units++; return c.Kind == Return && (c.Outcome == Sold || c.Outcome == Returned) },
		"no answer":         func(c *Call) bool { c.Outcome = ""; return true },
		"three restocked":   func(c *Call) bool { c.Units += 3; return c.Kind == Restock && c.Outcome == Done },
		"less is taken":     func(c *Call) bool { c.Units -= 3; return c.Kind == Adjust && c.Outcome == Done },
	}
	for name, change := range changes {
		t.Run(name, func(t *testing.T) {
			calls, final := sale(1, 4, 40, plenty)
			changed := 0
			for i := range calls {
				mine := slices.Clone(calls)
				if !change(&mine[i]) || mine[i] == calls[i] {
					continue
				}
				changed++
				sameUnits(mine, mine[i])
				if r := Check(mine, Rules{Stock: map[string]int{"s": plenty}, Slack: ms}, final); len(r.Violations) == 0 {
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
func sameUnits(calls []Call, as Call) {
	for i := range calls {
		if c := &calls[i]; c.Kind == as.Kind && c.Key == as.Key && c.Op == as.Op {
			c.Units = as.Units
		}
	}
}

func TestFile(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		calls := rapid.SliceOf(rapid.Custom(func(t *rapid.T) Call {
			return Call{
				Client: rapid.Int().Draw(t, "client"), Key: rapid.String().Draw(t, "key"), Kind: Reserve,
				Units: rapid.Int().Draw(t, "units"), Span: Span{Begin: time.Duration(rapid.Int64().Draw(t, "begin"))},
				Outcome: rapid.SampledFrom([]Outcome{Held, Unknown}).Draw(t, "outcome"),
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
	for _, bad := range []string{"{", "[]", `{"units":"x"}`, strings.Repeat("x", 2*maxLine)} {
		if _, err := Parse(strings.NewReader(bad)); err == nil {
			t.Errorf("Parse accepted %.20s…, want an error", bad)
		}
	}
}

func TestProgress(t *testing.T) {
	calls := []Call{
		reserve("a", 1, 0, 10, Held, "r1"), reserve("b", 1, 20, 30, NotDone, ""), reserve("b", 1, 20, 31, Unknown, ""), reserve("b", 1, 20, 31, Odd, ""),
		reserve("b", 1, 40, 100, Short, ""),
	}
	stuck := Progress(calls, []time.Duration{0, 11 * ms, 90 * ms, 101 * ms}, 20*ms)
	if !slices.Equal(stuck, []time.Duration{11 * ms, 101 * ms}) {
		t.Errorf("got stalls after %v, want 11ms and 101ms", stuck)
	}
}

func TestDraw(t *testing.T) {
	var b bytes.Buffer
	if err := Draw(&b, []Call{reserve("a", 1, 1, 2, Held, "r1")}, usual); err != nil || !strings.Contains(b.String(), "r1") {
		t.Errorf("got the error %v and the page %.200s, want a page that shows r1", err, b.String())
	}
}
