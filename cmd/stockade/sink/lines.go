package sink

import (
	"github.com/jackc/pgx/v5"

	"stockade/router/api"
)

const (
	upsertLinesSQL = `
INSERT INTO stockade_lines (reservation, sku, quantity) SELECT * FROM unnest($1::text[], $2::text[], $3::bigint[])
ON CONFLICT (reservation, sku) DO UPDATE SET quantity = excluded.quantity`
	// upsertLinesOfStoredReservationsSQL is like upsertLinesSQL, but skips reservations that were purged before the
	// exporter's first run.
	upsertLinesOfStoredReservationsSQL = `
INSERT INTO stockade_lines (reservation, sku, quantity)
SELECT n.* FROM unnest($1::text[], $2::text[], $3::bigint[]) AS n (reservation, sku, quantity)
JOIN stockade_reservations r ON r.id = n.reservation
ON CONFLICT (reservation, sku) DO UPDATE SET quantity = excluded.quantity`
	// zeroUnlistedLinesSQL sets the quantity of unlisted lines to 0. It does not delete them, so that the exporter's
	// role does not need the DELETE privilege.
	zeroUnlistedLinesSQL = `
UPDATE stockade_lines l SET quantity = 0 WHERE l.reservation = ANY($1::text[]) AND l.quantity <> 0 AND NOT EXISTS (
  SELECT FROM unnest($1::text[], $2::text[]) AS n (reservation, sku) WHERE n.reservation = l.reservation AND n.sku = l.sku)`
	subtractReturnSQL = `UPDATE stockade_lines SET quantity = quantity - $3 WHERE reservation = $1 AND sku = $2`
)

// reservationLineColumns contains all lines of some reservations as columns, so that one statement can write them.
type reservationLineColumns struct {
	reservations []string
	skus         []string
	quantities   []int64
}

func (c *reservationLineColumns) add(reservation string, lines []api.Line) {
	for _, l := range lines {
		c.reservations = append(c.reservations, reservation)
		c.skus = append(c.skus, l.SKU)
		c.quantities = append(c.quantities, l.Quantity)
	}
}

// queueReservationLines adds statements to the batch that write the lines of reservations. A changed reservation may
// omit a line that was removed, so its unlisted lines get the quantity 0.
func queueReservationLines(batch *pgx.Batch, reservations map[string]*api.Reservation) {
	var all, changed reservationLineColumns
	for id, r := range reservations {
		all.add(id, r.Lines)
		if r.Revision != 0 {
			changed.add(id, r.Lines)
		}
	}
	batch.Queue(upsertLinesSQL, all.reservations, all.skus, all.quantities)
	if len(changed.skus) > 0 {
		batch.Queue(zeroUnlistedLinesSQL, changed.reservations, changed.skus)
	}
}

// queueExchangeOrLateReturn adds statements to the batch that apply an exchange or a late return to the lines of an
// order.
func queueExchangeOrLateReturn(batch *pgx.Batch, id string, e *api.Event) {
	if e.Type == api.EventExchanged {
		var lines reservationLineColumns
		lines.add(id, e.Data.Receipt.Lines)
		batch.Queue(upsertLinesOfStoredReservationsSQL, lines.reservations, lines.skus, lines.quantities)
		batch.Queue(zeroUnlistedLinesSQL, lines.reservations, lines.skus)
		return
	}
	for _, l := range e.Data.Reservation.Lines {
		batch.Queue(subtractReturnSQL, id, l.SKU, l.Quantity)
	}
}
