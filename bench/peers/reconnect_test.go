package peers

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/http/httptest"
	"testing"
)

// TestLoadClientReconnects uses a server that retires each connection with its first response.
func TestLoadClientReconnects(t *testing.T) {
	retire := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Connection", "close")
		w.WriteHeader(http.StatusCreated)
	})
	plain, secure := httptest.NewServer(retire), httptest.NewTLSServer(retire)
	defer plain.Close()
	defer secure.Close()
	trust := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1"}
	trust.RootCAs.AddCert(secure.Certificate())

	const connections = 4
	for server, config := range map[*httptest.Server]*tls.Config{plain: nil, secure: trust} {
		c, err := reserveRequest.connect(connections, config, server.Listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.close()
		for range 3 {
			if run, err := c.saturate(0); err != nil || run.accepted != connections {
				t.Fatalf("%s: got %d responses and error %v, want %d responses", server.URL, run.accepted, err, connections)
			}
		}
	}
}
