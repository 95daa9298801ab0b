package stock

import (
	"context"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm"
)

const (
	// homingEvery is the pause between two looks at homingSKUs buckets: a million are seen in two minutes.
	homingEvery = 100 * time.Millisecond
	homingSKUs  = 1024
	// homingTimeout bounds a transfer home. What is not sent is found again.
	homingTimeout = time.Second
)

// homing sends small rests of units back to their SKU's anchor, where everybody asks first: those of carts
// that were left, and what nobody asks for here any more. run is one goroutine.
type homing struct {
	*Stock
	lines  *lines
	demand *demand
	next   int // the bucket at which the next look begins
}

func (h *homing) run(ctx context.Context) {
	tick := time.NewTicker(homingEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			h.look()
		case <-ctx.Done():
			return
		}
	}
}

// look sends home what lies idle in some of the buckets.
func (h *homing) look() {
	var rests []ledger.Rest
	h.Replica.Read(func(s *ledger.State) { rests, h.next = s.Rests(h.next, homingSKUs, fewUnits) })
	deadline := time.Now().Add(homingTimeout)
	for _, l := range rests {
		if h.neededHere(l) {
			continue
		}
		out := allocator.TransferOut{SKU: l.SKU, To: allocator.Anchor(l.SKU, h.Anchors()), Quantity: l.Quantity}
		h.Metrics.homed.Inc()
		h.commit(nil, out.AppendTo(nil), deadline, func(raftfsm.Completion) {})
	}
}

// neededHere reports whether units should stay in this shard for now.
func (h *homing) neededHere(rest ledger.Rest) bool {
	if rest.BelongsAtAnchor {
		return h.lines.claimed(rest.SKU)
	}
	return h.demand.rate(rest.SKU) >= busyRate || h.lines.waiting(rest.SKU, func() {}) > 0
}
