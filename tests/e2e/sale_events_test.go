package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"sync"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/router/api"
	"stockade/router/client"
)

// checkExports waits until PostgreSQL and the webhook have exactly Stockade's reservations and stock, and the webhook
// has exactly the events of the stream.
func (s *wholeSale) checkExports(t *testing.T, reservations []api.Reservation, stock map[string]api.Sums) {
	t.Helper()
	stockade := newSaleRecords("Stockade")
	for _, r := range reservations {
		stockade.entries[r.ID] = describeReservation(&r)
	}
	for sku, sums := range stock {
		stockade.entries[sku] = describeStock(sums.OnHand, sums.OnHand, sums.Committed)
	}
	await.Eventually(t, "PostgreSQL matches Stockade", func() error {
		return stockade.compare("reservations and SKUs", s.exporters.readTables(t))
	})
	readStream := s.followEvents(t)
	await.Eventually(t, "the webhook matches Stockade", func() error {
		deliveries := s.exporters.receiver.received()
		events, state := replayDeliveries(t, deliveries)
		return errors.Join(
			stockade.compare("reservations and SKUs", state),
			readStream().compare("events", events),
			expectRedeliveries(deliveries, s.interruptedDeliveries),
		)
	})
	t.Logf("the webhook received %d events in %d deliveries", len(readStream().entries), len(s.exporters.receiver.received()))
}

func describeStock(onHand, sumOfMovements, sold int64) string {
	return fmt.Sprintf("%d on hand, %d received, %d sold", onHand, sumOfMovements, sold)
}

func describeEvent(t *testing.T, event api.Event) string {
	event.Cursor = "" // A webhook's events have no cursor.
	text, err := json.Marshal(event)
	if err != nil {
		t.Errorf("encode the event %s: %v", event.ID, err)
	}
	return string(text)
}

// readTables returns the reservations and SKUs in PostgreSQL.
func (e *saleExporters) readTables(t *testing.T) saleRecords {
	t.Helper()
	tables := newSaleRecords("PostgreSQL")
	for _, r := range queryValue[[]api.Reservation](t, e.db.URL, `SELECT coalesce(json_agg(r), '[]') FROM (
		SELECT id, status, buyer_id, reference,
			(SELECT json_agg(json_build_object('sku', sku, 'quantity', quantity)) FROM stockade_lines WHERE reservation = id) AS lines
		FROM stockade_reservations) r`) {
		tables.entries[r.ID] = describeReservation(&r)
	}
	type skuRow struct {
		SKU                    string
		OnHand, Received, Sold int64
	}
	for _, row := range queryValue[[]skuRow](t, e.db.URL, `SELECT coalesce(json_agg(s), '[]') FROM (
		SELECT sku, on_hand AS onhand,
			sum(quantity) FILTER (WHERE reservation IS NULL) AS received,
			sum(CASE type WHEN 'sold' THEN quantity WHEN 'returned' THEN -quantity END) AS sold
		FROM stockade_skus JOIN stockade_movements USING (sku) GROUP BY sku, on_hand) s`) {
		tables.entries[row.SKU] = describeStock(row.OnHand, row.Received, row.Sold)
	}
	return tables
}

// replayDeliveries discards duplicates by event ID, as a webhook's endpoint must. It returns the remaining events, and
// the reservations and SKUs that result from them.
func replayDeliveries(t *testing.T, deliveries []api.Event) (events, state saleRecords) {
	t.Helper()
	events, state = newSaleRecords("the webhook"), newSaleRecords("the webhook")
	reservations := make(map[string]*api.Reservation)
	onHand, received, sold := make(map[string]int64), make(map[string]int64), make(map[string]int64)
	for _, event := range deliveries {
		text := describeEvent(t, event)
		if first, isDuplicate := events.entries[event.ID]; isDuplicate {
			if text != first {
				t.Fatalf("the webhook received two events with one ID:\n%s\n%s", first, text)
			}
			continue
		}
		events.entries[event.ID] = text
		if r := event.Data.Reservation; r != nil {
			reservations[r.ID] = r
		}
		if sku := event.Data.SKU; sku != nil {
			onHand[sku.SKU] = sku.OnHand
			received[sku.SKU] += event.Data.Change
		}
	}
	for id, r := range reservations {
		state.entries[id] = describeReservation(r)
		for _, line := range r.Lines {
			if r.Status == api.StatusConfirmed {
				sold[line.SKU] += line.Quantity
			}
		}
	}
	for sku := range onHand {
		state.entries[sku] = describeStock(onHand[sku], received[sku], sold[sku])
	}
	return events, state
}

// expectRedeliveries returns an error unless each of the events was delivered more than once.
func expectRedeliveries(deliveries []api.Event, eventIDs []string) error {
	counts := make(map[string]int)
	for _, event := range deliveries {
		counts[event.ID]++
	}
	for _, id := range eventIDs {
		if counts[id] < 2 {
			return fmt.Errorf("the event %s got no response, but was not delivered again", id)
		}
	}
	return nil
}

// followEvents reads the event stream from its oldest event until the test ends. The function that it returns lists
// the events so far.
func (s *wholeSale) followEvents(t *testing.T) func() saleRecords {
	t.Helper()
	reader, err := client.New(client.Config{Nodes: s.cluster.dataURLs(), Token: s.cluster.readToken, TLS: s.cluster.tls})
	if err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	var reading sync.WaitGroup
	events := make(map[string]string)
	reading.Go(func() {
		defer reader.Close()
		for event, err := range reader.Watch(t.Context(), "oldest") {
			if err != nil {
				if !errors.Is(err, context.Canceled) {
					t.Errorf("read the event stream: %v", err)
				}
				return
			}
			if event.Type == api.EventConfirmed { // A webhook has the ID of the order instead.
				event.ID = "confirmed-" + event.Data.Reservation.ID
			}
			mu.Lock()
			events[event.ID] = describeEvent(t, event)
			mu.Unlock()
		}
	})
	t.Cleanup(reading.Wait)
	return func() saleRecords {
		mu.Lock()
		defer mu.Unlock()
		return saleRecords{"the event stream", maps.Clone(events)}
	}
}
