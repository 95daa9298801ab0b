package client

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
)

func TestRedirectLoopEnds(t *testing.T) {
	var requests atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) < 100 { // The test must end even if the client has no limit.
			http.Redirect(w, r, "/again", http.StatusTemporaryRedirect)
		}
	}))
	defer server.Close()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL, nil)
	if err != nil {
		t.Fatal(err)
	}
	client := *newRealTimeClient(t, server.URL).http
	client.Transport = server.Client().Transport // This transport has no timeouts.
	response, err := client.Do(request)
	if err == nil {
		_ = response.Body.Close()
	}
	if err == nil || requests.Load() != 10 {
		t.Errorf("got the error %v after %d requests, want an error after 10", err, requests.Load())
	}
}
