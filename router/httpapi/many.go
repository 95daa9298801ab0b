package httpapi

import (
	"context"
	"crypto/rand"
	"net/http"
	"slices"
	"strings"
	"time"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/httpapi/bulk"
	"stockade/router/httpapi/input"
)

// What is done to many SKUs, or to all.

// bulkLog is what the log and the diary say of it.
type bulkLog struct {
	ID     string `json:"id,omitempty"`   // to undo it with
	Undone string `json:"undo,omitempty"` // the id of what was taken back
	bulk.Action
	Changed int `json:"changed"`
	Refused int `json:"refused,omitzero"`
	changedSKUs
}

// changeMany is POST /v1/bulk.
func changeMany(c *call, body *api.BulkRequest) error {
	if err := c.needs(admin); err != nil && body.SoldBefore == 0 { // a warehouse may only tell what has left
		return err
	}
	result, err := c.many(body)
	if err != nil {
		return err
	}
	return c.finished(result)
}

// many selects SKUs, and changes them whether or not the sender waits for that.
func (c *call) many(body *api.BulkRequest) (*api.BulkResult, error) {
	if body.Delta != 0 && c.key == "" {
		c.badHeader(headerKey, "is required with delta, so that a retry does not apply the change twice")
		return nil, c.faults()
	}
	var rules api.PatchSKURequest
	if body.Rules != nil {
		if err := bulk.ApplyRules(api.MergePatch(body.Rules), &rules); err != nil {
			return nil, err
		}
	}
	ctx := context.WithoutCancel(c.ctx)
	id, change, err := c.bulkChange(ctx)
	if err != nil {
		return nil, err
	}
	skus, err := change.Select(ctx, body, func() ([]string, error) {
		// From format 6 on, only a new change is checked, so that a retry still works after the sale has started.
		if at := rules.SaleStartsAt; at != 0 && at.Time().Before(c.seen.began.Add(-time.Minute)) { // such as the wrong year
			return nil, &router.Invalid{Errors: []api.FieldError{api.FieldAt("/rules/sale_starts_at", "is in the past, so the SKUs would go on sale immediately: if that is intended, set it to null")}}
		}
		return c.selected(ctx, body)
	})
	if err != nil {
		return nil, err
	}
	if _, err := c.permitAll(skus); err != nil { // Another token may have stored the selection.
		return nil, err
	}
	log := &bulkLog{Action: bulk.ActionOf(body)}
	progress := c.newProgress(log)
	if c.yes("dry_run") {
		progress.Begin(skus)
		return &progress.Result, nil
	}
	if c.token != nil {
		c.token.Charge(len(skus))
	}
	if body.SoldBefore == 0 {
		progress.Result.ID, log.ID = id, id
	}
	if change.Finished() {
		c.setHeader(headerReplayed, "true")
		progress.OnChange = func(string) {} // A request that names no SKU is not added to the audit log.
	}
	return &progress.Result, change.Apply(ctx, body, skus, progress)
}

// bulkChange returns the change that the request's idempotency key identifies, or a new change if there is no key.
func (c *call) bulkChange(ctx context.Context) (id string, change bulk.Change, err error) {
	if c.key == "" {
		id = strings.ToLower(rand.Text()[:16])
		return id, bulk.New(c.Router, c.History, id), nil
	}
	change, err = bulk.Load(ctx, c.Router, c.History, c.key)
	return c.key, change, err
}

// selected gives the SKUs of a request, each once.
func (c *call) selected(ctx context.Context, body *api.BulkRequest) (skus []string, err error) {
	if body.SKUs != nil {
		_, err := c.permitAll(body.SKUs)
		return slices.Compact(slices.Sorted(slices.Values(body.SKUs))), err
	}
	s := input.Selection(body.Prefix, body.Search, body.Filter)
	if err := c.permit(s.Prefix); err != nil {
		return nil, err
	}
	err = router.Insist(ctx, func() error {
		skus = nil
		return c.Router.EachPage(ctx, s, func(rows []allocator.SKUSummary) error {
			for i := range rows {
				skus = append(skus, string(rows[i].SKU))
			}
			return nil
		})
	})
	return skus, err
}

// undoMany is POST /v1/bulk/undo.
func undoMany(c *call, body *api.UndoRequest) error {
	ctx := context.WithoutCancel(c.ctx)
	change, err := bulk.Load(ctx, c.Router, c.History, body.ID)
	if err != nil {
		return err
	}
	action, skus, err := change.Undoable()
	if err != nil {
		return err
	}
	if _, err := c.permitAll(skus); err != nil {
		return err
	}
	action.Reference = "" // The reference explains the original change.
	progress := c.newProgress(&bulkLog{Undone: body.ID, Action: action})
	if err := change.Undo(ctx, progress); err != nil {
		return err
	}
	return c.finished(&progress.Result)
}

// newProgress returns a Progress that updates the request's audit log entry, and sends progress lines if the client
// has asked for them.
func (c *call) newProgress(log *bulkLog) *bulk.Progress {
	c.seen.detail = log
	progress := &bulk.Progress{OnChange: log.add}
	progress.OnRound = func() {
		log.Changed, log.Refused = progress.Result.Changed, progress.Result.Refused
		if c.wantsLines() {
			c.line(&progress.Result)
		}
	}
	return progress
}

func (c *call) wantsLines() bool {
	return c.route.op != opStopSales && strings.Contains(c.r.Header.Get("Accept"), linesType)
}

// line sends a line at once. Who has left, or reads no more, does not hold the work up for long.
func (c *call) line(document any) {
	control := http.NewResponseController(c.w)
	if c.status == 0 {
		c.status = http.StatusOK
		h := c.commonHeader()
		h[headerContentType], h["X-Accel-Buffering"] = []string{linesType}, []string{"no"}
	}
	_ = control.SetWriteDeadline(time.Now().Add(streamWrite))
	c.w.Write(append(appendDocument(c.out[:0], document), '\n'))
	_ = control.Flush()
}

func (c *call) finished(result *api.BulkResult) error {
	if result.Done = true; c.wantsLines() {
		c.line(result)
		return nil
	}
	_ = http.NewResponseController(c.w).SetWriteDeadline(time.Now().Add(streamWrite)) // the time for an answer may be over
	return c.answer(result, nil)
}
