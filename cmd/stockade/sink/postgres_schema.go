package sink

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"
)

// optionalSchema records which tables and columns the role may use, beyond those of the first release. The exporter
// fills the rest of the tables if it can neither create nor use one of these.
type optionalSchema struct {
	lineTotals     bool // The columns shipped and returned of stockade_lines.
	restoreColumns bool // The columns updated_at and lost_at of stockade_reservations.
	deletedAt      bool // The column deleted_at of stockade_skus.
	movements      bool
	preorders      bool
}

// codeInsufficientPrivilege is PostgreSQL's error code for a missing permission.
const codeInsufficientPrivilege = "42501"

const (
	// canInsertSQL returns whether a table exists and the role may insert into it.
	canInsertSQL = `SELECT coalesce(has_table_privilege(to_regclass($1), 'INSERT'), false)`
	// canUseColumnsSQL returns whether a table has all listed columns, and the role may read and write them.
	canUseColumnsSQL = `
SELECT count(*) = cardinality($2::text[]) FROM pg_attribute
WHERE attrelid = to_regclass($1) AND attname = ANY($2::text[]) AND has_column_privilege(attrelid, attnum, 'SELECT')
  AND has_column_privilege(attrelid, attnum, 'INSERT') AND has_column_privilege(attrelid, attnum, 'UPDATE')`

	// limitLockWaitSQL precedes a change of the schema. While that change waits for a long query, all other queries of
	// the table wait too.
	limitLockWaitSQL = `SET LOCAL lock_timeout = '1s';`

	addLineTotalsSQL = `
ALTER TABLE stockade_lines ADD COLUMN IF NOT EXISTS shipped bigint NOT NULL DEFAULT 0, ADD COLUMN IF NOT EXISTS returned bigint NOT NULL DEFAULT 0`
	addRestoreColumnsSQL = `
ALTER TABLE stockade_reservations ADD COLUMN IF NOT EXISTS updated_at timestamptz, ADD COLUMN IF NOT EXISTS lost_at timestamptz`
	addDeletedAtSQL = `ALTER TABLE stockade_skus ADD COLUMN IF NOT EXISTS deleted_at timestamptz`
)

// ensureOptionalSchema creates the optional tables and columns as far as the role may, and sets p.optional.
func (p *Postgres) ensureOptionalSchema(ctx context.Context) error {
	for _, part := range []struct {
		table    string
		columns  []string // Empty if the whole table is optional.
		create   string
		isUsable *bool
	}{
		{"stockade_lines", []string{"shipped", "returned"}, addLineTotalsSQL, &p.optional.lineTotals},
		{"stockade_reservations", []string{"updated_at", "lost_at"}, addRestoreColumnsSQL, &p.optional.restoreColumns},
		{"stockade_skus", []string{"deleted_at"}, addDeletedAtSQL, &p.optional.deletedAt},
		{"stockade_movements", nil, createMovementTableSQL, &p.optional.movements},
		{"stockade_preorders", nil, createPreorderTableSQL, &p.optional.preorders},
	} {
		isUsable, err := p.ensureOptionalPart(ctx, part.table, part.columns, part.create)
		if err != nil {
			return fmt.Errorf("check or extend table %s: %w", part.table, err)
		}
		if !isUsable {
			p.Log.Warn("skipping an optional table or columns, because the database role cannot create or use them; "+
				"run the command once with the role that owns the tables, and grant access", "table", part.table, "columns", part.columns)
		}
		*part.isUsable = isUsable
	}
	return nil
}

// ensureOptionalPart creates a table or columns if they are missing, and reports whether the role may use them. A
// missing permission is not an error.
func (p *Postgres) ensureOptionalPart(ctx context.Context, table string, columns []string, create string) (isUsable bool, err error) {
	check := func() error {
		if len(columns) == 0 {
			return p.conn.QueryRow(ctx, canInsertSQL, table).Scan(&isUsable)
		}
		return p.conn.QueryRow(ctx, canUseColumnsSQL, table, columns).Scan(&isUsable)
	}
	if err := check(); err != nil || isUsable {
		return isUsable, err
	}
	_, err = p.conn.Exec(ctx, limitLockWaitSQL+create)
	if pgErr, ok := errors.AsType[*pgconn.PgError](err); ok && pgErr.Code == codeInsufficientPrivilege {
		return false, nil
	}
	if err == nil { // The table may have existed already, with another owner.
		err = check()
	}
	return isUsable, err
}
