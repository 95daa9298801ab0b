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
	"stockade/raftfsm/format"
	"stockade/raftfsm/format/formattest"
	"stockade/tests/harness/ledgertest"
)

const fixtureRetention = 1000

// shardFixture is a shard for tests that apply single commands. By default, it is shard 0 of a cluster of two.
type shardFixture struct {
	testing.TB
	*ledger.State
	keys uint32
}

var fixtureConfig = ledger.Config{Shards: 2, Retention: fixtureRetention, ExpiryPerStamp: 1000}

func newFixture(t testing.TB) *shardFixture { return newFixtureWithConfig(t, fixtureConfig) }

func newFixtureWithConfig(t testing.TB, c ledger.Config) *shardFixture {
	return fixtureOf(t, ledgertest.New(t, c))
}

func newFixtureInFormat(t testing.TB, v format.Version) *shardFixture {
	return fixtureOf(t, ledgertest.NewInFormat(t, fixtureConfig, v))
}

func fixtureOf(t testing.TB, s *ledger.State) *shardFixture {
	t.Helper()
	sh := &shardFixture{TB: t, State: s}
	sh.begin(10_000)
	return sh
}

func (s *shardFixture) begin(stamp allocator.Millis) {
	s.Helper()
	if err := s.BeginBatch(stamp); err != nil {
		s.Fatalf("Begin(%d): %v", stamp, err)
	}
	if err := s.CheckInvariants(); err != nil {
		s.Fatalf("invariants after Begin(%d): %v", stamp, err)
	}
}

