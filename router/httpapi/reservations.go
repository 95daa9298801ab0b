package httpapi

import (
	"net/http"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/warnings"
)

// writeReservation responds with the reservation of a result, and marks the response if it is a replay.
func (c *call) writeReservation(status int, res *allocator.Result) {
	if res.Replayed {
		c.setHeader(headerReplayed, "true")
	}
	c.out = appendReservation(c.out[:0], c.idSalt, &res.Reservation, c.orderAction.Warning(&res.Reservation))
	c.write(status, jsonType)
}

// reserve handles POST /v1/reservations.
func reserve(c *call, body *api.ReserveRequest) error {
	if err := c.authorizeLines(body.SKU, body.Lines); err != nil {
		return err
	}
	c.createsReservation = true
	c.record.reserveRequest = body
	item := &api.ReserveBatchItem{IdempotencyKey: c.idempotencyKey, ReserveRequest: *body}
	c.inFlight = c.Router.ReserveAsync(c.ctx, item, c.onReservationResult)
	return errResponsePending
}

// joinWaitlist handles POST /v1/waitlist.
func joinWaitlist(c *call, body *api.WaitlistRequest) error {
	if err := c.authorizeSKU(body.SKU); err != nil {
		return err
	}
	c.createsReservation = true
	c.outcome.Result, c.outcome.Err = c.Router.JoinWaitlist(c.ctx, c.idempotencyKey, body)
	return c.writeReservationOutcome()
}

// writeReservationOutcome responds with the reservation in c.outcome, or returns the outcome's error.
func (c *call) writeReservationOutcome() error {
	if c.outcome.Err != nil {
		return c.outcome.Err
	}
	status := http.StatusOK
	if c.createsReservation {
		status = http.StatusCreated
		var buffer [64]byte
		c.setHeaderBytes("Location", c.idSalt.AppendFormat(append(buffer[:0], "/v1/reservations/"...), c.outcome.Reservation.ID))
	}
	if revision := c.outcome.Reservation.Revision; revision != 0 {
		c.setETag(revision)
	}
	c.writeReservation(status, &c.outcome.Result)
	return nil
}

// getReservation handles GET /v1/reservations/{id}.
func getReservation(c *call) error {
	r, err := c.Router.ReservationOrReceipt(c.ctx, c.pathArgs[0])
	if err == nil {
		err = c.authorizeReservation(&r)
	}
	if err != nil {
		return err
	}
	if r.Created != 0 { // A purged reservation has no revision (see api.LateReturn).
		c.setETag(max(1, r.Revision))
	}
	c.writeReservation(http.StatusOK, &allocator.Result{Reservation: r})
	return nil
}

// submitAction starts an action on the reservation in the path. The response is written asynchronously.
func (c *call) submitAction(a api.Action) error {
	a.ID = c.pathArgs[0]
	c.orderAction = warnings.OrderActionOf(&a)
	if !c.isRestrictedToPrefix() {
		c.inFlight = c.Router.ActAsync(c.ctx, &a, c.onReservationResult)
		return errResponsePending
	}
	go c.authorizeAndSubmitAction(a) // The authorization blocks, which an event loop must not do.
	return errResponsePending
}

// authorizeAndSubmitAction performs an action if the token covers the SKUs of its reservation. It blocks until the
// shard responds.
func (c *call) authorizeAndSubmitAction(a api.Action) {
	if err := c.authorizeAction(&a); err != nil {
		c.onReservationResult(allocator.Result{}, err)
		return
	}
	c.onReservationResult(c.Router.Act(c.ctx, &a))
}

// confirmReservation handles POST /v1/reservations/{id}/confirm.
func confirmReservation(c *call, body *api.ConfirmRequest) error {
	return c.submitAction(api.Action{Op: api.ActionConfirm, Lines: body.Lines, Revision: int64(c.ifMatch)})
}

