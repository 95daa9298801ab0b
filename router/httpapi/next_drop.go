package httpapi

import (
	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
)

// resetRequest returns the reset of the SKU in the request's path. A reset also applies to the other SKUs of its limit group, so the
// client needs access to those too.
func (c *call) resetRequest() *router.ResetRequest {
	authorize := func(anchor *allocator.BucketReport) error {
		if group := anchor.Policy.LimitGroup.String(); group != "" {
			return c.authorizeLimitGroup(group)
		}
		return nil
	}
	return &router.ResetRequest{SKU: c.pathArgs[0], Key: c.idempotencyKey, Authorize: authorize}
}

// resetAllBuyers handles DELETE /v1/skus/{sku}/buyers.
func resetAllBuyers(c *call, _ *struct{}) error {
	reset, replayed, err := c.Router.ResetBuyers(c.ctx, c.resetRequest())
	if reset.LimitGroup != "" {
		c.record.auditDetail = map[string]string{"limit_group": reset.LimitGroup}
	}
	if replayed {
		c.markReplay()
	}
	return c.writeJSONOrFail(&reset, err)
}

// clearWaitlist handles DELETE /v1/skus/{sku}/waitlist.
func clearWaitlist(c *call, _ *struct{}) error {
	result, err := c.Router.ClearWaitlist(c.ctx, c.pathArgs[0], c.idempotencyKey)
	if err != nil {
		return err
	}
	if result.Replayed {
		c.markReplay()
	} else {
		c.record.auditDetail = map[string]int64{"canceled": result.Cleared}
	}
	return c.writeJSONOrFail(&api.ClearedWaitlist{SKU: c.pathArgs[0], Canceled: result.Cleared, Effect: result.Effect}, nil)
}
