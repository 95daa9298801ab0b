package skucmd

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/internal/wording"
	"stockade/router/api"
)

// runBulkJob sends a bulk change or an undo, prints the progress that the node streams back, and prints the result
// with show. It returns an error if any SKU was rejected.
func runBulkJob(
	cmd *cobra.Command, path string, body any, key string, show func(io.Writer, *api.BulkResult),
) (outcome cli.ChangeOutcome, err error) {
	client, err := cli.NewAdminClient(cmd)
	if err != nil {
		return outcome, err
	}
	response, err := client.Stream(cmd.Context(), admin.Request{
		Method:    http.MethodPost,
		Path:      path,
		Query:     map[string]string{"list_rejected": listRejectedParameter(cmd), "allow": cli.Allowed(cmd)},
		Header:    map[string]string{"Accept": "application/x-ndjson", "Idempotency-Key": key},
		Body:      body,
		OnSuccess: outcome.ReadHeader,
	})
	if err != nil {
		return outcome, cli.TranslateError(cmd, key, err)
	}
	defer func() { _ = response.Close() }()
	retry := "run the command again"
	if key != "" {
		retry += " with --idempotency-key " + wording.ShellWord(key)
	}
	var r api.BulkResult
	for lines := json.NewDecoder(response); !r.Done; {
		if err := lines.Decode(&r); err != nil {
			return outcome, fmt.Errorf("the response ended early (%w); the node completes the change if it is still running; otherwise, %s", err, retry)
		}
		if done := r.Changed + r.Same + r.Refused; done > 0 && done < r.Total {
			fmt.Fprintf(cmd.ErrOrStderr(), "Processed %d of %d SKUs\n", done, r.Total)
		}
	}
	outcome.Warning = string(cli.WarningOfBulkResult(&r))
	if outcome.ReplayWarning(cmd) != "" && !cli.WantsJSON(cmd) {
		fmt.Fprintln(cmd.OutOrStdout(), "Nothing was changed now. The earlier request with this key had this result:")
	}
	if err := cli.PrintDocument(cmd, &r, show); err != nil || r.Refused == 0 {
		return outcome, err
	}
	total := wording.Count(r.Total, "SKU")
	if r.Retryable > 0 {
		return outcome, fmt.Errorf("%d of %s failed with a temporary error; to continue, %s", r.Retryable, total, retry)
	}
	if path == undoPath {
		return outcome, fmt.Errorf("%d of %s %s not fully reverted", r.Refused, total, wording.ByCount(r.Refused, "was", "were"))
	}
	err = fmt.Errorf("%d of %s %s rejected", r.Refused, total, wording.ByCount(r.Refused, "was", "were"))
	return outcome, rejectedSKUsError{err}
}

// rejectedSKUsError is the error of a bulk change that the cluster has completed, apart from SKUs that it has rejected for good.
type rejectedSKUsError struct{ error }
