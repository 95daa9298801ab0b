package peers

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// pgMaxConns limits the connections of a peer. It equals the largest number of callers in any run.
const pgMaxConns = 256

// pgBase implements what all PostgreSQL peers share: one row of stock, and a table of orders.
type pgBase struct {
	db *pgxpool.Pool
}

// resetSchemaSQL recreates all tables. Peers that store orders write one row for each.
const resetSchemaSQL = `
DROP TABLE IF EXISTS stock, orders, units CASCADE;
CREATE TABLE stock (sku text PRIMARY KEY, available int NOT NULL CHECK (available >= 0));
CREATE TABLE orders (id bigserial PRIMARY KEY, key text NOT NULL UNIQUE, status text NOT NULL, expires timestamptz NOT NULL);
CREATE INDEX ON orders (expires) WHERE status = 'held';
CREATE TABLE units (id int PRIMARY KEY, key text UNIQUE);
CREATE INDEX ON units (id) WHERE key IS NULL;`

func openPG(ctx context.Context, s *Servers) (*pgBase, error) {
	cfg, err := pgxpool.ParseConfig(s.PostgresURL)
	if err != nil {
		return nil, err
	}
	cfg.MaxConns = pgMaxConns
	db, err := pgxpool.NewWithConfig(ctx, cfg)
	if err != nil {
		return nil, err
	}
	return &pgBase{db}, nil
}

// ResetStock implements Peer.
func (p *pgBase) ResetStock(ctx context.Context, units int) error {
	if _, err := p.db.Exec(ctx, resetSchemaSQL); err != nil {
		return err
	}
	_, err := p.db.Exec(ctx, `INSERT INTO stock VALUES ('s', $1)`, units)
	return err
}

// ReadState implements Peer.
func (p *pgBase) ReadState(ctx context.Context) (c StockState, err error) {
	if err := p.db.QueryRow(ctx, `SELECT available FROM stock`).Scan(&c.Available); err != nil {
		return c, err
	}
	c.Orders, err = p.queryOrders(ctx, `SELECT key FROM orders`)
	return c, err
}

func (p *pgBase) queryOrders(ctx context.Context, query string) (map[string]int, error) {
	rows, err := p.db.Query(ctx, query)
	if err != nil {
		return nil, err
	}
	keys, err := pgx.CollectRows(rows, pgx.RowTo[string])
	orders := make(map[string]int)
	for _, key := range keys {
		orders[key]++
	}
	return orders, err
}

// isUniqueViolation reports whether a statement failed because the order already exists.
func isUniqueViolation(err error) bool {
	var e *pgconn.PgError
	return errors.As(err, &e) && e.Code == "23505"
}

// pgOrder takes a unit and writes the order in one statement.
type pgOrder struct{ *pgBase }

func openPGOrder(ctx context.Context, s *Servers) (Peer, error) {
	p, err := openPG(ctx, s)
	return &pgOrder{p}, err
}

const reserveWithOrderSQL = `
WITH taken AS (UPDATE stock SET available = available - 1 WHERE sku = 's' AND available >= 1 RETURNING 1)
INSERT INTO orders (key, status, expires) SELECT $1, 'held', now() + interval '10 minutes' FROM taken`

// Reserve implements Peer. If the order already exists, the INSERT fails and the UPDATE is rolled back with it.
func (p *pgOrder) Reserve(ctx context.Context, order string) (Outcome, error) {
	return p.reserveWithStatement(ctx, order, reserveWithOrderSQL, countOrderSQL)
}

// countOrderSQL counts the orders that have a given key.
const countOrderSQL = `SELECT count(*) FROM orders WHERE key = $1`

// reserveWithStatement runs a statement that reserves a unit for an order. The statement must change no row if the
// SKU is sold out, and must violate a unique constraint if the order already has a unit.
func (p *pgBase) reserveWithStatement(ctx context.Context, order, statement, countSQL string) (Outcome, error) {
	tag, err := p.db.Exec(ctx, statement, order)
	switch {
	case isUniqueViolation(err):
		return Sold, nil
	case err != nil:
		return 0, err
	case tag.RowsAffected() > 0:
		return Sold, nil
	}
	return p.outcomeWhenOutOfStock(ctx, order, countSQL)
}

// outcomeWhenOutOfStock returns Sold if an earlier attempt has already reserved a unit for the order, and SoldOut
// otherwise.
func (p *pgBase) outcomeWhenOutOfStock(ctx context.Context, order, countSQL string) (Outcome, error) {
	var n int
	if err := p.db.QueryRow(ctx, countSQL, order).Scan(&n); err != nil {
		return 0, err
	}
	if n > 0 {
		return Sold, nil
	}
	return SoldOut, nil
}

// pgSkipLocked has a row for each unit, and takes one with FOR UPDATE SKIP LOCKED.
type pgSkipLocked struct{ *pgBase }

func openPGSkipLocked(ctx context.Context, s *Servers) (Peer, error) {
	p, err := openPG(ctx, s)
	return &pgSkipLocked{p}, err
}

// ResetStock implements Peer.
func (p *pgSkipLocked) ResetStock(ctx context.Context, units int) error {
	if err := p.pgBase.ResetStock(ctx, 0); err != nil {
		return err
	}
	_, err := p.db.Exec(ctx, `INSERT INTO units SELECT n, NULL FROM generate_series(1, $1) n`, units)
	return err
}

// Reserve implements Peer.
func (p *pgSkipLocked) Reserve(ctx context.Context, order string) (Outcome, error) {
	return p.reserveWithStatement(ctx, order, `
UPDATE units SET key = $1 WHERE id = (SELECT id FROM units WHERE key IS NULL ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED)`,
		`SELECT count(*) FROM units WHERE key = $1`)
}

// ReadState implements Peer.
func (p *pgSkipLocked) ReadState(ctx context.Context) (c StockState, err error) {
	if err := p.db.QueryRow(ctx, `SELECT count(*) FROM units WHERE key IS NULL`).Scan(&c.Available); err != nil {
		return c, err
	}
	c.Orders, err = p.queryOrders(ctx, `SELECT key FROM units WHERE key IS NOT NULL`)
	return c, err
}
