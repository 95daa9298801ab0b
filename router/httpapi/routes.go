package httpapi

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/allocator"
	"stockade/router/access"
	"stockade/router/input"
	"stockade/shard/cluster/clusterconfig"
)

// route describes one operation of the API: its method and path, its handler, and the rules for its requests.
type route struct {
	method string // A GET route also serves HEAD.
	// A segment in braces is a parameter. A final * matches the rest of the path.
	path        string
	op          string // The operation's name in the metrics and the OpenAPI document.
	queryParams []string
	handle      func(*call) error
	// handleRaw replaces handle for a route that parses its own parameters and writes its own response.
	handleRaw func(*call)

	// The role that the token must have. If it is empty, any valid token is accepted.
	role clusterconfig.Role
	// The class under overload. Tests compare it with the route's commands, the OpenAPI document and haproxy.cfg.
	class allocator.Class
	// auditedConfig returns the part of the cluster configuration that the operation changes. It may be nil.
	auditedConfig func(*call, *clusterconfig.Cluster) any
	// The handler checks a token's SKU prefix itself, so restricted tokens may call it.
	handlerChecksSKUPrefix bool

	// Without X-Timeout-Ms, the request has no deadline, or the router derives one from the body.
	noDefaultTimeout bool
	// The handler may return errResponsePending, and its context has no timer. On the data port, it runs on the event
	// loop itself, instead of a goroutine.
	neverBlocks bool
	// The handler writes its response in parts, so an event loop lends its connection to net/http. The other handlers
	// of the data port must not use call.w or call.r.
	isStream bool

	body                   bodyKind
	acceptsLines           bool // The body can contain a cart, and may therefore be larger.
	requiresIdempotencyKey bool // The Idempotency-Key header is required.
	ignoresInvalidParams   bool // Invalid parameters and headers are ignored.
	idempotent             bool // A retry is harmless even without an idempotency key.
}

// isAdministrative reports whether the route requires a role above sell. The log and the audit log record the
// requests to such a route.
func (r *route) isAdministrative() bool { return r.role.Includes(roleStock) }

// isAudited reports whether the audit log can record a request to the route. A backup changes nothing, but is included.
// Its acknowledgment would only repeat that entry.
func (r *route) isAudited() bool {
	return r.isAdministrative() && (r.method != http.MethodGet || r.op == opBackup) && r.op != opAcknowledgeBackup
}

// quota returns the quota of a token's rate limit that the route's requests use. Of the actions, only those on
// reservations have a quota of their own.
func (r *route) quota() access.QuotaClass {
	if r.class == classAction && (r.role == roleSell || r.op == opRelease) {
		return access.ActionQuota
	}
	return access.GeneralQuota
}

// bodyKind is the kind of request body that a route accepts.
type bodyKind uint8

const (
	bodyJSON         bodyKind = iota // One JSON object.
	bodyOptionalJSON                 // One JSON object, null or an empty body.
	bodyBatch                        // A large JSON object with a list of items.
	bodyStockFile                    // A stock file in any supported format.
)

// endpoint is a route together with its parsed path and its metrics.
type endpoint struct {
	route
	segments   []string
	pathParams []string            // The names of the path parameters, in order.
	durations  prometheus.Observer // durations is nil for rare operations, whose series is created on first use.
	responses  *responseCounters
}

// routeTable finds the route of a request. It is immutable after construction.
type routeTable struct {
	byExactPath map[string][]*endpoint // The routes without parameters or wildcards.
	withPattern []*endpoint
}

// newRouteTable builds a routeTable, and creates the initial metric series of its routes.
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
		r.responses = newResponseCounters(r.op)
		if r.neverBlocks && !r.isAdministrative() || r.role == clusterconfig.RoleSell {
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

// pathArgs holds the values of a path's parameters, in order.
type pathArgs [2]string

// find returns the endpoint for a method and an escaped path, and the values of the path's parameters. If no route
// matches, r is nil and allow lists the methods that the path supports. allow is empty if the path is unknown.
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

// appendAllowedMethod adds a method to the value of an Allow header. GET also adds HEAD.
func appendAllowedMethod(allow, method string) string {
	if method == http.MethodGet {
		method = "GET, HEAD"
	}
	if allow == "" {
		return method
	}
	return allow + ", " + method
}

// match reports whether an escaped path matches the route's pattern, and returns the values of its parameters.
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
			unescaped = input.SKUFromPathSegment(unescaped)
		}
		args[n] = unescaped
		n++
	}
	return args, !more
}
