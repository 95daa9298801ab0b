package e2e

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"stockade/cmd/stockade/exporter"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/rounds"
	"stockade/internal/testutil/suite"
	"stockade/router/api"
)

// exporterLockKey is the key of the advisory lock that exporters take. It must not change between releases.
const exporterLockKey = `hashtext('stockade events'), hashtext('public')`

// TestPostgresTakeover lets several exporters compete for the same tables.
func TestPostgresTakeover(t *testing.T) {
	t.Parallel()
	suite.Require(t, suite.Full)
	db := startPostgres(t)
	db.waitUntilReady(t)
	for name, check := range map[string]func(t *testing.T, url string){
		"stale_writer":   checkStaleWriter,
		"newcomer":       checkNewcomerWaits,
		"renewal":        checkLeaseRenewal,
		"held_lock":      checkHeldLock,
		"frozen_halfway": checkFrozenHalfway,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db.exec(t, "postgres", fmt.Sprintf(`CREATE ROLE %s LOGIN`, name))
			db.exec(t, "postgres", fmt.Sprintf(`CREATE DATABASE %s OWNER %[1]s`, name))
			check(t, db.urlFor(name, name))
		})
	}
	t.Run("transaction_pooling", func(t *testing.T) {
		t.Parallel()
		checkStaleWriter(t, db.startTransactionPooler(t))
	})
}

// startTransactionPooler returns a URL at which all clients share two sessions of the server.
func (p *postgres) startTransactionPooler(t *testing.T) string {
	t.Helper()
	p.startPooler(t, "\npostgres = host=%s user=postgres pool_mode=transaction pool_size=2")
	return p.URL + "/pooler"
}

// checkStaleWriter replaces an exporter during a snapshot, when the cursor does not move.
func checkStaleWriter(t *testing.T, url string) {
	first := openTables(t, url, new(fakeCluster))
	first.write(cursorAt(1, 0), saleEvent("r", 1000))
	openSession(t, url, `UPDATE stockade_position SET cursor = cursor`) // Another exporter writes.

	stale := orderEvent(api.EventReservation, orderOf("r", api.StatusReserved, 0))
	if _, err := first.Write(t.Context(), []api.Event{stale}, cursorAt(1, 0)); err == nil {
		t.Error("the replaced exporter wrote, want an error")
	}
	first.expect("after the stale write", salesQuery, "sold 3")
	first.Close()
	if _, err := first.Open(t.Context()); err == nil {
		t.Error("the replaced exporter took over at once, want it to wait on standby")
	}
	first.restart()
	first.write(cursorAt(1, 0), saleEvent("later", 2000))
	first.expect("after the takeover", salesQuery, "sold 6")
}

// checkLeaseRenewal checks that a standby can see an exporter that has no events to write.
func checkLeaseRenewal(t *testing.T, url string) {
	const query = `SELECT xmin::text FROM stockade_position`
	w := openTables(t, url, new(fakeCluster))
	w.write(cursorAt(1, 1))
	version := queryValue[string](t, url, query)
	await.Eventually(t, "the exporter renews its lease", func() error {
		if queryValue[string](t, url, query) == version {
			return errors.New("the position is unchanged")
		}
		return nil
	})
	w.expect("after the renewal", `SELECT cursor FROM stockade_position`, cursorAt(1, 1))
	w.write(cursorAt(1, 2))
}

// checkNewcomerWaits starts a second exporter. It may take over only if a stall has delayed the first one's renewal.
func checkNewcomerWaits(t *testing.T, url string) {
	const minStall = 250 * time.Millisecond // The renewal has a second to spare, and consists of several queries.
	active := openTables(t, url, new(fakeCluster))
	rounds.Run(t, minStall, func(round *rounds.Round) {
		active.restart()
		newcomer := &exporter.Postgres{URL: url, Timeout: active.Timeout, Cluster: active.Cluster, Log: active.Log}
		defer newcomer.Close()
		opened := make(chan error, 1)
		go func() { // It stops when Open returns.
			_, err := newcomer.Open(t.Context())
			opened <- err
		}()
		for len(opened) == 0 {
			began := time.Now()
			// The query commits a record to the write-ahead log, as a renewal does.
			queryValue[string](t, url, `SELECT pg_logical_emit_message(true, 'test', '')::text`)
			round.RecordDelay("the database", time.Since(began))
			time.Sleep(minStall / 2)
		}
		round.ExpectUnlessStalled(<-opened != nil, "a new exporter took over, want it to leave the active one alone")
	})
	active.write(cursorAt(1, 1))
}

// openSession runs statements on a connection that stays open until the test ends.
func openSession(t *testing.T, url, sql string) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.PgConn().Conn().Close() })
	if _, err := conn.Exec(t.Context(), sql); err != nil {
		t.Fatal(err)
	}
	return conn
}

// checkHeldLock lets another session take the lock between two transactions of the exporter.
func checkHeldLock(t *testing.T, url string) {
	w := openTables(t, url, new(fakeCluster))
	holder := openSession(t, url, `SELECT pg_advisory_lock(`+exporterLockKey+`)`)
	if _, err := w.Write(t.Context(), []api.Event{saleEvent("r", 1000)}, cursorAt(1, 1)); err == nil {
		t.Error("the exporter wrote without the lock, want an error")
	}
	w.Close()
	if _, err := w.Open(t.Context()); err == nil {
		t.Error("the exporter opened the locked tables, want an error")
	}
	await.Eventually(t, "the standby does not keep the database from vacuuming", func() error {
		const query = `SELECT count(backend_xmin) FROM pg_stat_activity WHERE usename = current_user AND pid <> pg_backend_pid()`
		if n := queryValue[int](t, url, query); n > 0 {
			return fmt.Errorf("%d connections hold a snapshot", n)
		}
		return nil
	})
	holder.Close(t.Context())
	w.restart()
	w.expect("after the takeover", salesQuery, "")
}

// checkFrozenHalfway stops a client in the middle of a batch, where PostgreSQL's own timeout does not apply.
func checkFrozenHalfway(t *testing.T, url string) {
	frozen := openSession(t, url, `BEGIN; SELECT pg_advisory_xact_lock(`+exporterLockKey+`)`)
	batch := frozen.PgConn().StartPipeline(t.Context())
	batch.SendQueryParams(`SET LOCAL idle_in_transaction_session_timeout = 1`, nil, nil, nil, nil)
	if err := batch.Flush(); err != nil {
		t.Fatal(err)
	}
	openTables(t, url, new(fakeCluster)).write(cursorAt(1, 1))
}
