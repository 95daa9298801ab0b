package shardrpc

import (
	"context"
	"fmt"

	"stockade/allocator"
)

// This file has one Dispatcher method for each kind of SKU lookup at a shard's leader. All lookups are sent as a
// SKULookupRequest. Each method takes at most MaxSKUsPerListOrLookup SKUs, is linearizable, and retries until ctx ends.
// Its error is an *UnavailableError.

// SKUsExist reports for each SKU whether it exists. anchor must be the anchor shard of all the SKUs.
func (d *Dispatcher) SKUsExist(ctx context.Context, anchor allocator.ShardID, skus []allocator.SKU) ([]bool, error) {
	response, err := d.lookupSKUs(ctx, SKULookupRequest{Shard: anchor, SKUs: skus})
	return response.Exists, err
}

// ReadShipmentStates returns the shipment state of each SKU on one shard.
func (d *Dispatcher) ReadShipmentStates(ctx context.Context, shard allocator.ShardID, skus []allocator.SKU) ([]allocator.ShipmentState, error) {
	response, err := d.lookupSKUs(ctx, SKULookupRequest{Shard: shard, SKUs: skus, WithShipmentState: true})
	return response.ShipmentStates, err
}

// WaitlistPosition returns the position of an entry on a SKU's waitlist, starting at 1. It returns 0 if the entry
// is not on the list.
func (d *Dispatcher) WaitlistPosition(
	ctx context.Context, anchor allocator.ShardID, sku allocator.SKU, id allocator.ReservationID,
) (int, error) {
	response, err := d.lookupSKUs(ctx, SKULookupRequest{Shard: anchor, SKUs: []allocator.SKU{sku}, WaitlistEntryID: &id})
	return response.WaitlistPosition, err
}

// PreviewCounts returns the units of each SKU that would be on hand if its inventory count were applied. counts has
// one element per SKU.
func (d *Dispatcher) PreviewCounts(
	ctx context.Context, anchor allocator.ShardID, skus []allocator.SKU, counts []allocator.CountedStock,
) ([]allocator.Quantity, error) {
	response, err := d.lookupSKUs(ctx, SKULookupRequest{Shard: anchor, SKUs: skus, PreviewCounts: counts})
	return response.OnHandAfterCounts, err
}

// PreviewShipments returns the unshipped units of each SKU that one shard sold before the SKU's cutoff.
func (d *Dispatcher) PreviewShipments(
	ctx context.Context, shard allocator.ShardID, skus []allocator.SKU, cutoffs []allocator.Millis,
) ([]allocator.Quantity, error) {
	response, err := d.lookupSKUs(ctx, SKULookupRequest{Shard: shard, SKUs: skus, ShipmentCutoffs: cutoffs})
	return response.UnitsSoldBefore, err
}

// ReadCommittedAt returns the units of each SKU that were committed in one shard at the SKU's time. The result is too low if
// the shard has not logged the departure of some units.
func (d *Dispatcher) ReadCommittedAt(
	ctx context.Context, shard allocator.ShardID, skus []allocator.SKU, times []allocator.Millis,
) ([]allocator.Quantity, error) {
	response, err := d.lookupSKUs(ctx, SKULookupRequest{Shard: shard, SKUs: skus, ShipmentCutoffs: times})
	for i := range min(len(response.UnitsSoldBefore), len(response.UnitsDeparted)) {
		response.UnitsSoldBefore[i] += response.UnitsDeparted[i]
	}
	return response.UnitsSoldBefore, err
}

// ReadFingerprints returns the fingerprint of the request that was applied under each idempotency key, or 0 if the
// key is unused. keys has one element per SKU.
func (d *Dispatcher) ReadFingerprints(
	ctx context.Context, anchor allocator.ShardID, skus []allocator.SKU, keys []allocator.Key,
) ([]allocator.Fingerprint, error) {
	response, err := d.lookupSKUs(ctx, SKULookupRequest{Shard: anchor, SKUs: skus, IdempotencyKeys: keys})
	return response.Fingerprints, err
}

// lookupSKUs sends a request to the shard's leader, and checks that the response covers everything that was requested.
func (d *Dispatcher) lookupSKUs(ctx context.Context, request SKULookupRequest) (response SKULookupResponse, err error) {
	err = d.readFromLeader(ctx, request.Shard, func(ctx context.Context, n Node) (Reason, NodeID, error) {
		var err error
		response, err = n.LookupSKUs(ctx, request)
		complete := len(response.Exists) == len(request.SKUs) &&
			(!request.WithShipmentState || len(response.ShipmentStates) == len(request.SKUs)) &&
			len(response.UnitsSoldBefore) == len(request.ShipmentCutoffs) &&
			len(response.OnHandAfterCounts) == len(request.PreviewCounts) &&
			len(response.Fingerprints) == len(request.IdempotencyKeys)
		if err == nil && response.Reason == ReasonNone && !complete {
			err = fmt.Errorf("requested %d SKUs, received %d", len(request.SKUs), len(response.Exists))
		}
		return response.Reason, response.Leader, err
	})
	return response, err
}
