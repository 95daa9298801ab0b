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

// The table of movements has a row for each unit that was sold, returned, or came in or went: what happens today
// changes nothing of yesterday. Rows of reservations are sales and returns. Those of SKUs add up to what is on
// hand, also when events were missed: then the next one makes up the difference.

// createMovementTablesSQL are newer than the others. A role that may not make them fills those alone, as earlier versions did.
const createMovementTablesSQL = `
ALTER TABLE stockade_lines ADD COLUMN IF NOT EXISTS shipped bigint NOT NULL DEFAULT 0, ADD COLUMN IF NOT EXISTS returned bigint NOT NULL DEFAULT 0;
CREATE TABLE IF NOT EXISTS stockade_movements (
  event text, type text, sku text, at timestamptz NOT NULL, quantity bigint NOT NULL, reservation text, reference text,
  PRIMARY KEY (event, type, sku));
CREATE INDEX IF NOT EXISTS stockade_movements_at ON stockade_movements (at);`

// codeInsufficientPrivilege is the code of PostgreSQL for what a role may not do.
const codeInsufficientPrivilege = "42501"

// canInsertSQL reports whether a table can be written to.
const canInsertSQL = `SELECT coalesce(has_table_privilege(to_regclass($1), 'INSERT'), false)`

const (
	upsertMovementsSQL = `
INSERT INTO stockade_movements (event, type, sku, at, quantity, reservation, reference)
SELECT * FROM unnest($1::text[], $2::text[], $3::text[], $4::timestamptz[], $5::bigint[], $6::text[], $7::text[])
ON CONFLICT (event, type, sku) DO UPDATE SET quantity = stockade_movements.quantity + excluded.quantity`
	updateLineTotalsSQL = `
UPDATE stockade_lines l SET shipped = n.shipped, returned = n.returned
FROM unnest($1::text[], $2::text[], $3::bigint[], $4::bigint[]) AS n (reservation, sku, shipped, returned)
WHERE l.reservation = n.reservation AND l.sku = n.sku`
	selectSoldLinesSQL = `
SELECT l.reservation, l.sku, l.quantity FROM stockade_lines l JOIN stockade_reservations r ON r.id = l.reservation
WHERE r.status = 'confirmed' AND l.reservation = ANY($1)`
	selectOnHandSQL = `SELECT sku, on_hand FROM stockade_skus WHERE sku = ANY($1)`
)

// ensureOptionalTable makes a table that earlier versions did not have, if there is none. It reports whether that can be written to.
func (p *Postgres) ensureOptionalTable(ctx context.Context, name, create string) (writable bool, err error) {
	if err := p.conn.QueryRow(ctx, canInsertSQL, name).Scan(&writable); err != nil || writable {
		return writable, err
	}
	_, err = p.conn.Exec(ctx, create)
	if pgErr, ok := errors.AsType[*pgconn.PgError](err); ok && pgErr.Code == codeInsufficientPrivilege {
		return false, nil
	}
	if err == nil { // it may have been there, and be another role's
		err = p.conn.QueryRow(ctx, canInsertSQL, name).Scan(&writable)
	}
	return writable, err
}

// lineKey names a SKU of a reservation.
type lineKey struct{ reservation, sku string }

// movementBuilder makes movements of events, by what the tables have.
type movementBuilder struct {
	sold   map[lineKey]int64 // units that were not returned
	onHand map[string]int64
	totals map[lineKey]lineTotals // of the lines of which something was shipped or returned
	rows   []movement
}

// lineTotals is what was shipped and returned of a line so far.
type lineTotals struct{ shipped, returned int64 }

type movement struct {
	event, kind, sku string
	at               time.Time
	quantity         int64
	reservation      *string
	reference        *string
}

// newMovementBuilder reads what the tables have of what the events are about. A sale that is just made needs no look, so
// that nothing is read while many buy.
func newMovementBuilder(ctx context.Context, tx pgx.Tx, events []api.Event) (*movementBuilder, error) {
	b := &movementBuilder{sold: make(map[lineKey]int64), onHand: make(map[string]int64), totals: make(map[lineKey]lineTotals)}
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
		var key lineKey
		var units int64
		rows, _ := tx.Query(ctx, selectSoldLinesSQL, ids) // its error comes with the rows
		if _, err := pgx.ForEachRow(rows, []any{&key.reservation, &key.sku, &units}, func() error { b.sold[key] = units; return nil }); err != nil {
			return nil, err
		}
	}
	if len(skus) > 0 {
		var sku string
		var units int64
		rows, _ := tx.Query(ctx, selectOnHandSQL, skus)
		if _, err := pgx.ForEachRow(rows, []any{&sku, &units}, func() error { b.onHand[sku] = units; return nil }); err != nil {
			return nil, err
		}
	}
	return b, nil
}

