package shard

import (
	"slices"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
)

// TestCommittedUnitsIncludeLaterShipments asks a follower, so that the departed units cross the network.
func TestCommittedUnitsIncludeLaterShipments(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.startAll()
		defer c.stopAll()
		leader := c.waitForLeader(0)
		c.apply(leader, 0, putSKU("a", 10).AppendTo(nil))
		order := c.apply(leader, 0, reserve(1, "a", 3).AppendTo(nil)).Reservation.ID
		soldAt := c.apply(leader, 0, (&allocator.Confirm{ID: order}).AppendTo(nil)).At
		<-time.After(time.Second)
		shipment := allocator.Ship{Key: allocator.Key{2}, ID: order, Lines: []allocator.Line{{SKU: "a", Quantity: 2}}}
		shippedAt := c.apply(leader, 0, shipment.AppendTo(nil)).At

		skus, times := []allocator.SKU{"a", "a", "a"}, []allocator.Millis{soldAt, shippedAt - 1, shippedAt}
		got, err := c.otherNode(leader).Dispatcher().ReadCommittedAt(t.Context(), 0, skus, times)
		if want := []allocator.Quantity{0, 3, 1}; err != nil || !slices.Equal(got, want) {
			t.Errorf("ReadCommittedAt returned %d and the error %v, want %d", got, err, want)
		}
	})
}
