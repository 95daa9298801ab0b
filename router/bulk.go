package router

import (
	"context"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

// These operations are the building blocks of bulk jobs (see package bulk).

// BulkJob returns the entries of a bulk job, starting at the given index.
func (r *skuOps) BulkJob(ctx context.Context, id string, from int) (allocator.BulkJobPage, error) {
	ctx, release, err := r.admitSyncOperation(ctx, administrationClass)
	if err != nil {
		return allocator.BulkJobPage{}, err
	}
	defer release()
	page, err := r.dispatcher.ReadBulkJob(ctx, shardrpc.BulkJobRequest{Job: r.hasher.sum(domainBulkJob, id), FirstEntry: from})
	return page, asUnavailable(err)
}

// AppendBulkEntry appends an entry to a bulk job and returns the entry's time. It is rejected with
// CodePreconditionFailed if the job does not have exactly index entries, and with CodeKeyExpired if the job is no
// longer stored.
func (r *skuOps) AppendBulkEntry(ctx context.Context, id string, index int, entry []byte) (api.Time, error) {
	command := &allocator.AppendBulkEntry{Job: r.hasher.sum(domainBulkJob, id), Index: uint32(index), Entry: entry}
	result, err := r.propose(ctx, allocator.BulkJobShard, command)
	return api.Time(result.At), err
}

// PauseByJob pauses a SKU for a bulk job, whatever its version, and waits until all shards have the pause. anchor is the caller's
// last read of the SKU.
func (r *skuOps) PauseByJob(ctx context.Context, anchor *allocator.BucketReport, job string) (SKUChangeResult, error) {
	result, err := r.storePauseOfJob(ctx, anchor, job)
	if err == nil {
		result.Effect = r.awaitPolicyVersion(ctx, anchor.SKU, result.internalPolicyVersion)
	}
	return result, err
}

// storePauseOfJob is PauseByJob without the wait for the other shards.
//
// Before format 13, only a command that requires a version can name its job. After a conflict, the pause is therefore sent
// without its job, and an undo leaves the SKU paused.
func (r *skuOps) storePauseOfJob(ctx context.Context, anchor *allocator.BucketReport, job string) (SKUChangeResult, error) {
	if !r.recordsPauses() {
		cmd := &allocator.SetPaused{SKU: anchor.SKU, Paused: true, IfMatch: anchor.Policy.PublicVersion(), Job: r.jobFingerprint(job)}
		result, err := r.proposeAtAnchor(ctx, string(anchor.SKU), cmd)
		if !isRejectedWith(err, allocator.CodePreconditionFailed) {
			result.HasPaused = err == nil && !anchor.Policy.Paused
			return result, err
		}
	}
	return r.proposeAtAnchor(ctx, string(anchor.SKU), r.pauseCommand(anchor.SKU, job))
}

// ResumeByJob resumes a SKU for a bulk job. It is rejected with CodePreconditionFailed unless the SKU still has the version that
// its anchor has reported.
func (r *skuOps) ResumeByJob(ctx context.Context, anchor *allocator.BucketReport, job string) (SKUChangeResult, error) {
	cmd := &allocator.SetPaused{SKU: anchor.SKU, IfMatch: anchor.Policy.PublicVersion(), Job: r.jobFingerprint(job)}
	return r.proposeAndAwaitPolicy(ctx, anchor.SKU, cmd)
}

// PauseLastSetByJob reports whether the last pause or resume of a SKU came from the given bulk job.
func (r *skuOps) PauseLastSetByJob(anchor *allocator.BucketReport, job string) bool {
	return anchor.LastPauseOrResume.Job == r.jobFingerprint(job)
}

// jobFingerprint returns the value of SetPaused.Job for a bulk job.
func (r *core) jobFingerprint(job string) uint64 {
	return uint64(r.hasher.fingerprint(newCanonicalBody(domainBulkJob).text(job)))
}

// sealableKeyDomainByKind are the domains of the idempotency keys that SealKey supports.
var sealableKeyDomainByKind = map[allocator.Kind]hashDomain{
	allocator.KindRestock: domainRestock,
	allocator.KindAdjust:  domainAdjust,
	allocator.KindPutSKU:  domainPut,

	allocator.KindInventoryCount: domainCount,
}

// SealKey settles the outcome of a Restock, an Adjust, a PutSKU or a count that was first sent at the given
// time. It returns the time at which the request was applied. If it returns zero, the request was not applied and
// never will be. It is rejected with CodeKeyExpired if the outcome is no longer known.
func (r *skuOps) SealKey(ctx context.Context, sku, key string, kind allocator.Kind, since api.Time) (api.Time, error) {
	command := &allocator.SealKey{
		Key:         r.hasher.commandKey(sealableKeyDomainByKind[kind], sku, key),
		SKU:         allocator.SKU(sku),
		FirstSentAt: allocator.Millis(since),
	}
	result, err := r.propose(ctx, allocator.AnchorShard(command.SKU, r.anchorShardCount), command)
	return api.Time(result.KeyUsedAt()), err
}

// MovementUndo has the fields of allocator.Adjust that mark an undo.
type MovementUndo struct {
	FirstAttemptAt api.Time
	OriginalSentAt api.Time // It requires RecordsStockTimes.
}

// UndoMovement is Adjust for a request that reverts the stock movement at req.HappenedAt. It is also rejected with
// CodePreconditionFailed if the undo is stale, and with CodeKeyExpired if the key of the first attempt may have been purged.
func (r *skuOps) UndoMovement(ctx context.Context, sku, key string, req *api.AdjustRequest, undo MovementUndo) (SKUChangeResult, error) {
	command := r.adjustCommand(sku, key, req)
	command.FirstUndoAttemptAt = allocator.Millis(undo.FirstAttemptAt)
	command.OriginalSentAt = allocator.Millis(undo.OriginalSentAt)
	return r.proposeAdjustment(ctx, command)
}

// CountUndoFor returns what reverts the count that had the given idempotency key and was applied to the state before.
func (r *skuOps) CountUndoFor(sku, key string, before allocator.CountState) allocator.CountUndo {
	return allocator.CountUndo{IfChain: r.CountChainAfter(sku, key, before), Restore: before}
}

// UndoCount reverts an inventory count, and waits until all shards know about a resulting shortfall. It is idempotent.
// It is rejected with CodePreconditionFailed if the count is no longer the last one.
func (r *skuOps) UndoCount(ctx context.Context, sku string, undo allocator.CountUndo) (SKUChangeResult, error) {
	command := &allocator.InventoryCount{SKU: allocator.SKU(sku), Reason: "undone", Undo: undo}
	result, err := r.proposeAtAnchor(ctx, sku, command)
	if err == nil {
		result.Effect = r.awaitPolicyVersion(ctx, command.SKU, result.internalPolicyVersion)
	}
	return result, err
}

// AwaitPolicyPropagation waits until all shards use the policy that a SKU's anchor has reported, and names those that
// do not yet.
func (r *skuOps) AwaitPolicyPropagation(ctx context.Context, anchor *allocator.BucketReport) api.Effect {
	return r.awaitPolicyVersion(ctx, anchor.SKU, anchor.Policy.Version)
}
