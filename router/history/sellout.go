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
// either. This file checks that after each poll of the events. It also reads the draw of each sellout, which the events
// do not contain.

const (
	// maxSellOutCandidateAge is how long the current stock can confirm a sellout. It spans a failover and
	// several slow checks. A replica that counts older events leaves their sellouts to the other replicas.
	maxSellOutCandidateAge = 20 * time.Second
	// sellOutReadTimeout limits the reads of one poll. A query waits for the poll, for up to flushWaitTimeout.
	sellOutReadTimeout = flushWaitTimeout / 2
	// A check that takes longer than slowSellOutCheck shows that the leaders are busy. The next one then waits for
	// sellOutPauseFactor times as long, because all replicas would otherwise repeat their reads in every poll.
	slowSellOutCheck   = 100 * time.Millisecond
	sellOutPauseFactor = 10
)

// sellOutCandidate is the latest reservation of a SKU that emptied a shard of which this node has a replica.
type sellOutCandidate struct {
	emptiedAt allocator.Millis
	row       rowKey // The row that counts the reservation.
}

// noteSellOutCandidate notes that a reservation, which is counted in the given row, has emptied its shard.
func (r *Recorder) noteSellOutCandidate(row rowKey, emptiedAt allocator.Millis) {
	if emptiedAt > r.sellOutCandidates[row.SKU].emptiedAt {
		r.sellOutCandidates[row.SKU] = sellOutCandidate{emptiedAt, row}
	}
}

// confirmSellOutsIfDue calls confirmSellOuts, unless a recent call was slow.
func (r *Recorder) confirmSellOutsIfDue() {
	startedAt := time.Now()
	if startedAt.Before(r.sellOutsPausedUntil) {
		return
	}
	r.confirmSellOuts()
	if took := time.Since(startedAt); took > slowSellOutCheck {
		r.sellOutsPausedUntil = startedAt.Add(sellOutPauseFactor * min(took, sellOutReadTimeout))
	}
}

// confirmSellOuts records a sellout for each candidate that took the last unit of all shards. A candidate whose stock
// cannot be read completely remains for the next call.
func (r *Recorder) confirmSellOuts() {
	if len(r.sellOutCandidates) == 0 { // An idle process must not ask for the log time, which causes a request.
		return
	}
	oldest := allocator.Millis(r.cfg.LogTime().Add(-maxSellOutCandidateAge).UnixMilli())
	ctx, cancel := context.WithTimeout(context.Background(), sellOutReadTimeout)
	defer cancel()
	cluster := r.cfg.Cluster()
	// With one shard, the sellout is recorded already, and only a draw can be missing.
	isComplete := func(sku string) bool {
		return cluster.ActiveShards == 1 && r.cfg.MayHaveDraw != nil && !r.cfg.MayHaveDraw(ctx, 0, allocator.SKU(sku))
	}
	var skus []allocator.SKU
	for sku, candidate := range r.sellOutCandidates {
		if candidate.emptiedAt < oldest || r.cfg.ReadStock == nil || isComplete(sku) {
			delete(r.sellOutCandidates, sku)
		} else {
			skus = append(skus, allocator.SKU(sku))
		}
	}
	if len(skus) == 0 {
		return
	}
	// In a large catalog, most reservations empty their shard, while the anchor has units. One read settles those SKUs.
	byShard := make([][]allocator.SKU, cluster.ActiveShards)
	for _, sku := range skus {
		anchor := allocator.AnchorShard(sku, cluster.AnchorShards)
		byShard[anchor] = append(byShard[anchor], sku)
	}
	var emptyAtAnchor []allocator.SKU
	for sku, anchorOnly := range r.readCuts(ctx, byShard) {
		switch {
		case cluster.ActiveShards == 1:
			r.recordSellOut(r.sellOutCandidates[string(sku)], &anchorOnly[0])
			delete(r.sellOutCandidates, string(sku))
		case anchorOnly.Available() > 0:
			delete(r.sellOutCandidates, string(sku))
		default:
			emptyAtAnchor = append(emptyAtAnchor, sku)
		}
	}
	for chunk := range slices.Chunk(emptyAtAnchor, shardrpc.MaxSKUsPerStockRead) {
		for sku, cut := range r.readCuts(ctx, slices.Repeat([][]allocator.SKU{chunk}, cluster.ActiveShards)) {
			r.decideSellOut(string(sku), cut, cut.ReportOf(allocator.AnchorShard(sku, cluster.AnchorShards)))
		}
	}
}

// decideSellOut records or drops the candidate of a SKU, if the cut shows whether any units are left. The anchor's
// report belongs to the cut, so it includes every removal that explains why the cut has no units.
func (r *Recorder) decideSellOut(sku string, cut allocator.Cut, anchor *allocator.BucketReport) {
	hasUnits := cut.AvailableOrInTransit() > 0
	if !hasUnits && (anchor == nil || !cut.MissesNoUnits()) {
		return
	}
	candidate := r.sellOutCandidates[sku]
	delete(r.sellOutCandidates, sku)
	if !hasUnits && anchor.HasBucket && candidate.emptiedAt > anchor.EmptiedByRemovalAt {
		r.recordSellOut(candidate, anchor)
	}
}

// recordSellOut adds a sellout to its row, with the draw of the anchor's policy if the sellout belongs to that draw.
func (r *Recorder) recordSellOut(candidate sellOutCandidate, anchor *allocator.BucketReport) {
	sellOut := Row{SoldOutAt: int64(candidate.emptiedAt / 1000)}
	draw := Draw{StartMillis: int64(anchor.Policy.SaleStarts), Seconds: int64(anchor.Policy.DrawLength / 1000)}
	if draw.period().contains(sellOut.SoldOutAt) {
		sellOut.Draw = draw
	}
	getOrCreateRow(r.unsavedUnitRows, candidate.row).add(&sellOut)
	r.hasUnsavedProgress = true
}

// readCuts reads the given SKUs from each shard, in parallel. A cut omits the shards that did not respond.
func (r *Recorder) readCuts(ctx context.Context, byShard [][]allocator.SKU) map[allocator.SKU]allocator.Cut {
	reports := make([][]allocator.BucketReport, len(byShard))
	var reads sync.WaitGroup
	for shard, skus := range byShard {
		reads.Go(func() {
			for chunk := range slices.Chunk(skus, shardrpc.MaxSKUsPerStockRead) {
				request := shardrpc.StockRequest{Shard: allocator.ShardID(shard), SKUs: chunk, WithPolicies: true}
				more, err := r.cfg.ReadStock(ctx, request)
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
