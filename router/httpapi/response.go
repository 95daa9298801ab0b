package httpapi

import (
	"bytes"
	"cmp"
	"net/http"
	"strconv"

	"stockade/router/api"
	"stockade/router/eventloop"
)

// response is what a client gets. An operation answers with one of its methods, which writes all of it.
// The few that write their answer in pieces use w, and cannot run on an event loop.
type response struct {
	loopResponse *eventloop.Response // It is nil unless the request is served on an event loop.
	w            http.ResponseWriter // It is nil on an event loop.

	id      []byte // Request-Id
	noBody  bool   // the method is HEAD
	created bool   // the request made what it is answered with
	out     []byte // the body

	retryAfterSeconds int // Seconds for the Retry-After header; 0 means the default.

	status int    // 0 while there is no answer
	code   string // what the answer counts as in the metrics
}

var newline = []byte("\n")

// writeJSON answers with a document of package api.
func (r *response) writeJSON(status int, v any) {
	r.out = appendJSON(r.out[:0], v)
	r.write(status, jsonType)
}

// writeJSONOrFail answers with a document, or returns the error.
func (r *response) writeJSONOrFail(v any, err error) error {
	if err == nil {
		r.writeJSON(http.StatusOK, v)
	}
	return err
}

// writeNoContentOrFail answers that it is done, or returns the error.
func (r *response) writeNoContentOrFail(err error) error {
	if err == nil {
		r.status = http.StatusNoContent
		r.headerWithDefaults()
		r.w.WriteHeader(r.status)
	}
	return err
}

// writeHTML answers with HTML.
func (r *response) writeHTML(name string, data any) error {
	var b bytes.Buffer
	if err := pageTemplates.ExecuteTemplate(&b, name, data); err != nil {
		return err
	}
	r.out = append(r.out[:0], b.Bytes()...)
	h := r.w.Header()
	h.Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Vary", "Accept")
	r.write(http.StatusOK, htmlPageType)
	return nil
}

// writeText answers with plain text.
func (r *response) writeText(s string) {
	r.out = append(r.out[:0], s...)
	r.write(http.StatusOK, plainTextType)
}

// setETag sets the ETag: the version of a SKU's policy, or the revision of a reservation, in quotes.
func (r *response) setETag(version uint64) {
	var buffer [24]byte
	tag := strconv.AppendUint(append(buffer[:0], '"'), version, 10)
	r.setHeaderBytes("Etag", append(tag, '"'))
}

// writeProblem writes a problem document.
func (r *response) writeProblem(p *api.Problem) {
	if p.Status == http.StatusServiceUnavailable || p.Status == http.StatusTooManyRequests {
		const defaultSeconds = 1 // an election takes about a second, and a full queue empties faster
		r.setHeader("Retry-After", strconv.Itoa(cmp.Or(r.retryAfterSeconds, defaultSeconds)))
	}
	r.code = p.Code
	r.out = appendProblem(r.out[:0], p)
	r.write(p.Status, api.ProblemType)
}

// maxAutoContentLength is up to how long a body net/http tells its length by itself: it has 2,048
// bytes in hand when the handler returns.
const maxAutoContentLength = 2000

// write sends what is in r.out, and ends the last line, for people at a terminal.
func (r *response) write(status int, contentType string) {
	r.status = status
	if !bytes.HasSuffix(r.out, newline) {
		r.out = append(r.out, newline...)
	}
	r.setCommonHeaders()
	r.setHeader(headerContentType, contentType)
	if r.loopResponse != nil {
		r.loopResponse.Status = status
		r.loopResponse.Body = append(r.loopResponse.Body, r.out...)
		return
	}
	if len(r.out) > maxAutoContentLength || r.noBody {
		r.setHeader("Content-Length", strconv.Itoa(len(r.out)))
	}
	r.w.WriteHeader(status)
	if !r.noBody {
		r.w.Write(r.out)
	}
}

// headerWithDefaults sets what every answer has, and returns the header of w.
func (r *response) headerWithDefaults() http.Header {
	r.setCommonHeaders()
	return r.w.Header()
}

// setCommonHeaders sets the headers that every response has.
func (r *response) setCommonHeaders() {
	r.setHeader("Cache-Control", "no-store")
	r.setHeaderBytes(headerRequestID, r.id)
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
