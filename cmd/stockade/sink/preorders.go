package sink

import (
	"time"

	"github.com/jackc/pgx/v5"

	"stockade/router/api"
)

// The table of pre-orders has a row for each reservation that was sold before all its units had come, with the time since when it
// can go out.

const (
	createPreorderTableSQL = `CREATE TABLE IF NOT EXISTS stockade_preorders (reservation text PRIMARY KEY, ready_at timestamptz)`
	upsertPreordersSQL     = `
INSERT INTO stockade_preorders (reservation, ready_at) SELECT * FROM unnest($1::text[], $2::timestamptz[])
ON CONFLICT (reservation) DO UPDATE SET ready_at = excluded.ready_at`
)

// queuePreorders adds the rows that events change, each only as it is after the last of them.
func queuePreorders(batch *pgx.Batch, events []api.Event) {
	all := make(map[string]api.Time)
	for i := range events {
		if r := events[i].Data.Reservation; r != nil && r.Status == api.StatusConfirmed && (r.ReadyAt != 0 || len(r.Backordered) > 0) {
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
		ids, ready = append(ids, id), append(ready, optionalTime(at))
	}
	batch.Queue(upsertPreordersSQL, ids, ready)
}

// optionalTime is NULL for none.
func optionalTime(at api.Time) *time.Time {
	if at == 0 {
		return nil
	}
	return new(at.Time())
}
