package bulk

import (
	"context"

	"stockade/router"
	"stockade/router/api"
)

// actionRunner implements the transitions of a step for one kind of change.
//
//	Kind         A plan takes effect at most once because      A plan is canceled by
//	paused       its command requires the planned version      raising the SKU's version
//	rules        its command requires the planned version      raising the SKU's version
//	delta        its command has an idempotency key            sealing that key
//	sold_before  repeating its command has no effect           nothing, as it cannot be undone
//	delete       its command requires the planned incarnation  nothing, as it cannot be undone
//	import       its commands have idempotency keys            sealing those keys
type actionRunner interface {
	// plan moves a pending step to planned or unchanged. It does not modify the SKU.
	plan(ctx context.Context, t *skuTask) error
	// apply moves a planned step to changed, or back to pending if the plan is outdated. If it returns a rejection,
	// no other attempt can apply the plan either.
	apply(ctx context.Context, t *skuTask) error
}

// actionReverter implements the transitions of an undo for one kind of change.
type actionReverter interface {
	// cancelPlan moves a planned step to changed if the plan was applied. Otherwise, it invalidates the plan and moves
	// the step to pending.
	cancelPlan(ctx context.Context, t *skuTask) error
	// revert moves a changed step to reverted. It returns an error if that would override a later change.
	revert(ctx context.Context, t *skuTask) error
	// forecastRevert applies to a forecast what revert would do, and returns the rejection that revert would return.
	forecastRevert(f *forecast, s *step) error
}

// undoableAction is a kind of change that a job both applies and undoes.
type undoableAction interface {
	actionRunner
	actionReverter
}

// actionRunner returns the implementation of the job's action for one round.
func (j *job) actionRunner(ctx context.Context, round []*skuTask) actionRunner {
	switch a := &j.header.Action; {
	case a.SoldBefore != 0:
		return shipAction{j.router, min(a.SoldBefore, j.startedAt), a.HappenedAt}
	case a.Delete:
		return deleteAction{j.newDeleter(ctx, round)}
	default:
		return j.undoableAction()
	}
}

// actionReverter returns the implementation of the job's undo. It may revert only the tasks of the given round.
func (j *job) actionReverter(ctx context.Context, round []*skuTask) actionReverter {
	if j.header.Import {
		return importReverter{job: j, deleter: j.newDeleter(ctx, round)}
	}
	return j.undoableAction()
}

func (j *job) undoableAction() undoableAction {
	switch a := &j.header.Action; {
	case a.Paused != nil:
		return editAction{j.router, pauseEdit{j.router, j.id, *a.Paused}}
	case a.Delta != 0:
		return deltaAction{
			router:        j.router,
			jobID:         j.id,
			delta:         a.Delta,
			allowNegative: a.AllowNegative,
			reference:     a.Reference,
			happenedAt:    a.HappenedAt,
			startedAt:     j.startedAt,
			undoStartedAt: j.undoStartedAt,
		}
	default:
		return editAction{j.router, rulesEdit{j.router, j.id, a.Rules}}
	}
}

// shipAction marks the units that were sold before a time as shipped.
type shipAction struct {
	router     *router.Router
	soldBefore api.Time // It is not in the future, because a repeated command would then include newer sales.
	happenedAt api.Time
}

func (shipAction) plan(_ context.Context, t *skuTask) error {
	t.step.State = stepPlanned
	return nil
}

func (a shipAction) apply(ctx context.Context, t *skuTask) error {
	_, err := a.router.ShipSold(ctx, t.sku, "", &api.ShipSKURequest{SoldBefore: a.soldBefore, HappenedAt: a.happenedAt})
	if err == nil {
		t.step.State = stepChanged
	}
	return err
}
