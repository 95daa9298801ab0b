package sink

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"golang.org/x/text/encoding/charmap"

	"stockade/router/api"
)

// connectTimeout applies to each server in the URL, unless the URL sets connect_timeout.
const connectTimeout = 10 * time.Second

// Postgres is a Sink that mirrors the cluster's reservations and SKUs in PostgreSQL tables. It writes the rows and
// the cursor in one transaction, so each event is applied exactly once.
type Postgres struct {
	URL string
	// Timeout limits the write of one batch, so that a server that hangs causes an error.
	Timeout time.Duration

	// Cluster provides the facts that events lack after a restore or a gap.
	Cluster Cluster
	Log     *slog.Logger

	conn     *pgx.Conn
	optional optionalSchema
	charset  *charmap.Charmap // The database's encoding, or nil if it is not in charsets.
	cursor   string           // The cursor in stockade_position.
	// snapshotSKUs contains the SKUs that this process has seen in the current snapshot. It is nil between snapshots.
	snapshotSKUs map[string]bool
}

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

// countRequiredTablesSQL counts the required tables that exist. Checking first lets a role without the CREATE privilege
// use them.
const countRequiredTablesSQL = `SELECT count(*) FROM pg_tables WHERE schemaname = current_schema()
  AND tablename IN ('stockade_reservations', 'stockade_lines', 'stockade_skus', 'stockade_position')`

// tryLockTablesSQL takes the lock that lets one process write the tables of a schema. The lock lasts as long as the
// connection. The exporter polls for it, because a blocked statement would hold its snapshot and keep the database
// from vacuuming dead rows.
const tryLockTablesSQL = `SELECT pg_try_advisory_lock(hashtext('stockade events'), hashtext(coalesce(current_schema(), '')))`

// setKeepAliveSQL makes the server notice when this machine disappears, so that it releases the lock. PgBouncer
// rejects these settings as connection parameters, so they are sent as statements.
const setKeepAliveSQL = `SET tcp_keepalives_idle = 10; SET tcp_keepalives_interval = 5; SET tcp_keepalives_count = 3`

const (
	upsertReservationsSQL = `
INSERT INTO stockade_reservations (id, status, buyer_id, reference, created_at, expires_at, ended_at)
SELECT * FROM unnest($1::text[], $2::text[], $3::text[], $4::text[], $5::timestamptz[], $6::timestamptz[], $7::timestamptz[])
ON CONFLICT (id) DO UPDATE SET status = excluded.status, buyer_id = excluded.buyer_id, reference = excluded.reference,
  expires_at = excluded.expires_at, ended_at = excluded.ended_at`
	// upsertReservationsWithUpdateTimeSQL clears lost_at, because the restore of a newer backup can bring back a lost order.
	upsertReservationsWithUpdateTimeSQL = `
INSERT INTO stockade_reservations (id, status, buyer_id, reference, created_at, expires_at, ended_at, updated_at)
SELECT * FROM unnest($1::text[], $2::text[], $3::text[], $4::text[], $5::timestamptz[], $6::timestamptz[], $7::timestamptz[],
  $8::timestamptz[])
ON CONFLICT (id) DO UPDATE SET status = excluded.status, buyer_id = excluded.buyer_id, reference = excluded.reference,
  expires_at = excluded.expires_at, ended_at = excluded.ended_at, updated_at = excluded.updated_at, lost_at = NULL`
	eraseBuyersSQL  = `UPDATE stockade_reservations SET buyer_id = '' WHERE buyer_id = ANY($1)`
	upsertCursorSQL = `INSERT INTO stockade_position (cursor) VALUES ($1) ON CONFLICT (one) DO UPDATE SET cursor = excluded.cursor`
)

