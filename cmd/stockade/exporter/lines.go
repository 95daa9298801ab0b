package exporter

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"stockade/router/api"
)

// The sink derives lines, sales and returns by comparing each event with the stored order. A sale that the tables
// already have therefore adds nothing, and a state that a restore has set back adds movements with negative quantities.

const (
	selectLinesSQL = `
SELECT r.id, r.status = 'confirmed', l.sku, l.quantity, 0, 0, NULL::bigint
FROM stockade_lines l JOIN stockade_reservations r ON r.id = l.reservation WHERE l.reservation = ANY($1)`
	selectLinesWithTotalsSQL = `
SELECT r.id, r.status = 'confirmed', l.sku, l.quantity, l.shipped, l.returned, NULL::bigint
FROM stockade_lines l JOIN stockade_reservations r ON r.id = l.reservation WHERE l.reservation = ANY($1)`
	selectLinesWithUnshippedSQL = `
SELECT r.id, r.status = 'confirmed', l.sku, l.quantity, l.shipped, l.returned, l.unshipped
FROM stockade_lines l JOIN stockade_reservations r ON r.id = l.reservation WHERE l.reservation = ANY($1)`
	upsertLinesSQL = `
INSERT INTO stockade_lines (reservation, sku, quantity) SELECT * FROM unnest($1::text[], $2::text[], $3::bigint[])
ON CONFLICT (reservation, sku) DO UPDATE SET quantity = excluded.quantity`
	upsertLinesWithTotalsSQL = `
INSERT INTO stockade_lines (reservation, sku, quantity, shipped, returned)
SELECT * FROM unnest($1::text[], $2::text[], $3::bigint[], $4::bigint[], $5::bigint[])
ON CONFLICT (reservation, sku) DO UPDATE SET quantity = excluded.quantity, shipped = excluded.shipped, returned = excluded.returned`
	upsertLinesWithUnshippedSQL = `
INSERT INTO stockade_lines (reservation, sku, quantity, shipped, returned, unshipped)
SELECT * FROM unnest($1::text[], $2::text[], $3::bigint[], $4::bigint[], $5::bigint[], $6::bigint[])
ON CONFLICT (reservation, sku) DO UPDATE SET quantity = excluded.quantity, shipped = excluded.shipped, returned = excluded.returned,
  unshipped = excluded.unshipped`
)

// lineUnits contains the numbers in a row of stockade_lines. The quantity excludes returned units.
type lineUnits struct {
	quantity, shipped, returned int64
	unshipped                   pgtype.Int8 // Only applyUnshipped and applyPurge change this field.
}

// lineQuantity is a row of a query that selects a number of units for each line.
type lineQuantity struct {
	Reservation, SKU string
	Quantity         int64
}

// order is the state of a reservation from which its lines and movements are derived.
type order struct {
	isConfirmed bool
	lines       map[string]lineUnits // By SKU.
}

// orderBatch applies a batch of events to the orders that they concern.
type orderBatch struct {
	orders        map[string]*order
	storedLines   map[reservationLineKey]lineUnits // The lines before the batch.
	movements     movementList
	reversedSales []string // The orders that stopped being confirmed.

	changedByReceipt   map[string]*api.Event        // By reservation.
	returnsWithoutSale map[reservationLineKey]int64 // See Postgres.returnsWithoutSale.
}

// reservationID returns the ID of the reservation that an event concerns, or an empty string.
func reservationID(e *api.Event) string {
	switch {
	case e.Data.Reservation != nil:
		return e.Data.Reservation.ID
	case e.Data.Receipt != nil:
		return e.Data.Receipt.ID
	}
	return ""
}

// loadOrders reads the stored orders that the events concern.
func (p *Postgres) loadOrders(ctx context.Context, tx pgx.Tx, events []api.Event) (*orderBatch, error) {
	b := &orderBatch{
		orders:             make(map[string]*order),
		storedLines:        make(map[reservationLineKey]lineUnits),
		changedByReceipt:   make(map[string]*api.Event),
		returnsWithoutSale: p.returnsWithoutSale,
	}
	var ids []string
	seen := make(map[string]bool)
	for i := range events {
		id := reservationID(&events[i])
		if id != "" && !seen[id] {
			ids = append(ids, id)
		}
		seen[id] = true
	}
	if len(ids) == 0 {
		return b, nil
	}
	sql := selectLinesSQL
	switch {
	case p.optional.unshipped:
		sql = selectLinesWithUnshippedSQL
	case p.optional.lineTotals:
		sql = selectLinesWithTotalsSQL
	}
	var key reservationLineKey
	var isConfirmed bool
	var units lineUnits
	columns := []any{&key.reservation, &isConfirmed, &key.sku, &units.quantity, &units.shipped, &units.returned, &units.unshipped}
	rows, _ := tx.Query(ctx, sql, ids) // ForEachRow returns the query's error.
	_, err := pgx.ForEachRow(rows, columns, func() error {
		o := b.findOrAdd(key.reservation)
		o.isConfirmed = isConfirmed
		o.lines[key.sku] = units
		b.storedLines[key] = units
		return nil
	})
	return b, err
}

