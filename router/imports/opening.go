package imports

import (
	"stockade/router/api"
	"stockade/router/opening"
)

// openingWarning returns the warning for a step that admits waiting buyers of an existing SKU. It returns nil for any
// other step.
func (im *Import) openingWarning(s *step) *api.ImportWarning {
	if s.err != nil || s.current == nil || s.put == nil {
		return nil
	}
	before := opening.Sale{
		PolicyRequest: s.current.policy.PolicyRequest,
		Paused:        s.current.paused,
		StoppedSince:  im.Router.SalesStoppedSince(),
	}
	after := before
	after.PolicyRequest = s.put.PolicyRequest
	cause := opening.Check(&before, &after, s.current.asOf)
	if cause == opening.None {
		return nil
	}
	freeUnits := s.After - s.current.levels.Reserved - s.current.levels.Committed - s.put.SafetyStock
	var report opening.Report
	report.Add(cause, s.put.SKU, max(0, freeUnits+s.put.BackorderLimit))
	return &api.ImportWarning{Code: api.ImportWarningAdmitsWaitingBuyers, Detail: report.Document().Warning}
}
