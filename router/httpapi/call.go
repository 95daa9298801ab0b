package httpapi

import (
	"bytes"
	"net/http"
	"reflect"
	"sync"
	"time"

	"stockade/internal/trace"
	"stockade/raftfsm/format"
	"stockade/router"
	"stockade/router/eventloop"
	"stockade/router/httpapi/input"
)

// maxPooled is the largest buffer kept for the next request: a few big batches
// must not leave their memory with every pooled call.
const maxPooled = 256 << 10

// call is one request on its way through a handler. It is used by one goroutine at a time: the
// one that serves the request, and in between, while the answer is pending, the one that
// decides it. Buffers are kept for the next one.
type call struct {
	*app
	request
	response
	sender
	pending
	seen observed

	copied eventloop.Request // head points here when net/http serves the request.
}

// calls keeps calls with their buffers for the next request.
var calls sync.Pool

// newCall takes a call from the pool, or makes one.
func newCall(a *app) *call {
	a.Metrics.inFlight.Inc()
	c, ok := calls.Get().(*call)
	if !ok {
		c = &call{request: request{body: new(bytes.Buffer), doc: new(input.Document)}}
		c.prepare()
	}
	c.app, c.seen = a, observed{began: time.Now()}
	c.doc.Plain = a.Router != nil && a.Router.Agreed().Format < format.Receipts
	return c
}

// begin starts the call for a request.
func (c *call) begin(head *eventloop.Request) {
	c.head, c.ctx = head, head.Context
	c.id = appendRequestID(c.id, head.Header.Only(headerRequestID))
	c.code, c.noBody = codeOK, head.Method == http.MethodHead
	if c.seen.span = c.Traces.Request(head.Header.Only("Traceparent")); c.seen.span != nil {
		c.ctx = trace.With(c.ctx, c.seen.span)
	}
}

// release puts the call back. Nothing may hold on to it.
func (c *call) release() {
	if c.body.Cap() > maxPooled || cap(c.out) > maxPooled {
		return
	}
	c.doc.Errors, c.doc.Refused = nil, nil
	c.request, c.response = request{body: c.body, doc: c.doc}, response{id: c.id[:0], out: c.out}
	c.finish, c.then, c.outcome, c.sent = nil, nil, router.Outcome{}, router.Pending{}
	c.copied.Clear()
	c.sender, c.seen = sender{}, observed{}
	calls.Put(c)
}

// with makes the handler of an operation that has a body, which is read into a B; a struct{} if
// the body has no fields.
func with[B any](do func(*call, *B) error) func(*call) error {
	input.Prepare(reflect.TypeFor[B]())
	return func(c *call) error {
		body := new(B)
		if c.readBody() {
			c.doc.Patch = c.head.Method == http.MethodPatch
			c.doc.Read(c.body.Bytes(), body)
		}
		if err := c.faults(); err != nil {
			return err
		}
		if c.route.state == nil {
			return do(c, body)
		}
		return c.observe(func() error { return do(c, body) })
	}
}
