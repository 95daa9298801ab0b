package admin

import (
	"crypto/tls"
	"net/http"
)

// WithServerName returns a copy of a client from NewHTTPClient. The copy verifies that a server's certificate is
// valid for the given name, instead of for the host in the URL.
func WithServerName(client *http.Client, name string) *http.Client {
	renamed := *client
	renamed.Transport = transportWithServerName(client.Transport, name)
	return &renamed
}

func transportWithServerName(transport http.RoundTripper, name string) http.RoundTripper {
	switch t := transport.(type) {
	case *bearerTransport:
		return &bearerTransport{transportWithServerName(t.RoundTripper, name), t.authorization}
	case *http.Transport:
		t = t.Clone()
		if t.TLSClientConfig == nil {
			t.TLSClientConfig = &tls.Config{MinVersion: tls.VersionTLS12}
		}
		t.TLSClientConfig.ServerName = name
		return t
	}
	return transport
}
