package router

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/router/policy"
	"stockade/shard/shardrpc"
)

// A bundle is a SKU with a policy and no stock. Its anchor shard stores the list of components in the SKU's
// metadata. Shards reject a reservation of a bundle, and the router then reserves the components instead (see
// cart_search.go).

// bundleMetadata is the metadata that the anchor shard stores for a bundle. It wraps the client's own metadata. The ledger's
// index of bundles depends on the order of the fields.
type bundleMetadata struct {
	Components []api.Component `json:"components"`
	Metadata   json.RawMessage `json:"metadata,omitempty"`
}

// encodeMetadata returns the metadata that the anchor shard stores for a SKU, including the components of a bundle.
// It returns an *Invalid if the result is too long.
func encodeMetadata(want *api.PatchSKURequest) ([]byte, error) {
	if len(want.Components) == 0 {
		return want.Metadata, nil
	}
	text, err := json.Marshal(bundleMetadata{want.Components, want.Metadata})
	if err == nil && len(text) > allocator.MaxMetadataLen {
		err = invalidField(api.FieldAt("/components", fmt.Sprintf("and metadata together must not exceed %d bytes", allocator.MaxMetadataLen)))
	}
	return text, err
}

// ComponentsAndMetadata decodes the metadata in an anchor shard's report. components is nil unless the SKU is a
// bundle.
func ComponentsAndMetadata(anchor *allocator.BucketReport) (components []api.Component, metadata json.RawMessage) {
	if !anchor.Policy.IsBundle {
		return nil, anchor.Metadata
	}
	var d bundleMetadata
	_ = json.Unmarshal(anchor.Metadata, &d) // encodeMetadata wrote it, so it is valid.
	return d.Components, d.Metadata
}

// SettingsAsPatch returns the current settings of a SKU as a PATCH request.
func SettingsAsPatch(anchor *allocator.BucketReport) api.PatchSKURequest {
	p := &anchor.Policy
	want := policy.FromStored(p)
	want.Components, want.Metadata = ComponentsAndMetadata(anchor)
	want.Tracked = new(!p.Untracked)
	return want
}

// checkComponents returns an *Invalid if a new component does not exist or is itself a bundle. It skips the current components, so
// that the end of a bundle's sale does not depend on their shards.
func (r *core) checkComponents(ctx context.Context, components, current []api.Component) error {
	ctx, cancel := r.withDeadlineTimer(ctx)
	defer cancel()
	for i, c := range components {
		if slices.ContainsFunc(current, func(known api.Component) bool { return known.SKU == c.SKU }) {
			continue
		}
		sku := allocator.SKU(c.SKU)
		anchor, err := r.dispatcher.ReadBucket(ctx, allocator.AnchorShard(sku, r.anchorShardCount), sku, true)
		switch {
		case err != nil:
			return asUnavailable(err)
		case !anchor.HasBucket:
			return invalidField(api.FieldAt(fmt.Sprintf("/components/%d/sku", i), "must be an existing SKU"))
		case anchor.Policy.IsBundle:
			return invalidField(api.FieldAt(fmt.Sprintf("/components/%d/sku", i), "must not be a bundle itself"))
		}
	}
	return nil
}

// Bundles has the components of some bundles, by the bundles' names.
type Bundles map[string][]api.Component

// ByComponent returns for each component the first bundle, by name, that contains it.
func (b Bundles) ByComponent() map[string]string {
	first := make(map[string]string)
	for bundle, components := range b {
		for _, c := range components {
			if other, known := first[c.SKU]; !known || bundle < other {
				first[c.SKU] = bundle
			}
		}
	}
	return first
}

// BundlesContaining returns the bundles that contain any of the SKUs. Its cost does not depend on the other bundles, except during a
// rolling restart, when the result can include them.
func (r *skuOps) BundlesContaining(ctx context.Context, skus []string) (Bundles, error) {
	names := make(map[allocator.SKU]bool)
	for components := range slices.Chunk(AsSKUs(skus), shardrpc.MaxSKUsPerListOrLookup) {
		if err := r.listBundles(ctx, components, names); err != nil {
			return nil, err
		}
	}
	bundles := make(Bundles, len(names))
	err := r.ForEachAnchor(ctx, slices.Sorted(maps.Keys(names)), func(bundle *Stock) {
		bundles[string(bundle.Anchor.SKU)], _ = ComponentsAndMetadata(bundle.Anchor)
	})
	return bundles, err
}

