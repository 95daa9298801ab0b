package router

import "slices"

// cartPlan assigns the units of a cart's lines to their candidates.
type cartPlan struct {
	units [][]int64 // The units to take, by line and candidate.
	// unfilled lists the lines for which the supply is too small. Such a line is planned with its first candidate that
	// is on sale, or else with its last candidate. The plan is then the closest cart, which the shard will reject.
	unfilled []int
}

// planCart returns the best cart that the supply allows. It has no side effects, and takes time in proportion to the
// number of candidates and their components.
//
// Each line first gets its minimum, and lines without alternatives go first. The lines with at_least are then topped
// up.
func planCart(lines []cartLine, supply *cartSupply) cartPlan {
	plan := cartPlan{units: make([][]int64, len(lines))}
	p := cartPlanner{supply: supply, taken: make(map[string]int64, len(lines))}
	var toTopUp []int
	for _, hasAlternatives := range [...]bool{false, true} {
		for i := range lines {
			line := &lines[i]
			if line.hasAlternatives() != hasAlternatives {
				continue
			}
			plan.units[i] = make([]int64, len(line.candidates))
			switch filled := p.fill(line, plan.units[i], line.minUnits()); {
			case !filled:
				plan.units[i][closestCandidate(line, supply)] = line.minUnits()
				plan.unfilled = append(plan.unfilled, i)
			case line.AtLeast != 0:
				toTopUp = append(toTopUp, i)
			}
		}
	}
	for _, i := range toTopUp {
		line := &lines[i]
		p.release(line, plan.units[i])
		// A larger split can use up a component that its bundles share, and end with less than the minimum.
		if !p.fill(line, plan.units[i], line.Quantity) {
			p.fill(line, plan.units[i], line.minUnits())
		}
	}
	return plan
}

// closestCandidate returns the candidate with which an unfilled line is proposed. A candidate that is on sale is
// preferred, because insufficient stock shows the client that a later request may succeed.
func closestCandidate(line *cartLine, supply *cartSupply) int {
	if i := slices.IndexFunc(line.candidates, supply.isOnSale); i >= 0 {
		return i
	}
	return len(line.candidates) - 1
}

// withCandidate returns a copy of the plan in which a line takes the given units from one candidate only.
func (plan cartPlan) withCandidate(line, candidate int, units int64) cartPlan {
	plan.units = slices.Clone(plan.units)
	plan.units[line] = make([]int64, len(plan.units[line]))
	plan.units[line][candidate] = units
	return plan
}

// cartPlanner tracks how much of the supply the lines planned so far have taken.
type cartPlanner struct {
	supply *cartSupply
	taken  map[string]int64 // The units by SKU. A bundle counts as its components.
}

// fill plans up to wanted units for a line that has none yet, and stores them by candidate in units. It returns false
// and plans nothing if the line cannot get its minimum.
//
// It prefers the first candidate that has all units in stock. Otherwise, a split line takes the stock of all candidates
// and then their backorders. Any other line takes the candidate that can supply the most units.
func (p *cartPlanner) fill(line *cartLine, units []int64, wanted int64) bool {
	planned := int64(0)
	take := func(candidate int, backorder bool) {
		more := min(wanted-planned, p.obtainableUnits(line.candidates[candidate], backorder))
		p.addTaken(line.candidates[candidate], more)
		units[candidate] += more
		planned += more
	}
	inStock := slices.IndexFunc(line.candidates, func(sku string) bool { return p.obtainableUnits(sku, false) >= wanted })
	switch {
	case inStock >= 0:
		take(inStock, false)
	case line.Split:
		for _, backorder := range [...]bool{false, true} {
			for candidate := range line.candidates {
				take(candidate, backorder)
			}
		}
	default:
		take(p.largestCandidate(line, wanted), true)
	}
	if planned < line.minUnits() {
		p.release(line, units)
		return false
	}
	return true
}

// largestCandidate returns the first candidate that can supply the most of the wanted units, including backorders.
func (p *cartPlanner) largestCandidate(line *cartLine, wanted int64) (best int) {
	most := int64(0)
	for i, sku := range line.candidates {
		if units := min(wanted, p.obtainableUnits(sku, true)); units > most {
			best, most = i, units
		}
	}
	return best
}

// obtainableUnits returns how many more units of a candidate the cart may be able to get. It counts backordered units
// only if backorder is true.
func (p *cartPlanner) obtainableUnits(candidate string, backorder bool) int64 {
	if s := p.supply.of(candidate); s.isBundle() && s.notForSale {
		return 0
	}
	units := int64(unlimitedUnits)
	for sku, unitsPerCandidate := range p.supply.partsOf(candidate) {
		remaining := max(0, p.supply.maxUnits(sku, backorder)-p.taken[sku])
		units = min(units, remaining/unitsPerCandidate)
	}
	return units
}

// release gives the planned units of a line back to the supply.
func (p *cartPlanner) release(line *cartLine, units []int64) {
	for i, candidate := range line.candidates {
		p.addTaken(candidate, -units[i])
	}
	clear(units)
}

func (p *cartPlanner) addTaken(candidate string, units int64) {
	if units == 0 {
		return
	}
	for sku, unitsPerCandidate := range p.supply.partsOf(candidate) {
		p.taken[sku] += units * unitsPerCandidate
	}
}
