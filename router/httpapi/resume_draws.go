package httpapi

import (
	"context"
	"time"

	"stockade/router"
	"stockade/router/api"
	"stockade/router/plan"
	"stockade/router/warnings"
)

// drawCheckTimeout limits the search for interrupted draws, which lists all SKUs, if the request has no timeout.
const drawCheckTimeout = 5 * time.Second

// pauseInterruptedDraws pauses the SKUs that must not resume together with all sales, and returns the fields of the response that
// name them. It never fails, because sales must be able to resume in any state.
func (c *call) pauseInterruptedDraws(request router.SetSalesRequest) (sales api.Sales) {
	if c.Router.IsSalesRequestOutdated(request) || c.allowed().Has(api.ObjectionInterruptedDraw) {
		return sales
	}
	timeout := drawCheckTimeout
	if deadline, ok := c.ctx.Deadline(); ok {
		timeout = time.Until(deadline) / 2 // The resume needs the rest.
	}
	ctx, cancel := context.WithTimeout(c.ctx, timeout)
	defer cancel()
	paused, err := c.Router.PauseInterruptedDraws(ctx)
	if len(paused) > 0 {
		sales.PausedSKUs = paused
		sales.Warning = "Turns in the draws of " + plan.DescribeUnits(0, paused) + " have passed during the stop, so those SKUs " +
			"were paused. For a new draw, give them a start in the future, and then resume them."
		c.record.auditDetail = map[string][]string{"paused_skus": paused[:min(len(paused), maxAuditedPausedSKUs)]}
	}
	if err != nil {
		sales.Warning = warnings.Join(sales.Warning, "Stockade could not check all draws, because part of the cluster did not "+
			"respond. If a draw has continued during the stop, pause its SKUs.")
	}
	return sales
}

// maxAuditedPausedSKUs is the number of those SKUs that the audit log names.
const maxAuditedPausedSKUs = 20

// withDefaultTimeout returns the request's context, with the given timeout if it has no deadline.
func (c *call) withDefaultTimeout(timeout time.Duration) (context.Context, context.CancelFunc) {
	if _, hasDeadline := c.ctx.Deadline(); hasDeadline {
		return context.WithCancel(c.ctx)
	}
	return context.WithTimeout(c.ctx, timeout)
}
