package exporter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"stockade/internal/sleep"
)

// The row of stockade_position decides which exporter writes. Each transaction replaces that row, and fails unless the
// row is the one that its exporter saw last. No session has any state, so a pooler may share the connections.
//
// The row also serves as a lease. The active exporter renews it, and an exporter that sees another one's write stays on
// standby until the row stops changing. The lease only avoids wasted work. Exactness does not depend on its timing.

const (
	// leaseRenewalInterval is how often the active exporter rewrites the position, even if it has no events.
	leaseRenewalInterval = 2 * time.Second
	// leaseDuration is how long the position must be unchanged before a standby takes over.
	leaseDuration = 3 * leaseRenewalInterval
	// initialWatch is how long a new process watches the position for an active exporter. It is shorter than the lease,
	// because it delays every restart.
	initialWatch = leaseRenewalInterval * 3 / 2
)

const (
	// lockKeySQL is the key of the advisory lock for the tables of a schema.
	lockKeySQL = `hashtext('stockade events'), hashtext(coalesce(current_schema(), ''))`
	// tryLockSQL does not wait, because a blocked statement would keep the database from vacuuming dead rows. Its
	// settings make the server release the lock if this process freezes or its machine disappears.
	tryLockSQL = `SELECT pg_try_advisory_xact_lock(` + lockKeySQL + `), set_config('idle_in_transaction_session_timeout', $1, true),
  set_config('tcp_keepalives_idle', '5', true), set_config('tcp_keepalives_interval', '5', true),
  set_config('tcp_keepalives_count', '2', true)`

	selectPositionSQL = `SELECT cursor, xmin::text FROM stockade_position`
	insertPositionSQL = `INSERT INTO stockade_position (cursor) VALUES ($1) ON CONFLICT DO NOTHING RETURNING xmin::text`
	updatePositionSQL = `UPDATE stockade_position SET cursor = $1 WHERE cursor = $2 AND xmin::text = $3 RETURNING xmin::text`
)

// position is the row of stockade_position. It is zero if the row does not exist.
type position struct {
	cursor string
	// version is the transaction that wrote the row. It reveals the writes that leave the cursor unchanged, such as
	// those of a snapshot.
	version string
}

// lease is an exporter's knowledge of stockade_position. It outlives the connections.
type lease struct {
	position   position // The row that this exporter read or wrote last.
	isKnown    bool
	isLost     bool      // A transaction has found another position, so further ones need not take the lock.
	takenUntil time.Time // When the lease of another exporter expires.
}

// observe records the stored position, and reports whether this exporter may try to write.
func (l *lease) observe(stored position) bool {
	if l.isKnown && stored != l.position {
		l.takenUntil = time.Now().Add(leaseDuration)
	}
	l.position = stored
	l.isKnown = true
	l.isLost = false
	return !time.Now().Before(l.takenUntil)
}

// watchPosition returns the stored position. The first call takes long enough to notice an active exporter.
func (p *Postgres) watchPosition(ctx context.Context) (position, error) {
	stored, err := p.readPosition(ctx)
	if err != nil || p.lease.isKnown || stored == (position{}) {
		return stored, err
	}
	p.lease.observe(stored)
	if !sleep.For(ctx, initialWatch) {
		return stored, ctx.Err()
	}
	return p.readPosition(ctx)
}

// readPosition reads the position without the lock, so that a standby does not disturb the active exporter.
func (p *Postgres) readPosition(ctx context.Context) (stored position, err error) {
	if exists, err := hasTables(ctx, p.conn, "stockade_position"); err != nil || !exists {
		return stored, err
	}
	err = p.conn.QueryRow(ctx, selectPositionSQL).Scan(&stored.cursor, &stored.version)
	if errors.Is(err, pgx.ErrNoRows) {
		return stored, nil
	}
	return stored, err
}

// transact runs work in a transaction that also replaces the position. An empty cursor keeps the stored one. If another
// exporter is writing or has written, transact changes nothing and returns errDestinationLocked.
//
// While the lease is being renewed, transact is the only way to use p.conn and p.lease.
func (p *Postgres) transact(ctx context.Context, cursor string, work func(tx pgx.Tx) error) error {
	select {
	case p.connInUse <- struct{}{}:
		defer func() { <-p.connInUse }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if p.lease.isLost {
		return errDestinationLocked
	}
	var next position
	// With a stricter default isolation, the statements would miss a commit that came just before the lock.
	err := pgx.BeginTxFunc(ctx, p.conn, pgx.TxOptions{IsoLevel: pgx.ReadCommitted}, func(tx pgx.Tx) (err error) {
		if err := lockTables(ctx, tx); err != nil {
			return err
		}
		if err := work(tx); err != nil {
			return err
		}
		next, err = replacePosition(ctx, tx, p.lease.position, cursor)
		p.lease.isLost = errors.Is(err, errDestinationLocked)
		return err
	})
	if err == nil {
		p.lease.position = next
	}
	return err
}

// queryAll returns all rows of a query. It holds the lock meanwhile, so that no standby takes over during a long scan.
func queryAll[T any](ctx context.Context, p *Postgres, scan pgx.RowToFunc[T], sql string, args ...any) (all []T, err error) {
	err = p.transact(ctx, "", func(tx pgx.Tx) (err error) {
		rows, _ := tx.Query(ctx, sql, args...) // CollectRows returns the query's error.
		all, err = pgx.CollectRows(rows, scan)
		return err
	})
	return all, err
}

// lockTables excludes other exporters until the transaction ends, or returns errDestinationLocked.
func lockTables(ctx context.Context, tx pgx.Tx) error {
	var isLocked bool
	row := tx.QueryRow(ctx, tryLockSQL, fmt.Sprint(maxTransactionStall.Milliseconds()))
	if err := row.Scan(&isLocked, nil, nil, nil, nil); err != nil {
		return fmt.Errorf("lock tables: %w", err)
	}
	if !isLocked {
		return errDestinationLocked
	}
	return nil
}

// replacePosition writes a new version of the position. It returns errDestinationLocked if the stored position is not
// the expected one.
func replacePosition(ctx context.Context, tx pgx.Tx, expected position, cursor string) (next position, err error) {
	next.cursor = cmp.Or(cursor, expected.cursor)
	if expected == (position{}) {
		err = tx.QueryRow(ctx, insertPositionSQL, next.cursor).Scan(&next.version)
	} else {
		err = tx.QueryRow(ctx, updatePositionSQL, next.cursor, expected.cursor, expected.version).Scan(&next.version)
	}
	if errors.Is(err, pgx.ErrNoRows) {
		return next, errDestinationLocked
	}
	return next, err
}

// startRenewals renews the lease until stopRenewals is called. Otherwise, two exporters could keep interrupting each
// other during a step that writes nothing, such as the download of a snapshot.
func (p *Postgres) startRenewals() {
	ctx, cancel := context.WithCancel(context.Background())
	p.cancelRenewals = cancel
	p.renewals.Go(func() {
		for sleep.For(ctx, leaseRenewalInterval) {
			// If a renewal keeps failing or hangs, the next write fails too, and reports the reason.
			_ = p.transact(ctx, "", func(pgx.Tx) error { return nil })
		}
	})
}

// stopRenewals stops the goroutine of startRenewals, if there is one.
func (p *Postgres) stopRenewals() {
	if p.cancelRenewals != nil {
		p.cancelRenewals()
		p.renewals.Wait()
	}
}
