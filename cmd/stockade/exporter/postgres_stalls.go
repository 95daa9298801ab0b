package exporter

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"
)

// An exporter that freezes during a transaction keeps the lock. PostgreSQL ends such a transaction if it is idle between
// statements. It has no timeout for a client that stops halfway through a batch or a result, so the standby ends those.

// maxTransactionStall is how long a transaction may wait for its exporter.
const maxTransactionStall = 10 * time.Second

const (
	// fromStalledSQL finds the transaction of this login role that holds a lock and is waiting for its client.
	fromStalledSQL = `
FROM pg_locks JOIN pg_stat_activity USING (pid)
WHERE locktype = 'advisory' AND granted AND objsubid = 2 AND (classid::int, objid::int) = ($1::int, $2::int)
  AND datname = current_database() AND usename = session_user AND xact_start IS NOT NULL AND wait_event_type = 'Client'`
	// statementIDSQL identifies the last statement of a connection.
	statementIDSQL      = `pid || '/' || extract(epoch FROM state_change)`
	selectStalledSQL    = `SELECT ` + statementIDSQL + fromStalledSQL
	terminateStalledSQL = `SELECT pg_terminate_backend(pid)` + fromStalledSQL + ` AND ` + statementIDSQL + ` = $3`
)

// stall is a statement of another exporter that has been waiting for that exporter at each check since a time.
type stall struct {
	statementID string
	since       time.Time
}

// endStalledTransaction checks the transaction that holds the lock, and ends it once it has stalled for
// maxTransactionStall. It changes the role for the rest of tx.
func (p *Postgres) endStalledTransaction(ctx context.Context, tx pgx.Tx) error {
	var classID, objectID int32 // The key depends on the current schema, which can depend on the role.
	if err := tx.QueryRow(ctx, `SELECT `+lockKeySQL).Scan(&classID, &objectID); err != nil {
		return err
	}
	// A connection belongs to its login role. A role from ALTER ROLE ... SET role may neither inspect nor close it.
	if _, err := tx.Exec(ctx, `SET LOCAL ROLE NONE`); err != nil {
		return err
	}
	var statementID string
	err := tx.QueryRow(ctx, selectStalledSQL, classID, objectID).Scan(&statementID)
	if err != nil && !errors.Is(err, pgx.ErrNoRows) {
		return err
	}
	if statementID != p.stall.statementID {
		p.stall = stall{statementID: statementID, since: time.Now()}
	}
	if statementID == "" || time.Since(p.stall.since) < maxTransactionStall {
		return nil
	}
	p.Log.Warn("another exporter has stopped responding during a transaction; closing its database connection")
	// A transaction caches pg_stat_activity, which would hide that the exporter has just continued.
	if _, err := tx.Exec(ctx, `SELECT pg_stat_clear_snapshot()`); err != nil {
		return err
	}
	_, err = tx.Exec(ctx, terminateStalledSQL, classID, objectID, statementID)
	return err
}
