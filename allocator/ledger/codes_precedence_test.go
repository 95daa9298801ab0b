package ledger_test

// These tests check the precedence of the result codes for each command. See also codes_test.go.

import (
	"fmt"
	"slices"
	"testing"

	"stockade/allocator"
)

var reserveCodes = []allocator.Code{
	allocator.CodeKeyReused, allocator.CodeKeyExpired, allocator.CodeSKUNotFound, allocator.CodeNoBucket,
	allocator.CodeTokenRequired, allocator.CodeSKUPaused, allocator.CodeSaleNotOpen, allocator.CodeQuantityLimitExceeded,
	allocator.CodeTTLLimitExceeded, allocator.CodeBuyerLimitExceeded, allocator.CodeInsufficientStock,
}

// reasonSet reports whether the rejection reason with a given code applies in a test case.
type reasonSet func(allocator.Code) bool

// rejectingPolicy returns a policy that rejects a reservation of 5 units for 50 ms for the given reasons.
func rejectingPolicy(holds reasonSet, now allocator.Millis) allocator.Policy {
	p := unrestrictedPolicy()
	p.RequirePurchaseToken = holds(allocator.CodeTokenRequired)
	if holds(allocator.CodeSaleNotOpen) {
		p.SaleStarts = now + 1
	}
	if holds(allocator.CodeQuantityLimitExceeded) {
		p.MaxPerReservation = 4
	}
	if holds(allocator.CodeTTLLimitExceeded) {
		p.DefaultTTL, p.MaxTTL = 10, 49
	}
	if holds(allocator.CodeBuyerLimitExceeded) {
		p.MaxPerBuyer = 4
	}
	return p
}

// createRejectingSKU creates a SKU and returns a line that is rejected for the given reasons.
func (s *shardFixture) createRejectingSKU(name string, holds reasonSet) allocator.Line {
	units := allocator.Quantity(5)
	if holds(allocator.CodeInsufficientStock) {
		units = 3
	}
	id := s.createSKU(name, units, rejectingPolicy(holds, s.LogTime()))
	if holds(allocator.CodeSKUPaused) {
		s.mustApply(&allocator.SetPaused{SKU: id, Paused: true})
	}
	return allocator.Line{SKU: id, Quantity: 5}
}

// rejectedReserve returns a command that is rejected for those of the given reasons that do not depend on a SKU's
// policy or stock.
func (s *shardFixture) rejectedReserve(holds reasonSet) *allocator.Reserve {
	c := &allocator.Reserve{Key: s.nextKey(), Fingerprint: 1, TTL: 50, Buyer: allocator.BuyerHash{1}, BuyerID: "b"}
	if holds(allocator.CodeKeyReused) {
		first := &allocator.Reserve{Key: c.Key, Fingerprint: 2, Lines: []allocator.Line{{SKU: s.createSKU("other", 5, unrestrictedPolicy()), Quantity: 1}}}
		s.mustApply(first)
	}
	if holds(allocator.CodeKeyExpired) {
		s.MarkRestoredFromBackup(s.LogTime())
		c.KeyTime = s.LogTime() - 1
	}
	if holds(allocator.CodeSKUNotFound) {
		c.Lines = append(c.Lines, allocator.Line{SKU: skuAnchoredAt("nowhere", 0), Quantity: 2})
	}
	if holds(allocator.CodeNoBucket) {
		c.Lines = append(c.Lines, allocator.Line{SKU: skuAnchoredAt("foreign", 1), Quantity: 2})
	}
	return c
}

func sortLines(lines []allocator.Line) {
	slices.SortFunc(lines, func(a, b allocator.Line) int {
		if a.SKU < b.SKU {
			return -1
		}
		return 1
	})
}

// checkShortages checks that a rejection that a transfer could resolve lists every line that lacks units or is
// unknown. Any other rejection must list no lines.
func checkShortages(t *testing.T, r allocator.Result, holds reasonSet) {
	t.Helper()
	want := 0
	if r.Code == allocator.CodeNoBucket || r.Code == allocator.CodeInsufficientStock {
		for _, c := range []allocator.Code{allocator.CodeNoBucket, allocator.CodeInsufficientStock} {
			if holds(c) {
				want++
			}
		}
	}
	if len(r.Shortages) != want {
		t.Errorf("the %v rejection has %d shortages, want %d: %+v", r.Code, len(r.Shortages), want, r.Shortages)
	}
}

func TestReservePrecedenceOnOneLine(t *testing.T) {
	forEachReasonSet(t, reserveCodes, func(t *testing.T, holds func(allocator.Code) bool, lowest allocator.Code) {
		s := newFixture(t)
		c := s.rejectedReserve(holds)
		c.Lines = append(c.Lines, s.createRejectingSKU("target", holds))
		sortLines(c.Lines)
		checkShortages(t, s.expectCode(c, lowest), holds)
	})
}

