package router

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

// A SKU with components has a policy, and no stock: its anchor keeps what it consists of with its metadata. The shards
// refuse to reserve it, and the router then asks for the components, see choice.go.

// described is the metadata of a SKU with components.
type described struct {
	Components []api.Component `json:"components"`
	Metadata   json.RawMessage `json:"metadata,omitempty"`
}

// describe is what the anchor shall keep. The error is an *Invalid.
func describe(want *api.PatchSKURequest) ([]byte, error) {
	if len(want.Components) == 0 {
		return want.Metadata, nil
	}
	text, err := json.Marshal(described{want.Components, want.Metadata})
	if err == nil && len(text) > allocator.MaxMetadataLen {
		err = invalid(api.FieldAt("/components", fmt.Sprintf("and metadata together must not exceed %d bytes", allocator.MaxMetadataLen)))
	}
	return text, err
}

// Described reads what an anchor keeps of a SKU beside its policy.
func Described(at *allocator.BucketReport) (components []api.Component, metadata json.RawMessage) {
	if !at.Policy.Composed {
		return nil, at.Metadata
	}
	var d described
	_ = json.Unmarshal(at.Metadata, &d) // describe has written it
	return d.Components, d.Metadata
}

// Wanted is the request that would make a SKU what it is.
func Wanted(at *allocator.BucketReport) api.PatchSKURequest {
	p := &at.Policy
	want := api.PatchSKURequest{SafetyStock: int64(p.SafetyStock), PolicyRequest: api.PolicyRequest(Policy(p))}
	want.Components, want.Metadata = Described(at)
	return want
}

// checkComponents wants each to be a SKU with stock of its own.
func (r *core) checkComponents(ctx context.Context, components []api.Component) error {
	for i, c := range components {
		sku := allocator.SKU(c.SKU)
		at, err := r.dispatch.Bucket(ctx, allocator.Anchor(sku, r.inUse), sku, true)
		switch {
		case err != nil:
			return asUnavailable(err)
		case !at.Known:
			return invalid(api.FieldAt(fmt.Sprintf("/components/%d/sku", i), "must be an existing SKU"))
		case at.Policy.Composed:
			return invalid(api.FieldAt(fmt.Sprintf("/components/%d/sku", i), "must not be a bundle itself"))
		}
	}
	return nil
}

// checkUnneeded returns a *ComponentOf if another SKU consists of this one.
func (r *core) checkUnneeded(ctx context.Context, sku allocator.SKU) error {
	all, err := r.composed(ctx)
	if err != nil {
		return err
	}
	var whole allocator.SKU
	err = r.lookAt(ctx, all, func(of allocator.SKU, found shardrpc.Gathered, _ time.Time) {
		for i := range found.Cut {
			components, _ := Described(&found.Cut[i]) // only the anchor has them
			if slices.ContainsFunc(components, func(c api.Component) bool { return c.SKU == string(sku) }) {
				whole = of
			}
		}
	})
	if err == nil && whole != "" {
		err = &ComponentOf{SKU: sku, Whole: whole}
	}
	return err
}

// composed lists the SKUs with components.
func (r *core) composed(ctx context.Context) (all []allocator.SKU, err error) {
	for anchor := range allocator.ShardID(r.inUse) {
		ask := shardrpc.SKUsRequest{Shard: anchor, Composed: true, Limit: shardrpc.MaxSKUsPerRequest}
		for more := true; more; {
			a, err := r.dispatch.SKUs(ctx, ask)
			rows := a.SKUs
			if err != nil {
				return nil, asUnavailable(err)
			}
			for i := range rows {
				all = append(all, rows[i].SKU)
			}
			if more = len(rows) == ask.Limit; more {
				ask.After = rows[len(rows)-1].SKU
			}
		}
	}
	return all, nil
}

// bundle is a SKU with components, of which somebody wants to know how many there are.
type bundle struct {
	components []api.Component
	of         *api.Availability
	units      int64 // how many its components have units for, whether these are on sale or not
}

type bundles []bundle

// with adds a SKU if it has components.
func (b bundles) with(cut allocator.Cut, of *api.Availability) bundles {
	for i := range cut {
		if at := &cut[i]; at.Known && at.Anchor && at.Policy.Composed {
			components, _ := Described(at)
			b = append(b, bundle{components: components, of: of})
		}
	}
	return b
}

type partsKey struct{}

// WithParts has the requests of a context hold components only if may allows each.
func WithParts(ctx context.Context, may func(sku string) error) context.Context {
	return context.WithValue(ctx, partsKey{}, may)
}

// assemble completes what is known of some bundles: there are as many as their components allow.
func (r *stock) assemble(ctx context.Context, all bundles, strong bool) (err error) {
	parts := make(map[allocator.SKU]shardrpc.Gathered)
	for _, b := range all {
		for _, c := range b.components {
			parts[allocator.SKU(c.SKU)] = shardrpc.Gathered{}
		}
	}
	asOf := r.now()
	if strong {
		for sku := range parts {
			if parts[sku], err = r.exactCut(ctx, sku, true); err != nil {
				return err
			}
		}
	} else if err = r.lookAt(ctx, slices.Collect(maps.Keys(parts)), func(sku allocator.SKU, all shardrpc.Gathered, _ time.Time) {
		all.Waiting = nil
		parts[sku] = all
	}); err != nil {
		return err
	}
	for i := range all {
		b := &all[i]
		b.units, b.of.Available, b.of.InStock, b.of.SoldOut, b.of.MayReturn = math.MaxInt64, math.MaxInt64, math.MaxInt64, false, true
		for _, c := range b.components {
			b.units = min(b.units, int64(availableOnce(parts[allocator.SKU(c.SKU)].Cut))/c.Quantity)
			part, err := r.availability(allocator.SKU(c.SKU), allocator.Quantity(c.Quantity), parts[allocator.SKU(c.SKU)], asOf)
			if err != nil { // it was deleted since
				part = api.Availability{Status: api.SaleSoldOut, SoldOut: true}
			}
			include(b.of, &part)
		}
		b.of.MayReturn = b.of.MayReturn && b.of.SoldOut
	}
	return nil
}

// saleOrder has the reasons why something is not for sale, the first that counts first.
var saleOrder = []api.SaleStatus{api.SalePaused, api.SaleNotOpen, api.SaleEnded, api.SaleSoldOut, api.SaleOn}

// include narrows the availability of a bundle by that of a component.
func include(a, part *api.Availability) {
	a.Status = saleOrder[min(slices.Index(saleOrder, a.Status), slices.Index(saleOrder, part.Status))]
	a.Available = min(a.Available, part.Available)
	if a.Status != api.SaleOn {
		a.Available = 0
	}
	if a.InStock = min(a.InStock, part.InStock, a.Available); part.InStock == 0 {
		a.ExpectedAt = max(a.ExpectedAt, part.ExpectedAt)
	}
	a.SoldOut = a.SoldOut || part.SoldOut
	a.MayReturn = a.MayReturn && (part.MayReturn || !part.SoldOut)
	a.OpensAt = max(a.OpensAt, part.OpensAt)
	if a.EndsAt == 0 || part.EndsAt != 0 && part.EndsAt < a.EndsAt {
		a.EndsAt = part.EndsAt
	}
}
