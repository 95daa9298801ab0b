package admin

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
)

// busyNode is a transport that responds with a problem until a certain time.
type busyNode struct {
	code      string
	busyUntil time.Time
	lastBody  []byte
}

func (n *busyNode) RoundTrip(r *http.Request) (*http.Response, error) {
	n.lastBody, _ = io.ReadAll(r.Body)
	response := httptest.NewRecorder()
	if time.Now().Before(n.busyUntil) {
		response.WriteHeader(http.StatusServiceUnavailable)
		_, _ = response.WriteString(`{"code":"` + n.code + `"}`)
	} else {
		response.WriteHeader(http.StatusNoContent)
	}
	return response.Result(), nil
}

// TestLargeRequestWaitsForMemory checks in virtual time which requests are retried, and for how long.
func TestLargeRequestWaitsForMemory(t *testing.T) {
	large := strings.Repeat("x", 1<<20)
	for _, tc := range []struct {
		name        string
		body        any
		code        string
		busyFor     time.Duration
		wantSuccess bool
	}{
		{"file", bytes.NewReader([]byte(large)), "overloaded", 30 * time.Second, true},
		{"document", large, "overloaded", 30 * time.Second, true},
		{"lasting overload", large, "overloaded", time.Hour, false},
		{"another error", large, "shard-unavailable", time.Second, false},
		{"small document", "x", "overloaded", time.Second, false},
		{"stream", io.MultiReader(strings.NewReader(large)), "overloaded", time.Second, false},
	} {
		simtime.Test(t, func(t *testing.T) {
			node := &busyNode{code: tc.code, busyUntil: time.Now().Add(tc.busyFor)}
			client := New("http://node.test", &http.Client{Transport: node})
			_, err := client.Stream(t.Context(), Request{Method: http.MethodPost, Path: "/v1/bulk", Body: tc.body})
			if (err == nil) != tc.wantSuccess {
				t.Errorf("%s: got the error %v, want success: %t", tc.name, err, tc.wantSuccess)
			}
			if err == nil && len(node.lastBody) < len(large) {
				t.Errorf("%s: the retry has %d bytes, want the whole body", tc.name, len(node.lastBody))
			}
		})
	}
}
