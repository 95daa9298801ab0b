package httpapi

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dunglas/httpsfv"

	"stockade/router/api"
	"stockade/router/httpapi/input"
	"stockade/shard/shardrpc"
)

// Limits and defaults of headers and parameters.
const (
	defaultTimeout = shardrpc.DefaultTimeout // without X-Timeout-Ms; waiting in line comes on top
	maxTimeout     = 30 * time.Second        // a longer wait serves nobody and holds a place in the queues
)

// The request headers that have a meaning here, in canonical form.
const (
	headerKey           = "Idempotency-Key"
	headerTimeout       = "X-Timeout-Ms"
	headerRequestID     = "Request-Id"
	headerIfMatch       = "If-Match"
	headerIfNoneMatch   = "If-None-Match"
	headerReplayed      = "Idempotent-Replayed"
	headerContentType   = "Content-Type"
	headerAuthorization = "Authorization"
)

// parseKey reads the value of an Idempotency-Key header: bare, or a string of structured
// fields (RFC 9651), whose parameters mean nothing. Both forms give the same key.
func parseKey(value string) (key string, ok bool) {
	if strings.HasPrefix(value, `"`) {
		item, _ := httpsfv.UnmarshalItem([]string{value})
		value, _ = item.Value.(string) // empty when it is no string
	}
	return value, input.ValidKey(value)
}

// badHeader notes what is wrong with a request header.
func (q *request) badHeader(name, detail string) {
	q.errs = append(q.errs, api.FieldError{Header: name, Detail: detail})
}

// badParam notes what is wrong with a path or query parameter. The name of one that
// does not exist is the client's, and may not be text.
func (q *request) badParam(name, detail string) {
	q.errs = append(q.errs, api.FieldError{Parameter: strings.ToValidUTF8(name, "\uFFFD"), Detail: detail})
}

// header gives the only value of a request header. Several values are a fault.
func (q *request) header(name string) (value string, given bool) {
	value, count := q.head.Header.Lookup(name)
	if count > 1 {
		q.badHeader(name, "must appear only once, but appears "+strconv.Itoa(count)+" times")
		return "", false
	}
	return value, count == 1
}

// readHeaders reads the headers of a request that changes something.
func (q *request) readHeaders() {
	q.key = q.idempotencyKey()
	if q.route.op == opDeleteSKU {
		q.ifMatch = q.version()
	}
	if q.route.method != http.MethodPut && q.route.method != http.MethodPatch && q.route.op != opChange && q.route.op != opConfirm {
		return
	}
	q.ifMatch, q.ifNoneMatch = q.version(), q.onlyNew()
	if q.conditional() && q.ifNoneMatch {
		q.badHeader(headerIfNoneMatch, "cannot be combined with If-Match")
	}
}

// idempotencyKey reads the Idempotency-Key header; "" when there is none.
func (q *request) idempotencyKey() string {
	value, given := q.header(headerKey)
	key, ok := parseKey(value)
	switch {
	case given && q.route.body >= list && q.route.op != opBulk: // it would promise something that is not kept
		q.badHeader(headerKey, "is not supported for batches: give each item its own idempotency_key")
	case given && !ok:
		q.badHeader(headerKey, input.KeyRule+", optionally in double quotes")
	case q.route.needsKey && !q.head.Header.Has(headerKey):
		q.badHeader(headerKey, "is required for this operation, so that a retry is not applied twice and does not overwrite a later request")
	}
	return key
}

// timeout reads X-Timeout-Ms, or gives the time of a request that has none.
func (q *request) timeout() (timeout time.Duration, given bool) {
	value, given := q.header(headerTimeout)
	if !given {
		return defaultTimeout, false
	}
	n, err := strconv.ParseUint(value, 10, 32)
	limit := uint64(maxTimeout / time.Millisecond)
	if err != nil || n < 1 || n > limit {
		q.badHeader(headerTimeout, "must be a whole number of milliseconds from 1 to "+strconv.FormatUint(limit, 10))
		return defaultTimeout, true
	}
	return time.Duration(n) * time.Millisecond, true
}

// conditional reports whether there is an If-Match.
func (q *request) conditional() bool { return q.head.Header.Has(headerIfMatch) }

// version reads If-Match; 0 when there is none, or it is * and any version will do. Of a list the highest
// counts: versions only grow, so that the present one can't be lower. A weak tag is one too, because
// proxies that compress answers make them weak.
func (q *request) version() (highest uint64) {
	value := strings.Join(q.head.Header.Values(headerIfMatch), ",")
	if !q.conditional() || value == "*" {
		return 0
	}
	for tag := range strings.SplitSeq(value, ",") {
		tag, opened := strings.CutPrefix(strings.TrimPrefix(strings.Trim(tag, " \t"), "W/"), `"`)
		tag, closed := strings.CutSuffix(tag, `"`)
		version, err := strconv.ParseUint(tag, 10, 64)
		if err != nil || version == 0 || !opened || !closed {
			q.badHeader(headerIfMatch, `must be a quoted version, such as "3", or * for any version`)
			return 0
		}
		highest = max(highest, version)
	}
	return highest
}

// onlyNew reads If-None-Match, which may only be *.
func (q *request) onlyNew() bool {
	value, given := q.header(headerIfNoneMatch)
	if given && value != "*" {
		q.badHeader(headerIfNoneMatch, "supports only the value *, which means create but do not replace")
	}
	return given
}

// readParameters reads the parameters of the path and the query, which may hold those of the
// route only, each once.
func (q *request) readParameters() {
	for i, name := range q.route.params {
		q.checkParam(name, q.args[i])
	}
	if q.head.RawQuery == "" {
		return
	}
	query, err := url.ParseQuery(q.head.RawQuery)
	if err != nil {
		q.badParam("query", "cannot be parsed: "+err.Error())
	}
	q.query = query
	for _, name := range slices.Sorted(maps.Keys(query)) {
		switch values := query[name]; {
		case !slices.Contains(q.route.query, name):
			q.badParam(name, unknownParam(q.route.query))
		case len(values) > 1:
			q.badParam(name, "must appear only once, but appears "+strconv.Itoa(len(values))+" times")
		default:
			if name == "sku" || name == "prefix" {
				values[0] = input.Name(values[0])
			}
			q.checkParam(name, values[0])
		}
	}
}

func (q *request) checkParam(name, value string) {
	if detail := input.Check(name, value, q.doc.Plain); detail != "" {
		q.badParam(name, detail)
	}
}

// unknownParam says which parameters there are instead.
func unknownParam(known []string) string {
	if len(known) == 0 {
		return "is unknown: this endpoint takes no parameters"
	}
	return "is unknown; known parameters: " + strings.Join(known, ", ")
}

// strong reports whether the client wants to see everything that was answered before.
func (q *request) strong() bool { return q.query.Has("consistency") }

// yes reports whether a parameter switches something on.
func (q *request) yes(name string) bool {
	return slices.Contains([]string{"1", "true"}, q.query.Get(name))
}