func (s *shardFixture) apply(cmd allocator.Command) allocator.Result {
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
func (s *shardFixture) mustApply(cmd allocator.Command) allocator.Result {
	s.Helper()
	r := s.apply(cmd)
	if r.Code != allocator.CodeOK {
		s.Fatalf("%T%+v returned %v, want %v", cmd, cmd, r.Code, allocator.CodeOK)
	}
	return r
}

// expectCode applies a command and checks its result code. A rejection must not change the stock or the totals.
func (s *shardFixture) expectCode(cmd allocator.Command, want allocator.Code) allocator.Result {
	s.Helper()
	before := s.observableState()
	r := s.apply(cmd)
	if r.Code != want {
		s.Fatalf("%T%+v: got %v, want %v", cmd, cmd, r.Code, want)
	}
	if want != allocator.CodeOK && !reflect.DeepEqual(before, s.observableState()) {
		s.Fatalf("%T was rejected with %v but changed the state:\nbefore %+v\nafter  %+v",
			cmd, want, before, s.observableState())
	}
	s.checkShortagesMatchCode(r)
	if err := s.CheckInvariants(); err != nil {
		s.Fatalf("invariants after %T: %v", cmd, err)
	}
	return r
}

// observableState returns everything that a rejection must not change.
func (s *shardFixture) observableState() any {
	stats := s.Stats()
	stats.Records, stats.MemoryBytes = 0, 0
	var all []any
	for _, sku := range listAnchoredSKUs(s.State) {
		b := s.FullBucketReport(sku.SKU)
		b.AppliedCommands, b.StateHash = 0, 0
		all = append(all, b)
	}
	return append(all, stats, s.TransferVector())
}

// checkShortagesMatchCode checks that a result lists shortages exactly if its code requires them.
func (s *shardFixture) checkShortagesMatchCode(r allocator.Result) {
	s.Helper()
	switch r.Code {
	case allocator.CodeNoBucket, allocator.CodeInsufficientStock, allocator.CodeTooFewAvailableToRemove:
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

func (s *shardFixture) nextKey() allocator.Key {
	s.keys++
	k := allocator.Key{0xee}
	binary.LittleEndian.PutUint32(k[1:], s.keys)
	return k
}

// skuAnchoredAt returns a SKU name with the given prefix that the given shard of two anchors.
func skuAnchoredAt(prefix string, shard allocator.ShardID) allocator.SKU {
	for i := range 1000 {
		if name := allocator.SKU(fmt.Sprintf("%s-%d", prefix, i)); allocator.AnchorShard(name, 2) == shard {
			return name
		}
	}
	panic("no such name in 1,000")
}

func unrestrictedPolicy() allocator.Policy {
	return allocator.Policy{DefaultTTL: 100, MaxTTL: 5000}
}

// createSKU creates a SKU that shard 0 anchors.
func (s *shardFixture) createSKU(name string, units allocator.Quantity, p allocator.Policy) allocator.SKU {
	s.Helper()
	id := skuAnchoredAt(name, 0)
	s.mustApply(&allocator.PutSKU{SKU: id, HasOnHand: true, OnHand: units, Policy: p})
	return id
}

// reserveUnits reserves units of one SKU. A buyer of 0 means no buyer.
func (s *shardFixture) reserveUnits(id allocator.SKU, qty allocator.Quantity, buyer byte) allocator.ReservationID {
	s.Helper()
	c := &allocator.Reserve{Key: s.nextKey(), Lines: []allocator.Line{{SKU: id, Quantity: qty}}}
	if buyer != 0 {
		c.Buyer, c.BuyerID = allocator.BuyerHash{buyer}, fmt.Sprint("buyer-", buyer)
	}
	return s.mustApply(c).Reservation.ID
}

// forEachReasonSet runs a test for every subset of the given rejection reasons. The test gets a function that
// reports whether a reason is in the subset, and the code that it must expect.
func forEachReasonSet(t *testing.T, all []allocator.Code, run func(t *testing.T, holds func(allocator.Code) bool, lowest allocator.Code)) {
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
var codeCases = []struct {
	want allocator.Code
	name string
	run  func(s *shardFixture) allocator.Command
}{
	{allocator.CodeOK, "reserve", func(s *shardFixture) allocator.Command {
		return &allocator.Reserve{Key: s.nextKey(), Lines: []allocator.Line{{SKU: s.createSKU("a", 5, unrestrictedPolicy()), Quantity: 5}}}
	}},
	{allocator.CodeSKUUntracked, "restock", func(s *shardFixture) allocator.Command {
		return &allocator.Restock{SKU: s.createSKU("a", 0, allocator.Policy{Untracked: true}), Quantity: 1}
	}},
	{allocator.CodeTrackingFixed, "a policy that tracks an untracked SKU", func(s *shardFixture) allocator.Command {
		return &allocator.PutSKU{SKU: s.createSKU("a", 0, allocator.Policy{Untracked: true})}
	}},
	{allocator.CodeKeyReused, "reserve with another body", func(s *shardFixture) allocator.Command {
		c := allocator.Reserve{Key: s.nextKey(), Lines: []allocator.Line{{SKU: s.createSKU("a", 5, unrestrictedPolicy()), Quantity: 1}}}
		s.mustApply(&c)
		c.Fingerprint = 7
		return &c
	}},
	{allocator.CodeKeyReused, "a reserve's key with the same body for a return", func(s *shardFixture) allocator.Command {
		c := allocator.Reserve{Key: s.nextKey(), Lines: []allocator.Line{{SKU: s.createSKU("a", 5, unrestrictedPolicy()), Quantity: 1}}}
		id := s.mustApply(&c).Reservation.ID
		s.mustApply(&allocator.Confirm{ID: id})
		return &allocator.Return{Key: c.Key, ID: id}
	}},
	{allocator.CodeKeyReused, "a restock's key with the same body for an adjustment", func(s *shardFixture) allocator.Command {
		a := s.createSKU("a", 5, unrestrictedPolicy())
		c := allocator.Restock{Key: s.nextKey(), SKU: a, Quantity: 1}
		s.mustApply(&c)
		return &allocator.Adjust{Key: c.Key, SKU: a, Delta: 1, Reason: "x"}
	}},
	{allocator.CodeKeyExpired, "a key older than the retention in format 4", func(s *shardFixture) allocator.Command {
		*s = *newFixtureInFormat(s.TB, format.Version4)
		return &allocator.Reserve{Key: s.nextKey(), KeyTime: s.LogTime() - fixtureRetention - 1,
			Lines: []allocator.Line{{SKU: s.createSKU("a", 5, unrestrictedPolicy()), Quantity: 1}}}
	}},
	{allocator.CodeOK, "a key older than the retention", func(s *shardFixture) allocator.Command {
		return &allocator.Reserve{Key: s.nextKey(), KeyTime: 1,
			Lines: []allocator.Line{{SKU: s.createSKU("a", 5, unrestrictedPolicy()), Quantity: 1}}}
	}},
	{allocator.CodeOK, "a key just as old as the retention in format 4", func(s *shardFixture) allocator.Command {
		*s = *newFixtureInFormat(s.TB, format.Version4)
		return &allocator.Reserve{Key: s.nextKey(), KeyTime: s.LogTime() - fixtureRetention,
			Lines: []allocator.Line{{SKU: s.createSKU("a", 5, unrestrictedPolicy()), Quantity: 1}}}
	}},
	{allocator.CodeReservationNotFound, "confirm of another shard's id", func(s *shardFixture) allocator.Command {
		id := s.reserveUnits(s.createSKU("a", 5, unrestrictedPolicy()), 1, 0)
		id.Shard = 1
		return &allocator.Confirm{ID: id}
	}},
	{allocator.CodeReservationCanceled, "confirm", func(s *shardFixture) allocator.Command {
		id := s.reserveUnits(s.createSKU("a", 5, unrestrictedPolicy()), 1, 0)
		s.mustApply(&allocator.Cancel{ID: id})
		return &allocator.Confirm{ID: id}
	}},
	{allocator.CodeReservationConfirmed, "cancel", func(s *shardFixture) allocator.Command {
		id := s.reserveUnits(s.createSKU("a", 5, unrestrictedPolicy()), 1, 0)
		s.mustApply(&allocator.Confirm{ID: id})
		return &allocator.Cancel{ID: id}
	}},
	{allocator.CodeReservationWaiting, "confirm", func(s *shardFixture) allocator.Command {
		return &allocator.Confirm{ID: s.mustApply(s.waitCommand(s.createSKU("a", 0, unrestrictedPolicy()), 1)).Reservation.ID}
	}},
	{allocator.CodeReservationNotConfirmed, "return", func(s *shardFixture) allocator.Command {
		return &allocator.Return{Key: s.nextKey(), ID: s.reserveUnits(s.createSKU("a", 5, unrestrictedPolicy()), 1, 0)}
	}},
	{allocator.CodeReturnPeriodOver, "return", func(s *shardFixture) allocator.Command {
		s.mustApply(&allocator.SetReturnWindow{Window: 10})
		id := s.sell(s.createSKU("a", 5, unrestrictedPolicy()), 1, 0)
		s.mustApply(&allocator.Ship{ID: id})
		s.begin(s.LogTime() + 11)
		return s.returnCommand(id)
	}},
	{allocator.CodeLinesExceedReservation, "confirm", func(s *shardFixture) allocator.Command {
		a := s.createSKU("a", 5, unrestrictedPolicy())
		return &allocator.Confirm{ID: s.reserveUnits(a, 2, 0), Lines: []allocator.Line{{SKU: a, Quantity: 3}}}
	}},
	{allocator.CodeReturnSourceRequired, "return", func(s *shardFixture) allocator.Command {
		a := s.createSKU("a", 5, unrestrictedPolicy())
		id := s.sell(a, 3, 0)
		s.mustApply(&allocator.Ship{Key: s.nextKey(), ID: id, Lines: []allocator.Line{{SKU: a, Quantity: 2}}})
		return s.returnCommand(id, allocator.Line{SKU: a, Quantity: 1})
	}},
	{allocator.CodeReservationExpired, "extend", func(s *shardFixture) allocator.Command {
		id := s.reserveUnits(s.createSKU("a", 5, unrestrictedPolicy()), 1, 0)
		s.begin(s.LogTime() + 100)
		return &allocator.Extend{ID: id, TTL: 10}
	}},
	{allocator.CodeSKUNotFound, "reserve", func(s *shardFixture) allocator.Command {
		return &allocator.Reserve{Key: s.nextKey(), Lines: []allocator.Line{{SKU: skuAnchoredAt("none", 0), Quantity: 1}}}
	}},
	{allocator.CodeNoBucket, "reserve", func(s *shardFixture) allocator.Command {
		return &allocator.Reserve{Key: s.nextKey(), Lines: []allocator.Line{{SKU: skuAnchoredAt("none", 1), Quantity: 1}}}
	}},
	{allocator.CodePreconditionFailed, "create only", func(s *shardFixture) allocator.Command {
		return &allocator.PutSKU{SKU: s.createSKU("a", 5, unrestrictedPolicy()), HasOnHand: true, OnHand: 1, Policy: unrestrictedPolicy(), IfNoneMatch: true}
	}},
	{allocator.CodeBookedTooHigh, "count", func(s *shardFixture) allocator.Command {
		a := s.createSKU("a", 5, unrestrictedPolicy())
		return &allocator.InventoryCount{Key: s.nextKey(), SKU: a, Counted: 5, Booked: 6}
	}},
	{allocator.CodeCountTooOld, "a count from before the movement log starts", func(s *shardFixture) allocator.Command {
		a := s.createSKU("a", 5, unrestrictedPolicy())
		s.begin(s.LogTime() + threeDays + 1)
		return &allocator.InventoryCount{Key: s.nextKey(), SKU: a, Counted: 5, At: s.LogTime() - threeDays - 1}
	}},
	{allocator.CodeReturnPeriodOver, "restock for a return whose key may be purged", func(s *shardFixture) allocator.Command {
		a, soldAt := s.createSKU("a", 5, unrestrictedPolicy()), s.LogTime()
		s.sell(a, 1, 0)
		s.purgeRecords()
		s.begin(s.LogTime() + formattest.ReturnWindow)
		return &allocator.Restock{Key: s.nextKey(), SKU: a, Quantity: 1, FollowsReturn: true, ReturnedAfter: soldAt}
	}},
	{allocator.CodeSKUExists, "create again", func(s *shardFixture) allocator.Command {
		return &allocator.PutSKU{SKU: s.createSKU("a", 5, unrestrictedPolicy()), HasOnHand: true, OnHand: 1, Policy: unrestrictedPolicy()}
	}},
	{allocator.CodeSKUHasComponents, "restock", func(s *shardFixture) allocator.Command {
		p := unrestrictedPolicy()
		p.IsBundle = true
		return &allocator.Restock{SKU: s.createSKU("a", 0, p), Quantity: 1}
	}},
	{allocator.CodeSalesNotStopped, "re-enter an order", func(s *shardFixture) allocator.Command {
		return &allocator.ReenterOrder{Key: s.nextKey(), Lines: []allocator.Line{{SKU: s.createSKU("a", 5, unrestrictedPolicy()), Quantity: 1}}}
	}},
	{allocator.CodeKeyRequired, "ship again after a canceled shipment", func(s *shardFixture) allocator.Command {
		id := s.sell(s.createSKU("a", 5, unrestrictedPolicy()), 1, 0)
		s.mustApply(&allocator.Ship{ID: id})
		s.mustApply(&allocator.CancelShipment{Key: s.nextKey(), ID: id})
		return &allocator.Ship{ID: id}
	}},
	{allocator.CodeSKUOnSale, "delete", func(s *shardFixture) allocator.Command {
		return &allocator.DeleteSKU{SKU: s.createSKU("a", 5, unrestrictedPolicy())}
	}},
	{allocator.CodeTokenRequired, "reserve without a token", func(s *shardFixture) allocator.Command {
		p := unrestrictedPolicy()
		p.RequirePurchaseToken = true
		return &allocator.Reserve{Key: s.nextKey(), Lines: []allocator.Line{{SKU: s.createSKU("a", 5, p), Quantity: 1}}}
	}},
	{allocator.CodeOK, "reserve with a token", func(s *shardFixture) allocator.Command {
		p := unrestrictedPolicy()
		p.RequirePurchaseToken = true
		return &allocator.Reserve{Key: s.nextKey(), HasPurchaseToken: true, Lines: []allocator.Line{{SKU: s.createSKU("a", 5, p), Quantity: 1}}}
	}},
	{allocator.CodeBuyerRequired, "reserve", func(s *shardFixture) allocator.Command {
		p := unrestrictedPolicy()
		p.BuyerRequired = true
		return &allocator.Reserve{Key: s.nextKey(), Lines: []allocator.Line{{SKU: s.createSKU("a", 5, p), Quantity: 1}}}
	}},
	{allocator.CodeSKUPaused, "reserve", func(s *shardFixture) allocator.Command {
		a := s.createSKU("a", 5, unrestrictedPolicy())
		s.mustApply(&allocator.SetPaused{SKU: a, Paused: true})
		return &allocator.Reserve{Key: s.nextKey(), Lines: []allocator.Line{{SKU: a, Quantity: 1}}}
	}},
	{allocator.CodeSaleNotOpen, "the first moment that is closed", func(s *shardFixture) allocator.Command {
		p := unrestrictedPolicy()
		p.SaleEnds = s.LogTime()
		return &allocator.Reserve{Key: s.nextKey(), Lines: []allocator.Line{{SKU: s.createSKU("a", 5, p), Quantity: 1}}}
	}},
	{allocator.CodeOK, "the first moment that is open", func(s *shardFixture) allocator.Command {
		p := unrestrictedPolicy()
		p.SaleStarts, p.SaleEnds = s.LogTime(), s.LogTime()+1
		return &allocator.Reserve{Key: s.nextKey(), Lines: []allocator.Line{{SKU: s.createSKU("a", 5, p), Quantity: 1}}}
	}},
	{allocator.CodeWouldBackorder, "reserve only units in stock", func(s *shardFixture) allocator.Command {
		p := unrestrictedPolicy()
		p.BackorderLimit = 1
		return &allocator.Reserve{Key: s.nextKey(), Lines: []allocator.Line{{SKU: s.createSKU("a", 0, p), Quantity: 1}}, HasAlternatives: true, NoBackorder: allocator.NewLineSet(0)}
	}},
	{allocator.CodeWouldSucceed, "reserve only to obtain a rejection", func(s *shardFixture) allocator.Command {
		lines := []allocator.Line{{SKU: s.createSKU("a", 5, unrestrictedPolicy()), Quantity: 1}}
		return &allocator.Reserve{Key: s.nextKey(), Lines: lines, RejectOnly: true}
	}},
	{allocator.CodeNotWithinLimitGroup, "exchange a SKU without a limit group", func(s *shardFixture) allocator.Command {
		lines := []allocator.Line{{SKU: s.createSKU("a", 5, unrestrictedPolicy()), Quantity: 1}}
		id := s.reserveUnits(lines[0].SKU, 1, 9)
		s.mustApply(&allocator.Confirm{ID: id})
		return &allocator.Exchange{Key: s.nextKey(), ID: id, RemovedLines: lines, WithinLimitGroup: true}
	}},
	{allocator.CodeReservationBackordered, "ship all of a pre-order", func(s *shardFixture) allocator.Command {
		p := unrestrictedPolicy()
		p.BackorderLimit = 1
		id := s.reserveUnits(s.createSKU("a", 0, p), 1, 9)
		s.mustApply(&allocator.Confirm{ID: id})
		return &allocator.Ship{ID: id}
	}},
	{allocator.CodeReservationShipped, "exchange shipped units", func(s *shardFixture) allocator.Command {
		sku := s.createSKU("a", 5, unrestrictedPolicy())
		id := s.reserveUnits(sku, 1, 9)
		s.mustApply(&allocator.Confirm{ID: id})
		s.mustApply(&allocator.Ship{ID: id})
		return &allocator.Exchange{Key: s.nextKey(), ID: id, Lines: []allocator.Line{{SKU: sku, Quantity: 1}}}
	}},
	{allocator.CodeExchangeExceedsCartLimits, "exchange for too many SKUs", func(s *shardFixture) allocator.Command {
		c := &allocator.Exchange{Key: s.nextKey(), ID: s.reserveUnits(s.createSKU("a", 5, unrestrictedPolicy()), 1, 9)}
		s.mustApply(&allocator.Confirm{ID: c.ID})
		for i := range allocator.MaxLines {
			c.Lines = append(c.Lines, allocator.Line{SKU: allocator.SKU(fmt.Sprintf("b%04d", i)), Quantity: 1})
		}
		return c
	}},
	{allocator.CodeQuantityLimitExceeded, "reserve", func(s *shardFixture) allocator.Command {
		p := unrestrictedPolicy()
		p.MaxPerReservation = 2
		return &allocator.Reserve{Key: s.nextKey(), Lines: []allocator.Line{{SKU: s.createSKU("a", 5, p), Quantity: 3}}}
	}},
	{allocator.CodeTTLLimitExceeded, "reserve", func(s *shardFixture) allocator.Command {
		return &allocator.Reserve{Key: s.nextKey(), TTL: 5001, Lines: []allocator.Line{{SKU: s.createSKU("a", 5, unrestrictedPolicy()), Quantity: 1}}}
	}},
	{allocator.CodeBuyerLimitExceeded, "reserve", func(s *shardFixture) allocator.Command {
		p := unrestrictedPolicy()
		p.MaxPerBuyer = 2
		a := s.createSKU("a", 5, p)
		s.reserveUnits(a, 2, 9)
		return &allocator.Reserve{Key: s.nextKey(), Buyer: allocator.BuyerHash{9}, BuyerID: "buyer-9", Lines: []allocator.Line{{SKU: a, Quantity: 1}}}
	}},
	{allocator.CodeBuyerCountedElsewhere, "change", func(s *shardFixture) allocator.Command {
		p := unrestrictedPolicy()
		p.MaxPerBuyer = 2
		id := s.reserveUnits(s.createSKU("a", 5, p), 1, 9)
		return &allocator.Change{Key: s.nextKey(), ID: id, NewBuyer: allocator.BuyerHash{8}, NewBuyerID: "buyer-8"}
	}},
	{allocator.CodeWaitlistFull, "wait", func(s *shardFixture) allocator.Command {
		a := s.createSKU("a", 0, unrestrictedPolicy())
		for range ledger.MaxWaitlistEntries / 2 { // This is one shard's share of the waitlist.
			s.mustApply(s.waitCommand(a, 1))
		}
		return s.waitCommand(a, 1)
	}},
	{allocator.CodeInsufficientStock, "reserve", func(s *shardFixture) allocator.Command {
		return &allocator.Reserve{Key: s.nextKey(), Lines: []allocator.Line{{SKU: s.createSKU("a", 5, unrestrictedPolicy()), Quantity: 6}}}
	}},
	{allocator.CodeTooFewAvailableToRemove, "adjust", func(s *shardFixture) allocator.Command {
		a := s.createSKU("a", 5, unrestrictedPolicy())
		s.reserveUnits(a, 3, 0)
		return &allocator.Adjust{SKU: a, Key: s.nextKey(), Delta: -3, Reason: "lost"}
	}},
	{allocator.CodeBuyerHasOpenReservations, "erase", func(s *shardFixture) allocator.Command {
		s.reserveUnits(s.createSKU("a", 5, unrestrictedPolicy()), 1, 9)
		return &allocator.EraseBuyer{Buyer: allocator.BuyerHash{9}, BuyerID: "buyer-9"}
	}},
	{allocator.CodeHomeShardChanged, "reserve", func(s *shardFixture) allocator.Command {
		s.resetToSplitCluster()
		return &allocator.Reserve{Key: ledgertest.KeyForShard(s.nextKey(), 1, 2), Lines: []allocator.Line{{SKU: s.createSKU("a", 5, unrestrictedPolicy()), Quantity: 1}}}
	}},
	{allocator.CodeTransferGap, "transfer in", func(s *shardFixture) allocator.Command {
		return &allocator.TransferIn{From: 1, FirstSeq: 2, Messages: transferMessages(skuAnchoredAt("b", 1), 3)}
	}},
	{allocator.CodeOutboxFull, "transfer out", func(s *shardFixture) allocator.Command {
		return s.fillOutbox(s.createSKU("a", 0, unrestrictedPolicy()))
	}},
}

// waitCommand returns a command that joins the waitlist of a SKU.
func (s *shardFixture) waitCommand(id allocator.SKU, qty allocator.Quantity) allocator.Command {
	return &allocator.JoinWaitlist{Key: s.nextKey(), TTL: 100, Buyer: allocator.BuyerHash{9}, BuyerID: "buyer-9", Lines: []allocator.Line{{SKU: id, Quantity: qty}}}
}

// resetToSplitCluster replaces the state with shard 0 of a cluster that has just been split.
func (s *shardFixture) resetToSplitCluster() {
	state := ledgertest.New(s, ledger.Config{Shards: 2, InUse: 1, Retention: fixtureRetention})
	s.State = state
	s.begin(10_000)
	s.SetActiveShardCount(2)
}

func transferMessages(id allocator.SKU, qty allocator.Quantity) []allocator.Message {
	p := unrestrictedPolicy()
	p.Version = 1
	return []allocator.Message{{Kind: allocator.MessageUnits, SKU: id, Quantity: qty, Policy: p}}
}

// fillOutbox fills the outbox to shard 1 with policy messages of an empty SKU. It returns the command that it used.
func (s *shardFixture) fillOutbox(id allocator.SKU) allocator.Command {
	s.Helper()
	wire := (&allocator.TransferOut{SKU: id, To: 1, Quantity: 1, OpenBucket: true}).AppendTo(nil)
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
			return &allocator.TransferOut{SKU: id, To: 1, Quantity: 1, OpenBucket: true}
		}
	}
	s.Fatal("the outbox accepted two million messages, want it to become full")
	return nil
}

func TestEveryCodeIsProduced(t *testing.T) {
	seen := map[allocator.Code]bool{}
	for _, row := range codeCases {
		t.Run(row.want.String()+"/"+row.name, func(t *testing.T) {
			s := newFixture(t)
			cmd := row.run(s)
			r := s.expectCode(cmd, row.want)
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
