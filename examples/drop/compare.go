package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"stockade/router/api"
	"stockade/router/client"
)

// comparison has the figures of one SKU in both systems.
type comparison struct {
	sku          *api.SKU
	levels       api.Sums // These are from the same read as received.
	inTable      int64
	handedOver   int64 // The net units of the completed handovers.
	received     int64 // The net units that Stockade got from anyone. Sales, shipments and returns do not change them.
	isPending    bool
	wasRecreated bool // The SKU was deleted and created again after its last handover.
}

// compare reads both systems. It fails if one of them lacks the SKU.
func (it item) compare(ctx context.Context) (comparison, error) {
	var c comparison
	var lastHandover *time.Time
	err := it.db.QueryRow(ctx, `
		SELECT quantity, coalesce(sum(units) FILTER (WHERE state = 'done'), 0)::bigint,
			count(*) FILTER (WHERE state = 'pending') > 0, max(pending_at)
		FROM stock LEFT JOIN handovers USING (sku) WHERE sku = $1 GROUP BY quantity`,
		it.sku).Scan(&c.inTable, &c.handedOver, &c.isPending, &lastHandover)
	if errors.Is(err, pgx.ErrNoRows) {
		return c, errors.New("the stock table has no such SKU; check the spelling")
	}
	if err != nil {
		return c, err
	}
	c.sku, err = it.stockade.SKU(ctx, it.sku)
	if errors.Is(err, client.SKUNotFound) {
		if lastHandover == nil {
			return c, fmt.Errorf(notCreatedMessage, quote(it.sku))
		}
		return c, fmt.Errorf(deletedMessage, quote(it.sku), currentTime())
	}
	if err != nil {
		return c, err
	}
	if !api.IsTracked(c.sku.Tracked) || len(c.sku.Components) > 0 {
		return c, errors.New("the SKU is untracked or a bundle; use a SKU that has its own stock")
	}
	audit, err := it.stockade.Audit(ctx, it.sku)
	if err != nil {
		return c, err
	}
	c.levels = audit.Sums
	for _, shard := range audit.Shards {
		c.received += shard.Deposited + shard.Adjusted
	}
	c.received -= max(c.sku.BackorderLimit, c.missing()) // Adjusted includes these units, which do not exist.
	c.wasRecreated = c.handedOver != 0 && api.TimeOf(*lastHandover) < c.sku.CreatedAt
	return c, nil
}

// surplus returns the units that entered Stockade without a handover. It is negative if units left without one.
func (c comparison) surplus() int64 { return c.received - c.handedOver }

func (c comparison) available() int64 { return c.levels.Available + c.levels.InTransit }

// missing returns the units that Stockade has promised to buyers, but does not have.
func (c comparison) missing() int64 { return c.levels.Short + c.levels.Backordered }

// hasUnsuitablePolicy reports whether the SKU would sell more or fewer units than it is given.
func (c comparison) hasUnsuitablePolicy() bool {
	return c.sku.BackorderLimit > 0 || c.sku.SafetyStock > 0
}

// now returns the time of a new handover. It is never before the SKU's creation, even if the clocks differ.
func (c comparison) now() time.Time {
	return time.UnixMilli(max(time.Now().UnixMilli(), int64(c.sku.CreatedAt)))
}
