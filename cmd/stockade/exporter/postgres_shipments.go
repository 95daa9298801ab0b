package exporter

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"stockade/router/api"
)

// A shipment by time emits no event for its orders, and the tables do not show which lines its cutoff covers. An exchange,
// a canceled shipment or a pre-order changes when a line counts as sold. The sink therefore reads the orders that the
// shipment may have covered, and copies their shipped and unshipped units.
//
// A read can be newer than the stream. It changes no column from which movements are derived, so the events in between
// still apply. Such an event can bring back an older figure, but the change that made it obsolete has a later event too.
// Each shard emits its own event after the earlier events of its orders, so the order of the shards does not matter.

// These types of events exist only within the sink.
const (
	// eventOrderReread has the ID of an order, and its current shipped and unshipped units.
	eventOrderReread api.EventType = "order reread"
	// eventOrderPurged has the ID of a purged order, and the SKUs whose lines count as shipped.
	eventOrderPurged api.EventType = "order purged"
)

// saleTimeRounding is how much later than the sale the ended_at of a receipt can be.
const saleTimeRounding = time.Second

const (
	// selectUnshippedLinesSQL takes the condition for a line that may have unshipped units.
	selectUnshippedLinesSQL = `
SELECT r.id, array_agg(l.sku) FROM unnest($1::text[], $2::timestamptz[]) AS c (sku, sold_before)
JOIN stockade_lines l ON l.sku = c.sku JOIN stockade_reservations r ON r.id = l.reservation
WHERE r.status = 'confirmed' AND r.ended_at < c.sold_before AND %s GROUP BY r.id`
	mayBeUnshippedSQL         = `coalesce(l.unshipped, l.quantity) > 0`
	mayBeUnshippedByTotalsSQL = `l.quantity > 0 AND l.quantity + l.returned > l.shipped`
)

// cutoffs contains the time before which the sales of each SKU may have shipped.
type cutoffs map[string]time.Time

// coveredOrders contains the SKUs that a shipment by time may have covered, by reservation.
type coveredOrders map[string][]string

func isShipmentByTime(e api.Event) bool { return e.Type == api.EventShippedByTime }

// splitShipmentsByTime returns the latest cutoff of each SKU, and all other events.
func splitShipmentsByTime(events []api.Event) (cutoffs, []api.Event) {
	if !slices.ContainsFunc(events, isShipmentByTime) {
		return nil, events
	}
	latest := make(cutoffs)
	var others []api.Event
	for _, e := range events {
		if !isShipmentByTime(e) {
			others = append(others, e)
			continue
		}
		shipment := e.Data.Shipment
		if cutoff := shipment.SoldBefore.Time().Add(saleTimeRounding); cutoff.After(latest[shipment.SKU]) {
			latest[shipment.SKU] = cutoff
		}
	}
	return latest, others
}

// rereadShippedOrders updates the orders that shipments by time may have covered. It commits them in batches without a
// cursor, so an exporter that fails receives the shipments again, and continues with the remaining orders.
//
// The events that are about to be written would overwrite the update of their own orders. The function returns those
// updates instead, and the caller applies them after the events.
func (p *Postgres) rereadShippedOrders(ctx context.Context, shipped cutoffs, events []api.Event) ([]api.Event, error) {
	if len(shipped) == 0 || !p.optional.lineTotals {
		return nil, nil
	}
	stored, err := p.listCoveredOrders(ctx, shipped)
	if err != nil {
		return nil, err
	}
	pending := make(coveredOrders)
	for i := range events {
		id := reservationID(&events[i])
		if skus := slices.Concat(stored[id], shipped.coveredSKUs(&events[i])); len(skus) > 0 {
			pending[id] = append(pending[id], skus...)
		}
		delete(stored, id)
	}
	for ids := range slices.Chunk(slices.Sorted(maps.Keys(stored)), p.ordersPerCorrection()) {
		updates, err := p.readShipments(ctx, ids, stored)
		if err != nil {
			return nil, err
		}
		if err := p.commit(ctx, new(pgx.Batch), updates, ""); err != nil {
			return nil, err
		}
	}
	return p.readShipments(ctx, slices.Sorted(maps.Keys(pending)), pending)
}

