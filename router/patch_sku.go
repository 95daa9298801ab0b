package router

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"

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
// or with an *Objected.
func (r *Router) PatchSKU(ctx context.Context, req *PatchSKURequest) (SKUChangeResult, error) {
	cmd := &allocator.PutSKU{
		SKU:         allocator.SKU(req.SKU),
		Key:         r.hasher.commandKey(domainPatch, req.SKU, req.Key),
		Fingerprint: r.patchFingerprint(req),
		Policy:      policy.ToStored(new(api.PatchSKURequest)), // A replay needs only a valid policy.
	}
	return r.Apply(ctx, &Write{
		Change:  plan.Change{SKU: req.SKU, Allowed: req.Allowed},
		Key:     r.keyAtAnchor(req.SKU, req.Key, cmd.Key),
		Prepare: func(ctx context.Context, a *Attempt) error { return r.preparePatch(ctx, req, a, cmd) },
		Send: func(ctx context.Context, a *Attempt) (SKUChangeResult, error) {
			r.requirePlannedState(cmd, a)
			res, err := r.proposePlannedPolicy(ctx, a, cmd)
			res.Put = cmd
			return res, err
		},
		LedgerRejects: true,
		ReadsBack:     true,
	})
}

// preparePatch applies a patch to the policy of an attempt, and stores the result in the attempt and in the command.
func (r *Router) preparePatch(ctx context.Context, req *PatchSKURequest, a *Attempt, cmd *allocator.PutSKU) error {
	if err := a.requireVersion(req.IfMatch); err != nil {
		return err
	}
	put := PutSKURequest{SKU: req.SKU, CurrentComponents: a.Before.Settings.Components}
	put.PatchSKURequest = SettingsAsPatch(a.Anchor) // Change may edit the components in place.
	if err := req.Change(&put.PatchSKURequest); err != nil {
		return err
	}
	put.Tracked = cmp.Or(put.Tracked, a.Before.Settings.Tracked)
	if errs := plan.ValidatePolicy(&a.Before.Settings, &put.PatchSKURequest); len(errs) > 0 {
		return &Invalid{errs}
	}
	patched, err := r.checkedPutCommand(ctx, &put)
	if err != nil {
		return err
	}
	cmd.Policy, cmd.Metadata = patched.Policy, patched.Metadata
	a.Change.Policy = &put.PatchSKURequest
	return nil
}

// patchFingerprint identifies a patch by the fields that it sets. The resulting policy and the required version can differ
// between the attempts of one request.
func (r *skuOps) patchFingerprint(req *PatchSKURequest) allocator.Fingerprint {
	var fields any
	decoder := json.NewDecoder(bytes.NewReader(req.Patch))
	decoder.UseNumber()
	_ = decoder.Decode(&fields)           // The patch is valid or absent.
	sortedText, _ := json.Marshal(fields) // A decoded value can always be encoded.
	return r.hasher.fingerprint(newCanonicalBody(domainPatch).text(req.SKU).text(string(sortedText)))
}
