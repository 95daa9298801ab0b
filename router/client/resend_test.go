package client

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
)

// TestResentRequestKeepsUnknownOutcome loses a response on a reused connection, which makes net/http resend the request
// on its own. The 401 for the second request says nothing about the first.
func TestResentRequestKeepsUnknownOutcome(t *testing.T) {
	var requests atomic.Int64
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		switch requests.Add(1) {
		case 1:
			_, _ = io.WriteString(w, `{"id":"r-1","status":"reserved"}`)
		case 2:
			panic(http.ErrAbortHandler)
		default:
			w.WriteHeader(http.StatusUnauthorized)
			_, _ = io.WriteString(w, `{"status":401,"code":"unauthorized"}`)
		}
	}))
	defer s.Close()
	c := newRealTimeClient(t, s.URL)
	if _, err := c.Reserve(t.Context(), "", reserveOneUnit); err != nil {
		t.Fatalf("the first call returned %v, want success", err)
	}
	if _, err := c.Reserve(t.Context(), "", reserveOneUnit); !errors.Is(err, ErrUnknown) {
		t.Errorf("the call with a lost response returned %v, want ErrUnknown", err)
	}
}
