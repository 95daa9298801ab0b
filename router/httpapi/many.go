package httpapi

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/httpapi/bulk"
	"stockade/router/httpapi/input"
	"stockade/router/httpapi/problems"
)

// What is done to many SKUs, or to all.

// bulkLog is what the log and the diary say of it.
type bulkLog struct {
	ID         string         `json:"id,omitempty"`   // to undo it with
	Undone     string         `json:"undo,omitempty"` // the id of what was taken back
	Paused     *bool          `json:"paused,omitzero"`
	Rules      api.MergePatch `json:"rules,omitzero"`
	Delta      int64          `json:"delta,omitzero"`
	SoldBefore api.Time       `json:"sold_before,omitzero"`
	Reference  string         `json:"reference,omitempty"`
	Changed    int            `json:"changed"`
	Refused    int            `json:"refused,omitzero"`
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
	if body.Rules != nil {
		var rules api.PatchSKURequest
		if err := bulk.Apply(api.MergePatch(body.Rules), &rules); err != nil {
			return nil, err
		}
		if at := rules.SaleStartsAt; at != 0 && at.Time().Before(c.seen.began.Add(-time.Minute)) { // such as the wrong year
			return nil, &router.Invalid{Errors: []api.FieldError{api.FieldAt("/rules/sale_starts_at", "is in the past, so the SKUs would go on sale immediately: if that is intended, set it to null")}}
		}
	}
	ctx := context.WithoutCancel(c.ctx)
	skus, err := c.selected(ctx, body)
	if err != nil {
		return nil, err
	}
	begun, err := c.begun(ctx, body)
	if err != nil {
		return nil, err
	}
	if body.Filter != "" { // what an earlier attempt has changed may have left the selection
		skus = slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(skus, maps.Keys(begun)))))
	}
	except := slices.Sorted(slices.Values(body.Without))
	skus = slices.DeleteFunc(skus, func(sku string) bool { _, found := slices.BinarySearch(except, sku); return found })
	if body.Expect != nil && *body.Expect != int64(len(skus)) {
		return nil, &problems.Error{Code: allocator.CodePreconditionFailed.String(), Detail: fmt.Sprintf("the number of selected SKUs is now %d instead of the expected %d. Nothing was changed. Review the selection and retry", len(skus), *body.Expect)}
	}
	log := &bulkLog{Paused: body.Paused, Rules: api.MergePatch(body.Rules), Delta: body.Delta, SoldBefore: body.SoldBefore, Reference: body.Reference}
	run := c.newRun(cmp.Or(c.key, strings.ToLower(rand.Text()[:16])), log)
	if c.yes("dry_run") {
		run.Begin(skus)
		return &run.Result, nil
	}
	if c.token != nil {
		c.token.Charge(len(skus))
	}
	if body.SoldBefore == 0 {
		run.Result.ID, log.ID = run.ID, run.ID
	}
	run.Do(ctx, body, skus, begun)
	return &run.Result, nil
}

// begun gives the SKUs that earlier attempts of a request have changed. A key stands for one change, so that its undo does.
func (c *call) begun(ctx context.Context, body *api.BulkRequest) (map[string]bool, error) {
	if c.key == "" {
		return nil, nil
	}
	pieces, _, err := c.piecesOf(ctx, c.key)
	sum, skus := bulk.Sum(*body), make(map[string]bool)
	for i := range pieces {
		if pieces[i].Sum != sum {
			return nil, &problems.Error{Code: allocator.CodeKeyReused.String(), Detail: "this Idempotency-Key belongs to a different bulk change, or to one that was undone. Nothing was changed. Use a new key"}
		}
		for _, sku := range pieces[i].SKUs {
			skus[sku] = true
		}
	}
	return skus, err
}

// piecesOf reads what was written down of a change, the newest first.
func (c *call) piecesOf(ctx context.Context, id string) (pieces []bulk.Piece, silent []string, err error) {
	kept, silent := c.History.Undo(ctx, id)
	pieces = make([]bulk.Piece, len(kept))
	for i := range kept {
		if err := json.Unmarshal(kept[i], &pieces[i]); err != nil {
			return nil, nil, err
		}
	}
	return pieces, silent, nil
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
	pieces, silent, err := c.piecesOf(ctx, body.ID)
	if err != nil {
		return err
	}
	for i := range pieces {
		if _, err := c.permitAll(pieces[i].SKUs); err != nil {
			return err
		}
	}
	if len(pieces) == 0 {
		wrong := "does not match any bulk change that modified a SKU in the last 60 days"
		if len(silent) > 0 {
			wrong += " (some nodes are unreachable and could not be checked)"
		}
		return &router.Invalid{Errors: []api.FieldError{api.FieldAt("/id", wrong)}}
	}
	act := &pieces[len(pieces)-1] // the oldest
	run := c.newRun(body.ID, &bulkLog{Undone: body.ID, Paused: act.Paused, Rules: act.Rules, Delta: act.Delta})
	run.Undo(ctx, pieces)
	return c.finished(&run.Result)
}

// newRun makes a change that tells the diary what it does, and who asks for lines how far it is.
func (c *call) newRun(id string, log *bulkLog) *bulk.Run {
	c.seen.detail = log
	run := &bulk.Run{Router: c.Router, ID: id, Each: log.add, Keep: func(p bulk.Piece) { c.History.KeepUndo(id, appendDocument(nil, &p)) }}
	run.Round = func() {
		if log.Changed, log.Refused = run.Result.Changed, run.Result.Refused; c.wantsLines() {
			c.line(&run.Result)
		}
	}
	return run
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
		h[headerContentType], h["X-Accel-Buffering"] = linesHeader, []string{"no"}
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
