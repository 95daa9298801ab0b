package sink

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"stockade/router/api"
)

// The table stockade_movements is an append-only record of changes in quantity, so later events never change the
// figures of an earlier day. Rows with a reservation are sales and returns. The other rows of a SKU add up to its
// stock on hand. This also holds if events were missed, because the next event makes up the difference.

// createMovementTablesSQL extends the schema of the first releases. If the role may not run it, the exporter fills
// only the original tables.
const createMovementTablesSQL = `
ALTER TABLE stockade_lines ADD COLUMN IF NOT EXISTS shipped bigint NOT NULL DEFAULT 0, ADD COLUMN IF NOT EXISTS returned bigint NOT NULL DEFAULT 0;
CREATE TABLE IF NOT EXISTS stockade_movements (
  event text, type text, sku text, at timestamptz NOT NULL, quantity bigint NOT NULL, reservation text, reference text,
  PRIMARY KEY (event, type, sku));
CREATE INDEX IF NOT EXISTS stockade_movements_at ON stockade_movements (at);`

// codeInsufficientPrivilege is PostgreSQL's error code for a missing permission.
const codeInsufficientPrivilege = "42501"

// canInsertSQL returns whether a table exists and the role may insert into it.
const canInsertSQL = `SELECT coalesce(has_table_privilege(to_regclass($1), 'INSERT'), false)`

const (
	upsertMovementsSQL = `
INSERT INTO stockade_movements (event, type, sku, at, quantity, reservation, reference)
SELECT * FROM unnest($1::text[], $2::text[], $3::text[], $4::timestamptz[], $5::bigint[], $6::text[], $7::text[])
ON CONFLICT (event, type, sku) DO UPDATE SET quantity = stockade_movements.quantity + excluded.quantity`
	updateShippedAndReturnedSQL = `
UPDATE stockade_lines l SET shipped = n.shipped, returned = n.returned
FROM unnest($1::text[], $2::text[], $3::bigint[], $4::bigint[]) AS n (reservation, sku, shipped, returned)
WHERE l.reservation = n.reservation AND l.sku = n.sku AND (l.shipped, l.returned) <> (n.shipped, n.returned)`
	selectSoldLinesSQL = `
SELECT l.reservation, l.sku, l.quantity FROM stockade_lines l JOIN stockade_reservations r ON r.id = l.reservation
WHERE r.status = 'confirmed' AND l.reservation = ANY($1)`
	selectOnHandSQL = `SELECT sku, on_hand FROM stockade_skus WHERE sku = ANY($1)`
)

// ensureOptionalTable creates a table if it is missing, and reports whether the role may insert into it. A missing
// permission is not an error.
func (p *Postgres) ensureOptionalTable(ctx context.Context, name, create string) (writable bool, err error) {
	if err := p.conn.QueryRow(ctx, canInsertSQL, name).Scan(&writable); err != nil || writable {
		return writable, err
	}
	_, err = p.conn.Exec(ctx, create)
	if pgErr, ok := errors.AsType[*pgconn.PgError](err); ok && pgErr.Code == codeInsufficientPrivilege {
		return false, nil
	}
	if err == nil { // The table may have existed already, with another owner.
		err = p.conn.QueryRow(ctx, canInsertSQL, name).Scan(&writable)
	}
	return writable, err
}

// reservationLineKey identifies a line of a reservation.
type reservationLineKey struct{ reservation, sku string }

// movementBuilder derives movements by comparing a batch of events with the quantities in the tables.
type movementBuilder struct {
	netSoldUnits       map[reservationLineKey]int64 // The sold units of each line, net of returns.
	onHand             map[string]int64
	shippedAndReturned map[reservationLineKey]shippedAndReturnedUnits // The lines whose totals may have changed.
	rows               []movement
}

// shippedAndReturnedUnits contains the units of a line that were shipped and returned so far.
type shippedAndReturnedUnits struct{ shipped, returned int64 }

// movement is a row of stockade_movements.
type movement struct {
	eventID, kind, sku string
	at                 time.Time
	quantity           int64
	reservationID      *string
	reference          *string
}

