package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"stockade/allocator"
	"stockade/cmd/stockade/admin"
	"stockade/internal/sleep"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/router/httpapi/imports"
	"stockade/router/httpapi/input"
	"stockade/router/httpapi/problems"
	"stockade/router/stockfile"
)

// importFlags are the parameters of an import that are texts, each with its help.
var importFlags = [][2]string{
	{"existing", "what to update in existing SKUs: policy, count, or both as `policy,count`"},
	{"booked", "pass `now` to state that no stock has moved since the count; for files without a booked column"},
	{"delivery", "treat the file as a goods receipt with this `REFERENCE`, and add its units; each reference is applied once per SKU"},
	{"encoding", "`NAME` of the file's character encoding, such as windows-1250"},
	{"separator", "column `SEPARATOR`: comma, semicolon, tab, spaces, or a single character"},
	{"sheet", "`NAME` of the workbook sheet to read"},
	{"heading", "number of the `LINE` that contains the column headings (0: no headings)"},
	{"columns", "column mapping, as `FIELD=HEADING,...`; use #3 for the third column, or an empty heading to leave a field unmapped"},
	{"decimal", "decimal `MARK`: point or comma"},
	{"dates", "`ORDER` of day and month in dates such as 1/5/2027: dmy or mdy"},
	{"time_zone", "time `ZONE` for times that do not specify one, such as Europe/Berlin"},
	{"rows", "how to handle several rows for one SKU, `add|first`: add their units, or use the first row"},
	{"locations", "pass `all` to state that the file lists every location of its SKUs; the locations are then added up"},
	{"skip", "additional locations and conditions to exclude from stock, as `NAME,...`; start the list with none to clear the default exclusions"},
	{"sums", "how to handle rows that look like totals, `skip|goods`: skip them, or import them as SKUs"},
}

func newSKUImportCommand() *cobra.Command {
	cmd := withAPI(&cobra.Command{
		Use:   "import FILE",
		Short: "Create or update SKUs from a stock file",
		Long: `Create a SKU for each row of a stock file. FILE can be a shop platform's stock
export, a spreadsheet (.xlsx, .csv, .txt) or JSON, of any size. Use - to read from
standard input.

Start with --dry-run, which shows how the file is interpreted and what would
change. The command detects the format and the columns, and you can override each
choice with a flag. If the file is ambiguous, the command names the flag to set.

An invalid row is rejected without affecting the other rows. It is safe to repeat
an import: existing SKUs are not changed unless you pass --existing or --delivery.`,
		Example: `  stockade sku import inventory.csv --dry-run
  stockade sku import tonight.xlsx --opens-at 2026-11-27T20:00:00+01:00
  stockade sku import note.csv --delivery DN-4711
  stockade sku import edited-export.csv --existing policy,count`,
		Args: cobra.ExactArgs(1),
	})
	f := cmd.Flags()
	f.SortFlags = false
	f.Bool("dry-run", false, "show what would happen without changing anything")
	f.Bool("paused", false, "create new SKUs as paused")
	addMomentFlag(cmd, new(api.Time), "opens-at", "when the sale of new SKUs opens, unless their row specifies a time")
	addMovementTimeFlag(cmd, new(api.Time), "counted-at", "when the units were counted; for files without a counted_at column")
	for _, flag := range importFlags {
		f.String(strings.ReplaceAll(flag[0], "_", "-"), "", flag[1])
	}
	destructiveFlags(cmd, "existing")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		u, err := newUpload(cmd)
		if err == nil {
			err = u.read(args[0])
		}
		if err == nil {
			err = u.dropUnsupportedExportTimes()
		}
		if err != nil {
			return err
		}
		failed := u.send()
		s := u.Summary(u.results)
		s.DryRun, s.Plan = u.parameter("dry_run") != "", u.Plan(u.results)
		if failed != nil && u.sent == 0 {
			return translate(cmd, "", failed)
		}
		if err := output(cmd, s, showImport); err != nil || s.Refused == 0 {
			return err
		}
		return fmt.Errorf("%d of %d SKUs in %s were rejected", s.Refused, s.Created+s.Changed+s.Same+s.Refused, args[0])
	}
	return cmd
}

// upload reads a file here, since sums, marks and rows of one SKU are judged over all of it, and sends its finished rows in parts.
type upload struct {
	*imports.Import
	cmd     *cobra.Command
	client  *admin.Client
	results []api.ImportResult // by row
	sent    int                // rows that were answered
}

