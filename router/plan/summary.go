package plan

import (
	"fmt"
	"slices"
	"time"

	"stockade/internal/wording"
	"stockade/router/api"
	"stockade/router/warnings"
)

// Summary adds up the plans of one request. The zero value is the summary of no SKUs.
type Summary struct {
	// IsPreview includes the sold units of SKUs that cannot be deleted yet, because the user may be about to pause them.
	IsPreview bool
	// Groups needs further reads. The caller adds its objections with AddObjections, and sets Divergence.
	Groups     Groups
	Divergence string

	objections   []api.Objection // One for each code, with the detail of its first SKU.
	openings     [openingCount]openedSKUs
	oldWaitlists affectedSKUs
	ofDeliveries *api.SideEffects

	stock           api.BulkResult // Only the fields about the stock are set.
	includedWarning string         // The warning for the first SKU whose count includes the movement.
}

// affectedSKUs are the SKUs that have a note, with the sum of their units or waitlist entries.
type affectedSKUs struct {
	names []string
	total int64
}

func (a *affectedSKUs) add(sku string, amount int64) {
	a.names = append(a.names, sku)
	a.total += amount
}

// openedSKUs are the SKUs that have the same opening.
type openedSKUs struct {
	all, unpaused, paused affectedSKUs
}

func (o *openedSKUs) add(sku *State) {
	units := sku.ReservableUnits()
	o.all.add(sku.SKU, units)
	if sku.Paused {
		o.paused.add(sku.SKU, units)
	} else {
		o.unpaused.add(sku.SKU, units)
	}
}

// describe returns the warning. If some SKUs are not paused, it counts only their units, because no others go on sale yet.
func (o *openedSKUs) describe(format string) string {
	if o.paused.names == nil || o.unpaused.names == nil {
		return fmt.Sprintf(format, DescribeUnits(o.all.total, o.all.names))
	}
	return fmt.Sprintf(format, DescribeUnits(o.unpaused.total, o.unpaused.names)) +
		fmt.Sprintf(" The change also affects %s (%s), once resumed.", wording.Count(len(o.paused.names), "paused SKU"), listNames(o.paused.names))
}

// Add adds the plan of one SKU. A rejected SKU has neither objections nor notes, because it does not change.
func (s *Summary) Add(p *Plan) {
	sku := p.Change.SKU
	if p.Rejection == nil || s.IsPreview {
		s.stock.UnshippedUnits += p.DiscardedUnits
	}
	if p.Rejection != nil {
		return
	}
	s.AddObjections(p.Objections)
	s.Groups.Add(p)
	if p.Opening != AdmitsNobody { // A SKU without units can count too, because it can be restocked and its waitlist can be joined.
		s.openings[p.Opening].add(p.After)
	}
	if p.WaitlistAheadOfStart > 0 {
		s.oldWaitlists.add(sku, p.WaitlistAheadOfStart)
	}
	s.stock.WaitlistEntries += p.WaitlistGettingUnits
	s.ofDeliveries = MergeSideEffects(s.ofDeliveries, p.SideEffects())
	s.addCountNotes(p)
}

func (s *Summary) addCountNotes(p *Plan) {
	if p.Change.Movement == nil && !p.ships {
		return
	}
	sku := p.Change.SKU
	s.stock.LastCount = LaterCount(s.stock.LastCount, sku, api.Time(p.Before.Counts.TimedAt))
	if !p.IsIncluded {
		return
	}
	s.stock.IncludedInCount++
	if s.includedWarning == "" {
		s.includedWarning = sku + ": " + p.IncludedInCountWarning(time.UTC)
	}
}

// LaterCount returns the later of two counts. last may be nil, and countedAt may be zero.
func LaterCount(last *api.LastCount, sku string, countedAt api.Time) *api.LastCount {
	if countedAt == 0 || last != nil && last.CountedAt >= countedAt {
		return last
	}
	return &api.LastCount{SKU: sku, CountedAt: countedAt}
}

// IncludedInCountWarning returns the warning for a movement or a shipment that the stock already includes, or "".
func (p *Plan) IncludedInCountWarning(zone *time.Location) string {
	if !p.IsIncluded {
		return ""
	}
	describe, sourceAt := warnings.IncludedInCount, api.Time(p.Before.Counts.TimedAt)
	if p.Before.InitialStockAt != 0 {
		describe, sourceAt = warnings.IncludedInInitialStock, p.Before.InitialStockAt
	}
	if m := p.Change.Movement; m != nil && m.SameDay == BeforeCount && IsOnDay(sourceAt, m.Day) {
		return describe(sourceAt, sourceAt, zone) // The user has given no time of day, so the warning names none.
	}
	return describe(p.HappenedAt, sourceAt, zone)
}

// AddObjections adds objections, and merges those that have the same code.
func (s *Summary) AddObjections(objections []api.Objection) {
	for _, o := range objections {
		i := slices.IndexFunc(s.objections, func(known api.Objection) bool { return known.Code == o.Code })
		if i < 0 {
			s.objections = append(s.objections, o)
			continue
		}
		merged := &s.objections[i]
		merged.Count += o.Count
		if len(merged.SKUs) < maxListedSKUs {
			merged.SKUs = slices.Concat(merged.SKUs, o.SKUs)
		}
	}
}

// Objections returns one objection for each code, or nil.
func (s *Summary) Objections() []api.Objection {
	objections := slices.Clone(s.objections)
	for i := range objections {
		if o := &objections[i]; o.Count > 1 && o.Code != api.ObjectionUnknownExclusion { // Its detail already lists the names.
			o.Detail += fmt.Sprintf(" The same applies to %s (%s).", wording.Count(o.Count-1, "other SKU"), listNames(o.SKUs[1:]))
		}
	}
	return objections
}

// OpeningCheck returns the findings about waiting buyers and limit groups.
func (s *Summary) OpeningCheck() api.OpeningCheck {
	check := api.OpeningCheck{
		Objections:       s.Objections(),
		InterruptedDraws: s.openings[InterruptedDraw].all.names,
		Divergence:       s.Divergence,
		OldWaitlist:      DescribeWaitlistsAheadOfStart(s.oldWaitlists.total, s.oldWaitlists.names),
		OldWaitlistSKUs:  s.oldWaitlists.names,
		SideEffects:      s.sideEffects(),
	}
	for opening := range s.openings {
		if opened := &s.openings[opening]; len(opened.all.names) > 0 {
			check.SKUs += len(opened.all.names)
			check.Units += opened.all.total
			check.Warning = warnings.Join(check.Warning, opened.describe(openingFormats[opening]))
		}
	}
	return check
}

// AddTo adds all findings to the result of a bulk change or an undo.
func (s *Summary) AddTo(result *api.BulkResult) {
	check := s.OpeningCheck()
	result.Objections = check.Objections
	result.Warning = warnings.Join(s.includedWarning, check.Warning, result.Warning)
	result.Divergence = check.Divergence
	result.OldWaitlist = check.OldWaitlist
	result.OldWaitlistSKUs = check.OldWaitlistSKUs
	if s.IsPreview {
		result.SideEffects = check.SideEffects
	}
	result.UnshippedUnits = s.stock.UnshippedUnits
	result.WaitlistEntries = s.stock.WaitlistEntries
	result.LastCount = s.stock.LastCount
	result.IncludedInCount = s.stock.IncludedInCount
}
