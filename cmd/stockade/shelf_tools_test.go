package main

// This part of the shelf test sends a document through a tool. Each tool has a route and a command.

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"stockade/cmd/stockade/cli"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
)

type entryMethod string

const (
	bySingleRoute entryMethod = "single route"
	byBulkChange  entryMethod = "bulk change"
	byImport      entryMethod = "import"
)

type shelfTool struct {
	method  entryMethod
	usesCLI bool
}

func (t shelfTool) String() string {
	if t.usesCLI {
		return string(t.method) + " (CLI)"
	}
	return string(t.method)
}

// toolResult contains what a tool and its preview have reported.
type toolResult struct {
	rejections  map[string]string // The error code of each rejected SKU.
	undoID      string
	predictions []stockPrediction
	// predictedShortfall is the number of units by which the shortfalls grow, or nil if the preview does not say.
	predictedShortfall *int64
}

type stockPrediction struct {
	sku    string
	levels shelfLevels
}

func newToolResult() toolResult { return toolResult{rejections: map[string]string{}} }

func (r *toolResult) rejectAll(e *paperEntry, code string) {
	for _, sku := range e.skus() {
		r.rejections[sku] = code
	}
}

func (r *toolResult) predict(sku string, levels shelfLevels) {
	r.predictions = append(r.predictions, stockPrediction{sku, levels})
}

func (r *toolResult) predictShipment(stock *api.StockAfterShipment) {
	if stock != nil {
		r.predict(stock.SKU, shelfLevels{"on_hand": stock.OnHand, "committed": stock.Committed, "available": stock.Available})
	}
}

func (r *toolResult) predictShipments(report *api.ShipmentReport) {
	if report != nil {
		for i := range report.Examples {
			r.predictShipment(&report.Examples[i])
		}
	}
}

func (r *toolResult) predictCountDifference(difference *api.CountDifference) {
	if difference != nil {
		r.predict(difference.SKU, shelfLevels{"on_hand": difference.Counted + difference.Movements})
	}
}

// methodsFor returns the methods that can enter a document. The single route is rare, because the twins always use it.
func methodsFor(p *paper) []entryMethod {
	methods := []entryMethod{bySingleRoute}
	first := p.rows[0]
	rowsDiffer := slices.ContainsFunc(p.rows, func(row paperRow) bool { return row.units != first.units || !row.at.Equal(first.at) })
	if p.kind == pickupPaper || p.kind == movementPaper && !rowsDiffer {
		methods = append(methods, byBulkChange, byBulkChange)
	}
	if p.kind == countPaper || p.kind == movementPaper && first.units > 0 {
		methods = append(methods, byImport, byImport, byImport)
	}
	return methods
}

func (s *shelfSimulation) enter(e *paperEntry) toolResult {
	switch e.tool.method {
	case byBulkChange:
		return s.enterByBulkChange(e)
	case byImport:
		return s.enterByImport(e)
	}
	return s.enterBySingleRoute(e, func(sku string) string { return sku }, e.tool.usesCLI)
}

// toolRequest is an operation both as a request and as a command line.
type toolRequest struct {
	method string // The default is POST.
	path   string
	key    string
	body   map[string]any
	args   []string
}

// set adds a field to the request, and the flag of the same name to the command line.
func (r *toolRequest) set(field string, value any) {
	r.body[field] = value
	r.args = append(r.args, fmt.Sprintf("--%s=%v", cli.FlagName(field), value))
}

func (r *toolRequest) setHappenedAt(e *paperEntry, row paperRow) {
	if !e.isUndated {
		r.set("happened_at", formatPaperTime(row.at))
	}
}

// withOption returns a copy that has a Boolean query parameter, and the flag of the same name.
func (r toolRequest) withOption(name string) toolRequest {
	separator := "?"
	if strings.Contains(r.path, "?") {
		separator = "&"
	}
	r.path += separator + name + "=1"
	r.args = slices.Concat(r.args, []string{"--" + cli.FlagName(name)})
	return r
}

