package leader

import (
	"testing"
	"testing/synctest"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

// TestWaitlistAndWaitQueueShareOneOrder: people wait in line and on the list by turns. Units come one by one, and go to them in their order.
func TestWaitlistAndWaitQueueShareOneOrder(t *testing.T) {
	runClusterWithLevels(t, 1, 1, func(t *testing.T, c *simCluster) {
		s := c.shards[0]
		s.proposeAndWait(t, &allocator.BeginFacts{}, time.Minute)
		c.createSKU(t, "a", 0)
		var served []func() bool
		for i := range 6 {
			entry := newReserve(i, "a", 1)
			if i%2 == 0 {
				response := s.propose(entry, time.Minute, 30*time.Second)
				served = append(served, func() bool { return len(response) > 0 })
			} else {
				entry.Buyer, entry.TTL = allocator.Buyer{byte(i)}, 600_000
				joined, _ := s.proposeAndWait(t, (*allocator.Wait)(entry), time.Minute)
				served = append(served, func() (held bool) {
					s.Read(func(st *ledger.State) {
						r, _ := st.Reservation(joined.Reservation.ID)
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
					t.Fatalf("%d units have come, and number %d is served: %v", units, i+1, has())
				}
			}
		}
	})
}

// TestWaitlistBehindQueueAccumulatesUnits: what is left when those in line are served is not for newcomers, also if it is too little for the first on the list.
func TestWaitlistBehindQueueAccumulatesUnits(t *testing.T) {
	runClusterWithLevels(t, 1, 1, func(t *testing.T, c *simCluster) {
		s := c.shards[0]
		s.proposeAndWait(t, &allocator.BeginFacts{}, time.Minute)
		c.createSKU(t, "a", 0)
		inLine := s.propose(newReserve(1, "a", 1), time.Minute, 30*time.Second)
		<-time.After(100 * time.Millisecond)
		entry := newReserve(2, "a", 3)
		entry.Buyer, entry.TTL = allocator.Buyer{1}, 600_000
		s.proposeAndWait(t, (*allocator.Wait)(entry), time.Minute)
		s.proposeAndWait(t, &allocator.Restock{SKU: "a", Quantity: 2}, time.Minute)
		<-inLine
		<-time.After(time.Second)
		if res, _ := s.proposeAndWait(t, newReserve(3, "a", 1), time.Minute); res.Code != allocator.CodeInsufficientStock {
			t.Errorf("a newcomer: %v", res.Code)
		}
	})
}

// TestAnyOfAttemptsWaitConcurrently: attempts of one request for two places wait at the same time, and end when one has taken a unit.
func TestAnyOfAttemptsWaitConcurrently(t *testing.T) {
	runClusterWithLevels(t, 1, 1, func(t *testing.T, c *simCluster) {
		s := c.shards[0]
		c.createSKU(t, "a", 0)
		c.createSKU(t, "b", 0)
		first, second := newReserve(1, "a", 1), newReserve(1, "b", 1)
		first.Choice, second.Choice = true, true
		atA, atB := s.propose(first, time.Minute, 30*time.Second), s.propose(second, time.Minute, 30*time.Second)
		<-time.After(time.Second)
		s.proposeAndWait(t, &allocator.Restock{SKU: "b", Quantity: 1}, time.Minute)
		if res, _ := s.proposeAndWait(t, newReserve(2, "b", 1), time.Minute); res.Code != allocator.CodeInsufficientStock {
			t.Errorf("who came later: %v", res.Code)
		}
		if a, b := allocator.ResultCode((<-atA).Result), allocator.ResultCode((<-atB).Result); a != allocator.CodeOK || b != allocator.CodeOK {
			t.Errorf("the attempts: %v, %v", a, b)
		}
		s.proposeAndWait(t, &allocator.Restock{SKU: "a", Quantity: 1}, time.Minute)
		if available, reserved, _ := c.totalLevels("a"); available != 1 || reserved != 0 {
			t.Errorf("of the other place %d are for sale, %d held", available, reserved)
		}
	})
}
