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

// movementTables are newer than the others. A role that may not make them fills those alone, as earlier versions did.
const movementTables = `
ALTER TABLE stockade_lines ADD COLUMN IF NOT EXISTS shipped bigint NOT NULL DEFAULT 0, ADD COLUMN IF NOT EXISTS returned bigint NOT NULL DEFAULT 0;
CREATE TABLE IF NOT EXISTS stockade_movements (
  event text, type text, sku text, at timestamptz NOT NULL, quantity bigint NOT NULL, reservation text, reference text,
  PRIMARY KEY (event, type, sku));
CREATE INDEX IF NOT EXISTS stockade_movements_at ON stockade_movements (at);`

// notAllowed is the code of PostgreSQL for what a role may not do.
const notAllowed = "42501"

// tableThere reports whether a table can be written to.
const tableThere = `SELECT coalesce(has_table_privilege(to_regclass($1), 'INSERT'), false)`

const (
	putMovements = `
INSERT INTO stockade_movements (event, type, sku, at, quantity, reservation, reference)
SELECT * FROM unnest($1::text[], $2::text[], $3::text[], $4::timestamptz[], $5::bigint[], $6::text[], $7::text[])
ON CONFLICT (event, type, sku) DO UPDATE SET quantity = stockade_movements.quantity + excluded.quantity`
	putTotals = `
UPDATE stockade_lines l SET shipped = n.shipped, returned = n.returned
FROM unnest($1::text[], $2::text[], $3::bigint[], $4::bigint[]) AS n (reservation, sku, shipped, returned)
WHERE l.reservation = n.reservation AND l.sku = n.sku`
	soldLines = `
SELECT l.reservation, l.sku, l.quantity FROM stockade_lines l JOIN stockade_reservations r ON r.id = l.reservation
WHERE r.status = 'confirmed' AND l.reservation = ANY($1)`
	onHand = `SELECT sku, on_hand FROM stockade_skus WHERE sku = ANY($1)`
)

// openNewer makes a table that earlier versions did not have, if there is none. It reports whether that can be written to.
func (p *Postgres) openNewer(ctx context.Context, name, create string) (there bool, err error) {
	if err := p.conn.QueryRow(ctx, tableThere, name).Scan(&there); err != nil || there {
		return there, err
	}
	_, err = p.conn.Exec(ctx, create)
	if refused, ok := errors.AsType[*pgconn.PgError](err); ok && refused.Code == notAllowed {
		return false, nil
	}
	if err == nil { // it may have been there, and be another role's
		err = p.conn.QueryRow(ctx, tableThere, name).Scan(&there)
	}
	return there, err
}

// line names a SKU of a reservation.
type line struct{ reservation, sku string }

// ledger makes movements of events, by what the tables have.
type ledger struct {
	sold   map[line]int64 // units that were not returned
	onHand map[string]int64
	totals map[line]total // of the lines of which something was shipped or returned
	rows   []movement
}

// total is what was shipped and returned of a line so far.
type total struct{ shipped, returned int64 }

type movement struct {
	event, kind, sku string
	at               time.Time
	quantity         int64
	reservation      *string
	reference        *string
}

// newLedger reads what the tables have of what the events are about. A sale that is just made needs no look, so
// that nothing is read while many buy.
func newLedger(ctx context.Context, tx pgx.Tx, events []api.Event) (*ledger, error) {
	l := &ledger{sold: make(map[line]int64), onHand: make(map[string]int64), totals: make(map[line]total)}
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
		var at line
		var units int64
		rows, _ := tx.Query(ctx, soldLines, ids) // its error comes with the rows
		if _, err := pgx.ForEachRow(rows, []any{&at.reservation, &at.sku, &units}, func() error { l.sold[at] = units; return nil }); err != nil {
			return nil, err
		}
	}
	if len(skus) > 0 {
		var sku string
		var units int64
		rows, _ := tx.Query(ctx, onHand, skus)
		if _, err := pgx.ForEachRow(rows, []any{&sku, &units}, func() error { l.onHand[sku] = units; return nil }); err != nil {
			return nil, err
		}
	}
	return l, nil
}

// add adds the movements of an event.
func (l *ledger) add(e *api.Event) {
	switch r := e.Data.Reservation; {
	case e.Data.SKU != nil:
		l.stock(e)
	case e.Type == api.EventReturnedLate:
		for _, back := range r.Lines {
			l.sold[line{r.ID, back.SKU}] -= back.Quantity
			l.row(e, "returned", line{r.ID, back.SKU}, e.Timestamp, back.Quantity)
		}
	case e.Type == api.EventExchanged:
		l.exchange(e)
	case r != nil && r.Status == api.StatusConfirmed:
		for _, now := range r.Lines {
			l.sale(e, now)
		}
		l.total(r.ID, r.Lines, r.Shipped, r.Returned)
	}
	if r := e.Data.Receipt; r != nil {
		l.total(r.ID, r.Lines, r.Shipped, r.Returned)
	}
}

