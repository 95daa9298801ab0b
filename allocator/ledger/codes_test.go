package ledger_test

// These tests cover every result code. For each command, they try every possible combination of reasons for a
// rejection, and expect the code with the highest precedence. TestEveryCodeIsProduced fails if no case produces a
// code.

import (
	"encoding/binary"
	"fmt"
	"reflect"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

const shopRetention = 1000

// shardFixture is a shard for tests that apply single commands. By default, it is shard 0 of a cluster of two.
type shop struct {
	testing.TB
	*ledger.State
	keys uint32
}

func newShop(t testing.TB) *shop {
	return shopOf(t, ledger.Config{Shards: 2, Retention: shopRetention, ExpiryPerStamp: 1000})
}

func shopOf(t testing.TB, c ledger.Config) *shop {
	t.Helper()
	s, err := ledger.New(c)
	if err != nil {
		t.Fatal(err)
	}
	sh := &shop{TB: t, State: s}
	sh.begin(10_000)
	return sh
}

func (s *shop) begin(stamp allocator.Millis) {
	s.Helper()
	if err := s.Begin(stamp); err != nil {
		s.Fatalf("Begin(%d): %v", stamp, err)
	}
	if err := s.CheckInvariants(); err != nil {
		s.Fatalf("invariants after Begin(%d): %v", stamp, err)
	}
}

func (s *shop) do(cmd allocator.Command) allocator.Result {
	s.Helper()
	wire := cmd.AppendTo(nil)
	if err := ledger.ValidateCommand(wire); err != nil {
		s.Fatalf("ValidateCommand(%T%+v): %v", cmd, cmd, err)
	}
	out, err := s.Apply(wire, nil)
	if err != nil {
		s.Fatalf("Apply(%T%+v): %v", cmd, cmd, err)
	}
	var r allocator.Result
	if err := allocator.DecodeResult(out, &r); err != nil {
		s.Fatalf("DecodeResult of %T: %v", cmd, err)
	}
	return r
}

// mustApply applies a command and fails the test unless the command succeeds.
func (s *shop) ok(cmd allocator.Command) allocator.Result {
	s.Helper()
	r := s.do(cmd)
	if r.Code != allocator.CodeOK {
		s.Fatalf("%T%+v returned %v, want %v", cmd, cmd, r.Code, allocator.CodeOK)
	}
	return r
}

// expectCode applies a command and checks its result code. A rejection must not change the stock or the totals.
func (s *shop) refused(cmd allocator.Command, want allocator.Code) allocator.Result {
	s.Helper()
	before := s.picture()
	r := s.do(cmd)
	if r.Code != want {
		s.Fatalf("%T%+v: got %v, want %v", cmd, cmd, r.Code, want)
	}
	if want != allocator.CodeOK && !reflect.DeepEqual(before, s.picture()) {
		s.Fatalf("%T was rejected with %v but changed the state:\nbefore %+v\nafter  %+v",
			cmd, want, before, s.picture())
	}
	s.checkExplained(r)
	if err := s.CheckInvariants(); err != nil {
		s.Fatalf("invariants after %T: %v", cmd, err)
	}
	return r
}

// observableState returns everything that a rejection must not change.
func (s *shop) picture() any {
	stats := s.Stats()
	stats.Records, stats.Bytes = 0, 0
	var all []any
	for _, sku := range anchoredBy(s.State) {
		b := s.Bucket(sku.SKU)
		b.Applied, b.Hash = 0, 0
		all = append(all, b)
	}
	return append(all, stats, s.Vector())
}

// checkShortagesMatchCode checks that a result lists shortages exactly if its code requires them.
func (s *shop) checkExplained(r allocator.Result) {
	s.Helper()
	switch r.Code {
	case allocator.CodeSKUUnknown, allocator.CodeInsufficientStock, allocator.CodeBelowReserved:
		if len(r.Shortages) == 0 {
			s.Fatalf("the %v result has no shortages, want at least one", r.Code)
		}
	case allocator.CodeReservationExpired:
	default:
		if len(r.Shortages) != 0 {
			s.Fatalf("the %v result has the shortages %+v, want none", r.Code, r.Shortages)
		}
	}
	for _, sh := range r.Shortages {
		if sh.Requested <= sh.Available {
			s.Fatalf("the %v result has the shortage %+v, want more units requested than available", r.Code, sh)
		}
	}
}

func (s *shop) key() allocator.Key {
	s.keys++
	k := allocator.Key{0xee}
	binary.LittleEndian.PutUint32(k[1:], s.keys)
	return k
}

// skuAnchoredAt returns a SKU name with the given prefix that the given shard of two anchors.
func sku(prefix string, shard allocator.ShardID) allocator.SKU {
	for i := range 1000 {
		if name := allocator.SKU(fmt.Sprintf("%s-%d", prefix, i)); allocator.Anchor(name, 2) == shard {
			return name
		}
	}
	panic("no such name in 1,000")
}

func openPolicy() allocator.Policy {
	return allocator.Policy{DefaultTTL: 100, MaxTTL: 5000}
}

// createSKU creates a SKU that shard 0 anchors.
func (s *shop) stock(name string, units allocator.Quantity, p allocator.Policy) allocator.SKU {
	s.Helper()
	id := sku(name, 0)
	s.ok(&allocator.PutSKU{SKU: id, HasOnHand: true, OnHand: units, Policy: p})
	return id
}

// reserveUnits reserves units of one SKU. A buyer of 0 means no buyer.
func (s *shop) held(id allocator.SKU, qty allocator.Quantity, buyer byte) allocator.ReservationID {
	s.Helper()
	c := &allocator.Reserve{Key: s.key(), Lines: []allocator.Line{{SKU: id, Quantity: qty}}}
	if buyer != 0 {
		c.Buyer, c.BuyerID = allocator.Buyer{buyer}, fmt.Sprint("buyer-", buyer)
	}
	return s.ok(c).Reservation.ID
}

// forEachReasonSet runs a test for every subset of the given rejection reasons. The test gets a function that
// reports whether a reason is in the subset, and the code that it must expect.
func combinations(t *testing.T, all []allocator.Code, run func(t *testing.T, holds func(allocator.Code) bool, lowest allocator.Code)) {
	for set := range 1 << len(all) {
		in := map[allocator.Code]bool{}
		lowest := allocator.CodeOK
		for i, code := range all {
			if set>>i&1 == 0 {
				continue
			}
			in[code] = true
			if lowest == allocator.CodeOK || code < lowest {
				lowest = code
			}
		}
		run(t, func(c allocator.Code) bool { return in[c] }, lowest)
		if t.Failed() {
			t.Fatalf("the checks above failed for the reasons %v", in)
		}
	}
}

// codeCases has at least one case for every result code.
var codeRows = []struct {
	want allocator.Code
	name string
	run  func(s *shop) allocator.Command
}{
	{allocator.CodeOK, "reserve", func(s *shop) allocator.Command {
		return &allocator.Reserve{Key: s.key(), Lines: []allocator.Line{{SKU: s.stock("a", 5, openPolicy()), Quantity: 5}}}
	}},
	{allocator.CodeKeyReused, "reserve with another body", func(s *shop) allocator.Command {
		c := allocator.Reserve{Key: s.key(), Lines: []allocator.Line{{SKU: s.stock("a", 5, openPolicy()), Quantity: 1}}}
		s.ok(&c)
		c.Body = 7
		return &c
	}},
	{allocator.CodeKeyReused, "a reserve's key with the same body for a return", func(s *shop) allocator.Command {
		c := allocator.Reserve{Key: s.key(), Lines: []allocator.Line{{SKU: s.stock("a", 5, openPolicy()), Quantity: 1}}}
		id := s.ok(&c).Reservation.ID
		s.ok(&allocator.Confirm{ID: id})
		return &allocator.Return{Key: c.Key, ID: id}
	}},
	{allocator.CodeKeyReused, "a restock's key with the same body for an adjustment", func(s *shop) allocator.Command {
		a := s.stock("a", 5, openPolicy())
		c := allocator.Restock{Key: s.key(), SKU: a, Quantity: 1}
		s.ok(&c)
		return &allocator.Adjust{Key: c.Key, SKU: a, Delta: 1, Reason: "x"}
	}},
	{allocator.CodeKeyExpired, "a key older than the retention", func(s *shop) allocator.Command {
		return &allocator.Reserve{Key: s.key(), KeyTime: s.Now() - shopRetention - 1,
			Lines: []allocator.Line{{SKU: s.stock("a", 5, openPolicy()), Quantity: 1}}}
	}},
	{allocator.CodeOK, "a key just as old as the retention", func(s *shop) allocator.Command {
		return &allocator.Reserve{Key: s.key(), KeyTime: s.Now() - shopRetention,
			Lines: []allocator.Line{{SKU: s.stock("a", 5, openPolicy()), Quantity: 1}}}
	}},
	{allocator.CodeReservationNotFound, "confirm of another shard's id", func(s *shop) allocator.Command {
		id := s.held(s.stock("a", 5, openPolicy()), 1, 0)
		id.Shard = 1
		return &allocator.Confirm{ID: id}
	}},
	{allocator.CodeReservationCanceled, "confirm", func(s *shop) allocator.Command {
		id := s.held(s.stock("a", 5, openPolicy()), 1, 0)
		s.ok(&allocator.Cancel{ID: id})
		return &allocator.Confirm{ID: id}
	}},
	{allocator.CodeReservationConfirmed, "cancel", func(s *shop) allocator.Command {
		id := s.held(s.stock("a", 5, openPolicy()), 1, 0)
		s.ok(&allocator.Confirm{ID: id})
		return &allocator.Cancel{ID: id}
	}},
	{allocator.CodeReservationWaiting, "confirm", func(s *shop) allocator.Command {
		return &allocator.Confirm{ID: s.ok(s.wait(s.stock("a", 0, openPolicy()), 1)).Reservation.ID}
	}},
	{allocator.CodeReservationNotConfirmed, "return", func(s *shop) allocator.Command {
		return &allocator.Return{Key: s.key(), ID: s.held(s.stock("a", 5, openPolicy()), 1, 0)}
	}},
	{allocator.CodeReturnPeriodOver, "return", func(s *shop) allocator.Command {
		s.ok(&allocator.KeepReceipts{For: 10})
		id := s.sold(s.stock("a", 5, openPolicy()), 1, 0)
		s.begin(s.Now() + 11)
		return s.refund(id)
	}},
	{allocator.CodeLinesExceedReservation, "confirm", func(s *shop) allocator.Command {
		a := s.stock("a", 5, openPolicy())
		return &allocator.Confirm{ID: s.held(a, 2, 0), Lines: []allocator.Line{{SKU: a, Quantity: 3}}}
	}},
	{allocator.CodeFromRequired, "return", func(s *shop) allocator.Command {
		a := s.stock("a", 5, openPolicy())
		id := s.sold(a, 3, 0)
		s.ok(&allocator.Ship{Key: s.key(), ID: id, Lines: []allocator.Line{{SKU: a, Quantity: 2}}})
		return s.refund(id, allocator.Line{SKU: a, Quantity: 1})
	}},
	{allocator.CodeReservationExpired, "extend", func(s *shop) allocator.Command {
		id := s.held(s.stock("a", 5, openPolicy()), 1, 0)
		s.begin(s.Now() + 100)
		return &allocator.Extend{ID: id, TTL: 10}
	}},
	{allocator.CodeSKUNotFound, "reserve", func(s *shop) allocator.Command {
		return &allocator.Reserve{Key: s.key(), Lines: []allocator.Line{{SKU: sku("none", 0), Quantity: 1}}}
	}},
	{allocator.CodeSKUUnknown, "reserve", func(s *shop) allocator.Command {
		return &allocator.Reserve{Key: s.key(), Lines: []allocator.Line{{SKU: sku("none", 1), Quantity: 1}}}
	}},
	{allocator.CodePreconditionFailed, "create only", func(s *shop) allocator.Command {
		return &allocator.PutSKU{SKU: s.stock("a", 5, openPolicy()), HasOnHand: true, OnHand: 1, Policy: openPolicy(), IfNoneMatch: true}
	}},
	{allocator.CodeBookedTooHigh, "count", func(s *shop) allocator.Command {
		a := s.stock("a", 5, openPolicy())
		s.ok(&allocator.BeginFacts{})
		return &allocator.Count{Key: s.key(), SKU: a, Counted: 5, Booked: 6}
	}},
	{allocator.CodeCountTooOld, "a count from before the movement log starts", func(s *shop) allocator.Command {
		a := s.stock("a", 5, openPolicy())
		s.begin(s.Now() + 5000)
		s.ok(&allocator.BeginFacts{})
		return &allocator.Count{Key: s.key(), SKU: a, Counted: 5, At: s.Now() - 2000}
	}},
	{allocator.CodeSKUExists, "create again", func(s *shop) allocator.Command {
		return &allocator.PutSKU{SKU: s.stock("a", 5, openPolicy()), HasOnHand: true, OnHand: 1, Policy: openPolicy()}
	}},
	{allocator.CodeSKUComposed, "restock", func(s *shop) allocator.Command {
		p := openPolicy()
		p.Composed = true
		return &allocator.Restock{SKU: s.stock("a", 0, p), Quantity: 1}
	}},
	{allocator.CodeSKUOnSale, "delete", func(s *shop) allocator.Command {
		return &allocator.DeleteSKU{SKU: s.stock("a", 5, openPolicy())}
	}},
	{allocator.CodeTokenRequired, "reserve without a token", func(s *shop) allocator.Command {
		p := openPolicy()
		p.RequireToken = true
		return &allocator.Reserve{Key: s.key(), Lines: []allocator.Line{{SKU: s.stock("a", 5, p), Quantity: 1}}}
	}},
	{allocator.CodeOK, "reserve with a token", func(s *shop) allocator.Command {
		p := openPolicy()
		p.RequireToken = true
		return &allocator.Reserve{Key: s.key(), Token: true, Lines: []allocator.Line{{SKU: s.stock("a", 5, p), Quantity: 1}}}
	}},
	{allocator.CodeBuyerRequired, "reserve", func(s *shop) allocator.Command {
		p := openPolicy()
		p.BuyerRequired = true
		return &allocator.Reserve{Key: s.key(), Lines: []allocator.Line{{SKU: s.stock("a", 5, p), Quantity: 1}}}
	}},
	{allocator.CodeSKUPaused, "reserve", func(s *shop) allocator.Command {
		a := s.stock("a", 5, openPolicy())
		s.ok(&allocator.SetPaused{SKU: a, Paused: true})
		return &allocator.Reserve{Key: s.key(), Lines: []allocator.Line{{SKU: a, Quantity: 1}}}
	}},
	{allocator.CodeSaleNotOpen, "the first moment that is closed", func(s *shop) allocator.Command {
		p := openPolicy()
		p.SaleEnds = s.Now()
		return &allocator.Reserve{Key: s.key(), Lines: []allocator.Line{{SKU: s.stock("a", 5, p), Quantity: 1}}}
	}},
	{allocator.CodeOK, "the first moment that is open", func(s *shop) allocator.Command {
		p := openPolicy()
		p.SaleStarts, p.SaleEnds = s.Now(), s.Now()+1
		return &allocator.Reserve{Key: s.key(), Lines: []allocator.Line{{SKU: s.stock("a", 5, p), Quantity: 1}}}
	}},
	{allocator.CodeNotThere, "reserve only units in stock", func(s *shop) allocator.Command {
		p := openPolicy()
		p.BackorderLimit = 1
		return &allocator.Reserve{Key: s.key(), Lines: []allocator.Line{{SKU: s.stock("a", 0, p), Quantity: 1}}, Choice: true, InStock: 1}
	}},
	{allocator.CodeReservationBackordered, "ship all of a pre-order", func(s *shop) allocator.Command {
		p := openPolicy()
		p.BackorderLimit = 1
		s.ok(&allocator.BeginFacts{})
		id := s.held(s.stock("a", 0, p), 1, 9)
		s.ok(&allocator.Confirm{ID: id})
		return &allocator.Ship{ID: id}
	}},
	{allocator.CodeReservationShipped, "exchange shipped units", func(s *shop) allocator.Command {
		s.ok(&allocator.BeginFacts{})
		sku := s.stock("a", 5, openPolicy())
		id := s.held(sku, 1, 9)
		s.ok(&allocator.Confirm{ID: id})
		s.ok(&allocator.Ship{ID: id})
		return &allocator.Exchange{Key: s.key(), ID: id, Lines: []allocator.Line{{SKU: sku, Quantity: 1}}}
	}},
	{allocator.CodeReservationFull, "exchange for too many SKUs", func(s *shop) allocator.Command {
		s.ok(&allocator.BeginFacts{})
		c := &allocator.Exchange{Key: s.key(), ID: s.held(s.stock("a", 5, openPolicy()), 1, 9)}
		s.ok(&allocator.Confirm{ID: c.ID})
		for i := range allocator.MaxLines {
			c.Lines = append(c.Lines, allocator.Line{SKU: allocator.SKU([]byte{'b', 'a' + byte(i/26), 'a' + byte(i%26)}), Quantity: 1})
		}
		return c
	}},
	{allocator.CodeQuantityLimitExceeded, "reserve", func(s *shop) allocator.Command {
		p := openPolicy()
		p.MaxPerReservation = 2
		return &allocator.Reserve{Key: s.key(), Lines: []allocator.Line{{SKU: s.stock("a", 5, p), Quantity: 3}}}
	}},
	{allocator.CodeTTLLimitExceeded, "reserve", func(s *shop) allocator.Command {
		return &allocator.Reserve{Key: s.key(), TTL: 5001, Lines: []allocator.Line{{SKU: s.stock("a", 5, openPolicy()), Quantity: 1}}}
	}},
	{allocator.CodeBuyerLimitExceeded, "reserve", func(s *shop) allocator.Command {
		p := openPolicy()
		p.MaxPerBuyer = 2
		a := s.stock("a", 5, p)
		s.held(a, 2, 9)
		return &allocator.Reserve{Key: s.key(), Buyer: allocator.Buyer{9}, BuyerID: "buyer-9", Lines: []allocator.Line{{SKU: a, Quantity: 1}}}
	}},
	{allocator.CodeBuyerElsewhere, "change", func(s *shop) allocator.Command {
		p := openPolicy()
		p.MaxPerBuyer = 2
		id := s.held(s.stock("a", 5, p), 1, 9)
		s.ok(&allocator.BeginFacts{})
		return &allocator.Change{Key: s.key(), ID: id, Buyer: allocator.Buyer{8}, BuyerID: "buyer-8"}
	}},
	{allocator.CodeWaitlistFull, "wait", func(s *shop) allocator.Command {
		a := s.stock("a", 0, openPolicy())
		for range ledger.MaxWaiting / 2 { // This is one shard's share of the waitlist.
			s.ok(s.wait(a, 1))
		}
		return s.wait(a, 1)
	}},
	{allocator.CodeInsufficientStock, "reserve", func(s *shop) allocator.Command {
		return &allocator.Reserve{Key: s.key(), Lines: []allocator.Line{{SKU: s.stock("a", 5, openPolicy()), Quantity: 6}}}
	}},
	{allocator.CodeBelowReserved, "adjust", func(s *shop) allocator.Command {
		a := s.stock("a", 5, openPolicy())
		s.held(a, 3, 0)
		return &allocator.Adjust{SKU: a, Key: s.key(), Delta: -3, Reason: "lost"}
	}},
	{allocator.CodeBuyerHolds, "erase", func(s *shop) allocator.Command {
		s.held(s.stock("a", 5, openPolicy()), 1, 9)
		return &allocator.EraseBuyer{Buyer: allocator.Buyer{9}, BuyerID: "buyer-9"}
	}},
	{allocator.CodeMoved, "reserve", func(s *shop) allocator.Command {
		s.split()
		return &allocator.Reserve{Key: allocator.KeyAt(s.key(), 1, 2), Lines: []allocator.Line{{SKU: s.stock("a", 5, openPolicy()), Quantity: 1}}}
	}},
	{allocator.CodeTransferGap, "transfer in", func(s *shop) allocator.Command {
		return &allocator.TransferIn{From: 1, First: 2, Messages: unitsOf(sku("b", 1), 3)}
	}},
	{allocator.CodeOutboxFull, "transfer out", func(s *shop) allocator.Command {
		return s.fillOutbox(s.stock("a", 0, openPolicy()))
	}},
}

// waitCommand returns a command that joins the waitlist of a SKU.
func (s *shop) wait(id allocator.SKU, qty allocator.Quantity) allocator.Command {
	return &allocator.Wait{Key: s.key(), TTL: 100, Buyer: allocator.Buyer{9}, BuyerID: "buyer-9", Lines: []allocator.Line{{SKU: id, Quantity: qty}}}
}

// resetToSplitCluster replaces the state with shard 0 of a cluster that has just been split.
func (s *shop) split() {
	state, err := ledger.New(ledger.Config{Shards: 2, InUse: 1, Retention: shopRetention})
	if err != nil {
		s.Fatal(err)
	}
	s.State = state
	s.begin(10_000)
	s.Split(2)
}

func unitsOf(id allocator.SKU, qty allocator.Quantity) []allocator.Message {
	p := openPolicy()
	p.Version = 1
	return []allocator.Message{{Kind: allocator.MessageUnits, SKU: id, Quantity: qty, Policy: p}}
}

// fillOutbox fills the outbox to shard 1 with policy messages of an empty SKU. It returns the command that it used.
func (s *shop) fillOutbox(id allocator.SKU) allocator.Command {
	s.Helper()
	wire := (&allocator.TransferOut{SKU: id, To: 1, Quantity: 1, Open: true}).AppendTo(nil)
	var out []byte
	var r allocator.Result
	for range 1 << 21 {
		var err error
		if out, err = s.Apply(wire, out[:0]); err != nil {
			s.Fatal(err)
		}
		if err := allocator.DecodeResult(out, &r); err != nil {
			s.Fatal(err)
		}
		if r.Code == allocator.CodeOutboxFull {
			return &allocator.TransferOut{SKU: id, To: 1, Quantity: 1, Open: true}
		}
	}
	s.Fatal("the outbox accepted two million messages, want it to become full")
	return nil
}

func TestEveryCodeIsProduced(t *testing.T) {
	seen := map[allocator.Code]bool{}
	for _, row := range codeRows {
		t.Run(row.want.String()+"/"+row.name, func(t *testing.T) {
			s := newShop(t)
			cmd := row.run(s)
			r := s.refused(cmd, row.want)
			seen[r.Code] = true
		})
	}
	for _, code := range allocator.Codes() {
		if !seen[code] {
			t.Errorf("no case produces %v, want a case for every code", code)
		}
	}
}

func TestCodeNamesAreDistinct(t *testing.T) {
	names := map[string]allocator.Code{}
	for _, c := range allocator.Codes() {
		if other, taken := names[c.String()]; taken || c.String() == "" || c.String() == "invalid" {
			t.Errorf("code %d has the name %q, want a valid name that differs from that of code %d", c, c.String(), other)
		}
		names[c.String()] = c
	}
}
