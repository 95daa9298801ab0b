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
	headerIdempotencyKey = "Idempotency-Key"
	headerTimeout        = "X-Timeout-Ms"
	headerRequestID      = "Request-Id"
	headerIfMatch        = "If-Match"
	headerIfNoneMatch    = "If-None-Match"
	headerReplayed       = "Idempotent-Replayed"
	headerContentType    = "Content-Type"
	headerAuthorization  = "Authorization"
)

// parseIdempotencyKey reads the value of an Idempotency-Key header: bare, or a string of structured
// fields (RFC 9651), whose parameters mean nothing. Both forms give the same key.
func parseIdempotencyKey(value string) (key string, ok bool) {
	if strings.HasPrefix(value, `"`) {
		item, _ := httpsfv.UnmarshalItem([]string{value})
		value, _ = item.Value.(string) // empty when it is no string
	}
	return value, input.ValidKey(value)
}

// addHeaderError notes what is wrong with a request header.
func (q *request) addHeaderError(name, detail string) {
	q.fieldErrors = append(q.fieldErrors, api.FieldError{Header: name, Detail: detail})
}

// addParamError notes what is wrong with a path or query parameter. The name of one that
// does not exist is the client's, and may not be text.
func (q *request) addParamError(name, detail string) {
	q.fieldErrors = append(q.fieldErrors, api.FieldError{Parameter: strings.ToValidUTF8(name, "\uFFFD"), Detail: detail})
}

// singleHeader gives the only value of a request header. Several values are a fault.
func (q *request) singleHeader(name string) (value string, given bool) {
	value, count := q.head.Header.Lookup(name)
	if count > 1 {
		q.addHeaderError(name, "must appear only once, but appears "+strconv.Itoa(count)+" times")
		return "", false
	}
	return value, count == 1
}

// parseWriteHeaders reads the headers of a request that changes something.
func (q *request) parseWriteHeaders() {
	q.idempotencyKey = q.readIdempotencyKey()
	if q.route.op == opDeleteSKU {
		q.ifMatch = q.parseIfMatch()
	}
	if q.route.method != http.MethodPut && q.route.method != http.MethodPatch && q.route.op != opChange && q.route.op != opConfirm {
		return
	}
	q.ifMatch, q.ifNoneMatch = q.parseIfMatch(), q.parseIfNoneMatch()
	if q.hasIfMatch() && q.ifNoneMatch {
		q.addHeaderError(headerIfNoneMatch, "cannot be combined with If-Match")
	}
}

// readIdempotencyKey reads the Idempotency-Key header; "" when there is none.
func (q *request) readIdempotencyKey() string {
	value, given := q.singleHeader(headerIdempotencyKey)
	key, ok := parseIdempotencyKey(value)
	switch {
	case given && q.route.body >= bodyBatch && q.route.op != opBulk: // it would promise something that is not kept
		q.addHeaderError(headerIdempotencyKey, "is not supported for batches: give each item its own idempotency_key")
	case given && !ok:
		q.addHeaderError(headerIdempotencyKey, input.KeyRule+", optionally in double quotes")
	case q.route.requiresKey && !q.head.Header.Has(headerIdempotencyKey):
		q.addHeaderError(headerIdempotencyKey, "is required for this operation, so that a retry is not applied twice and does not overwrite a later request")
	}
	return key
}

// parseTimeout reads X-Timeout-Ms, or gives the time of a request that has none.
func (q *request) parseTimeout() (timeout time.Duration, given bool) {
	value, given := q.singleHeader(headerTimeout)
	if !given {
		return defaultTimeout, false
	}
	n, err := strconv.ParseUint(value, 10, 32)
	limit := uint64(maxTimeout / time.Millisecond)
	if err != nil || n < 1 || n > limit {
		q.addHeaderError(headerTimeout, "must be a whole number of milliseconds from 1 to "+strconv.FormatUint(limit, 10))
		return defaultTimeout, true
	}
	return time.Duration(n) * time.Millisecond, true
}

// hasIfMatch reports whether there is an If-Match.
func (q *request) hasIfMatch() bool { return q.head.Header.Has(headerIfMatch) }

// parseIfMatch reads If-Match; 0 when there is none, or it is * and any version will do. Of a list the highest
// counts: versions only grow, so that the present one can't be lower. A weak tag is one too, because
// proxies that compress answers make them weak.
func (q *request) parseIfMatch() (highest uint64) {
	value := strings.Join(q.head.Header.Values(headerIfMatch), ",")
	if !q.hasIfMatch() || value == "*" {
		return 0
	}
	for tag := range strings.SplitSeq(value, ",") {
		tag, opened := strings.CutPrefix(strings.TrimPrefix(strings.Trim(tag, " \t"), "W/"), `"`)
		tag, closed := strings.CutSuffix(tag, `"`)
		version, err := strconv.ParseUint(tag, 10, 64)
		if err != nil || version == 0 || !opened || !closed {
			q.addHeaderError(headerIfMatch, `must be a quoted version, such as "3", or * for any version`)
			return 0
		}
		highest = max(highest, version)
	}
	return highest
}

// parseIfNoneMatch reads If-None-Match, which may only be *.
func (q *request) parseIfNoneMatch() bool {
	value, given := q.singleHeader(headerIfNoneMatch)
	if given && value != "*" {
		q.addHeaderError(headerIfNoneMatch, "supports only the value *, which means create but do not replace")
	}
	return given
}

// parseParameters reads the parameters of the path and the query, which may hold those of the
// route only, each once.
func (q *request) parseParameters() {
	for i, name := range q.route.pathParams {
		q.checkParam(name, q.pathArgs[i])
	}
	if q.head.RawQuery == "" {
		return
	}
	query, err := url.ParseQuery(q.head.RawQuery)
	if err != nil {
		q.addParamError("query", "cannot be parsed: "+err.Error())
	}
	q.query = query
	for _, name := range slices.Sorted(maps.Keys(query)) {
		switch values := query[name]; {
		case !slices.Contains(q.route.queryParams, name):
			q.addParamError(name, unknownParamDetail(q.route.queryParams))
		case len(values) > 1:
			q.addParamError(name, "must appear only once, but appears "+strconv.Itoa(len(values))+" times")
		default:
			if name == "sku" || name == "prefix" {
				values[0] = input.Name(values[0])
			}
			q.checkParam(name, values[0])
		}
	}
}

func (q *request) checkParam(name, value string) {
	if detail := input.Check(name, value, q.decoder.Plain); detail != "" {
		q.addParamError(name, detail)
	}
}

// unknownParamDetail says which parameters there are instead.
func unknownParamDetail(known []string) string {
	if len(known) == 0 {
		return "is unknown: this endpoint takes no parameters"
	}
	return "is unknown; known parameters: " + strings.Join(known, ", ")
}

// wantsStrongConsistency reports whether the client wants to see everything that was answered before.
func (q *request) wantsStrongConsistency() bool { return q.query.Has("consistency") }

// boolParam reports whether a parameter switches something on.
func (q *request) boolParam(name string) bool {
	return slices.Contains([]string{"1", "true"}, q.query.Get(name))
}
