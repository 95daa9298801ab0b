package router

import (
	"cmp"
	"context"
	"errors"
	"time"

	"stockade/allocator"
	"stockade/internal/sleep"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

// skus are the operations that change SKUs, their counts and their sales.
type skus struct {
	*core
	versions *looks          // see takeEffect
	reading  []chan struct{} // by anchor, with a place for each read under way

	shipSoldSlots []chan struct{} // by shard; see proposeShipSold
}

// anchorReads is how many reads of an anchor are under way at once. They share its barriers, and the connections that nodes
// keep. When thousands of SKUs are changed at once, more would leave leaders no time for their followers.
const anchorReads = 16

func newSKUs(r *core) skus {
	s := skus{r, &looks{ask: r.lookBriefly}, make([]chan struct{}, r.inUse), make([]chan struct{}, r.shards)}
	for i := range s.reading {
		s.reading[i] = make(chan struct{}, anchorReads)
	}
	for i := range s.shipSoldSlots {
		s.shipSoldSlots[i] = make(chan struct{}, maxShipSoldInFlight)
	}
	return s
}

// PutSKURequest creates a SKU or replaces its policy.
type PutSKURequest struct {
	SKU         string
	Key         string // "": none
	IfNoneMatch bool   // only create
	IfMatch     uint64 // only replace this version; 0: any
	Paused      bool   // a new SKU begins like that
	api.PutSKURequest
}

// Changed is the answer to a change of a SKU. It has an Effect if the policy or the sale was changed.
type Changed struct {
	api.SKUVersion
	Created  bool
	Replayed bool // the key was used before; this repeats its first answer

	policyVersion uint64 // The internal version, by which shards confirm that the change has reached them.
}

// PutSKU creates a SKU or replaces its policy, on its anchor. After a replacement it waits
// until all shards use the new policy, and names those that don't yet. Refusals:
// CodeKeyReused, CodeSKUNotFound (a new SKU without OnHand), CodeSKUExists (an existing SKU
// with OnHand), CodePreconditionFailed, CodeBelowReserved (a higher safety stock),
// CodeQuantityLimitExceeded.
func (r *skus) PutSKU(ctx context.Context, req *PutSKURequest) (Changed, error) {
	res, err := r.StoreSKU(ctx, req)
	if err == nil && !res.Created {
		res.Effect = r.takeEffect(ctx, allocator.SKU(res.SKU), res.policyVersion)
		outdateRefusals(ctx) // a lower safety stock puts units on sale
	}
	return res, err
}

// StoreSKU is PutSKU for who changes many SKUs: it does not wait until all shards use the new policy, which they do in a
// moment.
func (r *skus) StoreSKU(ctx context.Context, req *PutSKURequest) (Changed, error) {
	if req.BuyerRequired || req.BackorderLimit > 0 || req.LowAt > 0 || len(req.Components) > 0 {
		if err := r.upgraded(); err != nil {
			return Changed{}, err
		}
	}
	policy := policyOf(&req.PatchSKURequest)
	if policy.NeedsFacts() || req.Paused {
		if err := r.knows(format.Facts); err != nil {
			return Changed{}, err
		}
	}
	metadata, err := describe(&req.PatchSKURequest)
	if err == nil {
		err = r.checkComponents(ctx, req.Components)
	}
	if err != nil {
		return Changed{}, err
	}
	cmd := &allocator.PutSKU{
		Key: r.hash.key(domainPut, req.SKU, req.Key), SKU: allocator.SKU(req.SKU), Policy: policy,
		HasOnHand: req.OnHand != nil, IfNoneMatch: req.IfNoneMatch, IfMatch: req.IfMatch, Metadata: metadata, Paused: req.Paused,
	}
	if req.OnHand != nil {
		cmd.OnHand = allocator.Quantity(*req.OnHand)
	}
	cmd.Body = r.hash.fingerprint(putBody(cmd))
	return r.change(ctx, req.SKU, cmd)
}

// policyOf is the policy that a client wants. What is not given there takes its default.
func policyOf(want *api.PatchSKURequest) allocator.Policy {
	late := allocator.LateConfirmRetake
	if want.LateConfirm == api.LateConfirmReject {
		late = allocator.LateConfirmReject
	}
	maxTTL := cmp.Or(allocator.Millis(want.MaxTTLSeconds)*1000, allocator.MaxTTL)
	return allocator.Policy{
		SafetyStock:       allocator.Quantity(want.SafetyStock),
		BackorderLimit:    allocator.Quantity(want.BackorderLimit),
		ExpectedAt:        allocator.Millis(want.ExpectedAt),
		LowAt:             allocator.Quantity(want.LowAt),
		MaxPerReservation: allocator.Quantity(want.MaxPerReservation),
		MaxPerBuyer:       allocator.Quantity(want.MaxPerBuyer),
		Group:             allocator.GroupOf(want.LimitGroup),
		MaxHold:           allocator.Millis(want.MaxHoldSeconds) * 1000,
		DefaultTTL:        cmp.Or(allocator.Millis(want.DefaultTTLSeconds)*1000, min(allocator.DefaultTTL, maxTTL)),
		MaxTTL:            maxTTL,
		LateConfirm:       late,
		SaleStarts:        allocator.Millis(want.SaleStartsAt),
		SaleEnds:          allocator.Millis(want.SaleEndsAt),
		Watch:             want.Watch,
		RequireToken:      want.RequireToken,
		BuyerRequired:     want.BuyerRequired,
		Composed:          len(want.Components) > 0,
	}
}

func putBody(c *allocator.PutSKU) body {
	p := &c.Policy
	b := newBody(domainPut).text(string(c.SKU)).
		number(int64(p.SafetyStock)).number(int64(p.MaxPerReservation)).number(int64(p.MaxPerBuyer)).
		number(int64(p.DefaultTTL)).number(int64(p.MaxTTL)).number(int64(p.SaleStarts)).number(int64(p.SaleEnds)).
		number(int64(p.LateConfirm)).flags(p.Watch)
	b = b.flags(c.HasOnHand, c.IfNoneMatch).number(int64(c.OnHand)).number(int64(c.IfMatch)).text(string(c.Metadata))
	if p.RequireToken || p.BuyerRequired || p.BackorderLimit|p.LowAt != 0 { // see reserve for new fields
		b = b.flags(p.BuyerRequired, p.RequireToken).number(int64(p.BackorderLimit)).number(int64(p.LowAt))
	}
	if p.Composed {
		b = b.flags(true)
	}
	if p.NeedsFacts() {
		b = b.number(int64(p.ExpectedAt)).number(int64(p.MaxHold)).text(p.Group.String())
	}
	return b
}

// PatchSKU changes a part of a SKU's policy. change gets what there is now, and modifies it. It is called again
// if another change comes between, so that none is lost. Its errors are returned unchanged. ifMatch is the
// required version; 0: any. It is idempotent. Refusals: see PutSKU.
func (r *skus) PatchSKU(ctx context.Context, sku string, ifMatch uint64, change func(*api.PatchSKURequest) error) (Changed, error) {
	for {
		now, err := r.AtAnchor(ctx, sku)
		if err != nil {
			return Changed{}, err
		}
		p := &now.Policy
		if ifMatch != 0 && ifMatch != p.PublicVersion() {
			return Changed{}, &Refusal{Code: allocator.CodePreconditionFailed, SKU: now.SKU}
		}
		req := PutSKURequest{SKU: sku, IfMatch: p.PublicVersion()}
		req.PatchSKURequest = Wanted(&now)
		if err := change(&req.PatchSKURequest); err != nil {
			return Changed{}, err
		}
		if errs := req.Validate(); len(errs) > 0 { // what only a whole policy shows
			return Changed{}, &Invalid{errs}
		}
		res, err := r.PutSKU(ctx, &req)
		refusal, _ := errors.AsType[*Refusal](err)
		if ifMatch != 0 || refusal == nil || refusal.Code != allocator.CodePreconditionFailed {
			return res, err
		}
	}
}

// AtAnchor reads a SKU at its anchor, which has the current policy and all deposits. Refusal:
// CodeSKUNotFound.
func (r *skus) AtAnchor(ctx context.Context, sku string) (b allocator.BucketReport, err error) {
	ctx, end, err := r.during(ctx, anyOther)
	if err != nil {
		return b, err
	}
	defer end()
	name := allocator.SKU(sku)
	anchor := allocator.Anchor(name, r.inUse)
	select {
	case r.reading[anchor] <- struct{}{}:
		defer func() { <-r.reading[anchor] }()
	case <-ctx.Done():
		return b, unavailable(anchor, shardrpc.ReasonDeadline, time.Time{})
	}
	b, err = r.dispatch.Bucket(ctx, anchor, name, true)
	if err == nil && !b.Known {
		err = &Refusal{Code: allocator.CodeSKUNotFound, SKU: name}
	}
	return b, asUnavailable(err)
}

// Restock adds units to a SKU, at its anchor. Refusals: CodeKeyReused,
// CodeSKUNotFound, CodeQuantityLimitExceeded.
func (r *skus) Restock(ctx context.Context, sku, key string, req *api.RestockRequest) (Changed, error) {
	if err := r.dated("/happened_at", req.HappenedAt); err != nil {
		return Changed{}, err
	}
	res, err := r.change(ctx, sku, r.restock(sku, key, req))
	if err == nil {
		outdateRefusals(ctx)
	}
	return res, err
}

func (r *skus) restock(sku, key string, req *api.RestockRequest) *allocator.Restock {
	return &allocator.Restock{
		Key:  r.hash.key(domainRestock, sku, key),
		Body: r.hash.fingerprint(newBody(domainRestock).text(sku).number(req.Quantity).text(req.Reference)),
		SKU:  allocator.SKU(sku), Quantity: allocator.Quantity(req.Quantity), Reference: req.Reference, At: allocator.Millis(req.HappenedAt),
		KeyTime: r.stockKeyTime(key),
	}
}

// Delivered tells of lines of a delivery whether they were restocked with its reference as their key: with which units it must be
// the same.
func (r *skus) Delivered(ctx context.Context, reference string, lines []allocator.Line) (told, same []bool, err error) {
	told, same = make([]bool, len(lines)), make([]bool, len(lines))
	err = r.atAnchors(ctx, len(lines), func(i int) allocator.SKU { return lines[i].SKU }, func(ctx context.Context, ask shardrpc.ExistRequest, part []int) error {
		bodies := make([]allocator.Fingerprint, len(part))
		for n, i := range part {
			cmd := r.restock(string(lines[i].SKU), reference, &api.RestockRequest{Quantity: int64(lines[i].Quantity), Reference: reference})
			ask.Keys, bodies[n] = append(ask.Keys, cmd.Key), cmd.Body
		}
		a, err := r.dispatch.Ask(ctx, ask)
		for n := 0; n < len(part) && err == nil; n++ {
			told[part[n]], same[part[n]] = a.Bodies[n] != 0, a.Bodies[n] == bodies[n]
		}
		return err
	})
	return told, same, err
}

// clockError is how far ahead a shop's clock may be. What is told of a later time is a mistake, such as local time written with a Z.
const clockError = 10 * time.Minute

// dated judges the time in a field that says when something happened. A little in the future is now.
func (r *core) dated(field string, at api.Time) error {
	switch {
	case at == 0:
		return nil
	case at.Time().After(r.now().Add(clockError)):
		return invalid(api.FieldAt(field, "must not be in the future: the server time is "+api.TimeOf(r.now()).String()))
	}
	return r.knows(format.Facts)
}

// outdateRefusals waits until no refusal rests on levels from before a change any more, so that whoever asks
// after its answer finds the units.
func outdateRefusals(ctx context.Context) { sleep.For(ctx, allocator.MaxCutAge*time.Millisecond) }

// Adjust corrects the count of a SKU, at its anchor. Refusals:
// CodeKeyReused, CodeSKUNotFound, CodeBelowReserved, CodeQuantityLimitExceeded.
func (r *skus) Adjust(ctx context.Context, sku, key string, req *api.AdjustRequest) (Changed, error) {
	if req.Delta == 0 {
		return Changed{}, invalid(api.FieldAt("/delta", "must not be 0"))
	}
	if err := r.dated("/happened_at", req.HappenedAt); err != nil {
		return Changed{}, err
	}
	res, err := r.change(ctx, sku, r.adjust(sku, key, req))
	if err == nil && req.Delta > 0 {
		outdateRefusals(ctx)
	}
	return res, err
}

func (r *skus) adjust(sku, key string, req *api.AdjustRequest) *allocator.Adjust {
	return &allocator.Adjust{
		Key:  r.hash.key(domainAdjust, sku, key),
		Body: r.hash.fingerprint(newBody(domainAdjust).text(sku).number(req.Delta).text(req.Reason)),
		SKU:  allocator.SKU(sku), Delta: allocator.Quantity(req.Delta), Reason: req.Reason, At: allocator.Millis(req.HappenedAt),
		KeyTime: r.stockKeyTime(key),
	}
}

// ShipSold tells all shards that what they sold of a SKU before a time has left the house. It is idempotent.
// Refusal: CodeSKUNotFound.
func (r *skus) ShipSold(ctx context.Context, sku string, req *api.ShipSKURequest) (Changed, error) {
	if err := cmp.Or(r.upgraded(), r.dated("/happened_at", req.HappenedAt)); err != nil {
		return Changed{}, err
	}
	at, err := r.AtAnchor(ctx, sku)
	if err == nil {
		err = InParallel(r.shards, r.shards, func(i int) error {
			cmd := &allocator.ShipSold{SKU: at.SKU, Before: allocator.Millis(req.SoldBefore), At: allocator.Millis(req.HappenedAt)}
			return r.proposeShipSold(ctx, allocator.ShardID(i), cmd)
		})
	}
	return Changed{SKUVersion: api.SKUVersion{SKU: sku, Version: at.Policy.PublicVersion()}}, err
}

// SetPaused stops or resumes the sale of a SKU. It waits until all shards have done so, and
// names those that have not yet. It is idempotent. Refusal: CodeSKUNotFound.
func (r *skus) SetPaused(ctx context.Context, sku string, paused bool) (Changed, error) {
	return r.setPaused(ctx, &allocator.SetPaused{SKU: allocator.SKU(sku), Paused: paused})
}

func (r *skus) setPaused(ctx context.Context, cmd *allocator.SetPaused) (Changed, error) {
	res, err := r.change(ctx, string(cmd.SKU), cmd)
	if err == nil {
		res.Effect = r.takeEffect(ctx, cmd.SKU, res.policyVersion)
	}
	return res, err
}

// change applies a command at a SKU's anchor.
func (r *skus) change(ctx context.Context, sku string, cmd allocator.Command) (Changed, error) {
	res, err := r.propose(ctx, allocator.Anchor(allocator.SKU(sku), r.inUse), cmd)
	return Changed{
		SKUVersion: api.SKUVersion{SKU: sku, Version: res.PublicVersion()},
		Created:    res.Created, Replayed: res.Replayed, policyVersion: res.Version,
	}, err
}

// Buyer counts the units of a SKU that count against a buyer's limit; with reset it starts again at 0, and earlier
// reservations and purchases never count again. The buyer's home shard has the count. It may not know the SKU, so
// the anchor is asked first. Refusal: CodeSKUNotFound.
func (r *skus) Buyer(ctx context.Context, sku, buyerID string, reset bool) (b api.Buyer, err error) {
	at, err := r.AtAnchor(ctx, sku)
	if err != nil {
		return b, err
	}
	buyer := r.hash.buyer(buyerID)
	res, err := r.propose(ctx, r.homeOf(buyerID, allocator.Key{}, buyer), &allocator.CountBuyer{SKU: at.SKU, Buyer: buyer, Reset: reset, Group: at.Policy.Group})
	return api.Buyer{SKU: sku, BuyerID: buyerID, Counted: int64(res.Granted), MaxPerBuyer: int64(at.Policy.MaxPerBuyer)}, err
}
