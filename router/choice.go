package router

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"stockade/allocator"
	"stockade/router/api"
)

// choice is what a cart leaves open: from which SKUs its lines are filled, and with how many units. The router tries the best cart that
// may be possible, as an ordinary one with the key of the request, and learns from each refusal what a SKU has at most. So the home shard sees
// whatever was taken at an earlier attempt, and answers with that; and a SKU is passed over only when the shard has refused it, with
// units of all other shards in view.
//
// pick.go has what is best for a line. When nothing is possible a request waits for all SKUs of that line at once, see anywhere.go.
type choice struct {
	picks []pick
	parts map[string][]api.Component // what SKUs of the picks consist of, as far as that has turned out
	until time.Time                  // how long the request may wait for units, once nothing is there; zero: not at all, or not any more

	inStock bool // shards can be asked for units that are there
	settled bool // a change was asked for as if there were nothing else
}

func newChoice() *choice { return &choice{parts: make(map[string][]api.Component)} }

// choiceOf reads the lines of a cart; nil: they leave nothing open. The error is an *Invalid.
func choiceOf(lines []api.Line) (*choice, error) {
	if !slices.ContainsFunc(lines, func(l api.Line) bool { return l.AnyOf != nil || l.AtLeast != 0 }) {
		return nil, nil
	}
	c, named := newChoice(), make(map[string]bool)
	for i, l := range lines {
		if l.Quantity == 0 {
			continue
		}
		p := newPick(l)
		for j := 0; l.AnyOf != nil && j < len(p.places); j++ {
			sku := p.places[j].sku
			if named[sku] {
				return nil, invalid(api.FieldAt(fmt.Sprintf("/lines/%d/any_of", i), "names SKU "+sku+" again: put what may be of the same SKUs into one line"))
			}
			named[sku] = true
		}
		c.picks = append(c.picks, p)
	}
	slices.SortStableFunc(c.picks, func(a, b pick) int { return strings.Compare(a.places[0].sku, b.places[0].sku) })
	return c, nil
}

// lines is the cart that is tried now: a SKU with components stands for these. The error is an *Invalid.
func (c *choice) lines() ([]allocator.Line, error) {
	lines := make([]api.Line, 0, len(c.picks))
	for i := range c.picks {
		for _, at := range c.picks[i].places {
			for _, part := range c.parts[at.sku] {
				lines = append(lines, api.Line{SKU: part.SKU, Quantity: at.takes * part.Quantity})
			}
			if c.parts[at.sku] == nil {
				lines = append(lines, api.Line{SKU: at.sku, Quantity: at.takes})
			}
		}
	}
	merged, err := mergeLines(lines)
	if err == nil && len(merged) > allocator.MaxLines {
		err = invalid(api.FieldAt("/lines", fmt.Sprintf("must have at most %d SKUs, with the components of each and all that a split line takes", allocator.MaxLines)))
	}
	return merged, err
}

// picky reports whether a line takes only units that are there at a place, as long as another one may have some.
func (c *choice) picky(p *pick, at *place) bool {
	return c.inStock && !c.settled && len(p.places) > 1 && at.takes <= at.there
}

// there has a bit for each line of a command that does so.
func (c *choice) there(lines []allocator.Line) (bits uint32) {
	for i, l := range lines {
		for j := range c.picks {
			if at := c.placeOf(&c.picks[j], string(l.SKU)); at != nil && c.picky(&c.picks[j], at) {
				bits |= 1 << i
			}
		}
	}
	return bits
}

// unitsIn is how many units of a SKU are asked for with one of another: it is the same, a component, or neither.
func (c *choice) unitsIn(of, sku string) int64 {
	if i := slices.IndexFunc(c.parts[of], func(part api.Component) bool { return part.SKU == sku }); i >= 0 {
		return c.parts[of][i].Quantity
	}
	if of == sku {
		return 1
	}
	return 0
}

// placeOf is where a line takes units of a SKU now; nil: it takes none.
func (c *choice) placeOf(p *pick, sku string) *place {
	for i := range p.places {
		if at := &p.places[i]; at.takes > 0 && c.unitsIn(at.sku, sku) > 0 {
			return at
		}
	}
	return nil
}

// names reports whether a line may take a SKU.
func (c *choice) names(p *pick, sku string) bool {
	return slices.ContainsFunc(p.places, func(at place) bool { return c.unitsIn(at.sku, sku) > 0 })
}

// choice adds what a request leaves open to its fingerprint; nil: nothing.
func (b body) choice(c *choice) body {
	if c == nil {
		return b
	}
	for i := range c.picks {
		p := &c.picks[i]
		if p.AnyOf != nil {
			b = b.text(strings.Join(*p.AnyOf, "\n")).number(p.Quantity)
		}
		if p.InParts() {
			b = b.text(p.places[0].sku).flags(p.Split).number(p.AtLeast)
		}
	}
	return b
}

// passes reports whether the refusal of a SKU leaves the others of its line. Limits don't: who has reached that of one
// place shall not go on at the next.
func passes(code allocator.Code) bool {
	switch code {
	case allocator.CodeSKUNotFound, allocator.CodeSKUPaused, allocator.CodeSaleNotOpen, allocator.CodeNotThere, allocator.CodeInsufficientStock:
		return true
	}
	return false
}

// next goes on after a refusal; false: it stands. A line for which nothing is left is returned as short if some SKU only lacked units.
func (c *choice) next(no *Refusal) (short *pick, more bool) {
	sku := string(no.SKU)
	var last *pick // that can't go on, if possible one that leaves something open
	for i := 0; i < len(c.picks) && passes(no.Code); i++ {
		p := &c.picks[i]
		tried := p.clone()
		at := c.placeOf(&tried, sku)
		if at == nil || no.Code == allocator.CodeNotThere && !c.picky(&tried, at) {
			continue
		}
		if at.learn(no, c.unitsIn(at.sku, sku)); tried.plan() {
			*p = tried
			return nil, true
		}
		if last == nil || p.open() {
			last = p
		}
	}
	if last == nil { // a leader of format 4 gives the answer to another attempt, which is elsewhere in the list
		return nil, slices.ContainsFunc(c.picks, func(p pick) bool { return c.placeOf(&p, sku) == nil && c.names(&p, sku) })
	}
	at := c.placeOf(last, sku)
	at.learn(no, c.unitsIn(at.sku, sku))
	if all := last.short(); len(all) > 0 {
		last.only(all[0])
		return last, false
	}
	return nil, false
}

// explain has the last refusal of a line name all SKUs of it. That they lack units comes first, because it may pass.
func (c *choice) explain(err error) {
	no, refused := errors.AsType[*Refusal](err)
	if !refused || !passes(no.Code) {
		return
	}
	i := slices.IndexFunc(c.picks, func(p pick) bool { return p.open() && c.names(&p, string(no.SKU)) })
	if i < 0 {
		return
	}
	p := &c.picks[i]
	var all []allocator.Shortage
	for _, at := range p.places {
		all = append(all, allocator.Shortage{SKU: allocator.SKU(at.sku), Requested: allocator.Quantity(p.least()), Available: at.has})
	}
	if len(p.places) > 1 {
		no.AnyOf, no.Split = *p.AnyOf, p.Split
	}
	if !slices.ContainsFunc(p.places, func(at place) bool { return !at.refused }) { // else it was refused before, and this is the first answer again
		no.Shortages = all
	}
	if short := p.short(); len(short) > 0 {
		first := all[short[0]]
		no.Code, no.SKU, no.Requested, no.Available = allocator.CodeInsufficientStock, first.SKU, first.Requested, first.Available
	}
}
