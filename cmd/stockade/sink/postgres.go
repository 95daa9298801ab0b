package sink

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"golang.org/x/text/encoding/charmap"

	"stockade/router/api"
)

// connectTimeout is for each server of the URL, if that has no connect_timeout.
const connectTimeout = 10 * time.Second

// Postgres keeps tables that equal the cluster. Rows and the cursor are written in one transaction, so
// that each event counts exactly once.
type Postgres struct {
	URL     string
	Timeout time.Duration // for a batch of events: a server that hangs is an error, not a silence

	// Owns reports whether the id of a reservation is one of the cluster's, which it still is after a restore.
	Owns func(ctx context.Context, id string) (bool, error)

	conn              *pgx.Conn
	hasMovementsTable bool             // there is a table of movements
	hasPreordersTable bool             // and one of pre-orders
	charset           *charmap.Charmap // nil: texts are kept as they are
}

// createTablesSQL are made where the connection's search_path begins. Reservations stay when the cluster has
// forgotten them.
const createTablesSQL = `
CREATE TABLE IF NOT EXISTS stockade_reservations (
  id text PRIMARY KEY, status text NOT NULL, buyer_id text NOT NULL, reference text NOT NULL,
  created_at timestamptz NOT NULL, expires_at timestamptz NOT NULL, ended_at timestamptz);
CREATE TABLE IF NOT EXISTS stockade_lines (
  reservation text, sku text, quantity bigint NOT NULL, PRIMARY KEY (reservation, sku));
CREATE TABLE IF NOT EXISTS stockade_skus (
  sku text PRIMARY KEY, on_hand bigint NOT NULL, safety_stock bigint NOT NULL, paused boolean NOT NULL,
  version bigint NOT NULL, policy jsonb NOT NULL, created_at timestamptz NOT NULL, updated_at timestamptz NOT NULL);
CREATE TABLE IF NOT EXISTS stockade_position (one boolean PRIMARY KEY DEFAULT true CHECK (one), cursor text NOT NULL);`

// countTablesSQL counts the tables: a role that may not make any can still use them.
const countTablesSQL = `SELECT count(*) FROM pg_tables WHERE schemaname = current_schema()
  AND tablename IN ('stockade_reservations', 'stockade_lines', 'stockade_skus', 'stockade_position')`

// The lock is held as long as the connection, by one process for all tables of a schema. It is tried
// again and again: a statement that waits for it would keep its snapshot, and with it all dead rows of
// the database.
const tryLockTablesSQL = `SELECT pg_try_advisory_lock(hashtext('stockade events'), hashtext(coalesce(current_schema(), '')))`

// When this machine vanishes, the server must notice, or nobody else gets the lock. PgBouncer refuses
// these as parameters of the connection.
const setKeepAliveSQL = `SET tcp_keepalives_idle = 10; SET tcp_keepalives_interval = 5; SET tcp_keepalives_count = 3`

const (
	upsertReservationsSQL = `
INSERT INTO stockade_reservations (id, status, buyer_id, reference, created_at, expires_at, ended_at)
SELECT * FROM unnest($1::text[], $2::text[], $3::text[], $4::text[], $5::timestamptz[], $6::timestamptz[], $7::timestamptz[])
ON CONFLICT (id) DO UPDATE SET status = excluded.status, buyer_id = excluded.buyer_id, reference = excluded.reference,
  expires_at = excluded.expires_at, ended_at = excluded.ended_at`
	upsertSKUSQL = `
INSERT INTO stockade_skus (sku, on_hand, safety_stock, paused, version, policy, created_at, updated_at)
VALUES ($1, $2, $3, $4, $5, $6, $7, $8)
ON CONFLICT (sku) DO UPDATE SET on_hand = excluded.on_hand, safety_stock = excluded.safety_stock, paused = excluded.paused,
  version = excluded.version, policy = excluded.policy, created_at = excluded.created_at, updated_at = excluded.updated_at`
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
	if err := p.conn.QueryRow(ctx, countTablesSQL).Scan(&tableCount); err != nil {
		return "", fmt.Errorf("check for tables: %w", err)
	}
	if tableCount < 4 {
		if _, err := p.conn.Exec(ctx, createTablesSQL); err != nil {
			return "", fmt.Errorf("create tables: %w", err)
		}
	}
	if p.hasMovementsTable, err = p.ensureOptionalTable(ctx, "stockade_movements", createMovementTablesSQL); err != nil {
		return "", fmt.Errorf("check for table stockade_movements: %w", err)
	}
	if p.hasPreordersTable, err = p.ensureOptionalTable(ctx, "stockade_preorders", createPreorderTableSQL); err != nil {
		return "", fmt.Errorf("check for table stockade_preorders: %w", err)
	}
	if err := p.checkCluster(ctx); err != nil {
		return "", err
	}
	err = p.conn.QueryRow(ctx, `SELECT cursor FROM stockade_position`).Scan(&after)
	if errors.Is(err, pgx.ErrNoRows) {
		return "", nil
	}
	return after, err
}

