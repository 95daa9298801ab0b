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
// pick.go has what is best. When a line can't be filled a request waits for all its SKUs at once, see anywhere.go.
type choice struct {
	picks []pick
	parts map[string][]api.Component // what SKUs of the picks consist of, as far as that has turned out
	known map[string]supply          // of the SKUs that were refused
	until time.Time                  // how long the request may wait for units, once nothing is there; zero: not at all, or not any more

	inStock bool // shards can be asked for units that are there
	holds   bool // the cart is that of a change, with what it holds already
	settled bool // a change was asked for as if there were nothing else
}

func newChoice() *choice {
	return &choice{parts: make(map[string][]api.Component), known: make(map[string]supply)}
}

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
				return nil, invalid(api.FieldAt(fmt.Sprintf("/lines/%d/any_of", i), "repeats SKU "+sku+": combine lines that share a SKU into one line"))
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
		err = invalid(api.FieldAt("/lines", fmt.Sprintf("must have at most %d SKUs, including bundle components and every SKU that a split line uses", allocator.MaxLines)))
	}
	return merged, err
}

// there has a bit for each line of a command that takes only units which are there: a line of the request with other SKUs takes
// it, and nothing says yet that they are not.
func (c *choice) there(lines []allocator.Line) (bits uint32) {
	for i, l := range lines {
		s, known := c.known[string(l.SKU)]
		if c.inStock && !c.settled && (!known || int64(l.Quantity) <= s.there) && slices.ContainsFunc(c.picks, func(p pick) bool {
			return len(p.places) > 1 && slices.ContainsFunc(p.places, func(at place) bool { return at.takes > 0 && c.unitsIn(at.sku, string(l.SKU)) > 0 })
		}) {
			bits |= 1 << i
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

// next goes on after a refusal; false: it stands. A line that can't be filled is returned as short if some SKU only lacked units.
func (c *choice) next(no *Refusal) (short *pick, more bool) {
	if sku := string(no.SKU); c.asks(sku) == 0 { // a leader of format 4 gives the answer to another attempt, which is elsewhere in the list
		return nil, slices.ContainsFunc(c.picks, func(p pick) bool { return c.names(&p, sku) })
	}
	if !passes(no.Code) {
		return nil, false
	}
	c.learn(no)
	p := c.plan()
	if p != nil && len(c.short(p)) > 0 {
		return p, false
	}
	return nil, p == nil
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
		if s, refused := c.supplyOf(at); refused {
			all = append(all, allocator.Shortage{SKU: allocator.SKU(at.sku), Requested: allocator.Quantity(p.least()), Available: s.has})
		}
	}
	if len(p.places) > 1 {
		no.AnyOf, no.Split = *p.AnyOf, p.Split
	}
	if len(all) < len(p.places) { // it was refused before, and this is the first answer again
		return
	}
	no.Shortages = all
	if short := c.short(p); len(short) > 0 {
		first := all[short[0]]
		no.Code, no.SKU, no.Requested, no.Available = allocator.CodeInsufficientStock, first.SKU, first.Requested, first.Available
	}
}
