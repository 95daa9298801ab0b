package router

import (
	"cmp"
	"math"
	"slices"

	"stockade/allocator"
	"stockade/router/api"
)

// The best cart that may be possible, by what refusals have told.

// pick is a line of a cart.
type pick struct {
	api.Line
	places []place // in the order of any_of; one for an ordinary line
}

// place is a SKU that a line may take.
type place struct {
	sku   string
	takes int64 // in the cart that is tried now
}

// supply is what is known of a SKU that was refused.
type supply struct {
	there, sale int64              // the cart can have at most so many from stock, and at all
	has         allocator.Quantity // by the refusal
	closed      bool               // it is not for sale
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

// open reports whether the line leaves something open.
func (p *pick) open() bool { return len(p.places) > 1 || p.AtLeast != 0 }

// least is how many units it must get.
func (p *pick) least() int64 { return cmp.Or(p.AtLeast, p.Quantity) }

// only has the line take units of one place.
func (p *pick) only(i int, units int64) {
	for j := range p.places {
		p.places[j].takes = 0
	}
	p.places[i].takes = units
}

// needs are the SKUs that a refusal of a place may name: that itself, and its components.
func (c *choice) needs(sku string) []api.Component {
	return append([]api.Component{{SKU: sku, Quantity: 1}}, c.parts[sku]...)
}

// asks is how many units of a SKU the cart takes.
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

// learn takes in a refusal. A change asks only for what it does not hold, so what counts is how many units lacked.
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
	default: // a change keeps what it holds
		s.sale, s.closed = 0, true
		if i := slices.IndexFunc(no.Reservation.Lines, func(l allocator.Line) bool { return l.SKU == no.SKU }); i >= 0 && c.holds {
			s.sale = min(asked-1, int64(no.Reservation.Lines[i].Quantity))
		}
	}
	s.there, s.has = min(s.there, s.sale), no.Available
	c.known[sku] = s
}

// room is how many more units of a place the cart may get, up to a number: from stock, or also ahead of it.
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

// fill has a line take up to some units, and returns how many. The best is everything from the stock of one place. A split line goes on with
// the stock of all places, and then with what they sell ahead. Others take the place that sells the most.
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
			p.places[i].takes, got = p.places[i].takes+more, got+more
		}
	}
	return got
}

// plan chooses the cart: first the least that each line needs, of those without a choice before the others, and then the rest. It
// returns a line that can't be filled, which then asks for the first of its SKUs that only lacked units.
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

// supplyOf sums up the refusals of a place and its components; false: there was none.
func (c *choice) supplyOf(at place) (all supply, refused bool) {
	all.has = math.MaxInt64
	for _, need := range c.needs(at.sku) {
		if s, known := c.known[need.SKU]; known && s.sale != math.MaxInt64 {
			all.has, all.closed, refused = min(all.has, s.has/allocator.Quantity(need.Quantity)), all.closed || s.closed, true
		}
	}
	return all, refused
}

// short lists the places of a line that only lacked units.
func (c *choice) short(p *pick) (all []int) {
	for i, at := range p.places {
		if s, refused := c.supplyOf(at); refused && !s.closed {
			all = append(all, i)
		}
	}
	return all
}
