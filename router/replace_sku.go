package router

import (
	"cmp"
	"context"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/router/plan"
)

// PutChecks are the parts of a client's PUT that only the planner needs.
type PutChecks struct {
	Allowed plan.Allowed
	// NamesField reports whether the body has a field. It is nil if the request has If-Match, which shows that the client means to
	// replace the whole policy.
	NamesField func(name string) bool
}

// PlanAndPutSKU is PutSKU for a client's request, which keeps the SKU's value of Tracked if it omits that field. It can also be
// rejected with an *Objected or a *plan.DroppedRules.
func (r *Router) PlanAndPutSKU(ctx context.Context, req *PutSKURequest, checks PutChecks) (SKUChangeResult, error) {
	if req.CountedAt != 0 && !r.RecordsStockTimes() {
		return SKUChangeResult{}, NotFinalized("the count time of a new SKU")
	}
	requested, err := r.putCommand(req)
	if err := cmp.Or(err, r.CheckMovementTime("/counted_at", req.CountedAt)); err != nil {
		return SKUChangeResult{}, err
	}
	return r.Apply(ctx, &Write{
		Change:        plan.Change{SKU: req.SKU, Allowed: checks.Allowed},
		Key:           r.keyAtAnchor(req.SKU, req.Key, requested.Key),
		Prepare:       func(ctx context.Context, a *Attempt) error { return r.preparePut(ctx, req, checks, a) },
		Send:          func(ctx context.Context, a *Attempt) (SKUChangeResult, error) { return r.sendPut(ctx, *requested, a) },
		MayCreate:     true,
		LedgerRejects: true,
		ReadsBack:     true,
	})
}

// preparePut checks a PUT against the state of an attempt, and completes the attempt's change.
func (r *Router) preparePut(ctx context.Context, req *PutSKURequest, checks PutChecks, a *Attempt) error {
	var currentComponents []api.Component
	if a.Before != nil {
		currentComponents = a.Before.Settings.Components
	}
	if err := r.checkPolicy(ctx, &req.PatchSKURequest, currentComponents); err != nil {
		return err
	}
	complete := req.PutSKURequest
	if a.Before == nil {
		if req.OnHand != nil {
			a.Change.InitialUnits = *req.OnHand
		}
		a.Change.Policy = &complete.PatchSKURequest
		return nil
	}
	complete.Tracked = a.Before.Settings.Tracked
	needsOtherTracking := req.Tracked != nil && *req.Tracked != *complete.Tracked || len(req.Components) > 0 && !*complete.Tracked
	a.CannotSucceed = req.OnHand != nil || req.IfNoneMatch || a.requireVersion(req.IfMatch) != nil || needsOtherTracking
	if a.CannotSucceed {
		return nil
	}
	if errs := complete.Validate(); len(errs) > 0 { // The request may set a field that an untracked SKU cannot have.
		return &Invalid{errs}
	}
	a.Change.Policy = &complete.PatchSKURequest
	if checks.NamesField == nil {
		return nil
	}
	return plan.CheckReplacement(a.Before, a.Change.Policy, checks.NamesField, api.TimeOf(r.logTime()))
}

// sendPut sends the command of a PUT.
func (r *Router) sendPut(ctx context.Context, cmd allocator.PutSKU, a *Attempt) (SKUChangeResult, error) {
	// The fingerprint describes only the request, so it does not include the value that the SKU keeps.
	if planned := a.Change.Policy; planned != nil && !api.IsTracked(planned.Tracked) {
		cmd.Policy.Untracked = true
	}
	r.requirePlannedState(&cmd, a)
	res, err := r.proposePut(ctx, &cmd)
	failsOwnCondition := cmd.IfNoneMatch && a.Before != nil || cmd.IfMatch != 0 && cmd.IfMatch != a.Version
	requiresPlan := cmd.PlannedVersion != 0 || cmd.PlannedAbsent
	if a.isDeleted(err) || isNewConflict(err) && requiresPlan && !failsOwnCondition {
		err = errPlanOutdated
	}
	res.Put = &cmd
	return res, err
}

// requirePlannedState makes the command of a client's PUT or PATCH require the state of an attempt, and spare a policy that it does
// not change. IfMatch and IfNoneMatch cannot do that, because the ledger stores their conflicts under the key.
func (r *core) requirePlannedState(cmd *allocator.PutSKU, a *Attempt) {
	cmd.PlannedVersion = a.Version
	if r.members.Cluster().Format >= format.PlannedPuts {
		cmd.PlannedAbsent = a.Version == 0
		cmd.OnlyIfChanged = true
	}
}
