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
type cartSearch struct {
	cartLines   []cartLine
	components  map[string][]api.Component // The components of each SKU that has turned out to be a bundle.
	boundsBySKU map[string]stockBounds     // The bounds for each SKU that was rejected.
	// The end of the wait for units. It is zero if the request may not wait, or has waited already.
	waitUntil time.Time

	supportsInStockMask bool // The cluster's format supports lines that must not be backordered.
	// The cart belongs to a change, so it includes units that are already reserved.
	isReservationChange bool
	// The last attempt of a change or exchange was sent, as a cart without alternatives.
	sentFinalAttempt bool
}

func newCartSearch() *cartSearch {
	return &cartSearch{components: make(map[string][]api.Component), boundsBySKU: make(map[string]stockBounds)}
}

// cartSearchFor returns the search for a cart. It returns nil if no line is flexible, and an *Invalid if a SKU
// appears twice in any_of lists.
func cartSearchFor(lines []api.Line) (*cartSearch, error) {
	if !slices.ContainsFunc(lines, func(l api.Line) bool { return l.AnyOf != nil || l.AtLeast != 0 }) {
		return nil, nil
	}
	c, seen := newCartSearch(), make(map[string]bool)
	for i, l := range lines {
		if l.Quantity == 0 {
			continue
		}
		line := newCartLine(l)
		for j := 0; l.AnyOf != nil && j < len(line.candidates); j++ {
			sku := line.candidates[j].sku
			if seen[sku] {
				return nil, invalidField(api.FieldAt(fmt.Sprintf("/lines/%d/any_of", i), "repeats SKU "+sku+": combine lines that share a SKU into one line"))
			}
			seen[sku] = true
		}
		c.cartLines = append(c.cartLines, line)
	}
	slices.SortStableFunc(c.cartLines, func(a, b cartLine) int {
		return strings.Compare(a.candidates[0].sku, b.candidates[0].sku)
	})
	return c, nil
}

// commandLines returns the currently planned cart, with each bundle replaced by its components. It returns an
// *Invalid if the cart exceeds a limit.
func (c *cartSearch) commandLines() ([]allocator.Line, error) {
	lines := make([]api.Line, 0, len(c.cartLines))
	for i := range c.cartLines {
		for _, option := range c.cartLines[i].candidates {
			for _, part := range c.components[option.sku] {
				lines = append(lines, api.Line{SKU: part.SKU, Quantity: option.plannedUnits * part.Quantity})
			}
			if c.components[option.sku] == nil {
				lines = append(lines, api.Line{SKU: option.sku, Quantity: option.plannedUnits})
			}
		}
	}
	merged, err := mergeLines(lines)
	if err == nil && len(merged) > allocator.MaxLinesFormat5 {
		err = invalidField(api.FieldAt("/lines", fmt.Sprintf("must have at most %d SKUs, including bundle components and every SKU that a split line uses", allocator.MaxLinesFormat5)))
	}
	return merged, err
}

// inStockMask sets bit i if line i of a command must not be backordered. That is the case if the SKU comes from an
// any_of with alternatives, and no rejection has shown yet that it has too few units in stock.
func (c *cartSearch) inStockMask(lines []allocator.Line) (bits allocator.LineSet) {
	for i, l := range lines {
		if !c.supportsInStockMask || c.sentFinalAttempt {
			break
		}
		sku := string(l.SKU)
		s, known := c.boundsBySKU[sku]
		mayBeInStock := !known || int64(l.Quantity) <= s.maxInStock
		takesSKU := func(option candidate) bool {
			return option.plannedUnits > 0 && c.unitsOfSKUPerCandidate(option.sku, sku) > 0
		}
		hasAlternatives := func(line cartLine) bool {
			return len(line.candidates) > 1 && slices.ContainsFunc(line.candidates, takesSKU)
		}
		if mayBeInStock && slices.ContainsFunc(c.cartLines, hasAlternatives) {
			bits.Add(i)
		}
	}
	return bits
}

