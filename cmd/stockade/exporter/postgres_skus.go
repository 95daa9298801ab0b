package exporter

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"stockade/router"
	"stockade/router/api"
)

const (
	upsertSKUSQL = `
INSERT INTO stockade_skus (sku, on_hand, safety_stock, paused, version, policy, created_at, updated_at)
VALUES ($1, $2, $3, $4, $5, $6, $7, $8)
ON CONFLICT (sku) DO UPDATE SET on_hand = excluded.on_hand, safety_stock = excluded.safety_stock, paused = excluded.paused,
  version = excluded.version, policy = excluded.policy, created_at = excluded.created_at, updated_at = excluded.updated_at`
	setDeletedAtSQL = `
UPDATE stockade_skus s SET deleted_at = n.at FROM unnest($1::text[], $2::timestamptz[]) AS n (sku, at)
WHERE s.sku = n.sku AND s.deleted_at IS DISTINCT FROM n.at`
	emptySKUsSQL       = `UPDATE stockade_skus SET on_hand = 0, paused = true WHERE sku = ANY($1)`
	selectSKUsSQL      = `SELECT sku FROM stockade_skus`
	whereNotDeletedSQL = ` WHERE deleted_at IS NULL`
)

// storedPolicy is the content of the policy column in stockade_skus. As in the API, only an untracked SKU has the
// member "tracked".
type storedPolicy struct {
	api.Policy
	Tracked *bool `json:"tracked,omitempty"`
}

// queueSKUs adds statements to the batch that write each SKU once, in its state after the last event.
func (p *Postgres) queueSKUs(batch *pgx.Batch, events []api.Event) error {
	latest := make(map[string]*api.SKUSummary)
	for i := range events {
		if s := events[i].Data.SKU; s != nil {
			latest[s.SKU] = s
		}
	}
	for _, s := range latest {
		policy, err := json.Marshal(&storedPolicy{s.Policy, s.Tracked})
		if err != nil {
			return err
		}
		batch.Queue(upsertSKUSQL, s.SKU, s.OnHand, s.SafetyStock, s.Paused, int64(s.Version), policy,
			s.CreatedAt.Time(), s.UpdatedAt.Time())
	}
	p.queueDeletedAt(batch, events)
	return nil
}

// queueDeletedAt adds a statement to the batch that sets deleted_at for deleted SKUs, and clears it for SKUs that exist
// again.
func (p *Postgres) queueDeletedAt(batch *pgx.Batch, events []api.Event) {
	if !p.optional.deletedAt {
		return
	}
	deletedAt := make(map[string]api.Time)
	for i := range events {
		if e := &events[i]; e.Type == api.EventSKUDeleted {
			deletedAt[e.Data.SKU.SKU] = e.Timestamp
		} else if e.Type == api.EventSKUCreated || e.Type == api.EventSKU {
			deletedAt[e.Data.SKU.SKU] = 0
		}
	}
	queueTimes(batch, setDeletedAtSQL, deletedAt)
}

// queueSKUDeletions adds statements to the batch that apply the result of findOmittedSKUs.
func (p *Postgres) queueSKUDeletions(batch *pgx.Batch, deletions []api.Event) {
	var skus []string
	for i := range deletions {
		skus = append(skus, deletions[i].Data.SKU.SKU)
	}
	if len(skus) > 0 {
		batch.Queue(emptySKUsSQL, skus)
		p.queueDeletedAt(batch, deletions)
	}
}

// findOmittedSKUs returns a deletion event for each stored SKU that no longer exists, if the events complete a snapshot.
// It asks the cluster about the SKUs that it has not seen. An earlier process may have received part of the snapshot,
// and the token may not cover all SKUs.
func (p *Postgres) findOmittedSKUs(ctx context.Context, events []api.Event, after string) ([]api.Event, error) {
	hasSnapshotEvent := slices.ContainsFunc(events, func(e api.Event) bool {
		return e.Type == api.EventSKU || e.Type == api.EventReservation && !e.Data.FromReceipt
	})
	if !hasSnapshotEvent && !awaitsSnapshot(p.cursor) && !isOfAnotherCluster(p.cursor, after) {
		return nil, nil
	}
	if p.snapshotSKUs == nil {
		p.snapshotSKUs = make(map[string]bool)
	}
	for i := range events {
		if events[i].Type == api.EventSKU {
			p.snapshotSKUs[events[i].Data.SKU.SKU] = true
		}
	}
	if awaitsSnapshot(after) {
		return nil, nil
	}
	unseen, err := p.listUnseenSKUs(ctx, events)
	if err != nil {
		return nil, err
	}
	p.snapshotSKUs = nil
	names := slices.Clone(unseen)
	if p.charset != nil {
		for i, sku := range unseen {
			names[i] = UnescapeSKU(sku)
		}
	}
	isDeleted, err := p.Cluster.LacksSKUs(ctx, names)
	if err != nil {
		return nil, err
	}
	now := api.TimeOf(time.Now())
	var deletions []api.Event
	for i, sku := range unseen {
		if isDeleted[i] {
			deletions = append(deletions, api.Event{
				ID: fmt.Sprint("absent-", int64(now)), Type: api.EventSKUDeleted, Timestamp: now,
				Data: api.EventData{SKU: &api.SKUSummary{SKU: sku}},
			})
		}
	}
	return deletions, nil
}

// listUnseenSKUs returns the stored SKUs that are not marked as deleted, and occur neither in p.snapshotSKUs nor in a
// deletion among the events.
func (p *Postgres) listUnseenSKUs(ctx context.Context, events []api.Event) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	deleted := make(map[string]bool)
	for i := range events {
		if events[i].Type == api.EventSKUDeleted {
			deleted[events[i].Data.SKU.SKU] = true
		}
	}
	sql := selectSKUsSQL
	if p.optional.deletedAt {
		sql += whereNotDeletedSQL
	}
	stored, err := queryAll(ctx, p, pgx.RowTo[string], sql)
	return slices.DeleteFunc(stored, func(sku string) bool { return p.snapshotSKUs[sku] || deleted[sku] }), err
}

// awaitsSnapshot reports whether a cursor precedes the end of a snapshot.
func awaitsSnapshot(cursor string) bool {
	c := router.DecodeEventCursor(cursor)
	return c != nil && c.AwaitsSnapshot()
}
