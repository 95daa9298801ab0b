package skucmd

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/router/api"
	"stockade/router/imports"
	"stockade/router/problems"
	"stockade/router/stockfile"
)

// listRows prints each row of a dry run that is not already up to date.
func (im *importer) listRows() error {
	results := im.results
	if im.uploaded != nil {
		var err error
		if results, err = im.previewUploadedRows(); err != nil {
			return cli.TranslateError(im.cmd, "", err)
		}
	}
	w := bufio.NewWriter(im.cmd.OutOrStdout())
	if !cli.WantsJSON(im.cmd) {
		fmt.Fprintln(w)
	}
	for i := range results {
		switch r := &results[i]; {
		case r.Outcome == api.ImportSame:
		case cli.WantsJSON(im.cmd):
			if err := json.NewEncoder(w).Encode(r); err != nil {
				return err
			}
		case r.Line == 0:
			fmt.Fprintf(w, "omitted, %s: %s\n", r.SKU, im.formatRowResult(r))
		case r.SKU == "":
			fmt.Fprintf(w, "line %d: %s\n", r.Line, im.formatRowResult(r))
		default:
			fmt.Fprintf(w, "line %d, %s: %s\n", r.Line, r.SKU, im.formatRowResult(r))
		}
	}
	return w.Flush()
}

// previewUploadedRows repeats the dry run of an upload, because a response has either the summary or the rows.
func (im *importer) previewUploadedRows() (results []api.ImportResult, err error) {
	query := im.query(slices.Concat(imports.Parameters, stockfile.Parameters), 0)
	response, err := im.client.Stream(im.cmd.Context(), admin.Request{
		Method: http.MethodPost, Path: importRoute, Query: query,
		Header: map[string]string{"Content-Type": "application/octet-stream", "Accept": "application/x-ndjson"},
		Body:   bytes.NewReader(im.uploaded),
	})
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Close() }() // The response was only read.
	for lines := json.NewDecoder(response); ; {
		var result api.ImportResult
		if err := lines.Decode(&result); errors.Is(err, io.EOF) {
			return results, nil
		} else if err != nil {
			return nil, fmt.Errorf("cannot read the response: %w", err)
		}
		if result.Outcome != api.ImportSame {
			results = append(results, result)
		}
	}
}

// formatRowResult describes what an import would do with a row.
func (im *importer) formatRowResult(r *api.ImportResult) string {
	switch {
	case r.Outcome == api.ImportSkipped:
		return "skipped. " + cli.WithTimesIn(problems.SummaryOf(r.Problem), im.NamedTimeZone)
	case r.Problem != nil:
		return "rejected. " + cli.WithTimesIn(problems.SummaryOf(r.Problem), im.NamedTimeZone)
	case r.Outcome == api.ImportCreated:
		return strings.TrimSuffix(fmt.Sprintf("new, %d on hand, %s", r.After, formatPolicyPatch(r.Rules)), ", ")
	}
	return formatChange(api.ImportChange{Before: r.Before, After: r.After, Rules: r.Rules, Shortfall: r.Shortfall})
}
