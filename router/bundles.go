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

// A bundle is a SKU with a policy and no stock. Its anchor shard stores the list of components in the SKU's
// metadata. Shards reject a reservation of a bundle, and the router then reserves the components instead (see
// cart_retry.go).

// bundleMetadata is the metadata that the anchor shard stores for a bundle. It wraps the client's own metadata.
type described struct {
	Components []api.Component `json:"components"`
	Metadata   json.RawMessage `json:"metadata,omitempty"`
}

// encodeMetadata returns the metadata that the anchor shard stores for a SKU, including the components of a bundle.
// It returns an *Invalid if the result is too long.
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

// ComponentsAndMetadata decodes the metadata in an anchor shard's report. components is nil unless the SKU is a
// bundle.
func Described(at *allocator.BucketReport) (components []api.Component, metadata json.RawMessage) {
	if !at.Policy.Composed {
		return nil, at.Metadata
	}
	var d described
	_ = json.Unmarshal(at.Metadata, &d) // encodeMetadata wrote it, so it is valid.
	return d.Components, d.Metadata
}

// AsPatch returns the current settings of a SKU as a PATCH request.
func Wanted(at *allocator.BucketReport) api.PatchSKURequest {
	p := &at.Policy
	want := api.PatchSKURequest{SafetyStock: int64(p.SafetyStock), PolicyRequest: api.PolicyRequest(Policy(p))}
	want.Components, want.Metadata = Described(at)
	return want
}

// checkComponents returns an *Invalid if a component does not exist or is itself a bundle.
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

// checkNotComponent returns a *ComponentInUse if the SKU is a component of a bundle.
func (r *core) checkUnneeded(ctx context.Context, sku allocator.SKU) error {
	all, err := r.composed(ctx)
	if err != nil {
		return err
	}
	var whole allocator.SKU
	err = r.lookAt(ctx, all, func(of allocator.SKU, found shardrpc.Gathered, _ time.Time) {
		for i := range found.Cut {
			components, _ := Described(&found.Cut[i]) // Only the anchor shard's report has components.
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

// listBundles returns the names of all bundles in the cluster.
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

// bundleAvailability is a bundle whose availability is being computed from its components.
type bundle struct {
	components []api.Component
	of         *api.Availability // The result, which fillBundleAvailability completes.
	// The number of bundles that the components' stock allows, whether or not they are on sale.
	units int64
}

type bundles []bundle

// appendIfBundle appends the SKU of a cut to the list if that SKU is a bundle.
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

// WithComponentCheck returns a context whose requests may reserve a bundle only if check returns nil for each
// component.
func WithParts(ctx context.Context, may func(sku string) error) context.Context {
	return context.WithValue(ctx, partsKey{}, may)
}

// fillBundleAvailability reads the components of the bundles, and limits each bundle's availability to what its
// components allow.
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
			parts[sku], err = r.exactCut(ctx, sku, true)
			if err != nil {
				return err
			}
		}
	} else {
		skus := slices.Collect(maps.Keys(parts))
		err = r.lookAt(ctx, skus, func(sku allocator.SKU, cut shardrpc.Gathered, _ time.Time) {
			cut.Waiting = nil
			parts[sku] = cut
		})
		if err != nil {
			return err
		}
	}
	for i := range all {
		b := &all[i]
		// Start without any limit. Each component then lowers the values.
		b.units = math.MaxInt64
		b.of.Available = math.MaxInt64
		b.of.InStock = math.MaxInt64
		b.of.SoldOut = false
		b.of.MayReturn = true
		for _, c := range b.components {
			sku := allocator.SKU(c.SKU)
			b.units = min(b.units, int64(availableOnce(parts[sku].Cut))/c.Quantity)
			part, err := r.availability(sku, allocator.Quantity(c.Quantity), parts[sku], asOf)
			if err != nil { // The component was deleted in the meantime.
				part = api.Availability{Status: api.SaleSoldOut, SoldOut: true}
			}
			include(b.of, &part)
		}
		b.of.MayReturn = b.of.MayReturn && b.of.SoldOut
	}
	return nil
}

// statusPrecedence orders the sale statuses. A bundle gets the earliest status that it or any component has.
var saleOrder = []api.SaleStatus{api.SalePaused, api.SaleNotOpen, api.SaleEnded, api.SaleSoldOut, api.SaleOn}

// limitByComponent restricts the availability of a bundle by the availability of one component.
func include(a, part *api.Availability) {
	a.Status = saleOrder[min(slices.Index(saleOrder, a.Status), slices.Index(saleOrder, part.Status))]
	a.Available = min(a.Available, part.Available)
	if a.Status != api.SaleOn {
		a.Available = 0
	}
	a.InStock = min(a.InStock, part.InStock, a.Available)
	if part.InStock == 0 {
		a.ExpectedAt = max(a.ExpectedAt, part.ExpectedAt)
	}
	a.SoldOut = a.SoldOut || part.SoldOut
	a.MayReturn = a.MayReturn && (part.MayReturn || !part.SoldOut)
	a.OpensAt = max(a.OpensAt, part.OpensAt)
	if a.EndsAt == 0 || part.EndsAt != 0 && part.EndsAt < a.EndsAt {
		a.EndsAt = part.EndsAt
	}
}
