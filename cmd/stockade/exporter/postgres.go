package exporter

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"golang.org/x/text/encoding/charmap"

	"stockade/internal/keepalive"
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

	// Cluster provides the facts that events lack after a restore, a gap or a shipment by time.
	Cluster Cluster
	Log     *slog.Logger

	conn           *pgx.Conn
	connInUse      chan struct{} // It holds a value during a transaction.
	lease          lease
	stall          stall
	renewals       sync.WaitGroup
	cancelRenewals context.CancelFunc

	optional optionalSchema
	delays   map[string]*schemaDelay // By table. The delays outlive the connections.

	batchLimit batchLimit // It also outlives the connections.

	charset *charmap.Charmap // The database's encoding, or nil if it is not in charsets.
	cursor  string           // The cursor in stockade_position.
	// snapshotSKUs contains the SKUs that this process has seen in the current snapshot. It is nil between snapshots.
	snapshotSKUs map[string]bool
	// returnsWithoutSale contains the returned units in stockade_movements whose sale the tables lack. The receipt that
	// supplies the sale must not add them again. The map is nil until the first receipt arrives.
	returnsWithoutSale map[reservationLineKey]int64
}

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
	eraseBuyersSQL = `UPDATE stockade_reservations SET buyer_id = '' WHERE buyer_id = ANY($1)`
)

