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
type pick struct {
	api.Line
	places []place // The SKUs in the order of any_of. An ordinary line has one.
}

// candidate is a SKU from which a line may take units.
type place struct {
	sku   string
	takes int64 // The units that the current plan takes.
}

// knownStock holds the upper bounds that rejections have revealed for a SKU.
type supply struct {
	there  int64              // The most units that the cart can get without a backorder.
	sale   int64              // The most units that the cart can get, including backorders.
	has    allocator.Quantity // The available units that the last rejection reported.
	closed bool               // The SKU is unknown, paused or outside its sale window.
}

func newPick(l api.Line) pick {
	p, skus := pick{Line: l}, []string{l.SKU}
	if l.AnyOf != nil {
		skus = *l.AnyOf
	}
	for _, sku := range skus {
		p.places = append(p.places, place{sku: sku})
	}
	p.only(0, l.Quantity)
	return p
}

// isFlexible reports whether the line has alternative SKUs or accepts fewer units than it requests.
func (p *pick) open() bool { return len(p.places) > 1 || p.AtLeast != 0 }

// minUnits returns the smallest quantity that the line accepts.
func (p *pick) least() int64 { return cmp.Or(p.AtLeast, p.Quantity) }

// takeOnly plans to take the given units from candidate i, and none from the others.
func (p *pick) only(i int, units int64) {
	for j := range p.places {
		p.places[j].takes = 0
	}
	p.places[i].takes = units
}

// requiredSKUs returns the SKUs that can cause the rejection of a candidate: the SKU itself, and its components if
// it is a bundle.
func (c *choice) needs(sku string) []api.Component {
	return append([]api.Component{{SKU: sku, Quantity: 1}}, c.parts[sku]...)
}

// requestedUnits returns the total units of a SKU in the current plan, including those in bundles.
func (c *choice) asks(sku string) (units int64) {
	for i := range c.picks {
		for _, at := range c.picks[i].places {
			if at.takes > 0 {
				units += at.takes * c.unitsIn(at.sku, sku)
			}
		}
	}
	return units
}

// recordRejection lowers the known bounds of the rejected SKU. A change requests only the units that it does not
// hold yet, so the bound is derived from the number of missing units and not from the available ones.
func (c *choice) learn(no *Refusal) {
	sku := string(no.SKU)
	asked := c.asks(sku)
	s, known := c.known[sku]
	if !known {
		s.there, s.sale = math.MaxInt64, math.MaxInt64
	}
	most := asked - max(1, int64(no.Requested-no.Available))
	switch no.Code {
	case allocator.CodeNotThere:
		s.there = most
	case allocator.CodeInsufficientStock:
		s.sale = most
	// The SKU is not for sale, but a change can keep the units that it already holds.
	default:
		s.sale, s.closed = 0, true
		i := slices.IndexFunc(no.Reservation.Lines, func(l allocator.Line) bool { return l.SKU == no.SKU })
		if i >= 0 && c.holds {
			s.sale = min(asked-1, int64(no.Reservation.Lines[i].Quantity))
		}
	}
	s.there, s.has = min(s.there, s.sale), no.Available
	c.known[sku] = s
}

// obtainableUnits returns how many more units of a candidate the cart may be able to get, up to limit. It counts
// backordered units only if backorder is true.
func (c *choice) room(at *place, most int64, ahead bool) int64 {
	for _, need := range c.needs(at.sku) {
		if s, known := c.known[need.SKU]; known {
			if ahead {
				s.there = s.sale
			}
			most = min(most, max(0, s.there-c.asks(need.SKU))/need.Quantity)
		}
	}
	return most
}

// fillLine plans up to wanted units for a line, and returns the number planned. It prefers the first candidate that
// has all units in stock. Otherwise, a split line takes the stock of all candidates and then their backorders. Any
// other line takes the candidate that can supply the most units.
func (c *choice) fill(p *pick, wants int64) (got int64) {
	p.only(0, 0)
	best := 0
	for i := range p.places {
		if c.room(&p.places[i], wants, false) == wants {
			p.only(i, wants)
			return wants
		}
		if units := c.room(&p.places[i], wants, true); units > got {
			best, got = i, units
		}
	}
	if !p.Split {
		p.only(best, got)
		return got
	}
	got = 0
	for _, ahead := range [...]bool{false, true} {
		for i := range p.places {
			more := c.room(&p.places[i], wants-got, ahead)
			p.places[i].takes += more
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
func (c *choice) plan() (unfilled *pick) {
	for i := range c.picks {
		c.picks[i].only(0, 0)
	}
	var more []*pick
	for _, open := range [...]bool{false, true} {
		for i := range c.picks {
			switch p := &c.picks[i]; {
			case p.open() != open:
			case c.fill(p, p.least()) < p.least():
				p.only(append(c.short(p), len(p.places)-1)[0], p.least())
				unfilled = cmp.Or(unfilled, p)
			case p.AtLeast != 0:
				more = append(more, p)
			}
		}
	}
	for _, p := range more {
		c.fill(p, p.Quantity)
	}
	return unfilled
}

// candidateStock combines the rejections of a candidate and its components. It returns false if none of them was
// rejected as unavailable.
func (c *choice) supplyOf(at place) (all supply, refused bool) {
	all.has = math.MaxInt64
	for _, need := range c.needs(at.sku) {
		if s, known := c.known[need.SKU]; known && s.sale != math.MaxInt64 {
			all.has = min(all.has, s.has/allocator.Quantity(need.Quantity))
			all.closed = all.closed || s.closed
			refused = true
		}
	}
	return all, refused
}

// outOfStockCandidates returns the indexes of a line's candidates that are on sale but were rejected for
// insufficient stock.
func (c *choice) short(p *pick) (all []int) {
	for i, at := range p.places {
		if s, refused := c.supplyOf(at); refused && !s.closed {
			all = append(all, i)
		}
	}
	return all
}
