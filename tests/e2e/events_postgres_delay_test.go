package e2e

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
)

const (
	// dropOptionalPartsSQL leaves the tables as the first release created them.
	dropOptionalPartsSQL = `DROP TABLE stockade_movements, stockade_preorders;
		ALTER TABLE stockade_lines DROP shipped, DROP returned, DROP unshipped CASCADE;
		ALTER TABLE stockade_reservations DROP updated_at, DROP lost_at;
		ALTER TABLE stockade_skus DROP deleted_at`
	dropUnshippedSQL = `ALTER TABLE stockade_lines DROP unshipped CASCADE`

	// beginDumpSQL takes the locks that pg_dump holds for its whole run.
	beginDumpSQL = `BEGIN; LOCK stockade_lines, stockade_reservations, stockade_skus, stockade_position IN ACCESS SHARE MODE`
	// beginVacuumSQL takes the lock of a vacuum that the server does not cancel.
	beginVacuumSQL = `BEGIN; LOCK stockade_lines IN SHARE UPDATE EXCLUSIVE MODE`

	unshippedQuery     = `SELECT reservation || ' ' || coalesce(unshipped::text, 'null') FROM stockade_lines`
	pendingTablesQuery = `SELECT tablename::text FROM pg_tables WHERE tablename LIKE 'stockade_pending%'`
)

// TestPostgresDelayedColumns upgrades the tables while other sessions keep the exporter from adding columns.
func TestPostgresDelayedColumns(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts processes: make check")
	}
	db := startPostgres(t)
	db.waitUntilReady(t)
	db.exec(t, "postgres", `ALTER SYSTEM SET autovacuum_naptime = 1`)
	db.exec(t, "postgres", `SELECT pg_reload_conf()`)
	for name, check := range map[string]func(t *testing.T, db *postgres, database string){
		"dump":           checkUpgradeDuringDump,
		"report":         checkUpgradeDuringReport,
		"vacuum":         checkUpgradeDuringVacuum,
		"autovacuum":     checkUpgradeDuringAutovacuum,
		"older_exporter": checkOlderExporterDuringDelay,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db.exec(t, "postgres", `CREATE DATABASE `+name)
			check(t, db, name)
		})
	}
}

// openOldTables creates the tables, and removes parts of them. The sink is closed, and logs to the returned text.
func openOldTables(t *testing.T, url, dropSQL string) (*tableWriter, *strings.Builder) {
	t.Helper()
	w := openTables(t, url, &fakeCluster{backupAt: 2000})
	w.Close()
	openSession(t, url, dropSQL)
	log := new(strings.Builder)
	w.Log = slog.New(slog.NewTextHandler(log, nil))
	return w, log
}

// holdLocks starts a transaction that lasts until release is called.
func holdLocks(t *testing.T, url, beginSQL string) (release func()) {
	t.Helper()
	session := openSession(t, url, beginSQL)
	return func() {
		if _, err := session.Exec(t.Context(), `COMMIT`); err != nil {
			t.Fatal(err)
		}
	}
}

// writeUntilFilled writes checkpoints until the sink has added the delayed columns and dropped its pending tables.
func (w *tableWriter) writeUntilFilled(cursor string) {
	w.t.Helper()
	await.Eventually(w.t, "the delayed columns are filled", clitest.Timeout, func() error {
		w.write(cursor)
		if n := queryValue[int](w.t, w.URL, `SELECT count(*) FROM (`+pendingTablesQuery+`) AS pending`); n > 0 {
			return fmt.Errorf("%d pending tables remain", n)
		}
		return nil
	})
}

// unshippedSaleEvent returns the confirmation of an order of three units, none of which has shipped.
func unshippedSaleEvent(id string, at api.Time) api.Event {
	e := saleEvent(id, at)
	e.Data.Reservation.Unshipped = linesOf(3)
	return e
}

