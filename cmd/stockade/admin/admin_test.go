package admin

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// TestRedirectCannotTurnWriteIntoGet covers a redirect that turns a PATCH into a GET. The 200 response to that GET
// must not count as a successful write.
func TestRedirectCannotTurnWriteIntoGet(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			http.Redirect(w, r, "/elsewhere", http.StatusMovedPermanently)
		}
	}))
	defer s.Close()
	c := Client{baseURLs: []string{s.URL}, http: &http.Client{CheckRedirect: checkRedirect}}
	if _, err := c.Do(t.Context(), Request{Method: http.MethodPatch, Path: "/v1/skus/a"}); err == nil || !strings.Contains(err.Error(), "redirects to") {
		t.Errorf("Do returned %v, want an error about the redirect", err)
	}
}

// TestOversizedResponseIsNotTruncated uses a path whose format has no end mark.
func TestOversizedResponseIsNotTruncated(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(make([]byte, maxResponseBytes+1))
	}))
	defer s.Close()
	if body, err := New(s.URL, s.Client()).Do(t.Context(), Request{Method: http.MethodGet, Path: "/metrics"}); err == nil {
		t.Errorf("Do returned %d bytes, want an error", len(body))
	}
}
