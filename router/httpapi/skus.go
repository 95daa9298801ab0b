package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/httpapi/problems"
)

const (
	// readBack is how long reading a SKU after a change may take. The change is done
	// by then: its answer must not hang on a shard that can't be read.
	readBack = 500 * time.Millisecond

	defaultPage = 100 // rows on a page of a list
)

// putSKU is PUT /v1/skus/{sku}.
func putSKU(c *call, body *api.PutSKURequest) error {
	if c.conditional() && c.ifMatch == 0 && body.OnHand != nil {
		c.badHeader(headerIfMatch, "cannot be * together with on_hand: * replaces an existing SKU, and on_hand creates a new one")
		return c.faults()
	}
	if err := cmp.Or(c.permitComponents(body.Components), c.keepsStart(body)); err != nil {
		return err
	}
	return c.changed(c.Router.PutSKU(c.ctx, &router.PutSKURequest{
		SKU: c.args[0], Key: c.key, IfMatch: c.ifMatch, IfNoneMatch: c.ifNoneMatch, PutSKURequest: *body,
	}))
}

// keepsStart refuses to drop the time when a sale is to open, unless the client says by If-Match what it replaces. Who
// wants to change a limit with PUT would open the sale.
func (c *call) keepsStart(body *api.PutSKURequest) error {
	now, exists := c.seen.before.(skuState)
	if !exists || c.conditional() || c.ifNoneMatch || body.OnHand != nil || body.SaleStartsAt != 0 || now.SaleStartsAt <= api.TimeOf(c.seen.began) {
		return nil
	}
	return &problems.Error{Code: problems.SaleStartDropped, Detail: fmt.Sprintf(
		"the sale of SKU %s is scheduled to open at %s, but this request omits sale_starts_at and would open it immediately. Use PATCH to update individual fields. To replace the whole policy anyway, send If-Match with the ETag or *",
		c.args[0], now.SaleStartsAt)}
}

// patchSKU is PATCH /v1/skus/{sku}. The body was read once, to find what is wrong with it alone.
// Here it is read again, onto the policy that it changes.
func patchSKU(c *call, _ *api.PatchSKURequest) error {
	return c.changed(c.Router.PatchSKU(c.ctx, c.args[0], c.ifMatch, func(policy *api.PatchSKURequest) error {
		c.doc.Read(c.body.Bytes(), policy)
		return cmp.Or(c.faults(), c.permitComponents(policy.Components))
	}))
}

// deleteSKU is DELETE /v1/skus/{sku}.
func deleteSKU(c *call, _ *struct{}) error {
	return c.noContent(c.Router.DeleteSKU(c.ctx, c.args[0], c.ifMatch))
}

// restock is POST /v1/skus/{sku}/restock.
func restock(c *call, body *api.RestockRequest) error {
	c.seen.detail = body
	return c.changed(c.Router.Restock(c.ctx, c.args[0], c.key, body))
}

// adjust is POST /v1/skus/{sku}/adjust.
func adjust(c *call, body *api.AdjustRequest) error {
	c.seen.detail = body
	return c.changed(c.Router.Adjust(c.ctx, c.args[0], c.key, body))
}

// move is POST /v1/skus/{sku}/move.
func move(c *call, body *api.MoveRequest) error {
	c.seen.detail = body
	if err := c.permit(body.ToSKU); err != nil {
		return err
	}
	return c.changed(c.Router.Move(c.ctx, c.args[0], c.key, body))
}

// countSKU is POST /v1/skus/{sku}/count.
func countSKU(c *call, body *api.CountRequest) error {
	c.seen.detail = body
	item := api.CountItem{SKU: c.args[0], IdempotencyKey: c.key, CountRequest: *body}
	return c.changed(c.Router.Count(c.ctx, router.CountItem{CountItem: item, WrittenAt: c.doc.WrittenTime(0)}))
}

// shipSKU is POST /v1/skus/{sku}/ship.
func shipSKU(c *call, body *api.ShipSKURequest) error {
	c.seen.detail = body
	return c.changed(c.Router.ShipSold(c.ctx, c.args[0], body))
}

// setPaused is POST /v1/skus/{sku}/pause and /resume.
func setPaused(paused bool) func(*call, *struct{}) error {
	return func(c *call, _ *struct{}) error { return c.changed(c.Router.SetPaused(c.ctx, c.args[0], paused)) }
}

// changed answers with the SKU after a change, or with its error. When the SKU can't be read the
// change is done all the same, so the answer is then only what is known of it.
func (c *call) changed(res router.Changed, err error) error {
	if err != nil {
		return err
	}
	if res.Replayed {
		c.setHeader(headerReplayed, "true")
	}
	status := http.StatusOK
	if res.Created {
		status = http.StatusCreated
	}
	ctx, cancel := context.WithTimeout(c.ctx, readBack)
	defer cancel()
	stock, err := c.Router.Stock(ctx, c.args[0], true)
	if err != nil {
		c.etag(res.Version)
		c.document(status, res.SKUVersion)
		return nil
	}
	sku := stock.SKU()
	sku.Effect = res.Effect
	c.etag(sku.Version)
	c.document(status, sku)
	return nil
}

