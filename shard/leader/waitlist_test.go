package leader

import (
	"testing"
	"testing/synctest"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

// TestListAndLine: people wait in line and on the list by turns. Units come one by one, and go to them in their order.
func TestListAndLine(t *testing.T) {
	withLevels(t, 1, 1, func(t *testing.T, c *simCluster) {
		s := c.shards[0]
		s.do(t, &allocator.BeginFacts{}, time.Minute)
		c.create(t, "a", 0)
		var served []func() bool
		for i := range 6 {
			wish := reserve(i, "a", 1)
			if i%2 == 0 {
				answer := s.propose(wish, time.Minute, 30*time.Second)
				served = append(served, func() bool { return len(answer) > 0 })
			} else {
				wish.Buyer, wish.TTL = allocator.Buyer{byte(i)}, 600_000
				joined, _ := s.do(t, (*allocator.Wait)(wish), time.Minute)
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
			s.do(t, &allocator.Restock{SKU: "a", Quantity: 1}, time.Minute)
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

// TestListBehindLineGathers: what is left when those in line are served is not for newcomers, also if it is too little for the first on the list.
func TestListBehindLineGathers(t *testing.T) {
	withLevels(t, 1, 1, func(t *testing.T, c *simCluster) {
		s := c.shards[0]
		s.do(t, &allocator.BeginFacts{}, time.Minute)
		c.create(t, "a", 0)
		inLine := s.propose(reserve(1, "a", 1), time.Minute, 30*time.Second)
		<-time.After(100 * time.Millisecond)
		wish := reserve(2, "a", 3)
		wish.Buyer, wish.TTL = allocator.Buyer{1}, 600_000
		s.do(t, (*allocator.Wait)(wish), time.Minute)
		s.do(t, &allocator.Restock{SKU: "a", Quantity: 2}, time.Minute)
		<-inLine
		<-time.After(time.Second)
		if res, _ := s.do(t, reserve(3, "a", 1), time.Minute); res.Code != allocator.CodeInsufficientStock {
			t.Errorf("a newcomer: %v", res.Code)
		}
	})
}

// TestChoicesWaitSideBySide: attempts of one request for two places wait at the same time, and end when one has taken a unit.
func TestChoicesWaitSideBySide(t *testing.T) {
	withLevels(t, 1, 1, func(t *testing.T, c *simCluster) {
		s := c.shards[0]
		c.create(t, "a", 0)
		c.create(t, "b", 0)
		first, second := reserve(1, "a", 1), reserve(1, "b", 1)
		first.Choice, second.Choice = true, true
		atA, atB := s.propose(first, time.Minute, 30*time.Second), s.propose(second, time.Minute, 30*time.Second)
		<-time.After(time.Second)
		s.do(t, &allocator.Restock{SKU: "b", Quantity: 1}, time.Minute)
		if res, _ := s.do(t, reserve(2, "b", 1), time.Minute); res.Code != allocator.CodeInsufficientStock {
			t.Errorf("who came later: %v", res.Code)
		}
		if a, b := allocator.ResultCode((<-atA).Result), allocator.ResultCode((<-atB).Result); a != allocator.CodeOK || b != allocator.CodeOK {
			t.Errorf("the attempts: %v, %v", a, b)
		}
		s.do(t, &allocator.Restock{SKU: "a", Quantity: 1}, time.Minute)
		if available, reserved, _ := c.sum("a"); available != 1 || reserved != 0 {
			t.Errorf("of the other place %d are for sale, %d held", available, reserved)
		}
	})
}
