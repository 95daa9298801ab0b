package plan

import "stockade/router/api"

// This file has the notes that the API reports as api.SideEffects.

// noteDelivery notes the effects of a delivery that adds units.
func (p *Plan) noteDelivery(units int64) {
	before, after := p.Before, p.After
	restoresLimit := p.Change.Row != nil && p.Change.Row.SetsBackorderLimit // Such a row would restore a lowered limit.
	if !restoresLimit && !before.sellsFromStock() {
		p.ReopenedPreorders = min(units, before.Settings.BackorderLimit)
	}
	// After the draw, expired reservations leave a few units of a SKU that has sold out. An unknown stock counts as none.
	left, offered := before.ReservableUnits(), units-before.promisedUnits()
	isSoldOut := left == 0 || (left < offered && p.now >= after.openToAllAt())
	// A pause makes no difference, because resuming the SKU starts no draw.
	p.FollowsSoldOutDraw = offered > 0 && isSoldOut && after.hasDraw() && after.isInSaleWindow(p.now)
}

// sellsFromStock reports whether the SKU is known to have units in stock and no backorders, so that no buyer uses its backorder limit.
func (s *State) sellsFromStock() bool {
	return s.Stock != nil && s.Stock.Backordered == 0 && s.Stock.freeUnits() > 0
}

// promisedUnits returns how many incoming units are certain to go to the shortfall and the waitlist. The shards report only the
// number of waitlist entries, each of which wants at least one unit.
func (s *State) promisedUnits() int64 {
	if s.Stock == nil {
		return 0
	}
	return s.Shortfall() + s.Stock.WaitlistEntries
}

// SideEffects returns the side effects of the plan, or nil. Groups.Shared has those that span SKUs.
func (p *Plan) SideEffects() *api.SideEffects {
	if !p.FollowsSoldOutDraw && p.ReopenedPreorders == 0 {
		return nil
	}
	effects := new(api.SideEffects)
	if p.FollowsSoldOutDraw {
		effects.SoldOutDraws = []string{p.Change.SKU}
	}
	if p.ReopenedPreorders > 0 {
		effects.ReopenedPreorders = []api.ReopenedPreorders{
			{SKU: p.Change.SKU, BackorderLimit: p.Before.Settings.BackorderLimit, Units: p.ReopenedPreorders},
		}
	}
	return effects
}

// MergeSideEffects adds other to effects, and returns the result. Either argument may be nil.
func MergeSideEffects(effects, other *api.SideEffects) *api.SideEffects {
	if other == nil {
		return effects
	}
	if effects == nil {
		effects = new(api.SideEffects)
	}
	effects.SoldOutDraws = append(effects.SoldOutDraws, other.SoldOutDraws...)
	effects.ReopenedPreorders = append(effects.ReopenedPreorders, other.ReopenedPreorders...)
	effects.SharedGroups = append(effects.SharedGroups, other.SharedGroups...)
	return effects
}

// SharedGroup is a limit group that SKUs join, and that has SKUs outside the request. Those may be another product.
type SharedGroup struct {
	Name string
	SKU  string // The first SKU that joins the group.
}

// SideEffects returns the group as a side effect. It names no other SKU, because the caller's token may be restricted to a prefix.
func (s SharedGroup) SideEffects() *api.SideEffects {
	return &api.SideEffects{SharedGroups: []string{s.Name}}
}

// FindShared sets Shared. sizes has the number of SKUs in each joined group.
func (g *Groups) FindShared(sizes map[string]int) {
	g.Shared = nil
	isListed := make(map[string]bool)
	for _, move := range g.moves {
		if group := move.after.group; sizes[group] > g.plannedMembers[group] && !isListed[group] {
			isListed[group] = true
			g.Shared = append(g.Shared, SharedGroup{Name: group, SKU: move.sku})
		}
	}
}

// sideEffects returns the side effects of all plans, or nil.
func (s *Summary) sideEffects() *api.SideEffects {
	effects := MergeSideEffects(nil, s.ofDeliveries)
	for _, group := range s.Groups.Shared {
		effects = MergeSideEffects(effects, group.SideEffects())
	}
	return effects
}