// send sends a request or runs its command, and decodes the result. If the operation is rejected as a whole, it returns
// the error code instead.
func (s *shelfSimulation) send(r toolRequest, usesCLI bool, result any) (code string) {
	if usesCLI {
		if r.key != "" {
			r.args = slices.Concat(r.args, []string{"--idempotency-key", r.key})
		}
		return s.runCommand(r.args, result)
	}
	addr := s.cluster.addrs.Ops
	if strings.HasPrefix(r.path, "/v1/reservations/") {
		addr = s.cluster.addrs.HTTP
	}
	method := cmp.Or(r.method, http.MethodPost)
	response, err := apitest.CallWith(apitest.PatientClient, method, addr, r.path, r.key, r.body)
	if err != nil {
		s.t.Fatalf("%s %s: %v", method, r.path, err)
	}
	if response.Status != http.StatusOK {
		return s.rejectionCode(r.path, response.Body)
	}
	response.Decode(s.t, result)
	return ""
}

// runCommand is like send for a command line. A command that rejects only some rows prints its result, and fails.
func (s *shelfSimulation) runCommand(args []string, result any) (code string) {
	got := runCLI(s.t, slices.Concat(args, []string{"--json", "--ops-url", "http://" + s.cluster.addrs.Ops})...)
	if got.ExitCode == exitError && got.Stdout == "" {
		lines := strings.Split(strings.TrimSpace(got.Stderr), "\n")
		return s.rejectionCode(strings.Join(args, " "), []byte(lines[len(lines)-1]))
	}
	var rows struct {
		Refused int `json:"refused"`
	}
	if json.Unmarshal([]byte(got.Stdout), result) != nil || json.Unmarshal([]byte(got.Stdout), &rows) != nil {
		s.t.Fatalf("%q returned %+v, want a JSON document", args, got)
	}
	// The preview of an undo succeeds even if it predicts rejections.
	if mustFail := rows.Refused > 0; mustFail != (got.ExitCode == exitError) && !slices.Contains(args, "--dry-run") {
		s.t.Fatalf("%q returned %+v, want exit code 1 exactly if a row is rejected", args, got)
	}
	return ""
}

// rejectionCode returns the code of a problem document. The test injects no faults, so the problem must be a client error.
func (s *shelfSimulation) rejectionCode(operation string, document []byte) string {
	var problem api.Problem
	if err := json.Unmarshal(document, &problem); err != nil || problem.Status/100 != 4 || problem.Retryable {
		s.t.Fatalf("%s returned %s, want success or a final rejection", operation, document)
	}
	return problem.Code
}

// enterBySingleRoute sends one request for each row. target returns the SKU that gets the row.
func (s *shelfSimulation) enterBySingleRoute(e *paperEntry, target func(sku string) string, usesCLI bool) toolResult {
	result := newToolResult()
	for _, row := range e.rows {
		if code := s.enterRow(e, row, target(row.product.sku), usesCLI); code != "" {
			result.rejections[row.product.sku] = code
		}
	}
	return result
}

func newSKURequest(verb, sku string) toolRequest {
	return toolRequest{path: "/v1/skus/" + sku + "/" + verb, body: map[string]any{}, args: []string{"sku", verb, sku}}
}

func newOrderRequest(verb, id, sku string, units int64) toolRequest {
	return toolRequest{
		path: "/v1/reservations/" + id + "/" + verb,
		body: map[string]any{"lines": []api.Line{{SKU: sku, Quantity: units}}},
		args: []string{"reservation", verb, id, fmt.Sprintf("%s=%d", sku, units)},
	}
}

