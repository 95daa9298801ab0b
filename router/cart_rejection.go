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
	rejection.Shortages, rejection.furtherShortages = c.shortagesOfCandidates(unfilled, rejection.Shortages)
	if line != nil && lacksStock {
		closest := c.shortageOf(line, line.Candidates[cartplan.ClosestCandidate(line, &c.supply.Supply)])
		rejection.SKU = closest.SKU
		rejection.Requested = closest.Requested
		rejection.Available = closest.Available
	}
}

// markFurtherComponents marks the shortages of each bundle's components except for the first one, so that the bundle's
// line counts once as missed demand. A component stays unmarked if it represents another line. It skips flexible lines,
// for which addCandidatesToRejection has replaced the components with the bundle.
func (c *cartSearch) markFurtherComponents(rejection *Rejection) {
	if rejection.Code != allocator.CodeInsufficientStock || len(rejection.Shortages) < 2 {
		return
	}
	indexBySKU := make(map[string]int, len(rejection.Shortages))
	for i, short := range rejection.Shortages {
		if !rejection.furtherShortages.Has(i) {
			indexBySKU[string(short.SKU)] = i
		}
	}
	var representsLine allocator.LineSet
	var shortParts []int
	for i := range c.lines {
		if c.lines[i].IsFlexible() {
			continue
		}
		first := -1
		for sku := range c.supply.PartsOf(c.lines[i].Candidates[0]) {
			index, isShort := indexBySKU[sku]
			if !isShort {
				continue
			}
			shortParts = append(shortParts, index)
			if first < 0 || sku == string(rejection.SKU) { // The SKU that the error names is counted in any case.
				first = index
			}
		}
		if first >= 0 {
			representsLine.Add(first)
		}
	}
	for _, index := range shortParts {
		if !representsLine.Has(index) {
			rejection.furtherShortages.Add(index)
		}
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
