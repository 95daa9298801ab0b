package exporter

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// A change to a table needs an exclusive lock, and all other queries of the table wait behind the request for that lock.
// A dump or a vacuum can hold a conflicting lock for hours. The sink therefore waits only briefly, and does not request the
// lock again while a transaction that has delayed it is still running.
//
// Meanwhile, the sink writes only the columns that the table already has. It does not fill in those rows later.

const (
	// minSchemaBackoff and maxSchemaBackoff bound the delay between two attempts to change a table.
	minSchemaBackoff = 5 * time.Second
	maxSchemaBackoff = 5 * time.Minute
)

// These constants are error codes of PostgreSQL.
const (
	codeInsufficientPrivilege = "42501"
	codeLockNotAvailable      = "55P03"
	codeQueryCanceled         = "57014"
	codeTransactionTimeout    = "25P04"
)

const (
	// waitForVacuumSQL takes a lock that conflicts with a vacuum, but not with reads or writes. The server cancels an
	// autovacuum once a request has waited for deadlock_timeout, so the limit is a second longer, up to three seconds.
	waitForVacuumSQL = `
SELECT set_config('lock_timeout', least(setting::bigint + 1000, 3000)::text, true) FROM pg_settings WHERE name = 'deadlock_timeout';
LOCK TABLE %s IN SHARE UPDATE EXCLUSIVE MODE;`
	// limitLockWaitSQL limits how long the other queries of a table wait behind a request for the exclusive lock.
	limitLockWaitSQL = `SET LOCAL lock_timeout = '200ms';`

	selectLockHoldersSQL = `
SELECT coalesce(array_agg(virtualtransaction), '{}') FROM pg_locks
WHERE relation = ` + ownTableSQL + ` AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
  AND granted AND pid IS DISTINCT FROM pg_backend_pid()`
)

// errTableInUse means that other transactions keep the sink from changing a table for now.
var errTableInUse = errors.New("other transactions are using the table")

// schemaDelay is the state of a table whose new columns are waiting for a lock.
type schemaDelay struct {
	holders []string // The transactions that had a lock on the table after the last attempt.
	backoff time.Duration
	retryAt time.Time
}

// hasErrorCode reports whether err is an error of PostgreSQL with the given code.
func hasErrorCode(err error, code string) bool {
	pgErr, ok := errors.AsType[*pgconn.PgError](err)
	return ok && pgErr.Code == code
}

// execInSavepoint runs statements whose failure must not abort the transaction.
func execInSavepoint(ctx context.Context, tx pgx.Tx, sql string) error {
	return pgx.BeginFunc(ctx, tx, func(savepoint pgx.Tx) error {
		_, err := savepoint.Exec(ctx, sql)
		return err
	})
}

// changeTable runs statements that need the exclusive lock of a table. It returns errTableInUse if the lock is not
// available soon.
func changeTable(ctx context.Context, tx pgx.Tx, table, sql string) error {
	err := execInSavepoint(ctx, tx, fmt.Sprintf(waitForVacuumSQL, table)+limitLockWaitSQL+sql)
	// The role's statement_timeout can end the wait before lock_timeout does.
	if hasErrorCode(err, codeLockNotAvailable) || hasErrorCode(err, codeQueryCanceled) {
		return errTableInUse
	}
	return err
}

// listLockHolders returns the IDs of the other transactions that have a lock on a table.
func listLockHolders(ctx context.Context, tx pgx.Tx, table string) (holders []string, err error) {
	err = tx.QueryRow(ctx, selectLockHoldersSQL, table).Scan(&holders)
	return holders, err
}

// addColumns adds the columns of a part. It returns errTableInUse if they have to wait for a later attempt.
func (p *Postgres) addColumns(ctx context.Context, tx pgx.Tx, part optionalPart) error {
	delay := p.delays[part.table]
	if delay != nil {
		if err := delay.checkIsOver(ctx, tx, part.table); err != nil {
			return err
		}
	}
	if err := changeTable(ctx, tx, part.table, part.create); !errors.Is(err, errTableInUse) {
		return err
	}
	holders, err := listLockHolders(ctx, tx, part.table)
	if err != nil {
		return err
	}
	backoff := minSchemaBackoff
	if delay == nil {
		p.Log.Warn("cannot add columns yet, because a dump, a vacuum or a long query is using the table; "+
			"the export continues, and adds the columns later", "table", part.table, "columns", part.columns)
	} else {
		backoff = min(2*delay.backoff, maxSchemaBackoff)
	}
	p.delays[part.table] = &schemaDelay{holders: holders, backoff: backoff, retryAt: time.Now().Add(backoff)}
	return errTableInUse
}

// checkIsOver returns errTableInUse until the backoff has passed and all transactions that caused the delay have ended.
func (d *schemaDelay) checkIsOver(ctx context.Context, tx pgx.Tx, table string) error {
	if !d.isDue() {
		return errTableInUse
	}
	holders, err := listLockHolders(ctx, tx, table)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(holders, func(holder string) bool { return slices.Contains(d.holders, holder) }) {
		d.retryAt = time.Now().Add(d.backoff)
		return errTableInUse
	}
	return nil
}

func (d *schemaDelay) isDue() bool { return !time.Now().Before(d.retryAt) }

// retryDelayedColumns tries again to add the columns whose backoff has passed.
func (p *Postgres) retryDelayedColumns(ctx context.Context) error {
	isDue := false
	for _, delay := range p.delays {
		isDue = isDue || delay.isDue()
	}
	if !isDue {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	if err := p.ensureSchema(ctx); err != nil {
		return err
	}
	if len(p.delays) == 0 {
		p.Log.Info("no column is waiting for a lock any longer")
		p.warnOfSkippedParts() // Some missing permissions show only once the lock is available.
	}
	return nil
}
