package httpapi

import "stockade/router/api"

// devClockRoute exists only in "stockade dev" with temporary data. It is not in the OpenAPI document, which describes
// what a production cluster serves.
var devClockRoute = route{
	method: "POST", path: "/v1/dev/advance-clock", op: "advance_clock", class: classInternal, role: roleAdmin,
	idempotent: true, noDefaultTimeout: true, handle: withBody(advanceDevClock),
}

type devClockRequest struct {
	To api.Time `json:"to"`
}

type devClockResponse struct {
	Now api.Time `json:"now"`
}

// advanceDevClock handles POST /v1/dev/advance-clock.
func advanceDevClock(c *call, body *devClockRequest) error {
	now, err := c.Router.AdvanceDevClock(c.ctx, body.To)
	c.record.auditDetail = body
	return c.writeJSONOrFail(devClockResponse{Now: now}, err)
}
