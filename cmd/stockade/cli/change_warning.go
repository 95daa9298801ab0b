package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/router/warnings"
)

// ChangeWarning describes an effect of a correct change that the user may not expect, such as reopening an ended sale. It
// is empty if there is nothing to warn of.
type ChangeWarning string

// NewChangeWarning joins warnings, each of which may be empty.
func NewChangeWarning(texts ...string) ChangeWarning { return ChangeWarning(warnings.Join(texts...)) }

// withNextStep returns the warning in local time, with the command that it calls for.
func (warning ChangeWarning) withNextStep() string {
	const remedy = warnings.ClearWaitlistRemedy
	return strings.Replace(WithLocalTimes(string(warning)), remedy, remedy+" To do so, run: stockade sku clear-waitlist SKU", 1)
}

// Show prints the warning, if there is one.
func (warning ChangeWarning) Show(w io.Writer) {
	if warning != "" {
		fmt.Fprintf(w, "Warning: %s\n", warning.withNextStep())
	}
}

// Report reports the warning for a change that was applied, in part if err is not nil. It then adds the warning to the
// returned error, because scripts parse standard error as one problem document.
func (warning ChangeWarning) Report(cmd *cobra.Command, err error) error {
	if err != nil && warning != "" {
		return fmt.Errorf("%w (warning: %s)", err, warning.withNextStep())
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

// ChangeOutcome is what the response to a successful change says beyond its result.
type ChangeOutcome struct {
	IsReplay bool   `json:"-"`
	Warning  string `json:"warning"`
}

// ReadHeader is the admin.Request.OnSuccess of the change.
func (o *ChangeOutcome) ReadHeader(header http.Header) {
	o.IsReplay = header.Get("Idempotent-Replayed") != ""
}

// ReplayWarning returns the warning for a replay of the user's idempotency key. The replay of a generated key is the
// command's own retry, which the user need not know about.
func (o *ChangeOutcome) ReplayWarning(cmd *cobra.Command) ChangeWarning {
	if key, _ := cmd.Flags().GetString("idempotency-key"); key == "" || !o.IsReplay {
		return ""
	}
	return "This is a replay. A request with this idempotency key was already applied, so it was not applied again. " +
		"To make a new change, pass a new --idempotency-key."
}

// A Sender sends a request, like CallAPI.
type Sender func(*cobra.Command, admin.Request) ([]byte, error)

// SendChange sends a change, and prints its result with PrintResponse. It then reports a replay, and the warning of the
// response.
func SendChange[T any](cmd *cobra.Command, send Sender, r admin.Request, show func(io.Writer, *T)) error {
	var outcome ChangeOutcome
	onSuccess := r.OnSuccess
	r.OnSuccess = func(header http.Header) {
		outcome.ReadHeader(header)
		if onSuccess != nil {
			onSuccess(header)
		}
	}
	body, err := send(cmd, r)
	if err != nil {
		return err
	}
	_ = json.Unmarshal(body, &outcome) // PrintResponse reports a body that is not valid.
	err = outcome.ReplayWarning(cmd).ReportOnSuccess(cmd, PrintResponse(cmd, body, show))
	return ChangeWarning(outcome.Warning).ReportOnSuccess(cmd, err)
}
