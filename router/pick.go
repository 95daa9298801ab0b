package router

import (
	"cmp"
	"slices"

	"stockade/allocator"
	"stockade/router/api"
)

// pick is a line of a cart, with what is known of the SKUs that it may take.
type pick struct {
	api.Line
	places []place // in the order of any_of; one for an ordinary line
}

// place is one of them.
type place struct {
	sku         string
	there, sale int64 // of what the line wants it has at most so many in stock, and for sale
	takes       int64 // in the cart that is tried now

	refused bool
	short   bool               // it only lacked units
	has     allocator.Quantity // by its last refusal
}

func newPick(l api.Line) pick {
	p, skus := pick{Line: l}, []string{l.SKU}
	if l.AnyOf != nil {
		skus = *l.AnyOf
	}
	for _, sku := range skus {
		p.places = append(p.places, place{sku: sku, there: l.Quantity, sale: l.Quantity})
	}
	p.plan()
	return p
}

func (p *pick) clone() pick { return pick{p.Line, slices.Clone(p.places)} }

// open reports whether the line leaves something open.
func (p *pick) open() bool { return len(p.places) > 1 || p.AtLeast != 0 }

// least is how many units it must get.
func (p *pick) least() int64 { return cmp.Or(p.AtLeast, p.Quantity) }

// plan chooses the best that may be possible; false: nothing is. The best is everything from the stock of one place. A split line goes on
// with the stock of all places, and then with what they sell ahead. Others take the place that sells the most of it.
func (p *pick) plan() bool {
	for i := range p.places {
		p.places[i].takes = 0
	}
	if i := slices.IndexFunc(p.places, func(at place) bool { return at.there == p.Quantity }); i >= 0 {
		p.places[i].takes = p.Quantity
		return true
	}
	if !p.Split {
		most := slices.MaxFunc(p.places, func(a, b place) int { return cmp.Compare(a.sale, b.sale) }).sale
		p.places[slices.IndexFunc(p.places, func(at place) bool { return at.sale == most })].takes = most
		return most >= p.least()
	}
	rest := p.Quantity
	for _, ahead := range [...]bool{false, true} {
		for i := range p.places {
			at := &p.places[i]
			more := min(rest, at.there)
			if ahead {
				more = min(rest, at.sale-at.takes)
			}
			at.takes, rest = at.takes+more, rest-more
		}
	}
	return p.Quantity-rest >= p.least()
}

// only has the line take the least that it needs from one place, in stock or not.
func (p *pick) only(i int) {
	for j := range p.places {
		p.places[j].takes = 0
	}
	p.places[i].takes, p.places[i].there = p.least(), 0
}

// short lists the places that only lacked units.
func (p *pick) short() (all []int) {
	for i := range p.places {
		if p.places[i].short {
			all = append(all, i)
		}
	}
	return all
}

// learn takes in the refusal of a SKU, of which so many units are in one of this place. Other lines may have asked for it too, and a
// change asks only for what it does not hold: what counts is how many lacked.
func (at *place) learn(no *Refusal, units int64) {
	most := max(0, at.takes-max(1, (int64(no.Requested-no.Available)+units-1)/units))
	at.refused, at.has = true, no.Available/allocator.Quantity(units)
	switch no.Code {
	case allocator.CodeNotThere:
		at.there = min(at.there, most)
	case allocator.CodeInsufficientStock:
		at.there, at.sale, at.short = min(at.there, most), min(at.sale, most), true
	default:
		at.there, at.sale = 0, 0
	}
}
