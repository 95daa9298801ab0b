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

// These constants limit the size of request bodies. An exchange with two lists of 2,000 SKUs of the maximum length
// takes about 650 KiB. A full batch of one-line reservations takes about 400 KiB.
const (
	maxBodyBytes      = 64 << 10
	maxCartBodyBytes  = 1 << 20
	maxBatchBodyBytes = 4 << 20
)

// request holds the parsed parameters, headers and body of a request, and collects their validation errors. The
// parsing of parameters and headers is in params.go.
type request struct {
	head           *eventloop.Request // Operations that run on an event loop must use this instead of r.
	r              *http.Request      // r is nil on an event loop.
	ctx            context.Context    // ctx carries the request's deadline.
	route          *endpoint
	allowedMethods string // If route is nil, it lists the methods that the path supports.
	pathArgs       pathArgs
	query          url.Values

	idempotencyKey string
	ifMatch        uint64 // Zero accepts any version.
	ifNoneMatch    bool

	fieldErrors []api.FieldError // The errors in headers, parameters and the body as a whole.
	body        *bytes.Buffer
	bodyReader  io.LimitedReader // bodyReader limits the size of the body.
	decoder     *input.Decoder   // decoder decodes the body and collects the errors in its fields.
}

// readBody reads the whole body into c.body, and reports whether there is a body to decode. It records a validation
// error if the body cannot be read, or if a required body is empty.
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

// receiveBody reads the body from net/http. It records a validation error and returns false if reading fails or the
// body is too large. The limit also applies to chunked bodies. After an oversized body, the connection is closed.
func (c *call) receiveBody() bool {
	limit := int64(maxBodyBytes)
	switch {
	case c.route.acceptsLines:
		limit = maxCartBodyBytes
	case c.route.body == bodyBatch:
		limit = maxBatchBodyBytes
	case c.route.body == bodyStockFile:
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

// addBodyError records a validation error for the body as a whole.
func (q *request) addBodyError(detail string) {
	q.fieldErrors = append(q.fieldErrors, api.FieldAt("", detail))
}

// checkContentType records a validation error unless the body is uncompressed JSON in UTF-8. A PATCH request may
// also use the media type of a merge patch. Its body is treated as a merge patch with either type.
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

// isSafeToRetry reports whether the client can send the request again without applying it twice.
func (q *request) isSafeToRetry() bool {
	return q.idempotencyKey != "" || q.route != nil && (q.route.idempotent || q.route.method == http.MethodGet)
}

// validationError returns a *router.Invalid with all validation errors recorded so far. It returns nil if there are
// none.
func (q *request) validationError() error {
	if len(q.fieldErrors) == 0 && len(q.decoder.Errors) == 0 {
		return nil
	}
	return &router.Invalid{Errors: append(q.fieldErrors, q.decoder.Errors...)}
}
