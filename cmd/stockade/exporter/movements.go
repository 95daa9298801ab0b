package exporter

import (
	"context"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"stockade/router/api"
)

// The table stockade_movements is an append-only record of changes in quantity, so later events never change the
// figures of an earlier day. Rows with a reservation are sales and returns. The other rows of a SKU add up to its
// stock on hand. Each has the change that its event reports. The stock on hand can change by another amount, because it
// stops at zero and because events can be missed. A row of the kind "present" has that remainder.

const (
	createMovementTableSQL = `
CREATE TABLE IF NOT EXISTS stockade_movements (
  event text, type text, sku text, at timestamptz NOT NULL, quantity bigint NOT NULL, reservation text, reference text,
  PRIMARY KEY (event, type, sku));
CREATE INDEX IF NOT EXISTS stockade_movements_at ON stockade_movements (at);`
	upsertMovementsSQL = `
INSERT INTO stockade_movements (event, type, sku, at, quantity, reservation, reference)
SELECT * FROM unnest($1::text[], $2::text[], $3::text[], $4::timestamptz[], $5::bigint[], $6::text[], $7::text[])
ON CONFLICT (event, type, sku) DO UPDATE SET quantity = stockade_movements.quantity + excluded.quantity`
	selectOnHandSQL = `SELECT sku, on_hand FROM stockade_skus WHERE sku = ANY($1)`
)

// reservationLineKey identifies a line of a reservation.
type reservationLineKey struct{ reservation, sku string }

// movement is a row of stockade_movements.
type movement struct {
	eventID, kind, sku string
	at                 time.Time
	quantity           int64
	reservationID      *string
	reference          *string
}

// movementList collects the movements of a batch of events.
type movementList []movement

// add appends a movement, unless its quantity is zero.
func (l *movementList) add(e *api.Event, kind string, key reservationLineKey, at api.Time, quantity int64) {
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
	*l = append(*l, m)
}

// addStockChange appends the movements of a SKU event. onHandBefore is the SKU's stock on hand in the tables.
func (l *movementList) addStockChange(e *api.Event, onHandBefore int64) {
	sku := e.Data.SKU
	change := e.Data.Change
	if e.Type == api.EventSKUDeleted { // This event has no change.
		change = sku.OnHand - onHandBefore
	}
	l.add(e, strings.TrimPrefix(string(e.Type), "sku."), reservationLineKey{sku: sku.SKU}, e.Timestamp, change)
	// The remainder has no reference, so that the rows of a delivery add up to the delivered units.
	if remainder := sku.OnHand - onHandBefore - change; remainder != 0 {
		*l = append(*l, movement{eventID: e.ID, kind: "present", sku: sku.SKU, at: e.Timestamp.Time(), quantity: remainder})
	}
}

// loadStockMovements returns the movements of the SKU events, starting from the stock in the tables.
func loadStockMovements(ctx context.Context, tx pgx.Tx, events []api.Event) (movementList, error) {
	var skus []string
	for i := range events {
		if s := events[i].Data.SKU; s != nil {
			skus = append(skus, s.SKU)
		}
	}
	if len(skus) == 0 {
		return nil, nil
	}
	onHand := make(map[string]int64)
	var sku string
	var units int64
	rows, _ := tx.Query(ctx, selectOnHandSQL, skus) // ForEachRow returns the query's error.
	_, err := pgx.ForEachRow(rows, []any{&sku, &units}, func() error {
		onHand[sku] = units
		return nil
	})
	if err != nil {
		return nil, err
	}
	var movements movementList
	for i := range events {
		e := &events[i]
		if s := e.Data.SKU; s != nil {
			movements.addStockChange(e, onHand[s.SKU])
			onHand[s.SKU] = s.OnHand
		}
	}
	return movements, nil
}

// queueMovements adds one statement to the batch that inserts all rows.
func (p *Postgres) queueMovements(batch *pgx.Batch, rows []movement) {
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
