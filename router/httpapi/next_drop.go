package httpapi

import (
	"cmp"

	"stockade/allocator"
	"stockade/router/plan"
)

// readSKUForLimitReset reads the SKU of the request's path, and checks that the client may reset purchase limits on it.
// A reset also applies to the other SKUs of its limit group.
func (c *call) readSKUForLimitReset() (allocator.BucketReport, error) {
	anchor, err := c.Router.ReadAtAnchor(c.ctx, c.pathArgs[0])
	if group := anchor.Policy.LimitGroup.String(); err == nil && group != "" {
		err = c.authorizeLimitGroup(group)
	}
	return anchor, cmp.Or(err, rejectIfBundle(&anchor, plan.BuyerLimits))
}

// resetAllBuyers handles DELETE /v1/skus/{sku}/buyers.
func resetAllBuyers(c *call, _ *struct{}) error {
	anchor, err := c.readSKUForLimitReset()
	if err != nil {
		return err
	}
	if group := anchor.Policy.LimitGroup.String(); group != "" {
		c.record.auditDetail = map[string]string{"limit_group": group}
	}
	reset, replayed, err := c.Router.ResetBuyers(c.ctx, &anchor, c.idempotencyKey)
	if replayed {
		c.markReplay()
	}
	return c.writeJSONOrFail(&reset, err)
}

// clearWaitlist handles DELETE /v1/skus/{sku}/waitlist.
func clearWaitlist(c *call, _ *struct{}) error {
	if err := rejectIfBundle(c.readSKUForAudit(), plan.Waitlists); err != nil {
		return err
	}
	cleared, replayed, err := c.Router.ClearWaitlist(c.ctx, c.pathArgs[0], c.idempotencyKey)
	if err != nil {
		return err
	}
	if replayed {
		c.markReplay()
	} else {
		c.record.auditDetail = map[string]int64{"canceled": cleared.Canceled}
	}
	return c.writeJSONOrFail(&cleared, nil)
}
