package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"stockade/router/problems"
)

// TestMemoryOfRejectedRows uses files that fill most of the budget even without their errors.
func TestMemoryOfRejectedRows(t *testing.T) {
	h := newHarness(t)
	h.limitBodyMemory().Release()
	dryRun := func(cells string) *testResponse {
		var file strings.Builder
		file.WriteString("sku,on_hand,max_per_buyer,low_at\n")
		for i := range 4000 {
			fmt.Fprintf(&file, "%d,%s\n", i, cells)
		}
		return h.do("POST", "/v1/skus/import?dry_run=1", file.String(), acceptSummary)
	}
	if oneError := dryRun("1,-1,1"); !strings.Contains(string(oneError.body), `"refused":4000`) {
		t.Errorf("the response is %s, want a summary of the rejected rows", oneError.body)
	}
	twoErrors := dryRun("1,-1,-1")
	twoErrors.wantProblem(http.StatusBadRequest, problems.InvalidRequest)
	if !strings.Contains(string(twoErrors.body), "the 8 MiB of memory") {
		t.Errorf("the response is %s, want it to name the limit", twoErrors.body)
	}
}

// TestImportStopsWhenItsCallerLeaves uses a file whose defect only a complete reading finds.
func TestImportStopsWhenItsCallerLeaves(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	w := httptest.NewRecorder()
	request := newRequest("POST", "/v1/skus/import?dry_run=1", "sku,on_hand\nhat,1\nsku,color\n")
	newHarness(t).admin.ServeHTTP(w, request.WithContext(ctx))
	if w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), problems.DeadlineExceeded) {
		t.Errorf("the response is %d %s, want %s", w.Code, w.Body, problems.DeadlineExceeded)
	}
}

// largestWriteRecorder records a response and the size of its largest write.
type largestWriteRecorder struct {
	*httptest.ResponseRecorder
	largestWrite int
}

func (r *largestWriteRecorder) Write(p []byte) (int, error) {
	r.largestWrite = max(r.largestWrite, len(p))
	return r.ResponseRecorder.Write(p)
}

func TestImportResultsAreNotBuffered(t *testing.T) {
	const rows = 1000
	w := &largestWriteRecorder{ResponseRecorder: httptest.NewRecorder()}
	request := newRequest("POST", "/v1/skus/import?dry_run=1", "sku,on_hand\n"+strings.Repeat("hat,1\n", rows))
	newHarness(t).admin.ServeHTTP(w, request)
	if lines := strings.Count(w.Body.String(), "\n"); lines != rows || w.largestWrite > w.Body.Len()/10 {
		t.Errorf("the response has %d lines in writes of up to %d bytes, want %d in small writes", lines, w.largestWrite, rows)
	}
	if length := w.Header().Get("Content-Length"); length != strconv.Itoa(w.Body.Len()) {
		t.Errorf("Content-Length is %q, want %d", length, w.Body.Len())
	}
}
