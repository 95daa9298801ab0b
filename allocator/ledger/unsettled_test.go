package ledger

import (
	"slices"
	"testing"

	"stockade/allocator"
	"stockade/raftfsm/format"
)

const numSoldOutSKUs = 300

func (c *testShard) expectUnsettled(want ...allocator.SKU) {
	c.t.Helper()
	var got []allocator.SKU
	for bucketNo := range c.stock.unsettledBuckets.all() {
		got = append(got, c.stock.at(bucketNo).sku())
	}
	if !slices.Equal(got, want) {
		c.t.Fatalf("the next scan visits the SKUs %v, want %v", got, want)
	}
	c.checkInvariants()
}

func (c *testShard) expectWaitlisted(want int) {
	c.t.Helper()
	if got := c.Stats().Waitlisted; got != want {
		c.t.Fatalf("%d buyers are waiting, want %d", got, want)
	}
}

func TestSoldOutWaitlistsAreNotVisited(t *testing.T) {
	c := newCatalogShard(t, numSoldOutSKUs, 0, allocator.Policy{})
	lines := cartLines(0, numSoldOutSKUs, 1)
	join := func(line int, eligibleAt allocator.Millis) {
		c.mustApply(&allocator.JoinWaitlist{
			Key: c.nextKey(), Buyer: allocator.BuyerHash{1}, BuyerID: "ann", TTL: 1000,
			Lines: lines[line : line+1], EligibleAt: eligibleAt,
		})
	}
	for line := 1; line < numSoldOutSKUs; line++ {
		join(line, 0)
	}
	c.expectUnsettled()

	dueAt := c.LogTime() + 5
	join(0, dueAt)
	c.mustApply(&allocator.Restock{SKU: lines[0].SKU, Quantity: 1})
	c.restartFromSnapshot()
	c.expectUnsettled(lines[0].SKU)
	c.expectWaitlisted(numSoldOutSKUs)
	c.begin(dueAt)
	c.expectWaitlisted(numSoldOutSKUs - 1)

	c.mustApply(&allocator.SetSalesState{Generation: 1})
	c.mustApply(&allocator.Restock{SKU: lines[7].SKU, Quantity: 1})
	c.expectUnsettled(lines[7].SKU)
	c.mustApply(&allocator.SetSalesState{Generation: 2})
	c.expectWaitlisted(numSoldOutSKUs - 2)
}

// TestDeferredTicketsAreServedInOrderOfQueues restocks two of many backordered SKUs, when the work limit of the timestamp
// has been reached. The queue of the later bucket is older, so its ticket comes first.
func TestDeferredTicketsAreServedInOrderOfQueues(t *testing.T) {
	c := newCatalogShard(t, numSoldOutSKUs, 0, allocator.Policy{BackorderLimit: 1})
	lines := cartLines(0, numSoldOutSKUs, 1)
	ids := make([]allocator.ReservationID, len(lines))
	for i := range slices.Backward(lines) {
		ids[i] = c.reserveLines(lines[i : i+1])
		c.mustApply(&allocator.Confirm{ID: ids[i]})
	}
	c.expectUnsettled()

	c.clock.numTicketsServedAtTimestamp = maxTicketsServedPerTimestamp
	c.mustApply(&allocator.Restock{SKU: lines[3].SKU, Quantity: 1})
	c.mustApply(&allocator.Restock{SKU: lines[9].SKU, Quantity: 1})
	c.restartFromSnapshot()
	c.expectUnsettled(lines[3].SKU, lines[9].SKU)

	c.begin(c.LogTime() + 1)
	var ready []allocator.ReservationID
	for e, err := range allocator.DecodeEvents(c.EncodedEventsOfBatch()) {
		if err != nil {
			t.Fatal(err)
		}
		if e.Kind == allocator.EventPreorderReady {
			ready = append(ready, e.Reservation.ID)
		}
	}
	if want := []allocator.ReservationID{ids[9], ids[3]}; !slices.Equal(ready, want) {
		t.Errorf("the pre-orders %v became ready, want %v", ready, want)
	}
}

// TestSplitUnsettlesWaitlists checks that a waitlist is visited after a split, because its SKU must then keep its stock
// at the anchor.
func TestSplitUnsettlesWaitlists(t *testing.T) {
	c := &testShard{State: newTestStateInFormat(t, Config{Shards: 2, InUse: 1}, format.Newest), t: t}
	c.begin(1000)
	c.mustApply(&allocator.PutSKU{SKU: "a", HasOnHand: true})
	c.mustApply(&allocator.JoinWaitlist{
		Key: c.nextKey(), Buyer: allocator.BuyerHash{1}, BuyerID: "ann", TTL: 1000, Lines: []allocator.Line{{SKU: "a", Quantity: 1}},
	})
	c.expectUnsettled()
	c.SetActiveShardCount(2)
	c.expectUnsettled("a")
}
