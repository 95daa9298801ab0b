package httpapi

import (
	"context"
	"slices"

	"stockade/router"
	"stockade/router/api"
	"stockade/router/bulk"
	"stockade/router/plan"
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
			"Resuming all sales pauses those SKUs. You can then resume them with a new draw."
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
