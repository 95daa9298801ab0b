package router

import (
	"slices"

	"stockade/allocator"
	"stockade/router/cartplan"
)

// addCandidatesToRejection extends the final rejection of a cart to all candidates of the flexible lines that could not
// be filled.
func (c *cartSearch) addCandidatesToRejection(rejection *Rejection) {
	if !allowsNextCandidate(rejection.Code) {
		return
	}
	var unfilled []*cartplan.Line
	for _, i := range c.attempt.unfilled {
		if c.lines[i].IsFlexible() {
			unfilled = append(unfilled, &c.lines[i])
		}
	}
	line := c.flexibleLineOf(rejection.SKU)
	if line != nil && line.HasAlternatives() {
		rejection.AnyOf = line.Candidates
		rejection.LineAllowedSplit = line.Split
	}
	if len(c.attempt.unfilled) > 0 {
		rejection.MaySucceedAfterResume = len(cartplan.Best(c.lines, c.supply.AfterResume()).Unfilled) == 0
	}
	lacksStock := rejection.Code == allocator.CodeInsufficientStock
	if len(unfilled) == 0 || line == nil && !lacksStock {
		return
	}
	rejection.Shortages, rejection.otherAlternatives = c.shortagesOfCandidates(unfilled, rejection.Shortages)
	if line != nil && lacksStock {
		closest := c.shortageOf(line, line.Candidates[cartplan.ClosestCandidate(line, &c.supply.Supply)])
		rejection.SKU = closest.SKU
		rejection.Requested = closest.Requested
		rejection.Available = closest.Available
	}
}

// flexibleLineOf returns the flexible line that the rejection of a SKU concerns, or nil. Only unfilled lines are
// considered, unless there is none because the shard has replayed a stored rejection.
func (c *cartSearch) flexibleLineOf(sku allocator.SKU) *cartplan.Line {
	mayUse := func(line cartplan.Line) bool { return line.IsFlexible() && c.supply.LineMayUse(&line, sku) }
	for _, i := range c.attempt.unfilled {
		if mayUse(c.lines[i]) {
			return &c.lines[i]
		}
	}
	if i := slices.IndexFunc(c.lines, mayUse); i >= 0 && len(c.attempt.unfilled) == 0 {
		return &c.lines[i]
	}
	return nil
}

// shortagesOfCandidates returns a shortage for each candidate of the lines, followed by the shortages of other SKUs
// that the shard has reported. It lists each SKU once, and stops at allocator.MaxLines shortages. otherAlternatives
// contains the indexes of the candidates that are not the closest of their line.
func (c *cartSearch) shortagesOfCandidates(
	lines []*cartplan.Line, reported []allocator.Shortage,
) (all []allocator.Shortage, otherAlternatives allocator.LineSet) {
	listed := make(map[allocator.SKU]bool)
	add := func(short allocator.Shortage) {
		if !listed[short.SKU] && len(all) < allocator.MaxLines {
			listed[short.SKU] = true
			all = append(all, short)
		}
	}
	covered := make(map[string]bool)
	for _, line := range lines {
		closest := cartplan.ClosestCandidate(line, &c.supply.Supply)
		for i, candidate := range line.Candidates {
			index := len(all)
			add(c.shortageOf(line, candidate))
			if i != closest && len(all) > index {
				otherAlternatives.Add(index)
			}
			for sku := range c.supply.PartsOf(candidate) {
				covered[sku] = true
			}
		}
	}
	for _, short := range reported {
		if !covered[string(short.SKU)] {
			add(short)
		}
	}
	return all, otherAlternatives
}

func (c *cartSearch) shortageOf(line *cartplan.Line, candidate string) allocator.Shortage {
	return allocator.Shortage{
		SKU:       allocator.SKU(candidate),
		Requested: allocator.Quantity(line.MinUnits()),
		Available: allocator.Quantity(c.supply.AvailableUnits(candidate)),
	}
}
