package exporter

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/jackc/pgx/v5"
)

// createRequiredTablesSQL creates the required tables in the first schema of the search_path. Reservations stay in
// these tables after the cluster has purged them.
const createRequiredTablesSQL = `
CREATE TABLE IF NOT EXISTS stockade_reservations (
  id text PRIMARY KEY, status text NOT NULL, buyer_id text NOT NULL, reference text NOT NULL,
  created_at timestamptz NOT NULL, expires_at timestamptz NOT NULL, ended_at timestamptz);
CREATE TABLE IF NOT EXISTS stockade_lines (
  reservation text, sku text, quantity bigint NOT NULL, PRIMARY KEY (reservation, sku));
CREATE TABLE IF NOT EXISTS stockade_skus (
  sku text PRIMARY KEY, on_hand bigint NOT NULL, safety_stock bigint NOT NULL, paused boolean NOT NULL,
  version bigint NOT NULL, policy jsonb NOT NULL, created_at timestamptz NOT NULL, updated_at timestamptz NOT NULL);
CREATE TABLE IF NOT EXISTS stockade_position (one boolean PRIMARY KEY DEFAULT true CHECK (one), cursor text NOT NULL);`

// hasTablesSQL returns whether all listed tables exist.
const hasTablesSQL = `
SELECT count(*) = cardinality($1::text[]) FROM pg_tables WHERE schemaname = current_schema() AND tablename = ANY($1::text[])`

// optionalSchema records which tables and columns the role may use, beyond those of createRequiredTablesSQL. An existing
// schema can lack them. The exporter fills the rest of the tables if it can neither create nor use one of these.
type optionalSchema struct {
	lineTotals     bool // The columns shipped and returned of stockade_lines.
	unshipped      bool // Those columns, and the column unshipped.
	restoreColumns bool // The columns updated_at and lost_at of stockade_reservations.
	deletedAt      bool // The column deleted_at of stockade_skus.
	movements      bool
	preorders      bool
}

// optionalPart describes a field of optionalSchema.
type optionalPart struct {
	table    string
	columns  []string // Empty if the whole table is optional.
	create   string
	isUsable *bool
}

const (
	// ownTableSQL finds the table $1 in the exporter's own schema. A later schema of the search_path can have the table of
	// another cluster. The search_path itself stays unchanged, because the triggers of users may need it.
	ownTableSQL = `to_regclass(quote_ident(current_schema()) || '.' || $1::text)`
	// canInsertSQL returns whether a table exists and the role may insert into it.
	canInsertSQL = `SELECT coalesce(has_table_privilege(` + ownTableSQL + `, 'INSERT'), false)`
	// canUseColumnsSQL returns whether a table has all listed columns, and the role may read and write them.
	canUseColumnsSQL = `
SELECT count(*) = cardinality($2::text[]) FROM pg_attribute
WHERE attrelid = ` + ownTableSQL + ` AND attname = ANY($2::text[]) AND has_column_privilege(attrelid, attnum, 'SELECT')
  AND has_column_privilege(attrelid, attnum, 'INSERT') AND has_column_privilege(attrelid, attnum, 'UPDATE')`
	// ownsTableSQL returns whether a table exists and the role may alter it.
	ownsTableSQL = `SELECT EXISTS (SELECT FROM pg_class WHERE oid = ` + ownTableSQL + ` AND pg_has_role(relowner, 'USAGE'))`

	addLineTotalsSQL = `
ALTER TABLE stockade_lines ADD COLUMN IF NOT EXISTS shipped bigint NOT NULL DEFAULT 0, ADD COLUMN IF NOT EXISTS returned bigint NOT NULL DEFAULT 0`
	// addUnshippedSQL sets no default, because a zero would hide the existing orders from packing lists.
	addUnshippedSQL = `ALTER TABLE stockade_lines ADD COLUMN IF NOT EXISTS unshipped bigint`
	// keepUnshippedSQL disables the trigger stockade_clear_unshipped for the current transaction. Tables that were created
	// or extended up to release 53c7f3d8 can have that trigger, which otherwise sets unshipped to null in each update.
	// Only their owner can drop it.
	keepUnshippedSQL = `SET LOCAL stockade.keep_unshipped = 'on'`

	addRestoreColumnsSQL = `
ALTER TABLE stockade_reservations ADD COLUMN IF NOT EXISTS updated_at timestamptz, ADD COLUMN IF NOT EXISTS lost_at timestamptz`
	addDeletedAtSQL = `ALTER TABLE stockade_skus ADD COLUMN IF NOT EXISTS deleted_at timestamptz`
)

// hasTables reports whether all named tables exist.
func hasTables(ctx context.Context, conn *pgx.Conn, names ...string) (exist bool, err error) {
	err = conn.QueryRow(ctx, hasTablesSQL, names).Scan(&exist)
	return exist, err
}

