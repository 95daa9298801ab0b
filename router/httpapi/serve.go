package httpapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime/debug"
	"strconv"
	"time"

	"stockade/allocator"
	"stockade/internal/rejectlog"
	"stockade/router"
	"stockade/router/eventloop"
	"stockade/router/httpapi/problems"
)

// The media types of bodies.
const (
	jsonType       = "application/json"
	mergePatchType = "application/merge-patch+json" // RFC 7396
)

// app is one of the handlers: its routes, and what all of them share.
type app struct {
	Config
	routes  *routeTable
	ids     allocator.IDMark
	origins *http.CrossOriginProtection

	port  string // "data port" or "admin port", for error messages
	other *app   // the handler of the other port; nil in some tests

	strangers *rejectlog.Log // whose refused requests have been logged
}

// ServeHTTP answers one request, and waits for what decides it.
func (a *app) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c := newCall(a)
	c.w, c.r = w, r
	c.copied.CopyFrom(r)
	c.begin(&c.copied)
	c.route, c.args, c.allow = a.routes.find(r.Method, c.head.Path)
	if !c.step(c.serve) {
		c.step(c.awaitDecision())
	}
}

// ServeAsync implements eventloop.Handler: it serves requests whose operation needs no goroutine
// that waits.
func (a *app) ServeAsync(x *eventloop.Exchange) bool {
	route, args, _ := a.routes.find(x.Request.Method, x.Request.Path)
	if route == nil || !route.async {
		return false
	}
	c := newCall(a)
	c.onLoop, c.finish = &x.Response, x.Finish
	c.begin(&x.Request)
	c.route, c.args = route, args
	if c.step(c.serve) {
		x.Finish(func() {})
	} else {
		x.Pending = c.sent
	}
	return true
}

// step runs a part of an operation, and answers with the error that it returns. It reports
// whether the request has its answer: then the call must not be used any more.
func (c *call) step(do func() error) (answered bool) {
	answered = true
	defer func() {
		if answered {
			c.end()
		}
	}()
	defer func() { c.rescue(recover()) }()
	err := do()
	if errors.Is(err, errPending) {
		answered = false
	} else if err != nil {
		c.fail(err)
	}
	return answered
}

// end counts the answer and gives the call back.
func (c *call) end() {
	c.audit()
	m := c.Metrics
	status, code := c.status, c.code
	if code == problems.UnknownOutcome && errors.Is(c.head.Context.Err(), context.Canceled) {
		status, code = statusClientGone, codeClientGone // nobody was told, and nothing was wrong
	}
	if !c.outcome.Replayed {
		c.answered(c.seen.wanted, code, &c.outcome)
	}
	m.done(c.route, status, code, time.Since(c.seen.began))
	m.inFlight.Dec()
	if c.seen.span != nil {
		c.traced()
	}
	if !c.seen.panicked {
		c.release()
	}
}

// traced ends the trace of a request here.
func (c *call) traced() {
	path := ""
	if c.route != nil {
		path = c.route.path
	}
	c.seen.span.Text("stockade.request_id", c.requestID())
	c.seen.span.Text("stockade.code", c.code)
	c.seen.span.Answered(c.head.Method, path, c.status)
}

// serve runs the operation of the request's route.
func (c *call) serve() error {
	if c.route == nil {
		return noRoute(c)
	}
	if err := c.checkOrigin(); err != nil {
		return &problems.Error{Code: problems.CrossOrigin, Detail: "write requests from web pages of another origin are not allowed: " + err.Error()}
	}
	if err := c.authorize(); err != nil {
		return err
	}
	if c.scoped() {
		c.ctx = router.WithParts(c.ctx, c.permit)
	}
	if c.route.raw != nil {
		c.commonHeader()
		c.status = http.StatusOK // as far as is known: it writes its answer itself
		c.route.raw(c)
		return nil
	}
	timeout, given := c.timeout()
	switch {
	case !given && c.route.waits:
	case c.route.async:
		c.ctx = deadline{c.ctx, c.seen.began.Add(timeout)}
	default:
		ctx, cancel := context.WithTimeout(c.ctx, timeout)
		defer cancel()
		c.ctx = ctx
	}
	c.readParameters()
	if c.route.method != http.MethodGet {
		c.readHeaders() // and then the body, see with
	} else if err := c.faults(); err != nil && !c.route.lenient {
		return err
	}
	return c.route.handle(c)
}

// checkOrigin returns an error for a write request from a web page of another origin.
func (c *call) checkOrigin() error {
	site, origin := c.head.Header.Get("Sec-Fetch-Site"), c.head.Header.Get("Origin")
	if site == "" && origin == "" { // The request is not from a browser.
		return nil
	}
	header := http.Header{"Sec-Fetch-Site": {site}, "Origin": {origin}}
	return c.origins.Check(&http.Request{Method: c.head.Method, Host: c.head.Host, Header: header})
}

// deadline is a context that says when its time ends, and has no timer for it.
type deadline struct {
	context.Context
	at time.Time
}

// Deadline implements context.Context.
func (d deadline) Deadline() (time.Time, bool) { return d.at, true }

// noRoute says why no route answers.
func noRoute(c *call) error {
	advice := ""
	if c.other != nil {
		if route, _, _ := c.other.routes.find(c.head.Method, c.head.Path); route != nil {
			advice = ". Send this request to the " + c.other.port
		}
	}
	if c.allow == "" {
		advice = cmp.Or(advice, ". /openapi.json on the admin port describes every endpoint")
		return &problems.Error{Code: problems.NoPath, Detail: "there is no endpoint at " + strconv.Quote(c.r.URL.Path) + " on the " + c.port + advice}
	}
	c.w.Header().Set("Allow", c.allow)
	return &problems.Error{Code: problems.Method, Detail: "the path supports only " + c.allow + " on the " + c.port + advice}
}

// rescue answers a request whose handler panicked, if it has no answer yet.
func (c *call) rescue(fault any) {
	if fault == nil {
		return
	}
	c.seen.panicked = true
	if err, ok := fault.(error); ok && errors.Is(err, http.ErrAbortHandler) {
		panic(http.ErrAbortHandler) // the handler's way to end a connection
	}
	c.Metrics.panics.Inc()
	c.Log.Error("request handler panicked", "operation", c.op(), "request_id", c.requestID(),
		"panic", fmt.Sprint(fault), "stack", string(debug.Stack()))
	if c.status != 0 {
		panic(http.ErrAbortHandler) // half an answer is out: only the connection can tell
	}
	c.writeProblem(problems.Bug())
}

// op names the operation.
func (q *request) op() string {
	if q.route == nil {
		return opNone
	}
	return q.route.op
}

// fail answers with a problem.
func (c *call) fail(err error) {
	p := problems.Describe(err, problems.Origin{IDs: c.ids, Op: c.op(), Keyed: c.repeatable(), CreateOnly: c.ifNoneMatch})
	if p.Code == problems.Internal {
		c.Log.Error("internal error in request", "operation", c.op(), "request_id", c.requestID(), "error", err)
	}
	c.writeProblem(p)
}
