// Package admin calls the administration API of a running node, for commands.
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
	"strings"
	"sync/atomic"
	"time"

	"stockade/cmd/stockade/settings"
	"stockade/internal/certs"
	"stockade/router/api"
)

const (
	// requestTimeout is longer than the longest deadline that the API takes, so that
	// the server's answer comes first.
	requestTimeout = 35 * time.Second
	// dialTimeout leaves time for other ports when a machine is gone.
	dialTimeout = 5 * time.Second
	// maxResponseBytes limits an answer; the largest is a page of 1,000 SKUs with a
	// few hundred bytes each.
	maxResponseBytes = 16 << 20
)

// Client talks to the administration API. Each request goes to the first of some ports that takes it.
type Client struct {
	baseURLs []string
	http     *http.Client
}

func New(base string, client *http.Client) *Client {
	return &Client{baseURLs: []string{strings.TrimRight(base, "/")}, http: client}
}

// ClientOf makes a client by the settings of a command.
func ClientOf(s settings.Values) (*Client, error) {
	client, err := HTTPClientOf(s)
	all := &Client{http: client}
	for _, base := range s.OpsURLs() {
		all.baseURLs = append(all.baseURLs, strings.TrimRight(base, "/"))
	}
	return all, err
}

// Each returns a client for each of the ports.
func (c *Client) Each() []*Client {
	each := make([]*Client, len(c.baseURLs))
	for i, base := range c.baseURLs {
		each[i] = New(base, c.http)
	}
	return each
}

// String names the ports.
func (c *Client) String() string { return strings.Join(c.baseURLs, ", ") }

// HTTPClientOf makes a client for requests without a deadline of their own, by the settings of a command. They
// have its token.
func HTTPClientOf(s settings.Values) (*http.Client, error) {
	t, err := s.ClientTLS()
	if err != nil {
		return nil, err
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig = t
	transport.DialContext = (&net.Dialer{Timeout: dialTimeout}).DialContext
	token, err := s.Token()
	if err != nil || token == "" {
		return &http.Client{Transport: transport, CheckRedirect: rejectMethodChange}, err
	}
	return &http.Client{Transport: &bearerTransport{transport, "Bearer " + token}, CheckRedirect: rejectMethodChange}, nil
}

// rejectMethodChange follows no redirect that turns a change into a GET, whose answer would count for it.
func rejectMethodChange(next *http.Request, via []*http.Request) error {
	if next.Method != via[0].Method {
		return fmt.Errorf("the server redirects to %s, which would turn this write into a GET: use that address in --ops-url", next.URL.Host)
	}
	return nil
}

// bearerTransport adds the header Authorization to requests.
type bearerTransport struct {
	http.RoundTripper
	authorization string
}

// RoundTrip implements http.RoundTripper.
func (b *bearerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", b.authorization)
	return b.RoundTripper.RoundTrip(r)
}

// Request is one call. A body is sent as JSON or, if it is an io.Reader, as it comes.
type Request struct {
	Method string
	Path   string
	Query  map[string]string // what is empty is left out, of headers too
	Header map[string]string
	Body   any // nil: none
}

// Do sends a request and returns the answer's body, or a *problem as the error. It may take as long as a
// body that comes from an io.Reader.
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
	body, err := io.ReadAll(io.LimitReader(response, maxResponseBytes))
	if err != nil {
		return nil, fmt.Errorf("cannot read the response from %s: %w", c, err)
	}
	if _, empty := response.(noContentBody); empty {
		return nil, nil
	}
	return body, checkDocument(r.Path, body)
}

// Stream sends a request and returns its answer while that comes, however long it takes. The caller
// closes it.
func (c *Client) Stream(ctx context.Context, r Request) (io.ReadCloser, error) {
	var dialErrs error // ports that can't be reached
	for _, base := range c.orderByResponsiveness(ctx) {
		response, err := c.send(ctx, base, r)
		if !Unreached(err) {
			return response, err
		}
		if dialErrs != nil {
			err = fmt.Errorf("%w; %w", dialErrs, err) // in one line
		}
		dialErrs = err
	}
	return nil, dialErrs
}

// send sends a request to one port. A *net.OpError of a dial says that it was not sent.
func (c *Client) send(ctx context.Context, base string, r Request) (io.ReadCloser, error) {
	var connected atomic.Bool
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
	req, err := newRequest(httptrace.WithClientTrace(ctx, trace), base, r)
	if err != nil {
		return nil, fmt.Errorf("cannot create the request: %w", err)
	}
	response, err := c.http.Do(req)
	if Unreached(err) && connected.Load() { // net/http dials again if a reused connection breaks after it sent the request.
		return nil, fmt.Errorf("the outcome is unknown, because the connection to the admin API at %s broke", base)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot reach the admin API at %s (%s): %w", base, cmp.Or(WrongSetting(err), "check that the node is running and that --ops-url is correct"), err)
	}
	if response.StatusCode == http.StatusNoContent {
		return noContentBody{response.Body}, nil
	}
	if response.StatusCode/100 == 2 {
		return checkStream(base, r.Path, response)
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes))
	return nil, cmp.Or(err, ProblemError(response.Status, body))
}

// WrongSetting says which setting keeps a request from reaching a port; "": none is known to.
func WrongSetting(err error) string {
	if certs.Ended(err) {
		return certs.ErrEnded.Error()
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

// Problem is an error answer of the API.
type Problem struct {
	api.Problem
	Document []byte // as it was received
}

func ProblemError(status string, body []byte) error {
	p := &Problem{Document: body}
	if json.Unmarshal(body, &p.Problem) != nil || p.Code == "" {
		return fmt.Errorf("the server responded with %s: %.200q", status, bytes.TrimSpace(body))
	}
	return p
}

// Error implements error, in the terms of the API.
func (p *Problem) Error() string { return p.Line(strings.NewReplacer(), FieldOfAPI) }

// Line describes the problem in one line: each field error, else the detail,
// which is a whole sentence.
func (p *Problem) Line(replacer *strings.Replacer, fieldName func(api.FieldError) string) string {
	var details []string
	for _, e := range p.Errors {
		if e.Detail != p.Detail { // refusals repeat it with a field
			details = append(details, strings.TrimSpace(fieldName(e)+" "+replacer.Replace(e.Detail)))
		}
	}
	text := strings.Join(details, "; ")
	if text == "" {
		text = replacer.Replace(p.Detail)
	}
	if p.Code == "invalid-request" { // there is no more to explain
		return text
	}
	return fmt.Sprintf("%s (stockade explain %s)", text, p.Code)
}

func FieldOfAPI(e api.FieldError) string {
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

// Unreached reports whether a request failed before it was sent.
func Unreached(err error) bool {
	dial, ok := errors.AsType[*net.OpError](err)
	return ok && dial.Op == "dial"
}
