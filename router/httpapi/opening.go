package httpapi

import (
	"stockade/router/api"
	"stockade/router/bulk"
)

// This file contains the handlers that say whether a change would admit waiting buyers.

// checkChange handles POST /v1/bulk/check. Unlike a bulk change, it accepts a start in the past, so that it can also
// check the PATCH or PUT of one SKU, including a PUT that creates the SKU.
func checkChange(c *call, body *api.BulkRequest) error {
	action := bulk.ActionOf(body)
	if body.Rules != nil {
		if err := bulk.ApplyRules(action.Rules, new(api.PatchSKURequest)); err != nil {
			return err
		}
	}
	skus, err := c.selectSKUs(c.ctx, body, c.newBulkMemory())
	if err != nil {
		return err
	}
	skus = bulk.ApplyExclusions(body, skus)
	check, err := bulk.CheckOpening(c.ctx, c.Router, action, skus)
	if err == nil && len(skus) == 1 && check.Divergence == "" {
		check.Divergence = bulk.CheckCreation(c.ctx, c.Router, skus[0], action.Rules)
	}
	return c.writeJSONOrFail(check, err)
}

// checkResumeSales handles GET /v1/cluster/resume-sales/check.
func checkResumeSales(c *call) error {
	return c.writeJSONOrFail(bulk.CheckResumingAllSales(c.ctx, c.Router, c.newBulkMemory()))
}

// addOpeningWarnings adds the warnings to the dry run of a bulk change. The dry run must succeed even if a shard is
// unreachable, because the change itself works for the SKUs of the other shards.
func (c *call) addOpeningWarnings(progress *bulk.Progress, action bulk.Action, skus []string) {
	check, err := bulk.CheckOpening(c.ctx, c.Router, action, skus)
	if err != nil {
		progress.AddUnchecked("whether this change admits waiting buyers")
		progress.AddWarning("Repeat the dry run.")
	}
	progress.AddWarning(check.Warning)
	progress.Result.Divergence = check.Divergence
	progress.Result.OldWaitlist = check.OldWaitlist
}

// bulkOpeningWarning returns the warning for a bulk change that is about to admit waiting buyers. It returns "" if the SKUs
// cannot be read.
func (c *call) bulkOpeningWarning(action bulk.Action, skus []string) string {
	if !action.MayAdmitBuyers() || action.OnlyClosesSales(api.TimeOf(c.Router.LogTime())) {
		return ""
	}
	check, _ := bulk.CheckOpening(c.ctx, c.Router, action, skus)
	return check.Warning
}

// undoOpeningWarning is bulkOpeningWarning for the undo of a change.
func (c *call) undoOpeningWarning(change bulk.Change, action bulk.Action) string {
	if !action.UndoMayAdmitBuyers() {
		return ""
	}
	preview := &bulk.Progress{OnChange: ignoreChange, OnUnknownOutcome: func(string) {}, OnRound: func() {}}
	_ = change.PreviewUndo(c.ctx, preview) // The undo itself reports any error.
	return preview.Result.Warning
}
