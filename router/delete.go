package router

import (
	"context"
	"errors"
	"time"

	"stockade/allocator"
	"stockade/internal/sleep"
	"stockade/shard/shardrpc"
)

// DeleteSKU deletes a SKU. The SKU must be paused or past its sale window on all shards, and must have no reserved
// units or pending shipments. ifMatch is the required version, or 0 for any version.
//
// It can be rejected with CodeSKUNotFound, CodePreconditionFailed, CodeSKUOnSale or CodeBelowReserved. It returns a
// *ComponentInUse if the SKU is a component of a bundle.
func (r *skus) DeleteSKU(ctx context.Context, sku string, ifMatch uint64) error {
	if err := r.upgraded(); err != nil {
		return err
	}
	ctx, end, err := r.during(ctx, anyOther)
	if err != nil {
		return err
	}
	defer end()
	for {
		version, err := r.endedEverywhere(ctx, allocator.SKU(sku), ifMatch)
		if err != nil {
			return err
		}
		_, err = r.change(ctx, sku, &allocator.DeleteSKU{SKU: allocator.SKU(sku), IfMatch: version})
		refusal, _ := errors.AsType[*Refusal](err)
		if refusal == nil || refusal.Code != allocator.CodePreconditionFailed {
			return err
		}
	}
}

// prepareDelete checks on all shards that a SKU can be deleted, and returns its temporarily allocated units to
// their sources. It returns the public version for which the check holds.
func (r *skus) endedEverywhere(ctx context.Context, sku allocator.SKU, ifMatch uint64) (version uint64, err error) {
	at, err := r.AtAnchor(ctx, string(sku))
	if err != nil {
		return 0, err
	}
	if version = at.Policy.PublicVersion(); ifMatch != 0 && ifMatch != version {
		return 0, &Refusal{Code: allocator.CodePreconditionFailed, SKU: sku}
	}
	if e := r.takeEffect(ctx, sku, at.Policy.Version); len(e.PendingShards) > 0 {
		return 0, unavailable(allocator.ShardID(e.PendingShards[0]), shardrpc.ReasonDeadline, time.Time{})
	}
	all, err := r.arrived(ctx, sku)
	if err != nil {
		return 0, err
	}
	now, err := stockOf(sku, all, r.now())
	if err == nil {
		err = now.deletable()
	}
	if err == nil {
		err = r.checkUnneeded(ctx, sku)
	}
	if err == nil {
		err = r.giveBack(ctx, &now)
	}
	return version, err
}

// awaitTransfers reads an exact cut in which no units are in transit. Units that arrived later might belong to an
// allocation that must be returned, and would be lost.
func (r *skus) arrived(ctx context.Context, sku allocator.SKU) (shardrpc.Gathered, error) {
	for {
		all, err := r.exactCut(ctx, sku, true)
		if err != nil || all.InTransit() == 0 {
			return all, err
		}
		if !sleep.For(ctx, maxCutPause) {
			return all, unavailable(allocator.Anchor(sku, r.inUse), shardrpc.ReasonDeadline, time.Time{})
		}
	}
}

// checkDeletable returns a *Rejection if the SKU is on sale or has units that are reserved or awaiting shipment. It
// uses the time of the read, because the log time of an idle shard does not advance.
func (s *Stock) deletable() error {
	now := allocator.Millis(s.AsOf.UnixMilli())
	for i := range s.Cut {
		b := &s.Cut[i]
		if p := &b.Policy; b.Known && !p.Paused && (p.SaleEnds == 0 || now < p.SaleEnds) {
			return &Refusal{Code: allocator.CodeSKUOnSale, SKU: b.SKU}
		}
	}
	held, sums := s.Reserved(), s.Sums()
	if s.Shipping() || sums.Backordered > 0 {
		held += allocator.Quantity(sums.Committed) // These units have yet to be shipped.
	}
	if held > 0 {
		return &Refusal{Code: allocator.CodeBelowReserved, SKU: s.Anchor.SKU, Requested: held}
	}
	return nil
}
