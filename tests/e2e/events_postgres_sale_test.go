package e2e

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/router/api"
)

// checkReplayedSale writes the events of an order twice. That happens if the exporter is pointed at a restored copy of
// its cluster, and then at the original again.
func checkReplayedSale(t *testing.T, db *postgres) {
	db.exec(t, "postgres", `CREATE DATABASE replayed`)
	w := openTables(t, db.urlFor("postgres", "replayed"), new(fakeCluster))
	for cluster := range byte(2) {
		w.write(cursorAt(cluster, 1), orderEvent(api.EventReserved, orderOf("r", api.StatusReserved, 0)), saleEvent("r", 1000))
		w.expect("after the confirmation", salesQuery, "sold 3")
	}
}

// checkReturnWithoutTotals writes a return as a cluster without a return window reports it.
func checkReturnWithoutTotals(t *testing.T, db *postgres) {
	db.exec(t, "postgres", `CREATE DATABASE no_totals`)
	w := openTables(t, db.urlFor("postgres", "no_totals"), new(fakeCluster))
	returned := orderOf("r", api.StatusConfirmed, 1000)
	returned.Lines = linesOf(2)
	w.write(cursorAt(1, 1), saleEvent("r", 1000), orderEvent(api.EventReturned, returned))
	w.expect("after the return", salesQuery, "returned 1, sold 3")
}

// checkCostOfSale starts a sale on tables that are still small. Each order must be written once, and the sink must stop
// scanning the tables when they grow.
func checkCostOfSale(t *testing.T, db *postgres) {
	const quietOrders, saleOrders = 10, 3000
	db.exec(t, "postgres", `CREATE DATABASE sale`)
	w := openTables(t, db.urlFor("postgres", "sale"), new(fakeCluster))
	db.exec(t, "sale", `ANALYZE; ALTER TABLE stockade_lines SET (autovacuum_enabled = false)`)
	for i := range quietOrders {
		w.write(cursorAt(1, 1), saleEvent(fmt.Sprint("quiet", i), 1000))
	}
	var events []api.Event
	for i := range saleOrders {
		events = append(events, saleEvent(fmt.Sprint(i), 1000))
	}
	w.write(cursorAt(1, 1), events[1:]...)
	w.write(cursorAt(1, 1), events[0])
	w.Close() // The server publishes the statistics of a connection when it ends.
	const orders = quietOrders + saleOrders
	statistic := func(column, table string) int {
		return queryValue[int](t, w.URL, `SELECT `+column+` FROM pg_stat_user_tables WHERE relname = 'stockade_`+table+`'`)
	}
	await.Eventually(t, "the statistics are complete", func() error {
		if n := statistic("n_tup_ins", "lines") + statistic("n_tup_ins", "reservations"); n != 2*orders {
			return fmt.Errorf("they count %d rows", n)
		}
		return nil
	})
	if n := statistic("n_tup_upd", "reservations"); n != 0 {
		t.Errorf("the sale updated %d new reservations, want none", n)
	}
	if n := statistic("seq_tup_read", "lines"); n >= saleOrders {
		t.Errorf("the sale of %d orders scanned %d lines, want index lookups once the table has grown", orders, n)
	}
	w.expect("after the sale", `SELECT id FROM stockade_reservations WHERE updated_at IS NULL`, "")
}

// checkPartialUpgrade checks the log of a role that can create the missing tables, but cannot add a column.
func checkPartialUpgrade(t *testing.T, db *postgres) {
	db.exec(t, "postgres", `CREATE DATABASE partial`)
	w := openTables(t, db.urlFor("postgres", "partial"), new(fakeCluster))
	db.exec(t, "partial", `DROP TABLE stockade_movements, stockade_preorders;
		ALTER TABLE stockade_skus DROP deleted_at;
		CREATE ROLE creator LOGIN;
		GRANT CREATE ON SCHEMA public TO creator;
		GRANT SELECT, INSERT, UPDATE ON ALL TABLES IN SCHEMA public TO creator`)
	var log strings.Builder
	w.URL = db.urlFor("creator", "partial")
	w.Log = slog.New(slog.NewTextHandler(&log, nil))
	w.restart()
	w.expect("after the upgrade", `SELECT count(*)::text FROM stockade_preorders`, "0")
	if warnings := strings.Count(log.String(), "deleted_at"); warnings != 1 {
		t.Errorf("got %d warnings about the missing column, want 1:\n%s", warnings, &log)
	}
}
