// Package admin is the client that CLI commands use to call the admin API of a running node or router.
package admin

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"stockade/cmd/stockade/settings"
	"stockade/internal/certs"
	"stockade/internal/keepalive"
	"stockade/router/api"
)

const (
	// requestTimeout is longer than the longest deadline that the API accepts, so that the server's response
	// arrives before the client gives up.
	requestTimeout = 35 * time.Second
	// dialTimeout is short enough to leave time for the other URLs when a machine is down.
	dialTimeout = 5 * time.Second
	// maxResponseBytes limits the size of a response. The largest response is a page of 1,000 SKUs with a few
	// hundred bytes each.
	maxResponseBytes = 16 << 20
)

// maxConcurrentRequests is the number of concurrent requests for which a client keeps its connections open.
const maxConcurrentRequests = 16

// Client calls the admin API. It has one or more base URLs, and sends each request to the first one that is
// reachable.
type Client struct {
	baseURLs []string
	http     *http.Client
}

// New returns a client for the admin API at one base URL.
func New(base string, client *http.Client) *Client {
	return &Client{baseURLs: []string{strings.TrimRight(base, "/")}, http: client}
}

// NewFromSettings returns a client that uses the URLs, certificates and token in a command's settings.
func NewFromSettings(s settings.Values) (*Client, error) {
	client, err := NewHTTPClient(s)
	all := &Client{http: client}
	for _, base := range s.AdminURLs() {
		all.baseURLs = append(all.baseURLs, strings.TrimRight(base, "/"))
	}
	return all, err
}

// NewForDataPorts is like NewFromSettings, but the client calls the data ports at the given HOST:PORT addresses.
func NewForDataPorts(s settings.Values, addrs []string) (*Client, error) {
	if len(addrs) == 0 {
		return nil, errors.New("the cluster has no live node")
	}
	scheme := "http://"
	if s.Text("certs") != "" {
		scheme = "https://"
	}
	client, err := NewHTTPClient(s)
	all := &Client{http: client}
	for _, addr := range addrs {
		all.baseURLs = append(all.baseURLs, scheme+addr)
	}
	return all, err
}

// SplitByURL returns a separate client for each base URL. These clients do not fail over.
func (c *Client) SplitByURL() []*Client {
	each := make([]*Client, len(c.baseURLs))
	for i, base := range c.baseURLs {
		each[i] = New(base, c.http)
	}
	return each
}

// String returns the client's base URLs, as FormatURLs does.
func (c *Client) String() string { return FormatURLs(c.baseURLs) }

// FormatURLs returns URLs for a message, separated by commas and without their passwords.
func FormatURLs(urls []string) string {
	shown := slices.Clone(urls)
	for i, text := range urls {
		if parsed, err := url.Parse(text); err == nil && parsed.User != nil {
			shown[i] = parsed.Redacted()
		}
	}
	return strings.Join(shown, ", ")
}

// NewHTTPClient returns an HTTP client that uses the certificates and the token in a command's settings. The client
// has no overall timeout, so callers must set their own deadlines.
func NewHTTPClient(s settings.Values) (*http.Client, error) {
	t, err := s.ClientTLS()
	if err != nil {
		return nil, err
	}
	transport := keepalive.NewTransport(dialTimeout, keepalive.NodeTimeout)
	transport.TLSClientConfig = t
	transport.MaxIdleConnsPerHost = maxConcurrentRequests
	return newClientWithToken(s, transport)
}

// newClientWithToken returns an HTTP client that sends the token in a command's settings, if there is one.
func newClientWithToken(s settings.Values, transport http.RoundTripper) (*http.Client, error) {
	token, err := s.Token()
	if err != nil || token == "" {
		return &http.Client{Transport: transport, CheckRedirect: checkRedirect}, err
	}
	return &http.Client{Transport: &bearerTransport{transport, "Bearer " + token}, CheckRedirect: checkRedirect}, nil
}

// Request describes one call to the admin API.
type Request struct {
	Method string
	Path   string
	Query  map[string]string // Parameters with empty values are omitted.
	Header map[string]string // Headers with empty values are omitted.
	Body   any               // An io.Reader is streamed. Any other non-nil value is sent as JSON.

	// OnSuccess is optional. It is called with the header of a successful response.
	OnSuccess func(http.Header)
}

// Do sends a request and returns the response body. If the API responds with a problem document, the error is a
// *Problem. Do applies requestTimeout unless the request body is an io.Reader, whose upload may take any time.
func (c *Client) Do(ctx context.Context, r Request) ([]byte, error) {
	if _, isUpload := r.Body.(io.Reader); !isUpload {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, requestTimeout)
		defer cancel()
	}
	response, err := c.Stream(ctx, r)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Close() }()
	body, err := io.ReadAll(io.LimitReader(response, maxResponseBytes+1))
	if err != nil {
		return nil, fmt.Errorf("cannot read the response from %s: %w", c, err)
	}
	if len(body) > maxResponseBytes {
		return nil, fmt.Errorf("cannot read the response from %s, because it exceeds %d MiB", c, maxResponseBytes>>20)
	}
	if _, empty := response.(noContentBody); empty {
		return nil, nil
	}
	return body, checkIsJSONObject(r, body)
}

