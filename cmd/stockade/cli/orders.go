package cli

import (
	"cmp"
	"slices"

	"stockade/router/api"
)

// NoValue fills a table cell that does not apply to its row.
const NoValue = "-"

// FormatFulfillment says how much of an order's goods has shipped. It returns NoValue for a reservation that is not
// confirmed.
func FormatFulfillment(r *api.Reservation) string {
	hasUnits := slices.ContainsFunc(r.Lines, func(l api.Line) bool { return l.Quantity > 0 })
	switch {
	case r.Status != api.StatusConfirmed:
		return NoValue
	case !hasUnits && len(r.Lines) > 0: // An order without any lines was purged.
		return "no remaining units"
	case r.Unshipped == nil:
		return "unknown"
	case len(GoodsIn(r, r.Lines)) == 0:
		return "nothing to ship"
	case len(GoodsIn(r, r.Unshipped)) == 0:
		return "shipped"
	case len(GoodsIn(r, r.Shipped)) > 0:
		return "partly shipped"
	}
	return "unshipped"
}

// FormatUnitsToPack summarizes the unshipped goods of an order that are not backordered.
func FormatUnitsToPack(r *api.Reservation) string {
	if r.Status == api.StatusConfirmed && r.Unshipped == nil {
		return "unknown"
	}
	backordered := UnitsBySKU(r.Backordered)
	inStock := GoodsIn(r, r.Unshipped)
	for i, l := range inStock {
		inStock[i].Quantity = max(0, l.Quantity-backordered[l.SKU])
	}
	return cmp.Or(FormatCartLines(inStock), NoValue)
}

// GoodsIn returns a copy of those of an order's lines that have units and are goods. Untracked lines, such as postage, are
// not goods.
func GoodsIn(r *api.Reservation, lines []api.Line) []api.Line {
	isUntracked := make(map[string]bool, len(r.Untracked))
	for _, sku := range r.Untracked {
		isUntracked[sku] = true
	}
	return slices.DeleteFunc(slices.Clone(lines), func(l api.Line) bool { return l.Quantity == 0 || isUntracked[l.SKU] })
}

// UnitsBySKU indexes the quantities of lines by SKU.
func UnitsBySKU(lines []api.Line) map[string]int64 {
	units := make(map[string]int64, len(lines))
	for _, line := range lines {
		units[line.SKU] = line.Quantity
	}
	return units
}
