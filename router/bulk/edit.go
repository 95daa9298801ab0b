package bulk

import (
	"context"
	"time"

	"stockade/allocator"
	"stockade/internal/sleep"
	"stockade/router"
	"stockade/router/plan"
)

// skuEdit is a change that raises the public version of a SKU. Its methods get the SKU as its anchor has just reported
// it. Their commands must require that version, which makes the check and the change atomic. Only a pause does not.
type skuEdit interface {
	// plan stores the previous values in the step. It returns nil if the SKU needs no change.
	plan(sku *plan.State, s *step) (*plan.Change, error)
	// send sends the command that makes the change.
	send(ctx context.Context, sku *allocator.BucketReport) (router.SKUChangeResult, error)
	// wasApplied reports whether the plan took effect, for a SKU that no longer has the planned version.
	wasApplied(ctx context.Context, sku *allocator.BucketReport, s *step) (bool, error)
	// isReverted reports whether the SKU has its previous values.
	isReverted(sku *allocator.BucketReport, s *step) bool
	// checkRevert returns an error if restoring the previous values would override a later change.
	checkRevert(sku *allocator.BucketReport, s *step) error
	// planRevert adds the previous values to a reversal.
	planRevert(u *reversal, s *step) error
	// sendRevert sends the command that restores the previous values.
	sendRevert(ctx context.Context, sku *allocator.BucketReport, s *step) (router.SKUChangeResult, error)
}

// editAction is the action for an edit.
type editAction struct {
	job  *job
	edit skuEdit
}

func (a editAction) plan(ctx context.Context, t *skuTask) error {
	sku, err := a.job.router.ReadAtAnchor(ctx, t.sku)
	if err != nil {
		return err
	}
	before := a.job.router.AnchorState(&sku)
	planned := step{SKUIndex: t.index, State: stepPlanned, PlanVersion: before.Version, Incarnation: before.Incarnation}
	change, err := a.edit.plan(before, &planned)
	if err != nil {
		return err
	}
	if change == nil {
		t.step = step{SKUIndex: t.index, State: stepUnchanged}
		return nil
	}
	// The job's start is the time of every attempt, so that a retry after the start of a sale meets no objection.
	change.Allowed = a.job.allowed
	p, err := a.job.router.PlanObjections(ctx, router.PlanItem{Before: before, Change: change}, a.job.startedAt)
	if err != nil {
		return err
	}
	if len(p.Objections) > 0 {
		return router.PlanError(p)
	}
	t.step = planned
	t.skuAtPlanTime = &sku
	return nil
}

func (a editAction) apply(ctx context.Context, t *skuTask) error {
	return a.sendOrResolvePlan(ctx, t, stepChanged, a.edit.send)
}

func (a editAction) cancelPlan(ctx context.Context, t *skuTask) error {
	return a.sendOrResolvePlan(ctx, t, stepPending, func(ctx context.Context, sku *allocator.BucketReport) (router.SKUChangeResult, error) {
		return putPolicy(ctx, a.job.router, sku, "", router.SettingsAsPatch(sku)) // This raises only the version.
	})
}

// sendOrResolvePlan ends a plan. If the SKU still has the planned version, sendOrResolvePlan calls send and moves the
// step to the state next. Otherwise, it finds out whether the plan was applied.
func (a editAction) sendOrResolvePlan(ctx context.Context, t *skuTask, next stepState,
	send func(context.Context, *allocator.BucketReport) (router.SKUChangeResult, error),
) error {
	err := retryWithFreshSKU(ctx, a.job.router, t, func(sku *allocator.BucketReport) error {
		switch {
		case sku.Policy.Incarnation != t.step.Incarnation:
			t.step.State = stepPending
		case sku.Policy.PublicVersion() == t.step.PlanVersion:
			result, err := send(ctx, sku)
			if err != nil {
				return err
			}
			t.shardAcks = result.Effect
			t.step.State = next
		default:
			return a.resolveOutdatedPlan(ctx, t, sku)
		}
		return nil
	})
	if hasCode(err, allocator.CodeSKUNotFound) { // The SKU was deleted, so the plan can have no effect.
		t.step.State = stepPending
		return nil
	}
	return err
}

// resolveOutdatedPlan ends a plan whose SKU no longer has the planned version.
func (a editAction) resolveOutdatedPlan(ctx context.Context, t *skuTask, sku *allocator.BucketReport) error {
	applied, err := a.edit.wasApplied(ctx, sku, &t.step)
	switch {
	case err != nil:
		return err
	case applied:
		t.shardAcks = a.job.router.AwaitPolicyPropagation(ctx, sku)
		t.step.State = stepChanged
	default:
		t.step.State = stepPending
	}
	return nil
}

// revert does not give up after conflicts if it may close a sale that the change has opened.
func (a editAction) revert(ctx context.Context, t *skuTask) error {
	deadline := time.Now().Add(contentionTimeout)
	for {
		err := a.tryToRevert(ctx, t)
		if !isContention(err) || !a.job.header.mayCloseSales() || time.Now().After(deadline) || !sleep.For(ctx, contentionBackoff) {
			return err
		}
	}
}

func (a editAction) tryToRevert(ctx context.Context, t *skuTask) error {
	return retryWithFreshSKU(ctx, a.job.router, t, func(sku *allocator.BucketReport) error {
		needed, err := a.needsRevert(sku, &t.step)
		switch {
		case err != nil:
			return err
		case needed:
			t.sentRevert = true
			result, err := a.edit.sendRevert(ctx, sku, &t.step)
			if err != nil {
				return err
			}
			t.shardAcks = result.Effect
		default:
			t.shardAcks = a.job.router.AwaitPolicyPropagation(ctx, sku)
		}
		t.step.State = stepReverted
		return nil
	})
}

func (a editAction) planRevert(u *reversal, s *step) error {
	needed, err := a.needsRevert(u.stock.Anchor, s)
	if !needed {
		return err
	}
	return a.edit.planRevert(u, s)
}

// needsRevert reports whether an undo must restore the previous values of a SKU. It returns false and an error if the
// undo may not do so.
func (a editAction) needsRevert(sku *allocator.BucketReport, s *step) (bool, error) {
	switch {
	case sku.Policy.Incarnation != s.Incarnation:
		return false, recreatedError(string(sku.SKU))
	case a.edit.isReverted(sku, s):
		return false, nil
	}
	err := a.edit.checkRevert(sku, s)
	return err == nil, err
}

// retryWithFreshSKU reads a SKU and calls do. It starts over if a command fails because the SKU has been edited since
// the read. Another attempt may have sealed the command's key for the same reason.
func retryWithFreshSKU(ctx context.Context, r *router.Router, t *skuTask, do func(*allocator.BucketReport) error) error {
	for range maxConflictRetries {
		sku, err := readSKU(ctx, r, t)
		if err == nil {
			err = do(&sku)
		}
		if !hasCode(err, allocator.CodePreconditionFailed) && !hasCode(err, allocator.CodeKeyReused) {
			return err
		}
	}
	return contendedError(t.sku)
}

// readSKU returns a task's SKU. The first call after planning reuses the read of the plan, if that is the stored
// plan. The read may be outdated, but it leads only to a pause, or to a command that requires the planned version.
func readSKU(ctx context.Context, r *router.Router, t *skuTask) (allocator.BucketReport, error) {
	sku := t.skuAtPlanTime
	t.skuAtPlanTime = nil
	if sku != nil && sku.Policy.PublicVersion() == t.step.PlanVersion && sku.Policy.Incarnation == t.step.Incarnation {
		return *sku, nil
	}
	return r.ReadAtAnchor(ctx, t.sku)
}
