package server

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"stockade/router/api"
	"stockade/router/problems"
)

// TestReadinessGate checks the responses before and after the gate is opened.
func TestReadinessGate(t *testing.T) {
	g := new(startupGate)
	get := func(path string) *httptest.ResponseRecorder {
		w := httptest.NewRecorder()
		g.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
		return w
	}
	if w := get("/livez"); w.Code != http.StatusOK {
		t.Errorf("/livez returned %d before open, want 200", w.Code)
	}
	w := get("/readyz")
	var p api.Problem
	if err := json.Unmarshal(w.Body.Bytes(), &p); err != nil || w.Code != http.StatusServiceUnavailable {
		t.Fatalf("/readyz returned %d %s (%v) before open, want a 503 problem document", w.Code, w.Body, err)
	}
	if p.Code != problems.NotReady || p.Title == "" || !p.Retryable || w.Header().Get("Retry-After") == "" ||
		w.Header().Get(api.HeaderNodeStarting) == "" {
		t.Errorf("the problem is %+v, want a retryable not-ready problem with Retry-After", p)
	}
	g.open(http.NotFoundHandler())
	if w := get("/readyz"); w.Code != http.StatusNotFound {
		t.Errorf("/readyz returned %d after open, want the handler's 404", w.Code)
	}
}