// enterRow sends a row through its single route, and returns the code of a rejection.
func (s *shelfSimulation) enterRow(e *paperEntry, row paperRow, sku string, usesCLI bool) (code string) {
	var r toolRequest
	switch {
	case e.hasOnlyDates && e.invalidRows[row.product.sku]: // The single routes accept no date, so they lack this rule.
		return "invalid-request"
	case e.kind == countPaper:
		return s.enterCountRow(e, row, sku, usesCLI)
	case e.kind == shipmentPaper:
		r = newOrderRequest("ship", e.orderID, sku, row.units)
	case e.kind == returnPaper:
		r = newOrderRequest("return", e.orderID, sku, row.units)
		r.set("from", "shipped")
	case e.kind == pickupPaper:
		r = newSKURequest("ship", sku)
		r.set("sold_before", formatPaperTime(e.soldBefore))
	case row.units > 0:
		r = newSKURequest("restock", sku)
		r.body["quantity"] = row.units
		r.args = append(r.args, fmt.Sprint(row.units))
	default:
		r = newSKURequest("adjust", sku)
		r.set("delta", row.units)
		r.set("reason", "lost")
		r.set("allow_negative", true)
	}
	r.key = e.id + "-" + sku
	r.setHappenedAt(e, row)
	return s.send(r, usesCLI, new(struct{}))
}

// enterCountRow sends a count, and the shipment that an import would send for it.
func (s *shelfSimulation) enterCountRow(e *paperEntry, row paperRow, sku string, usesCLI bool) (code string) {
	r := newSKURequest("count", sku)
	r.key = e.id
	r.body["counted"] = row.units
	r.args = append(r.args, fmt.Sprint(row.units))
	r.set("counted_at", formatPaperTime(row.at))
	if e.invalidRows[row.product.sku] {
		return s.send(r, usesCLI, new(struct{}))
	}
	s.shipBeforeRecount(e, row, sku, usesCLI)
	code = s.send(r, usesCLI, new(struct{}))
	if code == "shipping-unknown" && e.shipped != "" { // This is the only case to which the parameter shipped applies.
		s.shipBeforeCount(e.shipped, row, sku, usesCLI)
		code = s.send(r, usesCLI, new(struct{}))
	}
	return code
}

func (s *shelfSimulation) shipBeforeRecount(e *paperEntry, row paperRow, sku string, usesCLI bool) {
	if e.recountShipped != "" && s.cluster.levels[sku]["committed"] > 0 {
		s.shipBeforeCount(e.recountShipped, row, sku, usesCLI)
	}
}

// shipBeforeCount reports the orders that had left at the time of a count.
func (s *shelfSimulation) shipBeforeCount(orders string, row paperRow, sku string, usesCLI bool) {
	r := newSKURequest("ship", sku)
	switch orders {
	case "none":
		r.set("sold_before", "2000-01-01T00:00:00Z")
	case "all":
		r.set("sold_before", formatPaperTime(row.at))
	default:
		r.set("sold_before", orders)
	}
	r.set("happened_at", formatPaperTime(row.at))
	if code := s.send(r, usesCLI, new(struct{})); code != "" {
		s.failf(row.product.sku, "the shipment of %s before its count was rejected with %s, want success", sku, code)
	}
}

func (s *shelfSimulation) enterByBulkChange(e *paperEntry) toolResult {
	r := toolRequest{path: "/v1/bulk", key: e.id, body: map[string]any{"skus": e.skus()}, args: append([]string{"sku", "bulk", "--yes"}, e.skus()...)}
	row := e.rows[0]
	if e.kind == pickupPaper {
		r.set("sold_before", formatPaperTime(e.soldBefore))
	} else {
		r.set("delta", row.units)
	}
	if row.units < 0 {
		r.set("allow_negative", true)
	}
	r.setHappenedAt(e, row)
	result, preview, response := s.previewAndRunBulkJob(e, r)
	result.undoID = response.ID
	result.predictShipments(preview.Shipments)
	return result
}

