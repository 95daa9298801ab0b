package clustersim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"stockade/tests/checker"
)

// Later operations on reservations, and changes of the stock meanwhile.

// longAgo is before any run.
const longAgo = "1999-12-31T00:00:00Z"

// mediumTTL extends some short holds: long enough to be visible after their original
// expiry, short enough to expire during a run.
const mediumTTL = 6 * time.Second

// extend extends a reservation and returns its new lifetime. Some, also of those that would
// expire soon, live until their client ends them.
func (c *client) extend(reserveCall checker.Call, id string, ttl time.Duration) (time.Duration, error) {
	longer := longTTL
	if ttl == shortTTL && c.rand.IntN(2) == 0 {
		longer = mediumTTL
	}
	reserveCall.Kind, reserveCall.ID, reserveCall.TTL = checker.Extend, id, longer
	body := map[string]any{"ttl_seconds": int(longer.Seconds())}
	got, err := c.sendWithRetries(request{Call: reserveCall, path: "/v1/reservations/" + id + "/extend", body: body})
	switch {
	case err != nil:
		return ttl, err
	case got.Outcome == checker.Expired && ttl == shortTTL:
		return ttl, nil // it had expired before
	case got.Outcome != checker.Held:
		return ttl, fmt.Errorf("extend %s: %s %s", id, got.Outcome, got.Code)
	}
	if ttl == shortTTL { // it is read again around its original expiry
		<-time.After(time.Duration(c.rand.Int64N(int64(2 * shortTTL))))
	}
	return longer, nil
}

// changeCart wants more or fewer units in a reservation, and returns how many it has then.
func (c *client) changeCart(reserveCall checker.Call, id string) (int, error) {
	oldUnits, newUnits := reserveCall.Units, 1+c.rand.IntN(4)
	if newUnits == oldUnits {
		return oldUnits, nil
	}
	reserveCall.Kind, reserveCall.ID, reserveCall.Op, reserveCall.Units = checker.Change, id, reserveCall.Key+"-change", newUnits-oldUnits
	body := map[string]any{"lines": []map[string]any{{"sku": reserveCall.SKU, "quantity": newUnits}}}
	got, err := c.sendWithRetries(request{Call: reserveCall, path: "/v1/reservations/" + id + "/change", body: body})
	switch got.Outcome {
	case checker.Held:
		oldUnits = newUnits
	case checker.Short, checker.Expired:
	default:
		err = errors.Join(err, fmt.Errorf("change %s: %s %s", id, got.Outcome, got.Code))
	}
	return oldUnits, err
}

// returnUnits returns sold units, sometimes in parts. If units are scarce, nearly all of them
// are returned.
func (c *client) returnUnits(reserveCall checker.Call, id string) error {
	if n := c.rand.IntN(12); n == 0 || !c.sim.scarce && n < 6 {
		return nil
	}
	for left, part := reserveCall.Units, 1; left > 0; part++ {
		req := request{Call: reserveCall, path: "/v1/reservations/" + id + "/return"}
		req.Kind, req.ID, req.Op, req.Units = checker.Return, id, fmt.Sprintf("%s-return-%d", reserveCall.Key, part), 1+c.rand.IntN(left)
		if req.Units < left || c.rand.IntN(2) == 0 { // without lines everything left is returned
			req.body = map[string]any{"lines": []map[string]any{{"sku": reserveCall.SKU, "quantity": req.Units}}}
		}
		got, err := c.sendWithRetries(req)
		if err == nil && got.Outcome != checker.Sold && got.Outcome != checker.Returned {
			err = fmt.Errorf("return %d of %s: %s %s", req.Units, id, got.Outcome, got.Code)
		}
		if err != nil {
			return err
		}
		left -= req.Units
		if !c.sim.scarce && c.rand.IntN(3) == 0 {
			return nil // the rest stays sold
		}
	}
	return nil
}

// runStockChanges changes the stock until the run is over: it adds units, and removes them again if
// they are not held, or moves them to another SKU.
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
		case c.rand.IntN(2) == 0: // it matters how many more were counted than booked, in all counts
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
			c.sim.t.Errorf("%s of %s: %v", req.Kind, sku, err)
		case got.Outcome == checker.Done:
			surplus[sku] += req.Units
			if req.moveTargetCall != nil {
				surplus[req.moveTargetCall.SKU] += req.moveTargetCall.Units
			}
		case got.Code != "below-reserved":
			c.sim.t.Errorf("%s of %s: %s %s", req.Kind, sku, got.Outcome, got.Code)
		}
	}
}

// newClient returns a client with its own random numbers.
func (sim *simulation) newClient(number int) *client {
	return &client{sim: sim, number: number, rand: rand.New(rand.NewPCG(sim.seed, uint64(number)+10))}
}
