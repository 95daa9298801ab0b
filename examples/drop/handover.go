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

const (
	// maxTakeBackAttempts limits how often takeBack starts again because buyers have changed the available units.
	maxTakeBackAttempts = 5
	// maxPendingAge must be shorter than the return window, after which Stockade would apply a retry a second time.
	maxPendingAge = 7 * 24 * time.Hour
)

var errAlreadyGiven = errors.New("the drop already has its units")

// item is one SKU in both systems. A unit always leaves one system before it enters the other, so it is never on sale
// in both. After a crash or an error, calling the same method again completes the work.
type item struct {
	sku      string
	db       *pgx.Conn
	stockade *client.Stock
}

// handover is a row of the table handovers.
type handover struct {
	Key       string
	Units     int64
	PendingAt time.Time
}

// give moves units from the stock table to Stockade, once for each name of a drop. It returns errAlreadyGiven if
// an earlier call has completed that move.
func (it item) give(ctx context.Context, dropName string, units int64) error {
	sku, err := it.readPlainSKU(ctx)
	if err != nil {
		return err
	}
	if hasSaleEnded(sku) {
		return errors.New("the sale has ended; set the sale window of the new drop first")
	}
	var wasDone bool
	err = pgx.BeginFunc(ctx, it.db, func(tx pgx.Tx) error {
		inserted, err := tx.Exec(ctx, `INSERT INTO handovers (sku, drop_name, units) VALUES ($1, $2, $3)
			ON CONFLICT DO NOTHING`, it.sku, dropName, units)
		if err != nil {
			return err
		}
		if inserted.RowsAffected() == 0 { // An earlier call has subtracted the units.
			var given int64
			err := tx.QueryRow(ctx, `SELECT units, state = 'done' FROM handovers WHERE sku = $1 AND drop_name = $2`,
				it.sku, dropName).Scan(&given, &wasDone)
			if err == nil && given != units {
				return fmt.Errorf("drop %q already has a quantity of %d; to add units, use another name", dropName, given)
			}
			return err
		}
		updated, err := tx.Exec(ctx, `UPDATE stock SET quantity = quantity - $2 WHERE sku = $1 AND quantity >= $2`, it.sku, units)
		if err == nil && updated.RowsAffected() == 0 {
			return errors.New(`the stock table has too few units; "drop status" shows how many`)
		}
		return err
	})
	if err != nil {
		return err
	}
	err = it.sendPending(ctx)
	if err == nil && wasDone {
		return errAlreadyGiven
	}
	return err
}

// takeBack moves the available units from Stockade to the stock table. Reserved and sold units stay in Stockade.
func (it item) takeBack(ctx context.Context) error {
	sku, err := it.readPlainSKU(ctx)
	if err != nil {
		return err
	}
	if !hasSaleEnded(sku) {
		return errors.New(`the sale has not ended; end it with "stockade sku set" and --sale-ends-at`)
	}
	if sku.Waiting > 0 { // A waitlist can keep units set aside, and would get the next drop's units first.
		if _, err := it.stockade.ClearWaitlist(ctx, client.NewKey(), it.sku); err != nil {
			return err
		}
	}
	for range maxTakeBackAttempts {
		// Stockade does not store a rejection, so a delayed duplicate of a rejected request may have removed units after
		// all. Sending its key again finds that out. The retry can remove units too, so it is saved as pending first.
		_, err = it.db.Exec(ctx, `UPDATE handovers SET state = 'pending', pending_at = now()
			WHERE sku = $1 AND state = 'rejected'`, it.sku)
		if err != nil {
			return err
		}
		if err := it.sendPending(ctx); err != nil {
			return err
		}
		sku, err = it.stockade.SKU(ctx, it.sku)
		if err != nil {
			return err
		}
		unsold := sku.Available + sku.InTransit
		if unsold == 0 {
			return nil
		}
		if _, err := it.db.Exec(ctx, `INSERT INTO handovers (sku, units) VALUES ($1, $2)`, it.sku, -unsold); err != nil {
			return err
		}
	}
	return errors.New("the available units keep changing; run the command again")
}

// sendPending sends the pending handovers, oldest first.
func (it item) sendPending(ctx context.Context) error {
	rows, _ := it.db.Query(ctx, `SELECT key, units, pending_at FROM handovers
		WHERE sku = $1 AND state = 'pending' ORDER BY pending_at`, it.sku)
	handovers, err := pgx.CollectRows(rows, pgx.RowToStructByPos[handover]) // It also returns the query's error.
	if err != nil {
		return err
	}
	for _, h := range handovers {
		switch {
		case time.Since(h.PendingAt) > maxPendingAge:
			return fmt.Errorf("handover %s is too old to retry; look for it in the audit log, and correct your tables", h.Key)
		case h.Units > 0:
			err = it.addToStockade(ctx, h)
		default:
			err = it.removeFromStockade(ctx, h)
		}
		if err != nil {
			return fmt.Errorf("a handover is unfinished: %w; run the command again", err)
		}
	}
	return nil
}

func (it item) addToStockade(ctx context.Context, h handover) error {
	_, err := it.stockade.Restock(ctx, h.Key, it.sku, api.RestockRequest{Quantity: h.Units, Reference: "handover " + h.Key})
	if err == nil {
		_, err = it.db.Exec(ctx, `UPDATE handovers SET state = 'done' WHERE key = $1`, h.Key)
	}
	return err
}

func (it item) removeFromStockade(ctx context.Context, h handover) error {
	_, err := it.stockade.Adjust(ctx, h.Key, it.sku, api.AdjustRequest{Delta: h.Units, Reason: "handover " + h.Key})
	switch {
	case errors.Is(err, client.Code("below-reserved")): // A late payment has taken some of the units.
		_, err = it.db.Exec(ctx, `UPDATE handovers SET state = 'rejected' WHERE key = $1 AND state = 'pending'`, h.Key)
	case err == nil: // One statement changes both tables, so the units are added exactly once.
		_, err = it.db.Exec(ctx, `
			WITH finished AS (UPDATE handovers SET state = 'done' WHERE key = $1 AND state <> 'done' RETURNING sku, units)
			UPDATE stock SET quantity = quantity + abs(units) FROM finished WHERE stock.sku = finished.sku`, h.Key)
	}
	return err
}

// readPlainSKU reads the SKU, and checks that it sells exactly the units that it is given.
func (it item) readPlainSKU(ctx context.Context) (*api.SKU, error) {
	sku, err := it.stockade.SKU(ctx, it.sku)
	switch {
	case err != nil:
		return nil, err
	case !api.IsTracked(sku.Tracked) || len(sku.Components) > 0:
		return nil, errors.New("the SKU is untracked or a bundle; use a SKU that has its own stock")
	case sku.BackorderLimit > 0 || sku.SafetyStock > 0:
		return nil, errors.New(`the SKU has a backorder limit or safety stock; set both to 0 with "stockade sku set"`)
	}
	return sku, nil
}

func hasSaleEnded(sku *api.SKU) bool {
	return sku.SaleEndsAt != 0 && sku.SaleEndsAt <= api.TimeOf(time.Now())
}