// checkUpgradeDuringDump delays every optional column. Afterward, the tables must equal those of an export without a delay.
func checkUpgradeDuringDump(t *testing.T, db *postgres, database string) {
	db.exec(t, "postgres", `CREATE DATABASE undelayed`)
	undelayed := openTables(t, db.urlFor("postgres", "undelayed"), &fakeCluster{backupAt: 2000})
	w, log := openOldTables(t, db.urlFor("postgres", database), dropOptionalPartsSQL)
	endDump := holdLocks(t, w.URL, beginDumpSQL)
	w.restart()
	writeValuesOfOptionalColumns(undelayed)
	writeValuesOfOptionalColumns(w)
	w.expect("during the dump", `SELECT id || ' ' || status FROM stockade_reservations`,
		"cart confirmed, lost canceled, old confirmed, returned confirmed")
	endDump()
	w.writeUntilFilled(cursorAt(2, 3))

	for _, query := range []string{
		`SELECT row(reservation, sku, quantity, shipped, returned, unshipped)::text FROM stockade_lines`,
		`SELECT row(id, status, updated_at)::text FROM stockade_reservations WHERE lost_at IS NULL`,
		`SELECT id FROM stockade_reservations WHERE lost_at = updated_at`,
		`SELECT row(sku, deleted_at)::text FROM stockade_skus`,
		`SELECT row(type, sku, quantity, reservation)::text FROM stockade_movements`,
	} {
		want := queryValue[string](t, undelayed.URL, `SELECT string_agg(line, ', ' ORDER BY line COLLATE "C") FROM (`+query+`) AS q (line)`)
		w.expect("after the dump", query, want)
	}
	if warnings := strings.Count(log.String(), "level=WARN"); warnings != 3 {
		t.Errorf("got %d warnings, want one for each of the three tables:\n%s", warnings, log)
	}
}

// writeValuesOfOptionalColumns writes events that set every optional column, with a restart and a restore in between.
func writeValuesOfOptionalColumns(w *tableWriter) {
	twoLines := []api.Line{{SKU: "a", Quantity: 3}, {SKU: "b", Quantity: 3}}
	cart := saleEvent("cart", 1000)
	cart.Data.Reservation.Lines = twoLines
	cart.Data.Reservation.Shipped = twoLines[1:]
	cart.Data.Reservation.Unshipped = twoLines[:1]
	w.write(cursorAt(1, 1), cart, unshippedSaleEvent("returned", 1000), unshippedSaleEvent("lost", 3000))
	w.restart()

	// The receipt of this shipment does not list the line that has shipped before.
	shipment := api.Receipt{ID: "cart", Lines: linesOf(1), Shipped: linesOf(1), Unshipped: linesOf(2)}
	w.write(cursorAt(1, 2), api.Event{Type: api.EventShippedLate, Timestamp: 1500, Data: api.EventData{Receipt: &shipment}},
		lateReturnEvent("returned", 1600))
	w.write(cursorAt(2, 1))

	deletion := skuEvent(api.EventSKUDeleted, "gone", 0)
	deletion.Timestamp = 4000
	w.write(cursorAt(2, 2), deletion, skuEvent(api.EventSKUDeleted, "back", 0), receiptEvent("old", 0))
	w.write(cursorAt(2, 3), skuEvent(api.EventSKUCreated, "back", 5))
}

