package client

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/go-json-experiment/json"

	"stockade/router/api"
)

const (
	// answerSlack is how much longer than the server the client waits, so that
	// the server's answer arrives first.
	answerSlack = 500 * time.Millisecond
	// longestTimeout is the most that the API lets a request ask for.
	longestTimeout = 30 * time.Second
	// maxAnswer limits an answer: a thousand carts of 32 lines have 4 MiB.
	maxAnswer = 16 << 20
)

// request is an HTTP request without a node.
type request struct {
	method  string
	path    string
	key     string
	body    []byte
	timeout time.Duration // for the server
	ifMatch int64         // the only revision to change; 0: any
	create  bool          // only if it does not exist
}

// answer is the answer to a request. Without one, status is 0 and err has the
// reason.
type answer struct {
	status     int
	body       []byte
	retryAfter time.Duration
	requestID  string
	err        error
	unsent     bool // there was no connection to the node
}

// send does an exchange for a call, and records whether the node answers, unless
// the caller canceled it. It checks the node if there is no response after probeDelay.
func (c *Client) send(ctx context.Context, n *node, r *request, probeDelay time.Duration) answer {
	attempt, abandon := context.WithCancelCause(ctx)
	defer abandon(nil)
	stopMonitor := c.monitor(n, probeDelay, abandon)
	a := c.exchange(attempt, n, r)
	stopMonitor()
	switch {
	case a.status != 0:
		c.nodes.works(n)
	case ctx.Err() == nil:
		c.nodes.failed(n, time.Now())
		c.wake()
	}
	return a
}

func (c *Client) exchange(ctx context.Context, n *node, r *request) (a answer) {
	ctx, cancel := context.WithTimeout(ctx, r.timeout+answerSlack)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, r.method, n.base+r.path, bytes.NewReader(r.body))
	if err != nil {
		return answer{err: fmt.Errorf("create request: %w", err), unsent: true}
	}
	if r.body != nil {
		req.Header["Content-Type"] = []string{"application/json"}
	}
	if r.key != "" {
		req.Header["Idempotency-Key"] = []string{r.key}
	}
	if r.ifMatch != 0 {
		req.Header["If-Match"] = []string{strconv.Quote(strconv.FormatInt(r.ifMatch, 10))}
	}
	if r.create {
		req.Header["If-None-Match"] = []string{"*"}
	}
	if c.authorization != nil {
		req.Header["Authorization"] = c.authorization
	}
	req.Header["X-Timeout-Ms"] = []string{strconv.FormatInt(max(1, r.timeout.Milliseconds()), 10)}
	var dial dialing
	res, err := c.http.Do(req.WithContext(dial.watch(ctx)))
	if err != nil {
		return answer{err: err, unsent: dial.failed(err)}
	}
	defer func() { _ = res.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(res.Body, maxAnswer))
	if err != nil {
		return answer{err: fmt.Errorf("read response: %w", err)}
	}
	a = answer{status: res.StatusCode, body: body, requestID: res.Header.Get("Request-Id")}
	if seconds, err := strconv.Atoi(res.Header.Get("Retry-After")); err == nil && seconds > 0 {
		a.retryAfter = time.Duration(min(seconds, maxRetryAfter)) * time.Second
	}
	return a
}

// dialing reports whether a request got a connection. Only then it may have been sent.
type dialing struct{ asked, got atomic.Bool }

func (d *dialing) watch(ctx context.Context) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { d.asked.Store(true) },
		GotConn: func(httptrace.GotConnInfo) { d.got.Store(true) },
	})
}

// failed reports whether there was no connection. A Config.HTTP may not call the hooks. A dial error alone proves
// nothing, because net/http dials again if a reused connection breaks after the request was sent.
func (d *dialing) failed(err error) bool {
	dial, ok := errors.AsType[*net.OpError](err)
	return !d.got.Load() && (d.asked.Load() || ok && dial.Op == "dial")
}

// misconfigured reports whether a connection fails until somebody changes the settings of the client or the node:
// one of them does not trust the other's certificate, or does not use TLS.
func misconfigured(err error) bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return untrusted || errors.Is(err, http.ErrSchemeMismatch)
}

// maxRetryAfter limits the seconds in a Retry-After header; no call waits
// longer.
const maxRetryAfter = 3600

// verdict is the result of one attempt.
type verdict struct {
	kind       kind
	problem    *api.Problem
	retryAfter time.Duration // 0 if the server names none
	err        error
	node       *node
	requestID  string
	foreign    bool // a proxy has answered, which may have passed the request on whatever it says
}

// unsure reports whether the outcome of a call is unknown after this attempt.
func (v *verdict) unsure(before bool) bool {
	switch {
	case v.kind == unknown || v.foreign:
		return true
	case v.kind == refused: // earlier attempts got the same, unless it is about the token
		return before && (v.problem.Status == http.StatusUnauthorized || v.problem.Status == http.StatusForbidden)
	}
	return before
}

type kind uint8

const (
	done      kind = iota // success
	refused               // a final refusal
	notDone               // nothing was done: retry after a pause
	elsewhere             // nothing was done: retry at once at another node
	hopeless              // the same, and it will fail there again
	unknown               // it may have been done: retry with the same key
)

// judge classifies an answer by the API's contract, and decodes its problem.
func (a *answer) judge(n *node) verdict {
	v := verdict{node: n, err: a.err, retryAfter: a.retryAfter, requestID: a.requestID}
	switch {
	case a.unsent && misconfigured(a.err):
		v.kind = hopeless
		return v
	case a.unsent:
		v.kind = elsewhere
		return v
	case a.status == 0:
		v.kind = unknown
		return v
	case a.status/100 == 2:
		v.kind = done
		return v
	}
	v.kind = kindOf(a.status)
	var p api.Problem
	if err := json.Unmarshal(a.body, &p); err != nil || p.Code == "" || p.Status != a.status {
		// This was not a node but something in between, such as a proxy: only
		// the status is known.
		p = api.Problem{Status: a.status, Code: "http-" + strconv.Itoa(a.status), Detail: fmt.Sprintf("%.200q", a.body)}
		v.foreign = true
	}
	v.problem = &p
	return v
}

// kindOf classifies a status other than success.
func kindOf(status int) kind {
	switch {
	case status == http.StatusRequestTimeout || status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable:
		return notDone
	case status >= 500:
		return unknown
	default:
		return refused
	}
}
