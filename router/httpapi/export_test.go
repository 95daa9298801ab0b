package httpapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/xuri/excelize/v2"

	"stockade/internal/testutil/suite"
	"stockade/router/api"
	"stockade/router/history"
	"stockade/router/httpapi/xlsx"
)

// getWorkbook returns the workbook at a path of the admin port, and the rows of its first sheet.
func (h *harness) getWorkbook(path string) (file []byte, rows [][]string) {
	h.t.Helper()
	response := httptest.NewRecorder()
	h.admin.ServeHTTP(response, newRequest("GET", path, "", "Accept: "+xlsx.MediaType))
	file = response.Body.Bytes()
	book, err := excelize.OpenReader(bytes.NewReader(file))
	if err != nil || response.Header().Get(headerContentType) != xlsx.MediaType {
		h.t.Fatalf("%s returned %.300q, want a workbook: %v", path, file, err)
	}
	rows, err = book.GetRows(book.GetSheetName(0))
	if err != nil {
		h.t.Fatal(err)
	}
	return file, rows
}

// TestSKUWorkbookImportsUnchanged exports SKUs whose names a spreadsheet could misread, and imports them again.
func TestSKUWorkbookImportsUnchanged(t *testing.T) {
	h := newHarness(t)
	names := []string{"000417", "1E5", "=7*6", "a;=7*6", "-2+3", "_x000D_", "MAR-1"}
	for _, name := range names {
		metadata, _ := json.Marshal(map[string]string{"name": name})
		body := fmt.Sprintf(`{"on_hand":7,"sale_starts_at":"2031-01-05T19:00:00.123Z","metadata":%s}`, metadata)
		h.do("PUT", "/v1/skus/"+url.PathEscape(name), body).wantStatus(http.StatusCreated)
	}
	file, rows := h.getWorkbook("/v1/skus?time_zone=Europe/Berlin")
	for _, name := range names {
		if !slices.ContainsFunc(rows, func(row []string) bool { return row[0] == name && row[1] == "7" }) {
			t.Errorf("the rows are %q, want %s with 7 units", rows, name)
		}
	}
	var summary api.ImportSummary
	h.do("POST", "/v1/skus/import?existing=policy&dry_run=1", string(file), "Accept: "+jsonType).
		wantStatus(http.StatusOK).decode(&summary)
	if summary.Created+summary.Changed+summary.Refused != 0 || summary.Same != len(rows)-1 {
		t.Errorf("the import would result in %+v, want %d unchanged SKUs", summary, len(rows)-1)
	}
}

// TestAuditLogWorkbookHasAllPages exports more entries than one query returns.
func TestAuditLogWorkbookHasAllPages(t *testing.T) {
	suite.Require(t, suite.Slow)
	h := newHarness(t)
	h.enableAuditLog()
	const entries = exportPageSize + 1
	start := time.Now().Add(-time.Hour).Truncate(time.Second)
	for i := range entries {
		h.admin.(*portHandler).History.AddAuditRecord(history.AuditRecord{
			ID: strconv.Itoa(i), At: start.UnixMilli() + int64(i), Op: "pause", Target: map[string]string{"sku": "000417"},
		}).Wait(t.Context())
	}
	_, rows := h.getWorkbook("/v1/diary?limit=5")
	if len(rows) != 1+entries {
		t.Fatalf("the workbook has %d rows, want the headings and %d entries", len(rows), entries)
	}
	want := []string{start.UTC().Format(time.DateTime), "Pause", "000417", "", "", "", "", "", "", "0"}
	if oldest := rows[entries]; !slices.Equal(oldest, want) {
		t.Errorf("the last row is %q, want %q", oldest, want)
	}
}

// TestAuditLogWorkbookNamesSKUsOfBulkChange checks the SKU column of an entry that has no single target.
func TestAuditLogWorkbookNamesSKUsOfBulkChange(t *testing.T) {
	h := newHarness(t)
	h.enableAuditLog()
	h.createSKU("cap", 1)
	h.createSKU("hat", 1)
	h.do("POST", "/v1/bulk", `{"skus":["cap","hat"],"paused":true}`).wantStatus(http.StatusOK)
	for query, want := range map[string][]string{"": {"cap", "hat"}, "?sku=hat": {"hat"}} {
		_, rows := h.getWorkbook("/v1/diary" + query)
		i := slices.IndexFunc(rows, func(row []string) bool { return row[1] == "Bulk pause" })
		if i < 0 || !slices.Equal(slices.Sorted(strings.SplitSeq(rows[i][2], ", ")), want) {
			t.Errorf("the rows for %q are %q, want a bulk pause of %q", query, rows, want)
		}
	}
}

