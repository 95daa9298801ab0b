package console

import (
	"context"
	"slices"

	"stockade/router/api"
)

// ProductSelection selects the product of an update. A product is a limit group, or a SKU outside the groups that the
// Sale page can show. The zero value selects the product with the most demand.
type ProductSelection struct {
	SKU   string // Any SKU of the product.
	Group string // The name of a limit group. It takes precedence over SKU.
}

// NextProductUpdate is like NextUpdate, but shows a whole product. For a limit group, the update has the group's totals
// in place of those of a SKU, and the name of the group's first SKU.
func (agg *Aggregator) NextProductUpdate(
	ctx context.Context, r GroupRouter, selection ProductSelection, viewer *ViewerState,
) (*api.Moment, error) {
	return agg.nextUpdate(ctx, r, viewer, func(m *api.Moment, sampled sampledSeconds) error {
		if selection == (ProductSelection{}) {
			selection.SKU = agg.chooseProduct(m, sampled.seconds)
		}
		if selection.Group == "" && agg.isInShownGroup(ctx, r, viewer, selection.SKU, sampled.at) {
			m.Name = selection.SKU
			selection.Group = viewer.groupName
		}
		err := agg.showProduct(ctx, r, selection, m, sampled)
		// The page keeps its last figures during an outage, but only while the name stays the same.
		if err != nil && (selection.Group != "" || slices.Contains(viewer.groupSKUs, m.Name)) {
			m.Name = viewer.SKU
			m.Seconds = secondsWithStock("", sampled.seconds)
		}
		return err
	})
}

// showProduct adds the selected product to an update.
func (agg *Aggregator) showProduct(ctx context.Context, r GroupRouter, selection ProductSelection, m *api.Moment, sampled sampledSeconds) error {
	groupName := selection.Group
	if groupName == "" {
		if err := showSKU(ctx, r, selection.SKU, m, sampled.seconds); err != nil || m.SKU == nil || m.SKU.LimitGroup == "" {
			return err
		}
		groupName = m.SKU.LimitGroup
	}
	group, err := agg.groups.get(groupName).read(ctx, r, sampled.at)
	if err != nil {
		m.SKU = nil // One size must not pass for the product.
		m.Seconds = secondsWithStock("", sampled.seconds)
		return err
	}
	m.IsGroupUnlisted = !group.isListed
	switch {
	case len(group.skus) > 1:
		counted := countedSKUs(group.skus)
		m.Name = group.skus[0].SKU
		m.Group = group.skus
		m.SKU = totalOfGroup(groupName, counted)
		m.SoldInTotal = group.soldUnits
		m.Flows = group.flows
		m.Seconds = secondsWithGroupStock(counted, sampled.seconds, group.levelsBySecond)
	case m.SKU != nil: // The selected SKU is the product.
	case len(group.skus) == 1:
		return showSKU(ctx, r, group.skus[0].SKU, m, sampled.seconds)
	default:
		m.Seconds = secondsWithStock("", sampled.seconds)
	}
	return nil
}

// isInShownGroup reports whether a SKU is still in the limit group that the viewer sees. It uses the read that all viewers
// share. If that read fails, the SKU counts as a member.
func (agg *Aggregator) isInShownGroup(ctx context.Context, r GroupRouter, viewer *ViewerState, sku string, at int64) bool {
	if !slices.Contains(viewer.groupSKUs, sku) {
		return false
	}
	group, err := agg.groups.get(viewer.groupName).read(ctx, r, at)
	return err != nil || slices.ContainsFunc(group.skus, func(member api.SKU) bool { return member.SKU == sku })
}

// chooseProduct returns a SKU of the product for a viewer who has selected none, or an empty string. A draw has little or
// no demand before its second half, so the product of a draw is shown unless another product is selling.
func (agg *Aggregator) chooseProduct(m *api.Moment, seconds []clusterSecond) string {
	busiest := busiestSKUOfBusiestProduct(seconds)
	draw := agg.draws.featuredDraw()
	if busiest == "" || draw.isUnfinished && len(m.Busy) == 0 {
		return draw.sku
	}
	return busiest
}

// busiestSKUOfBusiestProduct is like busiestSKU, but the SKUs of a limit group compete with the sum of their demand.
func busiestSKUOfBusiestProduct(seconds []clusterSecond) (sku string) {
	type product struct{ group, sku string }
	productOf := func(d skuDemand) product {
		if d.group != "" {
			return product{group: d.group}
		}
		return product{sku: d.sku}
	}
	ranking := rankByDemand(seconds)
	totals := make(map[product]float64)
	for _, d := range ranking {
		totals[productOf(d)] += d.demand
	}
	highest := 0.0
	for _, d := range ranking {
		if total := totals[productOf(d)]; total > highest {
			sku, highest = d.sku, total
		}
	}
	return sku
}
