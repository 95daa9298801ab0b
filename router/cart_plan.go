package router

import (
	"cmp"
	"math"
	"slices"

	"stockade/allocator"
	"stockade/router/api"
)

// This file plans the best cart that is still possible, given the rejections so far.

// cartLine is a line of a cart, together with the units that the current plan takes from each of its SKUs.
type cartLine struct {
	api.Line
	candidates []candidate // The SKUs in the order of any_of. An ordinary line has one.
}

// candidate is a SKU from which a line may take units.
type candidate struct {
	sku          string
	plannedUnits int64 // The units that the current plan takes.
}

// stockBounds holds the upper bounds that rejections have revealed for a SKU.
type stockBounds struct {
	maxInStock        int64              // The most units that the cart can get without a backorder.
	maxWithBackorders int64              // The most units that the cart can get, including backorders.
	available         allocator.Quantity // The available units that the last rejection reported.
	notForSale        bool               // The SKU is unknown, paused or outside its sale window.
}

func newCartLine(l api.Line) cartLine {
	line, skus := cartLine{Line: l}, []string{l.SKU}
	if l.AnyOf != nil {
		skus = *l.AnyOf
	}
	for _, sku := range skus {
		line.candidates = append(line.candidates, candidate{sku: sku})
	}
	line.planOnlyCandidate(0, l.Quantity)
	return line
}

// isFlexible reports whether the line has alternative SKUs or accepts fewer units than it requests.
func (line *cartLine) isFlexible() bool { return len(line.candidates) > 1 || line.AtLeast != 0 }

// minUnits returns the smallest quantity that the line accepts.
func (line *cartLine) minUnits() int64 { return cmp.Or(line.AtLeast, line.Quantity) }

// planOnlyCandidate plans to take the given units from candidate i, and none from the others.
func (line *cartLine) planOnlyCandidate(i int, units int64) {
	for j := range line.candidates {
		line.candidates[j].plannedUnits = 0
	}
	line.candidates[i].plannedUnits = units
}

// skuAndComponents returns the SKUs that can cause the rejection of a candidate: the SKU itself, and its components if
// it is a bundle.
func (c *cartSearch) skuAndComponents(sku string) []api.Component {
	return append([]api.Component{{SKU: sku, Quantity: 1}}, c.components[sku]...)
}

// totalPlannedUnits returns the total units of a SKU in the current plan, including those in bundles.
func (c *cartSearch) totalPlannedUnits(sku string) (units int64) {
	for i := range c.cartLines {
		for _, option := range c.cartLines[i].candidates {
			if option.plannedUnits > 0 {
				units += option.plannedUnits * c.unitsOfSKUPerCandidate(option.sku, sku)
			}
		}
	}
	return units
}

// recordRejection lowers the known bounds of the rejected SKU. A change requests only the units that it does not
// hold yet, so the bound is derived from the number of missing units and not from the available ones.
func (c *cartSearch) recordRejection(rejection *Rejection) {
	sku := string(rejection.SKU)
	requested := c.totalPlannedUnits(sku)
	s, known := c.boundsBySKU[sku]
	if !known {
		s.maxInStock, s.maxWithBackorders = math.MaxInt64, math.MaxInt64
	}
	limit := requested - max(1, int64(rejection.Requested-rejection.Available))
	switch rejection.Code {
	case allocator.CodeWouldBackorder:
		s.maxInStock = limit
	case allocator.CodeInsufficientStock:
		s.maxWithBackorders = limit
	default:
		// The SKU is not for sale, but a change can keep the units that it already holds.
		s.maxWithBackorders, s.notForSale = 0, true
		i := slices.IndexFunc(rejection.Reservation.Lines, func(l allocator.Line) bool {
			return l.SKU == rejection.SKU
		})
		if i >= 0 && c.isReservationChange {
			s.maxWithBackorders = min(requested-1, int64(rejection.Reservation.Lines[i].Quantity))
		}
	}
	s.maxInStock, s.available = min(s.maxInStock, s.maxWithBackorders), rejection.Available
	c.boundsBySKU[sku] = s
}