// undo undoes the bulk change or the import of an entry.
func (s *shelfSimulation) undo(e *paperEntry, id string) toolResult {
	r := toolRequest{path: "/v1/bulk/undo", body: map[string]any{"id": id}, args: []string{"sku", "undo", "--yes", id}}
	result, preview, response := s.previewAndRunBulkJob(e, r)
	s.checkPreview(e.skus()[0], preview.Rejected, response.Rejected)
	if preview.GoesOnSale != nil {
		for _, gain := range preview.GoesOnSale.Examples {
			result.predict(gain.SKU, shelfLevels{"available": s.cluster.levels[gain.SKU]["available"] + gain.Units})
		}
	}
	return result
}

// previewAndRunBulkJob sends a bulk change or an undo, first as a dry run.
func (s *shelfSimulation) previewAndRunBulkJob(e *paperEntry, r toolRequest) (result toolResult, preview, response api.BulkResult) {
	result = newToolResult()
	r = r.withOption("list_rejected")
	previewCode := s.send(r.withOption("dry_run"), e.tool.usesCLI, &preview)
	code := s.send(r, e.tool.usesCLI, &response)
	if len(preview.Objections) > 0 {
		previewCode = preview.Objections[0].Code
	}
	s.checkPreview(e.skus()[0], previewCode, code)
	if code != "" {
		result.rejectAll(e, code)
		return result, preview, response
	}
	for _, rejection := range response.Rejected {
		result.rejections[rejection.SKU] = rejection.Code
	}
	// A retry reports the shortfall of the first attempt. A shipment reports none.
	if !e.isRepeated && e.kind != pickupPaper {
		s.checkPreview(e.skus()[0], preview.Shortfall, response.Shortfall)
		result.predictedShortfall = &preview.Shortfall
	}
	return result, preview, response
}

// enterByImport imports a count or a delivery note, first as a dry run.
func (s *shelfSimulation) enterByImport(e *paperEntry) toolResult {
	headings, timeField := "sku,quantity", "happened_at"
	parameters := map[string]string{"delivery": e.id}
	if e.kind == countPaper {
		headings, timeField = "sku,counted", "counted_at"
		parameters = map[string]string{"existing": "count", "shipped": e.shipped, "recount_shipped": e.recountShipped}
	}
	if !e.isUndated && !e.usesTimeColumn {
		// An invalid happened_at rejects the whole import, so the parameter has the time of the last valid row, if any.
		at := e.rows[0].at
		for _, row := range e.rows {
			if !e.invalidRows[row.product.sku] {
				at = row.at
			}
		}
		parameters[timeField] = formatPaperTime(at)
	}
	withoutTimes, withTimes := headings+"\n", headings+","+timeField+"\n"
	needsTimeColumn := false
	for _, row := range e.rows {
		at := formatPaperTime(row.at)
		if e.isUndated || at == parameters[timeField] {
			at = ""
		}
		if e.hasOnlyDates {
			at = row.at.Format(time.DateOnly)
			parameters["time_zone"] = paperZoneName
		}
		needsTimeColumn = needsTimeColumn || at != ""
		withoutTimes += fmt.Sprintf("%s,%d\n", row.product.sku, row.units)
		withTimes += fmt.Sprintf("%s,%d,%s\n", row.product.sku, row.units, at)
	}
	file := withoutTimes
	switch {
	case e.file == editedExport:
		file = s.editExport(e)
	case e.file != plainFile:
		file = writeERPReport(e)
	case needsTimeColumn:
		file = withTimes
	}
	if e.tool.usesCLI {
		return s.importByCommand(e, file, parameters)
	}
	return s.importByRoute(e, file, parameters)
}

func (s *shelfSimulation) importByRoute(e *paperEntry, file string, parameters map[string]string) toolResult {
	query := url.Values{}
	for name, value := range parameters {
		if value != "" {
			query.Set(name, value)
		}
	}
	preview, _ := s.postStockFile(e, file, query.Encode()+"&dry_run=1")
	rows, undoID := s.postStockFile(e, file, query.Encode())
	result := newToolResult()
	result.undoID = undoID
	for i, row := range rows {
		s.checkPreview(row.SKU, preview[i], row)
		if row.Problem != nil {
			result.rejections[row.SKU] = row.Problem.Code
			continue
		}
		result.predict(row.SKU, shelfLevels{"on_hand": row.After, "short": row.Shortfall})
		result.predictShipment(row.Shipment)
		result.predictShipment(row.RecountShipment)
		result.predictCountDifference(row.CountDifference)
	}
	return result
}

