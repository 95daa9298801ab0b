package imports

import (
	"cmp"
	"slices"

	"stockade/router/api"
	"stockade/router/opening"
)

// checkOpening describes how a step admits waiting buyers of an existing SKU. It returns nil if the step admits none.
func (im *Import) checkOpening(s *step) *api.OpeningCheck {
	if s.err != nil || s.current == nil || s.put == nil {
		return nil
	}
	before := opening.Sale{
		PolicyRequest: s.current.policy.PolicyRequest,
		Paused:        s.current.paused,
		PausedSince:   s.current.pausedSince,
		StoppedSince:  im.Router.SalesStoppedSince(),
	}
	after := before
	after.PolicyRequest = s.put.PolicyRequest
	cause := opening.Check(&before, &after, s.current.asOf)
	if cause == opening.None {
		return nil
	}
	freeUnits := s.After + s.shippedUnits() - s.current.levels.Reserved - s.current.levels.Committed - s.put.SafetyStock
	var report opening.Report
	report.Add(cause, s.put.SKU, max(0, freeUnits+s.put.BackorderLimit))
	return new(report.Document())
}

// summarizeOpenings adds one warning for all rows that admit waiting buyers.
func (im *Import) summarizeOpenings(s *api.ImportSummary, resultOf ResultFunc) {
	var skus []string
	var units int64
	var detail string
	for i, row := range im.File.Rows {
		if check := resultOf(i).Opening; check != nil {
			skus = append(skus, row.SKU)
			units += check.Units
			detail = cmp.Or(detail, check.Warning)
		}
	}
	if len(skus) == 0 {
		return
	}
	if len(skus) > 1 {
		detail = "The import admits waiting buyers to " + opening.DescribeUnits(units, skus) + ". For example: " + detail
	}
	s.Warnings = slices.Insert(s.Warnings, 0, api.ImportWarning{Code: api.ImportWarningAdmitsWaitingBuyers, Detail: detail})
}
