package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

// TestHealthDoesNotFailOver checks that a healthy process cannot pass the check for one that has stopped.
func TestHealthDoesNotFailOver(t *testing.T) {
	stopped := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer stopped.Close()
	healthy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("the second process got a request for %s, want none", r.URL)
		_, _ = io.WriteString(w, `{"ready":true}`)
	}))
	defer healthy.Close()
	for _, args := range [][]string{{"health"}, {"health", "--cluster"}} {
		if r := runCLI(t, append(args, "--ops-url", stopped.URL+","+healthy.URL)...); r.ExitCode == 0 {
			t.Errorf("%v succeeded, want a failure", args)
		}
	}
}