// listBundles adds the names of the bundles that contain any of the components to a set.
func (r *core) listBundles(ctx context.Context, components []allocator.SKU, names map[allocator.SKU]bool) error {
	ctx, release, err := r.admitSyncOperation(ctx, administrationClass)
	if err != nil {
		return err
	}
	defer release()
	for anchor := range allocator.ShardID(r.anchorShardCount) {
		request := shardrpc.ListSKUsRequest{Shard: anchor, OnlyBundles: true, Components: components, Limit: shardrpc.MaxSKUsPerListOrLookup}
		for hasMore := true; hasMore; {
			page, err := r.dispatcher.ListSKUs(ctx, request)
			if err != nil {
				return asUnavailable(err)
			}
			for i := range page.SKUs {
				names[page.SKUs[i].SKU] = true
				request.After = page.SKUs[i].SKU
			}
			hasMore = len(page.SKUs) == request.Limit
		}
	}
	return nil
}

// componentAccessCheckKey is the context key of the function that WithComponentAccessCheck stores.
type componentAccessCheckKey struct{}

// WithComponentAccessCheck returns a context whose requests may reserve a bundle only if check returns nil for each
// component.
func WithComponentAccessCheck(ctx context.Context, check func(sku string) error) context.Context {
	return context.WithValue(ctx, componentAccessCheckKey{}, check)
}

// bundleAvailability reads the components of a bundle, and returns the bundle's availability.
func (r *core) bundleAvailability(
	ctx context.Context, sku allocator.SKU, buyer allocator.BuyerHash, bundle *stockLevel, read levelReader,
) (api.Availability, error) {
	levels := stockLevels{sku: bundle}
	if err := levels.readComponents(ctx, read); err != nil {
		return api.Availability{}, err
	}
	a := r.computeAvailability(sku, buyer, 1, bundle)
	r.limitByComponents(&a, buyer, bundle.components, levels)
	return a, nil
}

// availableBundles returns the number of bundles that the components' stock allows, whether or not they are on sale.
func availableBundles(components []api.Component, levels stockLevels) int64 {
	bundles := int64(math.MaxInt64)
	for _, c := range components {
		bundles = min(bundles, levels[allocator.SKU(c.SKU)].availableSets(allocator.Quantity(c.Quantity)))
	}
	return bundles
}

// limitByComponents limits the availability of a bundle to what its components allow. It does nothing for a SKU without
// components.
func (r *core) limitByComponents(
	a *api.Availability, buyer allocator.BuyerHash, components []api.Component, levels stockLevels,
) {
	if len(components) == 0 {
		return
	}
	// Start without any limit. Each component then lowers the values.
	a.Available = math.MaxInt64
	a.InStock = math.MaxInt64
	a.SoldOut = false
	a.MayReturn = true
	a.Tracked = new(false)
	for _, c := range components {
		sku := allocator.SKU(c.SKU)
		part := api.Availability{Status: api.SaleSoldOut, SoldOut: true, AsOf: a.AsOf}
		if level := levels[sku]; level != nil { // Otherwise, the component was deleted in the meantime.
			part = r.computeAvailability(sku, buyer, allocator.Quantity(c.Quantity), level)
		}
		limitByComponent(a, &part)
	}
	a.MayReturn = a.MayReturn && a.SoldOut
	limitDrawBySaleEnd(a, api.TimeOf(r.logTime()))
}

// saleStatusPrecedence orders the sale statuses. A bundle gets the earliest status that it or any component has.
var saleStatusPrecedence = []api.SaleStatus{api.SalePaused, api.SaleNotOpen, api.SaleEnded, api.SaleSoldOut, api.SaleOn}

// limitByComponent restricts the availability of a bundle by the availability of one component.
func limitByComponent(a, part *api.Availability) {
	first := min(slices.Index(saleStatusPrecedence, a.Status), slices.Index(saleStatusPrecedence, part.Status))
	a.Status = saleStatusPrecedence[first]
	a.Available = min(a.Available, part.Available)
	if a.Status != api.SaleOn {
		a.Available = 0
	}
	a.InStock = min(a.InStock, part.InStock, a.Available)
	if part.InStock == 0 {
		a.ExpectedAt = max(a.ExpectedAt, part.ExpectedAt)
	}
	if api.IsTracked(part.Tracked) {
		a.Tracked = nil
	}
	a.SoldOut = a.SoldOut || part.SoldOut
	a.MayReturn = a.MayReturn && (part.MayReturn || !part.SoldOut)
	a.AsOf = min(a.AsOf, part.AsOf)
	a.OpensAt = max(a.OpensAt, part.OpensAt)
	a.DrawEndsAt = max(a.DrawEndsAt, part.DrawEndsAt)
	if a.EndsAt == 0 || part.EndsAt != 0 && part.EndsAt < a.EndsAt {
		a.EndsAt = part.EndsAt
	}
}
