package history

import (
	"context"
	"slices"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

// With several active shards, a reservation that empties one shard is a sellout only if the other shards have no units
// either. This file checks that after each poll of the events.

const (
	// maxSellOutCandidateAge is how long the current stock can confirm a sellout. It spans a failover. A replica that
	// counts older events leaves their sellouts to the other replicas.
	maxSellOutCandidateAge = 10 * time.Second
	// sellOutReadTimeout limits the reads of one poll. A query waits for the poll, for up to flushWaitTimeout.
	sellOutReadTimeout = flushWaitTimeout / 2
)

// sellOutCandidate contains the latest marks of a SKU in the local replicas.
type sellOutCandidate struct {
	emptiedAt allocator.Millis // When a reservation last emptied a shard, or 0.
	row       rowKey           // The row that counts that reservation.
	removedAt allocator.Millis // When available units were last taken off sale, or 0.
}

// noteSellOutMarks updates the candidate of a SKU with a change that is counted in the given row.
func (r *Recorder) noteSellOutMarks(row rowKey, change *allocator.UnitChange) {
	if change.Marks&(allocator.MarkEmptied|allocator.MarkRemoved) == 0 {
		return
	}
	candidate := r.sellOutCandidates[row.SKU]
	if change.Marks&allocator.MarkEmptied != 0 && change.At > candidate.emptiedAt {
		candidate.emptiedAt = change.At
		candidate.row = row
	}
	if change.Marks&allocator.MarkRemoved != 0 {
		candidate.removedAt = max(candidate.removedAt, change.At)
	}
	r.sellOutCandidates[row.SKU] = candidate
}

// takeCandidatesWithoutUnits returns the candidates that have no available units in any shard, and drops those that have
// units. A candidate whose stock cannot be read completely remains for the next poll.
func (r *Recorder) takeCandidatesWithoutUnits() (soldOut []sellOutCandidate) {
	oldest := allocator.Millis(time.Now().Add(-maxSellOutCandidateAge).UnixMilli())
	var skus []allocator.SKU
	for sku, candidate := range r.sellOutCandidates {
		// A removal is kept as long as a reservation, because the replica of another shard may report an earlier one later.
		if max(candidate.emptiedAt, candidate.removedAt) < oldest || r.cfg.ReadStock == nil {
			delete(r.sellOutCandidates, sku)
		} else if candidate.emptiedAt > candidate.removedAt { // A later removal shows that units were left.
			skus = append(skus, allocator.SKU(sku))
		}
	}
	if len(skus) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), sellOutReadTimeout)
	defer cancel()
	cluster := r.cfg.Cluster()
	// In a large catalog, most reservations empty their shard, while the anchor has units. One read settles those SKUs.
	byShard := make([][]allocator.SKU, cluster.ActiveShards)
	for _, sku := range skus {
		anchor := allocator.AnchorShard(sku, cluster.AnchorShards)
		byShard[anchor] = append(byShard[anchor], sku)
	}
	var emptyAtAnchor []allocator.SKU
	for sku, anchorOnly := range r.readCuts(ctx, byShard) {
		if anchorOnly.Available() > 0 {
			delete(r.sellOutCandidates, string(sku))
		} else {
			emptyAtAnchor = append(emptyAtAnchor, sku)
		}
	}
	for chunk := range slices.Chunk(emptyAtAnchor, shardrpc.MaxSKUsPerStockRead) {
		for sku, cut := range r.readCuts(ctx, slices.Repeat([][]allocator.SKU{chunk}, cluster.ActiveShards)) {
			hasUnits := cut.AvailableOrInTransit() > 0
			if !hasUnits && !cut.MissesNoUnits() {
				continue
			}
			if !hasUnits && cut.HasBucket() {
				soldOut = append(soldOut, r.sellOutCandidates[string(sku)])
			}
			delete(r.sellOutCandidates, string(sku))
		}
	}
	return soldOut
}

// recordSellOuts adds the sellouts to their rows, except those that a removal has followed.
func (r *Recorder) recordSellOuts(soldOut []sellOutCandidate) {
	for _, candidate := range soldOut {
		if candidate.emptiedAt > r.sellOutCandidates[candidate.row.SKU].removedAt {
			getOrCreateRow(r.unsavedUnitRows, candidate.row).add(&Row{SoldOutAt: int64(candidate.emptiedAt / 1000)})
			r.hasUnsavedProgress = true
		}
	}
}

// readCuts reads the given SKUs from each shard, in parallel. A cut omits the shards that did not respond.
func (r *Recorder) readCuts(ctx context.Context, byShard [][]allocator.SKU) map[allocator.SKU]allocator.Cut {
	reports := make([][]allocator.BucketReport, len(byShard))
	var reads sync.WaitGroup
	for shard, skus := range byShard {
		reads.Go(func() {
			for chunk := range slices.Chunk(skus, shardrpc.MaxSKUsPerStockRead) {
				more, err := r.cfg.ReadStock(ctx, shardrpc.StockRequest{Shard: allocator.ShardID(shard), SKUs: chunk})
				if err != nil {
					return
				}
				reports[shard] = append(reports[shard], more...)
			}
		})
	}
	reads.Wait()
	cuts := make(map[allocator.SKU]allocator.Cut)
	for _, ofShard := range reports {
		for i := range ofShard {
			sku := ofShard[i].SKU
			cuts[sku] = append(cuts[sku], ofShard[i])
		}
	}
	return cuts
}
