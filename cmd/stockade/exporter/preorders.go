package exporter

import (
	"time"

	"github.com/jackc/pgx/v5"

	"stockade/router/api"
)

// The table stockade_preorders has a row for each reservation that was confirmed with backordered units. Its
// ready_at is the time from which the order can ship, or NULL until all units have arrived.

const (
	createPreorderTableSQL = `CREATE TABLE IF NOT EXISTS stockade_preorders (reservation text PRIMARY KEY, ready_at timestamptz)`
	upsertPreordersSQL     = `
INSERT INTO stockade_preorders (reservation, ready_at) SELECT * FROM unnest($1::text[], $2::timestamptz[])
ON CONFLICT (reservation) DO UPDATE SET ready_at = excluded.ready_at`
	// A restore can reverse the sale of a pre-order. Its row stays, because the role may lack the DELETE privilege.
	resetPreordersSQL = `UPDATE stockade_preorders SET ready_at = NULL WHERE reservation = ANY($1)`
	// readyPreordersSQL updates such a row if the order is confirmed again, and all its units are in stock by then.
	readyPreordersSQL = `
UPDATE stockade_preorders p SET ready_at = n.at FROM unnest($1::text[], $2::timestamptz[]) AS n (reservation, at)
WHERE p.reservation = n.reservation`
)

// queuePreorders adds statements to the batch that write each pre-order in the events, in its state after the
// last event. reversedSales lists the orders that stopped being confirmed.
func queuePreorders(batch *pgx.Batch, events []api.Event, reversedSales []string) {
	if len(reversedSales) > 0 {
		batch.Queue(resetPreordersSQL, reversedSales)
	}
	inStock := make(map[string]api.Time)
	all := make(map[string]api.Time)
	for i := range events {
		r := events[i].Data.Reservation
		if r != nil && r.Status == api.StatusConfirmed && (r.ReadyAt != 0 || len(r.Backordered) > 0) {
			all[r.ID] = r.ReadyAt
		} else if events[i].Type == api.EventConfirmed {
			inStock[r.ID] = r.EndedAt
		}
		if r := events[i].Data.Receipt; r != nil && (r.ReadyAt != 0 || len(r.Backordered) > 0) {
			all[r.ID] = r.ReadyAt
		}
	}
	queueTimes(batch, readyPreordersSQL, inStock)
	queueTimes(batch, upsertPreordersSQL, all)
}

// queueTimes adds a statement to the batch whose parameters are the keys and times of a map. A zero time is NULL.
func queueTimes(batch *pgx.Batch, sql string, all map[string]api.Time) {
	if len(all) == 0 {
		return
	}
	var ids []string
	var ready []*time.Time
	for id, at := range all {
		ids = append(ids, id)
		ready = append(ready, optionalTime(at))
	}
	batch.Queue(sql, ids, ready)
}

// optionalTime converts a time for a nullable column. It returns nil for the zero time.
func optionalTime(at api.Time) *time.Time {
	if at == 0 {
		return nil
	}
	return new(at.Time())
}
