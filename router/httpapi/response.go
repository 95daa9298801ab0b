package httpapi

import (
	"bytes"
	"cmp"
	"net/http"
	"strconv"

	"stockade/router"
	"stockade/router/api"
	"stockade/router/eventloop"
	"stockade/router/httpapi/budget"
)

// response holds the state of the response to a request. Most handlers call one of its write methods, which send
// the whole response. Handlers that stream their response use w directly, which only net/http provides.
type response struct {
	loopResponse *eventloop.Response // loopResponse is nil unless an event loop has the connection.
	w            http.ResponseWriter // w is nil if loopResponse is set.

	id                 []byte // The value of the Request-Id header.
	isHeadRequest      bool   // The method is HEAD.
	createsReservation bool   // The request creates a reservation, so success is status 201.
	closesConnection   bool   // The response is flushed before the handler returns, and the connection then closes.
	out                []byte // The buffer for the body.

	responseClaim *budget.ResponseClaim // It is nil for a small response, and once the server has the claim.

	retryAfterSeconds int // The value of Retry-After, or 0 for the default.

	status          int    // status is 0 until the response has begun.
	problemCodeOrOK string // The error code for the metrics and the log, or codeOK.

	// onOutcome is called once, before the part of the response that shows the outcome. It is nil for most requests.
	onOutcome func(status int)

	// preferredNodeSource is set if the response may name a preferred node. It is queried when the response is written,
	// because the leader can fail during the request.
	preferredNodeSource *router.Router
}

var newline = []byte("\n")

// announceOutcome calls onOutcome, unless that has happened already. A handler that streams its response must call it
// before it reports success.
func (r *response) announceOutcome(status int) {
	if notify := r.onOutcome; notify != nil {
		r.onOutcome = nil
		notify(status)
	}
}

// writeJSON responds with v as JSON.
func (c *call) writeJSON(status int, v any) {
	c.out = appendJSON(c.out[:0], v)
	c.write(status, jsonType)
}

// writeJSONOrFail responds with status 200 and v if err is nil. Otherwise, it writes nothing and returns err.
func (c *call) writeJSONOrFail(v any, err error) error {
	if err == nil {
		c.writeJSON(http.StatusOK, v)
	}
	return err
}

// writeNoContentOrFail responds with status 204 if err is nil. Otherwise, it writes nothing and returns err.
func (r *response) writeNoContentOrFail(err error) error {
	if err == nil {
		r.announceOutcome(http.StatusNoContent)
		r.status = http.StatusNoContent
		r.headerWithDefaults()
		r.w.WriteHeader(r.status)
	}
	return err
}

// writeHTML responds with the page that the named template renders from data.
func (c *call) writeHTML(name string, data any) error {
	var b bytes.Buffer
	if err := pageTemplates.ExecuteTemplate(&b, name, data); err != nil {
		return err
	}
	c.out = append(c.out[:0], b.Bytes()...)
	c.setHeader("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'")
	c.setHeader("X-Content-Type-Options", "nosniff")
	c.setHeader("Vary", "Accept")
	c.write(http.StatusOK, htmlUTF8Type)
	return nil
}

// writeText responds with status 200 and plain text.
func (c *call) writeText(s string) {
	c.out = append(c.out[:0], s...)
	c.write(http.StatusOK, plainTextType)
}

// setETag sets the ETag header to the version of a SKU's policy or the revision of a reservation.
func (r *response) setETag(version uint64) {
	var buffer [24]byte
	tag := strconv.AppendUint(append(buffer[:0], '"'), version, 10)
	r.setHeaderBytes("Etag", append(tag, '"'))
}

// writeProblem responds with a problem, and adds Retry-After for status 429 and 503.
func (c *call) writeProblem(p *api.Problem) {
	if p.Status == http.StatusServiceUnavailable || p.Status == http.StatusTooManyRequests {
		const defaultSeconds = 1 // An election takes about half a second, and a full queue drains faster.
		c.setHeader("Retry-After", strconv.Itoa(cmp.Or(c.retryAfterSeconds, defaultSeconds)))
	}
	if !c.isAdminPort {
		p.Summary = ""
	}
	c.problemCodeOrOK = p.Code
	c.out = appendProblem(c.out[:0], p)
	c.write(p.Status, api.ProblemType)
}

// maxAutoContentLength is the body size up to which net/http sets Content-Length itself. It does so if the whole
// body fits into its buffer of 2,048 bytes.
const maxAutoContentLength = 2000

// write sends c.out as the whole response. It ends the body with a newline, for readability in a terminal.
func (c *call) write(status int, contentType string) {
	if !bytes.HasSuffix(c.out, newline) {
		c.out = append(c.out, newline...)
	}
	c.writeBody(status, contentType, c.out)
}

// writeBody sends body as the whole response. The caller can reuse body afterward. If the memory budget has no room
// for the response to a read, it sends that error instead.
func (c *call) writeBody(status int, contentType string, body []byte) {
	if err := c.claimMemoryForWholeResponse(len(body)); err != nil {
		c.writeError(err)
		return
	}
	c.announceOutcome(status)
	c.status = status
	c.setCommonHeaders()
	c.setHeader(headerContentType, contentType)
	if c.loopResponse != nil {
		c.loopResponse.Status = status
		c.loopResponse.Body = append(c.loopResponse.Body, body...)
		if claim := c.takeResponseClaim(); claim != nil {
			c.loopResponse.Claim = claim
		}
		return
	}
	c.bodyClaim.Release() // A client that reads slowly must not keep other requests out.
	if len(body) > maxAutoContentLength || c.isHeadRequest || c.closesConnection {
		c.setHeader("Content-Length", strconv.Itoa(len(body)))
	}
	c.w.WriteHeader(status)
	if !c.isHeadRequest {
		_ = c.writeToNetHTTP(body) // An error means that the client has disconnected or was too slow.
	}
}

// headerWithDefaults sets the headers that every response has, and returns the header map of w.
func (r *response) headerWithDefaults() http.Header {
	r.setCommonHeaders()
	return r.w.Header()
}

// setCommonHeaders sets the headers that do not depend on the content of the response.
func (r *response) setCommonHeaders() {
	r.setHeader("Cache-Control", "no-store")
	r.setHeaderBytes(headerRequestID, r.id)
	if r.preferredNodeSource == nil {
		return
	}
	if address := r.preferredNodeSource.PreferredNode(); address != "" {
		r.setHeader(api.HeaderPreferredNode, address)
	}
}

// setHeader sets a header whose name is in canonical form. It may be called only once for each name.
func (r *response) setHeader(name, value string) {
	if r.loopResponse != nil {
		r.loopResponse.AddHeader(name, value)
		return
	}
	r.w.Header()[name] = []string{value}
}

// setHeaderBytes is setHeader for a value that is built in a buffer.
func (r *response) setHeaderBytes(name string, value []byte) {
	if r.loopResponse != nil {
		r.loopResponse.AddHeaderBytes(name, value)
		return
	}
	r.setHeader(name, string(value))
}

// requestID returns the value of the Request-Id header.
func (r *response) requestID() string { return string(r.id) }
