package sink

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
)

// queuePreorders adds a statement to the batch that writes each pre-order in the events, in its state after the
// last event.
func queuePreorders(batch *pgx.Batch, events []api.Event) {
	all := make(map[string]api.Time)
	for i := range events {
		r := events[i].Data.Reservation
		if r != nil && r.Status == api.StatusConfirmed && (r.ReadyAt != 0 || len(r.Backordered) > 0) {
			all[r.ID] = r.ReadyAt
		}
		if r := events[i].Data.Receipt; r != nil && (r.ReadyAt != 0 || len(r.Backordered) > 0) {
			all[r.ID] = r.ReadyAt
		}
	}
	if len(all) == 0 {
		return
	}
	var ids []string
	var ready []*time.Time
	for id, at := range all {
		ids = append(ids, id)
		ready = append(ready, optionalTime(at))
	}
	batch.Queue(upsertPreordersSQL, ids, ready)
}

// optionalTime converts a time for a nullable column. It returns nil for the zero time.
func optionalTime(at api.Time) *time.Time {
	if at == 0 {
		return nil
	}
	return new(at.Time())
}