// ensureSchema creates the missing tables and columns. It checks first, so that a role without the CREATE privilege can
// use existing tables. Columns that have to wait for a lock are recorded in p.delays.
//
// Each change to an existing schema has its own transaction. A transaction that locks two tables could deadlock a query
// that joins them.
func (p *Postgres) ensureSchema(ctx context.Context) error {
	if p.delays == nil {
		p.delays = make(map[string]*schemaDelay)
	}
	for isComplete := false; !isComplete; {
		err := p.transact(ctx, "", func(tx pgx.Tx) (err error) {
			isComplete, err = p.extendSchema(ctx, tx)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// extendSchema creates a whole new schema, or adds one missing part to an existing schema, as far as the role may. It
// reports whether it has checked all parts, in which case p.optional describes them.
func (p *Postgres) extendSchema(ctx context.Context, tx pgx.Tx) (isComplete bool, err error) {
	existed, err := hasTables(ctx, tx.Conn(), "stockade_reservations", "stockade_lines", "stockade_skus", "stockade_position")
	if err != nil {
		return false, fmt.Errorf("check for tables: %w", err)
	}
	if !existed {
		if err := checkEncoding(tx.Conn()); err != nil {
			return false, err
		}
		if _, err := tx.Exec(ctx, createRequiredTablesSQL); err != nil {
			return false, fmt.Errorf("create tables: %w", err)
		}
	}
	isDelayed := make(map[string]bool) // By table.
	for _, part := range p.optionalParts() {
		becameUsable, err := p.ensureOptionalPart(ctx, tx, part)
		switch {
		case errors.Is(err, errTableInUse):
			isDelayed[part.table] = true
		case err != nil:
			return false, fmt.Errorf("check or extend table %s: %w", part.table, err)
		case becameUsable && existed:
			return false, nil
		}
	}
	maps.DeleteFunc(p.delays, func(table string, _ *schemaDelay) bool { return !isDelayed[table] })
	return true, nil
}

// checkEncoding returns an error unless the database can store all text. SQL_ASCII stores the bytes of UTF-8 unchanged.
func checkEncoding(conn *pgx.Conn) error {
	encoding := conn.PgConn().ParameterStatus("server_encoding")
	if encoding == "UTF8" || encoding == "SQL_ASCII" {
		return nil
	}
	return fmt.Errorf("cannot create the tables, because the database's encoding %s cannot store every SKU and buyer ID: "+
		"run CREATE DATABASE NAME ENCODING 'UTF8' TEMPLATE template0, and name that database in --to", encoding)
}

func (p *Postgres) optionalParts() []optionalPart {
	return []optionalPart{
		{"stockade_lines", []string{"shipped", "returned"}, addLineTotalsSQL, &p.optional.lineTotals},
		{"stockade_lines", []string{"shipped", "returned", "unshipped"}, addUnshippedSQL, &p.optional.unshipped},
		{"stockade_reservations", []string{"updated_at", "lost_at"}, addRestoreColumnsSQL, &p.optional.restoreColumns},
		{"stockade_skus", []string{"deleted_at"}, addDeletedAtSQL, &p.optional.deletedAt},
		{"stockade_movements", nil, createMovementTableSQL, &p.optional.movements},
		{"stockade_preorders", nil, createPreorderTableSQL, &p.optional.preorders},
	}
}

// ensureOptionalPart creates a table or columns if they are missing, and records whether the role may use them. It reports
// whether this call made them usable. A missing permission is not an error.
func (p *Postgres) ensureOptionalPart(ctx context.Context, tx pgx.Tx, part optionalPart) (becameUsable bool, err error) {
	if err := part.checkIsUsable(ctx, tx); err != nil || *part.isUsable {
		return false, err
	}
	var ownsTable bool
	if err := tx.QueryRow(ctx, ownsTableSQL, part.table).Scan(&ownsTable); err != nil {
		return false, err
	}
	switch {
	case len(part.columns) == 0: // No dump or vacuum can delay a new table.
		err = execInSavepoint(ctx, tx, limitLockWaitSQL+part.create)
	case ownsTable: // Another role would interrupt a vacuum in vain.
		err = p.addColumns(ctx, tx, part)
	}
	if hasErrorCode(err, codeInsufficientPrivilege) {
		return false, nil
	}
	if err == nil { // The table may have existed already, with another owner.
		err = part.checkIsUsable(ctx, tx)
	}
	return *part.isUsable, err
}

// checkIsUsable records whether the part exists and the role may use it.
func (part optionalPart) checkIsUsable(ctx context.Context, tx pgx.Tx) error {
	if len(part.columns) == 0 {
		return tx.QueryRow(ctx, canInsertSQL, part.table).Scan(part.isUsable)
	}
	return tx.QueryRow(ctx, canUseColumnsSQL, part.table, part.columns).Scan(part.isUsable)
}

// warnOfSkippedParts logs the optional parts for which the role lacks a permission.
func (p *Postgres) warnOfSkippedParts() {
	for _, part := range p.optionalParts() {
		if !*part.isUsable && p.delays[part.table] == nil {
			p.Log.Warn("skipping an optional table or columns, because the database role cannot create or use them; "+
				"run the command once with the role that owns the tables, and grant access", "table", part.table, "columns", part.columns)
		}
	}
}
