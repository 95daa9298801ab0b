package e2e

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"stockade/cmd/stockade/exporter"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
)

// exec runs SQL statements in a database as the superuser.
func (p *postgres) exec(t *testing.T, database, sql string) {
	t.Helper()
	db, err := pgx.Connect(t.Context(), p.urlFor("postgres", database))
	if err == nil {
		_, err = db.Exec(t.Context(), sql)
		db.Close(t.Context())
	}
	if err != nil {
		t.Fatalf("executing %s failed: %v", sql, err)
	}
}

// waitUntilReady waits until the server accepts connections.
func (p *postgres) waitUntilReady(t *testing.T) {
	t.Helper()
	await.Eventually(t, "PostgreSQL accepts connections", clitest.Timeout, func() error {
		c, err := pgx.Connect(t.Context(), p.URL)
		if err == nil {
			err = c.Close(t.Context())
		}
		return err
	})
}

// urlFor returns the URL for connecting to a database with a role.
func (p *postgres) urlFor(role, database string) string {
	return fmt.Sprintf("postgres:///%s?user=%s&host=%s", database, role, p.Dir)
}

// queryValue returns the single value that a query selects. It also works through a transaction pooler.
func queryValue[T any](t *testing.T, url, sql string) (value T) {
	t.Helper()
	db, err := pgx.Connect(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close(t.Context())
	if err := db.QueryRow(t.Context(), sql, pgx.QueryExecModeExec).Scan(&value); err != nil {
		t.Fatalf("the query %s failed: %v", sql, err)
	}
	return value
}

// writeReservationEvent writes an event about a reservation of the given buyer to a sink.
func writeReservationEvent(to *exporter.Postgres, buyer string) error {
	_, err := to.Write(context.Background(), []api.Event{{ID: "0-1-0", Type: api.EventReserved, Data: api.EventData{
		Reservation: &api.Reservation{ID: "r1", Status: api.StatusReserved, BuyerID: buyer},
	}}}, "c1")
	return err
}

// checkLifeOfOrder writes the events of an order with the given number of lines, and checks the totals of its lines
// after each batch.
func checkLifeOfOrder(t *testing.T, s *exporter.Postgres, url string, size int) {
	t.Helper()
	id := fmt.Sprint("r", size)
	each := func(quantity int64) (lines []api.Line) {
		for i := 0; i < size && quantity > 0; i++ {
			lines = append(lines, api.Line{SKU: fmt.Sprintf("sku-%04d", i), Quantity: quantity})
		}
		return lines
	}
	order := func(shipped int64) *api.Reservation {
		return &api.Reservation{ID: id, Status: api.StatusConfirmed, Revision: 2, Lines: each(5), Shipped: each(shipped)}
	}
	receipt := func(units, shipped, returned int64) *api.Receipt {
		return &api.Receipt{ID: id, Lines: each(units), Shipped: each(shipped), Returned: each(returned)}
	}
	lateReturn := func(returned int64) api.EventData {
		units := &api.Reservation{ID: id, Status: api.StatusConfirmed, Lines: each(1)}
		return api.EventData{Reservation: units, Receipt: receipt(1, 0, returned)}
	}
	steps := []struct {
		kind api.EventType
		data []api.EventData
		want string // The quantity and the shipped and returned units of every line.
	}{
		{api.EventConfirmed, []api.EventData{{Reservation: order(0)}}, "5 0 0"},
		{api.EventShipped, []api.EventData{{Reservation: order(3)}}, "5 3 0"},
		{api.EventShipmentCanceled, []api.EventData{{Receipt: receipt(1, 2, 0)}}, "5 2 0"},
		{api.EventReservation, []api.EventData{{Reservation: order(0)}}, "5 0 0"}, // A canceled shipment was missed.
		{api.EventShippedLate, []api.EventData{{Receipt: receipt(4, 4, 0)}}, "5 4 0"},
		{api.EventShipmentCanceled, []api.EventData{{Receipt: receipt(4, 0, 0)}}, "5 0 0"},
		{api.EventReturnedLate, []api.EventData{lateReturn(1), lateReturn(2)}, "3 0 2"},
	}
	for i, step := range steps {
		var events []api.Event
		for k, data := range step.data {
			events = append(events, api.Event{ID: fmt.Sprint(id, "-", i, "-", k), Type: step.kind, Data: data})
		}
		if _, err := s.Write(t.Context(), events, "c"); err != nil {
			t.Fatal(err)
		}
		got := queryValue[string](t, url, `SELECT count(*) || ' × ' || string_agg(DISTINCT concat_ws(' ', quantity, shipped, returned), ', ')
			FROM stockade_lines WHERE reservation = '`+id+`'`)
		if want := fmt.Sprint(size, " × ", step.want); got != want {
			t.Errorf("after step %d (%s), the lines are %q, want %q", i, step.kind, got, want)
		}
	}
	got := queryValue[string](t, url, `SELECT string_agg(type || ' ' || units, ', ' ORDER BY type)
		FROM (SELECT type, sum(quantity) AS units FROM stockade_movements WHERE reservation = '`+id+`' GROUP BY type) totals`)
	if want := fmt.Sprintf("returned %d, sold %d", 2*size, 5*size); got != want {
		t.Errorf("the movements are %q, want %q", got, want)
	}
}

// TestPostgresSinkOnRealDatabases writes events to a real PostgreSQL server, including databases with unusual
// encodings, permissions and connection poolers.
func TestPostgresSinkOnRealDatabases(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts processes: make check")
	}
	db := startPostgres(t)
	db.waitUntilReady(t)
	open := func(t *testing.T, url string) *exporter.Postgres {
		t.Helper()
		return openTables(t, url, new(fakeCluster)).Postgres
	}

	t.Run("a restore", func(t *testing.T) { checkRestore(t, db) })
	t.Run("a restore without a backup time", func(t *testing.T) { checkRestoreWithoutBackupTime(t, db) })
	t.Run("a restore of purged orders", func(t *testing.T) { checkRestoreOfPurgedOrders(t, db) })
	t.Run("receipts", func(t *testing.T) { checkReceipts(t, db) })
	t.Run("unshipped units", func(t *testing.T) { checkUnshippedUnits(t, db) })
	t.Run("a replayed sale", func(t *testing.T) { checkReplayedSale(t, db) })
	t.Run("a return without totals", func(t *testing.T) { checkReturnWithoutTotals(t, db) })
	t.Run("the cost of a sale", func(t *testing.T) { checkCostOfSale(t, db) })
	t.Run("an upgrade during a report", func(t *testing.T) { checkUpgradeDuringReport(t, db) })
	t.Run("deleted SKUs", func(t *testing.T) { checkDeletedSKUs(t, db) })
	t.Run("tables of an earlier release", func(t *testing.T) { checkTablesOfEarlierRelease(t, db) })

	t.Run("tables of another cluster", func(t *testing.T) {
		db.exec(t, "postgres", `CREATE DATABASE earlier`)
		first := open(t, db.urlFor("postgres", "earlier"))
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
	})

	t.Run("LATIN1", func(t *testing.T) {
		db.exec(t, "postgres", `CREATE DATABASE old ENCODING 'LATIN1' TEMPLATE template0 LOCALE 'C'`)
		s := open(t, db.urlFor("postgres", "old"))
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
	})

	t.Run("a role that cannot create tables", func(t *testing.T) {
		db.exec(t, "postgres", `CREATE DATABASE strict`)
		open(t, db.urlFor("postgres", "strict")).Close()
		db.exec(t, "strict", `CREATE ROLE shop LOGIN;
			GRANT SELECT, INSERT, UPDATE ON stockade_reservations, stockade_lines, stockade_skus, stockade_position TO shop`)
		var s *exporter.Postgres
		await.Eventually(t, "the lock is free", clitest.Timeout, func() error {
			s = &exporter.Postgres{URL: db.urlFor("shop", "strict"), Timeout: clitest.Timeout, Cluster: new(fakeCluster), Log: slog.New(slog.DiscardHandler)}
			_, err := s.Open(t.Context())
			return err
		})
		defer s.Close()
		if err := writeReservationEvent(s, "b"); err != nil {
			t.Error(err)
		}
	})

	t.Run("movements", func(t *testing.T) {
		db.exec(t, "postgres", `CREATE DATABASE moves`)
		s, day := open(t, db.urlFor("postgres", "moves")), api.Time(24*3600*1000)
		events, n := []api.Event(nil), 0
		emit := func(kind api.EventType, at api.Time, d api.EventData) {
			n++
			events = append(events, api.Event{ID: strconv.Itoa(n), Type: kind, Timestamp: at, Data: d})
		}
		order := func(left, returned int64) api.EventData {
			r := &api.Reservation{ID: "r1", Status: api.StatusConfirmed, EndedAt: day, Lines: []api.Line{{SKU: "a", Quantity: left}}}
			if returned > 0 {
				r.Returned = []api.Line{{SKU: "a", Quantity: returned}}
			}
			return api.EventData{Reservation: r}
		}
		stock := func(onHand, change int64) api.EventData {
			return api.EventData{SKU: &api.SKUSummary{SKU: "a", OnHand: onHand}, Change: change}
		}
		flush := func() {
			if _, err := s.Write(t.Context(), events, "c"); err != nil {
				t.Fatal(err)
			}
			events = nil
		}
		emit(api.EventSKUCreated, day, stock(10, 10))
		emit(api.EventConfirmed, day, order(3, 0))
		emit(api.EventReturned, day, order(2, 1))
		flush()
		emit(api.EventSKUShipped, 2*day, stock(8, -2))
		emit(api.EventReturned, 2*day, order(1, 2))
		flush()
		emit(api.EventReservation, 3*day, order(0, 3)) // Some events were missed.
		emit(api.EventSKU, 3*day, stock(9, 0))
		emit(api.EventReservation, 3*day, order(0, 3))
		flush()
		const want = "1 created 10, 1 returned 1, 1 sold 3, 2 returned 1, 2 shipped -2, 3 present 1, 3 returned 1"
		if got := queryValue[string](t, db.urlFor("postgres", "moves"), `SELECT string_agg(line, ', ' ORDER BY line) FROM (
			SELECT extract(epoch FROM at)::bigint / 86400 || ' ' || type || ' ' || quantity AS line FROM stockade_movements) x`); got != want {
			t.Errorf("the movements are\n%s, want\n%s", got, want)
		}
	})

	t.Run("pre-orders", func(t *testing.T) {
		db.exec(t, "postgres", `CREATE DATABASE ahead`)
		s, lines := open(t, db.urlFor("postgres", "ahead")), []api.Line{{SKU: "a", Quantity: 1}}
		sold := func(id string, backordered []api.Line) api.Event {
			r := &api.Reservation{ID: id, Status: api.StatusConfirmed, BuyerID: "ann", Lines: lines, Backordered: backordered}
			return api.Event{ID: id, Type: api.EventConfirmed, Data: api.EventData{Reservation: r}}
		}
		ready := api.Event{ID: "e", Type: api.EventReady, Data: api.EventData{Receipt: &api.Receipt{ID: "r2", Lines: lines, ReadyAt: 7000}}}
		for _, events := range [][]api.Event{{sold("r1", nil), sold("r2", lines), sold("r3", lines)}, {ready}} {
			if _, err := s.Write(t.Context(), events, "c"); err != nil {
				t.Fatal(err)
			}
		}
		if got := queryValue[string](t, db.urlFor("postgres", "ahead"), `SELECT string_agg(concat_ws(' ', id, buyer_id, extract(epoch FROM ready_at)::int), ', ' ORDER BY id)
			FROM stockade_preorders JOIN stockade_reservations ON id = reservation`); got != "r2 ann 7, r3 ann" {
			t.Errorf("the pre-orders are %s, want r2 ann 7, r3 ann", got)
		}
	})

	t.Run("exchanges", func(t *testing.T) {
		db.exec(t, "postgres", `CREATE DATABASE sizes`)
		s := open(t, db.urlFor("postgres", "sizes"))
		exchanged := func(event, id string, small, medium int64) api.Event {
			r := &api.Receipt{ID: id, Lines: []api.Line{{SKU: "m", Quantity: medium}, {SKU: "s", Quantity: small}}}
			return api.Event{ID: event, Type: api.EventExchanged, Data: api.EventData{Receipt: r}}
		}
		sold := &api.Reservation{ID: "r1", Status: api.StatusConfirmed, BuyerID: "ann", Lines: []api.Line{{SKU: "s", Quantity: 2}}}
		returned := &api.Reservation{ID: "r1", Status: api.StatusConfirmed, Lines: []api.Line{{SKU: "m", Quantity: 1}}}
		for _, events := range [][]api.Event{
			{{ID: "1", Type: api.EventConfirmed, Data: api.EventData{Reservation: sold}}, exchanged("2", "r1", 1, 1)},
			{exchanged("3", "r1", 0, 3), {ID: "4", Type: api.EventReturnedLate, Data: api.EventData{Reservation: returned}}, exchanged("5", "older", 1, 1)},
		} {
			if _, err := s.Write(t.Context(), events, "c"); err != nil {
				t.Fatal(err)
			}
		}
		const want = "r1 m 2, r1 s 0; 1 sold s 2, 2 sold m 1, 2 returned s 1, 3 sold m 2, 3 returned s 1, 4 returned m 1"
		if got := queryValue[string](t, db.urlFor("postgres", "sizes"), `SELECT (SELECT string_agg(concat_ws(' ', reservation, sku, quantity), ', ' ORDER BY sku) FROM stockade_lines)
			|| '; ' || (SELECT string_agg(concat_ws(' ', event, type, sku, quantity), ', ' ORDER BY event, sku) FROM stockade_movements)`); got != want {
			t.Errorf("the tables have\n%s, want\n%s", got, want)
		}
	})

	t.Run("a line that is no longer listed", func(t *testing.T) {
		db.exec(t, "postgres", `CREATE DATABASE carts`)
		s := open(t, db.urlFor("postgres", "carts"))
		cart := func(kind api.EventType, id string, revision int64, skus ...string) api.Event {
			r := &api.Reservation{ID: id, Status: api.StatusReserved, Revision: revision}
			for _, sku := range skus {
				r.Lines = append(r.Lines, api.Line{SKU: sku, Quantity: 2})
			}
			return api.Event{Type: kind, Data: api.EventData{Reservation: r}}
		}
		// The exporter missed the change of r3, and learns of the order's lines from an exchange.
		exchanged := api.Event{Type: api.EventExchanged, Data: api.EventData{
			Receipt: &api.Receipt{ID: "r3", Lines: []api.Line{{SKU: "c", Quantity: 1}}},
		}}
		for _, events := range [][]api.Event{
			{cart(api.EventReserved, "r1", 0, "a", "b"), cart(api.EventReserved, "r2", 0, "a"), cart(api.EventReserved, "r3", 0, "a")},
			{cart(api.EventChanged, "r1", 2, "b", "c"), exchanged},
		} {
			if _, err := s.Write(t.Context(), events, "c"); err != nil {
				t.Fatal(err)
			}
		}
		const query = `SELECT string_agg(concat_ws(' ', reservation, sku, quantity), ', ' ORDER BY reservation, sku) FROM stockade_lines`
		const want = "r1 a 0, r1 b 2, r1 c 2, r2 a 2, r3 a 0, r3 c 1"
		if got := queryValue[string](t, db.urlFor("postgres", "carts"), query); got != want {
			t.Errorf("the lines are %q, want %q", got, want)
		}
	})

	t.Run("large orders", func(t *testing.T) {
		db.exec(t, "postgres", `CREATE DATABASE wholesale`)
		url := db.urlFor("postgres", "wholesale")
		s := open(t, url)
		for _, size := range []int{1, 33, 127, 128, 256, 2000} {
			checkLifeOfOrder(t, s, url, size)
		}
	})

	t.Run("a truncated event", func(t *testing.T) {
		db.exec(t, "postgres", `CREATE DATABASE cut`)
		s := open(t, db.urlFor("postgres", "cut"))
		event := api.Event{Type: api.EventReserved, Truncated: true, Data: api.EventData{Reservation: &api.Reservation{ID: "r1"}}}
		if _, err := s.Write(t.Context(), []api.Event{event}, "c"); err == nil {
			t.Error("the sink wrote a truncated event, want an error")
		}
	})

	t.Run("an untracked SKU", func(t *testing.T) {
		db.exec(t, "postgres", `CREATE DATABASE postage`)
		url := db.urlFor("postgres", "postage")
		events := []api.Event{
			{ID: "1", Type: api.EventSKUCreated, Data: api.EventData{SKU: &api.SKUSummary{SKU: "mug"}}},
			{ID: "2", Type: api.EventSKUCreated, Data: api.EventData{SKU: &api.SKUSummary{SKU: "postage", Tracked: new(false)}}},
		}
		if _, err := open(t, url).Write(t.Context(), events, "c"); err != nil {
			t.Fatal(err)
		}
		const query = `SELECT string_agg(sku, ' ') FROM stockade_skus WHERE policy @> '{"tracked": false, "low_at": 0}'`
		if got := queryValue[string](t, url, query); got != "postage" {
			t.Errorf("the untracked SKUs are %q, want postage", got)
		}
	})

	t.Run("a server that hangs", func(t *testing.T) {
		db.exec(t, "postgres", `CREATE DATABASE hangs`)
		s := open(t, db.urlFor("postgres", "hangs"))
		s.Timeout = 100 * time.Millisecond
		pid := queryValue[int](t, db.URL, `SELECT pid FROM pg_stat_activity WHERE datname = 'hangs'`)
		if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
			t.Fatal(err)
		}
		defer func() { _ = syscall.Kill(pid, syscall.SIGCONT) }()
		if err := writeReservationEvent(s, "b"); err == nil {
			t.Error("a write to a paused server succeeded, want a timeout")
		}
	})

	t.Run("PgBouncer", func(t *testing.T) {
		db.startPooler(t, `
session = host=%[1]s dbname=postgres user=postgres pool_mode=session
postgres = host=%[1]s user=postgres pool_mode=session connect_query='SET default_transaction_read_only = on'`)
		pooler := db.Dir + "/pooler"
		targets := func(database string) string {
			return fmt.Sprintf("postgres:///%s?user=postgres&host=%s", database, pooler)
		}
		await.Eventually(t, "PgBouncer accepts connections, and the lock is free", clitest.Timeout, func() error {
			s := &exporter.Postgres{URL: targets("session"), Timeout: clitest.Timeout, Cluster: new(fakeCluster), Log: slog.New(slog.DiscardHandler)}
			defer s.Close()
			_, err := s.Open(t.Context())
			return err
		})
		// The first of the two servers is read-only, like a standby.
		s := open(t, fmt.Sprintf("postgres:///postgres?user=postgres&host=%s,%s", pooler, db.Dir))
		if err := writeReservationEvent(s, "b"); err != nil {
			t.Error(err)
		}
	})
}

// startPooler runs PgBouncer in front of the server, with its socket in the subdirectory "pooler".
func (p *postgres) startPooler(t *testing.T, databases string) {
	t.Helper()
	program, err := exec.LookPath("pgbouncer")
	if err != nil {
		t.Skip("no PgBouncer: make deps installs it")
	}
	dir := filepath.Join(p.Dir, "pooler")
	config := filepath.Join(p.Dir, "pooler.ini")
	text := "[databases]" + fmt.Sprintf(databases, p.Dir) + "\n[pgbouncer]\nauth_type = any\nlisten_port = 5432\nunix_socket_dir = " + dir + "\n"
	if err := os.WriteFile(config, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if p.Credential != nil {
		if err := os.Chown(dir, int(p.Credential.Uid), int(p.Credential.Gid)); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.Command(program, config)
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: p.Credential}
	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
}
