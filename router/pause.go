package router

import (
	"context"

	"stockade/allocator"
	"stockade/router/plan"
)

// SetPaused pauses or resumes the sale of a SKU without a plan. It waits until all shards have applied the change, and lists those
// that have not yet. It can be rejected with CodeSKUNotFound.
func (r *skuOps) SetPaused(ctx context.Context, sku string, paused bool) (SKUChangeResult, error) {
	cmd := &allocator.SetPaused{SKU: allocator.SKU(sku)}
	if paused {
		cmd = r.pauseCommand(cmd.SKU, "")
	}
	return r.proposeAndAwaitPolicy(ctx, cmd.SKU, cmd)
}

// Pause is SetPaused for a client's pause.
func (r *Router) Pause(ctx context.Context, sku string) (SKUChangeResult, error) {
	return r.Apply(ctx, &Write{
		Change: plan.Change{SKU: sku, Paused: new(true)},
		Send: func(ctx context.Context, a *Attempt) (SKUChangeResult, error) {
			res, err := r.SetPaused(ctx, sku, true)
			if !r.recordsPauses() { // Only the versions show whether the command has paused the SKU.
				res.HasPaused = err == nil && a.Before != nil && !a.Before.Paused && res.Version == a.Version+1
			}
			return res, err
		},
		ReadsBack: true,
	})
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
	cmd := allocator.SetPaused{
		SKU:         allocator.SKU(req.SKU),
		Key:         r.hasher.commandKey(domainResume, req.SKU, req.Key),
		Fingerprint: r.hasher.fingerprint(newCanonicalBody(domainResume).text(req.SKU)),
		KeyTime:     keyTime(req.Key),
	}
	return r.Apply(ctx, &Write{
		Change: plan.Change{SKU: req.SKU, Paused: new(false), Allowed: req.Allowed},
		Key:    r.keyAtAnchor(req.SKU, req.Key, cmd.Key),
		Prepare: func(_ context.Context, a *Attempt) error {
			if req.isRetryWithoutKey(a.Anchor) {
				return nil
			}
			return a.requireVersion(req.IfMatch)
		},
		Send: func(ctx context.Context, a *Attempt) (SKUChangeResult, error) {
			cmd.PlannedVersion = a.Version
			return r.proposePlannedPolicy(ctx, a, &cmd)
		},
		ReadsBack: true,
	})
}

// isRetryWithoutKey reports whether the SKU's last pause or resume is the very change that the request asks for.
func (req *ResumeRequest) isRetryWithoutKey(anchor *allocator.BucketReport) bool {
	return req.Key == "" && !anchor.Policy.Paused && anchor.LastPauseOrResume.Version == req.IfMatch+1
}