// Stream sends a request and returns the response body as a stream, without a timeout. The caller must close the
// stream.
func (c *Client) Stream(ctx context.Context, r Request) (io.ReadCloser, error) {
	notifyWriteObserver(ctx, r)
	var dialErrs error // The errors of the URLs that were unreachable.
	for _, base := range c.urlsFromFirstResponsive(ctx) {
		response, err := c.sendWithRetries(ctx, base, r)
		if !IsDialError(err) {
			return response, err
		}
		if dialErrs != nil {
			err = fmt.Errorf("%w; %w", dialErrs, err) // errors.Join would produce several lines.
		}
		dialErrs = err
	}
	return nil, dialErrs
}

// send sends req, which was created from r and base. If IsDialError is true for the returned error, the request was
// not sent.
func (c *Client) send(req *http.Request, base string, r Request) (io.ReadCloser, error) {
	var connected atomic.Bool
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
	response, err := c.http.Do(req.WithContext(httptrace.WithClientTrace(req.Context(), trace)))
	// net/http dials again if a reused connection breaks. In that case, the request may already have been sent.
	if IsDialError(err) && connected.Load() {
		return nil, fmt.Errorf("the outcome is unknown, because the connection to the admin API at %s broke", base)
	}
	if err != nil {
		return nil, unreachableError(base, err)
	}
	if r.OnSuccess != nil && response.StatusCode/100 == 2 {
		r.OnSuccess(response.Header)
	}
	if response.StatusCode == http.StatusNoContent {
		return noContentBody{response.Body}, nil
	}
	if response.StatusCode/100 == 2 {
		return validatedResponseBody(base, r.Path, response)
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes))
	return nil, cmp.Or(err, ParseErrorResponse(response.Status, body))
}

// unreachableError explains a request that got no response from base.
func unreachableError(base string, err error) error {
	advice := cmp.Or(TLSAdvice(err), "check that the node is running and that --ops-url is correct")
	return fmt.Errorf("cannot reach the admin API at %s (%s): %w", base, advice, err)
}

// TLSAdvice returns advice for an error that expired certificates or wrong TLS settings caused. It returns "" for
// other errors.
func TLSAdvice(err error) string {
	if certs.IsExpiredError(err) {
		return certs.ErrExpired.Error()
	}
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		return "set --certs or STOCKADE_CERTS to the directory with this cluster's certificates"
	}
	if errors.Is(err, http.ErrSchemeMismatch) {
		return "this port does not use TLS, so --ops-url must start with http://"
	}
	return ""
}

func newRequest(ctx context.Context, base string, r Request) (*http.Request, error) {
	body, raw := r.Body.(io.Reader)
	if r.Body != nil && !raw {
		encoded, err := json.Marshal(r.Body)
		if err != nil {
			return nil, err
		}
		body = bytes.NewReader(encoded)
	}
	req, err := http.NewRequestWithContext(ctx, r.Method, base+r.Path, body)
	if err != nil {
		return nil, err
	}
	query := make(url.Values)
	for name, v := range r.Query {
		if v != "" {
			query.Set(name, v)
		}
	}
	req.URL.RawQuery = query.Encode()
	if r.Body != nil && !raw {
		req.Header.Set("Content-Type", "application/json")
	}
	for name, v := range r.Header {
		if v != "" {
			req.Header.Set(name, v)
		}
	}
	return req, nil
}

// Problem is an error response of the API.
type Problem struct {
	api.Problem
	RawBody []byte // The response body as it was received.
}

// ParseErrorResponse converts an error response to an error. It returns a *Problem if body is a problem document.
func ParseErrorResponse(status string, body []byte) error {
	p := &Problem{RawBody: body}
	if json.Unmarshal(body, &p.Problem) != nil || p.Code == "" {
		return fmt.Errorf("the server responded with %s: %.200q", status, bytes.TrimSpace(body))
	}
	return p
}

// Error implements error. The message uses the API's names for fields.
func (p *Problem) Error() string { return p.OneLine(APIFieldName) }

// OneLine formats the problem as one line. The line lists the field errors or, if there are none, contains the
// summary. It has the detail instead if that advises a flag, or if there is no summary. fieldName supplies the name of each field.
func (p *Problem) OneLine(fieldName func(api.FieldError) string) string {
	var details []string
	for _, e := range p.Errors {
		if e.Detail != p.Detail { // Rejections repeat the detail as a field error.
			details = append(details, strings.TrimSpace(fieldName(e)+" "+e.Detail))
		}
	}
	text := strings.Join(details, "; ")
	if text == "" {
		text = p.Summary
	}
	if text == "" || text == p.Summary && strings.Contains(p.Advice(), " --") {
		text = p.Detail
	}
	if p.Code == "invalid-request" { // "stockade explain" has nothing to add for this code.
		return text
	}
	return fmt.Sprintf("%s (stockade explain %s)", text, p.Code)
}

// Advice returns the part of the detail that follows the summary. It returns "" if there is no summary.
func (p *Problem) Advice() string {
	if p.Summary == "" {
		return ""
	}
	return strings.TrimPrefix(p.Detail, strings.TrimSuffix(p.Summary, "."))
}

// APIFieldName returns the API's name for the header, parameter or body field that a field error refers to.
func APIFieldName(e api.FieldError) string {
	switch {
	case e.Header != "":
		return "the header " + e.Header
	case e.Parameter != "":
		return "the parameter " + e.Parameter
	case e.Pointer != nil && *e.Pointer != "":
		return *e.Pointer
	}
	return "the request:"
}

// IsDialError reports whether a request failed while connecting, which means that it was not sent.
func IsDialError(err error) bool {
	dial, ok := errors.AsType[*net.OpError](err)
	return ok && dial.Op == "dial"
}
