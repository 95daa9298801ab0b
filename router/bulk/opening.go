package bulk

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/opening"
	"stockade/shard/shardrpc"
)

// This file passes the forecasts of changes to package opening.

// MayAdmitBuyers reports whether the action is of a kind that can admit waiting buyers.
func (a *Action) MayAdmitBuyers() bool {
	return a.resumes() || setsAny(a.Rules, "sale_starts_at", "draw_seconds", "sale_ends_at", "require_token")
}

// OnlyClosesSales reports whether the action ends or postpones sales at the given time, and does nothing else that can admit
// buyers. Such a change is urgent, and needs no check.
func (a *Action) OnlyClosesSales(now api.Time) bool {
	var rules api.PolicyRequest
	_ = json.Unmarshal([]byte(a.Rules), &rules) // The rules are valid or empty.
	ends := rules.SaleEndsAt != 0 && rules.SaleEndsAt <= now
	return ends || rules.SaleStartsAt > now && !setsAny(a.Rules, "draw_seconds", "require_token")
}

// UndoMayAdmitBuyers is MayAdmitBuyers for the undo of the action.
func (a *Action) UndoMayAdmitBuyers() bool {
	if a.Paused != nil {
		return *a.Paused
	}
	return a.Import || a.MayAdmitBuyers()
}

func (a *Action) resumes() bool { return a.Paused != nil && !*a.Paused }

// CheckOpening reports whether an action would admit waiting buyers of the given SKUs, or make their limit groups
// diverge. It changes nothing, and ignores the SKUs that the action would reject.
func CheckOpening(ctx context.Context, r *router.Router, action Action, skus []string) (api.OpeningCheck, error) {
	applyRules := func(f *forecast) {
		if policy, err := patchedPolicy(f.stock.Anchor, action.Rules); err == nil {
			_ = f.setPolicy(policy) // A rejection leaves the forecast unchanged.
		}
	}
	switch {
	case action.resumes():
		return checkForecasts(ctx, r, skus, func(f *forecast) { f.setPaused(false) })
	case action.MayAdmitBuyers():
		return checkForecasts(ctx, r, skus, applyRules)
	case setsAny(action.Rules, "max_per_buyer", "limit_group"):
		if check, err := checkForecasts(ctx, r, skus, applyRules); err == nil {
			return check, nil
		}
		return api.OpeningCheck{Divergence: opening.GroupsNotCompared}, nil // These rules let no buyer reserve.
	}
	return api.OpeningCheck{}, nil
}

// CheckAppliedChange returns the warning for a change of one SKU that has admitted waiting buyers at the given time, or "".
// previous is the SKU before the change, or nil if the change has created it.
func CheckAppliedChange(ctx context.Context, r *router.Router, previous *allocator.BucketReport, current *router.Stock, at api.Time) string {
	stock := *current
	stock.AsOf = at.Time()
	after := newForecast(r, &stock)
	var all openings
	if previous == nil {
		all.report.Add(opening.CheckCreation(after.sale(), at), after.sku(), after.reservableUnits())
	} else {
		all.add(newForecast(r, &router.Stock{Anchor: previous, AsOf: stock.AsOf}), after)
		_ = all.finishRound(ctx, r) // The change has succeeded, even if the components of a bundle cannot be read.
	}
	return all.report.Document().Warning
}

// setsAny reports whether rules contain one of the named fields.
func setsAny(rules api.MergePatch, names ...string) bool {
	var fields map[string]json.RawMessage
	_ = json.Unmarshal([]byte(rules), &fields) // The rules are valid or empty.
	isChanged := func(name string) bool { return fields[name] != nil }
	return slices.ContainsFunc(names, isChanged)
}

