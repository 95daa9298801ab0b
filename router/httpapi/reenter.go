package httpapi

import (
	"context"
	"net/http"
	"strconv"

	"stockade/router/api"
	"stockade/router/problems"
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
		return problems.Origin{IDSalt: c.idSalt, Op: opReenter, BatchItemPointer: "/orders/" + strconv.Itoa(i), SafeToRetry: true, WantsSummary: true}
	}
	if len(valid) == 0 {
		return response.write()
	}
	if body.InSequence {
		go c.Router.ReenterOrdersInSequence(c.ctx, valid, response) // It ends by the request's deadline.
	} else {
		c.inFlight = c.Router.ReenterOrdersAsync(c.ctx, valid, response)
	}
	return errResponsePending
}

// reenterStockAuditDetail describes a batch of re-entered stock changes in the log and the audit log.
type reenterStockAuditDetail struct {
	Changes int `json:"changes"`
	changedSKUs
}

// reenterStockChanges handles POST /v1/cluster/reenter/stock.
func reenterStockChanges(c *call, body *api.ReenterStockRequest) error {
	detail := &reenterStockAuditDetail{Changes: len(body.Changes)}
	c.record.auditDetail = detail
	isReplay := make([]bool, len(body.Changes))
	errs := runValidItems(c, body.Changes, maxParallelBatchItems, func(i int, change *api.ReenterStockChange) error {
		result, err := c.Router.ReenterStockChange(c.ctx, change)
		isReplay[i] = result.Replayed
		return err
	})
	results := make([]api.ReenterResult, len(errs))
	for i, err := range errs {
		change, result := &body.Changes[i], &results[i]
		result.Status, result.Problem = c.describeItem(string(change.Op), "/changes/", i, err)
		switch {
		case err == nil && isReplay[i]:
			detail.add(change.SKU)
			detail.markLastAsReplay()
		case err == nil && change.Op == api.StockPause:
			detail.addWithValues(change.SKU, nil, map[string]bool{"paused": true})
		case err == nil:
			detail.addWithValues(change.SKU, nil, map[string]int64{"delta": change.Delta})
		case result.Problem.Code == problems.UnknownOutcome:
			detail.addWithUnknownOutcome(change.SKU)
		}
	}
	return c.writeJSONOrFail(&api.ReenterAnswer{Results: results}, nil)
}

// reenterErasuresAuditDetail describes a batch of erasures in the log and the audit log, which must not contain buyer IDs.
type reenterErasuresAuditDetail struct {
	Erasures int `json:"erasures"`
}

// reenterErasures handles POST /v1/cluster/reenter/erasures. It erases one buyer at a time, because each erasure scans all
// shards.
func reenterErasures(c *call, body *api.ReenterErasuresRequest) error {
	c.record.auditDetail = reenterErasuresAuditDetail{Erasures: len(body.Erasures)}
	results := make([]api.ReenterResult, len(body.Erasures))
	errs := runValidItems(c, body.Erasures, 1, func(i int, erasure *api.EraseBuyerRequest) error {
		if _, err := c.Router.EraseBuyer(c.ctx, erasure.BuyerID); err != nil {
			return err
		}
		// The nodes must not seem silent only because the earlier items have used the request's time.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(c.ctx), c.Router.DefaultTimeout())
		defer cancel()
		results[i].Silent = c.History.EraseBuyer(ctx, erasure.BuyerID)
		return nil
	})
	for i, err := range errs {
		results[i].Status, results[i].Problem = c.describeItem("erase_buyer", "/erasures/", i, err)
	}
	return c.writeJSONOrFail(&api.ReenterAnswer{Results: results}, nil)
}