// checkCluster refuses tables that another cluster has filled: nobody would tell what became of its reservations. It looks
// at one of them: tables that two clusters have filled already may pass.
func (p *Postgres) checkCluster(ctx context.Context) error {
	var id string
	err := p.conn.QueryRow(ctx, `SELECT id FROM stockade_reservations ORDER BY id DESC LIMIT 1`).Scan(&id)
	if errors.Is(err, pgx.ErrNoRows) {
		return nil
	}
	ours := false
	if err == nil {
		ours, err = p.Owns(ctx, id)
	}
	if err != nil {
		return fmt.Errorf("check that the tables belong to this cluster: %w", err)
	}
	if !ours {
		return fmt.Errorf("the tables belong to another cluster (this cluster did not create reservation %s): use a different schema by adding search_path=NAME to the URL, or drop the tables", id)
	}
	return nil
}

// connect connects to the server that can be written to.
func (p *Postgres) connect(ctx context.Context) error {
	config, err := pgx.ParseConfig(p.URL)
	if err != nil {
		return err
	}
	if config.ConnectTimeout == 0 {
		config.ConnectTimeout = connectTimeout
	}
	if config.ValidateConnect == nil { // target_session_attrs is not given, or any
		config.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsReadWrite
	}
	config.RuntimeParams["client_encoding"] = "UTF8" // else it is that of the database
	config.AfterConnect = func(ctx context.Context, c *pgconn.PgConn) error { return c.Exec(ctx, setKeepAliveSQL).Close() }
	if p.conn, err = pgx.ConnectConfig(ctx, config); err != nil {
		return err
	}
	p.charset = charsets[p.conn.PgConn().ParameterStatus("server_encoding")]
	return p.checkPooler(ctx)
}

