package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// settle records a change that staff made in Stockade as a completed handover. If changesTable is true, the units came
// from the stock table or belong there. The units must equal the difference, so a retry changes nothing.
func (it item) settle(ctx context.Context, units int64, changesTable bool) error {
	if err := it.sendPending(ctx); err != nil {
		return err
	}
	c, err := it.compare(ctx)
	switch {
	case err != nil:
		return err
	case c.surplus() == 0 && !c.wasRecreated:
		return nil
	case c.wasRecreated && changesTable:
		return errors.New("nothing was recorded, because the difference includes sold units")
	case c.wasRecreated && c.surplus() != units:
		return fmt.Errorf("nothing was recorded; if %d were sold, the new SKU must have %d units, and not %d",
			-units, c.handedOver+units, c.received)
	case c.surplus() != units:
		return fmt.Errorf("nothing was recorded, because the difference is %d, and not %d", c.surplus(), units)
	}
	return pgx.BeginFunc(ctx, it.db, func(tx pgx.Tx) error {
		// If a delayed duplicate of a rejected handover has succeeded, the difference includes its units. A retry of that
		// handover would add them to the table again.
		_, err := tx.Exec(ctx, `DELETE FROM handovers WHERE sku = $1 AND state = 'rejected'`, it.sku)
		if err != nil {
			return err
		}
		_, err = tx.Exec(ctx, `INSERT INTO handovers (sku, units, state, pending_at) VALUES ($1, $2, 'done', $3)`,
			it.sku, units, c.now())
		if err != nil || !changesTable {
			return err
		}
		return it.subtractFromTable(ctx, tx, units)
	})
}
