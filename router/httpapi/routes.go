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
	method string // GET answers HEAD too
	path   string // a segment in braces is a parameter; a last segment * is the rest
	op     string // the operation's name in metrics and in the OpenAPI document
	query  []string
	handle func(*call) error
	raw    func(*call) // instead of handle: writes its answer itself and knows its own parameters

	role  clusterconfig.Role                        // that a token needs; forgotten: an administrator's
	state func(context.Context, *call) (any, error) // reads what the operation changes, for the log; see audit.go
	sees  bool                                      // a token for some SKUs only is good for it: the operation compares them itself

	waits      bool // the body may ask for more time: without X-Timeout-Ms the router sets the deadline
	async      bool // handle does not wait for anything: it may return errPending
	body       bodyKind
	needsKey   bool // an Idempotency-Key is required
	lenient    bool // parameters are ignored
	repeatable bool // doing it again does no harm, even without a key
}

// bodyKind is what the body of a request is.
type bodyKind uint8

const (
	document bodyKind = iota // one JSON document
	optional                 // the same, or nothing
	list                     // a document with a list of items, which have their own idempotency keys
	table                    // a line for each item, and no JSON document
)

// endpoint is a route with what it takes to find it and to count its answers.
type endpoint struct {
	route
	segments []string
	params   []string            // those of the path
	seconds  prometheus.Observer // nil: of a rare operation, which has its series when it is used
	ended    *answerCounts
}

// routeTable finds the route of a request. It does not change once it is built.
type routeTable struct {
	fixed   map[string][]*endpoint // by path, of routes without a parameter
	dynamic []*endpoint
}

// newRouteTable builds the table of some routes.
func newRouteTable(routes []route, m *Metrics) *routeTable {
	t := &routeTable{fixed: make(map[string][]*endpoint)}
	for i := range routes {
		r := &endpoint{route: routes[i]}
		r.segments = strings.Split(r.path[1:], "/")
		for _, s := range r.segments {
			if strings.HasPrefix(s, "{") {
				r.params = append(r.params, strings.Trim(s, "{}"))
			}
		}
		r.ended = newAnswerCounts(r, m)
		if r.async || r.role == clusterconfig.RoleSell {
			r.seconds = m.seconds.WithLabelValues(r.op)
		}
		if strings.ContainsAny(r.path, "{*") {
			t.dynamic = append(t.dynamic, r)
		} else {
			t.fixed[r.path] = append(t.fixed[r.path], r)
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
	for _, r = range t.fixed[path] {
		if r.method == method {
			return r, args, ""
		}
		allow = addMethod(allow, r.method)
	}
	for _, r = range t.dynamic {
		args, ok := r.match(path)
		switch {
		case !ok:
		case r.method == method:
			return r, args, ""
		default:
			allow = addMethod(allow, r.method)
		}
	}
	return nil, args, allow
}

// addMethod adds a method to the value of an Allow header.
func addMethod(allow, method string) string {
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
