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
	belowReserved = "below-reserved"

	// keepPace is the longest pause between two changes of the stock; each removes up to
	// maxMissing units.
	keepPace   = 2 * time.Second
	maxMissing = saleStock / 2

	busyCalls = 5000 // enough for all kinds of calls to be among them
)

// act sends a request about a reservation, sometimes to two nodes at once.
func (b *buyer) act(call checker.Call, kind checker.Kind, body any, twice bool) checker.Answer {
	call.Kind = kind
	path := "/v1/reservations/" + call.ID + "/" + string(kind)
	first := b.rand.IntN(len(b.c.doors))
	var again sync.WaitGroup
	if twice {
		again.Go(func() { b.c.insist(first+1, call, path, body) })
	}
	got := b.c.insist(first, call, path, body)
	again.Wait()
	return got
}

// extend sets the remaining lifetime of a reservation; 0 means a day.
func (b *buyer) extend(call checker.Call, ttl time.Duration) {
	if ttl == 0 {
		ttl = 24 * time.Hour
	}
	call.TTL = ttl
	b.act(call, checker.Extend, map[string]any{"ttl_seconds": int(ttl.Seconds())}, false)
}

// takeBack returns sold units, sometimes in parts, and some returns twice at once.
func (b *buyer) takeBack(call checker.Call) {
	sold := call.Units
	for left, part := sold, 1; left > 0; part++ {
		call.Op, call.Units = fmt.Sprintf("%s-return-%d", call.Key, part), 1+b.rand.IntN(left)
		var body any
		if call.Units < left || b.rand.IntN(2) == 0 { // without lines everything left is returned
			body = map[string]any{"lines": []map[string]any{{"sku": call.SKU, "quantity": call.Units}}}
		}
		got := b.act(call, checker.Return, body, b.rand.IntN(4) == 0)
		if got.Outcome != checker.Sold && got.Outcome != checker.Returned {
			b.c.t.Errorf("return %d of %s: %s %s", call.Units, call.ID, got.Outcome, got.Code)
			return
		}
		left -= call.Units
	}
}

// restock changes the stock of the current sale until the campaign is over: it removes some
// units that are not held, and adds them again later. The stock never exceeds its start, so
// that clients keep competing.
func (c *campaign) restock() {
	r := rand.New(rand.NewPCG(c.seed, uint64(c.buyers)+1))
	missing, found := map[string]int{}, map[string]int{}
	for n := 0; !c.over.Load() && !c.t.Failed(); n++ {
		<-time.After(time.Duration(r.Int64N(int64(keepPace))))
		long, brief := skusOf(c.sale.Load())
		sku := []string{long, brief}[r.IntN(2)]
		call := checker.Call{Client: c.buyers, Kind: checker.Adjust, Key: fmt.Sprintf("stock-%d", n), SKU: sku, Units: -1 - r.IntN(maxMissing)}
		body := map[string]any{"delta": call.Units, "reason": "count"}
		if missing[sku] > 0 {
			call.Kind, call.Units = checker.Restock, missing[sku]
			body = map[string]any{"quantity": call.Units}
			if c.ships && r.IntN(2) == 0 { // it matters how many more were counted than booked, in all counts
				found[sku] += call.Units
				call.Kind, body = checker.Count, map[string]any{"booked": 1, "counted": 1 + found[sku]}
			}
		}
		got := c.insist(r.IntN(len(c.doors)), call, "/v1/skus/"+sku+"/"+string(call.Kind), body)
		if got.Outcome == checker.Done {
			missing[sku] -= call.Units
		}
	}
}

// busy fails a campaign that left out a kind of call.
func (c *campaign) busy(report checker.Report) {
	if report.Calls < busyCalls {
		return
	}
	kinds := []checker.Kind{checker.Extend, checker.Return, checker.Restock, checker.Adjust}
	if c.ships {
		kinds = append(kinds, checker.Ship, checker.Count)
	}
	for _, kind := range kinds {
		if report.Done[kind] == 0 {
			c.t.Errorf("of %d calls none was done of this kind: %s", report.Calls, kind)
		}
	}
}