// cancelReservation handles POST /v1/reservations/{id}/cancel.
func cancelReservation(c *call, _ *struct{}) error {
	return c.submitAction(api.Action{Op: api.ActionCancel})
}

// cancelByIdempotencyKey handles POST /v1/reservations/cancel.
func cancelByIdempotencyKey(c *call, body *api.CancelKeyRequest) error {
	query := router.ReservationQuery{Key: body.IdempotencyKey, BuyerID: body.BuyerID, IncludeEnded: true, Limit: 1}
	found, err := c.Router.SearchReservations(c.ctx, query)
	if err == nil && len(found.Reservations) == 0 {
		err = &router.Rejection{Code: allocator.CodeReservationNotFound}
	}
	if err != nil {
		return err
	}
	result, err := c.cancelFound(&found.Reservations[0])
	if err == nil {
		c.writeReservation(http.StatusOK, &result)
	}
	return err
}

// cancelFound cancels a reservation that the handler has already read, if the client's token covers it.
func (c *call) cancelFound(reservation *allocator.Reservation) (allocator.Result, error) {
	if err := c.authorizeReservation(reservation); err != nil {
		return allocator.Result{}, err
	}
	return c.Router.Act(c.ctx, &api.Action{Op: api.ActionCancel, ID: c.idSalt.Format(reservation.ID)})
}

// extendReservation handles POST /v1/reservations/{id}/extend.
func extendReservation(c *call, body *api.ExtendRequest) error {
	return c.submitAction(api.Action{Op: api.ActionExtend, TTLSeconds: body.TTLSeconds})
}

// changeReservation handles POST /v1/reservations/{id}/change.
func changeReservation(c *call, body *api.ChangeRequest) error {
	return c.submitAction(api.Action{
		Op: api.ActionChange, Lines: body.Lines, BuyerID: body.BuyerID, Reference: body.Reference, TTLSeconds: body.TTLSeconds,
		Revision: int64(c.ifMatch), IdempotencyKey: c.idempotencyKey,
	})
}

// exchangeUnits handles POST /v1/reservations/{id}/exchange.
func exchangeUnits(c *call, body *api.ExchangeRequest) error {
	return c.submitAction(api.Action{
		Op: api.ActionExchange, Lines: body.Lines, InsteadOf: body.InsteadOf, WithinLimitGroup: body.WithinLimitGroup,
		IdempotencyKey: c.idempotencyKey,
	})
}

// returnUnits handles POST /v1/reservations/{id}/return.
func returnUnits(c *call, body *api.ReturnRequest) error {
	if len(body.Lines) > 0 && c.idempotencyKey == "" {
		c.addHeaderError(headerIdempotencyKey, "is required with lines, so that a retry does not return the units twice")
		return c.validationError()
	}
	return c.submitAction(api.Action{
		Op: api.ActionReturn, Lines: body.Lines, BuyerID: body.BuyerID, IdempotencyKey: c.idempotencyKey,
		From: body.From, Disposition: body.Disposition, HappenedAt: body.HappenedAt,
	})
}

// shipReservation handles POST /v1/reservations/{id}/ship.
func shipReservation(c *call, body *api.ShipRequest) error {
	if len(body.Lines) > 0 && c.idempotencyKey == "" {
		c.addHeaderError(headerIdempotencyKey, "is required with lines, so that a retry does not record the shipment twice")
		return c.validationError()
	}
	return c.submitAction(api.Action{
		Op: api.ActionShip, Lines: body.Lines, IdempotencyKey: c.idempotencyKey, HappenedAt: body.HappenedAt,
	})
}

// cancelShipment handles POST /v1/reservations/{id}/cancel-shipment.
func cancelShipment(c *call, body *api.CancelShipmentRequest) error {
	return c.submitAction(api.Action{
		Op: api.ActionCancelShipment, Lines: body.Lines, IdempotencyKey: c.idempotencyKey, HappenedAt: body.HappenedAt,
	})
}

