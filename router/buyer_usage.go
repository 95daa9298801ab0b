package router

import (
	"context"

	"stockade/allocator"
	"stockade/router/api"
)

// ReadBuyerUsage returns how many units of a SKU count against a buyer's limit. The buyer's home shard has the count, but
// may not know the SKU. anchor is the SKU as ReadAtAnchor returned it.
func (r *skuOps) ReadBuyerUsage(ctx context.Context, anchor *allocator.BucketReport, buyerID string) (api.Buyer, error) {
	usage, _, err := r.countBuyerUnits(ctx, anchor, buyerID, allocator.CountBuyerUnits{})
	return usage, err
}

// ResetBuyerUsage is like ReadBuyerUsage, but also restarts the count at 0. Earlier reservations and purchases never count
// again. key may be empty. ResetBuyerUsage can be rejected with CodeKeyExpired.
func (r *skuOps) ResetBuyerUsage(
	ctx context.Context, anchor *allocator.BucketReport, buyerID, key string,
) (before api.Buyer, replayed bool, err error) {
	cmd := allocator.CountBuyerUnits{Reset: true}
	if key != "" {
		cmd.Key = r.hasher.sum(domainResetBuyer, string(anchor.SKU), buyerID, key)
		cmd.Fingerprint = r.hasher.fingerprint(newCanonicalBody(domainResetBuyer).text(string(anchor.SKU)))
		cmd.KeyTime = keyTime(key)
	}
	return r.countBuyerUnits(ctx, anchor, buyerID, cmd)
}

// countBuyerUnits adds the SKU and the buyer to a command, and applies it on the buyer's home shard.
func (r *skuOps) countBuyerUnits(
	ctx context.Context, anchor *allocator.BucketReport, buyerID string, cmd allocator.CountBuyerUnits,
) (usage api.Buyer, replayed bool, err error) {
	cmd.SKU = anchor.SKU
	cmd.LimitGroup = anchor.Policy.LimitGroup
	cmd.Buyer = r.hasher.buyerHash(buyerID)
	res, err := r.propose(ctx, r.homeShardOf(buyerID, allocator.Key{}, cmd.Buyer), &cmd)
	usage = api.Buyer{SKU: string(anchor.SKU), BuyerID: buyerID, Counted: int64(res.UnitCount), MaxPerBuyer: int64(anchor.Policy.MaxPerBuyer)}
	return usage, res.Replayed, err
}
