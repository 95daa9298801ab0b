package admin

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
)

// maxRedirects limits the redirects that one request follows.
const maxRedirects = 10

// checkRedirect is a CheckRedirect function that enforces maxRedirects, and rejects a redirect that changes the request
// method. If a write became a GET, the response to that GET would look like a successful write.
func checkRedirect(next *http.Request, via []*http.Request) error {
	if next.Method != via[0].Method {
		return fmt.Errorf("the server redirects to %s, which would turn this write into a GET: use that address in --ops-url", next.URL.Host)
	}
	if len(via) > maxRedirects {
		return fmt.Errorf("the request was redirected more than %d times", maxRedirects)
	}
	return nil
}

// bearerTransport is an http.RoundTripper that adds the Authorization header to each request, unless a redirect has
// led away from the server that the user specified.
type bearerTransport struct {
	http.RoundTripper
	authorization string
}

// RoundTrip implements http.RoundTripper.
func (b *bearerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if !hasLeftServer(r) {
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", b.authorization)
	}
	return b.RoundTripper.RoundTrip(r)
}

// hasLeftServer reports whether any of the redirects that led to r pointed to another server.
func hasLeftServer(r *http.Request) bool {
	for ; r.Response != nil; r = r.Response.Request {
		if !isSameServer(r.Response.Request.URL, r.URL) {
			return true
		}
	}
	return false
}

// isSameServer reports whether a redirect keeps the scheme, host and port, or switches from HTTP to HTTPS on the same
// host.
func isSameServer(from, to *url.URL) bool {
	if from.Scheme == "http" && to.Scheme == "https" {
		return strings.EqualFold(from.Hostname(), to.Hostname())
	}
	return from.Scheme == to.Scheme && strings.EqualFold(from.Host, to.Host)
}
