package e2e

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"stockade/router/api"
	"stockade/tests/checker"
)

// This file contains the operations of a campaign on existing reservations, and its concurrent stock changes.

const (
	codeBelowReserved = "below-reserved"

	// maxStockChangePause is the longest pause between two stock changes. Each change removes at most
	// maxUnitsRemoved units.
	maxStockChangePause = 2 * time.Second
	maxUnitsRemoved     = saleStock / 2

	// minCallsForCoverage is the number of calls from which every kind of call must occur.
	minCallsForCoverage = 5000
)

// sendAction sends a request about a reservation. If twice is true, it sends the request to two nodes at once.
func (b *campaignBuyer) sendAction(call checker.Call, kind checker.Kind, body any, twice bool) checker.Response {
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

// extend sets the remaining TTL of a reservation. A ttl of zero means one day.
func (b *campaignBuyer) extend(call checker.Call, ttl time.Duration) {
	if ttl == 0 {
		ttl = 24 * time.Hour
	}
	call.TTL = ttl
	b.sendAction(call, checker.Extend, map[string]any{"ttl_seconds": int(ttl.Seconds())}, false)
}

// returnUnits returns all units of a sale, sometimes in several parts. It sends some returns to two nodes at once.
func (b *campaignBuyer) returnUnits(call checker.Call, from api.ReturnFrom) {
	sold := call.Units
	for left, part := sold, 1; left > 0; part++ {
		call.OperationKey, call.Units = fmt.Sprintf("%s-return-%d", call.Key, part), 1+b.rand.IntN(left)
		body := api.ReturnRequest{From: from}
		if call.Units < left || b.rand.IntN(2) == 0 { // A request without lines returns all remaining units.
			body.Lines = []api.Line{{SKU: call.SKU, Quantity: int64(call.Units)}}
		}
		got := b.sendAction(call, checker.Return, body, b.rand.IntN(4) == 0)
		if got.Outcome != checker.Sold && got.Outcome != checker.FullyReturned {
			b.campaign.t.Errorf("returning %d units of %s had the outcome %s %s, want success", call.Units, call.ID, got.Outcome, got.Code)
			return
		}
		left -= call.Units
	}
}

// runStockChanges changes the stock of the current sale until the campaign stops. It removes some available units,
// and adds them again later. The stock never exceeds its initial level, so that clients keep competing.
func (c *campaign) runStockChanges() {
	r := rand.New(rand.NewPCG(c.seed, uint64(c.buyerCount)+1))
	missing, found := map[string]int{}, map[string]int{}
	for n := 0; !c.stopping.Load() && !c.t.Failed(); n++ {
		time.Sleep(time.Duration(r.Int64N(int64(maxStockChangePause))))
		long, brief := saleSKUs(c.currentSale.Load())
		sku := []string{long, brief}[r.IntN(2)]
		call := checker.Call{Client: c.buyerCount, Kind: checker.Adjust, Key: fmt.Sprintf("stock-%d", n), SKU: sku, Units: -1 - r.IntN(maxUnitsRemoved)}
		body := map[string]any{"delta": call.Units, "reason": "count"}
		if missing[sku] > 0 {
			call.Kind, call.Units = checker.Restock, missing[sku]
			body = map[string]any{"quantity": call.Units}
			if r.IntN(2) == 0 { // A count reports the total surplus over the book inventory.
				found[sku] += call.Units
				call.Kind, body = checker.Count, map[string]any{"booked": 1, "counted": 1 + found[sku]}
			}
		}
		got := c.sendWithRetries(r.IntN(len(c.targets)), call, "/v1/skus/"+sku+"/"+string(call.Kind), body)
		if got.Outcome == checker.StockChanged {
			missing[sku] -= call.Units
		}
	}
}

// checkCallCoverage fails the test if a long campaign has no successful call of some kind.
func (c *campaign) checkCallCoverage(report checker.Report) {
	if report.Calls < minCallsForCoverage {
		return
	}
	kinds := []checker.Kind{checker.Extend, checker.Return, checker.Restock, checker.Adjust, checker.Ship, checker.Count}
	for _, kind := range kinds {
		if report.Succeeded[kind] == 0 {
			c.t.Errorf("the campaign made %d calls, want at least one successful call of the kind %s", report.Calls, kind)
		}
	}
}