// obtainableUnits returns how many more units of a candidate the cart may be able to get, up to limit. It counts
// backordered units only if backorder is true.
func (c *cartSearch) obtainableUnits(option *candidate, limit int64, backorder bool) int64 {
	for _, need := range c.skuAndComponents(option.sku) {
		if s, known := c.boundsBySKU[need.SKU]; known {
			if backorder {
				s.maxInStock = s.maxWithBackorders
			}
			limit = min(limit, max(0, s.maxInStock-c.totalPlannedUnits(need.SKU))/need.Quantity)
		}
	}
	return limit
}

// planLine plans up to wanted units for a line, and returns the number planned. It prefers the first candidate that
// has all units in stock. Otherwise, a split line takes the stock of all candidates and then their backorders. Any
// other line takes the candidate that can supply the most units.
func (c *cartSearch) planLine(line *cartLine, wanted int64) (got int64) {
	line.planOnlyCandidate(0, 0)
	best := 0
	for i := range line.candidates {
		if c.obtainableUnits(&line.candidates[i], wanted, false) == wanted {
			line.planOnlyCandidate(i, wanted)
			return wanted
		}
		if units := c.obtainableUnits(&line.candidates[i], wanted, true); units > got {
			best, got = i, units
		}
	}
	if !line.Split {
		line.planOnlyCandidate(best, got)
		return got
	}
	got = 0
	for _, backorder := range [...]bool{false, true} {
		for i := range line.candidates {
			more := c.obtainableUnits(&line.candidates[i], wanted-got, backorder)
			line.candidates[i].plannedUnits += more
			got += more
		}
	}
	return got
}

// planCart plans the next attempt. It first gives each line its minimum, fixed lines before flexible ones, and then
// tops up the lines with at_least.
//
// It returns the first line that cannot be filled, or nil. Such a line is planned with its first candidate that is
// merely out of stock, or else with its last candidate.
func (c *cartSearch) planCart() (unfilled *cartLine) {
	for i := range c.cartLines {
		c.cartLines[i].planOnlyCandidate(0, 0)
	}
	var toTopUp []*cartLine
	for _, flexible := range [...]bool{false, true} {
		for i := range c.cartLines {
			switch line := &c.cartLines[i]; {
			case line.isFlexible() != flexible:
			case c.planLine(line, line.minUnits()) < line.minUnits():
				line.planOnlyCandidate(append(c.outOfStockCandidates(line), len(line.candidates)-1)[0], line.minUnits())
				unfilled = cmp.Or(unfilled, line)
			case line.AtLeast != 0:
				toTopUp = append(toTopUp, line)
			}
		}
	}
	for _, line := range toTopUp {
		c.planLine(line, line.Quantity)
	}
	return unfilled
}

// candidateBounds combines the rejections of a candidate and its components. It returns false if none of them was
// rejected as unavailable.
func (c *cartSearch) candidateBounds(option candidate) (total stockBounds, rejected bool) {
	total.available = math.MaxInt64
	for _, need := range c.skuAndComponents(option.sku) {
		if s, known := c.boundsBySKU[need.SKU]; known && s.maxWithBackorders != math.MaxInt64 {
			total.available = min(total.available, s.available/allocator.Quantity(need.Quantity))
			total.notForSale = total.notForSale || s.notForSale
			rejected = true
		}
	}
	return total, rejected
}

// outOfStockCandidates returns the indexes of a line's candidates that are on sale but were rejected for
// insufficient stock.
func (c *cartSearch) outOfStockCandidates(line *cartLine) (indexes []int) {
	for i, option := range line.candidates {
		if s, rejected := c.candidateBounds(option); rejected && !s.notForSale {
			indexes = append(indexes, i)
		}
	}
	return indexes
}