// listCoveredOrders returns the stored orders that were sold before a cutoff, and may have unshipped units of its SKU. It
// needs one scan for all SKUs.
func (p *Postgres) listCoveredOrders(ctx context.Context, shipped cutoffs) (coveredOrders, error) {
	ctx, cancel := context.WithTimeout(ctx, scanTimeoutFactor*p.Timeout)
	defer cancel()
	var skus []string
	var times []time.Time
	for sku, cutoff := range shipped {
		skus = append(skus, sku)
		times = append(times, cutoff)
	}
	condition := mayBeUnshippedByTotalsSQL
	if p.optional.unshipped {
		condition = mayBeUnshippedSQL
	}
	type row struct {
		ID   string
		SKUs []string
	}
	rows, err := queryAll(ctx, p, pgx.RowToStructByPos[row], fmt.Sprintf(selectUnshippedLinesSQL, condition), skus, times)
	orders := make(coveredOrders, len(rows))
	for _, r := range rows {
		orders[r.ID] = r.SKUs
	}
	return orders, err
}

// coveredSKUs returns the SKUs of an event's order that the cutoffs may have covered. A SKU can occur more than once.
func (c cutoffs) coveredSKUs(e *api.Event) (skus []string) {
	var soldAt time.Time // A receipt lacks the time of the sale.
	if r := e.Data.Reservation; r != nil && e.Data.Receipt == nil {
		if r.Status != api.StatusConfirmed {
			return nil
		}
		soldAt = r.EndedAt.Time()
	}
	for _, lines := range lineLists(&e.Data) {
		for _, l := range lines {
			if cutoff, isShipped := c[l.SKU]; isShipped && soldAt.Before(cutoff) {
				skus = append(skus, l.SKU)
			}
		}
	}
	return skus
}

// readShipments reads orders from the cluster, and returns the events that update their lines.
func (p *Postgres) readShipments(ctx context.Context, ids []string, covered coveredOrders) ([]api.Event, error) {
	orders := make([]changedOrder, len(ids))
	for i, id := range ids {
		orders[i].ID = id
	}
	found, missing, err := p.readOrders(ctx, orders)
	if err != nil {
		return nil, err
	}
	var updates []api.Event
	for _, r := range found {
		if r.Status != api.StatusConfirmed { // A restore has undone the sale, and its correction follows.
			continue
		}
		units := &api.Reservation{ID: r.ID, Shipped: r.Shipped, Unshipped: r.Unshipped}
		updates = append(updates, api.Event{Type: eventOrderReread, Data: api.EventData{Reservation: units}})
	}
	for _, o := range missing {
		purged := &api.Reservation{ID: o.ID}
		for _, sku := range covered[o.ID] {
			purged.Lines = append(purged.Lines, api.Line{SKU: sku})
		}
		updates = append(updates, api.Event{Type: eventOrderPurged, Data: api.EventData{Reservation: purged}})
	}
	return updates, nil
}

// applyReread copies the shipped units of an order to its stored lines.
func (b *orderBatch) applyReread(r *api.Reservation) {
	o := b.findOrAdd(r.ID)
	totals := combineLines(nil, r.Shipped, nil)
	for sku, line := range o.lines {
		line.shipped = totals[sku].shipped
		o.lines[sku] = line
	}
}

// applyPurge marks the listed lines of a purged order as shipped.
func (b *orderBatch) applyPurge(r *api.Reservation) {
	o := b.findOrAdd(r.ID)
	for _, listed := range r.Lines {
		line, isStored := o.lines[listed.SKU]
		if !isStored {
			continue
		}
		line.shipped = max(line.shipped+line.unshipped.Int64, line.quantity)
		line.unshipped = pgtype.Int8{Valid: true}
		o.lines[listed.SKU] = line
	}
}
