package router

import (
	"context"
	"maps"
	"slices"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

// AdmitVisitorsAsync reports how many visitors a waiting room can admit for a SKU, and whether the others should keep
// waiting. It reads the SKU as AvailabilityAsync does. Before it sends the visitors of a sold-out SKU away, it also
// looks for temporary allocations, on a goroutine that ends with that read.
func (r *stockOps) AdmitVisitorsAsync(ctx context.Context, sku string, done func(api.Admission, error)) {
	r.AvailabilityAsync(ctx, AvailabilityQuery{SKU: sku}, func(a api.Availability, err error) {
		admission := toAPIAdmission(&a)
		if err != nil || admission.MoreLater || hasSaleEnded(&a) {
			done(admission, err)
			return
		}
		go func() {
			admission.MoreLater, err = r.expectsAllocatedUnits(ctx, allocator.SKU(a.SKU), allocator.Millis(a.EndsAt))
			done(admission, err)
		}()
	})
}

// toAPIAdmission returns the admission for a SKU that has no temporary allocations.
func toAPIAdmission(a *api.Availability) api.Admission {
	moreLater := !hasSaleEnded(a) && (a.OpensAt != 0 || !a.SoldOut || a.MayReturn)
	admission := api.Admission{SKU: a.SKU, AsOf: a.AsOf, MoreLater: moreLater}
	if a.DrawEndsAt == 0 { // During a draw, few visitors could reserve, because most turns come late.
		admission.Admit = a.Available
	}
	return admission
}

func hasSaleEnded(a *api.Availability) bool {
	return a.Status == api.SaleEnded || a.EndsAt != 0 && a.EndsAt <= a.AsOf // The status of a pause hides the end.
}

// expectsAllocatedUnits reports whether temporary allocations can put a sold-out SKU or bundle on sale again before
// saleEnds, which is 0 for a sale without an end.
func (r *stockOps) expectsAllocatedUnits(ctx context.Context, sku allocator.SKU, saleEnds allocator.Millis) (bool, error) {
	ctx, release, err := r.admitSyncOperation(ctx, allocator.ClassRead)
	if err != nil {
		return false, err
	}
	defer release()
	return r.expectsUnits(ctx, sku, 1, saleEnds)
}

// expectsUnits reports whether a SKU's unsold units, and those that are due back before saleEnds, add up to needed.
func (r *stockOps) expectsUnits(
	ctx context.Context, sku allocator.SKU, needed allocator.Quantity, saleEnds allocator.Millis,
) (bool, error) {
	cut, ok := r.allocationReads.read(ctx, sku)
	if !ok {
		return false, r.readTimeoutError()
	}
	if err := r.requireAllShards(cut); err != nil {
		return false, err
	}
	s, err := stockOf(sku, cut, r.logTime())
	switch {
	case err != nil:
		return false, nil //nolint:nilerr // A SKU that was deleted in the meantime gets no units.
	case s.Anchor.Policy.Untracked:
		return true, nil
	case s.Anchor.Policy.IsBundle:
		components, _ := ComponentsAndMetadata(s.Anchor)
		for _, c := range components {
			if ok, err := r.expectsUnits(ctx, allocator.SKU(c.SKU), allocator.Quantity(c.Quantity), saleEnds); !ok {
				return false, err
			}
		}
		return true, nil
	}
	returning, err := r.countReturningUnits(ctx, s.Cut, saleEnds)
	if err != nil {
		return false, err
	}
	return s.AvailableOrInTransit()+s.Reserved()+max(0, returning-s.Anchor.Shortfall()) >= needed, nil
}

// countReturningUnits returns how many of the units that a SKU has allocated to other SKUs are unsold, and due back
// before saleEnds.
func (r *stockOps) countReturningUnits(
	ctx context.Context, source allocator.Cut, saleEnds allocator.Millis,
) (total allocator.Quantity, err error) {
	byTarget := make(map[allocator.SKU][]allocator.TemporaryAllocation)
	for i := range source {
		for _, a := range source[i].GrantedAllocations {
			if saleEnds == 0 || a.BackAt < saleEnds {
				byTarget[a.SKU] = append(byTarget[a.SKU], a)
			}
		}
	}
	targets := slices.Collect(maps.Keys(byTarget))
	cuts, ok := r.cutReads.readAll(ctx, targets)
	if !ok {
		return 0, r.readTimeoutError()
	}
	for i, sku := range targets {
		if err := r.requireAllShards(cuts[i]); err != nil {
			return 0, err
		}
		var unsold allocator.Quantity
		if target, err := stockOf(sku, cuts[i], r.logTime()); err == nil {
			unsold = max(0, target.AvailableOrInTransit()+target.Reserved()-target.Anchor.NotInWarehouse)
		}
		now := allocator.Millis(r.logTime().UnixMilli())
		for _, a := range byTarget[sku] {
			units := min(a.Units, unsold)
			unsold -= units
			if a.BackAt <= now { // The units may have moved back since the source was read.
				units = a.Units
			}
			total += units
		}
	}
	return total, nil
}

// readCutsWithAllocations is like readCuts, but the reports include GrantedAllocations.
func (r *core) readCutsWithAllocations(ctx context.Context, skus []allocator.SKU) []shardrpc.SKUReadResult {
	r.metrics.allShardReads.Inc()
	return r.dispatcher.ReadCuts(ctx, shardrpc.StockRequest{SKUs: skus, WithPolicies: true, WithAllocations: true})
}
