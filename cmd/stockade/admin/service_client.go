package admin

import (
	"net/http"

	"stockade/cmd/stockade/settings"
	"stockade/internal/certs"
	"stockade/internal/keepalive"
)

// maxIdleServiceConnections is enough for the concurrent requests of an exporter to one node.
const maxIdleServiceConnections = 32

// NewServiceHTTPClient is like NewHTTPClient, but for a command that runs as a service. The client reloads its
// certificates and its token. It uses HTTP/1.1, so that a stream with a slow consumer shares its connection with no other
// request.
func NewServiceHTTPClient(s settings.Values) (*http.Client, error) {
	transport := keepalive.NewTransport(dialTimeout, keepalive.NodeTimeout)
	transport.MaxIdleConnsPerHost = maxIdleServiceConnections
	transport.Protocols = new(http.Protocols)
	transport.Protocols.SetHTTP1(true)
	transport.TLSClientConfig = nil // The copy of the default configuration offers HTTP/2.
	var withCerts http.RoundTripper = transport
	if dir := s.Text("certs"); dir != "" {
		reloading, err := certs.NewReloadingTransport(dir, transport)
		if err != nil {
			return nil, err
		}
		withCerts = reloading
	}
	withToken, err := newReloadingTokenTransport(s, withCerts)
	if err != nil {
		return nil, err
	}
	return &http.Client{Transport: withToken, CheckRedirect: checkRedirect}, nil
}
