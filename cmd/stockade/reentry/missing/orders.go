package missing

import (
	"cmp"
	"fmt"
	"slices"

	"stockade/allocator"
	"stockade/raftfsm/events"
	"stockade/router"
	"stockade/router/api"
)

// orderState is an order as one line describes it.
type orderState struct {
	origin        Origin
	position      events.Position // It is zero for an item of a list.
	at            api.Time        // The time of an event.
	isRecovered   bool            // The line is from a list of "cluster recover".
	units         orderUnits
	isTruncated   bool // The line has only the first SKUs.
	omitsProgress bool // The line says nothing about shipments and returns.
}

// progressEvent is an event that has the totals of an order's shipments and returns, but not its sold units.
type progressEvent struct {
	orderState
	totals *api.Reservation // Its Lines are those of the one shipment or return.
}

// orderSources has the newest lines about an order. The result does not depend on the order in which events are added.
type orderSources struct {
	event    *orderState // The newest event that has the sold units, or nil.
	progress *progressEvent
	items    []*orderState // At most one for each list.

	lastShippedAt, firstReturnedAt api.Time // The times of the events after the backup, or zero.

	// These fields do not change after the confirmation, but a line can lack them.
	buyerID, reference string
	firstID            string
	confirmedAt        api.Time
	otherBuyerAt       Origin // A line that names another buyer, or zero.
}

// sourcesOf validates a reservation, and returns the place for the lines about it.
func (c *collector) sourcesOf(r *api.Reservation) (*orderSources, error) {
	id, err := c.backup.parseReservationID(r.ID)
	err = cmp.Or(err, checkQuantities(r),
		checkLength("buyer_id", r.BuyerID, allocator.MaxBuyerIDLen), checkLength("reference", r.Reference, allocator.MaxReferenceLen))
	if err != nil {
		return nil, err
	}
	if c.orders[id] == nil {
		c.orders[id] = new(orderSources)
	}
	return c.orders[id], nil
}

func (s *orderSources) addTexts(origin Origin, r *api.Reservation) {
	s.buyerID = cmp.Or(s.buyerID, r.BuyerID)
	s.reference = cmp.Or(s.reference, r.Reference)
	s.confirmedAt = cmp.Or(s.confirmedAt, r.EndedAt)
	if r.BuyerID != "" && r.BuyerID != s.buyerID {
		s.otherBuyerAt = origin
	}
}

// noteMovement records the time of a shipment or a return. An order has only totals, so several shipments get one time, and
// so do several returns. If an inventory count lies between them, the chosen times leave too few units rather than too many.
func (s *orderSources) noteMovement(e *api.Event) {
	switch e.Type {
	case api.EventShipped, api.EventShippedLate:
		s.lastShippedAt = max(s.lastShippedAt, e.Timestamp)
	case api.EventReturned, api.EventReturnedLate:
		s.firstReturnedAt = min(cmp.Or(s.firstReturnedAt, e.Timestamp), e.Timestamp)
	}
}

// movementTimes returns the times of the shipments and returns that lead to a state. A list has no such times, so the end
// of the recovered data stands in. The confirmation's time would be too early: a count after it would absorb the shipment.
func (s *orderSources) movementTimes(state *orderState, endOfLists api.Time) (shippedAt, returnedAt api.Time) {
	switch {
	case state.isRecovered:
		return endOfLists, endOfLists
	case state.at == 0: // The state is from a shop's list.
		return 0, 0
	}
	return cmp.Or(s.lastShippedAt, state.at), cmp.Or(s.firstReturnedAt, state.at)
}

func (s *orderSources) addEventState(state *orderState) {
	if s.event == nil || s.event.position.Before(state.position) {
		s.event = state
	}
}

// addListState rejects a list that has an order twice with different units, as a query with one row per SKU produces.
func (s *orderSources) addListState(state *orderState) error {
	for _, known := range s.items {
		if known.origin.File != state.origin.File {
			continue
		}
		if !slices.Equal(known.units.lines, state.units.lines) {
			return fmt.Errorf("line %d has the same order with other units: list each order once, with all of its lines", known.origin.Line)
		}
		return nil
	}
	s.items = append(s.items, state)
	return nil
}

func (c *collector) finishOrders() {
	for id, sources := range c.orders {
		c.finishOrder(id, sources)
	}
	slices.SortFunc(c.result.Orders, func(a, b Order) int {
		return cmp.Or(cmp.Compare(a.ConfirmedAt, b.ConfirmedAt), compareOrigins(a.Origin, b.Origin))
	})
}

// savedOrder is a reservation as the backup has it. It is zero if the backup lacks the reservation.
type savedOrder struct {
	api.Reservation
	units orderUnits
}

func (b *backup) findOrder(id allocator.ReservationID) (saved savedOrder) {
	if r, ok := b.ledgers[id.Shard].ReservationOrReceipt(id); ok {
		saved.Reservation = router.ReservationDocument(b.idSalt, &r)
		saved.units, _ = unitsOf(&saved.Reservation) // A reservation without units differs from every order.
	}
	return saved
}

