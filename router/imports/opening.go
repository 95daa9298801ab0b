package imports

import (
	"cmp"
	"slices"

	"stockade/router/api"
	"stockade/router/opening"
	"stockade/router/stockfile"
)

// checkOpening describes how a step admits waiting buyers. It returns nil if the step admits none.
func (im *Import) checkOpening(row *stockfile.Row, s *step) *api.OpeningCheck {
	if s.err != nil || s.put == nil {
		return nil
	}
	if s.current == nil {
		return im.checkCreation(row, s)
	}
	before := opening.Sale{
		PolicyRequest: s.current.policy.PolicyRequest,
		Paused:        s.current.paused,
		PausedSince:   s.current.pausedSince,
		StoppedSince:  im.Router.SalesStoppedSince(),
	}
	after := before
	after.PolicyRequest = s.put.PolicyRequest
	unsold := s.After + s.shippedUnits() - s.current.levels.Reserved - s.current.levels.Committed
	return s.describeOpening(opening.Check(&before, &after, s.current.asOf), unsold)
}

// checkCreation is checkOpening for a new SKU. An export has the starts of sales that have really opened.
func (im *Import) checkCreation(row *stockfile.Row, s *step) *api.OpeningCheck {
	if row.ExportedAt != 0 || row.ExportedOnHand != nil {
		return nil
	}
	return s.describeOpening(opening.CheckCreation(&opening.Sale{PolicyRequest: s.put.PolicyRequest}, im.plannedAt), s.After)
}

// describeOpening returns the check of a step that leaves the given units on hand neither reserved nor sold.
func (s *step) describeOpening(cause opening.Cause, unsold int64) *api.OpeningCheck {
	if cause == opening.None {
		return nil
	}
	var report opening.Report
	report.Add(cause, s.put.SKU, max(0, unsold-s.put.SafetyStock+s.put.BackorderLimit))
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