// newMovementBuilder loads the stored quantities of the reservations and SKUs that the events change. A new
// confirmation needs no stored data, so a flash sale causes no reads.
func newMovementBuilder(ctx context.Context, tx pgx.Tx, events []api.Event) (*movementBuilder, error) {
	b := &movementBuilder{
		netSoldUnits:       make(map[reservationLineKey]int64),
		onHand:             make(map[string]int64),
		shippedAndReturned: make(map[reservationLineKey]shippedAndReturnedUnits),
	}
	var ids, skus []string
	for i := range events {
		switch e := &events[i]; {
		case e.Data.SKU != nil:
			skus = append(skus, e.Data.SKU.SKU)
		case e.Data.Receipt != nil && e.Type != api.EventReady:
			ids = append(ids, e.Data.Receipt.ID)
		case e.Data.Reservation != nil && e.Data.Reservation.Status == api.StatusConfirmed && e.Type != api.EventConfirmed:
			ids = append(ids, e.Data.Reservation.ID)
		}
	}
	if len(ids) > 0 {
		var key reservationLineKey
		var units int64
		rows, _ := tx.Query(ctx, selectSoldLinesSQL, ids) // ForEachRow returns the query's error.
		_, err := pgx.ForEachRow(rows, []any{&key.reservation, &key.sku, &units}, func() error {
			b.netSoldUnits[key] = units
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	if len(skus) > 0 {
		var sku string
		var units int64
		rows, _ := tx.Query(ctx, selectOnHandSQL, skus)
		_, err := pgx.ForEachRow(rows, []any{&sku, &units}, func() error {
			b.onHand[sku] = units
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return b, nil
}

// addEvent adds the movements that an event causes.
func (b *movementBuilder) addEvent(e *api.Event) {
	switch r := e.Data.Reservation; {
	case e.Data.SKU != nil:
		b.addStockChange(e)
	case e.Type == api.EventReturnedLate:
		for _, returned := range r.Lines {
			b.netSoldUnits[reservationLineKey{r.ID, returned.SKU}] -= returned.Quantity
			b.addMovement(e, "returned", reservationLineKey{r.ID, returned.SKU}, e.Timestamp, returned.Quantity)
		}
	case e.Type == api.EventExchanged:
		b.addExchange(e)
	case r != nil && r.Status == api.StatusConfirmed:
		returned := unitsBySKU(r.Returned)
		for _, line := range r.Lines {
			b.addSaleAndReturns(e, line, returned[line.SKU])
		}
		b.setShippedAndReturned(e.Type, r.ID, r.Lines, r.Shipped, r.Returned)
	}
	if r := e.Data.Receipt; r != nil {
		b.setShippedAndReturned(e.Type, r.ID, r.Lines, r.Shipped, r.Returned)
	}
}

// setShippedAndReturned records the shipped and returned units of each line of a reservation.
func (b *movementBuilder) setShippedAndReturned(kind api.EventType, id string, lines, shipped, returned []api.Line) {
	// Only a canceled shipment brings the totals back to zero. A snapshot may follow such an event that was missed.
	mayResetTotals := kind == api.EventShipmentCanceled || kind == api.EventReservation
	if len(shipped)+len(returned) == 0 && !mayResetTotals {
		return
	}
	shippedUnits := unitsBySKU(shipped)
	returnedUnits := unitsBySKU(returned)
	for _, line := range lines {
		totals := shippedAndReturnedUnits{shippedUnits[line.SKU], returnedUnits[line.SKU]}
		b.shippedAndReturned[reservationLineKey{id, line.SKU}] = totals
	}
}

// addSaleAndReturns adds the sale of a line of a confirmed reservation if the line is new, and any units that were
// returned since the previous event. totalReturned is the number of the line's units that were returned so far.
func (b *movementBuilder) addSaleAndReturns(e *api.Event, line api.Line, totalReturned int64) {
	r := e.Data.Reservation
	key := reservationLineKey{r.ID, line.SKU}
	before, known := b.netSoldUnits[key]
	if !known {
		before = line.Quantity + totalReturned
		b.addMovement(e, "sold", key, r.EndedAt, before)
	}
	b.addMovement(e, "returned", key, e.Timestamp, before-line.Quantity)
	b.netSoldUnits[key] = line.Quantity
}

// addExchange adds the units that an exchange sold and returned. It ignores an order that is not in the tables.
func (b *movementBuilder) addExchange(e *api.Event) {
	r := e.Data.Receipt
	isKnown := func(line api.Line) bool {
		_, known := b.netSoldUnits[reservationLineKey{r.ID, line.SKU}]
		return known
	}
	if !slices.ContainsFunc(r.Lines, isKnown) {
		return
	}
	for _, line := range r.Lines {
		key := reservationLineKey{r.ID, line.SKU}
		b.addMovement(e, "sold", key, e.Timestamp, max(0, line.Quantity-b.netSoldUnits[key]))
		b.addMovement(e, "returned", key, e.Timestamp, max(0, b.netSoldUnits[key]-line.Quantity))
		b.netSoldUnits[key] = line.Quantity
	}
}

// addStockChange adds the change of a SKU's stock on hand since its previous event.
func (b *movementBuilder) addStockChange(e *api.Event) {
	sku := e.Data.SKU
	change := sku.OnHand - b.onHand[sku.SKU]
	b.onHand[sku.SKU] = sku.OnHand
	b.addMovement(e, strings.TrimPrefix(string(e.Type), "sku."), reservationLineKey{sku: sku.SKU}, e.Timestamp, change)
}

// addMovement appends a movement, unless its quantity is zero.
func (b *movementBuilder) addMovement(e *api.Event, kind string, key reservationLineKey, at api.Time, quantity int64) {
	if quantity == 0 {
		return
	}
	m := movement{eventID: e.ID, kind: kind, sku: key.sku, at: at.Time(), quantity: quantity}
	if key.reservation != "" {
		m.reservationID = &key.reservation
	}
	if e.Data.Reference != "" {
		m.reference = &e.Data.Reference
	}
	b.rows = append(b.rows, m)
}

// unitsBySKU indexes the quantities of lines by SKU.
func unitsBySKU(lines []api.Line) map[string]int64 {
	units := make(map[string]int64, len(lines))
	for _, line := range lines {
		units[line.SKU] = line.Quantity
	}
	return units
}

// queueMovements adds statements to the batch that insert the events' movements and update the totals of their
// lines.
func (p *Postgres) queueMovements(ctx context.Context, tx pgx.Tx, batch *pgx.Batch, events []api.Event) error {
	builder, err := newMovementBuilder(ctx, tx, events)
	if err != nil {
		return err
	}
	for i := range events {
		builder.addEvent(&events[i])
	}
	if len(builder.shippedAndReturned) > 0 {
		var ids, skus []string
		var shipped, returned []int64
		for key, t := range builder.shippedAndReturned {
			ids = append(ids, key.reservation)
			skus = append(skus, key.sku)
			shipped = append(shipped, t.shipped)
			returned = append(returned, t.returned)
		}
		batch.Queue(updateShippedAndReturnedSQL, ids, skus, shipped, returned)
	}
	p.queueMovementRows(batch, builder.rows)
	return nil
}

// queueMovementRows adds one statement to the batch that inserts all rows.
func (p *Postgres) queueMovementRows(batch *pgx.Batch, rows []movement) {
	if len(rows) == 0 {
		return
	}
	var events, kinds, skus []string
	var at []time.Time
	var quantities []int64
	var reservations, references []*string
	for _, m := range rows {
		if m.reference != nil {
			text := p.replaceUnsupportedChars(*m.reference)
			m.reference = &text
		}
		events = append(events, m.eventID)
		kinds = append(kinds, m.kind)
		skus = append(skus, m.sku)
		at = append(at, m.at)
		quantities = append(quantities, m.quantity)
		reservations = append(reservations, m.reservationID)
		references = append(references, m.reference)
	}
	batch.Queue(upsertMovementsSQL, events, kinds, skus, at, quantities, reservations, references)
}
