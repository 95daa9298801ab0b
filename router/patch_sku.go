package router

import (
	"bytes"
	"context"
	"encoding/json"
	"math"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/router/plan"
	"stockade/router/policy"
)

// PatchSKURequest changes part of a SKU's policy.
type PatchSKURequest struct {
	SKU     string
	IfMatch uint64 // The version that the SKU must have, or 0 for any version.
	// Change modifies the current settings. It is called again if another write intervenes, so that no update is lost.
	Change  func(*api.PatchSKURequest) error
	Allowed plan.Allowed

	Key   string // The idempotency key, or empty.
	Patch []byte // The valid JSON merge patch that Change applies. It is needed only with a key.
}

// PatchSKU changes part of a SKU's policy. It returns the errors of req.Change unchanged, and can be rejected like PutSKU,
// or with an *Objected. Only a request with a key can be a replay. Its result then has neither Put nor Previous.
func (r *Router) PatchSKU(ctx context.Context, req *PatchSKURequest) (SKUChangeResult, error) {
	isKeyed := req.Key != ""
	for {
		anchor, err := r.ReadAtAnchor(ctx, req.SKU)
		if err != nil {
			return SKUChangeResult{}, err
		}
		cmd, planned, err := r.planPatch(ctx, req, &anchor)
		switch {
		case err != nil && isKeyed:
			return r.replayPatch(ctx, req, &anchor, err)
		case err != nil:
			return SKUChangeResult{}, err
		case isKeyed: // The shard would store a conflict with IfMatch under the key, which would defeat the next plan.
			cmd.Key, cmd.Fingerprint = r.patchKeyAndFingerprint(req)
			cmd.PlannedVersion, cmd.IfMatch = cmd.IfMatch, 0
		}
		res, err := r.proposeAndAwaitPolicy(ctx, cmd.SKU, cmd)
		if isRejectedWith(err, allocator.CodePreconditionFailed) {
			continue
		}
		res.Replayed = res.Replayed && isKeyed // Without a key, only the router's own attempt can have been replayed.
		if !res.Replayed {
			res.Put, res.Previous = cmd, &anchor
			res.Planned = planned
		}
		return res, err
	}
}

// planPatch returns the command that applies a patch to one version of a SKU's policy.
func (r *Router) planPatch(
	ctx context.Context, req *PatchSKURequest, anchor *allocator.BucketReport,
) (*allocator.PutSKU, *PlanItem, error) {
	before := r.AnchorState(anchor)
	if req.IfMatch != 0 && req.IfMatch != before.Version {
		return nil, nil, &Rejection{Code: allocator.CodePreconditionFailed, SKU: anchor.SKU}
	}
	put := PutSKURequest{SKU: req.SKU, IfMatch: before.Version}
	put.PatchSKURequest = SettingsAsPatch(anchor) // Change may edit the components in place.
	if err := req.Change(&put.PatchSKURequest); err != nil {
		return nil, nil, err
	}
	if errs := put.Validate(); len(errs) > 0 { // Some errors show only in the complete policy.
		return nil, nil, &Invalid{errs}
	}
	cmd, err := r.putCommand(ctx, &put)
	if err != nil {
		return nil, nil, err
	}
	item := PlanItem{before, &plan.Change{SKU: req.SKU, Policy: &put.PatchSKURequest, Allowed: req.Allowed}}
	return cmd, &item, r.checkSingleChange(ctx, item)
}

// replayPatch returns the stored result of a patch that does not fit the current policy, because the patch itself or a later
// write may have changed that policy. It returns planErr if the key is new.
func (r *skuOps) replayPatch(
	ctx context.Context, req *PatchSKURequest, anchor *allocator.BucketReport, planErr error,
) (SKUChangeResult, error) {
	// No SKU reaches this version, so the command can only be replayed.
	cmd := &allocator.PutSKU{SKU: anchor.SKU, Policy: policy.ToStored(new(api.PatchSKURequest)), PlannedVersion: math.MaxUint64}
	cmd.Key, cmd.Fingerprint = r.patchKeyAndFingerprint(req)
	isUsed, err := r.isKeyUsedAtAnchor(ctx, cmd.SKU, cmd.Key)
	if err != nil {
		return SKUChangeResult{}, err
	}
	if !isUsed {
		return SKUChangeResult{}, planErr
	}
	res, err := r.proposeAndAwaitPolicy(ctx, cmd.SKU, cmd)
	if isRejectedWith(err, allocator.CodePreconditionFailed) { // The key was purged in the meantime.
		return res, planErr
	}
	return res, err
}

// patchKeyAndFingerprint identifies a patch by the fields that it sets. The resulting policy and the required version can differ
// between the attempts of one request.
func (r *skuOps) patchKeyAndFingerprint(req *PatchSKURequest) (allocator.Key, allocator.Fingerprint) {
	var fields any
	decoder := json.NewDecoder(bytes.NewReader(req.Patch))
	decoder.UseNumber()
	_ = decoder.Decode(&fields)           // The patch is valid.
	sortedText, _ := json.Marshal(fields) // A decoded value can always be encoded.
	body := newCanonicalBody(domainPatch).text(req.SKU).text(string(sortedText))
	return r.hasher.commandKey(domainPatch, req.SKU, req.Key), r.hasher.fingerprint(body)
}
