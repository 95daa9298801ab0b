package router

import (
	"context"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

// newAnchorReadBatcher returns a batcher for the linearizable reads of one anchor shard. Each batch waits for one Raft
// barrier, so a slow disk makes the batches larger instead of making reads queue. A separate request for each of a
// thousand SKUs would also leave a leader no time for its followers.
//
// The cut of a SKU has only the anchor's report, and is empty if the batch did not return that report.
func (r *core) newAnchorReadBatcher(anchor allocator.ShardID) *cutBatcher {
	return &cutBatcher{timeout: r.defaultTimeout, fetch: func(ctx context.Context, skus []allocator.SKU) []shardrpc.SKUReadResult {
		cuts := make([]shardrpc.SKUReadResult, len(skus))
		reports, _ := r.dispatcher.ReadBucketsOfShard(ctx, anchor, skus) // ReadAtAnchor reads a missing SKU by itself.
		for i := range min(len(reports), len(skus)) {
			cuts[i].Cut = reports[i : i+1]
		}
		return cuts
	}}
}

// ReadAtAnchor reads a SKU linearizably from its anchor shard, which has the current policy and receives all new
// stock. The report may omit the outbox, the transfer vector and the allocations. The read can be rejected with
// CodeSKUNotFound.
func (r *skuOps) ReadAtAnchor(ctx context.Context, sku string) (allocator.BucketReport, error) {
	admitted, release, err := r.admitSyncOperation(ctx, administrationClass)
	if err != nil {
		return allocator.BucketReport{}, err
	}
	defer release()
	name := allocator.SKU(sku)
	if !allocator.ValidSKU(name) { // The shard would reject the whole batch.
		return allocator.BucketReport{}, &Rejection{Code: allocator.CodeSKUNotFound, SKU: name}
	}
	batched, _ := r.anchorReads[allocator.AnchorShard(name, r.anchorShardCount)].read(admitted, name)
	if len(batched.Cut) == 0 { // The caller may have more time than the batch had.
		return r.readFullReportAtAnchor(admitted, name)
	}
	return rejectIfNoBucket(batched.Cut[0])
}

// readFullReportAtAnchor is like ReadAtAnchor, but sends its own request and omits nothing. It retries until the
// deadline of ctx or the default timeout.
func (r *skuOps) readFullReportAtAnchor(ctx context.Context, sku allocator.SKU) (allocator.BucketReport, error) {
	ctx, cancel := r.withDeadlineTimer(ctx)
	defer cancel()
	anchor := allocator.AnchorShard(sku, r.anchorShardCount)
	if ctx.Err() != nil {
		return allocator.BucketReport{}, r.outageError(anchor)
	}
	report, err := r.dispatcher.ReadBucket(ctx, anchor, sku, true)
	if err != nil {
		return report, asUnavailable(err)
	}
	return rejectIfNoBucket(report)
}

// rejectIfNoBucket returns a *Rejection if an anchor shard reports that it does not know a SKU.
func rejectIfNoBucket(report allocator.BucketReport) (allocator.BucketReport, error) {
	if !report.HasBucket {
		return report, &Rejection{Code: allocator.CodeSKUNotFound, SKU: report.SKU}
	}
	return report, nil
}

// readAnchorGroup stores the linearizable reports of a group's SKUs at their indexes. A shard may return only the first SKUs of
// a request, to limit the size of its response.
func (r *skuOps) readAnchorGroup(ctx context.Context, group anchorGroup, reports []allocator.BucketReport) error {
	ctx, cancel := r.withDeadlineTimer(ctx)
	defer cancel()
	for done := 0; done < len(group.skus); {
		read, err := r.dispatcher.ReadBucketsOfShard(ctx, group.anchor, group.skus[done:])
		if err != nil {
			return err
		}
		for _, report := range read[:min(len(read), len(group.skus)-done)] {
			reports[group.indexes[done]] = report
			done++
		}
	}
	return nil
}
