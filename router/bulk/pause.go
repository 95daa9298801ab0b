package bulk

import (
	"context"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/plan"
)

// pauseAction is the action for a pause. Unlike that of another edit, its command requires no version, so other edits cannot
// keep a SKU on sale. In exchange, nothing can cancel a command that is on its way. It can then pause a SKU after the undo.
type pauseAction struct{ editAction }

// apply sends the pause, unless the SKU was paused or resumed since the plan. A retry thus does not override a later resume.
func (a pauseAction) apply(ctx context.Context, t *skuTask) error {
	return a.resolvePlan(ctx, t, func(sku *allocator.BucketReport) error {
		result, err := a.edit.send(ctx, sku)
		if err != nil {
			return err
		}
		if !result.HasPaused { // Only the SKU shows who was faster: another request, or another copy of this command.
			return a.resolvePlan(ctx, t, func(*allocator.BucketReport) error { return contendedError(t.sku) })
		}
		t.shardAcks = result.Effect
		t.step.State = stepChanged
		return nil
	})
}

func (a pauseAction) cancelPlan(ctx context.Context, t *skuTask) error {
	return a.resolvePlan(ctx, t, func(*allocator.BucketReport) error {
		t.step.State = stepPending
		return nil
	})
}

// resolvePlan ends a plan whose SKU was paused, resumed or deleted since. For any other SKU, it calls ifOpen instead.
func (a pauseAction) resolvePlan(ctx context.Context, t *skuTask, ifOpen func(*allocator.BucketReport) error) error {
	sku, err := readSKU(ctx, a.job.router, t)
	switch {
	case err != nil:
	case sku.Policy.Incarnation != t.step.Incarnation:
		t.step.State = stepPending
	case sku.LastPauseOrResume.Version > t.step.PlanVersion:
		err = a.resolveOutdatedPlan(ctx, t, &sku)
	default:
		err = ifOpen(&sku)
	}
	if hasCode(err, allocator.CodeSKUNotFound) {
		t.step.State = stepPending
		return nil
	}
	return err
}

// pauseEdit pauses or resumes a SKU. The anchor records the last pause or resume, so other edits do not affect the
// undo.
type pauseEdit struct {
	router *router.Router
	jobID  string
	paused bool
}

func (e pauseEdit) plan(sku *plan.State, _ *step) (*plan.Change, error) {
	if sku.Paused == e.paused {
		return nil, nil
	}
	return &plan.Change{SKU: sku.SKU, Paused: &e.paused}, nil
}

func (e pauseEdit) send(ctx context.Context, sku *allocator.BucketReport) (router.SKUChangeResult, error) {
	return e.setPaused(ctx, sku, e.paused)
}

func (e pauseEdit) setPaused(ctx context.Context, sku *allocator.BucketReport, paused bool) (router.SKUChangeResult, error) {
	if paused {
		return e.router.PauseByJob(ctx, sku, e.jobID)
	}
	return e.router.ResumeByJob(ctx, sku, e.jobID)
}

// wasApplied also reports true if a later pause or resume hides the outcome, so that a retry does not override it.
func (e pauseEdit) wasApplied(_ context.Context, sku *allocator.BucketReport, s *step) (bool, error) {
	return e.isLastPauseOrResume(sku, s) || sku.LastPauseOrResume.Version > s.PlanVersion+1, nil
}

// isLastPauseOrResume reports whether the last pause or resume of the SKU came from the job, or from its undo. A key can name
// another job after the first one has been purged, so the change must also be newer than the plan.
func (e pauseEdit) isLastPauseOrResume(sku *allocator.BucketReport, s *step) bool {
	return sku.LastPauseOrResume.Version > s.PlanVersion && e.router.PauseLastSetByJob(sku, e.jobID)
}

func (e pauseEdit) isReverted(sku *allocator.BucketReport, _ *step) bool {
	return sku.Policy.Paused != e.paused
}

func (e pauseEdit) checkRevert(sku *allocator.BucketReport, s *step) error {
	if !e.isLastPauseOrResume(sku, s) {
		return preconditionError("SKU " + string(sku.SKU) + " was paused or resumed again after this change, so the " +
			"undo leaves it as it is. Pause or resume it yourself")
	}
	return nil
}

func (e pauseEdit) planRevert(u *reversal, _ *step) error {
	u.change.Paused = new(!e.paused)
	return nil
}

func (e pauseEdit) sendRevert(ctx context.Context, sku *allocator.BucketReport, _ *step) (router.SKUChangeResult, error) {
	return e.setPaused(ctx, sku, !e.paused)
}
