package router

import (
	"cmp"
	"context"

	"stockade/allocator"
	"stockade/router/plan"
)

// SetPaused pauses or resumes the sale of a SKU. It waits until all shards have applied the change, and lists those
// that have not yet. It can be rejected with CodeSKUNotFound.
func (r *skuOps) SetPaused(ctx context.Context, sku string, paused bool) (SKUChangeResult, error) {
	if paused {
		return r.Pause(ctx, sku, nil)
	}
	return r.setPausedFrom(ctx, allocator.SetPaused{SKU: allocator.SKU(sku)}, nil)
}

// Pause is SetPaused for a caller that has just read the SKU from its anchor shard, and wants to know whether its own
// command has paused the SKU. If so, the result has Previous. read may be nil.
//
// A pause has neither a key nor a precondition, so that nothing can keep it from stopping a sale.
func (r *skuOps) Pause(ctx context.Context, sku string, read *allocator.BucketReport) (SKUChangeResult, error) {
	return r.setPausedFrom(ctx, *r.pauseCommand(allocator.SKU(sku), ""), read)
}

// ResumeRequest resumes the sale of a SKU.
type ResumeRequest struct {
	SKU     string
	Key     string // The idempotency key, or empty.
	IfMatch uint64 // The version that the SKU must have, or 0 for any version.
	Allowed plan.Allowed
}

// Resume is the opposite of Pause. It can also be rejected with CodePreconditionFailed or CodeKeyExpired, or with an *Objected.
// The command requires the version that was planned, so that it cannot end a pause that the planner has not seen.
func (r *Router) Resume(ctx context.Context, req *ResumeRequest) (SKUChangeResult, error) {
	cmd := allocator.SetPaused{SKU: allocator.SKU(req.SKU)}
	isKeyed := req.Key != ""
	if isKeyed {
		cmd.Key = r.hasher.commandKey(domainResume, req.SKU, req.Key)
		cmd.Fingerprint = r.hasher.fingerprint(newCanonicalBody(domainResume).text(req.SKU))
		cmd.KeyTime = keyTime(req.Key)
	}
	for hadConflict := false; ; hadConflict = true {
		res, err := r.planAndResume(ctx, req, cmd)
		switch {
		case !isRejectedWith(err, allocator.CodePreconditionFailed):
			// The dispatcher resends a command whose outcome is unknown, so its first copy may have caused the conflict.
			return res, errorAfterPartialChange(err, hadConflict && !isKeyed)
		case req.IfMatch != 0 && isKeyed:
			return res, err
		case req.IfMatch != 0:
			return r.succeedIfResumedFrom(ctx, req, err)
		}
	}
}

// planAndResume makes one attempt to resume the current version of a SKU, or the version that the request requires.
func (r *Router) planAndResume(ctx context.Context, req *ResumeRequest, cmd allocator.SetPaused) (SKUChangeResult, error) {
	anchor, err := r.ReadAtAnchor(ctx, req.SKU)
	if err != nil {
		return SKUChangeResult{}, err
	}
	item := PlanItem{r.AnchorState(&anchor), &plan.Change{SKU: req.SKU, Paused: new(false), Allowed: req.Allowed}}
	version := cmp.Or(req.IfMatch, item.Before.Version)
	if version == item.Before.Version { // Otherwise, the ledger replays or rejects the command.
		if err := r.unlessReplay(ctx, cmd.SKU, cmd.Key, r.checkSingleChange(ctx, item)); err != nil {
			return SKUChangeResult{}, err
		}
	}
	res, err := r.setPausedAtVersion(ctx, cmd, version, &anchor)
	if err == nil && !res.Replayed {
		res.Planned = &item
	}
	return res, err
}

// succeedIfResumedFrom returns conflict, unless the SKU's last pause or resume is the very change that a request without a key
// asks for. The dispatcher resends a command whose outcome is unknown, and the second copy then conflicts with the first.
func (r *skuOps) succeedIfResumedFrom(ctx context.Context, req *ResumeRequest, conflict error) (res SKUChangeResult, err error) {
	anchor, err := r.ReadAtAnchor(ctx, req.SKU)
	if err != nil {
		return res, errorAfterPartialChange(err, true)
	}
	if anchor.Policy.Paused || anchor.LastPauseOrResume.Version != req.IfMatch+1 {
		return res, conflict
	}
	res.SKU, res.Version = req.SKU, anchor.Policy.PublicVersion()
	res.Effect = r.awaitPolicyVersion(ctx, anchor.SKU, anchor.Policy.Version)
	return res, nil
}

// setPausedFrom applies a command to any version of the SKU. It tries the version of read first, to learn what it has replaced.
func (r *skuOps) setPausedFrom(ctx context.Context, cmd allocator.SetPaused, read *allocator.BucketReport) (SKUChangeResult, error) {
	if read == nil || read.Policy.Paused == cmd.Paused {
		return r.proposeAndAwaitPolicy(ctx, cmd.SKU, &cmd)
	}
	res, err := r.setPausedAtVersion(ctx, cmd, read.Policy.PublicVersion(), read)
	if !isRejectedWith(err, allocator.CodePreconditionFailed) {
		return res, err
	}
	// The dispatcher resends a command whose outcome is unknown, so the first copy may have changed the version.
	res, err = r.proposeAndAwaitPolicy(ctx, cmd.SKU, &cmd)
	return res, errorAfterPartialChange(err, true)
}

// setPausedAtVersion applies a command only to the given version of the SKU. The result has Previous if the command has changed
// the state that read shows.
func (r *skuOps) setPausedAtVersion(
	ctx context.Context, cmd allocator.SetPaused, version uint64, read *allocator.BucketReport,
) (SKUChangeResult, error) {
	if cmd.Key == (allocator.Key{}) {
		cmd.IfMatch = version
	} else {
		cmd.PlannedVersion = version
	}
	res, err := r.proposeAndAwaitPolicy(ctx, cmd.SKU, &cmd)
	changesRead := read != nil && read.Policy.PublicVersion() == version && read.Policy.Paused != cmd.Paused
	if err == nil && !res.Replayed && changesRead {
		res.Previous = read
	}
	return res, err
}
