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

// maxParallelCounts limits how many inventory counts of a batch are proposed concurrently. It is high enough for
// counts to share log entries, and low enough to leave capacity for sales.
const countParallel = 256

// CountItem is an inventory count to record.
type CountItem struct {
	api.CountItem
	// WrittenAt is CountedAt as the client wrote it, or zero if the two are equal. The request fingerprint contains the
	// written time, so that every release computes the same fingerprint for a retry.
	WrittenAt api.Time
}

// CountOutcome is the outcome of one inventory count.
type Counted struct {
	api.CountedSKU
	Replayed bool // The idempotency key was used before, and this is the stored result.
	Err      error

	policyVersion uint64 // See SKUChange.policyVersion.
}

// RecordCounts records inventory counts and returns their outcomes in the order of the items. If it returns an
// error, nothing was applied.
//
// An item can fail with ShippingUnknown, or be rejected with CodeKeyReused, CodeKeyExpired, CodeSKUNotFound,
// CodeQuantityLimitExceeded, CodeBookedTooHigh or CodeCountTooOld.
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

// PreviewCounts returns the on-hand level that each SKU would have after its count. Each item must have the time of
// the count.
func (r *skus) AfterCounts(ctx context.Context, items []*api.CountItem) ([]int64, error) {
	after := make([]int64, len(items))
	skuAt := func(i int) allocator.SKU { return allocator.SKU(items[i].SKU) }
	query := func(ctx context.Context, ask shardrpc.ExistRequest, part []int) error {
		for _, i := range part {
			ask.Counts = append(ask.Counts, allocator.Counted{
				Units: allocator.Quantity(items[i].Counted), At: allocator.Millis(items[i].CountedAt),
			})
		}
		a, err := r.dispatch.Ask(ctx, ask)
		for n := 0; n < len(part) && err == nil; n++ {
			after[part[n]] = int64(a.OnHand[n])
		}
		return err
	}
	return after, r.atAnchors(ctx, len(items), skuAt, query)
}

// queryAnchors groups n SKUs by anchor shard and calls query for each group, in chunks that fit one request. query
// gets a request that lists the SKUs, and their indexes. It requires format 5.
func (r *skus) atAnchors(
	ctx context.Context, n int, sku func(int) allocator.SKU,
	ask func(context.Context, shardrpc.ExistRequest, []int) error,
) error {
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

// proposeCount proposes one inventory count to the SKU's anchor shard. If shippingUnknown is set, the shard only
// replays an earlier count with the same key, and a first attempt fails with ShippingUnknown.
func (r *skus) count(ctx context.Context, it *CountItem, unknown bool) Counted {
	if err := r.dated("/counted_at", it.CountedAt); err != nil {
		return Counted{CountedSKU: api.CountedSKU{SKU: it.SKU}, Err: err}
	}
	body := newBody(domainCount).text(it.SKU).number(it.Counted).number(it.Booked).text(it.Reason)
	if it.CountedAt != 0 {
		body = body.number(int64(cmp.Or(it.WrittenAt, it.CountedAt)))
	}
	cmd := &allocator.Count{
		Key:     r.hash.key(domainCount, it.SKU, it.IdempotencyKey),
		KeyTime: keyTime(it.IdempotencyKey),
		Body:    r.hash.fingerprint(body),
		SKU:     allocator.SKU(it.SKU),
		Counted: allocator.Quantity(it.Counted),
		Booked:  allocator.Quantity(it.Booked),
		Reason:  it.Reason,
		At:      allocator.Millis(it.CountedAt),
		Repeat:  unknown,
	}
	res, err := r.propose(ctx, allocator.Anchor(cmd.SKU, r.inUse), cmd)
	now := api.CountedSKU{
		SKU:     it.SKU,
		Version: res.PublicVersion(),
		OnHand:  int64(res.Stock.OnHand),
		Booked:  int64(res.Stock.Booked),
		Short:   int64(res.Stock.Short),
	}
	if refusal, ok := errors.AsType[*Refusal](err); ok && refusal.Code == allocator.CodePreconditionFailed {
		err = ShippingUnknown(it.SKU)
	}
	return Counted{CountedSKU: now, Replayed: res.Replayed, Err: err, policyVersion: res.Version}
}

// findUnknownShipping reports for each item whether its SKU has sold units although no shipment of it was ever
// reported to any shard.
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

// RecordCount records the inventory count of one SKU. If the count causes a shortfall, it waits until all shards
// know about it. It can be rejected with the same codes as an item of RecordCounts.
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
