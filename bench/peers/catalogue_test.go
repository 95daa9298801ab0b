package peers

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

// catalogue is how many SKUs an ordinary shop has, and catalogueUnits how many units of each.
const (
	catalogue      = 20_000
	catalogueUnits = 30
)

// catalogue compares many SKUs with few units each, alone and in carts of three, with one hot SKU on six shards, and
// with PostgreSQL that has the same catalogue.
func (b *bench) catalogue() {
	b.stockade(func(c *cluster) {
		c.createCatalogue()
		c.warmUp(reserve)
		alone := make(map[string]time.Duration)
		for name, p := range map[string]protocol{"hot": reserve, "catalogue": any1} {
			sale, err := p.load(1, each, c.addr)
			b.must(err)
			alone[name] = sale.p50()
		}
		b.note(atMost(2.2), alone["catalogue"].Seconds()/alone["hot"].Seconds(), "six active shards: single-client latency, catalog ÷ hot SKU")
		for _, n := range connections {
			rates := b.inTurns(b.load(reserve, c.addr, n), b.load(any1, c.addr, n), b.load(any3, c.addr, n))
			b.note(atLeast(0.6), rates[1]/rates[0], "six active shards: catalog ÷ hot SKU, %d connections", n)
			b.note(atLeast(0.35), rates[2]/rates[0], "six active shards: three-SKU carts ÷ hot SKU, %d connections", n)
		}
		rates := b.inTurns(b.load(window, c.addr, 64), b.load(shown, c.addr, 64))
		b.note(atLeast(0.6), rates[0]/rates[1], "six active shards: availability reads, catalog ÷ hot SKU, 64 connections")
	}, sixShards...)
	b.stockade(func(c *cluster) {
		c.createCatalogue()
		c.warmUp(reserve)
		b.postgres(postgres|replicated, func(promises Peer) {
			b.postgres(postgres, func(alone Peer) {
				for i, n := range connections {
					rates := b.inTurns(b.load(any1, c.addr, n), sell(b.T, promises, n), sell(b.T, alone, n))
					b.note(none, rates[0], "catalog: reservations/s, %d connections", n)
					b.note(atLeast(4), rates[0]/rates[1], "catalog ÷ PostgreSQL, replicated, %d connections", n)
					b.note([]target{atLeast(4), atLeast(5)}[i], rates[0]/rates[2], "catalog ÷ PostgreSQL, unreplicated, %d connections", n)
				}
			})
		})
	})
}

// postgres starts a PostgreSQL with the same catalogue for as long as f measures it.
func (b *bench) postgres(which server, f func(Peer)) {
	b.Helper()
	s := servers(b, which)
	defer s.Close()
	p, err := openCatalogue(b.Context(), s)
	b.must(err)
	b.must(p.Stock(b.Context(), plenty()*len(connections)))
	f(p)
}

// createCatalogue makes the SKUs of the catalogue.
func (c *cluster) createCatalogue() {
	c.Helper()
	for first := 0; first < catalogue; first += 1000 {
		var rows strings.Builder
		for i := range 1000 {
			fmt.Fprintf(&rows, `{"sku":"c-%05d","on_hand":%d}`+"\n", first+i, catalogueUnits)
		}
		res, err := http.Post(c.StockadeAdminURLs[0]+"/v1/skus/import", "application/x-ndjson", strings.NewReader(rows.String()))
		c.must(err)
		answer, err := io.ReadAll(res.Body)
		c.must(err)
		if res.Body.Close(); res.StatusCode != http.StatusOK || strings.Count(string(answer), `"status":201`) != 1000 {
			c.Fatalf("%s: %.300s", res.Status, answer)
		}
	}
}

// pgCatalogue is pgOrder for many SKUs with few units each.
type pgCatalogue struct{ *pg }

func openCatalogue(ctx context.Context, s *Servers) (Peer, error) {
	p, err := openPG(ctx, s)
	return &pgCatalogue{p}, err
}

// Stock implements Peer.
func (p *pgCatalogue) Stock(ctx context.Context, units int) error {
	if _, err := p.db.Exec(ctx, schema); err != nil {
		return err
	}
	_, err := p.db.Exec(ctx, `INSERT INTO stock SELECT 'c-' || n, $1::int FROM generate_series(0, $2::int - 1) n`, 1+units/catalogue, catalogue)
	return err
}

// Reserve implements Peer. An order's key says which SKU it is for.
func (p *pgCatalogue) Reserve(ctx context.Context, order string) (Outcome, error) {
	return p.take(ctx, order, fmt.Sprintf(`
WITH taken AS (UPDATE stock SET available = available - 1 WHERE sku = 'c-' || abs(hashtext($1)) %% %d AND available >= 1 RETURNING 1)
INSERT INTO orders (key, status, expires) SELECT $1, 'held', now() + interval '10 minutes' FROM taken`, catalogue), ordered)
}
