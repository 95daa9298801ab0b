package e2e

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/suite"
	"stockade/router/api"
)

const (
	// dropOptionalPartsSQL leaves the tables as the first release created them.
	dropOptionalPartsSQL = `DROP TABLE stockade_movements, stockade_preorders;
		ALTER TABLE stockade_lines DROP shipped, DROP returned, DROP unshipped;
		ALTER TABLE stockade_reservations DROP updated_at, DROP lost_at;
		ALTER TABLE stockade_skus DROP deleted_at`
	dropUnshippedSQL = `ALTER TABLE stockade_lines DROP unshipped`

	// beginDumpSQL takes the locks that pg_dump holds for its whole run.
	beginDumpSQL = `BEGIN; LOCK stockade_lines, stockade_reservations, stockade_skus, stockade_position IN ACCESS SHARE MODE`
	// beginVacuumSQL takes the lock of a vacuum that the server does not cancel.
	beginVacuumSQL = `BEGIN; LOCK stockade_lines IN SHARE UPDATE EXCLUSIVE MODE`

	unshippedQuery = `SELECT reservation || ' ' || coalesce(unshipped::text, 'null') FROM stockade_lines`
)

// TestPostgresDelayedColumns upgrades the tables while other sessions keep the exporter from adding columns.
func TestPostgresDelayedColumns(t *testing.T) {
	t.Parallel()
	suite.Require(t, suite.Full)
	db := startPostgres(t)
	db.waitUntilReady(t)
	db.exec(t, "postgres", `ALTER SYSTEM SET autovacuum_naptime = 1`)
	db.exec(t, "postgres", `SELECT pg_reload_conf()`)
	for name, check := range map[string]func(t *testing.T, db *postgres, database string){
		"dump":          checkUpgradeDuringDump,
		"report":        checkUpgradeDuringReport,
		"vacuum":        checkUpgradeDuringVacuum,
		"autovacuum":    checkUpgradeDuringAutovacuum,
		"short_timeout": checkUpgradeWithStatementTimeout,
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

// writeUntilUpgraded writes checkpoints until the tables have all optional columns.
func (w *tableWriter) writeUntilUpgraded(cursor string) {
	w.t.Helper()
	const query = `SELECT count(*) = 6 FROM information_schema.columns WHERE table_name || '.' || column_name IN (
		'stockade_lines.shipped', 'stockade_lines.returned', 'stockade_lines.unshipped',
		'stockade_reservations.updated_at', 'stockade_reservations.lost_at', 'stockade_skus.deleted_at')`
	await.Until(w.t, "the delayed columns exist", func() bool {
		w.write(cursor)
		return queryValue[bool](w.t, w.URL, query)
	})
}

// unshippedSaleEvent returns the confirmation of an order of three units, none of which has shipped.
func unshippedSaleEvent(id string, at api.Time) api.Event {
	e := saleEvent(id, at)
	e.Data.Reservation.Unshipped = linesOf(3)
	return e
}

// checkUpgradeDuringDump delays every optional column. The other columns must equal those of an export without a delay.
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
	w.writeUntilUpgraded(cursorAt(2, 3))

	for _, query := range []string{
		`SELECT row(reservation, sku, quantity)::text FROM stockade_lines`,
		`SELECT row(id, status)::text FROM stockade_reservations`,
		`SELECT row(sku, on_hand)::text FROM stockade_skus`,
		`SELECT row(type, sku, quantity, reservation)::text FROM stockade_movements`,
	} {
		want := queryValue[string](t, undelayed.URL, `SELECT string_agg(line, ', ' ORDER BY line COLLATE "C") FROM (`+query+`) AS q (line)`)
		w.expect("after the dump", query, want)
	}
	w.write(cursorAt(2, 4), unshippedSaleEvent("new", 5000))
	w.expect("after the dump", unshippedQuery+` WHERE reservation IN ('new', 'returned')`, "new 3, returned null")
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

// checkUpgradeDuringVacuum checks that an order from the time of the delay can be packed, and that its next event fills the
// new column.
func checkUpgradeDuringVacuum(t *testing.T, db *postgres, database string) {
	w, _ := openOldTables(t, db.urlFor("postgres", database), dropUnshippedSQL)
	endVacuum := holdLocks(t, w.URL, beginVacuumSQL)
	w.restart()
	w.write(cursorAt(1, 1), unshippedSaleEvent("open", 1000), unshippedSaleEvent("shipped", 1000))
	endVacuum()
	w.writeUntilUpgraded(cursorAt(1, 1))

	shipment := api.Receipt{ID: "shipped", Lines: linesOf(3), Shipped: linesOf(1), Unshipped: linesOf(2)}
	w.write(cursorAt(1, 2), api.Event{Type: api.EventShippedLate, Timestamp: 1500, Data: api.EventData{Receipt: &shipment}})
	w.expect("after the vacuum", unshippedQuery, "open null, shipped 2")
	w.expect("after the vacuum", packingQueryOfManual(t), "open 3, shipped 2")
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
	w.writeUntilUpgraded(cursorAt(1, 1))
	w.write(cursorAt(1, 2), unshippedSaleEvent("new", 1000))
	w.expect("after the upgrade", unshippedQuery+` WHERE reservation = 'new'`, "new 3")
}

// checkUpgradeWithStatementTimeout checks that the export starts even if the server cancels the wait for a vacuum.
func checkUpgradeWithStatementTimeout(t *testing.T, db *postgres, database string) {
	w, _ := openOldTables(t, db.urlFor("postgres", database), dropUnshippedSQL)
	holdLocks(t, w.URL, beginVacuumSQL)
	db.exec(t, "postgres", `ALTER DATABASE `+database+` SET statement_timeout = '1s'`)
	await.Eventually(t, "the sink opens", func() error {
		w.Close()
		_, err := w.Open(t.Context())
		return err
	})
}
