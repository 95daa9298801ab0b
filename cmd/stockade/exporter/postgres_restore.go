package exporter

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"stockade/router/api"
)

// A restored cluster lacks the changes after its backup, but the tables have them. A snapshot cannot correct that,
// because it omits both lost and purged orders. The sink therefore reads each order that has changed since the backup.
//
// The corrections are committed in batches, before the first cursor of the new cluster. They are idempotent, so an
// exporter that is killed finds the old cursor and starts again. The new cluster's events follow. They can be older than
// the states that were read, which is harmless, because each event is compared with the stored order.

const (
	// correctionBatchOrders is the maximum number of orders that one transaction corrects.
	correctionBatchOrders = 500
	// scanTimeoutFactor extends Postgres.Timeout for the query that scans all reservations.
	scanTimeoutFactor = 10
)

const (
	// selectChangedOrdersSQL takes further conditions. Its second column is changedOrder.SoldSince.
	selectChangedOrdersSQL = `
SELECT id, CASE WHEN ended_at IS NULL THEN created_at WHEN status = 'confirmed' AND ended_at >= $1 THEN ended_at END
FROM stockade_reservations WHERE ended_at IS NULL OR ended_at >= $1`
	// orUpdatedSQL omits the rows that came from receipts. There can be millions, and the next receipts correct them.
	orUpdatedSQL       = ` OR updated_at >= $1 AND expires_at <> ended_at`
	unionMovedSQL      = ` UNION ALL SELECT DISTINCT reservation, NULL::timestamptz FROM stockade_movements WHERE at >= $1 AND reservation IS NOT NULL`
	unionReadySQL      = ` UNION ALL SELECT reservation, NULL::timestamptz FROM stockade_preorders WHERE ready_at >= $1`
	groupChangedSQL    = `SELECT id, max(sold_since) FROM (%s) AS changed (id, sold_since) GROUP BY id ORDER BY id`
	selectSoldUnitsSQL = `SELECT reservation, sku, quantity%s FROM stockade_lines WHERE reservation = ANY($1)`

	// correctStatusSQL keeps the other columns, because the cluster drops or rounds them after the retention period.
	correctStatusSQL = `
UPDATE stockade_reservations r SET status = n.status, ended_at = n.ended_at
FROM unnest($1::text[], $2::text[], $3::timestamptz[]) AS n (id, status, ended_at) WHERE r.id = n.id AND r.status <> n.status`
	markLostSQL    = `UPDATE stockade_reservations SET lost_at = $2, updated_at = $2 WHERE id = ANY($1)`
	markUpdatedSQL = `
UPDATE stockade_reservations r SET updated_at = n.at, lost_at = NULL
FROM unnest($1::text[], $2::timestamptz[]) AS n (id, at) WHERE r.id = n.id`
)

// changedOrder is a stored reservation that may differ from the cluster.
type changedOrder struct {
	ID string
	// SoldSince is the earliest time at which the order can have been sold. It is nil if the order cannot be lost,
	// because it was sold before the backup, or ended without a sale.
	SoldSince *time.Time
}

// correctAfterRestore sets the orders in the tables back to their state in the restored cluster. It returns an error if
// the cluster was not restored from a backup of the cluster that filled the tables.
func (p *Postgres) correctAfterRestore(ctx context.Context) error {
	// This check comes first. It passes only once a restore is complete, so the time below is final.
	if err := p.checkClusterIsRestored(ctx); err != nil {
		return err
	}
	restore, err := p.Cluster.RestoredBackup(ctx)
	if err != nil {
		return fmt.Errorf("read the time of the restored backup: %w", err)
	}
	if restore.AwaitsReentry { // The tables may be the only record of the missing orders.
		return waitErrorf(`the tables stay unchanged until the missing orders are re-entered: run "stockade reenter", ` +
			`or accept their loss with "stockade cluster resume-sales --allow missing-orders"`)
	}
	if restore.BackupAt == 0 {
		p.Log.Warn("cannot find orders that a restore has lost, because the new cluster reports no backup time; " +
			"compare the tables with your order system")
		return nil
	}
	changed, err := p.listChangedOrders(ctx, restore.BackupAt)
	if err != nil {
		return fmt.Errorf("list the orders that changed after the backup: %w", err)
	}
	p.Log.Info("the cluster was restored from a backup; correcting the tables", "backup_at", restore.BackupAt.Time(), "orders", len(changed))
	for orders := range slices.Chunk(changed, p.ordersPerCorrection()) {
		if err := p.correctOrders(ctx, orders, restore.ReturnWindow); err != nil {
			return fmt.Errorf("correct the tables after a restore: %w", err)
		}
	}
	p.Log.Info("corrected the tables after the restore")
	return nil
}

// checkClusterIsRestored returns an error unless the new cluster recognizes the stored reservations.
func (p *Postgres) checkClusterIsRestored(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	var id string
	err := p.transact(ctx, "", func(tx pgx.Tx) (err error) {
		id, err = readSampleID(ctx, tx.Conn())
		return err
	})
	if err != nil {
		return err
	}
	return p.checkTablesBelongToCluster(ctx, id)
}