func (b *orderBatch) findOrAdd(id string) *order {
	if b.orders[id] == nil {
		b.orders[id] = &order{lines: make(map[string]lineUnits)}
	}
	return b.orders[id]
}

// apply changes the order that an event concerns, and adds the movements that the change causes.
func (b *orderBatch) apply(e *api.Event) {
	switch r := e.Data.Reservation; {
	case e.Type == eventOrderReread:
		b.applyReread(r)
	case e.Type == eventOrderPurged:
		b.applyPurge(r)
	case e.Type == api.EventReturnedLate:
		b.applyLateReturn(e)
	case e.Type == api.EventExchanged:
		b.applyExchange(e)
	case e.Data.FromReceipt:
		b.applyReceipt(e)
	case r != nil:
		b.replaceOrder(e, r.Status == api.StatusConfirmed, combineLines(r.Lines, r.Shipped, r.Returned))
	}
	if e.Data.Receipt != nil {
		b.applyReceiptTotals(e)
	}
}

// newlyReturnedUnits returns the units of a sold line that were returned between its stored state and an event. The
// result is negative if a restore has undone a return.
func newlyReturnedUnits(e *api.Event, before, after lineUnits) int64 {
	removed := max(0, before.quantity-after.quantity)
	switch {
	case e.Type == api.EventReturned && len(e.Data.Reservation.Returned) == 0: // The totals of an old order may be unknown.
		return removed
	case e.Data.FromReceipt && removed > 0: // The stored total can come from an event that followed a missed return.
		return min(after.returned, removed)
	}
	// A row from before the column "returned" existed has 0 there, so only a lower quantity proves a return.
	return min(after.returned-before.returned, removed)
}

// replaceOrder gives an order a new state. A line that is no longer listed keeps its row with the quantity 0, so that
// the exporter's role does not need the DELETE privilege.
func (b *orderBatch) replaceOrder(e *api.Event, isConfirmed bool, lines map[string]lineUnits) {
	id := reservationID(e)
	o := b.findOrAdd(id)
	for sku := range o.lines {
		if _, listed := lines[sku]; !listed {
			lines[sku] = lineUnits{}
		}
	}
	for sku, after := range lines {
		key := reservationLineKey{id, sku}
		before := o.lines[sku]
		after.unshipped = before.unshipped
		lines[sku] = after
		switch {
		case o.isConfirmed && isConfirmed:
			returned := newlyReturnedUnits(e, before, after)
			b.movements.add(e, "sold", key, e.Timestamp, after.quantity-before.quantity+returned)
			b.movements.add(e, "returned", key, e.Timestamp, returned)
		case isConfirmed:
			b.movements.add(e, "sold", key, e.Data.Reservation.EndedAt, after.quantity+after.returned)
			b.movements.add(e, "returned", key, e.Timestamp, after.returned-b.returnsWithoutSale[key])
			delete(b.returnsWithoutSale, key)
		case o.isConfirmed:
			b.movements.add(e, "sold", key, e.Timestamp, -before.quantity-before.returned)
			b.movements.add(e, "returned", key, e.Timestamp, -before.returned)
		}
	}
	if o.isConfirmed && !isConfirmed {
		b.reversedSales = append(b.reversedSales, id)
	}
	o.isConfirmed = isConfirmed
	o.lines = lines
}

// applyExchange replaces the lines of an order. It ignores an order that is not in the tables.
func (b *orderBatch) applyExchange(e *api.Event) {
	r := e.Data.Receipt
	o := b.orders[r.ID]
	if o == nil {
		return
	}
	lines := combineLines(r.Lines, r.Shipped, r.Returned)
	if len(r.Returned) == 0 { // The totals of an old order may be unknown.
		for sku, before := range o.lines {
			after := lines[sku]
			after.returned = before.returned + max(0, before.quantity-after.quantity)
			lines[sku] = after
		}
	}
	b.replaceOrder(e, o.isConfirmed, lines)
}

