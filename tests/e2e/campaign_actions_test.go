package e2e

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"stockade/tests/checker"
)

// What the clients of a campaign do with their reservations, and changes of the stock
// meanwhile.

const (
	codeBelowReserved = "below-reserved"

	// maxStockChangePause is the longest pause between two changes of the stock; each removes up to
	// maxUnitsRemoved units.
	maxStockChangePause = 2 * time.Second
	maxUnitsRemoved     = saleStock / 2

	minCallsForCoverage = 5000 // enough for all kinds of calls to be among them
)

// sendAction sends a request about a reservation, sometimes to two nodes at once.
func (b *campaignBuyer) sendAction(call checker.Call, kind checker.Kind, body any, twice bool) checker.Answer {
	call.Kind = kind
	path := "/v1/reservations/" + call.ID + "/" + string(kind)
	first := b.rand.IntN(len(b.campaign.targets))
	var again sync.WaitGroup
	if twice {
		again.Go(func() { b.campaign.sendWithRetries(first+1, call, path, body) })
	}
	got := b.campaign.sendWithRetries(first, call, path, body)
	again.Wait()
	return got
}

// extend sets the remaining lifetime of a reservation; 0 means a day.
func (b *campaignBuyer) extend(call checker.Call, ttl time.Duration) {
	if ttl == 0 {
		ttl = 24 * time.Hour
	}
	call.TTL = ttl
	b.sendAction(call, checker.Extend, map[string]any{"ttl_seconds": int(ttl.Seconds())}, false)
}

// returnUnits returns sold units, sometimes in parts, and some returns twice at once.
func (b *campaignBuyer) returnUnits(call checker.Call) {
	sold := call.Units
	for left, part := sold, 1; left > 0; part++ {
		call.Op, call.Units = fmt.Sprintf("%s-return-%d", call.Key, part), 1+b.rand.IntN(left)
		var body any
		if call.Units < left || b.rand.IntN(2) == 0 { // without lines everything left is returned
			body = map[string]any{"lines": []map[string]any{{"sku": call.SKU, "quantity": call.Units}}}
		}
		got := b.sendAction(call, checker.Return, body, b.rand.IntN(4) == 0)
		if got.Outcome != checker.Sold && got.Outcome != checker.Returned {
			b.campaign.t.Errorf("return %d of %s: %s %s", call.Units, call.ID, got.Outcome, got.Code)
			return
		}
		left -= call.Units
	}
}

// runStockChanges changes the stock of the current sale until the campaign is over: it removes some
// units that are not held, and adds them again later. The stock never exceeds its start, so
// that clients keep competing.
func (c *campaign) runStockChanges() {
	r := rand.New(rand.NewPCG(c.seed, uint64(c.buyerCount)+1))
	missing, found := map[string]int{}, map[string]int{}
	for n := 0; !c.stopping.Load() && !c.t.Failed(); n++ {
		<-time.After(time.Duration(r.Int64N(int64(maxStockChangePause))))
		long, brief := saleSKUs(c.currentSale.Load())
		sku := []string{long, brief}[r.IntN(2)]
		call := checker.Call{Client: c.buyerCount, Kind: checker.Adjust, Key: fmt.Sprintf("stock-%d", n), SKU: sku, Units: -1 - r.IntN(maxUnitsRemoved)}
		body := map[string]any{"delta": call.Units, "reason": "count"}
		if missing[sku] > 0 {
			call.Kind, call.Units = checker.Restock, missing[sku]
			body = map[string]any{"quantity": call.Units}
			if c.supportsShipments && r.IntN(2) == 0 { // it matters how many more were counted than booked, in all counts
				found[sku] += call.Units
				call.Kind, body = checker.Count, map[string]any{"booked": 1, "counted": 1 + found[sku]}
			}
		}
		got := c.sendWithRetries(r.IntN(len(c.targets)), call, "/v1/skus/"+sku+"/"+string(call.Kind), body)
		if got.Outcome == checker.Done {
			missing[sku] -= call.Units
		}
	}
}

// checkCallCoverage fails a campaign that left out a kind of call.
func (c *campaign) checkCallCoverage(report checker.Report) {
	if report.Calls < minCallsForCoverage {
		return
	}
	kinds := []checker.Kind{checker.Extend, checker.Return, checker.Restock, checker.Adjust}
	if c.supportsShipments {
		kinds = append(kinds, checker.Ship, checker.Count)
	}
	for _, kind := range kinds {
		if report.Done[kind] == 0 {
			c.t.Errorf("of %d calls none was done of this kind: %s", report.Calls, kind)
		}
	}
}
