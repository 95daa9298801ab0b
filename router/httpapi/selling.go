package httpapi

import (
	"net/http"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
)

// reservation answers with a reservation.
func (c *call) reservation(status int, res *allocator.Result) {
	if res.Replayed {
		c.setHeader(headerReplayed, "true")
	}
	c.out = appendReservation(c.out[:0], c.ids, &res.Reservation)
	c.write(status, jsonType)
}

// reserve is POST /v1/reservations.
func reserve(c *call, body *api.ReserveRequest) error {
	if err := c.permitLines(body.SKU, body.Lines); err != nil {
		return err
	}
	c.created, c.seen.wanted = true, body
	c.sent = c.Router.ReserveAsync(c.ctx, &api.ReserveBatchItem{IdempotencyKey: c.key, ReserveRequest: *body}, c.reserved)
	return errPending
}

// joinWaitlist is POST /v1/waitlist.
func joinWaitlist(c *call, body *api.WaitlistRequest) error {
	if err := c.permit(body.SKU); err != nil {
		return err
	}
	c.created = true
	c.outcome.Result, c.outcome.Err = c.Router.Wait(c.ctx, c.key, body)
	return c.reservationOrProblem()
}

// reservationOrProblem answers with what was decided about a reservation.
func (c *call) reservationOrProblem() error {
	if c.outcome.Err != nil {
		return c.outcome.Err
	}
	status := http.StatusOK
	if c.created {
		status = http.StatusCreated
		var buffer [64]byte
		c.setHeaderBytes("Location", c.ids.AppendFormat(append(buffer[:0], "/v1/reservations/"...), c.outcome.Reservation.ID))
	}
	if revision := c.outcome.Reservation.Revision; revision != 0 {
		c.etag(revision)
	}
	c.reservation(status, &c.outcome.Result)
	return nil
}

// getReservation is GET /v1/reservations/{id}.
func getReservation(c *call) error {
	r, err := c.Router.Sale(c.ctx, c.args[0])
	if err == nil {
		err = c.permitReservation(&r)
	}
	if err != nil {
		return err
	}
	if r.Created != 0 { // else see api.LateReturn
		c.etag(max(1, r.Revision))
	}
	c.reservation(http.StatusOK, &allocator.Result{Reservation: r})
	return nil
}

// act does something with the reservation that the path names.
func (c *call) act(a api.Action) error {
	a.ID = c.args[0]
	if !c.scoped() {
		c.sent = c.Router.ActAsync(c.ctx, &a, c.reserved)
		return errPending
	}
	go c.actIfPermitted(a) // an event loop must not wait
	return errPending
}

// actIfPermitted performs an action if the token covers the SKUs of its reservation. It waits for the shard.
func (c *call) actIfPermitted(a api.Action) {
	if err := c.permitAction(&a); err != nil {
		c.reserved(allocator.Result{}, err)
		return
	}
	c.reserved(c.Router.Act(c.ctx, &a))
}

// confirm is POST /v1/reservations/{id}/confirm.
func confirm(c *call, body *api.ConfirmRequest) error {
	return c.act(api.Action{Op: api.ActionConfirm, Lines: body.Lines, Revision: int64(c.ifMatch)})
}

// cancel is POST /v1/reservations/{id}/cancel.
func cancel(c *call, _ *struct{}) error { return c.act(api.Action{Op: api.ActionCancel}) }

// cancelKey is POST /v1/reservations/cancel.
func cancelKey(c *call, body *api.CancelKeyRequest) error {
	found, _, err := c.Router.OpenReservations(c.ctx, router.OpenQuery{Key: body.IdempotencyKey, BuyerID: body.BuyerID, Ended: true, Limit: 1})
	if err == nil && len(found) == 0 {
		err = &router.Refusal{Code: allocator.CodeReservationNotFound}
	}
	if err != nil {
		return err
	}
	return c.cancelNow(&found[0])
}

// cancelNow cancels a reservation that was looked up.
func (c *call) cancelNow(held *allocator.Reservation) error {
	if err := c.permitReservation(held); err != nil {
		return err
	}
	done, err := c.Router.Actions(c.ctx, []api.Action{{Op: api.ActionCancel, ID: c.ids.Format(held.ID)}})
	if err == nil {
		err = done[0].Err
	}
	if err != nil {
		return err
	}
	c.reservation(http.StatusOK, &done[0].Result)
	return nil
}