// getAvailability handles GET /v1/skus/{sku}/availability.
func getAvailability(c *call) error {
	query := router.AvailabilityQuery{SKU: c.pathArgs[0], BuyerID: c.query.Get("buyer_id"), Strong: c.wantsStrongConsistency()}
	c.Router.AvailabilityAsync(c.ctx, query, c.onAvailability)
	return errResponsePending
}

// writeAvailability responds with the result of getAvailability.
func (c *call) writeAvailability() error {
	if c.outcome.Err != nil {
		return c.outcome.Err
	}
	c.out = appendAvailability(c.out[:0], &c.availability)
	c.write(http.StatusOK, jsonType)
	return nil
}

// getAvailabilities handles POST /v1/availability.
func getAvailabilities(c *call, body *api.AvailabilityRequest) error {
	names, err := c.authorizeSKUs(body.SKUs)
	if err != nil {
		return err
	}
	known, unknown, err := c.Router.Availabilities(c.ctx, names, c.query.Get("buyer_id"))
	if err != nil {
		return err
	}
	c.out = appendAvailabilityList(c.out[:0], &api.AvailabilityList{Data: known, Unknown: unknown, Total: api.TotalOf(known)})
	c.write(http.StatusOK, jsonType)
	return nil
}

// listAvailability handles GET /v1/availability.
func listAvailability(c *call) error {
	prefix := c.query.Get("prefix")
	if err := c.authorizeSKU(prefix); err != nil {
		return err
	}
	rows, cursor, err := c.Router.ListSKUsForBuyer(c.ctx, prefix, c.query.Get("cursor"), c.pageSize())
	if err != nil {
		return err
	}
	known, _, err := c.Router.Availabilities(c.ctx, router.SKUNames(rows), c.query.Get("buyer_id"))
	page := api.AvailabilityPage{Data: known, NextCursor: nextCursorOrNil(cursor)}
	if page.NextCursor == nil && c.query.Get("cursor") == "" {
		page.Total = new(api.TotalOf(known))
	}
	return c.writeJSONOrFail(page, err)
}

// getWaitingRoomAdmission handles GET /v1/skus/{sku}/admission, which reports how many visitors a waiting room can
// admit.
func getWaitingRoomAdmission(c *call) error {
	respond := asyncJSONCallback(c, http.StatusOK, func(a *api.Admission) any { return a })
	c.Router.AdmitVisitorsAsync(c.ctx, c.pathArgs[0], respond)
	return errResponsePending
}

// createPurchaseToken handles POST /v1/tokens.
func createPurchaseToken(c *call, body *api.PurchaseTokenRequest) error {
	if err := c.authorizePurchaseToken(body); err != nil {
		return err
	}
	c.record.purchaseTokenSKU = body.SKU
	respond := asyncJSONCallback(c, http.StatusCreated, func(t *api.PurchaseToken) any { return t })
	c.Router.PurchaseTokenAsync(c.ctx, body, respond)
	return errResponsePending
}

func (c *call) authorizePurchaseToken(r *api.PurchaseTokenRequest) error {
	if r.LimitGroup != "" {
		return c.authorizeLimitGroup(r.LimitGroup)
	}
	return c.authorizeSKU(r.SKU)
}

// listNodes handles GET /v1/nodes.
func listNodes(c *call) error {
	v, err := c.Router.CachedCluster(c.ctx)
	list := api.NodeList{ClusterID: v.ClusterID, Nodes: make([]api.NodeAddress, len(v.Nodes))}
	list.FromRouter = c.Node == ""
	list.ReturnsForSeconds = v.ReturnsForSeconds
	list.RestoredBackupAt = c.Router.RestoredBackupAt()
	list.AwaitsReentry = c.Router.ClusterConfig().Sales.AwaitsReentry
	for i, n := range v.Nodes {
		list.Nodes[i] = api.NodeAddress{ID: n.ID, HTTP: n.HTTP, Alive: n.Alive, Fallback: n.Fallback}
	}
	return c.writeJSONOrFail(list, err)
}