// checkUpgradeDuringReport checks that the sink requests the lock only once, because all other queries wait behind that
// request. The sink must have committed its changes to other tables by then, because their locks could deadlock the report.
func checkUpgradeDuringReport(t *testing.T, db *postgres, database string) {
	const longerThanBackoff = 6 * time.Second
	// A sequence counts the attempts, because a rollback does not reset it.
	w, _ := openOldTables(t, db.urlFor("postgres", database), `
		ALTER TABLE stockade_skus DROP deleted_at;
		ALTER TABLE stockade_reservations DROP lost_at;
		CREATE SEQUENCE attempts;
		CREATE FUNCTION count_attempt() RETURNS event_trigger LANGUAGE plpgsql AS $$
			BEGIN PERFORM nextval('attempts') WHERE current_query() LIKE '%ALTER TABLE stockade_skus%'; END $$;
		CREATE EVENT TRIGGER count_attempt ON ddl_command_start WHEN TAG IN ('ALTER TABLE') EXECUTE FUNCTION count_attempt()`)
	holdLocks(t, w.URL, `BEGIN; SELECT FROM stockade_skus`)
	w.restart()
	w.expect("during the report", `SELECT count(lost_at)::text FROM stockade_reservations`, "0")
	w.restart()
	time.Sleep(longerThanBackoff)
	w.write(cursorAt(1, 1), skuEvent(api.EventSKUCreated, "a", 5))
	w.expect("during the report", `SELECT sku FROM stockade_skus`, "a")
	w.expect("during the report", `SELECT last_value || ' attempt' FROM attempts WHERE is_called`, "1 attempt")
}

// checkUpgradeDuringVacuum delays more rows than the sink fills in one transaction. Another process then adds the column.
func checkUpgradeDuringVacuum(t *testing.T, db *postgres, database string) {
	const orders = 10_500
	w, _ := openOldTables(t, db.urlFor("postgres", database), dropUnshippedSQL)
	endVacuum := holdLocks(t, w.URL, beginVacuumSQL)
	w.restart()
	var sales []api.Event
	for i := range orders {
		sales = append(sales, unshippedSaleEvent(fmt.Sprint(i), 1000))
	}
	w.write(cursorAt(1, 1), sales...)
	w.Close()
	endVacuum()

	successor := openTables(t, w.URL, new(fakeCluster))
	successor.writeUntilFilled(cursorAt(1, 1))
	successor.expect("after the vacuum", `SELECT count(*)::text FROM stockade_lines WHERE unshipped = 3`, fmt.Sprint(orders))
}

// checkUpgradeDuringAutovacuum checks that the sink waits until the server cancels an autovacuum. The table's settings slow
// the vacuum down, so that it takes as long as that of a large table.
func checkUpgradeDuringAutovacuum(t *testing.T, db *postgres, database string) {
	w, _ := openOldTables(t, db.urlFor("postgres", database), dropUnshippedSQL+`;
		ALTER TABLE stockade_lines SET (autovacuum_vacuum_cost_delay = 100, autovacuum_vacuum_cost_limit = 1)`)
	db.exec(t, database, `INSERT INTO stockade_lines (reservation, sku, quantity) SELECT n, 'a', 1 FROM generate_series(1, 60000) n;
		UPDATE stockade_lines SET shipped = 1`)
	await.Until(t, "autovacuum has locked the table", func() bool {
		return queryValue[bool](t, w.URL, `SELECT EXISTS (SELECT FROM pg_locks JOIN pg_stat_activity USING (pid)
			WHERE datname = current_database() AND relation = 'stockade_lines'::regclass AND backend_type = 'autovacuum worker')`)
	})
	w.restart()
	w.write(cursorAt(1, 1), unshippedSaleEvent("new", 1000))
	w.writeUntilFilled(cursorAt(1, 1))
	w.expect("after the upgrade", unshippedQuery+` WHERE reservation = 'new'`, "new 3")
}

// checkOlderExporterDuringDelay checks that a pending value is discarded if an older release has updated its row since.
func checkOlderExporterDuringDelay(t *testing.T, db *postgres, database string) {
	w, _ := openOldTables(t, db.urlFor("postgres", database), dropUnshippedSQL)
	endDump := holdLocks(t, w.URL, beginDumpSQL)
	w.restart()
	w.write(cursorAt(1, 1), unshippedSaleEvent("open", 1000), unshippedSaleEvent("shipped", 1000))
	db.exec(t, database, `UPDATE stockade_lines SET shipped = 3 WHERE reservation = 'shipped'`)
	endDump()
	w.writeUntilFilled(cursorAt(1, 1))
	w.expect("after the dump", unshippedQuery, "open 3, shipped null")
	w.expect("after the dump", packingQueryOfManual(t), "open 3")
}
