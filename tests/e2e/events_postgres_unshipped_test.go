package e2e

import (
	"slices"
	"strings"
	"testing"

	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/tests/harness/proctest"
)

// packingQueryOfManual returns the manual's packing list, with each row as one text.
func packingQueryOfManual(t *testing.T) string {
	t.Helper()
	queries := testfile.CodeBlocks(t, proctest.RepositoryRoot+"/docs/selling/postgresql.md", "sql")
	at := slices.IndexFunc(queries, func(query string) bool { return strings.Contains(query, "stockade_preorders") })
	if at < 0 {
		t.Fatal("the manual has no query of stockade_preorders")
	}
	return `SELECT concat_ws(' ', reservation, units) FROM (` + strings.TrimRight(queries[at], ";\n") + `) AS packing`
}

// checkUnshippedUnits follows orders of three units through an upgrade of the tables. The first event has no such figure.
func checkUnshippedUnits(t *testing.T, db *postgres) {
	const column = `SELECT reservation || ' ' || coalesce(unshipped::text, 'null') FROM stockade_lines`
	packingList := packingQueryOfManual(t)
	none := []api.Line{}
	preorder := func(id string, unshipped []api.Line) api.Event {
		r := orderOf(id, api.StatusConfirmed, 1000)
		r.ReadyAt, r.Unshipped = 2000, unshipped
		return orderEvent(api.EventConfirmed, r)
	}
	late := func(kind api.EventType, receipt api.Receipt) api.Event {
		e := api.Event{Type: kind, Data: api.EventData{Receipt: &receipt}}
		if kind == api.EventReturnedLate {
			e.Data.Reservation = &api.Reservation{ID: receipt.ID, Status: api.StatusConfirmed, Lines: receipt.Lines}
		}
		return e
	}

	db.exec(t, "postgres", `CREATE DATABASE packing`)
	w := openTables(t, db.urlFor("postgres", "packing"), new(fakeCluster))
	w.write("c", preorder("old", nil))
	db.exec(t, "packing", `ALTER TABLE stockade_lines DROP unshipped`)
	w.restart()
	waiting := preorder("waiting", linesOf(3))
	waiting.Data.Reservation.ReadyAt = 0
	waiting.Data.Reservation.Backordered = linesOf(1)
	w.write("c", preorder("owed", linesOf(3)), preorder("done", linesOf(3)), waiting)
	w.expect("after the upgrade", column, "done 3, old null, owed 3, waiting 3")
	w.expect("after the upgrade", packingList, "done 3, old 3, owed 3")

	// Two units of each order ship. One buyer sends a unit back, and the other cancels the third unit.
	for id, unshipped := range map[string][]api.Line{"owed": linesOf(1), "done": none} {
		shipment := api.Receipt{ID: id, Lines: linesOf(2), Shipped: linesOf(2), Unshipped: linesOf(1)}
		refund := api.Receipt{ID: id, Lines: linesOf(1), Shipped: linesOf(2), Returned: linesOf(1), Unshipped: unshipped}
		w.write("c", late(api.EventShippedLate, shipment), late(api.EventReturnedLate, refund))
	}
	w.expect("after the returns", column, "done 0, old null, owed 1, waiting 3")
	w.expect("after the returns", packingList, "old 3, owed 1")

	snapshot := preorder("old", linesOf(3))
	snapshot.Type, snapshot.Data.FromReceipt = api.EventReservation, true
	w.write("c", snapshot, late(api.EventShippedLate, api.Receipt{ID: "owed", Lines: linesOf(1)}))
	w.expect("after a snapshot, and a shipment without totals", column, "done 0, old 3, owed null, waiting 3")

	// A return of a shipped unit changes the row, but not its unshipped units.
	shipment := api.Receipt{ID: "old", Lines: linesOf(1), Shipped: linesOf(2), Unshipped: linesOf(1)}
	refund := api.Receipt{ID: "old", Lines: linesOf(1), Shipped: linesOf(2), Returned: linesOf(1), Unshipped: linesOf(1)}
	w.write("c", late(api.EventShipmentCanceled, shipment))
	w.write("c", late(api.EventReturnedLate, refund))
	w.expect("after the return of a shipped unit", column, "done 0, old 1, owed null, waiting 3")

	// An order that never waited for stock has no row in stockade_preorders.
	inStock := orderOf("in-stock", api.StatusConfirmed, 1000)
	inStock.Unshipped = linesOf(3)
	w.write("c", orderEvent(api.EventConfirmed, inStock), orderEvent(api.EventCanceled, orderOf("unpaid", api.StatusCanceled, 1000)))
	w.expect("after an ordinary sale and a cancellation", packingList, "in-stock 3, old 1")

	postage := skuEvent(api.EventSKUCreated, "postage", 0)
	postage.Data.SKU.Tracked = new(false)
	withPostage := orderOf("with-postage", api.StatusConfirmed, 1000)
	withPostage.Lines = append(withPostage.Lines, api.Line{SKU: "postage", Quantity: 1})
	withPostage.Unshipped = withPostage.Lines
	w.write("c", postage, orderEvent(api.EventConfirmed, withPostage))
	w.expect("after a sale with postage", packingList, "in-stock 3, old 1, with-postage 3")
}
