package httpapi

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"stockade/internal/testutil/openapitest"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/shard/cluster/clusterconfig"
)

// documentedRoleOrder lists the roles from the least to the most privileged. A public route has the empty role.
var documentedRoleOrder = []string{"", "monitor", "read", "sell", "stock", "staff", "admin"}

// readDocumentedRoles returns the role that the manual's table requires for each method and path.
func readDocumentedRoles(t *testing.T) map[string]string {
	t.Helper()
	_, table, _ := strings.Cut(testfile.Read(t, "../../docs/operations/security.md"), "\n## Routes of each role\n")
	roles := make(map[string]string)
	for _, row := range regexp.MustCompile("(?m)^\\| (?:None|`(\\w+)`) \\| `(.*)` \\|$").FindAllStringSubmatch(table, -1) {
		for name := range strings.SplitSeq(row[2], "`, `") {
			roles[name] = row[1]
		}
	}
	return roles
}

// TestEveryRouteHasADocumentedRole fails for a new route until the manual says who may use it. Do not move a released
// route to another role if existing tokens would gain or lose a permission.
func TestEveryRouteHasADocumentedRole(t *testing.T) {
	documented := readDocumentedRoles(t)
	routes := slices.Concat(allRoutes(true), allRoutes(false))
	for _, r := range routes {
		role, hasRow := documented[r.method+" "+r.path]
		if !hasRow {
			t.Errorf("%s %s is missing from the table of routes in docs/operations/security.md", r.method, r.path)
			continue
		}
		if want := strings.TrimPrefix(string(r.role), string(rolePublic)); role != want {
			t.Errorf("the manual gives %s %s the role %q, want %q as in the code", r.method, r.path, role, want)
		}
		if inOpenAPI := roleInOpenAPI(&r); inOpenAPI != role {
			t.Errorf("openapi.json gives %s %s the role %q, want %q as in the manual", r.method, r.path, inOpenAPI, role)
		}
	}
	for name := range documented {
		if !slices.ContainsFunc(routes, func(r route) bool { return r.method+" "+r.path == name }) {
			t.Errorf("the manual lists %s, want only routes that exist", name)
		}
	}
}

// roleInOpenAPI returns the role that the OpenAPI document requires for a route.
func roleInOpenAPI(r *route) string {
	path, method := openAPIPath(r.path), strings.ToLower(r.method)
	if r.op == opPprof {
		path, method = "/debug/pprof/{page}", "get" // The document has one entry for all profiles.
	}
	security, _ := loadOpenAPI().Resolve("/paths/" + openapitest.EscapePointerToken(path) + "/" + method + "/security")
	for _, role := range documentedRoleOrder[1:] {
		if strings.Contains(fmt.Sprint(security), "["+role+"]") {
			return role
		}
	}
	return ""
}

// testCredential is what a client presents.
type testCredential struct {
	name   string
	token  string // The name of one of the testTokens.
	tls    *tls.ConnectionState
	role   string // The role that the client must get, or "" if it is not authenticated.
	prefix string
}

// allCredentials returns each of the testTokens, and each kind of certificate.
func allCredentials() []testCredential {
	laptop := verifiedAs("laptop.example.com")
	all := []testCredential{
		{name: "a node's certificate", tls: verifiedAs("a.node.stockade"), role: "admin"},
		{name: "the certificate of all nodes", tls: verifiedAs("*.node.stockade"), role: "admin"},
		{name: "a router's certificate", tls: verifiedAs("r.router.stockade"), role: "admin"},
		{name: "a laptop's certificate", tls: laptop},
		{name: "a laptop's certificate and a token", tls: laptop, token: "reader", role: string(clusterconfig.RoleRead)},
	}
	for _, token := range testTokens {
		c := testCredential{name: "token " + token.Name, token: token.Name, prefix: token.SKUPrefix}
		if token.ExpiresAtMS == 0 {
			c.role = string(token.Role)
		}
		all = append(all, c)
	}
	return all
}

// denialOf returns the status with which a request for the path must be denied, or 0 if it is permitted.
func (c *testCredential) denialOf(r *endpoint, path, requiredRole string) int {
	switch {
	case requiredRole == "":
	case c.role == "":
		return http.StatusUnauthorized
	case slices.Index(documentedRoleOrder, c.role) < slices.Index(documentedRoleOrder, requiredRole):
		return http.StatusForbidden
	case c.prefix != "" && !r.handlerChecksSKUPrefix && !strings.Contains(path, "demo"),
		c.token == "other" && r.op != "nodes" && r.op != "events" && r.op != "undo_change" && r.op != "console_restricted",
		c.prefix != "" && (r.op == "list_skus" || r.op == opBulk):
		return http.StatusForbidden
	}
	return 0
}

// TestAuthorizationMatrix sends every request with every kind of credential. The manual specifies the required roles.
// A client without permission must get status 401 or 403, and its request must change nothing.
func TestAuthorizationMatrix(t *testing.T) {
	suite.Require(t, suite.Slow)
	documented := readDocumentedRoles(t)
	reached := make(map[string]bool)
	// Requests share a cluster until one of them changes its state.
	var h *harness
	var headers map[string]string
	var id, before string
	for _, row := range slices.Concat(validRequests, nonAPIRequests) {
		route := routeOf(httptest.NewRequest(row.method, row.path, nil))
		reached[route.method+route.path] = true
		isBatch := strings.HasSuffix(row.path, "/batch")
		for _, client := range allCredentials() {
			if h == nil || h.stateFingerprint() != before {
				h, headers = newHarnessWithTokens(t)
				id = h.do("POST", "/v1/reservations", reserveOneDemo, headers["boss"], "Idempotency-Key: order-1").wantReservation(http.StatusCreated).ID
				before = h.stateFingerprint()
			}
			var requestHeaders []string
			if header := headers[client.token]; header != "" {
				requestHeaders = append(requestHeaders, header)
			}
			if !isBatch {
				requestHeaders = append(requestHeaders, "Idempotency-Key: k")
			}
			withID := strings.NewReplacer(unknownReservationID, id)
			r := newRequest(row.method, withID.Replace(row.path), withID.Replace(row.body), requestHeaders...)
			r.TLS = client.tls
			a := h.send(r)
			got, want := a.StatusCode, client.denialOf(route, row.path, documented[route.method+" "+route.path])
			if isBatch && strings.Contains(string(a.body), `"status":403`) {
				got = http.StatusForbidden
			}
			if denied := got == http.StatusUnauthorized || got == http.StatusForbidden; denied != (want != 0) || denied && got != want {
				t.Errorf("%s %s with %s returned status %d, want %d (0 means permitted): %s", row.method, row.path, client.name, got, want, a.body)
			}
			if want != 0 && h.stateFingerprint() != before {
				t.Errorf("%s %s with %s was denied, but changed the state", row.method, row.path, client.name)
			}
		}
	}
	for _, r := range slices.Concat(allRoutes(true), allRoutes(false)) {
		if !reached[r.method+r.path] {
			t.Errorf("%s %s is not tested", r.method, r.path)
		}
	}
}
