package httpapi

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/router/httpapi/input"
	"stockade/shard/cluster/clusterconfig"
)

// route is one operation of the API: the method and path it answers, and how.
type route struct {
	method      string // GET answers HEAD too
	path        string // a segment in braces is a parameter; a last segment * is the rest
	op          string // the operation's name in metrics and in the OpenAPI document
	queryParams []string
	handle      func(*call) error
	handleRaw   func(*call) // instead of handle: writes its answer itself and knows its own parameters

	role            clusterconfig.Role                        // that a token needs; forgotten: an administrator's
	readState       func(context.Context, *call) (any, error) // reads what the operation changes, for the log; see audit.go
	checksSKUPrefix bool                                      // a token for some SKUs only is good for it: the operation compares them itself

	noDefaultTimeout bool // the body may ask for more time: without X-Timeout-Ms the router sets the deadline
	async            bool // handle does not wait for anything: it may return errResponsePending
	body             bodyKind
	requiresKey      bool // an Idempotency-Key is required
	ignoresParams    bool // parameters are ignored
	idempotent       bool // doing it again does no harm, even without a key
}

// bodyKind is what the body of a request is.
type bodyKind uint8

const (
	bodyJSON         bodyKind = iota // one JSON document
	bodyOptionalJSON                 // the same, or nothing
	bodyBatch                        // a document with a list of items, which have their own idempotency keys
	bodyStockFile                    // a line for each item, and no JSON document
)

// endpoint is a route with what it takes to find it and to count its answers.
type endpoint struct {
	route
	segments   []string
	pathParams []string            // those of the path
	durations  prometheus.Observer // nil: of a rare operation, which has its series when it is used
	responses  *responseCounters
}

// routeTable finds the route of a request. It does not change once it is built.
type routeTable struct {
	byExactPath map[string][]*endpoint // by path, of routes without a parameter
	withPattern []*endpoint
}

// newRouteTable builds the table of some routes.
func newRouteTable(routes []route, m *Metrics) *routeTable {
	t := &routeTable{byExactPath: make(map[string][]*endpoint)}
	for i := range routes {
		r := &endpoint{route: routes[i]}
		r.segments = strings.Split(r.path[1:], "/")
		for _, s := range r.segments {
			if strings.HasPrefix(s, "{") {
				r.pathParams = append(r.pathParams, strings.Trim(s, "{}"))
			}
		}
		r.responses = newResponseCounters(r, m)
		if r.async || r.role == clusterconfig.RoleSell {
			r.durations = m.durations.WithLabelValues(r.op)
		}
		if strings.ContainsAny(r.path, "{*") {
			t.withPattern = append(t.withPattern, r)
		} else {
			t.byExactPath[r.path] = append(t.byExactPath[r.path], r)
		}
	}
	return t
}

// pathArgs are the parameters of a path, in their order.
type pathArgs [2]string

// find gives the route for a method and an escaped path, and the path's
// parameters. Without a route, allow lists the methods that the path takes; it
// is empty when the path is not known at all.
func (t *routeTable) find(method, path string) (r *endpoint, args pathArgs, allow string) {
	if method == http.MethodHead {
		method = http.MethodGet
	}
	for _, r = range t.byExactPath[path] {
		if r.method == method {
			return r, args, ""
		}
		allow = appendAllowedMethod(allow, r.method)
	}
	for _, r = range t.withPattern {
		args, ok := r.match(path)
		switch {
		case !ok:
		case r.method == method:
			return r, args, ""
		default:
			allow = appendAllowedMethod(allow, r.method)
		}
	}
	return nil, args, allow
}

// appendAllowedMethod adds a method to the value of an Allow header.
func appendAllowedMethod(allow, method string) string {
	if method == http.MethodGet {
		method = "GET, HEAD"
	}
	if allow == "" {
		return method
	}
	return allow + ", " + method
}

// match reports whether an escaped path is the route's, and gives its parameters.
func (r *endpoint) match(path string) (args pathArgs, ok bool) {
	rest, more := strings.CutPrefix(path, "/")
	if !more {
		return args, false
	}
	n := 0
	for _, want := range r.segments {
		if want == "*" {
			return args, more
		}
		if !more {
			return args, false
		}
		var segment string
		segment, rest, more = strings.Cut(rest, "/")
		if want[:1] != "{" {
			if segment != want {
				return args, false
			}
			continue
		}
		unescaped, err := url.PathUnescape(segment)
		if err != nil || unescaped == "" {
			return args, false
		}
		if want == "{sku}" {
			unescaped = input.PathName(unescaped)
		}
		args[n], n = unescaped, n+1
	}
	return args, !more
}
