package missing

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"stockade/allocator"
	"stockade/router/api"
)

// orderUnits has the totals of an order.
type orderUnits struct {
	lines []OrderLine // They are sorted by SKU.
	// isReturnSourceGuessed is true if the source does not say whether the returned units had shipped.
	isReturnSourceGuessed bool
}

// checkQuantities validates the four lists of lines of a reservation.
func checkQuantities(r *api.Reservation) error {
	for _, lines := range [...][]api.Line{r.Lines, r.Shipped, r.Returned, r.Unshipped} {
		for _, l := range lines {
			if err := checkSKU(l.SKU); err != nil {
				return err
			}
			if l.Quantity < 0 || l.Quantity > allocator.MaxOnHand {
				return fmt.Errorf("the quantity of %s is negative or too large", l.SKU)
			}
		}
	}
	return nil
}

// unitsOf converts the lists of a reservation, whose Lines exclude the returned units. Without Unshipped, it assumes that
// a return took shipped units first.
func unitsOf(r *api.Reservation) (orderUnits, error) {
	kept, shipped, returned, unshipped := sumBySKU(r.Lines), sumBySKU(r.Shipped), sumBySKU(r.Returned), sumBySKU(r.Unshipped)
	skus := slices.Concat(slices.Collect(maps.Keys(kept)), slices.Collect(maps.Keys(shipped)), slices.Collect(maps.Keys(returned)))
	slices.Sort(skus)
	u := orderUnits{isReturnSourceGuessed: r.Unshipped == nil}
	for _, sku := range slices.Compact(skus) {
		l := OrderLine{SKU: sku, Sold: kept[sku] + returned[sku], Shipped: shipped[sku]}
		l.ReturnedShipped = min(l.Shipped, returned[sku])
		if r.Unshipped != nil {
			l.ReturnedShipped = l.Shipped - (kept[sku] - unshipped[sku])
		}
		l.ReturnedUnshipped = returned[sku] - l.ReturnedShipped
		switch {
		case l.Shipped > l.Sold:
			return u, fmt.Errorf(`"shipped" has more units of %s than "lines" and "returned" together`, sku)
		case l.ReturnedShipped < 0 || l.ReturnedShipped > l.Shipped || l.ReturnedUnshipped < 0:
			return u, fmt.Errorf(`the "unshipped" units of %s do not match "lines", "shipped" and "returned"`, sku)
		case l.Sold > 0:
			u.lines = append(u.lines, l)
		}
	}
	if len(u.lines) == 0 {
		return u, errors.New(`the order has no units in "lines" or "returned"`)
	}
	return u, nil
}

func sumBySKU(lines []api.Line) map[string]int64 {
	if len(lines) == 0 {
		return nil
	}
	sums := make(map[string]int64, len(lines))
	for _, l := range lines {
		sums[l.SKU] += l.Quantity
	}
	return sums
}

// withTotals returns the units of an order after an event that has only the totals of its shipments and returns.
func (u orderUnits) withTotals(totals *api.Reservation) (orderUnits, error) {
	r := api.Reservation{Shipped: totals.Shipped, Returned: totals.Returned, Unshipped: totals.Unshipped}
	returned := sumBySKU(totals.Returned)
	for _, l := range u.lines {
		r.Lines = append(r.Lines, api.Line{SKU: l.SKU, Quantity: max(0, l.Sold-returned[l.SKU])})
	}
	return unitsOf(&r)
}

// line returns the line of a SKU, which has no units if the order lacks the SKU.
func (u orderUnits) line(sku string) OrderLine {
	i, ok := slices.BinarySearchFunc(u.lines, sku, func(l OrderLine, sku string) int { return cmp.Compare(l.SKU, sku) })
	if !ok {
		return OrderLine{SKU: sku}
	}
	return u.lines[i]
}

// hasSoldAllOf reports whether u can be a later state of an order. Not even an exchange lowers the sold units.
func (u orderUnits) hasSoldAllOf(earlier orderUnits) bool {
	return !slices.ContainsFunc(earlier.lines, func(l OrderLine) bool { return u.line(l.SKU).Sold < l.Sold })
}

func (u orderUnits) hasSoldSameAs(other orderUnits) bool {
	return slices.EqualFunc(u.lines, other.lines, func(a, b OrderLine) bool { return a.SKU == b.SKU && a.Sold == b.Sold })
}

// activity returns a number that every change of an order raises, except for a canceled shipment.
func (u orderUnits) activity() (sum int64) {
	for _, l := range u.lines {
		sum += l.Sold + l.Shipped + l.ReturnedShipped + l.ReturnedUnshipped
	}
	return sum
}

// since returns the lines of u, without the shipments and returns of an earlier state.
func (u orderUnits) since(earlier orderUnits) []OrderLine {
	lines := slices.Clone(u.lines)
	for i := range lines {
		l, before := &lines[i], earlier.line(lines[i].SKU)
		l.Shipped -= before.Shipped
		l.ReturnedShipped -= before.ReturnedShipped
		l.ReturnedUnshipped -= before.ReturnedUnshipped
		if u.isReturnSourceGuessed && l.ReturnedUnshipped < 0 { // The earlier state corrects the guess.
			l.ReturnedShipped += l.ReturnedUnshipped
			l.ReturnedUnshipped = 0
		}
	}
	return lines
}

// skusOf returns the sorted SKUs of some lists of lines.
func skusOf(lists ...[]OrderLine) (skus []string) {
	for _, l := range slices.Concat(lists...) {
		skus = append(skus, l.SKU)
	}
	slices.Sort(skus)
	return slices.Compact(skus)
}
