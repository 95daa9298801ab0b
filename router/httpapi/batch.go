package httpapi

import (
	"context"
	"net/http"
	"strconv"

	"stockade/router"
	"stockade/router/api"
	"stockade/router/httpapi/problems"
)

// reserveBatch handles POST /v1/reservations/batch.
func reserveBatch(c *call, body *api.ReserveBatchRequest) error {
	items := body.Reservations
	for i := range items {
		if err := c.authorizeLines(items[i].SKU, items[i].Lines); err != nil && c.decoder.BatchItemErrors[i] == nil {
			c.decoder.BatchItemErrors[i] = err
		}
	}
	outcomes, err := submitValidItems(c, items, c.Router.ReserveBatch)
	if err != nil {
		return err
	}
	originOf := func(i int) problems.Origin {
		pointer := "/reservations/" + strconv.Itoa(i)
		return problems.Origin{IDSalt: c.idSalt, Op: opReserve, BatchItemPointer: pointer, SafeToRetry: items[i].IdempotencyKey != ""}
	}
	reserveRequestOf := func(i int) *api.ReserveRequest { return &items[i].ReserveRequest }
	return c.writeBatchResults(http.StatusCreated, len(items), outcomes, originOf, reserveRequestOf)
}

// applyActionBatch handles POST /v1/actions/batch.
func applyActionBatch(c *call, body *api.ActionsRequest) error {
	items := body.Actions
	c.rejectUnauthorizedActions(items)
	outcomes, err := submitValidItems(c, items, c.Router.ActBatch)
	if err != nil {
		return err
	}
	originOf := func(i int) problems.Origin {
		a := &items[i]
		safeToRetry := a.Op != api.ActionReturn || a.IdempotencyKey != ""
		return problems.Origin{IDSalt: c.idSalt, Op: string(a.Op), BatchItemPointer: "/actions/" + strconv.Itoa(i), SafeToRetry: safeToRetry}
	}
	return c.writeBatchResults(http.StatusOK, len(items), outcomes, originOf, func(int) *api.ReserveRequest { return nil })
}

// countBatchAuditDetail describes a batch of inventory counts in the log and the audit log.
type countBatchAuditDetail struct {
	Counts   int `json:"counts"`
	Rejected int `json:"refused,omitzero"`
	changedSKUs
}

// recordCountBatch handles POST /v1/counts/batch.
func recordCountBatch(c *call, body *api.CountsRequest) error {
	items := make([]router.CountItem, len(body.Counts))
	for i, item := range body.Counts {
		items[i] = router.CountItem{CountItem: item, OriginalCountedAt: c.decoder.UnroundedMovementTime(i)}
	}
	detail := &countBatchAuditDetail{Counts: len(items)}
	c.record.auditDetail = detail
	for i := range items {
		if err := c.authorizeSKU(items[i].SKU); err != nil && c.decoder.BatchItemErrors[i] == nil {
			c.decoder.BatchItemErrors[i] = err
		}
	}
	outcomes, err := submitValidItems(c, items, c.Router.RecordCounts)
	if err != nil {
		return err
	}
	response := api.CountsAnswer{Results: make([]api.CountResult, len(items))}
	for i := range items {
		err, result := c.decoder.BatchItemErrors[i], &response.Results[i]
		if err == nil {
			outcome := outcomes[0]
			outcomes = outcomes[1:]
			err = outcome.Err
			*result = api.CountResult{Status: http.StatusOK, Replayed: outcome.Replayed, SKU: &outcome.CountedSKU}
		}
		code := codeOK
		if err != nil {
			p := problems.Describe(err, problems.Origin{IDSalt: c.idSalt, Op: "count", BatchItemPointer: "/counts/" + strconv.Itoa(i), SafeToRetry: true})
			*result = api.CountResult{Status: p.Status, Problem: p}
			code = p.Code
		}
		switch {
		case err == nil:
			detail.addWithValues(items[i].SKU, nil, map[string]int64{"on_hand": result.SKU.OnHand})
		case code == problems.UnknownOutcome:
			detail.add(items[i].SKU)
		default:
			detail.Rejected++
		}
		c.Metrics.countBatchItems(c.route.op, code, 1)
	}
	return c.writeJSONOrFail(&response, nil)
}

// submitValidItems calls submit with the items of a batch that the decoder or the authorization has not rejected.
// An invalid item must not fail the others, because a client may combine the requests of several users in one
// batch.
//
// It also charges the items to the token's rate limit.
func submitValidItems[I, O any](c *call, items []I, submit func(context.Context, []I) ([]O, error)) ([]O, error) {
	if c.token != nil {
		c.token.ChargeExtraQuota(len(items) - 1)
	}
	if len(c.decoder.BatchItemErrors) > 0 {
		valid := make([]I, 0, len(items))
		for i := range items {
			if c.decoder.BatchItemErrors[i] == nil {
				valid = append(valid, items[i])
			}
		}
		items = valid
	}
	if len(items) == 0 {
		return nil, nil
	}
	outcomes, err := submit(c.ctx, items)
	if err != nil { // The whole batch was rejected.
		c.Metrics.countBatchItems(c.route.op, problems.Describe(err, problems.Origin{}).Code, len(items))
	}
	return outcomes, err
}

// writeBatchResults responds to a batch of n items with one result per item, in the order of the request. A result is
// either a reservation with successStatus or a problem. outcomes contains only the outcomes of the valid items.
func (c *call) writeBatchResults(successStatus, n int, outcomes []router.BatchOutcome,
	originOf func(i int) problems.Origin, reserveRequestOf func(i int) *api.ReserveRequest,
) error {
	succeeded := 0
	var internalErr error
	c.out = append(c.out[:0], `{"results":[`...)
	for i := range n {
		if i > 0 {
			c.out = append(c.out, ',')
		}
		err := c.decoder.BatchItemErrors[i]
		if err == nil {
			outcome := &outcomes[0]
			outcomes = outcomes[1:]
			err = outcome.Err
			if err == nil {
				succeeded++
				if !outcome.Replayed {
					c.recordInSalesHistory(reserveRequestOf(i), codeOK, outcome)
				}
				c.out = appendBatchSuccess(c.out, successStatus, c.idSalt, &outcome.Result)
				continue
			}
		}
		p := problems.Describe(err, originOf(i))
		c.recordInSalesHistory(reserveRequestOf(i), p.Code, &router.BatchOutcome{Err: err})
		if p.Code == problems.Internal {
			internalErr = err
		}
		c.Metrics.countBatchItems(c.route.op, p.Code, 1)
		c.out = appendBatchFailure(c.out, p)
	}
	c.Metrics.countBatchItems(c.route.op, codeOK, succeeded)
	if internalErr != nil { // Log only one error, because a batch can have a thousand items.
		c.Log.Error("internal error in batch item", "operation", c.operationName(), "request_id", c.requestID(), "error", internalErr)
	}
	c.out = append(c.out, `]}`...)
	c.write(http.StatusOK, jsonType)
	return nil
}