// Open implements Sink.
func (p *Postgres) Open(ctx context.Context) (after string, err error) {
	if p.conn == nil {
		if err := p.connect(ctx); err != nil {
			return "", err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	var locked bool
	if err := p.conn.QueryRow(ctx, tryLockTablesSQL).Scan(&locked); err != nil {
		return "", fmt.Errorf("lock tables: %w", err)
	}
	if !locked {
		return "", errDestinationLocked
	}
	var tableCount int
	if err := p.conn.QueryRow(ctx, countRequiredTablesSQL).Scan(&tableCount); err != nil {
		return "", fmt.Errorf("check for tables: %w", err)
	}
	if tableCount < 4 {
		if _, err := p.conn.Exec(ctx, createRequiredTablesSQL); err != nil {
			return "", fmt.Errorf("create tables: %w", err)
		}
	}
	if err := p.ensureOptionalSchema(ctx); err != nil {
		return "", err
	}
	if err := p.checkTablesBelongToCluster(ctx); err != nil {
		return "", err
	}
	p.snapshotSKUs = nil
	err = p.conn.QueryRow(ctx, `SELECT coalesce(min(cursor), '') FROM stockade_position`).Scan(&p.cursor)
	return p.cursor, err
}

// checkTablesBelongToCluster returns an error if another cluster has filled the tables, because this cluster would
// never update those reservations. It checks only one reservation, so tables that already mix two clusters may pass.
func (p *Postgres) checkTablesBelongToCluster(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	var id string
	err := p.conn.QueryRow(ctx, `SELECT id FROM stockade_reservations ORDER BY id DESC LIMIT 1`).Scan(&id)
	if errors.Is(err, pgx.ErrNoRows) {
		return nil
	}
	ours := false
	if err == nil {
		ours, err = p.Cluster.CreatedReservation(ctx, id)
	}
	if err != nil {
		return fmt.Errorf("check that the tables belong to this cluster: %w", err)
	}
	if !ours {
		return fmt.Errorf("the tables belong to another cluster (this cluster did not create reservation %s): if you are restoring a backup, finish the restore; otherwise, use a different schema by adding search_path=NAME to the URL, or drop the tables", id)
	}
	return nil
}

// connect connects to a server in the URL that accepts writes.
func (p *Postgres) connect(ctx context.Context) error {
	config, err := pgx.ParseConfig(p.URL)
	if err != nil {
		return err
	}
	if config.ConnectTimeout == 0 {
		config.ConnectTimeout = connectTimeout
	}
	if config.ValidateConnect == nil { // target_session_attrs is missing or "any".
		config.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsReadWrite
	}
	config.RuntimeParams["client_encoding"] = "UTF8" // The default is the database's encoding.
	config.AfterConnect = func(ctx context.Context, c *pgconn.PgConn) error { return c.Exec(ctx, setKeepAliveSQL).Close() }
	p.conn, err = pgx.ConnectConfig(ctx, config)
	if err != nil {
		return err
	}
	p.charset = charsets[p.conn.PgConn().ParameterStatus("server_encoding")]
	return p.rejectTransactionPooling(ctx)
}

// rejectTransactionPooling returns an error if a connection pooler shares server connections between clients. The
// advisory lock would then belong to whichever client gets the server connection next.
func (p *Postgres) rejectTransactionPooling(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	pid := func(c *pgx.Conn) (pid uint32, err error) {
		err = c.QueryRow(ctx, `SELECT pg_backend_pid()`, pgx.QueryExecModeSimpleProtocol).Scan(&pid)
		return pid, err
	}
	first, err := pid(p.conn)
	if err != nil || first == p.conn.PgConn().PID() { // Equal process IDs mean that there is no pooler.
		return err
	}
	other, err := pgx.ConnectConfig(ctx, p.conn.Config())
	if err != nil {
		return fmt.Errorf("open a second connection to the pooler: %w", err)
	}
	defer func() { _ = other.Close(ctx) }()
	otherPID, err := pid(other)
	again, err2 := pid(p.conn)
	if err = errors.Join(err, err2); err == nil && (otherPID == first || again != first) {
		err = errors.New("PgBouncer must use pool_mode = session for this database")
	}
	return err
}

// Close implements Sink.
func (p *Postgres) Close() error {
	if p.conn == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = p.conn.Close(ctx) // The connection is closed even if this fails.
	p.conn = nil
	return nil
}

// Write implements Sink.
func (p *Postgres) Write(ctx context.Context, events []api.Event, after string) (Result, error) {
	for i := range events {
		if events[i].Truncated { // The missing lines would be mistaken for removed lines.
			return Result{}, fmt.Errorf("event %s is truncated, but the tables need all of its lines", events[i].ID)
		}
		if p.charset != nil {
			p.escapeSKUs(&events[i].Data)
		}
	}
	if isOfAnotherCluster(p.cursor, after) {
		if err := p.correctAfterRestore(ctx); err != nil {
			return Result{}, err
		}
	}
	deletions, err := p.findOmittedSKUs(ctx, events, after)
	if err != nil {
		return Result{}, fmt.Errorf("find deleted SKUs: %w", err)
	}
	batch := new(pgx.Batch)
	p.queueReservationUpdates(batch, events)
	if err := p.queueSKUs(batch, events); err != nil {
		return Result{}, err
	}
	p.queueSKUDeletions(batch, deletions)
	batch.Queue(upsertCursorSQL, after)
	if err := p.commit(ctx, batch, append(slices.Clip(events), deletions...)); err != nil {
		return Result{}, err
	}
	p.cursor = after
	return Result{Delivered: len(events)}, nil
}

// commit runs a batch in one transaction, together with the statements that apply the events to lines, movements and
// pre-orders. Those statements depend on the rows from before the batch.
func (p *Postgres) commit(ctx context.Context, batch *pgx.Batch, events []api.Event) error {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	err := pgx.BeginFunc(ctx, p.conn, func(tx pgx.Tx) error {
		orders, err := p.loadOrders(ctx, tx, events)
		if err != nil {
			return err
		}
		for i := range events {
			orders.apply(&events[i])
		}
		p.queueLines(batch, orders)
		if p.optional.preorders {
			queuePreorders(batch, events, orders.reversedSales)
		}
		if p.optional.movements {
			stock, err := loadStockMovements(ctx, tx, events)
			if err != nil {
				return err
			}
			p.queueMovements(batch, append(orders.movements, stock...))
		}
		return tx.SendBatch(ctx, batch).Close()
	})
	if err != nil {
		return fmt.Errorf("write to tables: %w", err)
	}
	return nil
}

// queueReservationUpdates adds statements to the batch that update stockade_reservations. Each reservation is written
// once, in its state after the last event.
func (p *Postgres) queueReservationUpdates(batch *pgx.Batch, events []api.Event) {
	latest := make(map[string]*api.Reservation)
	var erased []string
	for i := range events {
		switch e := &events[i]; {
		case e.Type == api.EventBuyerErased:
			erased = append(erased, p.replaceUnsupportedChars(e.Data.BuyerID))
			for _, r := range latest {
				if r.BuyerID == e.Data.BuyerID {
					r.BuyerID = ""
				}
			}
		case e.Data.Reservation != nil && e.Type != api.EventReturnedLate:
			latest[e.Data.Reservation.ID] = e.Data.Reservation
		}
	}
	if len(erased) > 0 { // This comes first, so that a buyer's newer reservations keep their ID.
		batch.Queue(eraseBuyersSQL, erased)
	}
	updatedAt := lastEventTimes(events)
	p.queueReservations(batch, latest, updatedAt)
	for id := range latest {
		delete(updatedAt, id)
	}
	p.queueUpdateTimes(batch, updatedAt) // The events of the remaining orders have only a receipt.
}

// queueReservations adds statements to the batch that write all given reservations.
func (p *Postgres) queueReservations(batch *pgx.Batch, all map[string]*api.Reservation, updatedAt map[string]api.Time) {
	if len(all) == 0 {
		return
	}
	var ids, statuses, buyers, references []string
	var created, expires, updated []time.Time
	var ended []*time.Time
	for id, r := range all {
		ids = append(ids, id)
		statuses = append(statuses, string(r.Status))
		buyers = append(buyers, p.replaceUnsupportedChars(r.BuyerID))
		references = append(references, p.replaceUnsupportedChars(r.Reference))
		created = append(created, r.CreatedAt.Time())
		expires = append(expires, r.ExpiresAt.Time())
		ended = append(ended, optionalTime(r.EndedAt))
		updated = append(updated, updatedAt[id].Time())
	}
	if p.optional.restoreColumns {
		batch.Queue(upsertReservationsWithUpdateTimeSQL, ids, statuses, buyers, references, created, expires, ended, updated)
	} else {
		batch.Queue(upsertReservationsSQL, ids, statuses, buyers, references, created, expires, ended)
	}
}

// charsets maps the PostgreSQL names of common single-byte encodings to their character sets. With any other
// encoding, an unsupported character causes an error from the server.
var charsets = map[string]*charmap.Charmap{
	"LATIN1": charmap.ISO8859_1, "LATIN2": charmap.ISO8859_2, "LATIN9": charmap.ISO8859_15,
	"WIN1250": charmap.Windows1250, "WIN1251": charmap.Windows1251, "WIN1252": charmap.Windows1252,
}

// escapeSKUs replaces each character of a SKU that the database cannot store with its code point, such as <U+0141>.
// Different SKUs therefore stay different.
func (p *Postgres) escapeSKUs(d *api.EventData) {
	escape := func(sku *string) {
		var b strings.Builder
		for _, r := range *sku {
			if _, ok := p.charset.EncodeRune(r); ok {
				b.WriteRune(r)
			} else {
				fmt.Fprintf(&b, "<%U>", r)
			}
		}
		*sku = b.String()
	}
	for _, lines := range lineLists(d) {
		for i := range lines {
			escape(&lines[i].SKU)
		}
	}
	if d.SKU != nil {
		escape(&d.SKU.SKU)
		escape(&d.SKU.LimitGroup)
	}
}

// escapedCharPattern matches a code point that escapeSKUs has written.
var escapedCharPattern = regexp.MustCompile(`<U\+[0-9A-F]{4,6}>`)

// unescapeSKU reverses escapeSKUs.
func unescapeSKU(sku string) string {
	return escapedCharPattern.ReplaceAllStringFunc(sku, func(escaped string) string {
		var char rune
		_, _ = fmt.Sscanf(escaped, "<%U>", &char) // The pattern has validated the text.
		return string(char)
	})
}

// replaceUnsupportedChars substitutes a placeholder for each character that the database cannot store. No
// PostgreSQL database can store NUL.
func (p *Postgres) replaceUnsupportedChars(text string) string {
	if p.charset == nil {
		return strings.ReplaceAll(text, "\x00", "\uFFFD")
	}
	return strings.Map(func(r rune) rune {
		if _, ok := p.charset.EncodeRune(r); !ok || r == 0 {
			return '?'
		}
		return r
	}, text)
}