// listChangedOrders returns the reservations that are open or have changed since a time. Movements and pre-orders
// reveal the changes to rows that have no updated_at.
func (p *Postgres) listChangedOrders(ctx context.Context, since api.Time) ([]changedOrder, error) {
	ctx, cancel := context.WithTimeout(ctx, scanTimeoutFactor*p.Timeout)
	defer cancel()
	sql := selectChangedOrdersSQL
	if p.optional.restoreColumns {
		sql += orUpdatedSQL
	}
	if p.optional.movements {
		sql += unionMovedSQL
	}
	if p.optional.preorders {
		sql += unionReadySQL
	}
	return queryAll(ctx, p, pgx.RowToStructByPos[changedOrder], fmt.Sprintf(groupChangedSQL, sql), since.Time())
}

// correctOrders reads orders from the cluster, and writes their states in one transaction.
func (p *Postgres) correctOrders(ctx context.Context, orders []changedOrder, returnWindow time.Duration) error {
	found, missing, err := p.readOrders(ctx, orders)
	if err != nil {
		return err
	}
	lostIDs := p.selectLostOrders(missing, returnWindow)
	now := api.TimeOf(time.Now())
	lost, err := p.loadAsCanceled(ctx, lostIDs, now)
	if err != nil {
		return err
	}
	var events []api.Event
	var ids, statuses []string
	var ended []*time.Time
	for _, r := range slices.Concat(found, lost) {
		events = append(events, api.Event{
			ID: fmt.Sprintf("restore-%d-%s", int64(now), r.ID), Type: api.EventReservation, Timestamp: now,
			Data: api.EventData{Reservation: r},
		})
		ids = append(ids, r.ID)
		statuses = append(statuses, string(r.Status))
		ended = append(ended, optionalTime(r.EndedAt))
	}
	batch := new(pgx.Batch)
	batch.Queue(correctStatusSQL, ids, statuses, ended)
	p.queueUpdateTimes(batch, lastEventTimes(events[:len(found)]))
	if p.optional.restoreColumns {
		batch.Queue(markLostSQL, lostIDs, now.Time())
	}
	return p.commit(ctx, batch, events, "")
}

// readOrders returns the orders that the cluster has, and those that it lacks.
func (p *Postgres) readOrders(ctx context.Context, orders []changedOrder) (found []*api.Reservation, missing []changedOrder, err error) {
	ids := make([]string, len(orders))
	for i := range orders {
		ids[i] = orders[i].ID
	}
	states, err := p.Cluster.Reservations(ctx, ids)
	for i, state := range states {
		switch r := state.Reservation; {
		case state.IsMissing:
			missing = append(missing, orders[i])
		case r != nil && len(r.Lines) > 0: // A sale from before an upgrade can have lost its lines.
			if p.charset != nil {
				p.escapeSKUs(&api.EventData{Reservation: r})
			}
			found = append(found, r)
		}
	}
	return found, missing, err
}

// selectLostOrders returns the IDs of the missing orders that the cluster cannot have purged after a sale.
func (p *Postgres) selectLostOrders(missing []changedOrder, returnWindow time.Duration) (lostIDs []string) {
	var uncertainIDs []string
	for _, o := range missing {
		switch {
		case o.SoldSince == nil:
		case time.Since(*o.SoldSince) < returnWindow:
			lostIDs = append(lostIDs, o.ID)
		default:
			uncertainIDs = append(uncertainIDs, o.ID)
		}
	}
	if len(uncertainIDs) > 0 {
		p.Log.Warn("cannot determine whether orders were lost or purged, because they are older than the return window; "+
			"compare them with your order system", "reservations", uncertainIDs)
	}
	return lostIDs
}

// loadAsCanceled returns stored orders as if they had been canceled at a given time, with all units that they sold.
func (p *Postgres) loadAsCanceled(ctx context.Context, ids []string, at api.Time) ([]*api.Reservation, error) {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	var all []*api.Reservation
	byID := make(map[string]*api.Reservation)
	for _, id := range ids {
		byID[id] = &api.Reservation{ID: id, Status: api.StatusCanceled, EndedAt: at}
		all = append(all, byID[id])
	}
	plusReturned := ""
	if p.optional.lineTotals {
		plusReturned = " + returned"
	}
	lines, err := queryAll(ctx, p, pgx.RowToStructByPos[lineQuantity], fmt.Sprintf(selectSoldUnitsSQL, plusReturned), ids)
	for _, l := range lines {
		r := byID[l.Reservation]
		r.Lines = append(r.Lines, api.Line{SKU: l.SKU, Quantity: l.Quantity})
	}
	return all, err
}

// queueUpdateTimes adds a statement to the batch that sets updated_at and clears lost_at.
func (p *Postgres) queueUpdateTimes(batch *pgx.Batch, updatedAt map[string]api.Time) {
	if p.optional.restoreColumns {
		queueTimes(batch, markUpdatedSQL, updatedAt)
	}
}

// lastEventTimes returns the timestamp of each reservation's last event, except for those that queueReceipts writes.
func lastEventTimes(events []api.Event) map[string]api.Time {
	times := make(map[string]api.Time)
	for i := range events {
		if id := reservationID(&events[i]); id != "" && !events[i].Data.FromReceipt {
			times[id] = events[i].Timestamp
		}
	}
	return times
}
