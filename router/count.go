package router

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

// countParallel is how many counts of a batch are made at the same time: enough to share log entries, few enough
// to leave room for sales.
const countParallel = 256

// CountItem is an inventory count to record.
type CountItem struct {
	api.CountItem
	// WrittenAt is CountedAt as the client wrote it, or zero if the two are equal. The request fingerprint contains the
	// written time, so that every release computes the same fingerprint for a retry.
	WrittenAt api.Time
}

// Counted is what became of a count.
type Counted struct {
	api.CountedSKU
	Replayed bool // the key was used before; this repeats its first answer
	Err      error

	policyVersion uint64 // As in Changed.
}

// Counts brings in what was counted of SKUs. The outcomes are in the order of the items. Refusals of an item:
// CodeKeyReused, CodeKeyExpired, CodeSKUNotFound, CodeQuantityLimitExceeded, CodeBookedTooHigh, CodeCountTooOld, and ShippingUnknown. With an error nothing was done.
func (r *skus) Counts(ctx context.Context, items []CountItem) ([]Counted, error) {
	if err := r.upgraded(); err != nil {
		return nil, err
	}
	unknown, err := r.shippingUnknown(ctx, items)
	if err != nil {
		return nil, err
	}
	all := make([]Counted, len(items))
	_ = InParallel(countParallel, len(items), func(i int) error {
		all[i] = r.count(ctx, &items[i], unknown[i])
		return nil
	})
	return all, nil
}

// AfterCounts tells what would be on hand after counts that say when they were made.
func (r *skus) AfterCounts(ctx context.Context, items []*api.CountItem) ([]int64, error) {
	after := make([]int64, len(items))
	return after, r.atAnchors(ctx, len(items), func(i int) allocator.SKU { return allocator.SKU(items[i].SKU) }, func(ctx context.Context, ask shardrpc.ExistRequest, part []int) error {
		for _, i := range part {
			ask.Counts = append(ask.Counts, allocator.Counted{Units: allocator.Quantity(items[i].Counted), At: allocator.Millis(items[i].CountedAt)})
		}
		a, err := r.dispatch.Ask(ctx, ask)
		for n := 0; n < len(part) && err == nil; n++ {
			after[part[n]] = int64(a.OnHand[n])
		}
		return err
	})
}

// atAnchors has a question of format 5 asked about n SKUs, in parts: each is the numbers of some that have the same anchor.
func (r *skus) atAnchors(ctx context.Context, n int, sku func(int) allocator.SKU, ask func(context.Context, shardrpc.ExistRequest, []int) error) error {
	if err := r.knows(format.Facts); err != nil {
		return err
	}
	ctx, end, err := r.during(ctx, anyOther)
	if err != nil {
		return err
	}
	defer end()
	of := make(map[allocator.ShardID][]int)
	for i := range n {
		anchor := allocator.Anchor(sku(i), r.inUse)
		of[anchor] = append(of[anchor], i)
	}
	for anchor, all := range of {
		for part := range slices.Chunk(all, shardrpc.MaxSKUsPerRequest) {
			request := shardrpc.ExistRequest{Shard: anchor}
			for _, i := range part {
				request.SKUs = append(request.SKUs, sku(i))
			}
			if err := ask(ctx, request, part); err != nil {
				return asUnavailable(err)
			}
		}
	}
	return nil
}

// count proposes one count at the SKU's anchor. When it is unknown whether units were shipped, it only finds out whether
// the count was made before.
func (r *skus) count(ctx context.Context, it *CountItem, unknown bool) Counted {
	if err := r.dated("/counted_at", it.CountedAt); err != nil {
		return Counted{CountedSKU: api.CountedSKU{SKU: it.SKU}, Err: err}
	}
	body := newBody(domainCount).text(it.SKU).number(it.Counted).number(it.Booked).text(it.Reason)
	if it.CountedAt != 0 {
		body = body.number(int64(cmp.Or(it.WrittenAt, it.CountedAt)))
	}
	cmd := &allocator.Count{
		Key: r.hash.key(domainCount, it.SKU, it.IdempotencyKey), KeyTime: keyTime(it.IdempotencyKey), Body: r.hash.fingerprint(body),
		SKU: allocator.SKU(it.SKU), Counted: allocator.Quantity(it.Counted), Booked: allocator.Quantity(it.Booked), Reason: it.Reason,
		At: allocator.Millis(it.CountedAt), Repeat: unknown,
	}
	res, err := r.propose(ctx, allocator.Anchor(cmd.SKU, r.inUse), cmd)
	now := api.CountedSKU{SKU: it.SKU, Version: res.PublicVersion(), OnHand: int64(res.Stock.OnHand), Booked: int64(res.Stock.Booked), Short: int64(res.Stock.Short)}
	if refusal, ok := errors.AsType[*Refusal](err); ok && refusal.Code == allocator.CodePreconditionFailed {
		err = ShippingUnknown(it.SKU)
	}
	return Counted{CountedSKU: now, Replayed: res.Replayed, Err: err, policyVersion: res.Version}
}

// shippingUnknown tells of which SKUs some shard has sold units, while no shard was told of any shipment.
func (r *skus) shippingUnknown(ctx context.Context, items []CountItem) ([]bool, error) {
	ctx, end, err := r.during(ctx, anyOther)
	if err != nil {
		return nil, err
	}
	defer end()
	names := make([]allocator.SKU, len(items))
	for i := range items {
		names[i] = allocator.SKU(items[i].SKU)
	}
	shards := make([][]allocator.Sales, r.selling())
	err = InParallel(len(shards), len(shards), func(shard int) (err error) {
		shards[shard], err = r.dispatch.Sales(ctx, allocator.ShardID(shard), names)
		return err
	})
	unknown := make([]bool, len(items))
	for i := range unknown {
		var all allocator.Sales
		for _, s := range shards {
			if err == nil {
				all.Unshipped, all.Shipping = all.Unshipped || s[i].Unshipped, all.Shipping || s[i].Shipping
			}
		}
		unknown[i] = all.Unshipped && !all.Shipping
	}
	return unknown, asUnavailable(err)
}

// Count brings in what was counted of one SKU. If units are missing it waits until all shards know that. The
// refusals are those of Counts.
func (r *skus) Count(ctx context.Context, item CountItem) (Changed, error) {
	sku := item.SKU
	all, err := r.Counts(ctx, []CountItem{item})
	if err != nil {
		return Changed{}, err
	}
	c := &all[0]
	res := Changed{SKUVersion: api.SKUVersion{SKU: sku, Version: c.Version}, Replayed: c.Replayed}
	if c.Err == nil && c.Short > 0 {
		res.Effect = r.takeEffect(ctx, allocator.SKU(sku), c.policyVersion)
	}
	return res, c.Err
}
