package ledger_test

// These tests check how long records are kept and which data outlives them. They also cover the limits of log time.

import (
	"math"
	"math/rand/v2"
	"reflect"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/testutil/suite"
)

// advanceTime advances the log time in steps, as a busy leader would.
func (s *shardFixture) advanceTime(span, step allocator.Millis) {
	s.Helper()
	for end := s.LogTime() + span; s.LogTime() < end; {
		s.begin(min(end, s.LogTime()+step))
	}
}

func TestEndedRecordsArePurged(t *testing.T) {
	s := newFixture(t)
	a := s.createSKU("a", 10_000, unrestrictedPolicy())
	const n = 2000
	ids := make([]allocator.ReservationID, n)
	for i := range ids {
		ids[i] = s.reserveUnits(a, 1, 0)
	}
	for i, id := range ids {
		s.setStatus(id, []allocator.Status{allocator.StatusConfirmed, allocator.StatusCanceled}[i%2])
	}
	s.advanceTime(fixtureRetention-1, 100)
	for _, id := range ids {
		if _, ok := s.ReservationFromRecord(id); !ok {
			t.Fatalf("%v was purged 1 ms before its retention period ended, want it retained", id)
		}
	}
	s.advanceTime(200, 1)
	kept := 0
	for _, id := range ids {
		if _, ok := s.ReservationFromRecord(id); ok {
			kept++
		}
	}
	if kept > 300 || s.Stats().Records > 600 { // Pages that are not full stay.
		t.Errorf("%d reservations and %d records are left, want at most 300 and 600", kept, s.Stats().Records)
	}
	if got := s.FullBucketReport(a).Committed; got != n/2 {
		t.Errorf("committed %d, want %d: units outlive their records", got, n/2)
	}
	s.expectCode(&allocator.Cancel{ID: ids[0]}, allocator.CodeReservationConfirmed) // A sale leaves a receipt.
	s.expectCode(&allocator.Confirm{ID: ids[1]}, allocator.CodeReservationNotFound)
}

// TestManyKeys uses tens of thousands of keys and buyers at once, and releases
// them in another order.
func TestManyKeys(t *testing.T) {
	n := 15_000
	if !suite.Includes(suite.Full) {
		n = 5_000
	}
	s := newFixture(t)
	p := unrestrictedPolicy()
	p.MaxPerBuyer = 1
	a := s.createSKU("a", allocator.Quantity(n), p)
	cmds := make([]allocator.Reserve, n)
	ids := make([]allocator.ReservationID, n)
	for i := range cmds {
		k := s.nextKey()
		cmds[i] = allocator.Reserve{Key: k, Buyer: allocator.BuyerHash(k), BuyerID: "b", Lines: []allocator.Line{{SKU: a, Quantity: 1}}}
		ids[i] = s.mustApply(&cmds[i]).Reservation.ID
	}
	if st := s.Stats(); st.OpenReservations != n || st.BuyerCounters != n || st.Available != 0 {
		t.Fatalf("the stats are %+v, want %d reservations and counters, and no available units", st, n)
	}
	order := rand.New(rand.NewPCG(3, 3)).Perm(n)
	for _, i := range order {
		if r := s.mustApply(&cmds[i]); !r.Replayed || r.Reservation.ID != ids[i] {
			t.Fatalf("the retry of key %d returned %+v, want a replay of %v", i, r, ids[i])
		}
		s.mustApply(&allocator.Cancel{ID: ids[i]})
	}
	s.restart()
	if st := s.Stats(); st.OpenReservations != 0 || st.BuyerCounters != 0 || st.Available != allocator.Quantity(n) {
		t.Fatalf("the stats are %+v, want no reservations or counters, and %d available units", st, n)
	}
	s.begin(s.LogTime() + fixtureRetention)
	for range 500 { // Only a few pages are purged at each timestamp.
		begin(t, s.State, s.LogTime()+1)
	}
	for _, i := range order[:100] {
		onLastPage := ids[i].Seq+256 > ids[n-1].Seq
		if r := s.mustApply(&cmds[i]); r.Replayed && !onLastPage {
			t.Fatalf("after its retention period, key %d returned the replay %+v, want a new reservation", i, r)
		}
	}
}

