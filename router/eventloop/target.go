package eventloop

import (
	"net/http"
	"net/url"
	"strings"
)

// isValidTarget reports whether a request target, from which url.ParseRequestURI has produced u, is one that all
// servers accept. That is a path, an HTTP URL with a host as clients send it to proxies, or the "*" of OPTIONS.
func isValidTarget(method, target string, u *url.URL) bool {
	switch {
	case target == "*":
		return method == http.MethodOptions
	case strings.HasPrefix(target, "/"):
		return true
	}
	return (u.Scheme == "http" || u.Scheme == "https") && u.User == nil && consistsOf(u.Host, hostChar)
}

// rejectInvalidTargets wraps the handler of server, so that it rejects the same targets as a loop.
func rejectInvalidTargets(server *http.Server) {
	handler := server.Handler
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !isValidTarget(r.Method, r.RequestURI, r.URL) {
			http.Error(w, "400 Bad Request: "+errRequestLine.Error(), http.StatusBadRequest)
			return
		}
		handler.ServeHTTP(w, r)
	})
}
