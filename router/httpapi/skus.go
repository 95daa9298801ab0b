package httpapi

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
)

const defaultPageSize = 100

// putSKU handles PUT /v1/skus/{sku}.
func putSKU(c *call, body *api.PutSKURequest) error {
	if c.hasIfMatch() && c.ifMatch == 0 && body.OnHand != nil {
		c.addHeaderError(headerIfMatch, "cannot be * together with on_hand: * replaces an existing SKU, and on_hand creates a new one")
		return c.validationError()
	}
	if err := c.authorizeComponents(body.Components); err != nil {
		return err
	}
	checks := router.PutChecks{Allowed: c.allowed()}
	if !c.hasIfMatch() {
		fields := sync.OnceValue(func() map[string]json.RawMessage { return jsonFields(json.RawMessage(c.body.Bytes())) })
		checks.NamesField = func(name string) bool { return fields()[name] != nil }
	}
	result, err := c.Router.PlanAndPutSKU(c.ctx, &router.PutSKURequest{
		SKU: c.pathArgs[0], Key: c.idempotencyKey, IfMatch: c.ifMatch, IfNoneMatch: c.ifNoneMatch, PutSKURequest: *body,
	}, checks)
	c.notePolicy(&result, err)
	return c.writeChangedSKU(&result, err)
}

// patchSKU handles PATCH /v1/skus/{sku}. withBody has decoded the body once, to validate it on its own. patchSKU
// decodes it again on top of the SKU's current policy.
func patchSKU(c *call, _ *api.PatchSKURequest) error {
	change := func(settings *api.PatchSKURequest) error {
		c.decoder.Read(c.body.Bytes(), settings)
		return cmp.Or(c.validationError(), c.authorizeComponents(settings.Components))
	}
	result, err := c.Router.PatchSKU(c.ctx, &router.PatchSKURequest{
		SKU: c.pathArgs[0], IfMatch: c.ifMatch, Change: change, Key: c.idempotencyKey, Patch: c.body.Bytes(),
		Allowed: c.allowed(),
	})
	c.notePolicy(&result, err)
	return c.writeChangedSKU(&result, err)
}

// deleteSKU handles DELETE /v1/skus/{sku}.
func deleteSKU(c *call, _ *struct{}) error {
	deleted, err := c.Router.DeleteSKU(c.ctx, &router.DeleteRequest{SKU: c.pathArgs[0], IfMatch: c.ifMatch, Allowed: c.allowed()})
	c.noteDeletion(deleted)
	return c.writeNoContentOrFail(err)
}

// pauseSKU handles POST /v1/skus/{sku}/pause.
func pauseSKU(c *call, _ *struct{}) error {
	result, err := c.Router.Pause(c.ctx, c.pathArgs[0])
	c.notePause(&result, result.HasPaused, true)
	return c.writeChangedSKU(&result, err)
}

// resumeSKU handles POST /v1/skus/{sku}/resume.
func resumeSKU(c *call, _ *struct{}) error {
	request := router.ResumeRequest{SKU: c.pathArgs[0], Key: c.idempotencyKey, IfMatch: c.ifMatch, Allowed: c.allowed()}
	result, err := c.Router.Resume(c.ctx, &request)
	c.notePause(&result, result.Previous != nil && result.Previous.Policy.Paused, false)
	return c.writeChangedSKU(&result, err)
}

// writeChangedSKU responds with the state of the SKU after a change, or returns the error of the change. If the stock is unknown,
// the response contains only the SKU's name, version and effect.
func (c *call) writeChangedSKU(res *router.SKUChangeResult, err error) error {
	if err != nil {
		return err
	}
	if res.Replayed {
		c.markReplay()
	}
	status := http.StatusOK
	if res.Created {
		status = http.StatusCreated
	}
	if res.Stock == nil {
		c.setETag(res.Version)
		c.writeJSON(status, res.SKUVersion)
		return nil
	}
	sku := res.Stock.Document()
	sku.Effect = res.Effect
	c.setETag(sku.Version)
	c.writeJSON(status, sku)
	return nil
}

// getSKU handles GET /v1/skus/{sku}.
func getSKU(c *call) error {
	stock, err := c.Router.Stock(c.ctx, c.pathArgs[0], c.wantsStrongConsistency())
	if err != nil {
		return err
	}
	c.setETag(stock.Anchor.Policy.PublicVersion())
	return c.writeJSONOrFail(stock.Document(), nil)
}

// reconcileStock handles GET /v1/skus/{sku}/audit.
func reconcileStock(c *call) error {
	stock, err := c.Router.Stock(c.ctx, c.pathArgs[0], true)
	if err != nil {
		return err
	}
	return c.writeJSONOrFail(stock.Reconciliation(), nil)
}

// pageSize returns the value of the limit parameter, or defaultPageSize.
func (q *request) pageSize() int {
	if n, err := strconv.Atoi(q.query.Get("limit")); err == nil {
		return n
	}
	return defaultPageSize
}

// nextCursorOrNil returns the next_cursor field for a page. It returns nil for an empty cursor, which marks the
// last page.
func nextCursorOrNil(cursor string) *string {
	if cursor == "" {
		return nil
	}
	return &cursor
}