func TestReservePrecedenceOverManyLines(t *testing.T) {
	policyCodes := reserveCodes[4:]
	forEachReasonSet(t, reserveCodes, func(t *testing.T, holds func(allocator.Code) bool, lowest allocator.Code) {
		s := newFixture(t)
		c := s.rejectedReserve(holds)
		c.Lines = append(c.Lines, s.createRejectingSKU("m-fine", func(allocator.Code) bool { return false }))
		for i, code := range policyCodes {
			if holds(code) { // Later codes get names that sort first.
				name := string(rune('z'-i)) + "-line"
				c.Lines = append(c.Lines, s.createRejectingSKU(name, func(c allocator.Code) bool { return c == code }))
			}
		}
		sortLines(c.Lines)
		checkShortages(t, s.expectCode(c, lowest), holds)
	})
}

// setStatus brings an open reservation into the given status.
func (s *shardFixture) setStatus(id allocator.ReservationID, status allocator.Status) {
	s.Helper()
	switch status {
	case allocator.StatusConfirmed:
		s.mustApply(&allocator.Confirm{ID: id})
	case allocator.StatusCanceled:
		s.mustApply(&allocator.Cancel{ID: id})
	case allocator.StatusExpired:
		r, _ := s.ReservationFromRecord(id)
		s.begin(r.Expires)
	}
	if r, ok := s.ReservationFromRecord(id); !ok || r.Status != status {
		s.Fatalf("reservation is %+v, want %v", r, status)
	}
}

// codesByStatus contains the result code of each command for a reservation in each status. The last three columns
// add a reason with lower precedence: too many units, or too long a TTL.
var codesByStatus = []struct {
	status                                       allocator.Status // Zero stands for an unknown ID.
	confirm, cancel, extend, returnAll           allocator.Code
	confirmTooMuch, extendTooLong, returnTooMuch allocator.Code
}{
	{0,
		allocator.CodeReservationNotFound, allocator.CodeReservationNotFound, allocator.CodeReservationNotFound, allocator.CodeReservationNotFound,
		allocator.CodeReservationNotFound, allocator.CodeReservationNotFound, allocator.CodeReservationNotFound},
	{allocator.StatusReserved,
		allocator.CodeOK, allocator.CodeOK, allocator.CodeOK, allocator.CodeReservationNotConfirmed,
		allocator.CodeLinesExceedReservation, allocator.CodeTTLLimitExceeded, allocator.CodeReservationNotConfirmed},
	{allocator.StatusConfirmed,
		allocator.CodeOK, allocator.CodeReservationConfirmed, allocator.CodeReservationConfirmed, allocator.CodeOK,
		allocator.CodeReservationConfirmed, allocator.CodeReservationConfirmed, allocator.CodeLinesExceedReservation},
	{allocator.StatusCanceled,
		allocator.CodeReservationCanceled, allocator.CodeOK, allocator.CodeReservationCanceled, allocator.CodeReservationNotConfirmed,
		allocator.CodeReservationCanceled, allocator.CodeReservationCanceled, allocator.CodeReservationNotConfirmed},
	{allocator.StatusExpired,
		allocator.CodeReservationExpired, allocator.CodeOK, allocator.CodeReservationExpired, allocator.CodeReservationNotConfirmed,
		allocator.CodeLinesExceedReservation, allocator.CodeReservationExpired, allocator.CodeReservationNotConfirmed},
}

