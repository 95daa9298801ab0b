package imports

import (
	"stockade/router/api"
	"stockade/router/opening"
)

// checkWaitlist records the waitlist of an existing SKU, if a step adds units or schedules a new start.
func (s *step) checkWaitlist() {
	if s.err != nil || s.current == nil {
		return
	}
	if s.After+s.shippedUnits() > s.Before {
		s.WaitlistEntries = s.current.waitlistEntries
	}
	if s.put == nil {
		return
	}
	before := opening.Sale{PolicyRequest: s.current.policy.PolicyRequest}
	after := opening.Sale{PolicyRequest: s.put.PolicyRequest}
	if opening.SchedulesNewStart(&before, &after, s.current.asOf) {
		s.OldWaitlistEntries = s.current.waitlistEntries
	}
}

// summarizeWaitlists adds one warning for the waitlists that precede a new start, and one for those that get new units.
func (im *Import) summarizeWaitlists(s *api.ImportSummary, resultOf ResultFunc) {
	var old opening.OldWaitlists
	var servedFirst int64
	for i, row := range im.File.Rows {
		result := resultOf(i)
		old.Add(row.SKU, result.OldWaitlistEntries)
		servedFirst += result.WaitlistEntries
	}
	if warning := old.Warning(); warning != "" {
		s.Warnings = append(s.Warnings, api.ImportWarning{Code: api.ImportWarningOldWaitlist, Detail: warning})
	}
	if servedFirst > 0 {
		detail := "The import adds units to SKUs that have a waitlist. " + opening.DescribeServedFirst(servedFirst)
		s.Warnings = append(s.Warnings, api.ImportWarning{Code: api.ImportWarningWaitlistServedFirst, Detail: detail})
	}
}
