package certs

import (
	"bytes"
	"fmt"
	"net/http"
	"sync"
)

// ReloadingTransport is an HTTP transport for a long-running API client. Each request uses the current files of a
// certificate directory, so the client outlives a renewal and a rotation of the CA. It is safe for concurrent use.
type ReloadingTransport struct {
	dir      string
	template *http.Transport

	mu       sync.Mutex
	rawFiles []byte // The files of current, concatenated.
	current  *http.Transport
}

// NewReloadingTransport returns a transport that has the settings of template, and the ClientTLSConfig of dir.
func NewReloadingTransport(dir string, template *http.Transport) (*ReloadingTransport, error) {
	t := &ReloadingTransport{dir: dir, template: template}
	if _, err := t.reload(); err != nil {
		return nil, err
	}
	return t, nil
}

// RoundTrip implements http.RoundTripper.
func (t *ReloadingTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	transport, reloadErr := t.reload()
	response, err := transport.RoundTrip(request)
	if err != nil && reloadErr != nil {
		err = fmt.Errorf("%w (cannot reload the certificates: %w)", err, reloadErr)
	}
	return response, err
}

// CloseIdleConnections closes the connections that no request is using.
func (t *ReloadingTransport) CloseIdleConnections() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.current.CloseIdleConnections()
}

// reload returns the transport for the current files. With an error, it returns the previous transport, because a file
// may be only partly written.
func (t *ReloadingTransport) reload() (*http.Transport, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	files, err := readClientFiles(t.dir)
	if err != nil {
		return t.current, err
	}
	rawFiles := bytes.Join(files, []byte{0})
	if bytes.Equal(rawFiles, t.rawFiles) {
		return t.current, nil
	}
	config, err := parseClientFiles(t.dir, files)
	if err != nil {
		return t.current, err
	}
	if t.current != nil {
		t.current.CloseIdleConnections()
	}
	t.rawFiles = rawFiles
	t.current = t.template.Clone()
	t.current.TLSClientConfig = config
	return t.current, nil
}
