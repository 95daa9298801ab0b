package peers

import (
	"context"
	"fmt"
	"time"
)

// compareCatalogs compares catalog workloads on six active shards with the hot SKU, and with one active shard.
func (b *bench) catalogue() {
	six := b.cluster(b.builds[0], 3, defaultShards)
	defer six.kill()
	one := b.cluster(b.builds[0], 3, 1)
	defer one.kill()
	for _, c := range []*cluster{six, one} {
		c.settle()
		c.warmUp(reserve)
	}
	for _, n := range connections {
		rates := b.inTurns(b.load(reserve, six.addr, n), b.load(reserve, one.addr, n))
		b.note(none, rates[0]/rates[1], "hot SKU, %d connections: six active shards ÷ one", n)
		b.note(none, rates[0], "hot SKU, %d connections, six active shards: reservations/s", n)
		b.note(none, rates[1], "hot SKU, %d connections, one active shard: reservations/s", n)
	}
	prepare(ordinaryCatalog, six)
	b.catalogueLatencyAndReads(six)
	for _, n := range connections {
		b.compareShardCounts(catalogDemand, atLeast(0.7), n, six, one)
		b.compareShardCounts(cartDemand, atLeast(0.5), n, six, one)
	}
	b.compareShardCounts(zipfDemand, none, connections[len(connections)-1], six, one)
}

// compareShardCounts restocks two clusters, and interleaves a workload on both with the hot SKU on six shards.
func (b *bench) compareShardCounts(d demand, againstHot target, connections int, six, one *cluster) {
	prepare(d.stock, six, one)
	var onSix, onOne tally
	transfers := six.transfers()
	rates := b.inTurns(
		b.load(reserve, six.addr, connections),
		six.loadInto(&onSix, d.protocol, connections),
		one.loadInto(&onOne, d.protocol, connections))
	transfers = six.transfers() - transfers

	name := fmt.Sprintf("%s, %d connections", d.name, connections)
	b.note(againstHot, rates[1]/rates[0], "%s, six active shards: throughput ÷ hot SKU", name)
	b.note(none, rates[1]/rates[2], "%s: six active shards ÷ one", name)
	b.note(none, transfers/float64(onSix.made), "%s, six active shards: transfers per reservation", name)
	b.noteOutcomes(name+", six active shards", onSix)
	b.noteOutcomes(name+", one active shard", onOne)
}

// loadInto returns a load on the first node that adds its results to total.
func (c *cluster) loadInto(total *tally, p protocol, connections int) load {
	return func(d time.Duration) float64 {
		run, err := p.load(connections, d, c.addr)
		c.must(err)
		total.add(run)
		return run.rate()
	}
}

// noteOutcomes records the throughput of a run, and the requests that did not succeed.
func (b *bench) noteOutcomes(name string, run tally) {
	b.note(none, run.rate(), "%s: reservations/s", name)
	b.note(none, run.rejectedPercent(), "%s: rejected with 409, %%", name)
	b.note(none, float64(run.failed()), "%s: 503, 504 and other errors", name)
}

// catalogueLatencyAndReads compares the ordinary catalog with the hot SKU for a single client, and for reads.
func (b *bench) catalogueLatencyAndReads(six *cluster) {
	latency := func(p protocol) load {
		return func(d time.Duration) float64 {
			run, err := p.load(1, d, six.addr)
			b.must(err)
			return run.p50().Seconds()
		}
	}
	latencies := b.inTurns(latency(catalogDemand.protocol), latency(reserve))
	b.note(atMost(2.2), latencies[0]/latencies[1], "six active shards: single-client latency, catalog ÷ hot SKU")
	rates := b.inTurns(b.load(ordinaryCatalog.readAvailability(), six.addr, 64), b.load(shown, six.addr, 64))
	b.note(atLeast(0.6), rates[0]/rates[1], "six active shards: availability reads, catalog ÷ hot SKU, 64 connections")
}

// catalogueInPostgres compares the ordinary catalog on one active shard with the same catalog in PostgreSQL.
func (b *bench) catalogueInPostgres() {
	b.stockade(func(c *cluster) {
		c.warmUp(reserve)
		b.postgres(postgres|replicated, func(withStandby Peer) {
			b.postgres(postgres, func(alone Peer) {
				for i, n := range connections {
					prepare(ordinaryCatalog, c)
					var run tally
					rates := b.inTurns(c.loadInto(&run, catalogDemand.protocol, n), sell(b.T, withStandby, n), sell(b.T, alone, n))
					b.noteOutcomes(fmt.Sprintf("catalog, %d connections", n), run)
					b.note(atLeast(4), rates[0]/rates[1], "catalog ÷ PostgreSQL, replicated, %d connections", n)
					b.note([]target{atLeast(4), atLeast(5)}[i], rates[0]/rates[2], "catalog ÷ PostgreSQL, unreplicated, %d connections", n)
				}
			})
		})
	})
}

// withPostgres starts PostgreSQL with the ordinary catalog, calls f, and then stops the server.
func (b *bench) postgres(which server, f func(Peer)) {
	b.Helper()
	s := servers(b, which)
	defer s.Close()
	p, err := openCatalogue(b.Context(), s)
	b.must(err)
	b.must(p.Stock(b.Context(), plenty()*len(connections)))
	f(p)
}

// pgCatalog is like pgOrder, but has many SKUs with few units each.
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

// Reserve implements Peer. A hash of the order's key selects the SKU.
func (p *pgCatalogue) Reserve(ctx context.Context, order string) (Outcome, error) {
	return p.take(ctx, order, fmt.Sprintf(`
WITH taken AS (UPDATE stock SET available = available - 1 WHERE sku = 'c-' || abs(hashtext($1)) %% %d AND available >= 1 RETURNING 1)
INSERT INTO orders (key, status, expires) SELECT $1, 'held', now() + interval '10 minutes' FROM taken`, catalogue), ordered)
}
