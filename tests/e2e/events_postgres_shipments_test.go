package e2e

import (
	"fmt"
	"testing"

	"stockade/router/api"
)

const shippedUnitsQuery = `SELECT concat_ws(' ', reservation, sku, quantity, shipped, unshipped) FROM stockade_lines`

func shipmentByTimeEvent(sku string, soldBefore api.Time) api.Event {
	return api.Event{Type: api.EventShippedByTime, Data: api.EventData{Shipment: &api.ShipmentByTime{SKU: sku, SoldBefore: soldBefore}}}
}

// unshippedOrder returns a sale of three units, none of which has shipped.
func unshippedOrder(id string, soldAt api.Time) *api.Reservation {
	r := orderOf(id, api.StatusConfirmed, soldAt)
	r.Unshipped = linesOf(3)
	return r
}

// shippedOrder returns a sale of three units, all of which have shipped.
func shippedOrder(id string) *api.Reservation {
	r := orderOf(id, api.StatusConfirmed, 1000)
	r.Shipped = linesOf(3)
	r.Unshipped = []api.Line{}
	return r
}

// checkShipmentsByTime checks that the lines follow the cluster after a shipment by time, and that nothing else changes.
func checkShipmentsByTime(t *testing.T, db *postgres) {
	const cutoff = 10_000
	db.exec(t, "postgres", `CREATE DATABASE cutoffs`)
	cluster := &fakeCluster{unreadableID: "later"}
	w := openTables(t, db.urlFor("postgres", "cutoffs"), cluster)
	sale := func(id string) api.Event { return orderEvent(api.EventConfirmed, unshippedOrder(id, 1000)) }

	purged := unshippedOrder("purged", 1000)
	purged.Lines = append(purged.Lines, api.Line{SKU: "b", Quantity: 1})
	purged.Unshipped = purged.Lines
	w.write("c", skuEvent(api.EventSKUCreated, "a", 50), sale("stored"), sale("other-shard"), sale("returned"), sale("voided"),
		orderEvent(api.EventConfirmed, purged), orderEvent(api.EventConfirmed, unshippedOrder("later", 2*cutoff)),
		orderEvent(api.EventConfirmed, orderOf("unknown", api.StatusConfirmed, 1000)))

	// The cluster is ahead of the stream. It has a return and a canceled shipment that followed the cutoff.
	returned := shippedOrder("returned")
	returned.Lines = linesOf(2)
	returned.Returned = linesOf(1)
	cluster.reservations = []*api.Reservation{
		shippedOrder("stored"), shippedOrder("batch"), shippedOrder("unknown"), returned,
		unshippedOrder("voided", 1000), unshippedOrder("other-shard", 1000),
	}
	w.write("c", sale("batch"), shipmentByTimeEvent("a", cutoff))
	w.expect("after the first shard's event", shippedUnitsQuery, "batch a 3 3 0, later a 3 0 3, other-shard a 3 0 3, "+
		"purged a 3 3 0, purged b 1 0 1, returned a 3 3 0, stored a 3 3 0, unknown a 3 3 0, voided a 3 0 3")
	w.expect("after the first shard's event", `SELECT sku || ' ' || on_hand FROM stockade_skus`, "a 50")

	// An event from before the second shard's cutoff arrives in the same batch, and must not undo it.
	cluster.reservations = append(cluster.reservations, shippedOrder("other-shard"))
	partly := api.Receipt{ID: "other-shard", Lines: linesOf(1), Shipped: linesOf(1), Unshipped: linesOf(2)}
	voided := api.Receipt{ID: "voided", Lines: linesOf(3), Unshipped: linesOf(3)}
	w.write("c", api.Event{Type: api.EventShippedLate, Data: api.EventData{Receipt: &partly}}, shipmentByTimeEvent("a", cutoff))
	w.write("c", orderEvent(api.EventReturned, returned), api.Event{Type: api.EventShipmentCanceled, Data: api.EventData{Receipt: &voided}})
	w.expect("after all events", shippedUnitsQuery, "batch a 3 3 0, later a 3 0 3, other-shard a 3 3 0, "+
		"purged a 3 3 0, purged b 1 0 1, returned a 2 3 0, stored a 3 3 0, unknown a 3 3 0, voided a 3 0 3")
	w.expect("after all events", packingQueryOfManual(t), "later 3, purged 1, voided 3")
	w.expect("after all events", `SELECT type || ' ' || sum(quantity) FROM stockade_movements GROUP BY type`, "present 50, returned 1, sold 25")
}

// checkShipmentOfManyOrders checks that a failed read keeps the cursor before the shipment, and that the retry continues
// with the remaining orders.
func checkShipmentOfManyOrders(t *testing.T, db *postgres) {
	const cursorQuery = `SELECT cursor FROM stockade_position`
	const unshippedQuery = `SELECT count(*)::text FROM stockade_lines WHERE unshipped > 0`
	db.exec(t, "postgres", `CREATE DATABASE pickup`)
	cluster := &fakeCluster{unreadableID: "many-599"}
	w := openTables(t, db.urlFor("postgres", "pickup"), cluster)
	var sales []api.Event
	for i := range 600 {
		id := fmt.Sprintf("many-%03d", i)
		sales = append(sales, orderEvent(api.EventConfirmed, unshippedOrder(id, 1000)))
		cluster.reservations = append(cluster.reservations, shippedOrder(id))
	}
	w.write("before", sales...)

	shipment := shipmentByTimeEvent("a", 2000)
	if _, err := w.Write(t.Context(), []api.Event{shipment}, "after"); err == nil {
		t.Fatal("Write succeeded although an order was unreadable, want an error")
	}
	w.expect("after the failure", cursorQuery, "before")
	w.expect("after the failure", unshippedQuery, "100")

	cluster.unreadableID = "many-000" // This order is already correct, so the retry must not read it.
	w.restart()
	w.write("after", shipment)
	w.expect("after the retry", cursorQuery, "after")
	w.expect("after the retry", unshippedQuery, "0")
}