// TestMemoryIsSteady checks that constant traffic over many retention periods does not increase the number of
// records, even with some long-lived reservations.
func TestMemoryIsSteady(t *testing.T) {
	s := newFixture(t)
	a := s.createSKU("a", 1_000_000, unrestrictedPolicy())
	peak := 0
	for round := range 40 {
		for i := range 200 {
			c := &allocator.Reserve{Key: s.nextKey(), TTL: 50, Lines: []allocator.Line{{SKU: a, Quantity: 1}}}
			if i == 0 {
				c.TTL = 3000
			}
			s.mustApply(c)
		}
		s.advanceTime(fixtureRetention/5, 50)
		if round == 20 {
			peak = s.Stats().Records
		}
	}
	if now := s.Stats().Records; now > peak+600 {
		t.Errorf("%d records after 20 rounds, %d after 40; want at most 600 more", peak, now)
	}
}

// TestOpenReservationKeepsItsPage checks that a page is never purged while it has an open reservation.
func TestOpenReservationKeepsItsPage(t *testing.T) {
	s := newFixture(t)
	a := s.createSKU("a", 10_000, unrestrictedPolicy())
	c := &allocator.Reserve{Key: s.nextKey(), TTL: 5000, Lines: []allocator.Line{{SKU: a, Quantity: 1}}}
	long := s.mustApply(c).Reservation.ID
	for range 1000 {
		s.mustApply(&allocator.Cancel{ID: s.reserveUnits(a, 1, 0)})
	}
	s.advanceTime(4000, 100)
	if r, ok := s.ReservationFromRecord(long); !ok || r.Status != allocator.StatusReserved {
		t.Fatalf("the long-lived reservation is %+v, %v; want it still reserved", r, ok)
	}
	if r := s.mustApply(c); !r.Replayed || r.Reservation.ID != long {
		t.Errorf("the retry returned %+v, want a replay of the long-lived reservation", r)
	}
}

// TestBuyerLimitOutlivesRecords checks that purchases still count against the limit after their records are purged.
func TestBuyerLimitOutlivesRecords(t *testing.T) {
	s := newFixture(t)
	p := unrestrictedPolicy()
	p.MaxPerBuyer = 4
	a := s.createSKU("a", 10_000, p)
	bought := s.reserveUnits(a, 3, 1)
	s.mustApply(&allocator.Confirm{ID: bought})
	for range 600 {
		s.mustApply(&allocator.Cancel{ID: s.reserveUnits(a, 1, 2)})
	}
	s.advanceTime(3*fixtureRetention, 10)
	if _, ok := s.ReservationFromRecord(bought); ok {
		t.Fatal("the record still exists, want it purged before the check")
	}
	c := &allocator.Reserve{Key: s.nextKey(), Buyer: allocator.BuyerHash{1}, BuyerID: "buyer-1", Lines: []allocator.Line{{SKU: a, Quantity: 2}}}
	if r := s.expectCode(c, allocator.CodeBuyerLimitExceeded); r.Available != 1 || r.Limit != 4 {
		t.Errorf("the buyer may take %d of %d, want 1 of 4", r.Available, r.Limit)
	}
	s.reserveUnits(a, 1, 1)
}

// TestExtremeTimestamps checks that a timestamp near the maximum is either rejected or works. An overflow must not
// make a reservation expire at once.
func TestExtremeTimestamps(t *testing.T) {
	for _, stamp := range []allocator.Millis{1 << 50, 1<<50 + 1, 1 << 62, math.MaxInt64 - 1, math.MaxInt64} {
		s := newFixture(t)
		a := s.createSKU("a", 5, unrestrictedPolicy())
		old := s.LogTime()
		if err := s.BeginBatch(stamp); err != nil {
			if s.LogTime() != old {
				t.Errorf("Begin(%d) failed but moved the time to %d, want %d", stamp, s.LogTime(), old)
			}
			continue
		}
		r := s.mustApply(&allocator.Reserve{Key: s.nextKey(), TTL: 5000, Lines: []allocator.Line{{SKU: a, Quantity: 1}}})
		if r.Reservation.Expires != s.LogTime()+5000 || r.Reservation.Expires < stamp {
			t.Errorf("at %d a reservation of 5 s expires at %d, want 5000 ms later", stamp, r.Reservation.Expires)
		}
		if r := s.mustApply(&allocator.Extend{ID: r.Reservation.ID, TTL: 5000}); r.Reservation.Expires < stamp {
			t.Errorf("at %d an extended reservation expires at %d, want a later time", stamp, r.Reservation.Expires)
		}
		if err := s.CheckInvariants(); err != nil {
			t.Errorf("invariant violated at time %d: %v", stamp, err)
		}
	}
	s := newFixture(t)
	if err := s.BeginBatch(-5); err == nil && s.LogTime() != 10_000 {
		t.Errorf("Begin(-5) moved the time to %d, want 10000", s.LogTime())
	}
}

