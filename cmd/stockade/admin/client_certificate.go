package admin

import (
	"net/http"

	"stockade/internal/certs"
)

// HasClientCertificate reports whether a client from NewHTTPClient can authenticate with a certificate.
func HasClientCertificate(client *http.Client) bool {
	transport := client.Transport
	if withToken, ok := transport.(*bearerTransport); ok {
		transport = withToken.RoundTripper
	}
	t, ok := transport.(*http.Transport)
	return ok && certs.PresentsMemberCertificate(t.TLSClientConfig)
}
