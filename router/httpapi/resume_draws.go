package httpapi

import (
	"context"
	"time"

	"stockade/router"
	"stockade/router/api"
	"stockade/router/plan"
	"stockade/router/problems"
)

// drawCheckTimeout limits the search for interrupted draws, which lists all SKUs, if the request has no timeout.
const drawCheckTimeout = 5 * time.Second

// pauseInterruptedDraws pauses the SKUs that must not resume together with all sales, and returns the fields of the response that
// name them. After an error, sales must stay stopped.
func (c *call) pauseInterruptedDraws(request router.SetSalesRequest) (sales api.Sales, err error) {
	if c.Router.IsSalesRequestOutdated(request) || c.allowed().Has(api.ObjectionInterruptedDraw) {
		return sales, nil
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
			"were paused. You can resume them with a new draw."
		c.record.auditDetail = map[string][]string{"paused_skus": paused[:min(len(paused), maxAuditedPausedSKUs)]}
	}
	if err != nil {
		return sales, &problems.UncheckedDraws{Cause: err, PausedSKUs: len(paused)}
	}
	return sales, nil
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
