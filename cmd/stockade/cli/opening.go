package cli

import (
	"cmp"
	"errors"
	"net/http"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
)

// ChangeCheck has the warnings that were found before a change.
type ChangeCheck struct {
	Warning     string `json:"warning"`
	Divergence  string `json:"divergence"`
	OldWaitlist string `json:"old_waitlist"`
	// IncludedInCount is the command's own warning about an order's movement. The response to an action has none.
	IncludedInCount string `json:"-"`
}

// CheckOpening sends a check or a dry run, and returns its warnings. Call it before the change. A failed check never
// prevents the change, so that scripts keep working.
func CheckOpening(cmd *cobra.Command, request admin.Request) ChangeCheck {
	check, err := FetchJSON[ChangeCheck](cmd, request)
	if err == nil {
		return *check
	}
	problem, responded := errors.AsType[*admin.Problem](err)
	if responded && problem.Status/100 == 4 && problem.Status != http.StatusTooManyRequests {
		return ChangeCheck{} // The node will also reject the change.
	}
	return ChangeCheck{Warning: "Stockade could not check whether this change admits waiting buyers. Review the schedules with: stockade sku list"}
}

// Warnings returns all warnings of the check.
func (c ChangeCheck) Warnings() ChangeWarning {
	return NewChangeWarning(c.Warning, c.Divergence, c.OldWaitlist, c.IncludedInCount)
}

// WarningAfter returns the warnings for a change that has been sent. A warning in the response is newer than the check's
// main warning, and replaces it. A replay has changed nothing, so the check does not apply to it.
func (c ChangeCheck) WarningAfter(outcome ChangeOutcome) ChangeWarning {
	if outcome.IsReplay {
		return ChangeWarning(outcome.Warning)
	}
	c.Warning = cmp.Or(outcome.Warning, c.Warning)
	return c.Warnings()
}
