package router

import (
	"context"
	"errors"

	"stockade/allocator"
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

// PlanAndPutSKU is PutSKU for a client's request. It can also be rejected with an *Objected or a *plan.DroppedRules. The result
// has Previous if the request has replaced the policy that was planned.
func (r *Router) PlanAndPutSKU(ctx context.Context, req *PutSKURequest, checks PutChecks) (SKUChangeResult, error) {
	for {
		cmd, err := r.putCommand(ctx, req)
		if err != nil {
			return SKUChangeResult{}, err
		}
		anchor, item, err := r.planPut(ctx, req, checks)
		if req.Key != "" {
			err = r.unlessReplay(ctx, cmd.SKU, cmd.Key, err)
		}
		if err != nil {
			return SKUChangeResult{}, err
		}
		// The version cannot go into IfMatch, which is in the fingerprint, and whose conflict the ledger stores under the key.
		if anchor != nil && req.IfMatch == 0 {
			cmd.PlannedVersion = anchor.Policy.PublicVersion()
		}
		res, err := r.proposeAtAnchor(ctx, req.SKU, cmd)
		if rejection, ok := errors.AsType[*Rejection](err); ok && cmd.PlannedVersion != 0 && isOutdatedPlan(rejection) {
			continue
		}
		if err == nil && !res.Created {
			res.Effect = r.awaitPolicyVersion(ctx, cmd.SKU, res.internalPolicyVersion)
		}
		res.Put = cmd
		if err == nil && !res.Replayed {
			res.Planned = item
		}
		if anchor != nil && anchor.Policy.PublicVersion()+1 == res.Version {
			res.Previous = anchor
		}
		return res, err
	}
}

func isOutdatedPlan(rejection *Rejection) bool {
	return rejection.Code == allocator.CodePreconditionFailed && !rejection.Replayed
}

// planPut checks a PUT against the current state. anchor is nil unless the request replaces a policy. item is nil if the
// ledger is going to replay or reject the request.
func (r *Router) planPut(
	ctx context.Context, req *PutSKURequest, checks PutChecks,
) (anchor *allocator.BucketReport, item *PlanItem, err error) {
	change := &plan.Change{SKU: req.SKU, Policy: new(req.PatchSKURequest), Allowed: checks.Allowed}
	current, err := r.ReadAtAnchor(ctx, req.SKU)
	switch {
	case isRejectedWith(err, allocator.CodeSKUNotFound):
		if req.OnHand != nil {
			change.InitialUnits = *req.OnHand
		}
		item = &PlanItem{Change: change}
		return nil, item, r.checkSingleChange(ctx, *item)
	case err != nil:
		return nil, nil, err
	case req.OnHand != nil, req.IfNoneMatch, req.IfMatch != 0 && req.IfMatch != current.Policy.PublicVersion():
		return nil, nil, nil
	case req.Tracked != nil && *req.Tracked == current.Policy.Untracked:
		return nil, nil, nil
	}
	item = &PlanItem{r.AnchorState(&current), change}
	change.Policy.Tracked = item.Before.Settings.Tracked // A PUT cannot change this field.
	if checks.NamesField != nil {
		err = plan.CheckReplacement(item.Before, change.Policy, checks.NamesField, api.TimeOf(r.logTime()))
	}
	if err == nil {
		err = r.checkSingleChange(ctx, *item)
	}
	return &current, item, err
}
