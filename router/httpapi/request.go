package httpapi

import (
	"bytes"
	"context"
	"io"
	"mime"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"stockade/router"
	"stockade/router/api"
	"stockade/router/eventloop"
	"stockade/router/httpapi/input"
	"stockade/router/stockfile"
)

// Limits of bodies: a cart with 32 lines and everything at its longest takes
// 5 KiB; a full batch of one-line reservations about 400 KiB.
const (
	maxBodyBytes      = 64 << 10
	maxBatchBodyBytes = 4 << 20
)

// request is what a client asks for: it reads the parameters, the headers and the body, and collects
// what is wrong with them. See params.go for the former two.
type request struct {
	head           *eventloop.Request // Operations that run on an event loop must use this instead of r.
	r              *http.Request      // It is nil on an event loop.
	ctx            context.Context    // with the request's deadline
	route          *endpoint
	allowedMethods string // without a route: the methods that the path takes
	pathArgs       pathArgs
	query          url.Values

	idempotencyKey string // Idempotency-Key
	ifMatch        uint64 // 0: any version
	ifNoneMatch    bool

	fieldErrors []api.FieldError // what is wrong with headers, parameters, and the body as a whole
	body        *bytes.Buffer
	bodyReader  io.LimitedReader // of the body
	decoder     *input.Document  // the body's JSON
}

// readBody reads all of the body. It reports whether there is one to decode; when there should be
// one, it notes why not.
func (c *call) readBody() bool {
	c.body.Reset()
	if c.r == nil {
		c.body.Write(c.head.Body) // An event loop has read it, and takes only small bodies.
	} else if !c.receiveBody() {
		return false
	}
	switch {
	case c.body.Len() > 0:
		if c.route.body != bodyStockFile {
			c.checkContentType()
		}
		return true
	case c.route.body == bodyStockFile:
		c.addBodyError("is empty")
	case c.route.body != bodyOptionalJSON:
		c.addBodyError("is empty, but must be a JSON object")
	}
	return false
}

// receiveBody reads the body from net/http, or notes why it cannot. The limit holds for bodies of announced and of
// unknown length. If a part is not read, the connection is closed after the response.
func (c *call) receiveBody() bool {
	limit := int64(maxBodyBytes)
	switch c.route.body {
	case bodyBatch:
		limit = maxBatchBodyBytes
	case bodyStockFile:
		limit = stockfile.MaxBytes
	}
	c.bodyReader = io.LimitedReader{R: c.r.Body, N: limit + 1}
	if c.r.ContentLength > limit {
		c.bodyReader.N = 0
	}
	if _, err := c.body.ReadFrom(&c.bodyReader); err != nil {
		c.addBodyError("could not be read completely")
		return false
	}
	if c.bodyReader.N > 0 {
		return true
	}
	c.setHeader("Connection", "close")
	if c.route.body == bodyStockFile {
		c.addBodyError("exceeds the limit of " + strconv.FormatInt(limit>>20, 10) + " MiB: use stockade sku import, which sends large files in parts")
	} else {
		c.addBodyError("exceeds the limit of " + strconv.FormatInt(limit, 10) + " bytes")
	}
	return false
}

// addBodyError notes what is wrong with the body as a whole.
func (q *request) addBodyError(detail string) {
	q.fieldErrors = append(q.fieldErrors, api.FieldAt("", detail))
}

// checkContentType wants JSON in UTF-8 without a content coding. A PATCH may also say
// that it is a merge patch, which it is in any case.
func (q *request) checkContentType() {
	if coding := q.head.Header.Get("Content-Encoding"); coding != "" && coding != "identity" {
		q.addHeaderError("Content-Encoding", "is not supported: send the body uncompressed")
	}
	value, _ := q.singleHeader(headerContentType)
	if value == jsonType {
		return
	}
	media, params, err := mime.ParseMediaType(value)
	if q.head.Method == http.MethodPatch && media == mergePatchType {
		media = jsonType
	}
	charset, given := params["charset"]
	if err != nil || media != jsonType || given && !strings.EqualFold(charset, "utf-8") {
		q.addHeaderError(headerContentType, "must be application/json")
	}
}

// isSafeToRetry reports whether the request can be sent again without acting twice.
func (q *request) isSafeToRetry() bool {
	return q.idempotencyKey != "" || q.route != nil && (q.route.idempotent || q.route.method == http.MethodGet)
}

// validationError gives everything that is wrong with the request, or nil.
func (q *request) validationError() error {
	if len(q.fieldErrors) == 0 && len(q.decoder.Errors) == 0 {
		return nil
	}
	return &router.Invalid{Errors: append(q.fieldErrors, q.decoder.Errors...)}
}
