package httpapi

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"stockade/router/httpapi/problems"
)

// TestRejectedRowsClaimMemory uses a file that fits into the budget only while the plan accepts its rows.
func TestRejectedRowsClaimMemory(t *testing.T) {
	h := newHarness(t)
	h.limitBodyMemory().Release()
	var file strings.Builder
	file.WriteString("sku,on_hand\n")
	for i := range 5000 {
		fmt.Fprintf(&file, "%d,-1\n", i)
	}
	const path = "/v1/skus/import?dry_run=1"
	h.do("POST", path, file.String(), acceptSummary).wantStatus(http.StatusOK)
	h.do("POST", path+"&delivery=d1", file.String(), acceptSummary).wantProblem(http.StatusBadRequest, problems.InvalidRequest)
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