// Open implements Sink.
func (p *Postgres) Open(ctx context.Context) (after string, err error) {
	p.stopRenewals()
	if p.conn == nil {
		if err := p.connect(ctx); err != nil {
			return "", err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	stored, err := p.watchPosition(ctx)
	if err != nil {
		return "", fmt.Errorf("read the stored cursor: %w", err)
	}
	if !p.lease.observe(stored) {
		return "", &lockedError{version: stored.version}
	}
	err = p.takeOver(ctx)
	if errors.Is(err, errDestinationLocked) {
		if err := pgx.BeginFunc(ctx, p.conn, func(tx pgx.Tx) error { return p.endStalledTransaction(ctx, tx) }); err != nil {
			return "", fmt.Errorf("check the exporter that has locked the tables: %w", err)
		}
		return "", &lockedError{version: stored.version}
	}
	if err != nil {
		return "", err
	}
	p.cursor = stored.cursor
	p.snapshotSKUs = nil
	p.returnsWithoutSale = nil
	p.startRenewals()
	return p.cursor, nil
}

// takeOver prepares the tables, and makes this process the active exporter.
func (p *Postgres) takeOver(ctx context.Context) error {
	id, err := readSampleID(ctx, p.conn)
	if err != nil {
		return err
	}
	if err := p.checkTablesBelongToCluster(ctx, id); err != nil {
		return err
	}
	if err := p.ensureSchema(ctx); err != nil {
		return err
	}
	p.warnOfSkippedParts()
	return nil
}

// readSampleID returns the ID of one stored reservation, or an empty string if there is none.
func readSampleID(ctx context.Context, conn *pgx.Conn) (id string, err error) {
	exists, err := hasTables(ctx, conn, "stockade_reservations")
	if err == nil && exists {
		err = conn.QueryRow(ctx, `SELECT coalesce(max(id), '') FROM stockade_reservations`).Scan(&id)
	}
	if err != nil {
		return "", fmt.Errorf("read a stored reservation: %w", err)
	}
	return id, nil
}

// checkTablesBelongToCluster returns an error if another cluster has filled the tables, because this cluster would
// never update those reservations. It checks only one reservation, so tables that already mix two clusters may pass.
func (p *Postgres) checkTablesBelongToCluster(ctx context.Context, id string) error {
	if id == "" {
		return nil
	}
	ours, err := p.Cluster.CreatedReservation(ctx, id)
	if err != nil {
		return fmt.Errorf("check that the tables belong to this cluster: %w", err)
	}
	if !ours {
		return fmt.Errorf("the tables belong to another cluster (this cluster did not create reservation %s): if you are restoring a backup, finish the restore; otherwise, use a different schema by adding search_path=NAME to the URL, or drop the tables", id)
	}
	return nil
}

// newConnConfig returns the configuration of a connection to a server in the URL that accepts writes.
func (p *Postgres) newConnConfig() (*pgx.ConnConfig, error) {
	config, err := pgx.ParseConfig(p.URL)
	if err != nil {
		return nil, err
	}
	if config.ConnectTimeout == 0 {
		config.ConnectTimeout = connectTimeout
	}
	// A shorter limit would fail a batch that waits for a lock, because the server does not read the rest of it meanwhile.
	config.DialFunc = keepalive.NewDialer(p.Timeout).DialContext
	if config.ValidateConnect == nil { // target_session_attrs is missing or "any".
		config.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsReadWrite
	}
	config.RuntimeParams["client_encoding"] = "UTF8" // The default is the database's encoding.
	// A named statement would belong to one session of a pooler. Its plan would also keep scanning tables that were
	// small before a sale.
	config.DefaultQueryExecMode = pgx.QueryExecModeCacheDescribe
	return config, nil
}

// connect opens p.conn.
func (p *Postgres) connect(ctx context.Context) error {
	config, err := p.newConnConfig()
	if err != nil {
		return err
	}
	p.conn, err = pgx.ConnectConfig(ctx, config)
	if err != nil {
		return err
	}
	p.charset = charsets[p.conn.PgConn().ParameterStatus("server_encoding")]
	p.connInUse = make(chan struct{}, 1)
	return nil
}

// Close implements Sink.
func (p *Postgres) Close() error {
	p.stopRenewals()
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
	if err := p.retryDelayedColumns(ctx); err != nil {
		return Result{}, err
	}
	if isOfAnotherCluster(p.cursor, after) {
		if err := p.correctAfterRestore(ctx); err != nil {
			return Result{}, err
		}
	}
	delivered := events
	shipped, events := splitShipmentsByTime(events)
	shipments, err := p.rereadShippedOrders(ctx, shipped, events)
	if err != nil {
		return Result{}, fmt.Errorf("update the orders of a shipment by time: %w", err)
	}
	deletions, err := p.findOmittedSKUs(ctx, events, after)
	if err != nil {
		return Result{}, fmt.Errorf("find deleted SKUs: %w", err)
	}
	if err := p.loadReturnsWithoutSale(ctx, events); err != nil {
		return Result{}, fmt.Errorf("find the returns of missing orders: %w", err)
	}
	batch := new(pgx.Batch)
	p.queueReservationUpdates(batch, events)
	if err := p.queueSKUs(batch, events); err != nil {
		return Result{}, err
	}
	p.queueSKUDeletions(batch, deletions)
	if err := p.commit(ctx, batch, slices.Concat(events, deletions, shipments), after); err != nil {
		return Result{}, err
	}
	p.cursor = after
	p.batchLimit.recordSuccess(delivered)
	return Result{Delivered: len(delivered)}, nil
}

// commit runs a batch in one transaction, together with the statements that apply the events to lines, movements and
// pre-orders. Those statements depend on the rows from before the batch. An empty cursor keeps the stored one.
func (p *Postgres) commit(ctx context.Context, batch *pgx.Batch, events []api.Event, cursor string) error {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	err := p.transact(ctx, cursor, func(tx pgx.Tx) error {
		orders, err := p.loadOrders(ctx, tx, events)
		if err != nil {
			return err
		}
		for i := range events {
			orders.apply(&events[i])
			if p.optional.unshipped {
				orders.applyUnshipped(&events[i])
			}
		}
		p.queueReceipts(batch, orders)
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
		p.batchLimit.recordFailure(len(events), err)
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
		case e.Data.Reservation != nil && e.Type != api.EventReturnedLate && !e.Data.FromReceipt:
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

// charsets maps the PostgreSQL names of common single-byte encodings to their character sets. Only tables that were
// created up to release 53c7f3d8 can have such an encoding. With any other encoding, an unsupported character causes an
// error from the server.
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
	if d.Shipment != nil {
		escape(&d.Shipment.SKU)
	}
}

// escapedCharPattern matches a code point that escapeSKUs has written.
var escapedCharPattern = regexp.MustCompile(`<U\+[0-9A-F]{4,6}>`)

// UnescapeSKU returns the name of a SKU that is stored in a database with a single-byte encoding. It reverses escapeSKUs.
func UnescapeSKU(sku string) string {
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
