package main

// This part of the shelf test writes counts as ERPs and spreadsheets do, and enters deliveries without their times. No request
// overrides an objection, so the defaults alone must keep the stock right.

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"stockade/router/api"
	"stockade/tests/harness/apitest"
)

// countFile is the form of an imported count.
type countFile string

const (
	plainFile    countFile = ""
	erpReport    countFile = "ERP report"
	rawERPReport countFile = "raw ERP report" // It has no number for an empty shelf, and has one SKU in upper case.
	editedExport countFile = "edited export"
)

// recentCountAge is how long after a count a delivery needs its time.
const recentCountAge = 7 * 24 * time.Hour

// writeERPReport returns a count with the units of the orders that have not left.
func writeERPReport(e *paperEntry) string {
	file := "Item number;Description;On hand;Committed\r\n"
	for i, row := range e.rows {
		sku, units := row.product.sku, strconv.FormatInt(row.units, 10)
		if e.file == rawERPReport && i == 0 {
			sku = strings.ToUpper(sku)
		} else if e.file == rawERPReport && row.units == 0 {
			units = ""
		}
		file += fmt.Sprintf("%s;Gr\xF6\xDFe %d;%s;%d\r\n", sku, i, units, row.unshipped)
	}
	return file
}

// importRawERPReport imports the report without corrections. Exactly the rows that are unclear must be rejected.
func (s *shelfSimulation) importRawERPReport(correct *paperEntry) {
	e := correct.clone()
	e.file = rawERPReport
	e.tool.usesCLI = true // The results of the route would have the other spelling.
	e.invalidRows = map[string]bool{}
	for i, row := range e.rows {
		e.invalidRows[row.product.sku] = i == 0 || row.units == 0
	}
	for sku, code := range s.runTool(e, "raw report", func() toolResult { return s.enterByImport(e) }).rejections {
		if !e.invalidRows[sku] {
			s.failf(sku, "the row of the raw report was rejected with %s, want success", code)
		}
	}
}

// editExport exports the SKUs of a count, and enters each count with its time.
func (s *shelfSimulation) editExport(e *paperEntry) string {
	var edited [][]string
	for _, row := range e.rows {
		records := s.exportSKUs(row.product.sku)
		headings, cells := records[0], records[1] // The SKU precedes its twin.
		cells[slices.Index(headings, "on_hand")] = strconv.FormatInt(row.units, 10)
		if edited == nil {
			edited = append(edited, append(headings, "counted_at"))
		}
		edited = append(edited, append(cells, formatPaperTime(row.at)))
	}
	var file strings.Builder
	if err := csv.NewWriter(&file).WriteAll(edited); err != nil {
		s.t.Fatal(err)
	}
	return file.String()
}

// exportSKUs returns the rows of the CSV export of the SKUs with a prefix.
func (s *shelfSimulation) exportSKUs(prefix string) [][]string {
	request, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, "http://"+s.cluster.addrs.Ops+"/v1/skus?prefix="+prefix, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	request.Header.Set("Accept", "text/csv")
	response, err := apitest.Send(apitest.PatientClient, request)
	if err != nil {
		s.t.Fatal(err)
	}
	records, err := csv.NewReader(bytes.NewReader(response.Body)).ReadAll()
	if err != nil || len(records) < 2 {
		s.t.Fatalf("the export of %s is %q (%v), want at least one row", prefix, response.Body, err)
	}
	return records
}

// importOutdatedExport edits a field of each SKU in an export, and gives it another value afterward. The import must overwrite none of them.
func (s *shelfSimulation) importOutdatedExport(correct *paperEntry) {
	e := correct.clone()
	e.invalidRows = map[string]bool{}
	records, err := csv.NewReader(strings.NewReader(s.editExport(e))).ReadAll()
	if err != nil {
		s.t.Fatal(err)
	}
	for _, cells := range records[1:] {
		cells[slices.Index(records[0], "low_at")] = "999999"
	}
	var file strings.Builder
	if err := csv.NewWriter(&file).WriteAll(records); err != nil {
		s.t.Fatal(err)
	}
	s.cluster.advanceClock(s.cluster.readSKU(e.skus()[0]).AsOf.Time().Add(time.Second))
	for _, sku := range e.skus() {
		e.invalidRows[sku] = true
		policy := map[string]any{"low_at": s.cluster.readSKU(sku).LowAt + 1}
		apitest.MustCall(s.t, http.StatusOK, http.MethodPatch, s.cluster.addrs.Ops, "/v1/skus/"+sku, "", policy)
	}
	parameters := map[string]string{"existing": "policy,count", "shipped": e.shipped, "recount_shipped": e.recountShipped}
	s.expectObjection(e, "outdated export", api.ObjectionChangedSinceExport, func() toolResult { return s.importByRoute(e, file.String(), parameters) })
}

// isCheckedDelivery reports whether an entry is a delivery whose tool compares it with the counts.
func (e *paperEntry) isCheckedDelivery() bool {
	return e.kind == movementPaper && e.rows[0].units > 0 && (e.tool.method != bySingleRoute || e.tool.usesCLI)
}

// wasCountedWithin reports whether Stockade has a count of a row's SKU that is younger than age.
func (s *shelfSimulation) wasCountedWithin(age time.Duration, row paperRow) bool {
	return s.now.Sub(time.UnixMilli(s.cluster.levels[row.product.sku]["last_counted_at"])) < age
}

// forgetTimeOfDelivery enters the rows of recently counted SKUs without a time. Whether or not the counts include them, the
// tool must ask for the time.
func (s *shelfSimulation) forgetTimeOfDelivery(correct *paperEntry) {
	e := correct.clone()
	e.isUndated = true
	e.rows = slices.DeleteFunc(e.rows, func(row paperRow) bool { return !s.wasCountedWithin(recentCountAge-officeDuration, row) })
	if len(e.rows) > 0 {
		s.expectObjection(e, "undated entry", api.ObjectionMayBeCounted, func() toolResult { return s.enter(e) })
	}
}

// expectObjection runs a tool, which must reject every row with an objection.
func (s *shelfSimulation) expectObjection(e *paperEntry, action, code string, useTool func() toolResult) {
	rejections := s.runTool(e, action, useTool).rejections
	for _, sku := range e.skus() {
		if rejections[sku] != code {
			s.failf(sku, "the %s has the rejection %q, want %s", action, rejections[sku], code)
		}
	}
}
