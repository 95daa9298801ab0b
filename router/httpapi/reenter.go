package httpapi

import (
	"net/http"
	"strconv"

	"stockade/router/api"
	"stockade/router/httpapi/problems"
)

// reenterAuditDetail describes a batch of re-entered orders in the log and the audit log, which must not contain buyer IDs.
type reenterAuditDetail struct {
	Orders int `json:"orders"` // The orders in the request, including those that were rejected or replayed.
}

// reenterOrders handles POST /v1/cluster/reenter.
func reenterOrders(c *call, body *api.ReenterRequest) error {
	c.record.auditDetail = reenterAuditDetail{Orders: len(body.Orders)}
	valid, indexes := admitValidItems(c, body.Orders)
	response := c.newBatchResponse(len(body.Orders), indexes, http.StatusCreated)
	response.originOf = func(i int) problems.Origin {
		return problems.Origin{IDSalt: c.idSalt, Op: opReenter, BatchItemPointer: "/orders/" + strconv.Itoa(i), SafeToRetry: true}
	}
	if len(valid) == 0 {
		return response.write()
	}
	c.inFlight = c.Router.ReenterOrdersAsync(c.ctx, valid, response)
	return errResponsePending
}
