package recovery

import (
	"slices"
	"testing"

	"stockade/allocator"
	"stockade/raftfsm/events"
	"stockade/shard/cluster/clusterconfig"
)

// The surviving replica of shard 1 lags, and has not received the erasure of "bob".
func TestErasureThatOneShardLacks(t *testing.T) {
	erasure := func(index uint64, buyerID string) (e events.Event) {
		e.Kind = allocator.EventBuyerErased
		e.At = allocator.Millis(index)
		e.Position.Index = index
		e.Reservation.BuyerID = buyerID
		return e
	}
	r := Recovery{Cluster: &clusterconfig.Cluster{Shards: 3, ConfiguredAnchorShards: 2}, Shards: []Shard{
		{eventsInState: []events.Event{erasure(1, "ann"), erasure(2, "bob"), erasure(11, "eve")}},
		{eventsInState: []events.Event{erasure(1, "ann"), erasure(3, "eve")}},
		{},
	}}
	for i := range r.Shards {
		r.Shards[i].inBackup.header.Index = 10
	}
	if got, want := r.Erasures(), []Erasure{{"bob", 2}, {"eve", 11}}; !slices.Equal(got, want) {
		t.Errorf("the erasures are %v, want %v", got, want)
	}
}

// The event of a shipment by time has no stock levels, so it must not replace the total from an earlier event.
func TestTotalAfterShipmentByTime(t *testing.T) {
	var restock, shipment events.Event
	restock.Kind = allocator.EventRestocked
	restock.SKU.SKU, restock.SKU.OnHand = "hat", 5
	shipment.Kind = allocator.EventShippedByTime
	shipment.SKU.SKU = "hat"
	r := Recovery{Cluster: &clusterconfig.Cluster{Shards: 1}, Shards: []Shard{{eventsAfterState: []events.Event{restock, shipment}}}}
	if got, want := r.Totals(), []Total{{SKU: "hat", OnHand: 5}}; !slices.Equal(got, want) {
		t.Errorf("the totals are %v, want %v", got, want)
	}
}
