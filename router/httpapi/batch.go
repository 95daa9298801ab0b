package httpapi

import (
	"context"
	"net/http"
	"strconv"

	"stockade/router"
	"stockade/router/api"
	"stockade/router/httpapi/problems"
)

// reserveBatch is POST /v1/reservations/batch.
func reserveBatch(c *call, body *api.ReserveBatchRequest) error {
	items := body.Reservations
	for i := range items {
		if err := c.authorizeLines(items[i].SKU, items[i].Lines); err != nil && c.decoder.Refused[i] == nil {
			c.decoder.Refused[i] = err
		}
	}
	outcomes, err := submitValidItems(c, items, c.Router.ReserveBatch)
	if err != nil {
		return err
	}
	return c.writeBatchResults(http.StatusCreated, len(items), outcomes, func(i int) problems.Origin {
		return problems.Origin{IDs: c.idCodec, Op: opReserve, Pointer: "/reservations/" + strconv.Itoa(i), Keyed: items[i].IdempotencyKey != ""}
	}, func(i int) *api.ReserveRequest { return &items[i].ReserveRequest })
}

// applyActionBatch is POST /v1/actions/batch.
func applyActionBatch(c *call, body *api.ActionsRequest) error {
	items := body.Actions
	c.authorizeBatchActions(items)
	outcomes, err := submitValidItems(c, items, c.Router.Actions)
	if err != nil {
		return err
	}
	return c.writeBatchResults(http.StatusOK, len(items), outcomes, func(i int) problems.Origin {
		a := &items[i]
		return problems.Origin{IDs: c.idCodec, Op: string(a.Op), Pointer: "/actions/" + strconv.Itoa(i), Keyed: a.Op != api.ActionReturn || a.IdempotencyKey != ""}
	}, func(int) *api.ReserveRequest { return nil })
}

// countBatchAuditDetail is what the log and the diary say of a batch of counts.
type countBatchAuditDetail struct {
	Counts int `json:"counts"`
	changedSKUs
}

// recordCountBatch is POST /v1/counts/batch.
func recordCountBatch(c *call, body *api.CountsRequest) error {
	items := make([]router.CountItem, len(body.Counts))
	for i, item := range body.Counts {
		items[i] = router.CountItem{CountItem: item, WrittenAt: c.decoder.WrittenTime(i)}
	}
	detail := &countBatchAuditDetail{Counts: len(items)}
	c.record.auditDetail = detail
	for i := range items {
		if err := c.authorizeSKU(items[i].SKU); err != nil && c.decoder.Refused[i] == nil {
			c.decoder.Refused[i] = err
		}
	}
	outcomes, err := submitValidItems(c, items, c.Router.Counts)
	if err != nil {
		return err
	}
	response := api.CountsAnswer{Results: make([]api.CountResult, len(items))}
	for i := range items {
		err, result := c.decoder.Refused[i], &response.Results[i]
		if err == nil {
			outcome := outcomes[0]
			outcomes, err = outcomes[1:], outcome.Err
			detail.add(items[i].SKU)
			*result = api.CountResult{Status: http.StatusOK, Replayed: outcome.Replayed, SKU: &outcome.CountedSKU}
		}
		code := codeOK
		if err != nil {
			p := problems.Describe(err, problems.Origin{IDs: c.idCodec, Op: "count", Pointer: "/counts/" + strconv.Itoa(i), Keyed: true})
			*result, code = api.CountResult{Status: p.Status, Problem: p}, p.Code
		}
		c.Metrics.countBatchItems(c.route.op, code, 1)
	}
	return c.writeJSONOrFail(&response, nil)
}

// submitValidItems has the router do what the valid items of a batch ask for. The others are in
// c.doc.Refused: they must not spoil these, which may come from other users of the same client.
func submitValidItems[I, O any](c *call, items []I, submit func(context.Context, []I) ([]O, error)) ([]O, error) {
	if c.token != nil {
		c.token.Charge(len(items) - 1)
	}
	if len(c.decoder.Refused) > 0 {
		valid := make([]I, 0, len(items))
		for i := range items {
			if c.decoder.Refused[i] == nil {
				valid = append(valid, items[i])
			}
		}
		items = valid
	}
	if len(items) == 0 {
		return nil, nil
	}
	outcomes, err := submit(c.ctx, items)
	if err != nil { // the whole batch was refused
		c.Metrics.countBatchItems(c.route.op, problems.Describe(err, problems.Origin{}).Code, len(items))
	}
	return outcomes, err
}

// writeBatchResults answers a batch of n items with a result for each, in their order: a reservation with
// the status done, or a problem. outcomes has those of the valid items.
func (c *call) writeBatchResults(successStatus, n int, outcomes []router.Outcome, originOf func(i int) problems.Origin, reserveRequestOf func(i int) *api.ReserveRequest) error {
	succeeded, internalErr := 0, error(nil)
	c.out = append(c.out[:0], `{"results":[`...)
	for i := range n {
		if i > 0 {
			c.out = append(c.out, ',')
		}
		err := c.decoder.Refused[i]
		if err == nil {
			outcome := &outcomes[0]
			outcomes = outcomes[1:]
			if err = outcome.Err; err == nil {
				succeeded++
				if !outcome.Replayed {
					c.recordInSalesHistory(reserveRequestOf(i), codeOK, outcome)
				}
				c.out = appendBatchSuccess(c.out, successStatus, c.idCodec, &outcome.Result)
				continue
			}
		}
		p := problems.Describe(err, originOf(i))
		c.recordInSalesHistory(reserveRequestOf(i), p.Code, &router.Outcome{Err: err})
		if p.Code == problems.Internal {
			internalErr = err
		}
		c.Metrics.countBatchItems(c.route.op, p.Code, 1)
		c.out = appendBatchFailure(c.out, p)
	}
	c.Metrics.countBatchItems(c.route.op, codeOK, succeeded)
	if internalErr != nil { // a line for each item could be a thousand
		c.Log.Error("internal error in batch item", "operation", c.operationName(), "request_id", c.requestID(), "error", internalErr)
	}
	c.out = append(c.out, `]}`...)
	c.write(http.StatusOK, jsonType)
	return nil
}
