package httpapi

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/history"
)

const (
	defaultHistoryRange    = 24 * time.Hour // that is told when nothing else is asked for
	maxAutoStepRows        = 4000           // at most, by the choice of the step
	maxHistoryRows         = 100_000        // rows, whatever is asked for: the seconds of a day
	defaultAuditLogRange   = 60 * 24 * time.Hour
	maxHistoryAuditEntries = 1000 // of the diary that a history has: the newest
)

// historySteps are the steps of which one is chosen when none is asked for.
var historySteps = []time.Duration{time.Second, 10 * time.Second, time.Minute, 10 * time.Minute, time.Hour}

// parseTimeRange reads the parameters since and until.
func (c *call) parseTimeRange(defaultLength time.Duration) (s history.Span, err error) {
	now := api.TimeOf(time.Now().Add(time.Second))
	to, from := now, api.Time(0)
	for name, at := range map[string]*api.Time{"since": &from, "until": &to} {
		if c.query.Has(name) {
			_ = at.UnmarshalText([]byte(c.query.Get(name))) // it was checked
		}
	}
	if from == 0 {
		from = to - api.Time(defaultLength.Milliseconds())
	}
	if from >= to {
		c.addParamError("since", "must be before until")
	}
	return history.Span{From: int64(from) / 1000, To: (int64(to) + 999) / 1000}, c.validationError()
}

// getSalesHistory is GET /v1/skus/{sku}/history.
func getSalesHistory(c *call) error {
	span, err := c.parseTimeRange(defaultHistoryRange)
	if err != nil {
		return err
	}
	length := time.Duration(span.To-span.From) * time.Second
	if span.Step, _ = time.ParseDuration(c.query.Get("step") + "s"); span.Step == 0 {
		at := slices.IndexFunc(historySteps, func(step time.Duration) bool { return length/step <= maxAutoStepRows })
		span.Step = historySteps[max(at, 0)]
	} else if length/span.Step > maxHistoryRows {
		c.addParamError("step", "is too small for this time range: the response would exceed "+strconv.Itoa(maxHistoryRows)+" rows")
		return c.validationError()
	}
	stock, err := c.Router.Stock(c.ctx, c.pathArgs[0], false)
	if err != nil {
		return err
	}
	current, rowQuery := stock.SKU(), span
	if rowQuery.SKU = current.SKU; length/time.Second <= maxHistoryRows {
		rowQuery.Step = time.Second // in which it was sold out
	}
	rows, unreachable := c.History.Levels(c.ctx, rowQuery, current)
	entries, _ := c.History.Notes(c.ctx, history.Notes{From: span.From, Before: history.MarkAt(span.To * 1000), SKU: current.SKU, Wide: !c.isRestrictedToPrefix(), Most: maxHistoryAuditEntries})
	if c.isRestrictedToPrefix() { // others may be about further SKUs
		entries = slices.DeleteFunc(entries, func(n history.Note) bool { return n.Target["sku"] != current.SKU })
	}
	h := api.History{
		SKU: current.SKU, Since: api.Time(span.From * 1000), Until: api.Time(span.To * 1000), StepSeconds: int64(span.Step / time.Second),
		Data: append([]api.HistoryRow{}, rows...), Notes: toAPIAuditEntries(entries), Silent: append([]string{}, unreachable...),
	}
	h.SoldOutAt, h.Data = firstSoldOutAt(h.Data), history.Sum(h.Data, span.Step)
	return c.writeJSONOrFail(&h, nil)
}

// listAuditLog is GET /v1/diary.
func listAuditLog(c *call) error {
	span, err := c.parseTimeRange(defaultAuditLogRange)
	if err != nil {
		return err
	}
	limit := c.pageSize()
	query := history.Notes{From: span.From, Before: history.MarkAt(span.To * 1000), SKU: c.query.Get("sku"), Most: limit + 1}
	if cursor := c.query.Get("cursor"); cursor != "" {
		if query.Before, err = base64.RawURLEncoding.DecodeString(cursor); err != nil || len(query.Before) < len(history.MarkAt(0)) {
			c.addParamError("cursor", "must be the next_cursor value of a previous page")
			return c.validationError()
		}
	}
	entries, unreachable := c.History.Notes(c.ctx, query)
	page := api.Notes{Silent: append([]string{}, unreachable...)}
	if len(entries) > limit {
		entries = entries[:limit]
		page.NextCursor = nextCursorOrNil(base64.RawURLEncoding.EncodeToString(entries[limit-1].Mark()))
	}
	page.Data = toAPIAuditEntries(entries)
	slices.Reverse(page.Data)
	return c.writeJSONOrFail(&page, nil)
}

// toAPIAuditEntries has the oldest note first. Of the attempts of a request that nobody knows the outcome of it has the first.
func toAPIAuditEntries(entries []history.Note) []api.Note {
	converted, seen := make([]api.Note, 0, len(entries)), make(map[string]bool)
	for i := range slices.Backward(entries) {
		if request := entries[i].Unknown; request == "" || !seen[request] {
			seen[request] = true
			converted = append(converted, toAPIAuditEntry(&entries[i]))
		}
	}
	return converted
}

func toAPIAuditEntry(n *history.Note) api.Note {
	d := api.Note{At: api.Time(n.At), Operation: n.Op, Target: n.Target, Who: n.Who, RequestID: n.ID, Before: n.Before, After: n.After, Detail: n.Detail, Unknown: n.Unknown != ""}
	if d.Target == nil {
		d.Target = map[string]string{}
	}
	return d
}

// appendToAuditLog keeps what an administrator has done, and what is another one after it.
func (c *call) appendToAuditLog(before, after any) {
	target := make(map[string]string)
	for i, name := range c.route.pathParams {
		target[name] = c.pathArgs[i]
	}
	encode := func(document any) json.RawMessage {
		if document == nil {
			return nil
		}
		return appendJSON(nil, document)
	}
	attemptKey := ""
	if c.status == http.StatusGatewayTimeout {
		attemptKey = fmt.Sprint(c.operationName(), target, cmp.Or(c.idempotencyKey, c.requestID()))
	}
	c.History.Note(history.Note{
		ID: c.requestID(), At: c.record.startedAt.UnixMilli(), Op: c.operationName(), Target: target, Who: c.clientName(), Before: encode(before), After: encode(after), Detail: encode(c.record.auditDetail), Unknown: attemptKey,
	})
}

// recordInSalesHistory counts the answer to a request for some SKUs. A refusal that names one of them counts for that one, and a
// reservation for what it took. wanted is nil if it was another request.
func (c *call) recordInSalesHistory(req *api.ReserveRequest, code string, outcome *router.Outcome) {
	if req == nil || code == allocator.CodeSKUNotFound.String() {
		return
	}
	if rejection, ok := errors.AsType[*router.Refusal](outcome.Err); ok && rejection.SKU != "" {
		c.History.Answered(string(rejection.SKU), code, c.record.startedAt)
		return
	}
	for _, l := range outcome.Reservation.Lines {
		c.History.Answered(string(l.SKU), code, c.record.startedAt)
	}
	if len(outcome.Reservation.Lines) > 0 {
		return
	}
	if req.SKU != "" {
		c.History.Answered(req.SKU, code, c.record.startedAt)
	}
	for i := range req.Lines {
		for sku := range skusOfLine(&req.Lines[i]) {
			c.History.Answered(sku, code, c.record.startedAt)
		}
	}
}
