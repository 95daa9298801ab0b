package sink

import (
	"github.com/jackc/pgx/v5"

	"stockade/router/api"
)

const (
	// upsertLinesSQL leaves unchanged rows alone, because each event of a large cart repeats all of its lines.
	upsertLinesSQL = `
INSERT INTO stockade_lines (reservation, sku, quantity) SELECT * FROM unnest($1::text[], $2::text[], $3::bigint[])
ON CONFLICT (reservation, sku) DO UPDATE SET quantity = excluded.quantity
WHERE stockade_lines.quantity <> excluded.quantity`
	// upsertLinesOfStoredReservationsSQL is like upsertLinesSQL, but skips reservations that were purged before the
	// exporter's first run.
	upsertLinesOfStoredReservationsSQL = `
INSERT INTO stockade_lines (reservation, sku, quantity)
SELECT n.* FROM unnest($1::text[], $2::text[], $3::bigint[]) AS n (reservation, sku, quantity)
JOIN stockade_reservations r ON r.id = n.reservation
ON CONFLICT (reservation, sku) DO UPDATE SET quantity = excluded.quantity
WHERE stockade_lines.quantity <> excluded.quantity`
	// zeroUnlistedLinesSQL sets the quantity of unlisted lines to 0. It does not delete them, so that the exporter's
	// role does not need the DELETE privilege. It uses EXCEPT, because PostgreSQL may run NOT EXISTS by comparing
	// every stored line with every listed line.
	zeroUnlistedLinesSQL = `
UPDATE stockade_lines SET quantity = 0 WHERE (reservation, sku) IN (
  SELECT reservation, sku FROM stockade_lines WHERE reservation = ANY($1::text[]) AND quantity <> 0
  EXCEPT SELECT * FROM unnest($2::text[], $3::text[]))`
	subtractReturnsSQL = `
UPDATE stockade_lines l SET quantity = l.quantity - n.units FROM (
  SELECT reservation, sku, sum(quantity) AS units
  FROM unnest($1::text[], $2::text[], $3::bigint[]) AS returned (reservation, sku, quantity) GROUP BY reservation, sku) n
WHERE l.reservation = n.reservation AND l.sku = n.sku`
)

// reservationLineColumns contains the lines of some reservations as columns, so that one statement can write them.
type reservationLineColumns struct {
	ids []string // One element for each call of add.

	// These have one element for each line.
	reservations []string
	skus         []string
	quantities   []int64
}

func (c *reservationLineColumns) add(reservation string, lines []api.Line) {
	c.ids = append(c.ids, reservation)
	for _, l := range lines {
		c.reservations = append(c.reservations, reservation)
		c.skus = append(c.skus, l.SKU)
		c.quantities = append(c.quantities, l.Quantity)
	}
}

// queue adds a statement to the batch whose parameters are the reservations, SKUs and quantities of the lines.
func (c *reservationLineColumns) queue(batch *pgx.Batch, sql string) {
	if len(c.skus) > 0 {
		batch.Queue(sql, c.reservations, c.skus, c.quantities)
	}
}

// queueZeroingOfUnlistedLines adds a statement to the batch that sets all other lines of the reservations to 0.
func (c *reservationLineColumns) queueZeroingOfUnlistedLines(batch *pgx.Batch) {
	if len(c.ids) > 0 {
		batch.Queue(zeroUnlistedLinesSQL, c.ids, c.reservations, c.skus)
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
	all.queue(batch, upsertLinesSQL)
	changed.queueZeroingOfUnlistedLines(batch)
}

// queueExchangesAndLateReturns adds statements to the batch that apply exchanges and late returns to the lines of
// orders. The events of each order are at most one exchange, followed by any number of returns.
func queueExchangesAndLateReturns(batch *pgx.Batch, eventsByOrder map[string][]*api.Event) {
	var exchanged, returned reservationLineColumns
	for id, events := range eventsByOrder {
		for _, e := range events {
			if e.Type == api.EventExchanged {
				exchanged.add(id, e.Data.Receipt.Lines)
			} else {
				returned.add(id, e.Data.Reservation.Lines)
			}
		}
	}
	exchanged.queue(batch, upsertLinesOfStoredReservationsSQL)
	exchanged.queueZeroingOfUnlistedLines(batch)
	returned.queue(batch, subtractReturnsSQL)
}
