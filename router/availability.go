package router

import (
	"context"
	"time"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/shard/levels"
	"stockade/shard/shardrpc"
)

// AvailabilityAsync tells how much of a SKU can be reserved. A strong answer includes everything
// that was answered before; others may be a few milliseconds old. If levels don't have the answer,
// it starts a goroutine that asks the shards. Refusal: CodeSKUNotFound.
func (r *stock) AvailabilityAsync(ctx context.Context, sku string, strong bool, done func(api.Availability, error)) {
	if err := r.enter(ctx, aRead, aPlace); err != nil {
		done(api.Availability{}, err)
		return
	}
	if !strong {
		if a, ok := r.levelled(allocator.SKU(sku)); ok {
			r.leave(aPlace)
			done(a, nil)
			return
		}
	}
	go func() {
		ctx, cancel := bounded(ctx)
		a, err := r.askForAvailability(ctx, allocator.SKU(sku), strong)
		cancel()
		r.leave(aPlace)
		done(a, err)
	}()
}

// askForAvailability asks the shards.
func (r *stock) askForAvailability(ctx context.Context, sku allocator.SKU, strong bool) (api.Availability, error) {
	if strong {
		return r.certified(ctx, sku)
	}
	asOf := r.now()
	all, ok := r.looks.read(ctx, sku)
	if !ok {
		return api.Availability{}, r.lateRead()
	}
	if err := r.complete(all); err != nil {
		return api.Availability{}, err
	}
	all.Waiting = nil // waiting requests don't affect this answer
	a, err := r.availability(sku, 1, all, asOf)
	if err == nil {
		err = r.assemble(ctx, bundles{}.with(all.Cut, &a), false)
	}
	return a, err
}

// Availabilities tells how much of each SKU in a list can be reserved, and which of them don't exist.
func (r *stock) Availabilities(ctx context.Context, skus []allocator.SKU) (known []api.Availability, unknown []string, err error) {
	ctx, end, err := r.during(ctx, aRead)
	if err != nil {
		return nil, nil, err
	}
	defer end()
	known, unknown = make([]api.Availability, 0, len(skus)), []string{}
	var composed bundles // they point into known, which has room for all
	err = r.lookAt(ctx, skus, func(sku allocator.SKU, all shardrpc.Gathered, asOf time.Time) {
		all.Waiting = nil // as for a single one
		a, err := r.availability(sku, 1, all, asOf)
		if err != nil {
			unknown = append(unknown, string(sku))
			return
		}
		known = append(known, a)
		composed = composed.with(all.Cut, &known[len(known)-1])
	})
	if err == nil {
		err = r.assemble(ctx, composed, false)
	}
	if err != nil {
		return nil, nil, err
	}
	return known, unknown, nil
}

// AvailableOf returns the units for sale of each SKU in a list, even if its sale is paused
// or closed. Deleted SKUs are missing in the result.
func (r *stock) AvailableOf(ctx context.Context, skus []allocator.SKU) (map[allocator.SKU]int64, error) {
	ctx, end, err := r.during(ctx, anyOther)
	if err != nil {
		return nil, err
	}
	defer end()
	available, composed := make(map[allocator.SKU]int64, len(skus)), bundles(nil)
	err = r.lookAt(ctx, skus, func(sku allocator.SKU, all shardrpc.Gathered, _ time.Time) {
		if all.Known() {
			available[sku] = int64(availableOnce(all.Cut))
		}
		composed = composed.with(all.Cut, &api.Availability{SKU: string(sku), Status: api.SaleOn})
	})
	if err == nil {
		err = r.assemble(ctx, composed, false)
	}
	for _, b := range composed {
		available[allocator.SKU(b.of.SKU)] = b.units
	}
	return available, err
}

// lateRead returns the error for a read that timed out. It names a shard with an outage, if
// there is one.
func (r *stock) lateRead() error {
	for shard := range allocator.ShardID(r.selling()) {
		if reason, since := r.dispatch.Directory().Trouble(shard); !since.IsZero() {
			return unavailable(shard, reason, since)
		}
	}
	return &Unavailable{Reason: shardrpc.ReasonDeadline, Local: true}
}

// certified asks all shards, and returns the evidence with the answer.
func (r *stock) certified(ctx context.Context, sku allocator.SKU) (api.Availability, error) {
	asOf := r.now()
	all, err := r.exactCut(ctx, sku, true)
	if err != nil {
		return api.Availability{}, err
	}
	a, err := r.availability(sku, 1, all, asOf)
	if composed := (bundles{}).with(all.Cut, &a); err == nil && len(composed) > 0 {
		return a, r.assemble(ctx, composed, true)
	}
	for i := range all.Cut {
		b := &all.Cut[i]
		shard := api.AvailabilityShard{Shard: int(b.Shard), Applied: b.Applied, Available: int64(b.Available), Waiting: all.Waiting[i]}
		for _, f := range b.Flows { // what it has sent, and was not received
			shard.InTransit += int64(all.UnderWay(b.Shard, f))
		}
		a.Shards = append(a.Shards, shard)
	}
	return a, err
}

// levelled answers from levels if they are known and fresh.
func (r *stock) levelled(sku allocator.SKU) (a api.Availability, ok bool) {
	cut, asOf, ok := r.levels.Cut(sku)
	if !ok || time.Since(asOf) > levels.MaxAge {
		return a, false
	}
	a, err := r.availability(sku, 1, shardrpc.Gathered{Cut: cut}, r.now().Add(-time.Since(asOf)))
	return a, err == nil && len(bundles{}.with(cut, &a)) == 0
}

// availability adds up the shards, and tells how often there are so many units. The error is a *Refusal.
func (r *stock) availability(sku allocator.SKU, units allocator.Quantity, all shardrpc.Gathered, asOf time.Time) (api.Availability, error) {
	s, err := stockOf(sku, all, asOf)
	if err != nil {
		return api.Availability{}, err
	}
	now, p := allocator.Millis(r.now().UnixMilli()), &s.Anchor.Policy
	a := api.Availability{
		SKU: string(sku), Status: saleStatus(p, now), SoldOut: s.lacks(units), MayReturn: s.Units() < units && s.Units()+s.Reserved() >= units,
		EndsAt: api.Time(p.SaleEnds), AsOf: api.TimeOf(asOf),
	}
	if r.members.Cluster().Sales.Turn.Stopped() {
		a.Status = api.SalePaused
	}
	if p.SaleStarts > now {
		a.OpensAt = api.Time(p.SaleStarts)
	}
	if p.ExpectedAt > now {
		a.ExpectedAt = api.Time(p.ExpectedAt)
	}
	switch {
	case a.Status != api.SaleOn, p.Composed:
	case a.SoldOut:
		a.Status = api.SaleSoldOut
	default:
		a.Available = int64(availableOnce(s.Cut) / units)
		a.InStock = min(a.Available, int64(max(0, s.Units()-countedTwice(s.Cut)-s.Anchor.Short)/units))
	}
	return a, nil
}

// saleStatus derives the status from a policy, in the order of the state machine's
// refusals.
func saleStatus(p *allocator.Policy, now allocator.Millis) api.SaleStatus {
	switch {
	case p.Paused:
		return api.SalePaused
	case now < p.SaleStarts:
		return api.SaleNotOpen
	case p.SaleEnds != 0 && now >= p.SaleEnds:
		return api.SaleEnded
	}
	return api.SaleOn
}
