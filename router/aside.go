package router

import (
	"context"
	"errors"
	"fmt"

	"stockade/allocator"
	"stockade/router/api"
)

// Move reassigns units from one SKU to another. The anchor shard of the source SKU applies the command. It can be
// rejected with CodeKeyReused, CodeSKUNotFound, CodeSKUComposed, CodeBelowReserved or CodeQuantityLimitExceeded.
func (r *skus) Move(ctx context.Context, sku, key string, req *api.MoveRequest) (Changed, error) {
	switch {
	case req.ToSKU == sku:
		return Changed{}, invalid(api.FieldAt("/to_sku", "must differ from the source SKU"))
	case backAt(req.BackAt) > allocator.MaxBackAt:
		return Changed{}, invalid(api.FieldAt("/back_at", "must be before 2106"))
	}
	if err := r.upgraded(); err != nil {
		return Changed{}, err
	}
	to, wrong := r.AtAnchor(ctx, req.ToSKU)
	if _, refused := errors.AsType[*Refusal](wrong); wrong != nil && !refused {
		return Changed{}, wrong
	}
	if wrong == nil {
		wrong = r.unfit(&to, req)
	}
	res, err := r.change(ctx, sku, &allocator.MoveStock{
		Key:      r.hash.key(domainMove, sku, key),
		Body:     r.hash.fingerprint(newBody(domainMove).text(sku).text(req.ToSKU).number(req.Quantity).number(int64(req.BackAt))),
		SKU:      allocator.SKU(sku),
		To:       allocator.SKU(req.ToSKU),
		Policy:   to.Policy,
		Quantity: allocator.Quantity(req.Quantity),
		BackAt:   backAt(req.BackAt),
		KeyTime:  r.stockKeyTime(key),
		// A retry of an applied move is replayed even if the target is now invalid.
		Repeat: wrong != nil,
	})
	if refusal, ok := errors.AsType[*Refusal](err); ok && refusal.Code == allocator.CodePreconditionFailed {
		err = wrong
	}
	if err == nil {
		outdateRefusals(ctx)
	}
	return res, err
}

// roundUpToSecond rounds a time up to a full second, which is the precision that the log stores for allocations.
func backAt(at api.Time) allocator.Millis { return (allocator.Millis(at) + 999) / 1000 * 1000 }

// checkMoveTarget returns an error if the target SKU cannot receive the units of a move.
func (r *skus) unfit(to *allocator.BucketReport, req *api.MoveRequest) error {
	onHand := to.Stocked() - to.Elsewhere - to.Short
	switch at := backAt(req.BackAt); {
	case at != 0 && int64(at) <= r.now().UnixMilli():
		return invalid(api.FieldAt("/back_at", "must be in the future"))
	case at != 0 && len(to.Loans) >= allocator.MaxLoans:
		return invalid(api.FieldAt("/back_at", fmt.Sprintf("cannot be set: the target SKU already has the maximum of %d temporary allocations", allocator.MaxLoans)))
	case onHand+allocator.Quantity(req.Quantity) > allocator.MaxOnHand:
		return &Refusal{
			Code:      allocator.CodeQuantityLimitExceeded,
			SKU:       to.SKU,
			Limit:     allocator.MaxOnHand,
			Requested: allocator.Quantity(req.Quantity),
			Available: allocator.MaxOnHand - onHand,
		}
	}
	return nil
}

// returnAllocations moves the temporarily allocated units of a SKU back to their source SKUs, before the SKU is
// deleted. The SKU must have no reserved units.
func (r *skus) giveBack(ctx context.Context, now *Stock) error {
	left := now.Available() - now.Anchor.Short
	for _, l := range now.Anchor.Loans {
		units := min(l.Units, left)
		home, err := r.AtAnchor(ctx, string(l.Home))
		back := &allocator.MoveStock{
			Key:      r.hash.key(domainMove, string(l.SKU), ""),
			SKU:      l.SKU,
			To:       l.Home,
			Policy:   home.Policy,
			Quantity: units,
		}
		if _, refused := errors.AsType[*Refusal](err); refused || home.Policy.Composed {
			// The source SKU was deleted, so the units have nowhere to return to.
			back.Policy = allocator.Policy{Deleted: true}
			back.Back = true
			back.BackAt = l.At
			err = nil
		}
		if err == nil && units > 0 {
			_, err = r.change(ctx, string(l.SKU), back)
		}
		if err != nil {
			return err
		}
		left -= units
	}
	return nil
}
