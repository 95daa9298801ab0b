package cli

// This part of the shelf test sends a document through a tool.

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"stockade/cmd/stockade/cli"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
)

type entryMethod string

const (
	bySingleRoute entryMethod = "single route"
	byBatch       entryMethod = "batch" // It has no command.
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
	rejections  map[string]api.Problem // By SKU.
	undoID      string
	predictions []stockPrediction
	// predictedShortfall is the number of units by which the shortfalls grow, or nil if the preview does not say.
	predictedShortfall *int64
}

type stockPrediction struct {
	sku    string
	levels shelfLevels
}

func newToolResult() toolResult { return toolResult{rejections: map[string]api.Problem{}} }

// reject records the rejection of SKUs, unless the problem is empty.
func (r *toolResult) reject(problem api.Problem, skus ...string) {
	for _, sku := range skus {
		if problem.Code != "" {
			r.rejections[sku] = problem
		}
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

// useTool sends an entry. It changes nothing in s, so that two entries can be sent concurrently.
func (s *shelfSimulation) useTool(e *paperEntry) toolResult {
	switch e.tool.method {
	case byBatch:
		return s.enterByBatch(e)
	case byBulkChange:
		return s.enterByBulkChange(e)
	case byImport:
		return s.importFile(e, writeStockFile(e))
	}
	result := newToolResult()
	for _, row := range e.rows {
		result.reject(s.enterRow(e, row), row.product.sku)
	}
	return result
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

// setOptions adds the time of a movement, and the objection that the clerk overrides.
func (r *toolRequest) setOptions(e *paperEntry, row paperRow) {
	if !e.isUndated {
		r.set("happened_at", e.typedTime(row))
	}
	if e.allow != "" {
		*r = r.withOption("allow", e.allow)
	}
}

// withOption returns a copy that has a query parameter, and the flag of the same name.
func (r toolRequest) withOption(name, value string) toolRequest {
	separator := "?"
	if strings.Contains(r.path, "?") {
		separator = "&"
	}
	r.path += separator + name + "=" + value
	r.args = slices.Concat(r.args, []string{"--" + cli.FlagName(name) + "=" + value})
	return r
}

// send sends a request or runs its command, and decodes the result. If the operation is rejected as a whole, it returns
// the problem instead.
func (s *shelfSimulation) send(r toolRequest, usesCLI bool, result any) api.Problem {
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
	if response.Status/100 != 2 {
		return s.decodeProblem(r.path, response.Body)
	}
	response.Decode(s.t, result)
	return api.Problem{}
}

// runCommand is like send for a command line. A command that rejects only some rows prints its result, and fails.
func (s *shelfSimulation) runCommand(args []string, result any) api.Problem {
	var got clitest.Result
	await.Until(s.t, "the shards respond to the command in time", func() bool { // Nothing has changed after this error.
		got = s.tryToRun(slices.Concat(args, []string{"--json"})...)
		return got.Stdout != "" || !strings.Contains(got.Stderr, `"code":"shard-unavailable"`)
	})
	if got.ExitCode == exitError && got.Stdout == "" {
		lines := strings.Split(strings.TrimSpace(got.Stderr), "\n")
		return s.decodeProblem(strings.Join(args, " "), []byte(lines[len(lines)-1]))
	}
	var rows struct {
		Refused int `json:"refused"`
	}
	if json.Unmarshal([]byte(got.Stdout), result) != nil || json.Unmarshal([]byte(got.Stdout), &rows) != nil {
		s.t.Fatalf("%q returned %+v, want a JSON document", args, got)
	}
	// The preview of an undo succeeds even if it predicts rejections.
	if mustFail := rows.Refused > 0; mustFail != (got.ExitCode == exitError) && !slices.Contains(args, "--dry-run=true") {
		s.t.Fatalf("%q returned %+v, want exit code 1 exactly if a row is rejected", args, got)
	}
	return api.Problem{}
}

// decodeProblem decodes a problem document. The test injects no faults, so only the upgrade can cause a server error.
func (s *shelfSimulation) decodeProblem(operation string, document []byte) (problem api.Problem) {
	err := json.Unmarshal(document, &problem)
	isFinal := problem.Status/100 == 4 && !problem.Retryable
	if err != nil || !isFinal && problem.Code != notFinalized {
		s.t.Fatalf("%s returned %s, want success or a final rejection", operation, document)
	}
	return problem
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

// newUnitsRequest returns a request whose command takes a number of units as an argument.
func newUnitsRequest(verb, sku, field string, units int64) toolRequest {
	r := newSKURequest(verb, sku)
	r.body[field] = units
	r.args = append(r.args, fmt.Sprint(units))
	return r
}

func newMoveRequest(from, to string, units int64, key string) toolRequest {
	r := newUnitsRequest("move", from, "quantity", units)
	r.key = key
	r.set("to_sku", to)
	return r
}

// enterRow sends a row through its single route, and returns its rejection.
func (s *shelfSimulation) enterRow(e *paperEntry, row paperRow) api.Problem {
	var r toolRequest
	sku := row.product.sku
	switch e.kind {
	case listingPaper:
		r = toolRequest{method: http.MethodPut, path: "/v1/skus/" + sku, body: map[string]any{}, args: []string{"sku", "put", sku}}
		r.set("on_hand", row.units)
		if !e.hasNoTime {
			r.set("counted_at", e.typedTime(row))
		}
		return s.send(r, e.tool.usesCLI, new(struct{}))
	case countPaper:
		r = newUnitsRequest("count", sku, "counted", row.units)
		r.key = e.id
		r.set("counted_at", e.typedTime(row))
		s.shipBeforeCount(e, row)
		return s.send(r, e.tool.usesCLI, new(struct{}))
	case shipmentPaper:
		r = newOrderRequest("ship", e.orderID, sku, row.units)
	case returnPaper:
		r = newOrderRequest("return", e.orderID, sku, row.units)
		r.set("from", "shipped")
	case pickupPaper:
		r = newSKURequest("ship", sku)
		r.set("sold_before", formatPaperTime(e.soldBefore))
	case transferPaper:
		r = newMoveRequest(sku, row.target.sku, row.units, e.id)
	case deliveryPaper:
		r = newUnitsRequest("restock", sku, "quantity", row.units)
	case removalPaper:
		r = newSKURequest("adjust", sku)
		r.set("delta", row.units)
		r.set("reason", removalReason)
		r.set("allow_negative", true)
	}
	r.key = e.id
	if e.isKeyless {
		r = newKeylessRequest("ship", e.orderID)
	}
	r.setOptions(e, row)
	return s.send(r, e.tool.usesCLI, new(struct{}))
}

const removalReason = "sold or lost"

// shipBeforeCount reports the orders that had left at the time of a count, as an import would.
func (s *shelfSimulation) shipBeforeCount(e *paperEntry, row paperRow) {
	if e.ordersThatLeft == "" || e.isMistyped(row) || !row.product.books.isListed() {
		return
	}
	cutoffs := map[string]string{"none": "2000-01-01T00:00:00Z", "all": formatPaperTime(row.at)}
	r := newSKURequest("ship", row.product.sku)
	r.set("sold_before", cmp.Or(cutoffs[e.ordersThatLeft], e.ordersThatLeft))
	r.set("happened_at", formatPaperTime(row.at))
	if problem := s.send(r, e.tool.usesCLI, new(struct{})); problem.Code != "" {
		s.failf(row.product.sku, "the shipment before the count was rejected with %+v, want success", problem)
	}
}

// enterByBatch sends all rows in one batch of counts or of movements.
func (s *shelfSimulation) enterByBatch(e *paperEntry) toolResult {
	list := "movements"
	var items []map[string]any
	for _, row := range e.rows {
		item := map[string]any{"happened_at": e.typedTime(row)}
		switch e.kind {
		case countPaper:
			list = "counts"
			item = map[string]any{"counted": row.units, "counted_at": e.typedTime(row)}
			s.shipBeforeCount(e, row)
		case deliveryPaper:
			maps.Copy(item, map[string]any{"op": api.MovementRestock, "quantity": row.units})
			if s.isUpgraded() { // The previous format compares the reference of a retry.
				item["reference"] = "from the feed"
			}
		case transferPaper:
			maps.Copy(item, map[string]any{"op": api.MovementMove, "quantity": row.units, "to_sku": row.target.sku})
		default:
			maps.Copy(item, map[string]any{"op": api.MovementAdjust, "delta": row.units, "reason": removalReason})
		}
		item["sku"], item["idempotency_key"] = row.product.sku, e.id
		items = append(items, item)
	}
	var response struct {
		Results []struct{ Problem api.Problem }
	}
	problem := s.send(toolRequest{path: "/v1/" + list + "/batch", body: map[string]any{list: items}}, false, &response)
	result := newToolResult()
	result.reject(problem, e.skus()...)
	for i, item := range response.Results {
		result.reject(item.Problem, e.rows[i].product.sku)
	}
	return result
}

func (s *shelfSimulation) enterByBulkChange(e *paperEntry) toolResult {
	r := toolRequest{path: "/v1/bulk", body: map[string]any{"skus": e.skus()}, args: append([]string{"sku", "bulk", "--yes"}, e.skus()...)}
	r.key = fmt.Sprint(e.id, "/", len(e.rows), "/", e.skus()[0]) // The clerk may enter a document in parts.
	row := e.rows[0]
	if e.kind == pickupPaper {
		r.set("sold_before", formatPaperTime(e.soldBefore))
	} else {
		r.set("delta", row.units)
	}
	if row.units < 0 {
		r.set("allow_negative", true)
	}
	r.setOptions(e, row)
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
	r = r.withOption("list_rejected", "true")
	previewCode := s.send(r.withOption("dry_run", "true"), e.tool.usesCLI, &preview).Code
	problem := s.send(r, e.tool.usesCLI, &response)
	if len(preview.Objections) > 0 {
		previewCode = preview.Objections[0].Code
	}
	s.checkPreview(e.skus()[0], previewCode, problem.Code)
	if problem.Code != "" {
		result.reject(problem, e.skus()...)
		return result, preview, response
	}
	for _, rejection := range response.Rejected {
		result.reject(api.Problem{Code: rejection.Code, Detail: rejection.Detail}, rejection.SKU)
	}
	// A retry reports the shortfall of the first attempt. A shipment reports none.
	if !e.isRepeated && e.kind != pickupPaper {
		s.checkPreview(e.skus()[0], preview.Shortfall, response.Shortfall)
		result.predictedShortfall = &preview.Shortfall
	}
	return result, preview, response
}

// stockFile is a file with the parameters of its import.
type stockFile struct {
	content    string
	skus       []string // The SKU of each row.
	parameters map[string]string
}

const erpHeadings = "Item number;Description;On hand;Committed\r\n"

// writeNightlyFile returns the file of the ERP. The script that imports it changes only the store and the time.
func writeNightlyFile(e *paperEntry) stockFile {
	file := stockFile{content: erpHeadings, parameters: map[string]string{
		"existing": "count", "missing": "zero", "shipped": "none", "allow": api.ObjectionCountCreatesSKU,
		"prefix": e.rows[0].product.store.prefix, "counted_at": formatPaperTime(e.rows[0].at),
	}}
	for i, row := range e.rows {
		if !row.isOmitted {
			file.skus = append(file.skus, row.product.sku)
			file.content += fmt.Sprintf("%s;Gr\xF6\xDFe %d;%d;%d\r\n", row.product.sku, i, row.units, row.reserved)
		}
	}
	return file
}

// writeStockFile returns a count, a listing or a delivery note as a file.
func writeStockFile(e *paperEntry) stockFile {
	headings, timeField := "sku,on_hand", "counted_at"
	parameters := map[string]string{"allow": e.allow, "time_zone": paperZoneName}
	switch {
	case e.isNightly:
		return writeNightlyFile(e)
	case e.kind == countPaper:
		headings = "sku,counted"
		maps.Copy(parameters, map[string]string{"existing": "count", "shipped": e.ordersThatLeft, "recount_shipped": e.ordersThatLeft})
	case e.kind == deliveryPaper:
		headings, timeField = "sku,quantity", "happened_at"
		maps.Copy(parameters, map[string]string{"delivery": e.id, "same_day": e.sameDay})
	}
	hasTimes := !e.isUndated && !e.hasNoTime
	// An invalid parameter would reject the whole file.
	needsColumn := func(row paperRow) bool { return e.isMistyped(row) || e.typedTime(row) != e.typedTime(e.rows[0]) }
	hasColumn := hasTimes && (e.usesTimeColumn || slices.ContainsFunc(e.rows, needsColumn))
	if hasColumn {
		headings += "," + timeField
	} else if hasTimes {
		parameters[timeField] = e.typedTime(e.rows[0])
	}
	content := headings
	for _, row := range e.rows {
		content += fmt.Sprintf("\n%s,%d", row.product.sku, row.units)
		if hasColumn {
			content += "," + e.typedTime(row)
		}
	}
	return stockFile{content + "\n", e.skus(), parameters}
}

// importFile imports a file. A dry run comes first, unless another entry may change the stock in between.
func (s *shelfSimulation) importFile(e *paperEntry, file stockFile) toolResult {
	maps.DeleteFunc(file.parameters, func(_, value string) bool { return value == "" })
	if e.tool.usesCLI {
		return s.importByCommand(file, !e.isConcurrent)
	}
	return s.importByRoute(file, !e.isConcurrent)
}

func (s *shelfSimulation) importByRoute(file stockFile, hasPreview bool) toolResult {
	query := url.Values{}
	for name, value := range file.parameters {
		query.Set(name, value)
	}
	var preview []api.ImportResult
	if hasPreview {
		preview, _ = s.postStockFile(file, query.Encode()+"&dry_run=1")
	}
	rows, undoID := s.postStockFile(file, query.Encode())
	if hasPreview {
		s.checkPreview(file.skus[0], withoutDetails(preview), withoutDetails(rows))
	}
	result := newToolResult()
	result.undoID = undoID
	for _, row := range rows {
		if row.Problem != nil {
			result.reject(*row.Problem, row.SKU)
			continue
		}
		result.predict(row.SKU, shelfLevels{"on_hand": row.After, "short": row.Shortfall})
		result.predictShipment(row.Shipment)
		result.predictShipment(row.RecountShipment)
		result.predictCountDifference(row.CountDifference)
	}
	return result
}

// withoutDetails returns results that have only the code of each problem, whose detail may show the time.
func withoutDetails(rows []api.ImportResult) []api.ImportResult {
	rows = slices.Clone(rows)
	for i, row := range rows {
		if row.Problem != nil {
			rows[i].Problem = &api.Problem{Code: row.Problem.Code}
		}
	}
	return rows
}

// postStockFile returns one result for each row, and for each SKU that the parameter missing sets to 0.
func (s *shelfSimulation) postStockFile(file stockFile, query string) (rows []api.ImportResult, undoID string) {
	path := "/v1/skus/import?" + query
	body := strings.NewReader(file.content)
	request, err := http.NewRequestWithContext(s.t.Context(), http.MethodPost, "http://"+s.cluster.addrs.Ops+path, body)
	if err != nil {
		s.t.Fatal(err)
	}
	request.Header.Set("Content-Type", "text/csv")
	response, err := apitest.Send(apitest.PatientClient, request)
	if err != nil {
		s.t.Fatalf("POST %s: %v", path, err)
	}
	if response.Status != http.StatusOK {
		for _, sku := range file.skus {
			rows = append(rows, api.ImportResult{SKU: sku, Problem: new(s.decodeProblem(path, response.Body))})
		}
		return rows, ""
	}
	for decoder := json.NewDecoder(bytes.NewReader(response.Body)); decoder.More() || len(rows) < len(file.skus); {
		var row api.ImportResult
		if err := decoder.Decode(&row); err != nil {
			s.t.Fatalf("POST %s returned %s, want a result for each of %v", path, response.Body, file.skus)
		}
		rows = append(rows, row)
	}
	return rows, response.Header.Get(api.HeaderImportID)
}

func (s *shelfSimulation) importByCommand(file stockFile, hasPreview bool) toolResult {
	args := []string{"sku", "import", testfile.Write(s.t, "stock.csv", file.content), "--yes"}
	for name, value := range file.parameters {
		args = append(args, "--"+cli.FlagName(name), value)
	}
	var preview, summary api.ImportSummary
	var previewCode string
	if hasPreview {
		previewCode = s.runCommand(slices.Concat(args, []string{"--dry-run=true"}), &preview).Code
	}
	problem := s.runCommand(args, &summary)
	if hasPreview {
		s.checkPreview(file.skus[0], previewCode, problem.Code)
		s.checkPreview(file.skus[0], comparablePart(preview), comparablePart(summary))
	}
	result := newToolResult()
	result.undoID = summary.ID
	result.reject(problem, file.skus...)
	for _, reason := range summary.Reasons {
		for i, sku := range file.skus {
			if reason.Lines == "" || listsLine(reason.Lines, i+2) { // The first line has the headings. An omitted SKU has no line.
				result.reject(api.Problem{Code: reason.Code, Detail: reason.Detail, Hint: reason.Hint}, sku)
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
		first, _ := strconv.Atoi(ends[0]) // An invalid list includes no line, which fails the comparison with the shelf.
		last, _ := strconv.Atoi(ends[len(ends)-1])
		if first <= line && line <= last {
			return true
		}
	}
	return false
}