// applyLateReturn subtracts the units of a return after the retention period. The stored order already includes the
// return if it was read by ID after a restore.
func (b *orderBatch) applyLateReturn(e *api.Event) {
	r := e.Data.Reservation
	var totals map[string]lineUnits
	if receipt := e.Data.Receipt; receipt != nil {
		totals = combineLines(nil, nil, receipt.Returned)
	}
	var stored order // It stays empty if the tables lack the order.
	if o := b.orders[r.ID]; o != nil {
		stored = *o
	}
	for _, returned := range r.Lines {
		units := returned.Quantity
		if line, isStored := stored.lines[returned.SKU]; isStored {
			if total := totals[returned.SKU].returned; total > 0 {
				units = min(units, max(0, total-line.returned))
			}
			line.quantity -= units
			line.returned += units
			stored.lines[returned.SKU] = line
		}
		key := reservationLineKey{r.ID, returned.SKU}
		b.movements.add(e, "returned", key, e.Timestamp, units)
		if !stored.isConfirmed && b.returnsWithoutSale != nil {
			b.returnsWithoutSale[key] += units
		}
	}
}

// applyReceiptTotals copies the shipped and returned units from a receipt to the stored lines that it lists.
func (b *orderBatch) applyReceiptTotals(e *api.Event) {
	r := e.Data.Receipt
	o := b.orders[r.ID]
	// A receipt without totals may not know them. Only a canceled shipment brings the totals back to zero.
	if o == nil || len(r.Shipped)+len(r.Returned) == 0 && e.Type != api.EventShipmentCanceled {
		return
	}
	totals := combineLines(nil, r.Shipped, r.Returned)
	for _, listed := range r.Lines {
		if line, isStored := o.lines[listed.SKU]; isStored {
			line.shipped = totals[listed.SKU].shipped
			line.returned = max(line.returned, totals[listed.SKU].returned)
			o.lines[listed.SKU] = line
		}
	}
}

// applyUnshipped copies the unshipped units of an event to all lines of its order. It follows apply. An event without
// that figure makes it unknown, because the stored one may be out of date.
func (b *orderBatch) applyUnshipped(e *api.Event) {
	o := b.orders[reservationID(e)]
	if o == nil || e.Type == eventOrderPurged {
		return
	}
	var unshipped []api.Line
	if e.Data.Receipt != nil {
		unshipped = e.Data.Receipt.Unshipped
	} else {
		unshipped = e.Data.Reservation.Unshipped
	}
	bySKU := combineLines(unshipped, nil, nil)
	for sku, line := range o.lines {
		line.unshipped = pgtype.Int8{Int64: bySKU[sku].quantity, Valid: unshipped != nil}
		o.lines[sku] = line
	}
}

// combineLines indexes the three lists of a reservation by SKU.
func combineLines(lines, shipped, returned []api.Line) map[string]lineUnits {
	all := make(map[string]lineUnits, len(lines))
	for _, l := range lines {
		all[l.SKU] = lineUnits{quantity: l.Quantity}
	}
	for _, l := range shipped {
		all[l.SKU] = lineUnits{quantity: all[l.SKU].quantity, shipped: l.Quantity}
	}
	for _, l := range returned {
		units := all[l.SKU]
		units.returned = l.Quantity
		all[l.SKU] = units
	}
	return all
}

// queueLines adds a statement to the batch that writes the changed lines. It leaves the other rows alone, because each
// event of a large cart repeats all of its lines.
func (p *Postgres) queueLines(batch *pgx.Batch, b *orderBatch) {
	var ids, skus []string
	var quantities, shipped, returned []int64
	var unshipped []pgtype.Int8
	for id, o := range b.orders {
		for sku, units := range o.lines {
			if stored, isStored := b.storedLines[reservationLineKey{id, sku}]; isStored && stored == units {
				continue
			}
			ids = append(ids, id)
			skus = append(skus, sku)
			quantities = append(quantities, units.quantity)
			shipped = append(shipped, units.shipped)
			returned = append(returned, units.returned)
			unshipped = append(unshipped, units.unshipped)
		}
	}
	switch {
	case len(ids) == 0:
	case p.optional.unshipped:
		batch.Queue(keepUnshippedSQL)
		batch.Queue(upsertLinesWithUnshippedSQL, ids, skus, quantities, shipped, returned, unshipped)
	case p.optional.lineTotals:
		batch.Queue(upsertLinesWithTotalsSQL, ids, skus, quantities, shipped, returned)
	default:
		batch.Queue(upsertLinesSQL, ids, skus, quantities)
	}
}
