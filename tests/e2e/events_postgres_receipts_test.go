package e2e

import (
	"errors"
	"runtime/debug"
	"sync"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/router"
	"stockade/router/api"
	"stockade/tests/harness/agedshop"
	"stockade/tests/harness/proctest"
)

// receiptEvent describes an order of three units that is past the retention period.
func receiptEvent(id string, returned int64) api.Event {
	r := &api.Reservation{ID: id, Status: api.StatusConfirmed, EndedAt: 2000, Lines: linesOf(3 - returned), Returned: linesOf(returned)}
	return api.Event{Type: api.EventReservation, Timestamp: 9000, Data: api.EventData{Reservation: r, FromReceipt: true}}
}

// checkReceipts writes receipts for each state in which a gap can leave an order.
func checkReceipts(t *testing.T, db *postgres) {
	db.exec(t, "postgres", `CREATE DATABASE receipts`)
	w := openTables(t, db.urlFor("postgres", "receipts"), new(fakeCluster))
	open := orderOf("open", api.StatusReserved, 0)
	open.BuyerID = "bob"
	open.Reference = "order-1"
	secondReturn := lateReturnEvent("missed-return", 3000)
	secondReturn.Data.Receipt.Returned = linesOf(2)
	w.write(cursorAt(1, 1), saleEvent("correct", 1000), saleEvent("missed-return", 1000), secondReturn,
		orderEvent(api.EventReserved, open), lateReturnEvent("open", 3000), lateReturnEvent("returned-before", 3000))
	const versionQuery = `SELECT xmin::text FROM stockade_reservations WHERE id = 'correct'`
	version := queryValue[string](t, w.URL, versionQuery)
	w.restart()
	w.write(cursorAt(1, 2), receiptEvent("missing", 0), lateReturnEvent("returned-during", 3000))
	for _, when := range []string{"after the receipts", "after the same receipts again"} {
		w.write(cursorAt(1, 3), receiptEvent("correct", 0), receiptEvent("missed-return", 2), receiptEvent("open", 1),
			receiptEvent("returned-before", 1), receiptEvent("returned-during", 1))
		w.expect(when, orderStatesQuery, "correct confirmed ann 3 0 0, missed-return confirmed ann 1 0 2, missing confirmed 3 0 0, "+
			"open confirmed bob 2 0 1, returned-before confirmed 2 0 1, returned-during confirmed 2 0 1")
		w.expect(when, `SELECT concat_ws(' ', id, nullif(reference, ''), extract(epoch FROM ended_at)::int)
			FROM stockade_reservations WHERE buyer_id <> ''`, "correct 1, missed-return 1, open order-1 2")
		w.expect(when, salesQuery, "returned 5, sold 18")
		w.expect(when, versionQuery, version)
	}
	withoutTotals := receiptEvent("open", 1)
	withoutTotals.Data.Reservation.Returned = nil
	w.write(cursorAt(1, 4), withoutTotals)
	w.expect("after a receipt without totals", salesQuery, "returned 5, sold 18")
}

// TestPostgresGetsOldOrders restores a shop whose orders the tables lack, and exports them during a sale. The database
// stalls meanwhile, and the exporter is killed. OLD_ORDERS sets the size of the shop. The test logs the sale's latency.
func TestPostgresGetsOldOrders(t *testing.T) {
	t.Parallel()
	suite.Require(t, suite.Full)
	orders := int(numberFromEnv(t, "OLD_ORDERS", 20_000))
	timeout := 2*clitest.Timeout + time.Duration(orders)*time.Millisecond
	shop := agedshop.Generate(t, agedshop.Config{Orders: orders})
	backup := shop.BackupFile(t)
	var units int64
	for _, sold := range shop.UnitsSold {
		units += sold
	}
	debug.FreeOSMemory() // The nodes need the memory of the generated ledgers.
	nodes := proctest.NewNodes(t.TempDir())
	for _, p := range nodes {
		p.StartWithCleanup(t)
	}
	proctest.StartAll(t, nodes)
	for _, args := range [][]string{{"restore", "--yes", backup}, {"cluster", "resume-sales", "--allow", "missing-orders"}} {
		proctest.RunCommand(t, append(args, "--ops-url", "http://"+nodes[0].Ops)...).ExpectCodeAndStderr(t, clitest.ExitOK)
	}

	db := startPostgres(t)
	tables := openTables(t, db.URL, new(fakeCluster))
	tables.write(cursorAt(1, 1)) // The cursor is from before the restore.
	tables.Close()
	// The database stalls once it has some old orders, for as long as the test holds a lock.
	stall := openSession(t, db.URL, `SELECT pg_advisory_lock(1);
		CREATE FUNCTION stall() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			PERFORM pg_advisory_xact_lock(1) FROM stockade_reservations WHERE buyer_id = '' AND status = 'confirmed' LIMIT 1;
			RETURN NULL;
		END $$;
		CREATE TRIGGER stall BEFORE INSERT ON stockade_reservations EXECUTE FUNCTION stall()`)

	buyers := newExportBuyers(t, nodes[0])
	stopSale := buyers.startSteadySale(t, "before the export")
	time.Sleep(min(time.Duration(orders)*50*time.Microsecond, 20*time.Second))
	stopSale()
	stopSale = buyers.startSteadySale(t, "during the export")
	defer stopSale()
	exporter := startExporter(t, proctest.CurrentBinary(t), nodes[0], "--to", db.URL, "--after", cursorOfCluster(t, nodes[0]))
	await.EventuallyWithin(t, "the database stalls", timeout, func() error {
		if queryValue[bool](t, db.URL, `SELECT bool_and(granted) FROM pg_locks WHERE locktype = 'advisory'`) {
			return errors.New("the exporter is not waiting")
		}
		return nil
	})
	exporter.Kill(t)
	stall.Close(t.Context())
	observer := openSession(t, db.URL, `DROP TRIGGER stall ON stockade_reservations`)
	exporter.Start(t)
	await.EventuallyWithin(t, "the exporter has written all receipts", timeout, func() error {
		var cursor string
		err := observer.QueryRow(t.Context(), `SELECT cursor FROM stockade_position`).Scan(&cursor)
		if err == nil && router.DecodeEventCursor(cursor).AwaitsReceipts() {
			return errors.New("some remain")
		}
		return err
	})
	stopSale()
	await.EventuallyWithin(t, "the tables have all orders", timeout, func() error {
		return db.compareSales(t.Context(), orders+len(buyers.confirmed), units+int64(len(buyers.confirmed)))
	})
	t.Logf("the exporter's log:\n%s", exporter.LogTail())
}

// startSteadySale starts up to 400 checkouts per second. The returned function stops them, and logs their latency.
func (b *exportBuyers) startSteadySale(t *testing.T, phase string) (stop func()) {
	run := b.start(t, fromCallers(8, 20*time.Millisecond))
	return sync.OnceFunc(func() {
		run.stop()
		run.expectNoFailures(t, "checkouts "+phase)
		t.Logf("%s: %d checkouts in %v, median %v, p99 %v, maximum %v",
			phase, run.succeeded, run.duration, run.latency(50), run.latency(99), run.latency(100))
	})
}
