package admin

import (
	"errors"
	"net/http"
	"strings"
	"sync"
	"unicode"

	"stockade/cmd/stockade/settings"
)

// reloadingTokenTransport is like bearerTransport, but reads the token's file for each request, so that a service outlives
// a rotation of its token. It is safe for concurrent use.
type reloadingTokenTransport struct {
	next     http.RoundTripper
	settings settings.Values

	mu    sync.Mutex
	token string
}

// newReloadingTokenTransport returns an error if the token is unreadable or invalid now.
func newReloadingTokenTransport(s settings.Values, next http.RoundTripper) (*reloadingTokenTransport, error) {
	token, err := readValidToken(s)
	if err != nil {
		return nil, err
	}
	return &reloadingTokenTransport{next: next, settings: s, token: token}, nil
}

// RoundTrip implements http.RoundTripper.
func (t *reloadingTokenTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	token := t.reload()
	if token == "" {
		return t.next.RoundTrip(r)
	}
	bearer := bearerTransport{t.next, "Bearer " + token}
	return bearer.RoundTrip(r)
}

// reload returns the current token. It keeps the previous one while the file is missing, empty or invalid, because the
// file may be in the middle of its replacement.
func (t *reloadingTokenTransport) reload() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if token, err := readValidToken(t.settings); err == nil && token != "" {
		t.token = token
	}
	return t.token
}

// readValidToken returns the token in the settings. It returns an error if the token does not fit in a header.
func readValidToken(s settings.Values) (string, error) {
	token, err := s.Token()
	token = strings.TrimSpace(token)
	if strings.ContainsFunc(token, unicode.IsControl) {
		return "", errors.New("the API token is invalid, because it has several lines or control characters: pass only the token in --token")
	}
	return token, err
}