// CheckResumingAllSales reports whether ending the stop of all sales would admit waiting buyers. It changes nothing.
func CheckResumingAllSales(ctx context.Context, r *router.Router, memory *Memory) (api.OpeningCheck, error) {
	if r.SalesStoppedSince() == 0 {
		return api.OpeningCheck{}, nil
	}
	var withDraw []string
	err := r.ForEachSKUPage(ctx, router.SKUSelection{}, func(rows []allocator.SKUSummary) error {
		claimed := len(withDraw)
		for i := range rows {
			if rows[i].Policy.DrawLength != 0 {
				withDraw = append(withDraw, string(rows[i].SKU))
			}
		}
		return memory.AddSKUs(withDraw[claimed:])
	})
	if err != nil {
		return api.OpeningCheck{}, err
	}
	return checkForecasts(ctx, r, withDraw, func(f *forecast) { f.stoppedSince = 0 })
}

// checkForecasts reads SKUs, and checks the effect of change on each one.
func checkForecasts(ctx context.Context, r *router.Router, skus []string, change func(*forecast)) (api.OpeningCheck, error) {
	var all openings
	for round := range slices.Chunk(skus, shardrpc.MaxSKUsPerBucketsRequest) {
		err := r.ForEachStock(ctx, asSKUNames(round), func(stock *router.Stock) {
			before := newForecast(r, stock)
			after := *before
			change(&after)
			all.add(before, &after)
		})
		if err == nil {
			err = all.finishRound(ctx, r)
		}
		if err != nil {
			return api.OpeningCheck{}, err
		}
	}
	check := all.report.Document()
	check.Divergence = all.describeDivergences(ctx, r)
	check.OldWaitlist = all.waitlists.Warning()
	return check, nil
}

// openings adds up the checks of the SKUs of one change.
type openings struct {
	report         opening.Report
	groups         opening.GroupCheck
	waitlists      opening.OldWaitlists
	resumedBundles []resumedBundle // The bundles whose components are not checked yet.
}

// resumedBundle is a bundle that a change resumes or reopens.
type resumedBundle struct {
	before   *forecast
	ownCause opening.Cause // It applies unless a component has an interrupted draw.
}

// add checks the change of one SKU. The report is complete only after finishRound.
func (o *openings) add(before, after *forecast) {
	o.groups.Add(after.sku(), before.terms(), after.terms())
	if after.deleted {
		return
	}
	now := api.TimeOf(after.stock.AsOf)
	if opening.SchedulesNewStart(before.sale(), after.sale(), now) {
		o.waitlists.Add(after.sku(), after.stock.WaitlistEntries())
	}
	cause := opening.Check(before.sale(), after.sale(), now)
	opensBundle := before.stock.Anchor.Policy.IsBundle && !before.isOpen() && after.isOpen()
	if opensBundle && (cause == opening.None || cause == opening.Reopens) {
		o.resumedBundles = append(o.resumedBundles, resumedBundle{before, cause})
	} else {
		o.report.Add(cause, after.sku(), after.reservableUnits())
	}
}

// finishRound reads and checks the components of the resumed or reopened bundles.
func (o *openings) finishRound(ctx context.Context, r *router.Router) error {
	bundlesByComponent := make(map[allocator.SKU][]*forecast)
	for _, bundle := range o.resumedBundles {
		for _, component := range bundle.before.policy.Components {
			sku := allocator.SKU(component.SKU)
			bundlesByComponent[sku] = append(bundlesByComponent[sku], bundle.before)
		}
	}
	causes := make(map[*forecast]opening.Cause)
	err := r.ForEachStock(ctx, slices.Sorted(maps.Keys(bundlesByComponent)), func(stock *router.Stock) {
		component := newForecast(r, stock).sale()
		for _, bundle := range bundlesByComponent[stock.Anchor.SKU] {
			if causes[bundle] == opening.None {
				causes[bundle] = opening.CheckComponent(bundle.sale(), component, api.TimeOf(stock.AsOf))
			}
		}
	})
	for _, bundle := range o.resumedBundles {
		o.report.Add(cmp.Or(causes[bundle.before], bundle.ownCause), bundle.before.sku(), 0)
	}
	o.resumedBundles = nil
	return err
}

func (f *forecast) sale() *opening.Sale {
	return &opening.Sale{
		PolicyRequest: f.policy.PolicyRequest,
		Paused:        f.paused,
		PausedSince:   f.router.PausedSince(f.stock.Anchor),
		StoppedSince:  f.stoppedSince,
	}
}
