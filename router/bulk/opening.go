package bulk

import (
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

// CheckOpening reports whether an action would admit waiting buyers of the given SKUs, or make their limit groups
// diverge. It changes nothing, and ignores the SKUs that the action would reject.
func CheckOpening(ctx context.Context, r *router.Router, action Action, skus []string) (api.OpeningCheck, error) {
	applyRules := func(f *forecast) {
		if policy, err := patchedPolicy(f.stock.Anchor, action.Rules); err == nil {
			_ = f.setPolicy(policy) // A rejection leaves the forecast unchanged.
		}
	}
	switch {
	case action.Paused != nil && !*action.Paused:
		return checkForecasts(ctx, r, skus, func(f *forecast) { f.setPaused(false) })
	case setsAny(action.Rules, "sale_starts_at", "draw_seconds", "sale_ends_at", "require_token"):
		return checkForecasts(ctx, r, skus, applyRules)
	case setsAny(action.Rules, "max_per_buyer", "limit_group"):
		if check, err := checkForecasts(ctx, r, skus, applyRules); err == nil {
			return check, nil
		}
		return api.OpeningCheck{Divergence: opening.GroupsNotCompared}, nil // These rules let no buyer reserve.
	}
	return api.OpeningCheck{}, nil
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
	resumedBundles []*forecast // The current state of the bundles whose components are not checked yet.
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
	o.report.Add(cause, after.sku(), after.reservableUnits())
	if cause == opening.None && before.stock.Anchor.Policy.IsBundle && !before.isOpen() && after.isOpen() {
		o.resumedBundles = append(o.resumedBundles, before)
	}
}

// finishRound reads and checks the components of the resumed or reopened bundles.
func (o *openings) finishRound(ctx context.Context, r *router.Router) error {
	bundlesByComponent := make(map[allocator.SKU][]*forecast)
	for _, bundle := range o.resumedBundles {
		for _, component := range bundle.policy.Components {
			sku := allocator.SKU(component.SKU)
			bundlesByComponent[sku] = append(bundlesByComponent[sku], bundle)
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
	if err != nil {
		return err
	}
	for _, bundle := range o.resumedBundles {
		o.report.Add(causes[bundle], bundle.sku(), 0)
	}
	o.resumedBundles = nil
	return nil
}

func (f *forecast) sale() *opening.Sale {
	return &opening.Sale{
		PolicyRequest: f.policy.PolicyRequest,
		Paused:        f.paused,
		PausedSince:   f.router.PausedSince(f.stock.Anchor),
		StoppedSince:  f.stoppedSince,
	}
}