// postStockFile returns one result for each row. It keeps only the code of a problem, whose detail may show the time.
func (s *shelfSimulation) postStockFile(e *paperEntry, file, query string) (rows []api.ImportResult, undoID string) {
	path := "/v1/skus/import?" + query
	request, err := http.NewRequestWithContext(s.t.Context(), http.MethodPost, "http://"+s.cluster.addrs.Ops+path, strings.NewReader(file))
	if err != nil {
		s.t.Fatal(err)
	}
	request.Header.Set("Content-Type", "text/csv")
	response, err := apitest.Send(apitest.PatientClient, request)
	if err != nil {
		s.t.Fatalf("POST %s: %v", path, err)
	}
	decoder := json.NewDecoder(bytes.NewReader(response.Body))
	for _, sku := range e.skus() {
		var row api.ImportResult
		if response.Status != http.StatusOK {
			row = api.ImportResult{SKU: sku, Problem: &api.Problem{Code: s.rejectionCode(path, response.Body)}}
		} else if err := decoder.Decode(&row); err != nil || row.SKU != sku {
			s.t.Fatalf("POST %s returned %s, want a result for each of %v", path, response.Body, e.skus())
		}
		if row.Problem != nil {
			s.tracef("    %s: %s", sku, row.Problem.Detail)
			row.Problem = &api.Problem{Code: row.Problem.Code}
		}
		rows = append(rows, row)
	}
	return rows, response.Header.Get(api.HeaderImportID)
}

func (s *shelfSimulation) importByCommand(e *paperEntry, file string, parameters map[string]string) toolResult {
	path := filepath.Join(s.t.TempDir(), "stock.csv")
	if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
		s.t.Fatal(err)
	}
	args := []string{"sku", "import", path, "--yes"}
	for name, value := range parameters {
		if value != "" {
			args = append(args, "--"+cli.FlagName(name), value)
		}
	}
	var preview, summary api.ImportSummary
	previewCode := s.runCommand(slices.Concat(args, []string{"--dry-run"}), &preview)
	code := s.runCommand(args, &summary)
	s.checkPreview(e.skus()[0], previewCode, code)
	s.checkPreview(e.skus()[0], comparablePart(preview), comparablePart(summary))
	result := newToolResult()
	result.undoID = summary.ID
	if code != "" {
		result.rejectAll(e, code)
	}
	for _, reason := range summary.Reasons {
		for i, sku := range e.skus() {
			if listsLine(reason.Lines, i+2) { // The first line has the headings.
				result.rejections[sku] = reason.Code
			}
		}
	}
	for _, change := range summary.Changes {
		result.predict(change.SKU, shelfLevels{"on_hand": change.After, "short": change.Shortfall})
	}
	result.predictShipments(summary.Shipments)
	result.predictShipments(summary.RecountShipments)
	return result
}

// comparablePart returns a summary without the fields in which a dry run may differ.
func comparablePart(summary api.ImportSummary) api.ImportSummary {
	summary.DryRun = false
	summary.ID = ""
	summary.Reasons = slices.Clone(summary.Reasons)
	for i := range summary.Reasons {
		summary.Reasons[i].Detail = "" // It may show the time.
	}
	return summary
}

// listsLine reports whether a list such as "3, 7-12" includes a line.
func listsLine(list string, line int) bool {
	for span := range strings.SplitSeq(list, ", ") {
		ends := strings.Split(span, "-")
		first, _ := strconv.Atoi(ends[0]) // An invalid list includes no line, which fails the comparison with the twin.
		last, _ := strconv.Atoi(ends[len(ends)-1])
		if first <= line && line <= last {
			return true
		}
	}
	return false
}