// addEvent adds the movements of an event.
func (b *movementBuilder) addEvent(e *api.Event) {
	switch r := e.Data.Reservation; {
	case e.Data.SKU != nil:
		b.addStockChange(e)
	case e.Type == api.EventReturnedLate:
		for _, returned := range r.Lines {
			b.sold[lineKey{r.ID, returned.SKU}] -= returned.Quantity
			b.addMovement(e, "returned", lineKey{r.ID, returned.SKU}, e.Timestamp, returned.Quantity)
		}
	case e.Type == api.EventExchanged:
		b.addExchange(e)
	case r != nil && r.Status == api.StatusConfirmed:
		for _, line := range r.Lines {
			b.addSale(e, line)
		}
		b.setLineTotals(r.ID, r.Lines, r.Shipped, r.Returned)
	}
	if r := e.Data.Receipt; r != nil {
		b.setLineTotals(r.ID, r.Lines, r.Shipped, r.Returned)
	}
}

// setLineTotals notes what was shipped and returned of a reservation so far.
func (b *movementBuilder) setLineTotals(id string, lines, shipped, returned []api.Line) {
	if len(shipped)+len(returned) == 0 {
		return
	}
	for _, line := range lines {
		b.totals[lineKey{id, line.SKU}] = lineTotals{unitsOf(shipped, line.SKU), unitsOf(returned, line.SKU)}
	}
}

// addSale adds what was sold and returned of a line.
func (b *movementBuilder) addSale(e *api.Event, line api.Line) {
	r := e.Data.Reservation
	key := lineKey{r.ID, line.SKU}
	before, known := b.sold[key]
	if !known {
		before = line.Quantity + unitsOf(r.Returned, line.SKU)
		b.addMovement(e, "sold", key, r.EndedAt, before)
	}
	b.addMovement(e, "returned", key, e.Timestamp, before-line.Quantity)
	b.sold[key] = line.Quantity
}

// addExchange adds what was sold and returned by an exchange, of a sale that the tables have.
func (b *movementBuilder) addExchange(e *api.Event) {
	r := e.Data.Receipt
	if !slices.ContainsFunc(r.Lines, func(line api.Line) bool { _, known := b.sold[lineKey{r.ID, line.SKU}]; return known }) {
		return
	}
	for _, line := range r.Lines {
		key := lineKey{r.ID, line.SKU}
		b.addMovement(e, "sold", key, e.Timestamp, max(0, line.Quantity-b.sold[key]))
		b.addMovement(e, "returned", key, e.Timestamp, max(0, b.sold[key]-line.Quantity))
		b.sold[key] = line.Quantity
	}
}

// addStockChange adds by how much a SKU's units on hand have changed.
func (b *movementBuilder) addStockChange(e *api.Event) {
	sku := e.Data.SKU
	change := sku.OnHand - b.onHand[sku.SKU]
	b.onHand[sku.SKU] = sku.OnHand
	b.addMovement(e, strings.TrimPrefix(string(e.Type), "sku."), lineKey{sku: sku.SKU}, e.Timestamp, change)
}

// addMovement adds a movement, unless nothing moved.
func (b *movementBuilder) addMovement(e *api.Event, kind string, key lineKey, at api.Time, quantity int64) {
	if quantity == 0 {
		return
	}
	m := movement{event: e.ID, kind: kind, sku: key.sku, at: at.Time(), quantity: quantity}
	if key.reservation != "" {
		m.reservation = &key.reservation
	}
	if e.Data.Reference != "" {
		m.reference = &e.Data.Reference
	}
	b.rows = append(b.rows, m)
}

func unitsOf(lines []api.Line, sku string) int64 {
	if i := slices.IndexFunc(lines, func(l api.Line) bool { return l.SKU == sku }); i >= 0 {
		return lines[i].Quantity
	}
	return 0
}

// queueMovements adds the movements of events, and what was shipped and returned in all.
func (p *Postgres) queueMovements(ctx context.Context, tx pgx.Tx, batch *pgx.Batch, events []api.Event) error {
	builder, err := newMovementBuilder(ctx, tx, events)
	if err != nil {
		return err
	}
	for i := range events {
		builder.addEvent(&events[i])
	}
	if len(builder.totals) > 0 {
		var ids, skus []string
		var shipped, returned []int64
		for key, t := range builder.totals {
			ids, skus = append(ids, key.reservation), append(skus, key.sku)
			shipped, returned = append(shipped, t.shipped), append(returned, t.returned)
		}
		batch.Queue(updateLineTotalsSQL, ids, skus, shipped, returned)
	}
	p.queueMovementRows(batch, builder.rows)
	return nil
}

// queueMovementRows adds movements as columns: one statement for all.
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
		events, kinds, skus = append(events, m.event), append(kinds, m.kind), append(skus, m.sku)
		at, quantities = append(at, m.at), append(quantities, m.quantity)
		reservations, references = append(reservations, m.reservation), append(references, m.reference)
	}
	batch.Queue(upsertMovementsSQL, events, kinds, skus, at, quantities, reservations, references)
}
