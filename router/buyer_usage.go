package router

import (
	"context"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/router/plan"
)

// ReadBuyerUsage returns how many units of a SKU count against a buyer's limit. The buyer's home shard has the count, but
// may not know the SKU. anchor is the SKU as ReadAtAnchor returned it.
func (r *skuOps) ReadBuyerUsage(ctx context.Context, anchor *allocator.BucketReport, buyerID string) (api.Buyer, error) {
	res, err := r.countBuyerUnits(ctx, anchor, buyerID, allocator.CountBuyerUnits{})
	return api.Buyer{SKU: string(anchor.SKU), BuyerID: buyerID, Counted: int64(res.UnitCount), MaxPerBuyer: int64(anchor.Policy.MaxPerBuyer)}, err
}

// ResetBuyerUsage resets one buyer, whose earlier reservations and purchases never count again. It can be rejected like ResetBuyers.
func (r *Router) ResetBuyerUsage(ctx context.Context, req *ResetRequest, buyerID string) (SKUChangeResult, error) {
	cmd := allocator.CountBuyerUnits{Reset: true}
	var key StoredKey
	if req.Key != "" {
		cmd.Key = r.hasher.sum(domainResetBuyer, req.SKU, buyerID, req.Key)
		cmd.Fingerprint = r.hasher.fingerprint(newCanonicalBody(domainResetBuyer).text(req.SKU))
		cmd.KeyTime = keyTime(req.Key)
		key = StoredKey{r.homeShardOf(buyerID, allocator.Key{}, r.hasher.buyerHash(buyerID)), cmd.Key}
	}
	return r.Apply(ctx, &Write{
		Change:    plan.Change{SKU: req.SKU, Clears: plan.BuyerLimits},
		Key:       key,
		Authorize: req.Authorize,
		Send: func(ctx context.Context, a *Attempt) (SKUChangeResult, error) {
			res, err := r.countBuyerUnits(ctx, a.Anchor, buyerID, cmd)
			return SKUChangeResult{Cleared: int64(res.UnitCount), Replayed: res.Replayed}, err
		},
	})
}

// countBuyerUnits adds the SKU and the buyer to a command, and applies it on the buyer's home shard.
func (r *skuOps) countBuyerUnits(
	ctx context.Context, anchor *allocator.BucketReport, buyerID string, cmd allocator.CountBuyerUnits,
) (allocator.Result, error) {
	cmd.SKU = anchor.SKU
	cmd.LimitGroup = anchor.Policy.LimitGroup
	cmd.Buyer = r.hasher.buyerHash(buyerID)
	return r.propose(ctx, r.homeShardOf(buyerID, allocator.Key{}, cmd.Buyer), &cmd)
}