// unitsOfSKUPerCandidate returns how many units of sku are needed for one unit of item. That is the component's
// quantity if item is a bundle that contains sku, 1 if both are the same SKU, and 0 otherwise.
func (c *cartSearch) unitsOfSKUPerCandidate(item, sku string) int64 {
	if i := slices.IndexFunc(c.components[item], func(part api.Component) bool { return part.SKU == sku }); i >= 0 {
		return c.components[item][i].Quantity
	}
	if item == sku {
		return 1
	}
	return 0
}

// lineMayUse reports whether a SKU is a candidate of the line, or a component of a candidate.
func (c *cartSearch) lineMayUse(line *cartLine, sku string) bool {
	return slices.ContainsFunc(line.candidates, func(option candidate) bool {
		return c.unitsOfSKUPerCandidate(option.sku, sku) > 0
	})
}

// flexibleLines appends the any_of, split and at_least values of a cart to the encoding. It appends nothing if c is
// nil.
func (b canonicalBody) flexibleLines(c *cartSearch) canonicalBody {
	if c == nil {
		return b
	}
	for i := range c.cartLines {
		line := &c.cartLines[i]
		if line.AnyOf != nil {
			b = b.text(strings.Join(*line.AnyOf, "\n")).number(line.Quantity)
		}
		if line.InParts() {
			b = b.text(line.candidates[0].sku).flags(line.Split).number(line.AtLeast)
		}
	}
	return b
}

// allowsNextCandidate reports whether a line may try its other SKUs after a rejection with the given code. Limits
// are final, so that a buyer who has reached the limit at one location cannot continue at the next.
func allowsNextCandidate(code allocator.Code) bool {
	switch code {
	case allocator.CodeSKUNotFound, allocator.CodeSKUPaused, allocator.CodeSaleNotOpen,
		allocator.CodeWouldBackorder, allocator.CodeInsufficientStock:
		return true
	}
	return false
}

// replan plans the next attempt after a rejection. retry is false if no other cart is possible. In that case,
// unfilled is a line that cannot be filled and has a candidate that is merely out of stock, or nil.
func (c *cartSearch) replan(rejection *Rejection) (unfilled *cartLine, retry bool) {
	if sku := string(rejection.SKU); c.totalPlannedUnits(sku) == 0 {
		// A leader that uses format 4 can respond with the result of another attempt, which tried another candidate.
		return nil, slices.ContainsFunc(c.cartLines, func(line cartLine) bool { return c.lineMayUse(&line, sku) })
	}
	if !allowsNextCandidate(rejection.Code) {
		return nil, false
	}
	c.recordRejection(rejection)
	line := c.planCart()
	if line != nil && len(c.outOfStockCandidates(line)) > 0 {
		return line, false
	}
	return nil, line == nil
}

// addCandidatesToRejection extends the final rejection of a flexible line to cover all its candidates. If any candidate
// is merely out of stock, the code becomes CodeInsufficientStock, because a later request may succeed.
func (c *cartSearch) addCandidatesToRejection(err error) {
	rejection, rejected := errors.AsType[*Rejection](err)
	if !rejected || !allowsNextCandidate(rejection.Code) {
		return
	}
	i := slices.IndexFunc(c.cartLines, func(line cartLine) bool {
		return line.isFlexible() && c.lineMayUse(&line, string(rejection.SKU))
	})
	if i < 0 {
		return
	}
	line := &c.cartLines[i]
	var shortages []allocator.Shortage
	for _, option := range line.candidates {
		if s, rejected := c.candidateBounds(option); rejected {
			shortages = append(shortages, allocator.Shortage{
				SKU: allocator.SKU(option.sku), Requested: allocator.Quantity(line.minUnits()), Available: s.available,
			})
		}
	}
	if len(line.candidates) > 1 {
		rejection.AnyOf, rejection.LineAllowedSplit = *line.AnyOf, line.Split
	}
	// The shard replayed a stored rejection, so not all candidates were tried.
	if len(shortages) < len(line.candidates) {
		return
	}
	rejection.Shortages = shortages
	if short := c.outOfStockCandidates(line); len(short) > 0 {
		first := shortages[short[0]]
		rejection.Code = allocator.CodeInsufficientStock
		rejection.SKU = first.SKU
		rejection.Requested = first.Requested
		rejection.Available = first.Available
	}
}
