package bulk

import (
	"context"
	"slices"

	"stockade/router"
	"stockade/router/api"
	"stockade/router/plan"
)

// actionRunner implements the transitions of a step for one kind of change.
//
//	Kind         A plan takes effect at most once because      A plan is canceled by
//	pause        it is not sent after a later pause or resume  nothing, as a pause must always win
//	resume       its command requires the planned version      raising the SKU's version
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
	// planRevert adds to a reversal what revert would do. It returns the error if revert would override a later change.
	planRevert(u *reversal, s *step) error
}

// undoableAction is a kind of change that a job both applies and undoes.
type undoableAction interface {
	actionRunner
	actionReverter
}

// actionRunner returns the implementation of the job's action for one round.
func (j *job) actionRunner(ctx context.Context, req *api.BulkRequest, round []*skuTask) actionRunner {
	switch a := &j.header.Action; {
	case a.SoldBefore != 0:
		return shipAction{
			router:     j.router,
			soldBefore: min(a.SoldBefore, j.startedAt),
			happenedAt: a.HappenedAt,
			namesSKUs:  req.SKUs != nil,
			selection:  j.skus,
		}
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
	case a.pauses():
		return pauseAction{editAction{j, pauseEdit{j.router, j.id, true}}}
	case a.resumes():
		return editAction{j, pauseEdit{j.router, j.id, false}}
	case a.Delta != 0:
		return deltaAction{
			router:        j.router,
			jobID:         j.id,
			delta:         a.Delta,
			allowNegative: a.AllowNegative,
			reference:     a.Reference,
			happenedAt:    a.HappenedAt,
			hasDatedUndo:  j.header.HasDatedUndo,
			startedAt:     j.startedAt,
			undoStartedAt: j.undoStartedAt,
		}
	default:
		rules, _ := ParseRules(a.Rules) // The first attempt has validated them.
		return editAction{j, rulesEdit{j.router, j.id, rules}}
	}
}

// shipAction marks the units that were sold before a time as shipped.
type shipAction struct {
	router     *router.Router
	soldBefore api.Time // It is not in the future, because a repeated command would then include newer sales.
	happenedAt api.Time
	namesSKUs  bool     // The request lists its SKUs by name.
	selection  []string // It is sorted.
}

// plan skips a bundle, whose sold units belong to its components. It rejects a bundle that the request has named without them.
func (a shipAction) plan(ctx context.Context, t *skuTask) error {
	anchor, err := a.router.ReadAtAnchor(ctx, t.sku)
	if err != nil {
		return err
	}
	components, _ := router.ComponentsAndMetadata(&anchor)
	switch err := checkShipmentOfNamedSKU(t.sku, components, a.selection); {
	case !anchor.Policy.IsBundle:
		t.step.State = stepPlanned
	case a.namesSKUs && err != nil:
		t.reject(err)
	default:
		t.step.State = stepUnchanged
	}
	return nil
}

// checkShipmentOfNamedSKU returns an error for a bundle whose components are not all in the sorted selection.
func checkShipmentOfNamedSKU(sku string, components []api.Component, selection []string) error {
	missing := slices.DeleteFunc(slices.Clone(components), func(c api.Component) bool {
		_, isSelected := slices.BinarySearch(selection, c.SKU)
		return isSelected
	})
	if len(missing) == 0 {
		return nil
	}
	return &plan.NoEffectOnBundle{SKU: sku, Components: missing, Subject: plan.SoldUnits}
}

func (a shipAction) apply(ctx context.Context, t *skuTask) error {
	_, err := a.router.ShipSold(ctx, t.sku, &api.ShipSKURequest{SoldBefore: a.soldBefore, HappenedAt: a.happenedAt})
	if err == nil {
		t.step.State = stepChanged
	}
	return err
}
