package clustersim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"stockade/router/api"
	"stockade/tests/checker"
)

// This file contains the operations on existing reservations, and the concurrent stock changes.

// longAgo is a time before the start of any simulation.
const longAgo = "1999-12-31T00:00:00Z"

// mediumTTL extends some short reservations. It is long enough to outlast their original expiry, and short enough
// to expire during a run.
const mediumTTL = 6 * time.Second

// extend extends a reservation and returns its new TTL. Some short reservations get longTTL, and then last until
// their client ends them.
func (c *client) extend(reserveCall checker.Call, id string, ttl time.Duration) (time.Duration, error) {
	longer := longTTL
	if ttl == shortTTL && c.rand.IntN(2) == 0 {
		longer = mediumTTL
	}
	reserveCall.Kind = checker.Extend
	reserveCall.ID = id
	reserveCall.TTL = longer
	body := map[string]any{"ttl_seconds": int(longer.Seconds())}
	got, err := c.sendWithRetries(request{Call: reserveCall, path: "/v1/reservations/" + id + "/extend", body: body})
	switch {
	case err != nil:
		return ttl, err
	case got.Outcome == checker.Expired && ttl == shortTTL:
		return ttl, nil // The reservation had already expired.
	case got.Outcome != checker.Reserved:
		return ttl, fmt.Errorf("extending %s returned %s %s, want success", id, got.Outcome, got.Code)
	}
	if ttl == shortTTL { // The next call comes around the original expiry.
		<-time.After(time.Duration(c.rand.Int64N(int64(2 * shortTTL))))
	}
	return longer, nil
}

// changeCart changes the quantity of a reservation at random, and returns the resulting quantity.
func (c *client) changeCart(reserveCall checker.Call, id string) (int, error) {
	oldUnits, newUnits := reserveCall.Units, 1+c.rand.IntN(4)
	if newUnits == oldUnits {
		return oldUnits, nil
	}
	reserveCall.Kind = checker.Change
	reserveCall.ID = id
	reserveCall.OperationKey = reserveCall.Key + "-change"
	reserveCall.Units = newUnits - oldUnits
	body := map[string]any{"lines": []map[string]any{{"sku": reserveCall.SKU, "quantity": newUnits}}}
	got, err := c.sendWithRetries(request{Call: reserveCall, path: "/v1/reservations/" + id + "/change", body: body})
	switch got.Outcome {
	case checker.Reserved:
		oldUnits = newUnits
	case checker.InsufficientStock, checker.Expired:
	default:
		err = errors.Join(err, fmt.Errorf("changing %s returned the unexpected outcome %s %s", id, got.Outcome, got.Code))
	}
	return oldUnits, err
}

// returnUnits returns sold units, sometimes in several parts. If stock is scarce, it returns nearly all sales.
func (c *client) returnUnits(reserveCall checker.Call, id string, hasShipped bool) error {
	if n := c.rand.IntN(12); n == 0 || !c.sim.scarce && n < 6 {
		return nil
	}
	for left, part := reserveCall.Units, 1; left > 0; part++ {
		req := request{Call: reserveCall, path: "/v1/reservations/" + id + "/return"}
		req.Kind = checker.Return
		req.ID = id
		req.OperationKey = fmt.Sprintf("%s-return-%d", reserveCall.Key, part)
		req.Units = 1 + c.rand.IntN(left)
		body := map[string]any{}
		if hasShipped {
			body["from"] = api.FromShipped
		}
		if req.Units < left || c.rand.IntN(2) == 0 { // A request without lines returns all remaining units.
			body["lines"] = []map[string]any{{"sku": reserveCall.SKU, "quantity": req.Units}}
		}
		req.body = body
		got, err := c.sendWithRetries(req)
		if err == nil && got.Outcome != checker.Sold && got.Outcome != checker.FullyReturned {
			err = fmt.Errorf("returning %d units of %s had the outcome %s %s, want success", req.Units, id, got.Outcome, got.Code)
		}
		if err != nil {
			return err
		}
		left -= req.Units
		if !c.sim.scarce && c.rand.IntN(3) == 0 {
			return nil // The remaining units stay sold.
		}
	}
	return nil
}

// runStockChanges changes the stock until the simulation stops. It adds units by restocks and counts. It later
// removes them by an adjustment or moves them to another SKU, unless they are reserved.
func (c *client) runStockChanges() {
	surplus, found := map[string]int{}, map[string]int{}
	for n := 0; !c.sim.stopping.Load() && !c.sim.t.Failed(); n++ {
		<-time.After(time.Duration(c.rand.Int64N(int64(20 * c.sim.maxOrderPause))))
		sku := c.sim.skus[c.rand.IntN(len(c.sim.skus))]
		req := request{admin: true, Call: checker.Call{Kind: checker.Restock, Key: fmt.Sprintf("stock-%d", n), SKU: sku, Units: 1 + c.rand.IntN(2)}}
		req.body = map[string]any{"quantity": req.Units}
		switch {
		case surplus[sku] > 0:
			req.Kind, req.Units = checker.Adjust, -surplus[sku]
			req.body = map[string]any{"delta": req.Units, "reason": "count"}
			if to := c.sim.skus[c.rand.IntN(len(c.sim.skus))]; to != sku {
				req.body, req.path = map[string]any{"to_sku": to, "quantity": -req.Units}, "/v1/skus/"+sku+"/move"
				req.moveTargetCall = &checker.Call{Kind: checker.Restock, Key: req.Key + "-to", SKU: to, Units: -req.Units}
			}
		case c.rand.IntN(2) == 0: // A count reports the total surplus over the book inventory.
			req.Kind = checker.Count
			found[sku] += req.Units
			req.body = map[string]any{"booked": 1, "counted": 1 + found[sku]}
		}
		if req.path == "" {
			req.path = "/v1/skus/" + sku + "/" + string(req.Kind)
		}
		got, err := c.sendWithRetries(req)
		switch {
		case err != nil:
			c.sim.t.Errorf("%s of %s failed: %v", req.Kind, sku, err)
		case got.Outcome == checker.StockChanged:
			surplus[sku] += req.Units
			if req.moveTargetCall != nil {
				surplus[req.moveTargetCall.SKU] += req.moveTargetCall.Units
			}
		case got.Code != "below-reserved":
			c.sim.t.Errorf("%s of %s returned %s %s, want success or below-reserved", req.Kind, sku, got.Outcome, got.Code)
		}
	}
}

// newClient returns a client with its own random numbers.
func (sim *simulation) newClient(number int) *client {
	return &client{sim: sim, number: number, rand: rand.New(rand.NewPCG(sim.seed, uint64(number)+10))}
}
