package leader

import (
	"context"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm"
)

const (
	// anchorReturnScanInterval is the time between two scans of anchorReturnBucketsPerScan buckets. At this rate,
	// scanning a million buckets takes about two minutes.
	anchorReturnScanInterval   = 100 * time.Millisecond
	anchorReturnBucketsPerScan = 1024
	// anchorReturnTimeout limits a transfer to the anchor. A later scan finds the units that were not sent.
	anchorReturnTimeout = time.Second
)

// anchorReturner sends units back to the anchor if their SKU keeps its stock there. The state machine returns most
// such units by itself, but not those that this shard pulled for a request that was then rejected.
type anchorReturner struct {
	*Frontend
	queues     *waitQueues
	nextBucket int // the bucket at which the next scan starts
}

// run scans the buckets until ctx ends.
func (r *anchorReturner) run(ctx context.Context) {
	tick := time.NewTicker(anchorReturnScanInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			r.scan()
		case <-ctx.Done():
			return
		}
	}
}

// scan checks the next buckets, and transfers the units that no queued request claims to their anchor.
func (r *anchorReturner) scan() {
	if r.ActiveShards() == 1 {
		return
	}
	var found []allocator.Line
	r.Replica.Read(func(s *ledger.State) {
		found, r.nextBucket = s.UnitsToReturnToAnchor(r.nextBucket, anchorReturnBucketsPerScan)
	})
	deadline := time.Now().Add(anchorReturnTimeout)
	for _, units := range found {
		if r.queues.hasSatisfiableRequest(units.SKU) {
			continue
		}
		out := allocator.TransferOut{
			SKU:      units.SKU,
			To:       allocator.AnchorShard(units.SKU, r.AnchorShards()),
			Quantity: min(units.Quantity, allocator.MaxQuantity),
		}
		r.Metrics.anchorReturnTransfers.Inc()
		r.submit(nil, out.AppendTo(nil), deadline, func(raftfsm.Completion) {})
	}
}
