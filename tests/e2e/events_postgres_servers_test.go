package e2e

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"syscall"
	"testing"
	"time"

	"stockade/cmd/stockade/exporter"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
)

// checkTablesOfAnotherCluster checks that the exporter rejects tables that another cluster has filled.
func checkTablesOfAnotherCluster(t *testing.T, db *postgres) {
	db.exec(t, "postgres", `CREATE DATABASE earlier`)
	first := openSink(t, db.urlFor("postgres", "earlier"))
	if err := writeReservationEvent(first, "ann"); err != nil {
		t.Fatal(err)
	}
	first.Close()
	other := exporter.Postgres{
		URL:     db.urlFor("postgres", "earlier"),
		Timeout: clitest.Timeout,
		Cluster: &fakeCluster{isForeign: true},
	}
	defer other.Close()
	if _, err := other.Open(t.Context()); err == nil || !strings.Contains(err.Error(), "another cluster") || !strings.Contains(err.Error(), "search_path") {
		t.Errorf("Open returned %v, want an error that mentions another cluster and search_path", err)
	}
}

// checkOwnSchema checks that the exporter uses no table of a later schema in its search_path.
func checkOwnSchema(t *testing.T, db *postgres) {
	db.exec(t, "postgres", `CREATE DATABASE shared`)
	db.exec(t, "shared", `CREATE SCHEMA "Staging"`)
	production := openTables(t, db.urlFor("postgres", "shared"), new(fakeCluster))
	production.write(cursorAt(1, 1), saleEvent("real", 1000))
	staging := openTables(t, db.urlFor("postgres", "shared")+"&search_path=%22Staging%22,public", new(fakeCluster))
	staging.write(cursorAt(2, 1), saleEvent("first test", 1000), saleEvent("second test", 1000))
	production.expect("in production", salesQuery, "sold 3")
	staging.expect("in staging", salesQuery, "sold 6")
}

// checkLossyEncoding checks that the exporter creates no tables in a database that cannot store all text.
func checkLossyEncoding(t *testing.T, db *postgres) {
	db.exec(t, "postgres", `CREATE DATABASE lossy ENCODING 'LATIN1' TEMPLATE template0 LOCALE 'C'`)
	sink := exporter.Postgres{URL: db.urlFor("postgres", "lossy"), Timeout: clitest.Timeout, Cluster: new(fakeCluster)}
	defer sink.Close()
	if _, err := sink.Open(t.Context()); err == nil || !strings.Contains(err.Error(), "ENCODING 'UTF8'") {
		t.Errorf("Open returned %v, want an error that asks for a database in UTF-8", err)
	}
	if tables := queryValue[int](t, sink.URL, `SELECT count(*) FROM pg_tables WHERE schemaname = 'public'`); tables != 0 {
		t.Errorf("the database has %d tables, want none", tables)
	}
}

// createLatin1Tables creates a database with the required tables, as releases up to 53c7f3d8 did in any encoding.
func (p *postgres) createLatin1Tables(t *testing.T, database string) {
	p.exec(t, "postgres", `CREATE DATABASE `+database+` ENCODING 'LATIN1' TEMPLATE template0 LOCALE 'C'`)
	p.exec(t, database, `
		CREATE TABLE stockade_reservations (id text PRIMARY KEY, status text NOT NULL, buyer_id text NOT NULL, reference text NOT NULL,
		  created_at timestamptz NOT NULL, expires_at timestamptz NOT NULL, ended_at timestamptz);
		CREATE TABLE stockade_lines (reservation text, sku text, quantity bigint NOT NULL, PRIMARY KEY (reservation, sku));
		CREATE TABLE stockade_skus (sku text PRIMARY KEY, on_hand bigint NOT NULL, safety_stock bigint NOT NULL, paused boolean NOT NULL,
		  version bigint NOT NULL, policy jsonb NOT NULL, created_at timestamptz NOT NULL, updated_at timestamptz NOT NULL);
		CREATE TABLE stockade_position (one boolean PRIMARY KEY DEFAULT true CHECK (one), cursor text NOT NULL)`)
}

