package exporter

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// While new columns wait for a lock, the sink writes their values to a pending table, which it can create without that
// lock. Once the columns exist, it moves the values there before it writes another event, and drops the pending table.
// The values are in the database, so they survive a restart or a takeover.
//
// An exporter of an older release can take over meanwhile, and would leave outdated values in the pending tables. The value
// of a line or a SKU is therefore valid only if one transaction (xmin) wrote both that value and the row's current version.

// pendingBatchRows is the number of pending rows that one transaction moves.
const pendingBatchRows = 10_000

const (
	createPendingLinesSQL = `
CREATE TABLE IF NOT EXISTS stockade_pending_lines (
  reservation text, sku text, shipped bigint NOT NULL, returned bigint NOT NULL, unshipped bigint, PRIMARY KEY (reservation, sku))`
	upsertPendingLinesSQL = `
INSERT INTO stockade_pending_lines SELECT * FROM unnest($1::text[], $2::text[], $3::bigint[], $4::bigint[], $5::bigint[])
ON CONFLICT (reservation, sku) DO UPDATE SET shipped = excluded.shipped, returned = excluded.returned, unshipped = excluded.unshipped`
	selectPendingLinesSQL = `
SELECT r.id, r.status = 'confirmed', l.sku, l.quantity, p.shipped, p.returned, p.unshipped
FROM stockade_lines l JOIN stockade_pending_lines p USING (reservation, sku) JOIN stockade_reservations r ON r.id = l.reservation
WHERE l.reservation = ANY($1) AND l.xmin = p.xmin`
	fillLinesSQL = `
UPDATE stockade_lines l SET shipped = p.shipped, returned = p.returned, unshipped = p.unshipped
FROM pending p WHERE l.reservation = p.reservation AND l.sku = p.sku AND l.xmin = p.written_by`

	createPendingReservationsSQL = `
CREATE TABLE IF NOT EXISTS stockade_pending_reservations (id text PRIMARY KEY, updated_at timestamptz, lost_at timestamptz)`
	markPendingUpdatedSQL = `
INSERT INTO stockade_pending_reservations (id, updated_at) SELECT * FROM unnest($1::text[], $2::timestamptz[])
ON CONFLICT (id) DO UPDATE SET updated_at = excluded.updated_at, lost_at = NULL`
	markPendingLostSQL = `
INSERT INTO stockade_pending_reservations SELECT unnest($1::text[]), $2::timestamptz, $2::timestamptz
ON CONFLICT (id) DO UPDATE SET updated_at = excluded.updated_at, lost_at = excluded.lost_at`
	// fillReservationsSQL cannot compare transactions, because many events change no other column of a reservation.
	fillReservationsSQL = `
UPDATE stockade_reservations r SET updated_at = p.updated_at, lost_at = p.lost_at
FROM pending p WHERE r.id = p.id AND (r.updated_at IS NULL OR r.updated_at < p.updated_at)`

	createPendingSKUsSQL   = `CREATE TABLE IF NOT EXISTS stockade_pending_skus (sku text PRIMARY KEY, deleted_at timestamptz)`
	setPendingDeletedAtSQL = `
INSERT INTO stockade_pending_skus SELECT * FROM unnest($1::text[], $2::timestamptz[])
ON CONFLICT (sku) DO UPDATE SET deleted_at = excluded.deleted_at`
	fillSKUsSQL = `UPDATE stockade_skus s SET deleted_at = p.deleted_at FROM pending p WHERE s.sku = p.sku AND s.xmin = p.written_by`

	// movePendingRowsSQL takes a pending table and its fill statement. It returns the number of rows that it has removed.
	movePendingRowsSQL = `
WITH pending AS (DELETE FROM %[1]s WHERE ctid = ANY(ARRAY(SELECT ctid FROM %[1]s LIMIT $1)) RETURNING *, xmin AS written_by),
  filled AS (%[2]s)
SELECT count(*) FROM pending`
)

// pendingSchema records which pending tables exist and belong to the role.
type pendingSchema struct {
	lines, reservations, skus bool
}

// pendingTable describes the table that holds the values of another table's delayed columns.
type pendingTable struct {
	name, target string
	create, fill string
	canFill      bool // The target has all of its columns.
	isUsable     *bool
}

func (p *Postgres) pendingTables() []pendingTable {
	return []pendingTable{
		{
			name: "stockade_pending_lines", target: "stockade_lines",
			create: createPendingLinesSQL, fill: fillLinesSQL,
			canFill: p.optional.unshipped, isUsable: &p.pending.lines,
		},
		{
			name: "stockade_pending_reservations", target: "stockade_reservations",
			create: createPendingReservationsSQL, fill: fillReservationsSQL,
			canFill: p.optional.restoreColumns, isUsable: &p.pending.reservations,
		},
		{
			name: "stockade_pending_skus", target: "stockade_skus",
			create: createPendingSKUsSQL, fill: fillSKUsSQL,
			canFill: p.optional.deletedAt, isUsable: &p.pending.skus,
		},
	}
}

// ensurePendingTables creates a pending table for each delayed table, as far as the role may, and sets p.pending.
func (p *Postgres) ensurePendingTables(ctx context.Context, tx pgx.Tx) error {
	for _, table := range p.pendingTables() {
		if p.delays[table.target] != nil {
			if err := execInSavepoint(ctx, tx, table.create); err != nil && !hasErrorCode(err, codeInsufficientPrivilege) {
				return fmt.Errorf("create table %s: %w", table.name, err)
			}
		}
		if err := tx.QueryRow(ctx, ownsTableSQL, table.name).Scan(table.isUsable); err != nil {
			return fmt.Errorf("check table %s: %w", table.name, err)
		}
	}
	return nil
}

// fillDelayedColumns moves the pending values into the columns that now exist.
func (p *Postgres) fillDelayedColumns(ctx context.Context) error {
	for _, table := range p.pendingTables() {
		if !*table.isUsable || !table.canFill {
			continue
		}
		for isEmpty := false; !isEmpty; {
			var err error
			if isEmpty, err = p.movePendingRows(ctx, table); err != nil {
				return fmt.Errorf("fill the new columns of table %s: %w", table.target, err)
			}
		}
		*table.isUsable = false
		p.Log.Info("added and filled the delayed columns", "table", table.target)
	}
	return nil
}

// movePendingRows moves one batch of rows. If no rows were left, it drops the pending table and returns true.
func (p *Postgres) movePendingRows(ctx context.Context, table pendingTable) (isEmpty bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	err = p.transact(ctx, "", func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, keepUnshippedSQL); err != nil {
			return err
		}
		var moved int
		if err := tx.QueryRow(ctx, fmt.Sprintf(movePendingRowsSQL, table.name, table.fill), pendingBatchRows).Scan(&moved); err != nil {
			return err
		}
		isEmpty = moved == 0
		if !isEmpty {
			return nil
		}
		err := changeTable(ctx, tx, table.name, "DROP TABLE "+table.name)
		if errors.Is(err, errTableInUse) { // Another dump has begun. The empty table is dropped after the next Open.
			return nil
		}
		return err
	})
	return isEmpty, err
}
