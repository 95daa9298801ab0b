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

// middleHold extends some short holds: long enough to be visible after their original
// expiry, short enough to expire during a run.
const middleHold = 6 * time.Second

// extend extends a reservation and returns its new lifetime. Some, also of those that would
// expire soon, live until their client ends them.
func (c *client) extend(made checker.Call, id string, ttl time.Duration) (time.Duration, error) {
	longer := longHold
	if ttl == shortHold && c.rand.IntN(2) == 0 {
		longer = middleHold
	}
	made.Kind, made.ID, made.TTL = checker.Extend, id, longer
	body := map[string]any{"ttl_seconds": int(longer.Seconds())}
	got, err := c.insist(request{Call: made, path: "/v1/reservations/" + id + "/extend", body: body})
	switch {
	case err != nil:
		return ttl, err
	case got.Outcome == checker.Expired && ttl == shortHold:
		return ttl, nil // it had expired before
	case got.Outcome != checker.Held:
		return ttl, fmt.Errorf("extend %s: %s %s", id, got.Outcome, got.Code)
	}
	if ttl == shortHold { // it is read again around its original expiry
		<-time.After(time.Duration(c.rand.Int64N(int64(2 * shortHold))))
	}
	return longer, nil
}

// changeCart wants more or fewer units in a reservation, and returns how many it has then.
func (c *client) changeCart(made checker.Call, id string) (int, error) {
	has, wants := made.Units, 1+c.rand.IntN(4)
	if wants == has {
		return has, nil
	}
	made.Kind, made.ID, made.Op, made.Units = checker.Change, id, made.Key+"-change", wants-has
	body := map[string]any{"lines": []map[string]any{{"sku": made.SKU, "quantity": wants}}}
	got, err := c.insist(request{Call: made, path: "/v1/reservations/" + id + "/change", body: body})
	switch got.Outcome {
	case checker.Held:
		has = wants
	case checker.Short, checker.Expired:
	default:
		err = errors.Join(err, fmt.Errorf("change %s: %s %s", id, got.Outcome, got.Code))
	}
	return has, err
}

// takeBack returns sold units, sometimes in parts. If units are scarce, nearly all of them
// are returned.
func (c *client) takeBack(made checker.Call, id string) error {
	if n := c.rand.IntN(12); n == 0 || !c.run.scarce && n < 6 {
		return nil
	}
	for left, part := made.Units, 1; left > 0; part++ {
		q := request{Call: made, path: "/v1/reservations/" + id + "/return"}
		q.Kind, q.ID, q.Op, q.Units = checker.Return, id, fmt.Sprintf("%s-return-%d", made.Key, part), 1+c.rand.IntN(left)
		if q.Units < left || c.rand.IntN(2) == 0 { // without lines everything left is returned
			q.body = map[string]any{"lines": []map[string]any{{"sku": made.SKU, "quantity": q.Units}}}
		}
		got, err := c.insist(q)
		if err == nil && got.Outcome != checker.Sold && got.Outcome != checker.Returned {
			err = fmt.Errorf("return %d of %s: %s %s", q.Units, id, got.Outcome, got.Code)
		}
		if err != nil {
			return err
		}
		left -= q.Units
		if !c.run.scarce && c.rand.IntN(3) == 0 {
			return nil // the rest stays sold
		}
	}
	return nil
}

// keep changes the stock until the run is over: it adds units, and removes them again if
// they are not held, or moves them to another SKU.
func (c *client) keep() {
	surplus, found := map[string]int{}, map[string]int{}
	for n := 0; !c.run.over.Load() && !c.run.t.Failed(); n++ {
		<-time.After(time.Duration(c.rand.Int64N(int64(20 * c.run.pace))))
		sku := c.run.skus[c.rand.IntN(len(c.run.skus))]
		q := request{ops: true, Call: checker.Call{Kind: checker.Restock, Key: fmt.Sprintf("stock-%d", n), SKU: sku, Units: 1 + c.rand.IntN(2)}}
		q.body = map[string]any{"quantity": q.Units}
		switch {
		case surplus[sku] > 0:
			q.Kind, q.Units = checker.Adjust, -surplus[sku]
			q.body = map[string]any{"delta": q.Units, "reason": "count"}
			if to := c.run.skus[c.rand.IntN(len(c.run.skus))]; to != sku {
				q.body, q.path = map[string]any{"to_sku": to, "quantity": -q.Units}, "/v1/skus/"+sku+"/move"
				q.gains = &checker.Call{Kind: checker.Restock, Key: q.Key + "-to", SKU: to, Units: -q.Units}
			}
		case c.rand.IntN(2) == 0: // it matters how many more were counted than booked, in all counts
			q.Kind = checker.Count
			found[sku] += q.Units
			q.body = map[string]any{"booked": 1, "counted": 1 + found[sku]}
		}
		if q.path == "" {
			q.path = "/v1/skus/" + sku + "/" + string(q.Kind)
		}
		got, err := c.insist(q)
		switch {
		case err != nil:
			c.run.t.Errorf("%s of %s: %v", q.Kind, sku, err)
		case got.Outcome == checker.Done:
			surplus[sku] += q.Units
			if q.gains != nil {
				surplus[q.gains.SKU] += q.gains.Units
			}
		case got.Code != "below-reserved":
			c.run.t.Errorf("%s of %s: %s %s", q.Kind, sku, got.Outcome, got.Code)
		}
	}
}

// newClient returns a client with its own random numbers.
func (r *run) newClient(number int) *client {
	return &client{run: r, number: number, rand: rand.New(rand.NewPCG(r.seed, uint64(number)+10))}
}