// parameter gives the flag for one of the API; "": it is not set.
func (u *upload) parameter(name string) string {
	if value := u.cmd.Flags().Lookup(strings.ReplaceAll(name, "_", "-")).Value; value.Type() != "bool" || value.String() == "true" {
		return value.String()
	}
	return ""
}

func newUpload(cmd *cobra.Command) (u *upload, err error) {
	u = &upload{cmd: cmd}
	for _, flag := range importFlags {
		if name, value := flag[0], u.parameter(flag[0]); value != "" && input.Check(name, value, false) != "" {
			return nil, usagef(cmd, "--%s %s", strings.ReplaceAll(name, "_", "-"), input.Check(name, value, false))
		}
	}
	var wrong []api.FieldError
	if u.Import, wrong = imports.New(u.parameter); wrong != nil {
		return nil, usagef(cmd, "--%s %s", wrong[0].Parameter, asFlags(wrong[0].Detail))
	}
	u.client, err = clientFor(cmd)
	return u, err
}

func (u *upload) read(name string) error {
	file := u.cmd.InOrStdin()
	if name != "-" {
		opened, err := os.Open(name)
		if err != nil {
			return err // it names the file
		}
		defer func() { _ = opened.Close() }() // it was only read
		if is, err := opened.Stat(); err == nil && is.IsDir() {
			return fmt.Errorf("%s is a directory, not a stock file", name)
		}
		file = opened
	}
	shown := newProgress(u.cmd, file)
	err := u.Read(shown, u.parameter, stockfile.Options{Large: true, Language: cmp.Or(os.Getenv("LC_ALL"), os.Getenv("LANG")), Exists: func(sku string) bool {
		_, err := u.client.Do(u.cmd.Context(), admin.Request{Method: http.MethodGet, Path: skuPath(sku, "")})
		return err == nil
	}})
	shown.clear()
	if _, ours := errors.AsType[stockfile.Error](err); ours {
		w := tabwriter.NewWriter(u.cmd.ErrOrStderr(), 0, 0, 2, ' ', 0)
		if !wantsJSON(u.cmd) {
			showReading(w, &u.File.Reading, true)
		}
		_ = w.Flush() // the error below says what matters
		return fmt.Errorf("%s %s", name, asFlags(err.Error()))
	}
	return err
}

// A part has so many rows or bytes: a second of work, and well within the limits of a request.
const (
	partRows  = 10_000
	partBytes = 8 << 20
)

// send sends all rows that can be taken. After a part that failed as a whole the rest is not sent, and has its problem.
func (u *upload) send() (failed error) {
	u.results = make([]api.ImportResult, len(u.File.Rows))
	var rows, bundles []int // components come before what consists of them
	for i := range u.results {
		var unfit bool
		if u.results[i], unfit = u.Unfit(i); unfit {
			continue
		}
		if strings.Contains(u.File.Rows[i].Fields, `,"components":[`) {
			bundles = append(bundles, i)
		} else {
			rows = append(rows, i)
		}
	}
	rows = append(rows, bundles...)
	for rest := rows; len(rest) > 0; {
		n, size := 0, 0
		for ; n < min(len(rest), partRows) && size < partBytes; n++ {
			size += len(u.File.Rows[rest[n]].Fields)
		}
		if failed = u.insist(rest[:n]); failed != nil {
			u.giveUp(rest, failed)
			break
		}
		if rest, u.sent = rest[n:], u.sent+n; len(rows) > n {
			fmt.Fprintf(u.cmd.ErrOrStderr(), "Sent %d of %d rows\n", u.sent, len(rows))
		}
	}
	return failed
}

// dropUnsupportedExportTimes removes the export times from the rows if the cluster does not use format 6 yet,
// because older nodes reject a row that has one. The counts then rely on the booked column.
func (u *upload) dropUnsupportedExportTimes() error {
	hasExportTime := func(row *stockfile.Row) bool { return row.ExportedAt != 0 }
	if !u.Count || !slices.ContainsFunc(u.File.Rows, hasExportTime) {
		return nil
	}
	var cluster api.Cluster
	text, err := fetch(u.cmd, admin.Request{Method: http.MethodGet, Path: "/v1/cluster"})
	if err == nil {
		err = decode(text, &cluster)
	}
	if err != nil || cluster.Format >= int(format.Rules) {
		return err
	}
	for _, row := range u.File.Rows {
		row.ExportedAt = 0
	}
	return nil
}

