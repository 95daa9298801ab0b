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
		if err := c.permitLines(items[i].SKU, items[i].Lines); err != nil && c.doc.Refused[i] == nil {
			c.doc.Refused[i] = err
		}
	}
	outcomes, err := doValid(c, items, c.Router.ReserveBatch)
	if err != nil {
		return err
	}
	return c.results(http.StatusCreated, len(items), outcomes, func(i int) problems.Origin {
		return problems.Origin{IDs: c.ids, Op: opReserve, Pointer: "/reservations/" + strconv.Itoa(i), Keyed: items[i].IdempotencyKey != ""}
	}, func(i int) *api.ReserveRequest { return &items[i].ReserveRequest })
}

// actions is POST /v1/actions/batch.
func actions(c *call, body *api.ActionsRequest) error {
	items := body.Actions
	c.permitActions(items)
	outcomes, err := doValid(c, items, c.Router.Actions)
	if err != nil {
		return err
	}
	return c.results(http.StatusOK, len(items), outcomes, func(i int) problems.Origin {
		a := &items[i]
		return problems.Origin{IDs: c.ids, Op: string(a.Op), Pointer: "/actions/" + strconv.Itoa(i), Keyed: a.Op != api.ActionReturn || a.IdempotencyKey != ""}
	}, func(int) *api.ReserveRequest { return nil })
}

// countsLog is what the log and the diary say of a batch of counts.
type countsLog struct {
	Counts int `json:"counts"`
	changedSKUs
}

// counts is POST /v1/counts/batch.
func counts(c *call, body *api.CountsRequest) error {
	items := make([]router.CountItem, len(body.Counts))
	for i, item := range body.Counts {
		items[i] = router.CountItem{CountItem: item, WrittenAt: c.doc.WrittenTime(i)}
	}
	seen := &countsLog{Counts: len(items)}
	c.seen.detail = seen
	for i := range items {
		if err := c.permit(items[i].SKU); err != nil && c.doc.Refused[i] == nil {
			c.doc.Refused[i] = err
		}
	}
	outcomes, err := doValid(c, items, c.Router.Counts)
	if err != nil {
		return err
	}
	answer := api.CountsAnswer{Results: make([]api.CountResult, len(items))}
	for i := range items {
		err, result := c.doc.Refused[i], &answer.Results[i]
		if err == nil {
			done := outcomes[0]
			outcomes, err = outcomes[1:], done.Err
			seen.add(items[i].SKU)
			*result = api.CountResult{Status: http.StatusOK, Replayed: done.Replayed, SKU: &done.CountedSKU}
		}
		code := codeOK
		if err != nil {
			p := problems.Describe(err, problems.Origin{IDs: c.ids, Op: "count", Pointer: "/counts/" + strconv.Itoa(i), Keyed: true})
			*result, code = api.CountResult{Status: p.Status, Problem: p}, p.Code
		}
		c.Metrics.item(c.route.op, code, 1)
	}
	return c.answer(&answer, nil)
}

// doValid has the router do what the valid items of a batch ask for. The others are in
// c.doc.Refused: they must not spoil these, which may come from other users of the same client.
func doValid[I, O any](c *call, items []I, do func(context.Context, []I) ([]O, error)) ([]O, error) {
	if c.token != nil {
		c.token.Charge(len(items) - 1)
	}
	if len(c.doc.Refused) > 0 {
		valid := make([]I, 0, len(items))
		for i := range items {
			if c.doc.Refused[i] == nil {
				valid = append(valid, items[i])
			}
		}
		items = valid
	}
	if len(items) == 0 {
		return nil, nil
	}
	outcomes, err := do(c.ctx, items)
	if err != nil { // the whole batch was refused
		c.Metrics.item(c.route.op, problems.Describe(err, problems.Origin{}).Code, len(items))
	}
	return outcomes, err
}

// results answers a batch of n items with a result for each, in their order: a reservation with
// the status done, or a problem. outcomes has those of the valid items.
func (c *call) results(done, n int, outcomes []router.Outcome, from func(i int) problems.Origin, wanted func(i int) *api.ReserveRequest) error {
	ok, bug := 0, error(nil)
	c.out = append(c.out[:0], `{"results":[`...)
	for i := range n {
		if i > 0 {
			c.out = append(c.out, ',')
		}
		err := c.doc.Refused[i]
		if err == nil {
			outcome := &outcomes[0]
			outcomes = outcomes[1:]
			if err = outcome.Err; err == nil {
				ok++
				if !outcome.Replayed {
					c.answered(wanted(i), codeOK, outcome)
				}
				c.out = appendDone(c.out, done, c.ids, &outcome.Result)
				continue
			}
		}
		p := problems.Describe(err, from(i))
		c.answered(wanted(i), p.Code, &router.Outcome{Err: err})
		if p.Code == problems.Internal {
			bug = err
		}
		c.Metrics.item(c.route.op, p.Code, 1)
		c.out = appendFailed(c.out, p)
	}
	c.Metrics.item(c.route.op, codeOK, ok)
	if bug != nil { // a line for each item could be a thousand
		c.Log.Error("internal error in batch item", "operation", c.op(), "request_id", c.requestID(), "error", bug)
	}
	c.out = append(c.out, `]}`...)
	c.write(http.StatusOK, jsonType)
	return nil
}