// total notes what was shipped and returned of a reservation so far.
func (l *ledger) total(id string, lines, shipped, returned []api.Line) {
	if len(shipped)+len(returned) == 0 {
		return
	}
	for _, of := range lines {
		l.totals[line{id, of.SKU}] = total{unitsOf(shipped, of.SKU), unitsOf(returned, of.SKU)}
	}
}

// sale adds what was sold and returned of a line.
func (l *ledger) sale(e *api.Event, now api.Line) {
	r := e.Data.Reservation
	at := line{r.ID, now.SKU}
	was, known := l.sold[at]
	if !known {
		was = now.Quantity + unitsOf(r.Returned, now.SKU)
		l.row(e, "sold", at, r.EndedAt, was)
	}
	l.row(e, "returned", at, e.Timestamp, was-now.Quantity)
	l.sold[at] = now.Quantity
}

// exchange adds what was sold and returned by an exchange, of a sale that the tables have.
func (l *ledger) exchange(e *api.Event) {
	r := e.Data.Receipt
	if !slices.ContainsFunc(r.Lines, func(now api.Line) bool { _, known := l.sold[line{r.ID, now.SKU}]; return known }) {
		return
	}
	for _, now := range r.Lines {
		at := line{r.ID, now.SKU}
		l.row(e, "sold", at, e.Timestamp, max(0, now.Quantity-l.sold[at]))
		l.row(e, "returned", at, e.Timestamp, max(0, l.sold[at]-now.Quantity))
		l.sold[at] = now.Quantity
	}
}

// stock adds by how much a SKU's units on hand have changed.
func (l *ledger) stock(e *api.Event) {
	now := e.Data.SKU
	change := now.OnHand - l.onHand[now.SKU]
	l.onHand[now.SKU] = now.OnHand
	l.row(e, strings.TrimPrefix(string(e.Type), "sku."), line{sku: now.SKU}, e.Timestamp, change)
}

// row adds a movement, unless nothing moved.
func (l *ledger) row(e *api.Event, kind string, of line, at api.Time, quantity int64) {
	if quantity == 0 {
		return
	}
	m := movement{event: e.ID, kind: kind, sku: of.sku, at: at.Time(), quantity: quantity}
	if of.reservation != "" {
		m.reservation = &of.reservation
	}
	if e.Data.Reference != "" {
		m.reference = &e.Data.Reference
	}
	l.rows = append(l.rows, m)
}

func unitsOf(lines []api.Line, sku string) int64 {
	if i := slices.IndexFunc(lines, func(l api.Line) bool { return l.SKU == sku }); i >= 0 {
		return lines[i].Quantity
	}
	return 0
}

// queueMovements adds the movements of events, and what was shipped and returned in all.
func (p *Postgres) queueMovements(ctx context.Context, tx pgx.Tx, batch *pgx.Batch, events []api.Event) error {
	l, err := newLedger(ctx, tx, events)
	if err != nil {
		return err
	}
	for i := range events {
		l.add(&events[i])
	}
	if len(l.totals) > 0 {
		var ids, skus []string
		var shipped, returned []int64
		for at, t := range l.totals {
			ids, skus = append(ids, at.reservation), append(skus, at.sku)
			shipped, returned = append(shipped, t.shipped), append(returned, t.returned)
		}
		batch.Queue(putTotals, ids, skus, shipped, returned)
	}
	p.queueRows(batch, l.rows)
	return nil
}

// queueRows adds movements as columns: one statement for all.
func (p *Postgres) queueRows(batch *pgx.Batch, rows []movement) {
	if len(rows) == 0 {
		return
	}
	var events, kinds, skus []string
	var at []time.Time
	var quantities []int64
	var reservations, references []*string
	for _, m := range rows {
		if m.reference != nil {
			text := p.storable(*m.reference)
			m.reference = &text
		}
		events, kinds, skus = append(events, m.event), append(kinds, m.kind), append(skus, m.sku)
		at, quantities = append(at, m.at), append(quantities, m.quantity)
		reservations, references = append(reservations, m.reservation), append(references, m.reference)
	}
	batch.Queue(putMovements, events, kinds, skus, at, quantities, reservations, references)
}