func TestPrecedenceByStatus(t *testing.T) {
	for _, row := range codesByStatus {
		try := func(want allocator.Code, make func(s *shardFixture, id allocator.ReservationID, much []allocator.Line) allocator.Command) {
			t.Helper()
			s := newFixture(t)
			p := unrestrictedPolicy()
			p.LateConfirm = allocator.LateConfirmReject
			a := s.createSKU("a", 5, p)
			id := s.reserveUnits(a, 2, 0)
			if row.status == 0 {
				id.Seq += 1_000_000
			} else {
				s.setStatus(id, row.status)
			}
			cmd := make(s, id, []allocator.Line{{SKU: a, Quantity: 3}})
			r := s.expectCode(cmd, want)
			if row.status != 0 && want != allocator.CodeKeyReused && r.Reservation.ID != id {
				t.Errorf("%T of a %v reservation returned reservation %v, want %v", cmd, row.status, r.Reservation.ID, id)
			}
		}
		type lines = []allocator.Line
		type id = allocator.ReservationID
		try(row.confirm, func(_ *shardFixture, id id, _ lines) allocator.Command { return &allocator.Confirm{ID: id} })
		try(row.confirmTooMuch, func(_ *shardFixture, id id, l lines) allocator.Command { return &allocator.Confirm{ID: id, Lines: l} })
		try(row.cancel, func(_ *shardFixture, id id, _ lines) allocator.Command { return &allocator.Cancel{ID: id} })
		try(row.extend, func(_ *shardFixture, id id, _ lines) allocator.Command { return &allocator.Extend{ID: id, TTL: 500} })
		try(row.extendTooLong, func(_ *shardFixture, id id, _ lines) allocator.Command { return &allocator.Extend{ID: id, TTL: 5001} })
		try(row.returnAll, func(s *shardFixture, id id, _ lines) allocator.Command {
			return &allocator.Return{Key: s.nextKey(), ID: id}
		})
		try(row.returnTooMuch, func(s *shardFixture, id id, l lines) allocator.Command {
			return &allocator.Return{Key: s.nextKey(), ID: id, Lines: l}
		})
		try(allocator.CodeKeyReused, func(s *shardFixture, id id, l lines) allocator.Command { // The key check comes first.
			other := s.reserveUnits(s.createSKU("other", 5, unrestrictedPolicy()), 1, 0)
			s.mustApply(&allocator.Confirm{ID: other})
			c := &allocator.Return{Key: s.nextKey(), Fingerprint: 1, ID: other}
			s.mustApply(c)
			return &allocator.Return{Key: c.Key, Fingerprint: 2, ID: id, Lines: l}
		})
	}
}

// TestLateConfirm tries every combination of reasons against confirming an expired reservation. The result may list
// shortages only if missing units are the sole reason.
func TestLateConfirm(t *testing.T) {
	const reject, paused, buyer, units, partly = 1, 2, 4, 8, 16
	for set := range 32 {
		s := newFixture(t)
		p := unrestrictedPolicy()
		p.MaxPerBuyer = 10
		a := s.createSKU("a", 6, p)
		id := s.reserveUnits(a, 5, 1)
		s.setStatus(id, allocator.StatusExpired)
		if set&units != 0 {
			s.reserveUnits(a, 4, 2)
		}
		if set&reject != 0 {
			p.LateConfirm = allocator.LateConfirmReject
		}
		if set&buyer != 0 {
			p.MaxPerBuyer = 2
		}
		s.mustApply(&allocator.PutSKU{SKU: a, Policy: p})
		s.mustApply(&allocator.SetPaused{SKU: a, Paused: set&paused != 0})
		c := &allocator.Confirm{ID: id}
		if set&partly != 0 { // These 2 units are available and within every limit.
			c.Lines = []allocator.Line{{SKU: a, Quantity: 2}}
		}
		against := set &^ partly
		if set&partly != 0 {
			against &^= units | buyer
		}
		if against == 0 {
			if r := s.mustApply(c); r.Replayed || r.Reservation.Status != allocator.StatusConfirmed {
				t.Errorf("reasons %05b: Confirm returned %+v, want a newly confirmed reservation", set, r)
			}
			continue
		}
		want := allocator.CodeReservationExpired
		if against&^units == paused { // The confirmation may succeed after the pause.
			want = allocator.CodeSKUPaused
		}
		r := s.expectCode(c, want)
		if mendable := against == units; mendable != (len(r.Shortages) == 1) {
			t.Errorf("reasons %05b: Confirm returned the shortages %+v, want one only if just units are missing", set, r.Shortages)
		}
	}
}

// TestPutSKUPrecedence tries all combinations of reasons to reject a PutSKU.
func TestPutSKUPrecedence(t *testing.T) {
	const exists, create, noneMatch, match, safety, reused, full = 1, 2, 4, 8, 16, 32, 64
	roomy, crowded := newFixture(t), newFixture(t)
	crowded.fillOutbox(crowded.createSKU("filler", 0, unrestrictedPolicy()))
	for set := range 128 {
		has := func(bit int) bool { return set&bit != 0 }
		if has(noneMatch) && has(match) { // A command cannot have both conditions.
			continue
		}
		s := roomy
		if has(full) {
			s = crowded
		}
		target := fmt.Sprintf("target%d", set)
		c := &allocator.PutSKU{Key: s.nextKey(), Fingerprint: 1, SKU: skuAnchoredAt(target, 0), Policy: unrestrictedPolicy(), HasOnHand: has(create), IfNoneMatch: has(noneMatch)}
		if has(exists) {
			s.createSKU(target, 5, unrestrictedPolicy())
		}
		if has(create) {
			c.OnHand = 5
		}
		if has(match) {
			c.IfMatch = 2
		}
		if has(safety) {
			c.Policy.SafetyStock = 6
		}
		if has(reused) {
			s.mustApply(&allocator.Restock{Key: c.Key, SKU: s.createSKU("other"+target, 1, unrestrictedPolicy()), Quantity: 1})
		}
		want := allocator.CodeOK
		switch {
		case has(reused):
			want = allocator.CodeKeyReused
		case !has(exists) && !has(create):
			want = allocator.CodeSKUNotFound
		case has(exists) && has(noneMatch) || has(match):
			want = allocator.CodePreconditionFailed
		case has(exists) && has(create):
			want = allocator.CodeSKUExists
		case has(safety):
			want = allocator.CodeTooFewAvailableToRemove
		case has(full) && has(exists): // Creating a SKU sends no messages.
			want = allocator.CodeOutboxFull
		}
		s.expectCode(c, want)
		if t.Failed() {
			t.Fatalf("the checks above failed for the reasons %07b", set)
		}
	}
}

