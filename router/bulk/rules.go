package bulk

import (
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	"maps"
	"slices"
	"strconv"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/input"
	"stockade/router/plan"
	"stockade/router/policy"
)

// rulesEdit changes fields of a SKU's policy. It compares only the fields that it changed, so other edits do not affect
// the undo.
type rulesEdit struct {
	router *router.Router
	jobID  string
	rules  policy.Patch
}

func (e rulesEdit) plan(sku *plan.State, s *step) (*plan.Change, error) {
	after := sku.Settings
	if err := applyAndValidate(&e.rules, &after); err != nil {
		return nil, err
	}
	// A rejection of the plan's command must hold for every attempt, but this one depends on the time.
	if errs := plan.ValidateSaleEnd(&after.PolicyRequest, api.TimeOf(e.router.LogTime())); len(errs) > 0 {
		return nil, &router.Invalid{Errors: errs}
	}
	s.Before = policy.Diff(&after, &sku.Settings)
	s.After = policy.Diff(&sku.Settings, &after)
	if s.After == "" {
		return nil, nil
	}
	return &plan.Change{SKU: sku.SKU, Policy: &after}, nil
}

// send uses an idempotency key, under which the ledger stores a rejection. Concurrent attempts then get the same
// result.
func (e rulesEdit) send(ctx context.Context, sku *allocator.BucketReport) (router.SKUChangeResult, error) {
	settings := router.SettingsAsPatch(sku)
	if err := applyAndValidate(&e.rules, &settings); err != nil {
		return router.SKUChangeResult{}, err
	}
	return putPolicy(ctx, e.router, sku, e.idempotencyKey(sku.Policy.PublicVersion()), settings)
}

// idempotencyKey returns the idempotency key of the plan for a version of a SKU.
func (e rulesEdit) idempotencyKey(version uint64) string {
	return "change " + e.jobID + " " + strconv.FormatUint(version, 10)
}

// wasApplied asks the ledger about the plan's key. The SKU's fields prove nothing, because other requests edit them
// too.
func (e rulesEdit) wasApplied(ctx context.Context, sku *allocator.BucketReport, s *step) (bool, error) {
	appliedAt, err := e.router.SealKey(ctx, string(sku.SKU), e.idempotencyKey(s.PlanVersion), allocator.KindPutSKU, s.At)
	if hasCode(err, allocator.CodeKeyExpired) { // This must not be stored as a rejection, which an undo would skip.
		return false, outcomePurgedError("this change", string(sku.SKU), "Check the SKU's policy")
	}
	return appliedAt != 0, err
}

func (rulesEdit) isReverted(sku *allocator.BucketReport, s *step) bool {
	return policyHasValues(sku, s.Before)
}

func (rulesEdit) checkRevert(sku *allocator.BucketReport, s *step) error {
	if !policyHasValues(sku, s.After) {
		return fieldsModifiedError(string(sku.SKU))
	}
	return nil
}

func (rulesEdit) planRevert(u *reversal, s *step) error {
	settings, err := policyWithValues(u.stock.Anchor, s.Before)
	if err == nil {
		u.change.Policy = &settings
	}
	return err
}

func (e rulesEdit) sendRevert(ctx context.Context, sku *allocator.BucketReport, s *step) (router.SKUChangeResult, error) {
	settings, err := policyWithValues(sku, s.Before)
	if err != nil {
		return router.SKUChangeResult{}, err
	}
	return putPolicy(ctx, e.router, sku, "", settings)
}

// policyHasValues reports whether a SKU's policy already has the values of a step.
func policyHasValues(sku *allocator.BucketReport, values api.MergePatch) bool {
	current := router.SettingsAsPatch(sku)
	wanted, err := policyWithValues(sku, values)
	return err == nil && policy.Diff(&current, &wanted) == ""
}

// policyWithValues returns a SKU's policy with the values of a step, which come from policy.Diff. Unlike a merge
// patch, they replace the metadata as a whole. The error is a *router.Invalid.
func policyWithValues(sku *allocator.BucketReport, values api.MergePatch) (api.PatchSKURequest, error) {
	// Stockade has encoded all of this JSON itself, so no conversion can fail.
	var fields map[string]json.RawMessage
	current := router.SettingsAsPatch(sku)
	text, _ := json.Marshal(current)
	_ = json.Unmarshal(text, &fields)
	_ = json.Unmarshal([]byte(values), &fields)
	maps.DeleteFunc(fields, func(_ string, value json.RawMessage) bool { return string(value) == "null" })
	text, _ = json.Marshal(fields)
	var settings api.PatchSKURequest
	_ = json.Unmarshal(text, &settings)
	if settings.Metadata != nil { // Encoding has escaped some characters.
		_ = settings.Metadata.Canonicalize(jsontext.CanonicalizeRawInts(false), jsontext.CanonicalizeRawFloats(false))
	}
	return settings, validatePolicy(&current, &settings)
}

// putPolicy replaces the policy of a SKU that still has the reported version.
func putPolicy(ctx context.Context, r *router.Router, sku *allocator.BucketReport, key string,
	settings api.PatchSKURequest,
) (router.SKUChangeResult, error) {
	req := &router.PutSKURequest{SKU: string(sku.SKU), Key: key, IfMatch: sku.Policy.PublicVersion()}
	req.PatchSKURequest = settings
	req.CurrentComponents, _ = router.ComponentsAndMetadata(sku)
	return r.PutSKU(ctx, req)
}

// applyAndValidate applies rules to the policy of a SKU. The error is a *router.Invalid.
func applyAndValidate(rules *policy.Patch, settings *api.PatchSKURequest) error {
	before := *settings
	rules.Apply(settings)
	return validatePolicy(&before, settings)
}

// validatePolicy returns a *router.Invalid if the fields of a complete policy contradict each other after an edit.
func validatePolicy(before, after *api.PatchSKURequest) error {
	if errs := plan.ValidatePolicy(before, after); len(errs) > 0 {
		return &router.Invalid{Errors: errs}
	}
	return nil
}

// ParseRules decodes the rules of a bulk request, which may be empty. The error is a *router.Invalid.
func ParseRules(rules api.MergePatch) (patch policy.Patch, err error) {
	if rules == "" {
		return patch, nil
	}
	var fields map[string]json.RawMessage
	_ = json.Unmarshal([]byte(rules), &fields) // d.Read reports any syntax error.
	d := input.Decoder{IsMergePatch: true}
	for _, name := range []string{"components", "metadata", "tracked"} {
		if fields[name] != nil {
			d.Errors = append(d.Errors, api.FieldAt("/"+name, "cannot be set in a bulk change: set it on each SKU individually"))
		}
	}
	if d.Errors == nil {
		d.Read([]byte(rules), &patch.Values)
	}
	for i := range d.Errors {
		*d.Errors[i].Pointer = "/rules" + *d.Errors[i].Pointer
	}
	if d.Errors != nil {
		return patch, &router.Invalid{Errors: d.Errors}
	}
	patch.Names = slices.Collect(maps.Keys(fields))
	return patch, nil
}