// TestAuditLogWorkbookListsValues checks that the old and new values are lists for people rather than JSON objects.
func TestAuditLogWorkbookListsValues(t *testing.T) {
	h := newHarness(t)
	h.enableAuditLog()
	h.createSKU("cap", 5)
	h.do("POST", "/v1/skus/cap/adjust", `{"delta":-2,"reason":"damage"}`, newKey()).wantStatus(http.StatusOK)
	_, rows := h.getWorkbook("/v1/diary")
	i := slices.IndexFunc(rows, func(row []string) bool { return row[1] == "Stock adjustment" })
	if want := []string{"on_hand 5", "on_hand 3", `delta -2, reason "damage"`}; i < 0 || !slices.Equal(rows[i][5:8], want) {
		t.Errorf("the rows are %q, want an adjustment with the values %q", rows, want)
	}
}

// TestAuditLogWorkbookDescribesBulkChange checks that the details have the counts, the ID and the reference, but no
// JSON lists.
func TestAuditLogWorkbookDescribesBulkChange(t *testing.T) {
	h := newHarness(t)
	h.enableAuditLog()
	h.createSKU("cap", 7)
	key := strings.Repeat("k", 100) // The CLI's table omits such a long value, but the workbook must not.
	body := `{"skus":["cap","hat"],"delta":-10,"allow_negative":true,"reference":"flood"}`
	h.do("POST", "/v1/bulk", body, "Idempotency-Key: "+key).wantStatus(http.StatusOK)
	_, rows := h.getWorkbook("/v1/diary")
	i := slices.IndexFunc(rows, func(row []string) bool { return row[1] == "Bulk adjustment" })
	want := `changed 1, delta -10, id "` + key + `", reference "flood", rejected 1 (sku-not-found), shortfall allowed`
	if i < 0 || rows[i][7] != want {
		t.Errorf("the rows are %q, want a bulk adjustment with the details %q", rows, want)
	}
}

// TestAuditLogWorkbookDoesNotEscapeText checks that a product name appears as it was entered.
func TestAuditLogWorkbookDoesNotEscapeText(t *testing.T) {
	h := newHarness(t)
	h.enableAuditLog()
	h.createSKU("mill", 5)
	h.do("PATCH", "/v1/skus/mill", `{"metadata":{"name":"Salt & pepper"}}`).wantStatus(http.StatusOK)
	_, rows := h.getWorkbook("/v1/diary")
	if after := rows[1][6]; !strings.Contains(after, "Salt & pepper") {
		t.Errorf("the new values are %q, want the name Salt & pepper", after)
	}
}

// TestSalesWorkbooksNameTheTimeZone checks that both sales reports are available as workbooks.
func TestSalesWorkbooksNameTheTimeZone(t *testing.T) {
	h := newHarness(t)
	for path, want := range map[string]string{
		"/v1/sales":             "Sold out at (Asia/Tokyo)",
		"/v1/skus/demo/history": "Time (Asia/Tokyo)",
	} {
		if _, rows := h.getWorkbook(path + "?time_zone=Asia/Tokyo"); !slices.Contains(rows[0], want) {
			t.Errorf("the headings of %s are %q, want %q among them", path, rows[0], want)
		}
	}
}

func TestReportWorkbooksNameTheirPeriod(t *testing.T) {
	h := newHarness(t)
	for _, path := range []string{"/v1/sales", "/v1/skus/demo/history", "/v1/diary"} {
		const query = "?since=2026-03-01T00:00:00Z&until=2026-03-02T03:00:00Z&time_zone=Asia/Tokyo"
		file, _ := h.getWorkbook(path + query)
		book, err := excelize.OpenReader(bytes.NewReader(file))
		if err != nil {
			t.Fatal(err)
		}
		want := []string{"2026-03-01 09:00:00", "2026-03-02 12:00:00"}
		if rows, _ := book.GetRows(book.GetSheetName(1)); len(rows) != 2 || !slices.Equal(rows[1], want) {
			t.Errorf("the second sheet of %s is %q, want the period %q", path, rows, want)
		}
	}
}
