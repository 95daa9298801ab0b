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

// maxPooledBufferBytes is the largest buffer kept for the next request: a few big batches
// must not leave their memory with every pooled call.
const maxPooledBufferBytes = 256 << 10

// call is one request on its way through a handler. It is used by one goroutine at a time: the
// one that serves the request, and in between, while the answer is pending, the one that
// decides it. Buffers are kept for the next one.
type call struct {
	*portHandler
	request
	response
	principal
	asyncResponse
	record requestRecord

	copiedHead eventloop.Request // head points here when net/http serves the request.
}

// callPool keeps calls with their buffers for the next request.
var callPool sync.Pool

// newCall takes a call from the pool, or makes one.
func newCall(a *portHandler) *call {
	a.Metrics.inFlight.Inc()
	c, ok := callPool.Get().(*call)
	if !ok {
		c = &call{request: request{body: new(bytes.Buffer), decoder: new(input.Document)}}
		c.initAsyncCallbacks()
	}
	c.portHandler, c.record = a, requestRecord{startedAt: time.Now()}
	c.decoder.Plain = a.Router != nil && a.Router.Agreed().Format < format.Receipts
	return c
}

// begin starts the call for a request.
func (c *call) begin(head *eventloop.Request) {
	c.head, c.ctx = head, head.Context
	c.id = appendRequestID(c.id, head.Header.Only(headerRequestID))
	c.code, c.noBody = codeOK, head.Method == http.MethodHead
	if c.record.span = c.Traces.Request(head.Header.Only("Traceparent")); c.record.span != nil {
		c.ctx = trace.With(c.ctx, c.record.span)
	}
}

// release puts the call back. Nothing may hold on to it.
func (c *call) release() {
	if c.body.Cap() > maxPooledBufferBytes || cap(c.out) > maxPooledBufferBytes {
		return
	}
	c.decoder.Errors, c.decoder.Refused = nil, nil
	c.request, c.response = request{body: c.body, decoder: c.decoder}, response{id: c.id[:0], out: c.out}
	c.runOnLoop, c.responder, c.outcome, c.inFlight = nil, nil, router.Outcome{}, router.Pending{}
	c.copiedHead.Clear()
	c.principal, c.record = principal{}, requestRecord{}
	callPool.Put(c)
}

// withBody makes the handler of an operation that has a body, which is read into a B; a struct{} if
// the body has no fields.
func withBody[B any](handle func(*call, *B) error) func(*call) error {
	input.Prepare(reflect.TypeFor[B]())
	return func(c *call) error {
		body := new(B)
		if c.readBody() {
			c.decoder.Patch = c.head.Method == http.MethodPatch
			c.decoder.Read(c.body.Bytes(), body)
		}
		if err := c.validationError(); err != nil {
			return err
		}
		if c.route.readState == nil {
			return handle(c, body)
		}
		return c.recordStateAround(func() error { return handle(c, body) })
	}
}
