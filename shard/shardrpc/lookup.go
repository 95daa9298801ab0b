package shardrpc

import (
	"context"
	"fmt"

	"stockade/allocator"
)

// This file has one Dispatcher method for each question about SKUs that a shard's leader can respond to. All of them
// are sent as a SKULookupRequest, because released nodes know only that message. Each method takes at most
// MaxSKUsPerRequest SKUs, is linearizable, and retries until ctx ends. Its error is an *UnavailableError.

// SKUsExist reports for each SKU whether it exists. anchor must be the anchor shard of all the SKUs.
func (d *Dispatcher) Exist(ctx context.Context, anchor allocator.ShardID, skus []allocator.SKU) ([]bool, error) {
	response, err := d.lookupSKUs(ctx, ExistRequest{Shard: anchor, SKUs: skus})
	return response.Exist, err
}

// ReadShipmentStates returns the shipment state of each SKU on one shard.
func (d *Dispatcher) Sales(ctx context.Context, shard allocator.ShardID, skus []allocator.SKU) ([]allocator.Sales, error) {
	response, err := d.lookupSKUs(ctx, ExistRequest{Shard: shard, SKUs: skus, Sales: true})
	return response.Sales, err
}

// WaitlistPosition returns the position of an entry on a SKU's waitlist, starting at 1. It returns 0 if the entry
// is not on the list.
func (d *Dispatcher) Place(
	ctx context.Context, anchor allocator.ShardID, sku allocator.SKU, id allocator.ReservationID,
) (int, error) {
	response, err := d.lookupSKUs(ctx, ExistRequest{Shard: anchor, SKUs: []allocator.SKU{sku}, Waits: &id})
	return response.Place, err
}

// PreviewCounts returns the units of each SKU that would be on hand if its inventory count were applied. counts has
// one element per SKU.
func (d *Dispatcher) PreviewCounts(
	ctx context.Context, anchor allocator.ShardID, skus []allocator.SKU, counts []allocator.Counted,
) ([]allocator.Quantity, error) {
	response, err := d.lookupSKUs(ctx, ExistRequest{Shard: anchor, SKUs: skus, Counts: counts})
	return response.OnHand, err
}

// ReadFingerprints returns the fingerprint of the request that was applied under each idempotency key, or 0 if the
// key is unused. keys has one element per SKU.
func (d *Dispatcher) ReadFingerprints(
	ctx context.Context, anchor allocator.ShardID, skus []allocator.SKU, keys []allocator.Key,
) ([]allocator.Fingerprint, error) {
	response, err := d.lookupSKUs(ctx, ExistRequest{Shard: anchor, SKUs: skus, Keys: keys})
	return response.Bodies, err
}

// lookupSKUs sends a request to the shard's leader, and checks that the response covers everything that was requested.
func (d *Dispatcher) lookupSKUs(ctx context.Context, request ExistRequest) (response ExistAnswer, err error) {
	err = d.readFromLeader(ctx, request.Shard, func(n Node) (Reason, NodeID, error) {
		var err error
		response, err = n.Exist(ctx, request)
		complete := len(response.Exist) == len(request.SKUs) &&
			(!request.Sales || len(response.Sales) == len(request.SKUs)) &&
			len(response.OnHand) == len(request.Counts) &&
			len(response.Bodies) == len(request.Keys)
		if err == nil && response.Reason == ReasonNone && !complete {
			err = fmt.Errorf("requested %d SKUs, received %d", len(request.SKUs), len(response.Exist))
		}
		return response.Reason, response.Leader, err
	})
	return response, err
}
