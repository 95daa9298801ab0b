package bulk

import (
	"context"

	"stockade/router"
	"stockade/router/api"
	"stockade/router/opening"
	"stockade/router/policy"
)

// FindDivergences completes a check of limit groups with the current policies of their other SKUs.
func FindDivergences(ctx context.Context, r *router.Router, check *opening.GroupCheck) []opening.Divergence {
	read := func(ctx context.Context, group string) (map[string]opening.Terms, error) {
		// An incomplete list can only miss a difference.
		members, _, err := r.LimitGroupMembers(ctx, group, router.MaxListedGroupMembers)
		terms := make(map[string]opening.Terms, len(members))
		for i := range members {
			current := policy.FromStored(&members[i].Policy)
			terms[string(members[i].SKU)] = opening.TermsOf(&current.PolicyRequest)
		}
		return terms, err
	}
	return check.Find(ctx, read, api.TimeOf(r.LogTime()))
}

// CheckCreation returns the warning about the limit group that a SKU would join if it were created with the given rules.
// It returns "" if the SKU exists.
func CheckCreation(ctx context.Context, r *router.Router, sku string, rules api.MergePatch) string {
	var created api.PatchSKURequest
	if !setsAny(rules, "limit_group") || ApplyRules(rules, &created) != nil || created.LimitGroup == "" {
		return ""
	}
	exists := false
	if err := r.ForEachStock(ctx, asSKUNames([]string{sku}), func(*router.Stock) { exists = true }); err != nil {
		return opening.GroupsNotCompared
	}
	if exists {
		return ""
	}
	var check opening.GroupCheck
	check.Add(sku, opening.Terms{}, opening.TermsOf(&created.PolicyRequest))
	return opening.SummarizeDivergences(FindDivergences(ctx, r, &check))
}

// terms returns the terms that the SKU would have.
func (f *forecast) terms() opening.Terms {
	if f.deleted {
		return opening.Terms{}
	}
	return opening.TermsOf(&f.policy.PolicyRequest)
}

// describeDivergences returns the warning about the limit groups of all SKUs that were added.
func (o *openings) describeDivergences(ctx context.Context, r *router.Router) string {
	return opening.SummarizeDivergences(FindDivergences(ctx, r, &o.groups))
}