// giveUp gives rows that have no result the problem that ended the import.
func (u *upload) giveUp(rows []int, why error) {
	p := problems.New(problems.UnknownOutcome, "The import stopped here: "+why.Error()+". Import the file again. No row is applied twice.")
	for _, i := range rows {
		if r := &u.results[i]; r.Outcome == "" {
			r.Outcome, r.Status, r.Problem = api.ImportRefused, p.Status, p
		}
	}
}

// How often rows are sent whose shard, or whose node, does not answer, and the pause before the next time.
const (
	importTries = 5
	importPause = time.Second
)

// insist sends rows until each has a final answer. One that was sent before, and now exists as the row says, is done.
func (u *upload) insist(rows []int) error {
	query, first := make(map[string]string), api.TimeOf(time.Now())
	for _, name := range imports.Parameters {
		query[name] = u.parameter(name)
	}
	for try := 1; ; try++ {
		if try == 2 && u.BookedNow && u.CountedAt == 0 { // else what has left since the first try would come back
			query["counted_at"] = first.String()
		}
		err := u.post(u.cmd.Context(), query, rows)
		if err == nil {
			rows = slices.DeleteFunc(slices.Clone(rows), func(i int) bool {
				r, row := &u.results[i], u.File.Rows[i]
				if try > 1 && r.Problem != nil && r.Problem.Code == allocator.CodeSKUExists.String() && r.Rules == "" && row.Units != nil && r.Before == *row.Units && r.Paused == u.Paused {
					r.Outcome, r.Status, r.Problem = api.ImportSame, http.StatusOK, nil
				}
				return r.Problem == nil || !r.Problem.Retryable
			})
		}
		p, answered := errors.AsType[*admin.Problem](err)
		if len(rows) == 0 || try == importTries || answered && !p.Retryable || try == 1 && u.sent == 0 && admin.Unreached(err) || !sleep.For(u.cmd.Context(), importPause) {
			return err
		}
		fmt.Fprintf(u.cmd.ErrOrStderr(), "Retrying %s\n", plural(len(rows), "row"))
	}
}

// post sends rows once, and records their results with the line numbers and column headings of the file.
func (u *upload) post(ctx context.Context, query map[string]string, rows []int) error {
	var body []byte
	for _, i := range rows {
		body = u.File.Rows[i].Finished(body, u.Count)
	}
	results, err := u.postLines(ctx, query, body, len(rows))
	var ambiguous []int // These are indexes into rows and results.
	for n, result := range results {
		u.results[rows[n]] = u.Adopt(rows[n], result, false)
		if u.IsAmbiguous(rows[n], result) {
			ambiguous = append(ambiguous, n)
		}
	}
	if err != nil || len(ambiguous) == 0 {
		return err
	}
	skus := make([]string, len(ambiguous))
	for k, n := range ambiguous {
		skus[k] = u.File.Rows[rows[n]].SKU
	}
	missing := u.missingSKUs(ctx, skus)
	for k, n := range ambiguous {
		if missing[skus[k]] {
			u.results[rows[n]] = u.Adopt(rows[n], results[n], true)
		}
	}
	return nil
}

// missingSKUs returns the set of the given SKUs that do not exist. It uses a dry run of an import, because every release
// that imports counts supports that request. The set only selects the message for rows that are rejected anyway, so a
// failed lookup is not an error and leaves the set incomplete.
func (u *upload) missingSKUs(ctx context.Context, skus []string) map[string]bool {
	var body []byte
	for _, sku := range skus {
		name, _ := json.Marshal(sku) // A string can always be encoded.
		body = fmt.Appendf(body, `{"sku":%s,"on_hand":0}`+"\n", name)
	}
	results, _ := u.postLines(ctx, map[string]string{"dry_run": "1"}, body, len(skus))
	missing := make(map[string]bool)
	for i, result := range results {
		missing[skus[i]] = result.Problem == nil || result.Problem.Code != allocator.CodeSKUExists.String()
	}
	return missing
}

// postLines sends an import request with one JSON row per line, and reads count results. If the response breaks off,
// it returns the results that have arrived together with the error.
func (u *upload) postLines(ctx context.Context, query map[string]string, body []byte, count int) ([]api.ImportResult, error) {
	response, err := u.client.Stream(ctx, admin.Request{
		Method: http.MethodPost, Path: "/v1/skus/import", Query: query,
		Header: map[string]string{"Content-Type": "application/x-ndjson"}, Body: bytes.NewReader(body),
	})
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Close() }()
	lines := json.NewDecoder(response)
	results := make([]api.ImportResult, count)
	for i := range results {
		if err := lines.Decode(&results[i]); err != nil {
			return results[:i], fmt.Errorf("cannot read the response: %w", err)
		}
	}
	return results, nil
}
