package bulk

import (
	"context"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/plan"
)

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
	return e.router.SetPausedByJob(ctx, sku, e.paused, e.jobID)
}

// wasApplied also reports true if a later pause or resume hides the outcome, so that a retry does not override it.
func (e pauseEdit) wasApplied(_ context.Context, sku *allocator.BucketReport, s *step) (bool, error) {
	return e.isLastPauseOrResume(sku, s) || sku.LastPauseOrResume.Version > s.PlanVersion+1, nil
}

// isLastPauseOrResume reports whether the step's plan is the last pause or resume of the SKU.
func (e pauseEdit) isLastPauseOrResume(sku *allocator.BucketReport, s *step) bool {
	return sku.LastPauseOrResume.Version == s.PlanVersion+1 && e.router.PauseLastSetByJob(sku, e.jobID)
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
	return e.router.SetPausedByJob(ctx, sku, !e.paused, e.jobID)
}
