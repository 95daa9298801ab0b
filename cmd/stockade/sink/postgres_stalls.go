package sink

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
	// fromStalledSQL finds the transaction of this role that holds the lock and is waiting for its client.
	fromStalledSQL = `
FROM pg_locks JOIN pg_stat_activity USING (pid)
WHERE locktype = 'advisory' AND granted AND objsubid = 2 AND (classid::int, objid::int) = (` + lockKeySQL + `)
  AND datname = current_database() AND usename = current_user AND xact_start IS NOT NULL AND wait_event_type = 'Client'`
	// statementIDSQL identifies the last statement of a connection.
	statementIDSQL      = `pid || '/' || extract(epoch FROM state_change)`
	selectStalledSQL    = `SELECT ` + statementIDSQL + fromStalledSQL
	terminateStalledSQL = `SELECT pg_terminate_backend(pid)` + fromStalledSQL + ` AND ` + statementIDSQL + ` = $1`
)

// stall is a statement of another exporter that has been waiting for that exporter at each check since a time.
type stall struct {
	statementID string
	since       time.Time
}

// endStalledTransaction checks the transaction that holds the lock, and ends it once it has stalled for
// maxTransactionStall.
func (p *Postgres) endStalledTransaction(ctx context.Context) error {
	var statementID string
	err := p.conn.QueryRow(ctx, selectStalledSQL).Scan(&statementID)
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
	_, err = p.conn.Exec(ctx, terminateStalledSQL, statementID)
	return err
}