// TestFutureKeyTimeIsNotOld checks that a key time in the far future does not overflow.
func TestFutureKeyTimeIsNotOld(t *testing.T) {
	s := newFixture(t)
	a := s.createSKU("a", 5, unrestrictedPolicy())
	for _, at := range []allocator.Millis{s.LogTime() + 1, 1 << 50, math.MaxInt64 - fixtureRetention + 1, math.MaxInt64} {
		c := &allocator.Reserve{Key: s.nextKey(), KeyTime: at, Lines: []allocator.Line{{SKU: a, Quantity: 1}}}
		if ledger.ValidateCommand(c.AppendTo(nil)) == nil {
			s.mustApply(c)
		}
	}
}

// TestExpiryContinuesAtNextTimestamp makes more reservations due than can expire at one timestamp.
func TestExpiryContinuesAtNextTimestamp(t *testing.T) {
	s := newFixtureWithConfig(t, ledger.Config{Shards: 2, Retention: fixtureRetention, ExpiryPerStamp: 10})
	a := s.createSKU("a", 100, unrestrictedPolicy())
	for range 35 {
		s.reserveUnits(a, 1, 0)
	}
	s.begin(s.LogTime() + 100)
	for _, want := range []int{25, 15, 5, 0} {
		if live := s.Stats().OpenReservations; live != want {
			t.Fatalf("at %d: %d reservations are open, want %d", s.LogTime(), live, want)
		}
		s.begin(s.LogTime()) // Repeating a timestamp does not raise the limit.
		s.begin(s.LogTime() - 1)
		if want == 0 {
			break
		}
		due, ok := s.NextDueTime()
		if !ok || due > s.LogTime()+1 {
			t.Fatalf("the next due time is %d, %v at time %d with %d overdue reservations; want the next millisecond", due, ok, s.LogTime(), want)
		}
		s.begin(s.LogTime() + 1)
	}
}

// TestReplaysReturnOriginalResult checks that a retry gets the original result, regardless of later commands and
// restarts.
func TestReplaysReturnOriginalResult(t *testing.T) {
	s := newFixture(t)
	a, b := s.createSKU("a", 50, unrestrictedPolicy()), skuAnchoredAt("b", 0)
	hold := &allocator.Reserve{Key: s.nextKey(), Fingerprint: 1, Reference: "cart", Lines: []allocator.Line{{SKU: a, Quantity: 9}}}
	first := s.mustApply(hold)
	id := first.Reservation.ID
	create := &allocator.PutSKU{Key: s.nextKey(), SKU: b, HasOnHand: true, OnHand: 5, Policy: unrestrictedPolicy()}
	cmds, answers := []allocator.Command{hold, create}, []allocator.Result{first, s.mustApply(create)}
	do := func(c allocator.Command) { cmds, answers = append(cmds, c), append(answers, s.mustApply(c)) }
	s.begin(s.LogTime() + 5)
	s.mustApply(&allocator.Extend{ID: id, TTL: 500})
	s.mustApply(&allocator.Confirm{ID: id, Lines: []allocator.Line{{SKU: a, Quantity: 7}}})
	do(&allocator.Return{Key: s.nextKey(), ID: id, Lines: []allocator.Line{{SKU: a, Quantity: 2}}})
	do(&allocator.Restock{Key: s.nextKey(), SKU: b, Quantity: 3})
	do(&allocator.PutSKU{Key: s.nextKey(), SKU: b, Policy: unrestrictedPolicy()})
	do(&allocator.Adjust{Key: s.nextKey(), SKU: b, Delta: -1, Reason: "broken"})
	do(&allocator.Return{Key: s.nextKey(), ID: id})
	s.mustApply(&allocator.SetPaused{SKU: b, Paused: true})
	s.begin(s.LogTime() + 5)
	before := s.observableState()
	for range 2 {
		for i, c := range cmds {
			want := answers[i]
			want.Replayed, want.At = true, s.LogTime()
			if c == allocator.Command(hold) { // A confirmed reservation shows its current lines. All its units were returned.
				want.Reservation.Lines = []allocator.Line{{SKU: a}}
				want.Reservation.Returned = []allocator.Line{{SKU: a, Quantity: 7}}
				want.Reservation.UnshippedKnown = true
				want.Reservation.CurrentStatus = allocator.StatusCanceled
			}
			if got := s.expectCode(c, allocator.CodeOK); !sameResult(got, want) {
				t.Errorf("replay of %T:\n got %+v\nwant %+v", c, got, want)
			}
		}
		s.restart()
	}
	if after := s.observableState(); !reflect.DeepEqual(before, after) || s.FullBucketReport(b).Available != 7 {
		t.Errorf("replays changed the state:\nbefore %+v\nafter  %+v", before, after)
	}
}
