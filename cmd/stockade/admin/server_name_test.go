package admin

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"testing"
)

// TestWithServerName checks that the copy verifies the given name, and still sends the API token.
func TestWithServerName(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, r.Header.Get("Authorization"))
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	client := &http.Client{Transport: &bearerTransport{server.Client().Transport, "Bearer secret"}}
	request := Request{Method: http.MethodGet, Path: "/"}
	body, err := New(server.URL, WithServerName(client, server.Certificate().DNSNames[0])).Do(t.Context(), request)
	if err != nil || string(body) != "Bearer secret" {
		t.Errorf("with the certificate's name, the request returned %q and %v, want the token", body, err)
	}
	if _, err := New(server.URL, WithServerName(client, "other.invalid")).Do(t.Context(), request); err == nil {
		t.Error("with another name, the request succeeded, want an error")
	}
}