// getBuyerUsage handles GET /v1/skus/{sku}/buyers/{buyer}.
func getBuyerUsage(c *call) error {
	anchor, err := c.Router.ReadAtAnchor(c.ctx, c.pathArgs[0])
	if err != nil {
		return err
	}
	return c.writeJSONOrFail(c.Router.ReadBuyerUsage(c.ctx, &anchor, c.pathArgs[1]))
}

// resetBuyerUsage handles DELETE /v1/skus/{sku}/buyers/{buyer}.
func resetBuyerUsage(c *call, _ *struct{}) error {
	result, err := c.Router.ResetBuyerUsage(c.ctx, c.resetRequest(), c.pathArgs[1])
	switch {
	case err != nil:
	case result.Replayed:
		c.markReplay()
	default:
		c.noteValues(map[string]int64{"counted": result.Cleared}, map[string]int64{"counted": 0})
		c.markIfRetry(result.Cleared == 0)
	}
	return c.writeNoContentOrFail(err)
}

// listOpenReservationsOfSKU handles GET /v1/skus/{sku}/reservations, which lists a SKU's open reservations for customer
// support.
func listOpenReservationsOfSKU(c *call) error {
	age, _ := strconv.Atoi(c.query.Get("older_than")) // It is 0 without the parameter.
	found, err := c.Router.SearchReservations(c.ctx, router.ReservationQuery{
		SKU: c.pathArgs[0], BuyerID: c.query.Get("buyer"), Key: c.query.Get("key"), MinAge: time.Duration(age) * time.Second,
		Cursor: c.query.Get("cursor"), Limit: c.pageSize(),
	})
	return c.writeReservationPage(found, err)
}

// findReservations handles GET /v1/reservations. It searches open and confirmed reservations by buyer, key,
// reference or SKU, or lists pre-orders.
func findReservations(c *call) error {
	query := router.ReservationQuery{
		BuyerID:      c.query.Get("buyer"),
		Key:          c.query.Get("key"),
		Reference:    c.query.Get("reference"),
		IncludeSold:  !c.boolParam("open"),
		Cursor:       c.query.Get("cursor"),
		Limit:        c.pageSize(),
		SKU:          c.query.Get("sku"),
		Preorders:    preorderFiltersByName[c.query.Get("preorders")],
		IncludeEnded: c.boolParam("ended"),
		MatchMode:    matchModesByName[c.query.Get("spelling")],
	}
	if query.BuyerID+query.Key+query.Reference+query.SKU == "" && query.Preorders == 0 && query.IncludeSold {
		c.addParamError("buyer", "is missing: at least one of buyer, key, reference, sku, preorders, and open is required")
		return c.validationError()
	}
	if !query.IncludeSold && query.IncludeEnded {
		c.addParamError("open", "cannot be combined with ended")
		return c.validationError()
	}
	return c.writeReservationPage(c.Router.SearchReservations(c.ctx, query))
}

var matchModesByName = map[string]allocator.MatchMode{"any": allocator.MatchIgnoreCase, "part": allocator.MatchAllWords}

var preorderFiltersByName = map[string]allocator.PreorderFilter{"waiting": allocator.PreordersWaiting, "ready": allocator.PreordersReady}

// writeReservationPage responds with the reservations that the client's token covers, or returns err.
func (c *call) writeReservationPage(result router.SearchResult, err error) error {
	page := api.ReservationPage{
		Data:            []api.Reservation{},
		NextCursor:      nextCursorOrNil(result.NextCursor),
		IncompleteUntil: api.Time(result.IncompleteUntil),
	}
	found := result.Reservations
	for i := range found {
		if c.authorizeReservation(&found[i]) == nil {
			page.Data = append(page.Data, router.ReservationDocument(c.idSalt, &found[i]))
		}
	}
	return c.writeJSONOrFail(page, err)
}

// releaseReservation handles POST /v1/skus/{sku}/reservations/{id}/release. The request's reason goes into the
// audit log, to explain later why the buyer's reservation was canceled.
func releaseReservation(c *call, body *api.ReleaseRequest) error {
	c.record.auditDetail = body
	sku, id := c.pathArgs[0], c.pathArgs[1]
	reservation, err := c.Router.Reservation(c.ctx, id)
	if err == nil && !slices.ContainsFunc(reservation.Lines, func(l allocator.Line) bool { return string(l.SKU) == sku }) {
		err = router.MalformedReservationID(id)
	}
	if err != nil {
		return err
	}
	result, err := c.cancelFound(&reservation)
	if err != nil {
		return err
	}
	c.noteRelease(&reservation, &result)
	c.writeReservation(http.StatusOK, &result)
	return nil
}

// eraseBuyer handles POST /v1/buyers/erase. The buyer ID is in the body, because paths are logged.
func eraseBuyer(c *call, body *api.EraseBuyerRequest) error {
	erased, err := c.Router.EraseBuyer(c.ctx, body.BuyerID)
	if err != nil {
		return err
	}
	result := api.ErasedBuyer{Erased: erased, Silent: append([]string{}, c.History.EraseBuyer(c.ctx, body.BuyerID)...)}
	c.record.auditDetail = result
	c.markIfRetry(erased == 0)
	return c.writeJSONOrFail(&result, nil)
}
