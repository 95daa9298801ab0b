package imports

import (
	"context"
	"slices"

	"stockade/router/api"
	"stockade/router/bulk"
	"stockade/router/opening"
)

// checkLimitGroups marks the first row of each limit group whose SKUs would differ in their limit, start or draw.
func (im *Import) checkLimitGroups(ctx context.Context) {
	var check opening.GroupCheck
	for i := range im.steps {
		s := &im.steps[i]
		if s.err != nil || s.put == nil {
			continue
		}
		var before opening.Terms
		if s.current != nil {
			before = opening.TermsOf(&s.current.policy.PolicyRequest)
		}
		check.Add(s.put.SKU, before, opening.TermsOf(&s.put.PolicyRequest))
	}
	warnings := make(map[string]string)
	for _, divergence := range bulk.FindDivergences(ctx, im.Router, &check) {
		warnings[divergence.SKU] = divergence.Warning
	}
	for i, row := range im.File.Rows {
		im.steps[i].Divergence = warnings[row.SKU]
	}
}

// summarizeDivergences adds one warning for all limit groups that diverge.
func (im *Import) summarizeDivergences(s *api.ImportSummary, resultOf ResultFunc) {
	var all []opening.Divergence
	for i, row := range im.File.Rows {
		if warning := resultOf(i).Divergence; warning != "" {
			all = append(all, opening.Divergence{SKU: row.SKU, Warning: warning})
		}
	}
	if len(all) > 0 {
		warning := api.ImportWarning{Code: api.ImportWarningLimitGroupDiverges, Detail: opening.SummarizeDivergences(all)}
		s.Warnings = slices.Insert(s.Warnings, 0, warning)
	}
}