// checkPooler finds out whether a pooler lends connections of the server for single transactions. Then a
// lock would belong to whoever gets the same one next.
func (p *Postgres) checkPooler(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	pid := func(c *pgx.Conn) (pid uint32, err error) {
		err = c.QueryRow(ctx, `SELECT pg_backend_pid()`, pgx.QueryExecModeSimpleProtocol).Scan(&pid)
		return pid, err
	}
	first, err := pid(p.conn)
	if err != nil || first == p.conn.PgConn().PID() { // there is none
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
	_ = p.conn.Close(ctx) // with or without a farewell
	p.conn = nil
	return nil
}

// Write implements Sink.
func (p *Postgres) Write(ctx context.Context, events []api.Event, after string) (Result, error) {
	batch := new(pgx.Batch)
	for i := 0; i < len(events) && p.charset != nil; i++ {
		p.escapeSKUs(&events[i].Data)
	}
	if err := p.queueStateChanges(batch, events); err != nil {
		return Result{}, err
	}
	if p.hasPreordersTable {
		queuePreorders(batch, events)
	}
	batch.Queue(upsertCursorSQL, after)
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	if err := pgx.BeginFunc(ctx, p.conn, func(tx pgx.Tx) error {
		if p.hasMovementsTable {
			if err := p.queueMovements(ctx, tx, batch, events); err != nil {
				return err
			}
		}
		return tx.SendBatch(ctx, batch).Close()
	}); err != nil {
		return Result{}, fmt.Errorf("write to tables: %w", err)
	}
	return Result{Taken: len(events)}, nil
}

// queueStateChanges adds the rows that events change, each only as it is after the last of them.
func (p *Postgres) queueStateChanges(batch *pgx.Batch, events []api.Event) error {
	latest := make(map[string]*api.Reservation)
	skus := make(map[string]*api.SKUSummary)
	later := make(map[string][]*api.Event) // what has changed the lines of a sale since its last whole event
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
		case e.Data.SKU != nil:
			skus[e.Data.SKU.SKU] = e.Data.SKU
		case e.Type == api.EventReturnedLate:
			later[e.Data.Reservation.ID] = append(later[e.Data.Reservation.ID], e)
		case e.Type == api.EventExchanged:
			later[e.Data.Receipt.ID] = []*api.Event{e}
		case e.Data.Reservation != nil:
			latest[e.Data.Reservation.ID] = e.Data.Reservation
			delete(later, e.Data.Reservation.ID)
		}
	}
	if len(erased) > 0 { // before what the same buyers have reserved since
		batch.Queue(eraseBuyersSQL, erased)
	}
	p.queueReservations(batch, latest)
	for id, all := range later {
		for _, e := range all {
			queueReceiptLines(batch, id, e)
		}
	}
	for _, s := range skus {
		policy, err := json.Marshal(&s.Policy)
		if err != nil {
			return err
		}
		batch.Queue(upsertSKUSQL, s.SKU, s.OnHand, s.SafetyStock, s.Paused, int64(s.Version), policy, s.CreatedAt.Time(), s.UpdatedAt.Time())
	}
	return nil
}

// queueReservations adds the rows of reservations as columns: one statement for all.
func (p *Postgres) queueReservations(batch *pgx.Batch, all map[string]*api.Reservation) {
	if len(all) == 0 {
		return
	}
	var ids, statuses, buyers, references []string
	var created, expires []time.Time
	var ended []*time.Time
	for id, r := range all {
		ids, statuses = append(ids, id), append(statuses, string(r.Status))
		buyers, references = append(buyers, p.replaceUnsupportedChars(r.BuyerID)), append(references, p.replaceUnsupportedChars(r.Reference))
		created, expires = append(created, r.CreatedAt.Time()), append(expires, r.ExpiresAt.Time())
		ended = append(ended, optionalTime(r.EndedAt))
	}
	batch.Queue(upsertReservationsSQL, ids, statuses, buyers, references, created, expires, ended)
	queueLines(batch, all)
}

// charsets are the encodings of databases that lack characters, as PostgreSQL names them. In others its
// error says what is wrong.
var charsets = map[string]*charmap.Charmap{
	"LATIN1": charmap.ISO8859_1, "LATIN2": charmap.ISO8859_2, "LATIN9": charmap.ISO8859_15,
	"WIN1250": charmap.Windows1250, "WIN1251": charmap.Windows1251, "WIN1252": charmap.Windows1252,
}

// escapeSKUs writes the characters of SKUs that the database can't keep by their numbers, so that no two SKUs become one.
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
	var lists [][]api.Line
	if r := d.Reservation; r != nil {
		lists = append(lists, r.Lines, r.Shipped, r.Returned)
	}
	if r := d.Receipt; r != nil {
		lists = append(lists, r.Lines, r.Shipped, r.Returned)
	}
	for _, lines := range lists {
		for i := range lines {
			escape(&lines[i].SKU)
		}
	}
	if d.SKU != nil {
		escape(&d.SKU.SKU)
		escape(&d.SKU.LimitGroup)
	}
}

// replaceUnsupportedChars replaces the characters that the database can't keep. None can keep NUL.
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
