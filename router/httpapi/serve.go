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

// portHandler is one of the handlers: its routes, and what all of them share.
type portHandler struct {
	Config
	routes      *routeTable
	idCodec     allocator.IDMark
	originGuard *http.CrossOriginProtection

	portName  string       // "data port" or "admin port", for error messages
	otherPort *portHandler // the handler of the other port; nil in some tests

	deniedClients *rejectlog.Log // whose refused requests have been logged
}

// ServeHTTP answers one request, and waits for what decides it.
func (a *portHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c := newCall(a)
	c.w, c.r = w, r
	c.copiedHead.CopyFrom(r)
	c.begin(&c.copiedHead)
	c.route, c.pathArgs, c.allowedMethods = a.routes.find(r.Method, c.head.Path)
	if !c.runStep(c.dispatch) {
		c.runStep(c.awaitResponder())
	}
}

// ServeAsync implements eventloop.Handler: it serves requests whose operation needs no goroutine
// that waits.
func (a *portHandler) ServeAsync(x *eventloop.Exchange) bool {
	route, args, _ := a.routes.find(x.Request.Method, x.Request.Path)
	if route == nil || !route.async {
		return false
	}
	c := newCall(a)
	c.loopResponse, c.runOnLoop = &x.Response, x.Finish
	c.begin(&x.Request)
	c.route, c.pathArgs = route, args
	if c.runStep(c.dispatch) {
		x.Finish(func() {})
	} else {
		x.Pending = c.inFlight
	}
	return true
}

// runStep runs a part of an operation, and answers with the error that it returns. It reports
// whether the request has its answer: then the call must not be used any more.
func (c *call) runStep(step func() error) (finished bool) {
	finished = true
	defer func() {
		if finished {
			c.finishRequest()
		}
	}()
	defer func() { c.handlePanic(recover()) }()
	err := step()
	if errors.Is(err, errResponsePending) {
		finished = false
	} else if err != nil {
		c.writeError(err)
	}
	return finished
}

// finishRequest counts the answer and gives the call back.
func (c *call) finishRequest() {
	c.logForAudit()
	m := c.Metrics
	status, code := c.status, c.code
	if code == problems.UnknownOutcome && errors.Is(c.head.Context.Err(), context.Canceled) {
		status, code = statusClientGone, codeClientGone // nobody was told, and nothing was wrong
	}
	if !c.outcome.Replayed {
		c.recordInSalesHistory(c.record.reserveRequest, code, &c.outcome)
	}
	m.recordRequest(c.route, status, code, time.Since(c.record.startedAt))
	m.inFlight.Dec()
	if c.record.span != nil {
		c.finishTrace()
	}
	if !c.record.panicked {
		c.release()
	}
}

// finishTrace ends the trace of a request here.
func (c *call) finishTrace() {
	path := ""
	if c.route != nil {
		path = c.route.path
	}
	c.record.span.Text("stockade.request_id", c.requestID())
	c.record.span.Text("stockade.code", c.code)
	c.record.span.Answered(c.head.Method, path, c.status)
}

// dispatch runs the operation of the request's route.
func (c *call) dispatch() error {
	if c.route == nil {
		return noRouteError(c)
	}
	if err := c.checkOrigin(); err != nil {
		return &problems.Error{Code: problems.CrossOrigin, Detail: "write requests from web pages of another origin are not allowed: " + err.Error()}
	}
	if err := c.authorize(); err != nil {
		return err
	}
	if c.isRestrictedToPrefix() {
		c.ctx = router.WithParts(c.ctx, c.authorizeSKU)
	}
	if c.route.handleRaw != nil {
		c.headerWithDefaults()
		c.status = http.StatusOK // as far as is known: it writes its answer itself
		c.route.handleRaw(c)
		return nil
	}
	timeout, given := c.parseTimeout()
	switch {
	case !given && c.route.noDefaultTimeout:
	case c.route.async:
		c.ctx = deadlineOnlyContext{c.ctx, c.record.startedAt.Add(timeout)}
	default:
		ctx, cancel := context.WithTimeout(c.ctx, timeout)
		defer cancel()
		c.ctx = ctx
	}
	c.parseParameters()
	if c.route.method != http.MethodGet {
		c.parseWriteHeaders() // and then the body, see with
	} else if err := c.validationError(); err != nil && !c.route.ignoresParams {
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
	return c.originGuard.Check(&http.Request{Method: c.head.Method, Host: c.head.Host, Header: header})
}

// deadlineOnlyContext is a context that says when its time ends, and has no timer for it.
type deadlineOnlyContext struct {
	context.Context
	deadline time.Time
}

// Deadline implements context.Context.
func (d deadlineOnlyContext) Deadline() (time.Time, bool) { return d.deadline, true }

// noRouteError says why no route answers.
func noRouteError(c *call) error {
	advice := ""
	if c.otherPort != nil {
		if route, _, _ := c.otherPort.routes.find(c.head.Method, c.head.Path); route != nil {
			advice = ". Send this request to the " + c.otherPort.portName
		}
	}
	if c.allowedMethods == "" {
		advice = cmp.Or(advice, ". /openapi.json on the admin port describes every endpoint")
		return &problems.Error{Code: problems.NoPath, Detail: "there is no endpoint at " + strconv.Quote(c.r.URL.Path) + " on the " + c.portName + advice}
	}
	c.w.Header().Set("Allow", c.allowedMethods)
	return &problems.Error{Code: problems.Method, Detail: "the path supports only " + c.allowedMethods + " on the " + c.portName + advice}
}

// handlePanic answers a request whose handler panicked, if it has no answer yet.
func (c *call) handlePanic(recovered any) {
	if recovered == nil {
		return
	}
	c.record.panicked = true
	if err, ok := recovered.(error); ok && errors.Is(err, http.ErrAbortHandler) {
		panic(http.ErrAbortHandler) // the handler's way to end a connection
	}
	c.Metrics.panics.Inc()
	c.Log.Error("request handler panicked", "operation", c.operationName(), "request_id", c.requestID(),
		"panic", fmt.Sprint(recovered), "stack", string(debug.Stack()))
	if c.status != 0 {
		panic(http.ErrAbortHandler) // half an answer is out: only the connection can tell
	}
	c.writeProblem(problems.Bug())
}

// operationName names the operation.
func (q *request) operationName() string {
	if q.route == nil {
		return opNone
	}
	return q.route.op
}

// writeError answers with a problem.
func (c *call) writeError(err error) {
	p := problems.Describe(err, problems.Origin{IDs: c.idCodec, Op: c.operationName(), Keyed: c.isSafeToRetry(), CreateOnly: c.ifNoneMatch})
	if p.Code == problems.Internal {
		c.Log.Error("internal error in request", "operation", c.operationName(), "request_id", c.requestID(), "error", err)
	}
	c.writeProblem(p)
}
