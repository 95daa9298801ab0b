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
	response := c.newBatchResponse(len(items), http.StatusCreated)
	response.originOf = func(i int) problems.Origin {
		pointer := "/reservations/" + strconv.Itoa(i)
		return problems.Origin{IDSalt: c.idSalt, Op: opReserve, BatchItemPointer: pointer, SafeToRetry: items[i].IdempotencyKey != ""}
	}
	response.reserveItems = items
	return respondToBatch(response, items, c.Router.ReserveBatch)
}

// applyActionBatch handles POST /v1/actions/batch.
func applyActionBatch(c *call, body *api.ActionsRequest) error {
	items := body.Actions
	c.rejectUnauthorizedActions(items)
	response := c.newBatchResponse(len(items), http.StatusOK)
	response.originOf = func(i int) problems.Origin {
		a := &items[i]
		safeToRetry := a.Op != api.ActionReturn || a.IdempotencyKey != ""
		return problems.Origin{IDSalt: c.idSalt, Op: string(a.Op), BatchItemPointer: "/actions/" + strconv.Itoa(i), SafeToRetry: safeToRetry}
	}
	return respondToBatch(response, items, c.Router.ActBatch)
}

// respondToBatch runs the valid items of a batch of reservations or actions, and writes the response.
func respondToBatch[I any](
	response *batchResponse, items []I, run func(context.Context, []I, router.OutcomeReceiver) error,
) error {
	c := response.call
	for i, err := range c.decoder.BatchItemErrors {
		if err != nil {
			response.receive(i, router.BatchOutcome{Err: err})
		}
	}
	err := submitValidItems(c, items, func(valid []I, indexes []int) error {
		return run(c.ctx, valid, func(i int, outcome router.BatchOutcome) { response.receive(indexes[i], outcome) })
	})
	if err == nil {
		response.write()
	}
	return err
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
	var outcomes []router.CountOutcome
	err := submitValidItems(c, items, func(valid []router.CountItem, _ []int) (err error) {
		outcomes, err = c.Router.RecordCounts(c.ctx, valid)
		return err
	})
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

// submitValidItems calls submit with the items of a batch that the decoder or the authorization has not rejected, and
// with their indexes in the batch. An invalid item must not fail the others, because a client may combine the requests
// of several users in one batch.
//
// It also charges the items to the token's rate limit.
func submitValidItems[I any](c *call, items []I, submit func(valid []I, indexes []int) error) error {
	if c.token != nil {
		c.token.ChargeExtraQuota(len(items) - 1)
	}
	indexes := make([]int, 0, len(items))
	for i := range items {
		if c.decoder.BatchItemErrors[i] == nil {
			indexes = append(indexes, i)
		}
	}
	if len(indexes) == 0 {
		return nil
	}
	valid := items
	if len(indexes) < len(items) {
		valid = make([]I, len(indexes))
		for i, index := range indexes {
			valid[i] = items[index]
		}
	}
	err := submit(valid, indexes)
	if err != nil { // The whole batch was rejected.
		c.Metrics.countBatchItems(c.route.op, problems.Describe(err, problems.Origin{}).Code, len(valid))
	}
	return err
}
