package httpapi

import (
	"bytes"
	"context"
	"mime"
	"net/http"
	"net/url"
	"strings"
	"time"

	"stockade/router"
	"stockade/router/api"
	"stockade/router/eventloop"
	"stockade/router/httpapi/budget"
	"stockade/router/input"
	"stockade/router/warnings"
)

// request holds the parsed parameters, headers and body of a request, and collects their validation errors. The
// parsing of parameters and headers is in params.go.
type request struct {
	head           *eventloop.Request // An operation that an event loop can serve must use this instead of r.
	r              *http.Request      // r is nil if an event loop has the connection.
	ctx            context.Context    // ctx carries the request's deadline.
	route          *endpoint
	allowedMethods string // If route is nil, it lists the methods that the path supports.
	pathArgs       pathArgs
	query          url.Values

	idempotencyKey string
	ifMatch        uint64 // Zero accepts any version.
	ifNoneMatch    bool
	isBulkPause    bool
	orderAction    warnings.OrderAction

	fieldErrors []api.FieldError // The errors in headers, parameters and the body as a whole.
	body        *bytes.Buffer
	decoder     *input.Decoder // decoder decodes the body and collects the errors in its fields.

	bodyClaim     budget.Claim // The request's part of the memory budget.
	hasWholeBody  bool         // The body was read to its end through net/http.
	bodyRejection error        // The temporary reason why the body was not accepted.

	downloadWrittenAt time.Time // downloadWrittenAt is when a download last sent data.
}

// readBody reads the whole body into c.body, and reports whether there is a body to decode. It records a validation
// error if the body cannot be read, or if a required body is empty. An optional body that is null counts as empty.
func (c *call) readBody() bool {
	if !c.receiveBody() {
		return false
	}
	switch {
	case c.body.Len() > 0:
		if c.route.body != bodyStockFile {
			c.checkContentType()
		}
		return c.route.body != bodyOptionalJSON || !isJSONNull(c.body.Bytes())
	case c.route.body == bodyStockFile:
		c.addBodyError("is empty")
	case c.route.body != bodyOptionalJSON:
		c.addBodyError("is empty, but must be a JSON object")
	}
	return false
}

// isJSONNull reports whether a body is the JSON value null. Generated clients send it in place of an omitted body.
func isJSONNull(body []byte) bool {
	return string(bytes.Trim(body, " \t\r\n")) == "null"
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
// none. If the body was rejected for a temporary reason, it returns that reason instead.
func (q *request) validationError() error {
	if q.bodyRejection != nil {
		return q.bodyRejection
	}
	if len(q.fieldErrors) == 0 && len(q.decoder.Errors) == 0 {
		return nil
	}
	return &router.Invalid{Errors: append(q.fieldErrors, q.decoder.Errors...)}
}