func TestDepositPrecedence(t *testing.T) {
	s := newFixture(t)
	used := s.nextKey()
	s.mustApply(&allocator.Restock{Key: used, SKU: s.createSKU("a", 1, unrestrictedPolicy()), Quantity: 1})
	nowhere, brimful := skuAnchoredAt("nowhere", 0), s.createSKUAtMaxOnHand()
	for _, row := range []struct {
		key  allocator.Key
		sku  allocator.SKU
		qty  allocator.Quantity
		want allocator.Code
	}{
		{used, nowhere, 1, allocator.CodeKeyReused},
		{used, brimful, 1, allocator.CodeKeyReused},
		{s.nextKey(), nowhere, 1, allocator.CodeSKUNotFound},
		{s.nextKey(), nowhere, -1, allocator.CodeSKUNotFound},
		{s.nextKey(), brimful, 1, allocator.CodeQuantityLimitExceeded},
		{s.nextKey(), brimful, -allocator.MaxQuantity, allocator.CodeTooFewAvailableToRemove},
	} {
		s.expectCode(&allocator.Adjust{Key: row.key, Fingerprint: 9, SKU: row.sku, Delta: row.qty, Reason: "x"}, row.want)
		if row.key != used {
			row.key = s.nextKey()
		}
		if row.qty > 0 {
			s.expectCode(&allocator.Restock{Key: row.key, Fingerprint: 9, SKU: row.sku, Quantity: row.qty}, row.want)
		}
	}
	// The count would add a unit to the maximum.
	s.expectCode(&allocator.InventoryCount{Key: s.nextKey(), SKU: brimful, Counted: 1}, allocator.CodeQuantityLimitExceeded)
	s.expectCode(&allocator.SetPaused{SKU: nowhere, Paused: true}, allocator.CodeSKUNotFound)
}

// createSKUAtMaxOnHand creates a SKU with allocator.MaxOnHand units, nearly all of which are reserved.
func (s *shardFixture) createSKUAtMaxOnHand() allocator.SKU {
	p := unrestrictedPolicy()
	id := s.createSKU("brimful", allocator.MaxQuantity, p)
	for range allocator.MaxOnHand/allocator.MaxQuantity - 1 { // Add 999 more of the largest restocks.
		s.reserveUnits(id, allocator.MaxQuantity, 0)
		s.mustApply(&allocator.Restock{Key: s.nextKey(), SKU: id, Quantity: allocator.MaxQuantity})
	}
	s.reserveUnits(id, 1, 0)
	return id
}

func TestTransferPrecedence(t *testing.T) {
	s := newFixture(t)
	empty, last := s.createSKU("a", 0, unrestrictedPolicy()), s.createSKU("b", 4, unrestrictedPolicy())
	out := s.fillOutbox(empty)
	s.expectCode(out, allocator.CodeOutboxFull)
	s.expectCode(&allocator.TransferOut{SKU: last, To: 1, Quantity: 1}, allocator.CodeOutboxFull)
	s.expectCode(&allocator.TransferOut{SKU: skuAnchoredAt("none", 0), To: 1, Quantity: 1}, allocator.CodeSKUNotFound)
	s.expectCode(&allocator.TransferOut{SKU: skuAnchoredAt("none", 1), To: 1, Quantity: 1}, allocator.CodeNoBucket)
	s.expectCode(&allocator.SetPaused{SKU: last, Paused: true}, allocator.CodeOutboxFull)
	s.mustApply(&allocator.SetPaused{SKU: last, Paused: false})         // Nothing changes, so no message is sent.
	s.mustApply(&allocator.TransferOut{SKU: empty, To: 1, Quantity: 1}) // There are no units to send.
	s.mustApply(&allocator.TransferAck{To: 1, ThroughSeq: 1})
	if r := s.mustApply(&allocator.TransferOut{SKU: last, To: 1, Quantity: 1}); r.UnitCount != 1 {
		t.Errorf("after an acknowledgment, TransferOut returned %+v, want 1 granted unit", r)
	}
	s.expectCode(&allocator.TransferOut{SKU: last, To: 1, Quantity: 1}, allocator.CodeOutboxFull)
}