// checkLatin1Database writes names that the encoding of existing tables cannot represent.
func checkLatin1Database(t *testing.T, db *postgres) {
	db.createLatin1Tables(t, "old")
	s := openSink(t, db.urlFor("postgres", "old"))
	if err := writeReservationEvent(s, "Łukasz Gänger"); err != nil {
		t.Fatal(err)
	}
	if buyer := queryValue[string](t, db.urlFor("postgres", "old")+"&client_encoding=UTF8", `SELECT buyer_id FROM stockade_reservations`); buyer != "?ukasz Gänger" {
		t.Errorf("the buyer is %q, want \"?ukasz Gänger\"", buyer)
	}
	if _, err := s.Write(t.Context(), []api.Event{{ID: "0-2-0", Type: api.EventBuyerErased, Data: api.EventData{BuyerID: "Łukasz Gänger"}}}, "c2"); err != nil {
		t.Fatal(err)
	}
	if buyer := queryValue[string](t, db.urlFor("postgres", "old"), `SELECT buyer_id FROM stockade_reservations`); buyer != "" {
		t.Errorf("the erased buyer is %q, want an empty string", buyer)
	}
	var events []api.Event
	for i, sku := range []string{"KOŁO-2", "KOŚO-2"} {
		events = append(events,
			api.Event{ID: fmt.Sprint("0-3-", i), Type: api.EventSKUCreated, Data: api.EventData{SKU: &api.SKUSummary{SKU: sku, OnHand: 1, Policy: api.Policy{LimitGroup: sku}}}},
			api.Event{ID: fmt.Sprint("0-4-", i), Type: api.EventConfirmed, Data: api.EventData{Reservation: &api.Reservation{
				ID: fmt.Sprint("p", i), Status: api.StatusConfirmed, Lines: []api.Line{{SKU: sku, Quantity: 1}},
			}}})
	}
	if _, err := s.Write(t.Context(), events, "c3"); err != nil {
		t.Fatal(err)
	}
	if skus := queryValue[string](t, db.urlFor("postgres", "old"), `SELECT string_agg(sku, ' ' ORDER BY sku) FROM stockade_skus JOIN stockade_lines USING (sku)`); skus != "KO<U+0141>O-2 KO<U+015A>O-2" {
		t.Errorf("the SKUs are %q, want both with escaped code points", skus)
	}
	if _, err := s.Write(t.Context(), []api.Event{shipmentByTimeEvent("茶", 1000)}, "c4"); err != nil {
		t.Errorf("a shipment by time returned %v, want success", err)
	}
}

// checkRestrictedRole writes to existing tables with a role that cannot create any.
func checkRestrictedRole(t *testing.T, db *postgres) {
	db.exec(t, "postgres", `CREATE DATABASE strict`)
	openSink(t, db.urlFor("postgres", "strict")).Close()
	db.exec(t, "strict", `CREATE ROLE shop LOGIN;
		GRANT SELECT, INSERT, UPDATE ON stockade_reservations, stockade_lines, stockade_skus, stockade_position TO shop`)
	var s *exporter.Postgres
	await.Eventually(t, "the lock is free", func() error {
		s = &exporter.Postgres{URL: db.urlFor("shop", "strict"), Timeout: clitest.Timeout, Cluster: new(fakeCluster), Log: slog.New(slog.DiscardHandler)}
		_, err := s.Open(t.Context())
		return err
	})
	defer s.Close()
	if err := writeReservationEvent(s, "b"); err != nil {
		t.Error(err)
	}
}

// checkHangingServer checks that a write to a paused server times out.
func checkHangingServer(t *testing.T, db *postgres) {
	db.exec(t, "postgres", `CREATE DATABASE hangs`)
	s := openSink(t, db.urlFor("postgres", "hangs"))
	s.Timeout = 100 * time.Millisecond
	pid := queryValue[int](t, db.URL, `SELECT pid FROM pg_stat_activity WHERE datname = 'hangs'`)
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = syscall.Kill(pid, syscall.SIGCONT) }()
	if err := writeReservationEvent(s, "b"); err == nil {
		t.Error("a write to a paused server succeeded, want a timeout")
	}
}

// checkPgBouncer connects through a session pooler, and past a read-only server.
func checkPgBouncer(t *testing.T, db *postgres) {
	db.startPooler(t, `
session = host=%[1]s dbname=postgres user=postgres pool_mode=session
postgres = host=%[1]s user=postgres pool_mode=session connect_query='SET default_transaction_read_only = on'`)
	pooler := db.Dir + "/pooler"
	targets := func(database string) string {
		return fmt.Sprintf("postgres:///%s?user=postgres&host=%s", database, pooler)
	}
	await.Eventually(t, "PgBouncer accepts connections, and the lock is free", func() error {
		s := &exporter.Postgres{URL: targets("session"), Timeout: clitest.Timeout, Cluster: new(fakeCluster), Log: slog.New(slog.DiscardHandler)}
		defer s.Close()
		_, err := s.Open(t.Context())
		return err
	})
	// The first of the two servers is read-only, like a standby.
	s := openSink(t, fmt.Sprintf("postgres:///postgres?user=postgres&host=%s,%s", pooler, db.Dir))
	if err := writeReservationEvent(s, "b"); err != nil {
		t.Error(err)
	}
}

// writeReservationEvent writes an event about a reservation of the given buyer to a sink.
func writeReservationEvent(to *exporter.Postgres, buyer string) error {
	_, err := to.Write(context.Background(), []api.Event{{ID: "0-1-0", Type: api.EventReserved, Data: api.EventData{
		Reservation: &api.Reservation{ID: "r1", Status: api.StatusReserved, BuyerID: buyer},
	}}}, "c1")
	return err
}
