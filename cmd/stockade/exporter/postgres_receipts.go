package exporter

import (
	"context"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"stockade/router"
	"stockade/router/api"
)

// After each snapshot, the cluster sends the orders that are past the retention period. These come from receipts, which
// have no buyer ID, reference or expiry, and only a rounded time of sale. The sink inserts the missing orders, and
// corrects only the status and the lines of the others. It writes nothing for an order that is already correct.

// receiptProgressInterval is how often the exporter logs its progress through the receipts.
const receiptProgressInterval = 30 * time.Second

const (
	upsertReceiptsSQL = `
INSERT INTO stockade_reservations AS r (id, status, buyer_id, reference, created_at, expires_at, ended_at)
SELECT id, 'confirmed', '', '', created_at, sold_at, sold_at
FROM unnest($1::text[], $2::timestamptz[], $3::timestamptz[]) AS n (id, created_at, sold_at)
ON CONFLICT (id) DO UPDATE SET status = excluded.status, ended_at = excluded.ended_at WHERE r.status <> excluded.status`
	upsertReceiptsWithUpdateTimeSQL = `
INSERT INTO stockade_reservations AS r (id, status, buyer_id, reference, created_at, expires_at, ended_at, updated_at)
SELECT id, 'confirmed', '', '', created_at, sold_at, sold_at, updated_at
FROM unnest($1::text[], $2::timestamptz[], $3::timestamptz[], $4::timestamptz[]) AS n (id, created_at, sold_at, updated_at)
ON CONFLICT (id) DO UPDATE SET status = excluded.status, updated_at = excluded.updated_at, lost_at = NULL,
  ended_at = CASE WHEN r.status = excluded.status THEN r.ended_at ELSE excluded.ended_at END`
	selectReturnsWithoutSaleSQL = `
SELECT reservation, sku, sum(quantity)::bigint FROM stockade_movements
WHERE type = 'returned' AND NOT EXISTS (SELECT FROM stockade_reservations WHERE id = reservation AND status = 'confirmed')
GROUP BY reservation, sku HAVING sum(quantity) > 0`
)

// loadReturnsWithoutSale sets p.returnsWithoutSale before the first receipt. It reads all of them at once, because
// stockade_movements has no index for reservations.
func (p *Postgres) loadReturnsWithoutSale(ctx context.Context, events []api.Event) error {
	hasReceipts := slices.ContainsFunc(events, func(e api.Event) bool { return e.Data.FromReceipt })
	if !hasReceipts || !p.optional.movements || p.returnsWithoutSale != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, scanTimeoutFactor*p.Timeout)
	defer cancel()
	lines, err := queryAll(ctx, p, pgx.RowToStructByPos[lineQuantity], selectReturnsWithoutSaleSQL)
	if err != nil {
		return err
	}
	p.returnsWithoutSale = make(map[reservationLineKey]int64)
	for _, l := range lines {
		p.returnsWithoutSale[reservationLineKey{l.Reservation, l.SKU}] = l.Quantity
	}
	return nil
}

// applyReceipt gives an order the state of its receipt, and records whether that changes the order.
func (b *orderBatch) applyReceipt(e *api.Event) {
	r := e.Data.Reservation
	before := *b.findOrAdd(r.ID)
	lines := combineLines(r.Lines, r.Shipped, r.Returned)
	for sku, line := range lines {
		// The totals of an old order may be unknown. Only a higher quantity proves that a return was undone.
		if stored := before.lines[sku]; line.quantity <= stored.quantity {
			line.returned = max(line.returned, stored.returned)
			lines[sku] = line
		}
	}
	b.replaceOrder(e, true, lines)
	if !before.isConfirmed || !maps.Equal(before.lines, b.orders[r.ID].lines) {
		b.changedByReceipt[r.ID] = e
	}
}

// queueReceipts adds a statement to the batch that writes the reservations which their receipts have changed.
func (p *Postgres) queueReceipts(batch *pgx.Batch, b *orderBatch) {
	var ids []string
	var created, sold, updated []time.Time
	for id, e := range b.changedByReceipt {
		ids = append(ids, id)
		created = append(created, e.Data.Reservation.CreatedAt.Time())
		sold = append(sold, e.Data.Reservation.EndedAt.Time())
		updated = append(updated, e.Timestamp.Time())
	}
	switch {
	case len(ids) == 0:
	case p.optional.restoreColumns:
		batch.Queue(upsertReceiptsWithUpdateTimeSQL, ids, created, sold, updated)
	default:
		batch.Queue(upsertReceiptsSQL, ids, created, sold)
	}
}

// LogReceiptProgress wraps a stream that requests receipts. It logs their progress.
func LogReceiptProgress(stream EventStream, log *slog.Logger) EventStream {
	return func(ctx context.Context, after string) iter.Seq2[api.Event, error] {
		return func(yield func(api.Event, error) bool) {
			progress := receiptProgress{log: log}
			for e, err := range stream(ctx, after) {
				progress.observe(&e)
				if !yield(e, err) {
					return
				}
			}
		}
	}
}

// receiptProgress follows one stream through its receipts.
type receiptProgress struct {
	log      *slog.Logger
	orders   int // The receipts so far. It is 0 again after the last one.
	loggedAt time.Time
}

func (r *receiptProgress) observe(e *api.Event) {
	if e.Data.FromReceipt {
		if time.Since(r.loggedAt) >= receiptProgressInterval {
			r.log.Info("reading the orders that are past the retention period",
				"orders", r.orders, "created_at", e.Data.Reservation.CreatedAt.Time())
			r.loggedAt = time.Now()
		}
		r.orders++
	}
	if e.Type != "" || r.orders == 0 { // The receipts end with a checkpoint.
		return
	}
	if cursor := router.DecodeEventCursor(e.Cursor); cursor != nil && !cursor.AwaitsSnapshot() && !cursor.AwaitsReceipts() {
		r.log.Info("read all orders that are past the retention period", "orders", r.orders)
		r.orders = 0
	}
}