// extend is POST /v1/reservations/{id}/extend.
func extend(c *call, body *api.ExtendRequest) error {
	return c.act(api.Action{Op: api.ActionExtend, TTLSeconds: body.TTLSeconds})
}

// change is POST /v1/reservations/{id}/change.
func change(c *call, body *api.ChangeRequest) error {
	return c.act(api.Action{
		Op: api.ActionChange, Lines: body.Lines, BuyerID: body.BuyerID, Reference: body.Reference, TTLSeconds: body.TTLSeconds,
		Revision: int64(c.ifMatch), IdempotencyKey: c.key,
	})
}

// exchange is POST /v1/reservations/{id}/exchange.
func exchange(c *call, body *api.ExchangeRequest) error {
	return c.act(api.Action{Op: api.ActionExchange, Lines: body.Lines, InsteadOf: body.InsteadOf, IdempotencyKey: c.key})
}

// giveBack is POST /v1/reservations/{id}/return.
func giveBack(c *call, body *api.ReturnRequest) error {
	return c.act(api.Action{
		Op: api.ActionReturn, Lines: body.Lines, BuyerID: body.BuyerID, IdempotencyKey: c.key, From: body.From, Disposition: body.Disposition,
		HappenedAt: body.HappenedAt,
	})
}

// ship is POST /v1/reservations/{id}/ship.
func ship(c *call, body *api.ShipRequest) error {
	if len(body.Lines) > 0 && c.key == "" {
		c.badHeader(headerKey, "is required with lines, so that a retry does not record the shipment twice")
		return c.faults()
	}
	return c.act(api.Action{Op: api.ActionShip, Lines: body.Lines, IdempotencyKey: c.key, HappenedAt: body.HappenedAt})
}

// availability is GET /v1/skus/{sku}/availability.
func availability(c *call) error {
	c.Router.AvailabilityAsync(c.ctx, c.args[0], c.strong(), answerLater(c, http.StatusOK, func(a *api.Availability) any { return a }))
	return errPending
}

// availabilities is POST /v1/availability.
func availabilities(c *call, body *api.AvailabilityRequest) error {
	names, err := c.permitAll(body.SKUs)
	if err != nil {
		return err
	}
	known, unknown, err := c.Router.Availabilities(c.ctx, names)
	return c.answer(api.AvailabilityList{Data: known, Unknown: unknown, Total: api.TotalOf(known)}, err)
}

// listAvailability is GET /v1/availability.
func listAvailability(c *call) error {
	prefix := c.query.Get("prefix")
	if err := c.permit(prefix); err != nil {
		return err
	}
	rows, cursor, err := c.Router.SKUs(c.ctx, router.Selection{Prefix: prefix}, c.query.Get("cursor"), c.page())
	if err != nil {
		return err
	}
	known, _, err := c.Router.Availabilities(c.ctx, router.NamesOf(rows))
	page := api.AvailabilityPage{Data: known, NextCursor: next(cursor)}
	if page.NextCursor == nil && c.query.Get("cursor") == "" {
		page.Total = new(api.TotalOf(known))
	}
	return c.answer(page, err)
}

// admission is GET /v1/skus/{sku}/admission: what a waiting room needs of an availability.
func admission(c *call) error {
	c.Router.AvailabilityAsync(c.ctx, c.args[0], false, answerLater(c, http.StatusOK, admissionOf))
	return errPending
}

func admissionOf(a *api.Availability) any {
	return &api.Admission{SKU: a.SKU, Admit: a.Available, AsOf: a.AsOf, MoreLater: a.Status != api.SaleEnded && (!a.SoldOut || a.MayReturn)}
}

// purchaseToken is POST /v1/tokens.
func purchaseToken(c *call, body *api.PurchaseTokenRequest) error {
	if err := c.permit(body.SKU); err != nil {
		return err
	}
	c.Router.PurchaseTokenAsync(c.ctx, body, answerLater(c, http.StatusCreated, func(t *api.PurchaseToken) any { return t }))
	return errPending
}

// nodes is GET /v1/nodes.
func nodes(c *call) error {
	v, err := c.Router.Nodes(c.ctx)
	list := api.NodeList{ClusterID: v.ClusterID, Nodes: make([]api.NodeAddress, len(v.Nodes))}
	for i, n := range v.Nodes {
		list.Nodes[i] = api.NodeAddress{ID: n.ID, HTTP: n.HTTP, Alive: n.Alive, Fallback: n.Fallback}
	}
	return c.answer(list, err)
}
