package leader

import (
	"context"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm"
	"stockade/shard/shardrpc"
)

const (
	// supplyInterval is the time between two scans of supplyScanBuckets buckets for SKUs whose level in this shard
	// differs from the last reported one. Up to supplyBatch of them are then read from all shards.
	supplyInterval    = 250 * time.Millisecond
	supplyScanBuckets = 4096
	supplyBatch       = 64

	// recoveryInterval is the time between two scans of recoveryScanBuckets buckets for low and sold-out SKUs that may
	// have units again in other shards. Such SKUs accumulate, so they have their own, slower scan.
	recoveryInterval    = 2 * time.Second
	recoveryScanBuckets = 32_768

	// supplyTimeout limits a read of all shards, and a proposal. A later scan finds the changes that were not recorded.
	supplyTimeout = time.Second
)

// supply records in the log when a SKU that this shard anchors runs low, sells out, or is back in stock. The state
// machine then emits the event.
type supply struct {
	*Stock
	// These fields hold the bucket at which each scan continues.
	nextChanged   int
	nextRecovered int
}

// run scans the buckets until ctx ends.
func (s *supply) run(ctx context.Context) {
	changed := time.NewTicker(supplyInterval)
	defer changed.Stop()
	recovered := time.NewTicker(recoveryInterval)
	defer recovered.Stop()
	for {
		select {
		case <-changed.C:
			s.scanChanged(ctx)
		case <-recovered.C:
			s.scanRecovered(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// scanChanged checks the SKUs whose level in this shard differs from the last reported one.
func (s *supply) scanChanged(ctx context.Context) {
	onlyShard := s.Selling() == 1
	limit := supplyBatch
	if onlyShard {
		limit = supplyScanBuckets
	}
	now := s.Replica.Now()
	var found []allocator.Line
	s.Replica.Read(func(st *ledger.State) {
		found, s.nextChanged = st.Turned(s.nextChanged, supplyScanBuckets, limit, now)
	})
	if !onlyShard {
		found = s.changedInAllShards(ctx, found)
	}
	s.record(found)
}

// scanRecovered checks the low and sold-out SKUs that have buckets in other shards.
func (s *supply) scanRecovered(ctx context.Context) {
	if s.Selling() == 1 {
		return
	}
	now := s.Replica.Now()
	var found []allocator.Line
	s.Replica.Read(func(st *ledger.State) {
		found, s.nextRecovered = st.MayHaveRecovered(s.nextRecovered, recoveryScanBuckets, shardrpc.MaxLook, now)
	})
	s.record(s.changedInAllShards(ctx, found))
}

// changedInAllShards returns the candidates whose level over all shards differs from the last reported one, with their
// unsold units. An event needs a linearizable read, but a cheaper read first rules out most candidates.
func (s *supply) changedInAllShards(ctx context.Context, candidates []allocator.Line) []allocator.Line {
	candidates = s.readChanged(ctx, candidates, false)
	return s.readChanged(ctx, candidates, true)
}

// readChanged performs one read for changedInAllShards. It omits a SKU whose reports are incomplete or inconsistent.
func (s *supply) readChanged(ctx context.Context, candidates []allocator.Line, strong bool) []allocator.Line {
	if len(candidates) == 0 {
		return nil
	}
	skus := make([]allocator.SKU, len(candidates))
	for i, candidate := range candidates {
		skus[i] = candidate.SKU
	}
	ctx, cancel := context.WithTimeout(ctx, supplyTimeout)
	defer cancel()
	results := s.Cluster.ReadStock(ctx, shardrpc.StockQuery{SKUs: skus, Strong: strong})

	var totals []allocator.Line
	for i, result := range results {
		if len(result.Missing) == 0 && result.Cut.Consistent() {
			totals = append(totals, allocator.Line{SKU: skus[i], Quantity: result.Cut.Units() + result.Cut.Reserved()})
		}
	}
	now := s.Replica.Now()
	var changed []allocator.Line
	s.Replica.Read(func(st *ledger.State) {
		for _, total := range totals {
			if st.Turns(total.SKU, total.Quantity, now) {
				changed = append(changed, total)
			}
		}
	})
	return changed
}

// record proposes the new levels of SKUs.
func (s *supply) record(levels []allocator.Line) {
	deadline := time.Now().Add(supplyTimeout)
	for _, level := range levels {
		note := allocator.NoteSupply{SKU: level.SKU, Left: level.Quantity}
		s.commit(nil, note.AppendTo(nil), deadline, func(raftfsm.Completion) {})
	}
}
