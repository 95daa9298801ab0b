package cli

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
)

// ChangeWarning describes an effect of a change that the user may not intend, such as admitting waiting buyers. It is
// empty if there is none.
type ChangeWarning string

// NewOpeningWarning joins the warnings of a check or a dry run, each of which may be empty.
func NewOpeningWarning(warnings ...string) ChangeWarning {
	isEmpty := func(warning string) bool { return warning == "" }
	return ChangeWarning(strings.Join(slices.DeleteFunc(warnings, isEmpty), " "))
}

// CheckOpening sends a check or a dry run, and returns its warning. Call it before the change. A failed check never
// prevents the change, so that scripts keep working.
func CheckOpening(cmd *cobra.Command, request admin.Request) ChangeWarning {
	check, err := FetchJSON[struct {
		Warning     string `json:"warning"`
		Divergence  string `json:"divergence"`
		OldWaitlist string `json:"old_waitlist"`
	}](cmd, request)
	if err == nil {
		return NewOpeningWarning(check.Warning, check.Divergence, check.OldWaitlist)
	}
	problem, responded := errors.AsType[*admin.Problem](err)
	if responded && problem.Status/100 == 4 && problem.Status != http.StatusTooManyRequests {
		return "" // The node runs a release without the check, or will also reject the change.
	}
	return "Stockade could not check whether this change admits waiting buyers. Review the schedules with: stockade sku list"
}

// Show prints the warning, if there is one.
func (warning ChangeWarning) Show(w io.Writer) {
	if warning != "" {
		fmt.Fprintf(w, "Warning: %s\n", warning)
	}
}

// Report reports the warning for a change that was applied, in part if err is not nil. It then adds the warning to the
// returned error, because scripts parse standard error as one problem document.
func (warning ChangeWarning) Report(cmd *cobra.Command, err error) error {
	if err != nil && warning != "" {
		return fmt.Errorf("%w (warning: %s)", err, warning)
	}
	warning.Show(cmd.ErrOrStderr())
	return err
}

// ReportOnSuccess reports the warning for an atomic change that ended with err, unless it failed. It returns err.
func (warning ChangeWarning) ReportOnSuccess(cmd *cobra.Command, err error) error {
	if err == nil {
		warning.Show(cmd.ErrOrStderr())
	}
	return err
}