// getSKU is GET /v1/skus/{sku}.
func getSKU(c *call) error {
	stock, err := c.Router.Stock(c.ctx, c.args[0], c.strong())
	if err != nil {
		return err
	}
	c.etag(stock.Anchor.Policy.PublicVersion())
	return c.answer(stock.SKU(), nil)
}

// audit is GET /v1/skus/{sku}/audit.
func audit(c *call) error {
	stock, err := c.Router.Stock(c.ctx, c.args[0], true)
	if err != nil {
		return err
	}
	return c.answer(stock.Audit(), nil)
}

// page is how many rows the client wants.
func (q *request) page() int {
	if n, err := strconv.Atoi(q.query.Get("limit")); err == nil {
		return n
	}
	return defaultPage
}

// next is the cursor of the next page as documents have it.
func next(cursor string) *string {
	if cursor == "" {
		return nil
	}
	return &cursor
}

// getBuyer is GET /v1/skus/{sku}/buyers/{buyer}.
func getBuyer(c *call) error { return c.answer(c.Router.Buyer(c.ctx, c.args[0], c.args[1], false)) }

// resetBuyer is DELETE /v1/skus/{sku}/buyers/{buyer}.
func resetBuyer(c *call, _ *struct{}) error {
	_, err := c.Router.Buyer(c.ctx, c.args[0], c.args[1], true)
	return c.noContent(err)
}

// listReservations is GET /v1/skus/{sku}/reservations: what buyers hold, for those who help them.
func listReservations(c *call) error {
	age, _ := strconv.Atoi(c.query.Get("older_than")) // 0 when it was not given
	found, cursor, err := c.Router.OpenReservations(c.ctx, router.OpenQuery{
		SKU: c.args[0], BuyerID: c.query.Get("buyer"), Key: c.query.Get("key"), Age: time.Duration(age) * time.Second,
		Cursor: c.query.Get("cursor"), Limit: c.page(),
	})
	return c.reservations(found, cursor, err)
}

// findReservations is GET /v1/reservations: what somebody holds and has bought, or what was sold ahead.
func findReservations(c *call) error {
	ask := router.OpenQuery{
		BuyerID: c.query.Get("buyer"), Key: c.query.Get("key"), Reference: c.query.Get("reference"), Sold: true, Cursor: c.query.Get("cursor"), Limit: c.page(),
		SKU: c.query.Get("sku"), Preorders: preorders[c.query.Get("preorders")], Ended: c.yes("ended"), Spelling: spellings[c.query.Get("spelling")],
	}
	if ask.BuyerID+ask.Key+ask.Reference == "" && ask.Preorders == 0 {
		c.badParam("buyer", "is missing: at least one of buyer, key, reference, and preorders is required")
		return c.faults()
	}
	found, cursor, err := c.Router.OpenReservations(c.ctx, ask)
	return c.reservations(found, cursor, err)
}

var spellings = map[string]allocator.Spelling{"any": allocator.AnySpelling, "part": allocator.AnyPart}

var preorders = map[string]allocator.Preorders{"waiting": allocator.PreordersWaiting, "ready": allocator.PreordersReady}

// reservations answers with a page of those that the sender may see.
func (c *call) reservations(found []allocator.Reservation, cursor string, err error) error {
	page := api.ReservationPage{Data: []api.Reservation{}, NextCursor: next(cursor)}
	for i := range found {
		if c.permitReservation(&found[i]) == nil {
			page.Data = append(page.Data, router.Document(c.ids, &found[i]))
		}
	}
	return c.answer(page, err)
}

// release is POST /v1/skus/{sku}/reservations/{id}/release. The reason is for those who ask later why a buyer's
// units are gone: it is in the log.
func release(c *call, body *api.ReleaseRequest) error {
	c.seen.detail = body
	sku, id := c.args[0], c.args[1]
	held, err := c.Router.Reservation(c.ctx, id)
	if err == nil && !slices.ContainsFunc(held.Lines, func(l allocator.Line) bool { return string(l.SKU) == sku }) {
		err = router.UnknownID(id)
	}
	if err != nil {
		return err
	}
	return c.cancelNow(&held)
}

// eraseBuyer is POST /v1/buyers/erase. The buyer is in the body, since paths are logged.
func eraseBuyer(c *call, body *api.EraseBuyerRequest) error {
	erased, err := c.Router.EraseBuyer(c.ctx, body.BuyerID)
	if err != nil {
		return err
	}
	done := api.ErasedBuyer{Erased: erased, Silent: append([]string{}, c.History.Erase(c.ctx, body.BuyerID)...)}
	c.seen.detail = done
	return c.answer(&done, nil)
}
