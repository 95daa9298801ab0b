package bulk

import (
	"context"
	"encoding/json"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/opening"
)

// This file passes the forecasts of changes to package opening.

// CheckOpening reports whether an action would admit waiting buyers of the given SKUs. It changes nothing, and ignores
// the SKUs that the action would reject.
func CheckOpening(ctx context.Context, r *router.Router, action Action, skus []string) (api.OpeningCheck, error) {
	switch {
	case action.Paused != nil && !*action.Paused:
		return checkForecasts(ctx, r, skus, func(f *forecast) { f.setPaused(false) })
	case changesSchedule(action.Rules):
		return checkForecasts(ctx, r, skus, func(f *forecast) {
			if policy, err := patchedPolicy(f.stock.Anchor, action.Rules); err == nil {
				_ = f.setPolicy(policy) // A rejection leaves the forecast unchanged.
			}
		})
	}
	return api.OpeningCheck{}, nil
}

// changesSchedule reports whether rules contain a field that opening.Check reads. Other rules need no read of the SKUs.
func changesSchedule(rules api.MergePatch) bool {
	var fields map[string]json.RawMessage
	_ = json.Unmarshal([]byte(rules), &fields) // The rules are valid or empty.
	return fields["sale_starts_at"] != nil || fields["draw_seconds"] != nil || fields["sale_ends_at"] != nil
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
	var report opening.Report
	err := r.ForEachStock(ctx, asSKUNames(skus), func(stock *router.Stock) {
		before := newForecast(r, stock)
		after := *before
		change(&after)
		addOpening(&report, before, &after)
	})
	return report.Document(), err
}

// addOpening checks the change of one SKU, and adds the result to a report.
func addOpening(report *opening.Report, before, after *forecast) {
	if after.deleted {
		return
	}
	cause := opening.Check(before.sale(), after.sale(), api.TimeOf(after.stock.AsOf))
	report.Add(cause, after.sku(), after.reservableUnits())
}

func (f *forecast) sale() *opening.Sale {
	return &opening.Sale{PolicyRequest: f.policy.PolicyRequest, Paused: f.paused, StoppedSince: f.stoppedSince}
}
