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

var (
	errAlreadyGiven    = errors.New("the drop already has its units")
	errNothingMoved    = errors.New("no units were moved; correct the following first")
	errTooFewAvailable = errors.New("too few units are available in Stockade; take fewer back, under another name")
)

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
	State     string
	PendingAt time.Time
}

// give moves units from the stock table to Stockade, or back if units is negative, once for each name. It returns
// errAlreadyGiven if an earlier call has completed that move.
func (it item) give(ctx context.Context, name string, units int64) error {
	earlier, err := it.findHandover(ctx, name)
	if err != nil {
		return err
	}
	if earlier.State != "" && earlier.Units != units {
		return fmt.Errorf("%q already has a quantity of %d; to correct it, give the difference under another name", name, earlier.Units)
	}
	if err := it.sendPending(ctx); err != nil {
		return err
	}
	if earlier.State == "done" {
		return errAlreadyGiven
	}
	if earlier.State != "pending" {
		if err := it.startGiving(ctx, name, units); err != nil {
			return err
		}
	}
	finished, err := it.findHandover(ctx, name)
	if err == nil && finished.State == "rejected" {
		return errTooFewAvailable
	}
	return err
}

// startGiving saves and sends a new handover, or one that Stockade has rejected.
func (it item) startGiving(ctx context.Context, name string, units int64) error {
	c, err := it.compare(ctx)
	switch {
	case err != nil:
		return err
	case c.surplus() != 0 || c.wasRecreated || c.hasUnsuitablePolicy():
		return errNothingMoved
	case -units > c.available():
		return errTooFewAvailable
	case hasSaleEnded(c.sku) && units > c.missing():
		return errors.New("the sale has ended; set the sale window of the new drop first")
	}
	err = pgx.BeginFunc(ctx, it.db, func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, `INSERT INTO handovers (sku, drop_name, units, pending_at) VALUES ($1, $2, $3, $4)
			ON CONFLICT (sku, drop_name) DO UPDATE SET state = 'pending', pending_at = $4`, it.sku, name, units, c.now())
		if err != nil || units < 0 { // The table gets its units after they have left Stockade.
			return err
		}
		return it.subtractFromTable(ctx, tx, units)
	})
	if err != nil {
		return err
	}
	return it.sendPending(ctx)
}

// takeBack moves the available units from Stockade to the stock table. Reserved and sold units stay in Stockade, and
// so does a surplus.
func (it item) takeBack(ctx context.Context) error {
	if err := it.sendPending(ctx); err != nil {
		return err
	}
	c, err := it.compare(ctx)
	switch {
	case err != nil:
		return err
	case c.wasRecreated || c.hasUnsuitablePolicy():
		return errNothingMoved
	case !hasSaleEnded(c.sku):
		return errors.New(`the sale has not ended; end it with "stockade sku set" and --sale-ends-at, ` +
			`or take units back now with "drop give" and a negative number`)
	}
	if c.sku.Waiting > 0 { // A waitlist can keep units set aside, and would get the next drop's units first.
		if _, err := it.stockade.ClearWaitlist(ctx, client.NewKey(), it.sku); err != nil {
			return err
		}
	}
	for range maxTakeBackAttempts {
		if c.surplus() <= 0 { // Otherwise, a retry could remove units of the surplus.
			if err := it.retryRejected(ctx); err != nil {
				return err
			}
		}
		c, err = it.compare(ctx)
		if err != nil {
			return err
		}
		unsold := c.available() - max(0, c.surplus())
		if unsold <= 0 {
			return nil
		}
		_, err = it.db.Exec(ctx, `INSERT INTO handovers (sku, units, pending_at) VALUES ($1, $2, $3)`, it.sku, -unsold, c.now())
		if err != nil {
			return err
		}
		if err := it.sendPending(ctx); err != nil {
			return err
		}
	}
	return errors.New("the available units keep changing; run the command again")
}

// retryRejected sends the rejected handovers again. Stockade does not store a rejection, so a delayed duplicate of a
// rejected request may have removed units after all. Sending its key again finds that out. The retry can remove units
// too, so it is saved as pending first.
func (it item) retryRejected(ctx context.Context) error {
	_, err := it.db.Exec(ctx, `UPDATE handovers SET state = 'pending', pending_at = greatest(pending_at, now())
		WHERE sku = $1 AND state = 'rejected'`, it.sku)
	if err != nil {
		return err
	}
	return it.sendPending(ctx)
}

// sendPending sends the pending handovers, oldest first.
func (it item) sendPending(ctx context.Context) error {
	rows, _ := it.db.Query(ctx, `SELECT key, units, state, pending_at FROM handovers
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
	case errors.Is(err, client.Code("below-reserved")): // A buyer has taken some of the units.
		_, err = it.db.Exec(ctx, `UPDATE handovers SET state = 'rejected' WHERE key = $1 AND state = 'pending'`, h.Key)
	case err == nil: // One statement changes both tables, so the units are added exactly once.
		_, err = it.db.Exec(ctx, `
			WITH finished AS (UPDATE handovers SET state = 'done' WHERE key = $1 AND state <> 'done' RETURNING sku, units)
			UPDATE stock SET quantity = quantity + abs(units) FROM finished WHERE stock.sku = finished.sku`, h.Key)
	}
	return err
}

// findHandover returns the handover that has this name. Its state is empty if there is none.
func (it item) findHandover(ctx context.Context, name string) (handover, error) {
	var h handover
	err := it.db.QueryRow(ctx, `SELECT units, state FROM handovers WHERE sku = $1 AND drop_name = $2`,
		it.sku, name).Scan(&h.Units, &h.State)
	if errors.Is(err, pgx.ErrNoRows) {
		return h, nil
	}
	return h, err
}

// subtractFromTable subtracts units from the stock table, or adds them if units is negative.
func (it item) subtractFromTable(ctx context.Context, tx pgx.Tx, units int64) error {
	updated, err := tx.Exec(ctx, `UPDATE stock SET quantity = quantity - $2 WHERE sku = $1 AND quantity >= $2`, it.sku, units)
	if err == nil && updated.RowsAffected() == 0 {
		return errors.New("the stock table has too few units")
	}
	return err
}

func hasSaleEnded(sku *api.SKU) bool {
	return sku.SaleEndsAt != 0 && sku.SaleEndsAt <= api.TimeOf(time.Now())
}
