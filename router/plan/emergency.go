package plan

import (
	"slices"

	"stockade/router/api"
	"stockade/router/policy"
)

// This file says which changes are emergency actions, and which changes can go ahead without the state of their SKU. An
// emergency action meets no objection, and must work while a shard is unreachable.

// Need is how much a change depends on the state of its SKU. A plan says separately whether it also needs the stock.
type Need uint8

const (
	// StateRequired means that an objection may depend on the state, so the change fails if its SKU cannot be read.
	StateRequired Need = iota
	// StateOptional means that only the notes depend on the state.
	StateOptional
	// StateUnneeded means that the change stops a sale at once, and has no notes.
	StateUnneeded
)

// scheduleFields are the policy fields that an emergency action may set.
var scheduleFields = []string{"sale_starts_at", "draw_seconds", "sale_ends_at"}

// Need returns how much the change depends on the state of its SKU.
func (c *Change) Need(now api.Time) Need {
	switch {
	case c.IsUndo && c.resumes() && c.mayMeet(api.ObjectionInterruptedDraw):
		return StateRequired
	case c.IsUndo:
		return StateOptional
	case !c.IsEmergency(now):
		return StateRequired
	case c.Paused != nil, c.Rules != nil && endsSale(c.Rules, now):
		return StateUnneeded
	}
	return StateOptional
}

// IsEmergency reports whether the change is a pause, a loss or a shipment, or only ends or postpones a sale. It decides without
// the SKU, so a start in the future counts as a postponement, and a whole policy does not. Plan.IsEmergency is exact.
func (c *Change) IsEmergency(now api.Time) bool {
	switch {
	case c.Row != nil, c.IsUndo: // Only these changes have several parts.
		return false
	case c.Paused != nil:
		return *c.Paused
	case c.Movement != nil:
		return c.Movement.Delta < 0 && !c.Movement.IsMove
	case c.Rules != nil:
		return setsOnlySchedule(c.Rules) && (endsSale(c.Rules, now) || setsFutureStart(c.Rules, now))
	}
	return c.Shipment != nil
}

// MayCloseSale reports whether the change pauses a sale, or sets its start or its end. Such a change must not give up after
// conflicts, even if it also has parts that make it no emergency action.
func (c *Change) MayCloseSale() bool {
	return c.Paused != nil && *c.Paused || c.Rules != nil && c.Rules.Sets("sale_starts_at", "sale_ends_at")
}

func (c *Change) resumes() bool { return c.Paused != nil && !*c.Paused }

func setsOnlySchedule(rules *policy.Patch) bool {
	return !slices.ContainsFunc(rules.Names, func(name string) bool { return !slices.Contains(scheduleFields, name) })
}

func endsSale(rules *policy.Patch, now api.Time) bool {
	end := rules.Values.SaleEndsAt
	return end != 0 && end <= now
}

// setsFutureStart reports whether the rules give a sale a start in the future, without removing its draw.
func setsFutureStart(rules *policy.Patch, now api.Time) bool {
	removesDraw := rules.Sets("draw_seconds") && rules.Values.DrawSeconds == 0
	return rules.Values.SaleStartsAt > now && !removesDraw
}

// isEmergency returns the value of Plan.IsEmergency.
func (p *Plan) isEmergency() bool {
	c := p.Change
	switch {
	case p.Before == nil:
		return false
	case c.Policy != nil && c.Row == nil && !c.IsUndo:
		return p.closesOrPostponesSale() && p.changesOnlySchedule()
	case c.Rules != nil:
		return c.IsEmergency(p.now) && p.closesOrPostponesSale()
	}
	return c.IsEmergency(p.now)
}

// closesOrPostponesSale reports whether a new policy keeps all buyers waiting, at least as long as before.
func (p *Plan) closesOrPostponesSale() bool {
	if p.After.hasEnded(p.now) {
		return true
	}
	start := p.After.Settings.SaleStartsAt
	startsLater := p.now < start && p.Before.Settings.SaleStartsAt <= start
	preparesNextDraw := p.schedulesNewDraw() && !p.hasCurrentDraw()
	return startsLater && !p.Before.hasEnded(p.now) && p.Opening == AdmitsNobody && !preparesNextDraw
}

func (p *Plan) changesOnlySchedule() bool {
	before, after := p.Before.Settings, p.After.Settings
	schedule := policy.Patch{Values: after, Names: scheduleFields}
	schedule.Apply(&before)
	policy.FillDefaults(&after)
	return policy.Diff(&before, &after) == ""
}