// finishOrder adds an order to the result if the backup lacks any part of it.
func (c *collector) finishOrder(id allocator.ReservationID, sources *orderSources) {
	saved := c.backup.findOrder(id)
	order := Order{
		ID: c.backup.idSalt.Format(id), BuyerID: sources.buyerID, Reference: sources.reference, ConfirmedAt: sources.confirmedAt,
		StatusInBackup: saved.Status,
	}
	order.FirstID = cmp.Or(sources.firstID, order.ID)
	state, problem := sources.newestState(&saved)
	order.Origin = state.origin
	order.ShippedAt, order.ReturnedAt = sources.movementTimes(state, c.recovered.endOf(id.Shard).EndsAt)
	if saved.Status == "" && c.backup.ledgers[id.Shard].WasPurged(id) {
		problem = "is older than the backup, which has purged it"
	}
	switch {
	case problem != "":
		c.listOrder(&order, KindUnclearOrder, sources.skus(&saved), problem)
	case saved.Status == api.StatusConfirmed:
		c.addLaterProgress(&order, state, saved.units)
	default:
		c.removeErasedBuyer(&order)
		order.Lines = state.units.lines
		// A text that a source lacks was purged or erased, or is unknown to the shop.
		hasSameTexts := cmp.Or(order.BuyerID, saved.BuyerID) == saved.BuyerID && cmp.Or(order.Reference, saved.Reference) == saved.Reference
		order.IsUnchanged = saved.Status == api.StatusReserved && hasSameTexts && state.units.hasSoldSameAs(saved.units)
		c.result.Orders = append(c.result.Orders, order)
	}
}

// newestState combines the sources of an order. If they are unclear, it also returns the reason, and only the origin of the
// state is valid.
func (s *orderSources) newestState(saved *savedOrder) (newest *orderState, problem string) {
	states := slices.Clone(s.items)
	fromEvents, problem := s.newestEventState(saved)
	if problem != "" && len(states) == 0 {
		return fromEvents, problem
	}
	if fromEvents != nil && problem == "" {
		states = slices.Insert(states, 0, fromEvents)
	}
	// An item of a list has no position, so the state with the most changes counts as the newest.
	newest = slices.MaxFunc(states, func(a, b *orderState) int { return cmp.Compare(a.units.activity(), b.units.activity()) })
	for _, state := range states {
		if !newest.units.hasSoldAllOf(state.units) {
			return newest, "has other lines at " + state.origin.String()
		}
	}
	switch {
	case newest.isTruncated:
		return newest, "has too many lines for a truncated item"
	case s.otherBuyerAt.Line > 0:
		return &orderState{origin: s.otherBuyerAt}, "has another buyer on an earlier line"
	}
	return newest, ""
}

// newestEventState is like newestState for the events alone. It returns nil if the order has no events.
func (s *orderSources) newestEventState(saved *savedOrder) (newest *orderState, problem string) {
	const truncated = "has too many lines for an event stream without full=true"
	if s.event != nil && s.event.isTruncated {
		return s.event, truncated
	}
	if s.progress == nil || s.event != nil && s.progress.position.Before(s.event.position) {
		return s.event, ""
	}
	state := s.progress.orderState
	before := saved.units
	switch {
	case state.isTruncated:
		return &state, truncated
	case s.event != nil:
		before = s.event.units
	case saved.Status != api.StatusConfirmed:
		return &state, "was shipped or returned, but its confirmation is in no file"
	}
	var err error
	if state.units, err = before.withTotals(s.progress.totals); err != nil {
		return &state, "has shipments or returns that do not match its lines"
	}
	return &state, ""
}

// skus returns every SKU that a source or the backup names for an order.
func (s *orderSources) skus(saved *savedOrder) []string {
	lines := slices.Clone(saved.units.lines)
	for _, state := range s.items {
		lines = append(lines, state.units.lines...)
	}
	if s.event != nil {
		lines = append(lines, s.event.units.lines...)
	}
	if s.progress != nil {
		for _, l := range s.progress.totals.Lines {
			lines = append(lines, OrderLine{SKU: l.SKU})
		}
	}
	return skusOf(lines)
}

// addLaterProgress adds the shipments and returns that the backup lacks of one of its own orders.
func (c *collector) addLaterProgress(order *Order, state *orderState, saved orderUnits) {
	order.Lines = state.units.since(saved)
	changed := slices.DeleteFunc(slices.Clone(order.Lines), func(l OrderLine) bool {
		return l == OrderLine{SKU: l.SKU, Sold: saved.line(l.SKU).Sold}
	})
	switch {
	case !state.units.hasSoldAllOf(saved):
		c.listOrder(order, KindUnclearOrder, skusOf(order.Lines, saved.lines), `has fewer units in "lines" and "returned" than in the backup`)
	case !state.units.hasSoldSameAs(saved):
		c.listOrder(order, KindExchange, skusOf(changed), "had an exchange: repeat it, and also the order's shipments and returns since the backup")
	case len(changed) == 0 || state.omitsProgress:
	case slices.ContainsFunc(changed, func(l OrderLine) bool { return l.ReturnedShipped < 0 || l.ReturnedUnshipped < 0 }):
		c.listOrder(order, KindUnclearOrder, skusOf(changed), "has fewer returned units than in the backup")
	case slices.ContainsFunc(changed, func(l OrderLine) bool { return l.Shipped < 0 }):
		c.listOrder(order, KindCanceledShipment, skusOf(changed), "had a shipment that was canceled, so its later returns are not repeated either")
	default:
		c.removeErasedBuyer(order)
		c.result.Orders = append(c.result.Orders, *order)
	}
}

// listOrder lists an order instead of re-entering it. predicate completes a sentence about the order.
func (c *collector) listOrder(order *Order, kind Kind, skus []string, predicate string) {
	c.list(Listed{Origin: order.Origin, Kind: kind, SKUs: skus, OrderID: order.ID, Description: "order " + order.ID + " " + predicate})
}
