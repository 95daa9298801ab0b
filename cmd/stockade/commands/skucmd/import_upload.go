package skucmd

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/internal/sleep"
	"stockade/router/api"
	"stockade/router/imports"
	"stockade/router/problems"
	"stockade/router/stockfile"
)

// These constants control the retries of a file or a batch whose shard or node is temporarily unavailable.
const (
	maxImportAttempts   = 5
	importRetryInterval = time.Second
)

// importFile uploads a file unchanged, and returns the node's summary. It sends the rows in batches instead if the file
// is too large to send, to process or to undo.
func (im *importer) importFile(name string, file io.Reader) (*api.ImportSummary, error) {
	content, err := io.ReadAll(io.LimitReader(file, stockfile.MaxBytes+1))
	if err != nil {
		return nil, err
	}
	if len(content) <= stockfile.MaxBytes && (im.dryRun || im.canUndoUpload(content)) {
		summary, err := im.uploadWithRetries(content)
		if im.dryRun && err == nil && im.needsUndoCheck(content) && summary.CannotUndo != "" {
			im.undo = importUndo{} // The import would send batches, so the dry run must show those.
		} else if !rejectsFile(err) {
			im.uploaded = content
			return summary, cli.TranslateError(im.cmd, "", err)
		}
	}
	return im.importInBatches(name, io.MultiReader(bytes.NewReader(content), file))
}

// rejectsFile reports whether a node or a proxy has rejected a file as a whole. Parsing the file locally then either shows
// its defect, or leads to batches that are small enough.
func rejectsFile(err error) bool {
	p, responded := errors.AsType[*admin.Problem](err)
	if !responded {
		return false
	}
	isParameterError := slices.ContainsFunc(p.Errors, func(e api.FieldError) bool { return e.Parameter != "" })
	return p.Status == http.StatusRequestEntityTooLarge || p.Code == problems.InvalidRequest && !isParameterError
}

// maxBytesWithoutUndoCheck is a size at which a file has too few rows for batches to make its undo data smaller.
const maxBytesWithoutUndoCheck = 64 << 10

// needsUndoCheck reports whether batches could make the undo data of a file smaller.
func (im *importer) needsUndoCheck(content []byte) bool {
	return im.UpdatesPolicies && len(content) > maxBytesWithoutUndoCheck
}

// canUndoUpload reports false if a dry run shows that a file changes too many policies for the undo data of one
// request. Each batch has its own limit for that data.
func (im *importer) canUndoUpload(content []byte) bool {
	if !im.needsUndoCheck(content) {
		return true
	}
	preview := *im
	preview.dryRun = true
	summary, err := preview.upload(content)
	return err != nil || summary.CannotUndo == ""
}

// uploadWithRetries uploads a file until each row has a final result, or maxImportAttempts is reached. No row is
// applied twice.
func (im *importer) uploadWithRetries(content []byte) (total *api.ImportSummary, err error) {
	firstAttemptAt := im.timeOfAttempt()
	for attempt := 1; ; attempt++ {
		var summary *api.ImportSummary
		if summary, err = im.upload(content); err == nil {
			if attempt > 1 && !im.dryRun {
				addEarlierAttempts(summary, total)
			}
			total = summary
		}
		isFinal := err == nil && !slices.ContainsFunc(summary.Reasons, isRetryable) || isFinalError(err, attempt == 1)
		if isFinal || attempt == maxImportAttempts || !sleep.For(im.cmd.Context(), importRetryInterval) {
			break
		}
		fmt.Fprintln(im.cmd.ErrOrStderr(), "Retrying the import, because it failed temporarily")
		im.retriesAttemptAt = firstAttemptAt
	}
	switch {
	case total != nil && !rejectsFile(err): // After an error, the last summary still lists the rows that have failed.
		im.undo.addToSummary(total)
		return total, nil
	case len(im.undo.ids) > 0 && !rejectsFile(err):
		fmt.Fprintf(im.cmd.ErrOrStderr(), "The import may be partly applied. To finish it, import the file again. "+
			"To undo it, run: stockade sku undo %s\n", im.undo.arguments())
	}
	return nil, err
}

// isFinalError reports whether a retry cannot resolve the error of a request. A node that has never accepted a connection
// probably has another address.
func isFinalError(err error, isFirstRequest bool) bool {
	p, responded := errors.AsType[*admin.Problem](err)
	return responded && !p.Retryable || isFirstRequest && admin.IsDialError(err)
}

// isRetryable reports whether the rows of a reason may succeed if they are sent again.
func isRetryable(reason api.ImportReason) bool {
	explanation, _ := problems.Explain(reason.Code)
	return explanation.Retryable
}

// addEarlierAttempts corrects the totals of a retry, which finds the rows of earlier attempts already applied. earlier is nil
// if no summary of those attempts has arrived.
func addEarlierAttempts(retry, earlier *api.ImportSummary) {
	if i := slices.IndexFunc(retry.Reasons, func(r api.ImportReason) bool { return r.MatchesFile }); i >= 0 {
		retry.Same += retry.Reasons[i].Count
		retry.Refused -= retry.Reasons[i].Count
		retry.Reasons = slices.Delete(retry.Reasons, i, i+1)
	}
	if earlier == nil {
		return
	}
	retry.Same = max(0, retry.Same-earlier.Created-earlier.Changed)
	retry.Created += earlier.Created
	retry.Changed += earlier.Changed
	retry.Units += earlier.Units
	retry.Short += earlier.Short
	retry.OnSale += earlier.OnSale
	retry.Paused += earlier.Paused
	retry.FirstOpening = cmp.Or(earlier.FirstOpening, retry.FirstOpening)
	retry.LastOpening = max(earlier.LastOpening, retry.LastOpening)
}

// timeOfAttempt returns the current time. It asks the cluster if a retry would date an inventory count with the result.
func (im *importer) timeOfAttempt() api.Time {
	if im.countsNow() {
		now, err := im.client.ServerTime(im.cmd.Context(), admin.ShardClock)
		if err == nil { // The attempt reports an unreachable node.
			return api.TimeOf(now)
		}
	}
	return api.TimeOf(time.Now())
}

// countsNow reports whether the node dates the counts of a request at its arrival.
func (im *importer) countsNow() bool {
	return im.RecordsInventoryCounts && im.NoMovementsSinceCount && im.DefaultCountedAt == 0
}

// upload imports a whole file with one request.
func (im *importer) upload(content []byte) (*api.ImportSummary, error) {
	activity := "Importing"
	if im.dryRun {
		activity = "Checking the file"
	}
	stop := cli.ShowElapsed(im.cmd, activity)
	defer stop()
	body, err := im.client.Do(im.cmd.Context(), admin.Request{
		Method: http.MethodPost,
		Path:   importRoute,
		Query:  im.query(slices.Concat(imports.Parameters, stockfile.Parameters), im.retriesAttemptAt),
		Header: map[string]string{
			"Content-Type": "application/octet-stream",
			"Accept":       "application/json, application/x-ndjson", // With NDJSON, the undo ID arrives first.
		},
		Body:      bytes.NewReader(content),
		OnSuccess: im.undo.readHeader,
	})
	if err != nil {
		return nil, err
	}
	summary := new(api.ImportSummary)
	return summary, cli.DecodeResponse(body, summary)
}
