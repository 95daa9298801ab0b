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

// cartSearch finds the SKUs and quantities for a cart with bundles or flexible lines (any_of, at_least).
//
// The router sends the best cart that may still be possible as an ordinary command. Each rejection reveals an upper
// bound for one SKU, from which the router plans the next attempt. This has two consequences:
//   - All attempts have the request's idempotency key. If an earlier attempt succeeded, the home shard replays its
//     result.
//   - A SKU is skipped only after the home shard has rejected it, taking the stock of all other shards into
//     account.
//
// cart_plan.go chooses the best cart, and cart_retry.go sends the attempts. If a line cannot be filled, the request
// can wait for all of the line's SKUs at once (see cart_wait.go).
type choice struct {
	picks []pick
	parts map[string][]api.Component // The components of each SKU that has turned out to be a bundle.
	known map[string]supply          // The bounds for each SKU that was rejected.
	// The end of the wait for units. It is zero if the request may not wait, or has waited already.
	until time.Time

	inStock bool // The cluster's format supports lines that must not be backordered.
	// The cart belongs to a change, so it includes units that are already reserved.
	holds bool
	// The last attempt of a change or exchange was sent, as a cart without alternatives.
	settled bool
}

func newChoice() *choice {
	return &choice{parts: make(map[string][]api.Component), known: make(map[string]supply)}
}

// cartSearchFor returns the search for a cart. It returns nil if no line is flexible, and an *Invalid if a SKU
// appears twice in any_of lists.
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

// commandLines returns the currently planned cart, with each bundle replaced by its components. It returns an
// *Invalid if the cart exceeds a limit.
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

// inStockMask sets bit i if line i of a command must not be backordered. That is the case if the SKU comes from an
// any_of with alternatives, and no rejection has shown yet that it has too few units in stock.
func (c *choice) there(lines []allocator.Line) (bits uint32) {
	for i, l := range lines {
		if !c.inStock || c.settled {
			break
		}
		sku := string(l.SKU)
		s, known := c.known[sku]
		mayBeInStock := !known || int64(l.Quantity) <= s.there
		takesSKU := func(at place) bool { return at.takes > 0 && c.unitsIn(at.sku, sku) > 0 }
		hasAlternatives := func(p pick) bool { return len(p.places) > 1 && slices.ContainsFunc(p.places, takesSKU) }
		if mayBeInStock && slices.ContainsFunc(c.picks, hasAlternatives) {
			bits |= 1 << i
		}
	}
	return bits
}

// unitsPerItem returns how many units of sku are needed for one unit of item. That is the component's quantity if
// item is a bundle that contains sku, 1 if both are the same SKU, and 0 otherwise.
func (c *choice) unitsIn(of, sku string) int64 {
	if i := slices.IndexFunc(c.parts[of], func(part api.Component) bool { return part.SKU == sku }); i >= 0 {
		return c.parts[of][i].Quantity
	}
	if of == sku {
		return 1
	}
	return 0
}

// lineMayUse reports whether a SKU is a candidate of the line, or a component of a candidate.
func (c *choice) names(p *pick, sku string) bool {
	return slices.ContainsFunc(p.places, func(at place) bool { return c.unitsIn(at.sku, sku) > 0 })
}

// flexibleLines appends the any_of, split and at_least values of a cart to the encoding. It appends nothing if c is
// nil.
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

// allowsNextCandidate reports whether a line may try its other SKUs after a rejection with the given code. Limits
// are final, so that a buyer who has reached the limit at one location cannot continue at the next.
func passes(code allocator.Code) bool {
	switch code {
	case allocator.CodeSKUNotFound, allocator.CodeSKUPaused, allocator.CodeSaleNotOpen,
		allocator.CodeNotThere, allocator.CodeInsufficientStock:
		return true
	}
	return false
}

// replan plans the next attempt after a rejection. retry is false if no other cart is possible. In that case,
// unfilled is a line that cannot be filled and has a candidate that is merely out of stock, or nil.
func (c *choice) next(no *Refusal) (short *pick, more bool) {
	if sku := string(no.SKU); c.asks(sku) == 0 {
		// A leader that uses format 4 can respond with the result of another attempt, which tried another candidate.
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

// explainRejection extends the final rejection of a flexible line to cover all its candidates. If any candidate is
// merely out of stock, the code becomes CodeInsufficientStock, because a later request may succeed.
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
			all = append(all, allocator.Shortage{
				SKU: allocator.SKU(at.sku), Requested: allocator.Quantity(p.least()), Available: s.has,
			})
		}
	}
	if len(p.places) > 1 {
		no.AnyOf, no.Split = *p.AnyOf, p.Split
	}
	// The shard replayed a stored rejection, so not all candidates were tried.
	if len(all) < len(p.places) {
		return
	}
	no.Shortages = all
	if short := c.short(p); len(short) > 0 {
		first := all[short[0]]
		no.Code = allocator.CodeInsufficientStock
		no.SKU = first.SKU
		no.Requested = first.Requested
		no.Available = first.Available
	}
}
