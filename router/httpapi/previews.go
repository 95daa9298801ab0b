package httpapi

import (
	"context"
	"slices"
	"time"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/bulk"
	"stockade/router/httpapi/problems"
	"stockade/router/plan"
	"stockade/router/warnings"
)

// This file passes requests to the planner, and shows what it finds.

// checkChange handles POST /v1/bulk/check. It can also check the PATCH or PUT of one SKU, including a PUT that creates the SKU.
func checkChange(c *call, body *api.BulkRequest) error {
	if _, err := bulk.ParseRules(api.MergePatch(body.Rules)); err != nil {
		return err
	}
	skus, err := c.selectSKUs(c.ctx, body, c.newBulkMemory())
	if err != nil {
		return err
	}
	return c.writeJSONOrFail(c.newPreview(body).Check(c.ctx, bulk.ApplyExclusions(body, skus)))
}

// checkResumeSales handles GET /v1/cluster/resume-sales/check.
func checkResumeSales(c *call) error {
	var summary plan.Summary
	err := c.Router.PlanEndOfStop(c.ctx, &summary)
	check := summary.OpeningCheck()
	check.Objections = nil // The resume pauses such SKUs instead of failing.
	if len(check.InterruptedDraws) > 0 {
		check.Warning = "Turns in the draws of " + plan.DescribeUnits(0, check.InterruptedDraws) + " have passed during the stop. " +
			"Resuming all sales pauses those SKUs. For a new draw instead, first give them a start in the future."
	}
	return c.writeJSONOrFail(check, err)
}

// newPreview returns the preview of a bulk request.
func (c *call) newPreview(body *api.BulkRequest) *bulk.Preview {
	return &bulk.Preview{
		Router:            c.Router,
		Action:            bulk.ActionOf(body),
		Allowed:           c.allowed(),
		IsDryRun:          c.boolParam("dry_run"),
		NamesSKUs:         body.SKUs != nil,
		UnknownExclusions: func(ctx context.Context) ([]string, error) { return c.findUnknownSKUs(ctx, body.Without) },
	}
}

// findUnknownSKUs returns the names that no SKU has. It omits the names that the client's token may not read.
func (c *call) findUnknownSKUs(ctx context.Context, names []string) ([]string, error) {
	isForbidden := func(name string) bool { return c.authorizeSKU(name) != nil }
	readable := slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(names))), isForbidden)
	exists := make(map[string]bool)
	err := c.Router.ForEachAnchor(ctx, router.AsSKUs(readable), func(s *router.Stock) { exists[string(s.Anchor.SKU)] = true })
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(readable, func(name string) bool { return exists[name] }), nil
}

// describePlannedChange returns the warning for a PUT, a PATCH or a resume that has succeeded. The objections did not need the
// stock, so the notes use the stock that was read afterward, which may be nil. A failed read omits a note.
func (c *call) describePlannedChange(result *router.SKUChangeResult, stock *router.Stock) string {
	if result.Planned == nil {
		return ""
	}
	item := *result.Planned
	if item.Before != nil && stock != nil {
		item.Before.Stock = stock.PlannedStock()
	}
	item.Change.Allowed = api.ObjectionCodes() // No further read is needed for an objection.
	ctx, cancel := context.WithTimeout(c.ctx, c.readBackTimeout())
	defer cancel()
	plans, err := c.Router.PlanChanges(ctx, []router.PlanItem{item}, result.At)
	if err != nil {
		return ""
	}
	var summary plan.Summary
	summary.Add(&plans[0])
	check := summary.OpeningCheck()
	divergence := plan.SummarizeDivergences(c.Router.FindDivergences(ctx, &summary.Groups))
	return warnings.Join(check.Warning, check.OldWaitlist, divergence)
}

// describeMovement returns the warning for a stock movement or a shipment that has succeeded. previous is the SKU before the
// request, or nil. A replay has its first attempt's time, which may have preceded the last count.
func (c *call) describeMovement(previous *allocator.BucketReport, change plan.Change, result *router.SKUChangeResult) string {
	if previous == nil || result.Replayed {
		return ""
	}
	p := plan.For(c.Router.AnchorState(previous), &change, plan.Facts{Now: result.At})
	return p.IncludedInCountWarning(time.UTC)
}

// rejectIfBundle returns the error for a write that has no effect on a bundle. anchor is nil if the SKU could not be read.
func rejectIfBundle(anchor *allocator.BucketReport, subject plan.BundleSubject) error {
	if anchor == nil || !anchor.Policy.IsBundle {
		return nil
	}
	components, _ := router.ComponentsAndMetadata(anchor)
	detail := plan.ExplainNoEffectOnBundle(string(anchor.SKU), components, subject)
	return &problems.Error{Code: allocator.CodeSKUHasComponents.String(), Detail: detail}
}
