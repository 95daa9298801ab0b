package leader

import (
	"testing"
	"testing/synctest"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

// TestWaitlistAndWaitQueueShareOneOrder lets buyers alternately join the wait queue and the waitlist. Units arrive
// one at a time, and must go to the buyers in order of arrival.
func TestWaitlistAndWaitQueueShareOneOrder(t *testing.T) {
	runCluster(t, 1, 1, func(t *testing.T, c *simCluster) {
		s := c.shards[0]
		c.createSKU(t, "a", 0)
		var served []func() bool
		for i := range 6 {
			entry := newReserve(i, "a", 1)
			if i%2 == 0 {
				response := s.propose(entry, time.Minute, 30*time.Second)
				served = append(served, func() bool { return len(response) > 0 })
			} else {
				entry.Buyer, entry.TTL = allocator.BuyerHash{byte(i)}, 600_000
				joined, _ := s.proposeAndWait(t, (*allocator.JoinWaitlist)(entry), time.Minute)
				served = append(served, func() (held bool) {
					s.Read(func(st *ledger.State) {
						r, _ := st.ReservationFromRecord(joined.Reservation.ID)
						held = r.Status == allocator.StatusReserved
					})
					return held
				})
			}
			<-time.After(100 * time.Millisecond)
		}
		for units := 1; units <= len(served); units++ {
			s.proposeAndWait(t, &allocator.Restock{SKU: "a", Quantity: 1}, time.Minute)
			<-time.After(time.Second)
			synctest.Wait()
			for i, has := range served {
				if has() != (i < units) {
					t.Fatalf("after %d units, served is %v for buyer %d, want %v", units, has(), i+1, i < units)
				}
			}
		}
	})
}

// TestWaitlistBehindQueueAccumulatesUnits checks that a unit that remains after the wait queue is served is kept
// for the waitlist, even though its first entry needs more.
func TestWaitlistBehindQueueAccumulatesUnits(t *testing.T) {
	runCluster(t, 1, 1, func(t *testing.T, c *simCluster) {
		s := c.shards[0]
		c.createSKU(t, "a", 0)
		inLine := s.propose(newReserve(1, "a", 1), time.Minute, 30*time.Second)
		<-time.After(100 * time.Millisecond)
		entry := newReserve(2, "a", 3)
		entry.Buyer, entry.TTL = allocator.BuyerHash{1}, 600_000
		s.proposeAndWait(t, (*allocator.JoinWaitlist)(entry), time.Minute)
		s.proposeAndWait(t, &allocator.Restock{SKU: "a", Quantity: 2}, time.Minute)
		<-inLine
		<-time.After(time.Second)
		if res, _ := s.proposeAndWait(t, newReserve(3, "a", 1), time.Minute); res.Code != allocator.CodeInsufficientStock {
			t.Errorf("a new request returned %v, want insufficient stock", res.Code)
		}
	})
}

// TestAnyOfAttemptsWaitConcurrently lets the attempts of one any_of request wait for two locations. Both must end
// when one of them gets a unit.
func TestAnyOfAttemptsWaitConcurrently(t *testing.T) {
	runCluster(t, 1, 1, func(t *testing.T, c *simCluster) {
		s := c.shards[0]
		c.createSKU(t, "a", 0)
		c.createSKU(t, "b", 0)
		first, second := newReserve(1, "a", 1), newReserve(1, "b", 1)
		first.HasAlternatives, second.HasAlternatives = true, true
		atA, atB := s.propose(first, time.Minute, 30*time.Second), s.propose(second, time.Minute, 30*time.Second)
		<-time.After(time.Second)
		s.proposeAndWait(t, &allocator.Restock{SKU: "b", Quantity: 1}, time.Minute)
		if res, _ := s.proposeAndWait(t, newReserve(2, "b", 1), time.Minute); res.Code != allocator.CodeInsufficientStock {
			t.Errorf("a later request returned %v, want insufficient stock", res.Code)
		}
		if a, b := allocator.ResultCode((<-atA).Result), allocator.ResultCode((<-atB).Result); a != allocator.CodeOK || b != allocator.CodeOK {
			t.Errorf("the attempts returned %v and %v, want success for both", a, b)
		}
		s.proposeAndWait(t, &allocator.Restock{SKU: "a", Quantity: 1}, time.Minute)
		if available, reserved, _ := c.totalLevels("a"); available != 1 || reserved != 0 {
			t.Errorf("the other location has %d available and %d reserved units, want 1 and 0", available, reserved)
		}
	})
}
