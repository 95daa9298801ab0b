package httpapi

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/suite"
	"stockade/router/access"
	"stockade/router/api"
	"stockade/router/problems"
	"stockade/shard/cluster/clusterconfig"
)

// testTokens are the clients of the tests. The first four have no valid token, and the next six have one role
// each. The last two are administrators with a SKU prefix: that of "own" covers the SKU demo, and that of "other"
// covers no existing SKU.
var testTokens = []clusterconfig.Token{
	{Name: "none"}, {Name: "wrong"}, {Name: "revoked"}, {Name: "expired", Role: clusterconfig.RoleAdmin, ExpiresAtMS: 1},
	{Name: "wall", Role: clusterconfig.RoleMonitor},
	{Name: "reader", Role: clusterconfig.RoleRead}, {Name: "seller", Role: clusterconfig.RoleSell}, {Name: "store", Role: clusterconfig.RoleStock},
	{Name: "clerk", Role: clusterconfig.RoleStaff}, {Name: "boss", Role: clusterconfig.RoleAdmin},
	{Name: "own", Role: clusterconfig.RoleAdmin, SKUPrefix: "de"}, {Name: "other", Role: clusterconfig.RoleAdmin, SKUPrefix: "x:"},
}

// newHarnessWithTokens returns a harness whose cluster has the testTokens, and their Authorization headers by name.
func newHarnessWithTokens(t *testing.T) (h *harness, headers map[string]string) {
	h, headers = newHarness(t), map[string]string{"wrong": "Authorization: Bearer stk_boss_AAAA"}
	for _, token := range testTokens {
		if token.Name == "none" || token.Name == "wrong" {
			continue
		}
		var secret string
		secret, token.Hash = access.GenerateToken(token.Name)
		headers[token.Name] = "Authorization: Bearer " + secret
		if token.Role != "" {
			h.members.cluster.Tokens = append(h.members.cluster.Tokens, token)
		}
	}
	slices.SortFunc(h.members.cluster.Tokens, func(a, b clusterconfig.Token) int { return strings.Compare(a.Name, b.Name) })
	return h, headers
}

// TestTwoAuthorizationHeadersAreRejected checks that a request with two Authorization headers is rejected, although
// each is valid.
func TestTwoAuthorizationHeadersAreRejected(t *testing.T) {
	h, headers := newHarnessWithTokens(t)
	h.do("POST", "/v1/reservations", reserveOneDemo, headers["seller"], headers["boss"]).
		wantProblem(http.StatusUnauthorized, problems.Unauthorized)
}

// stateFingerprint returns a string that changes whenever a shard receives a command or the cluster configuration
// changes.
func (h *harness) stateFingerprint() string {
	return fmt.Sprintf("%d %p", h.shards.AppliedCommandCount(), h.members.Cluster())
}

// nonAPIRequests has a request for each route that validRequests does not cover.
var nonAPIRequests = []struct{ method, path, body string }{
	{"GET", "/", ""}, {"GET", "/livez", ""}, {"GET", "/readyz", ""}, {"GET", "/startupz", ""}, {"GET", "/openapi.json", ""},
	{"GET", "/problems", ""}, {"GET", "/problems/forbidden", ""}, {"GET", "/metrics", ""}, {"GET", "/console/app.js", ""}, {"GET", "/console/stream", ""},
	{"GET", "/debug/pprof/", ""}, {"GET", "/debug/pprof/cmdline", ""}, {"GET", "/debug/pprof/profile", ""}, {"GET", "/debug/pprof/trace", ""},
	{"GET", "/debug/pprof/symbol", ""}, {"POST", "/debug/pprof/symbol", ""},
}

// TestStaffChangesAreAudited checks that the changes of a staff token are logged, including bulk changes.
func TestStaffChangesAreAudited(t *testing.T) {
	h, headers := newHarnessWithTokens(t)
	h.do("POST", "/v1/skus/mug/pause", "", headers["clerk"]).wantStatus(http.StatusOK)
	h.do("POST", "/v1/bulk", `{"skus":["demo"],"paused":true}`, headers["clerk"]).wantStatus(http.StatusOK)
	if strings.Count(h.log.String(), `who="token clerk"`) != 2 {
		t.Errorf("the log is %s, want the pause and the bulk change", h.log)
	}
}

// TestStreamsEndWhenTokenIsRevoked checks that a stream sends nothing more after its token has been revoked.
func TestStreamsEndWhenTokenIsRevoked(t *testing.T) {
	h, headers := newHarnessWithTokens(t)
	for _, path := range []string{"/console/stream", "/v1/events"} {
		cluster := h.members.Cluster()
		r := newRequest("GET", path, "", headers["reader"])
		revoke := &flushHookRecorder{ResponseRecorder: httptest.NewRecorder(), onFlush: func() {
			h.members.mu.Lock()
			defer h.members.mu.Unlock()
			next := *cluster
			next.Tokens = slices.DeleteFunc(slices.Clone(cluster.Tokens), func(t clusterconfig.Token) bool { return t.Name == "reader" })
			h.members.cluster = &next
		}}
		handler := h.admin
		if isForDataPort(r) {
			handler = h.data
		}
		serveInCurrentMode(t, handler, revoke, r) // This returns when the stream ends.
		if revoke.flushes != 1 {
			t.Errorf("%s sent %d parts, want 1", path, revoke.flushes)
		}
		h.members.cluster = cluster
	}
}

// flushHookRecorder is a response recorder that counts the flushes of a stream, and calls a hook on each.
type flushHookRecorder struct {
	*httptest.ResponseRecorder
	onFlush func()
	flushes int
}

// Flush implements http.Flusher.
func (r *flushHookRecorder) Flush() {
	r.flushes++
	r.onFlush()
}

// verifiedAs returns the state of a connection whose client has a verified certificate with the given DNS name.
func verifiedAs(dnsName string) *tls.ConnectionState {
	commonName, _, _ := strings.Cut(dnsName, ".")
	cert := &x509.Certificate{Subject: pkix.Name{CommonName: commonName}, DNSNames: []string{dnsName}}
	return &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{cert}}}
}

// TestClusterCertificateReplacesToken checks that a client with a certificate of the cluster needs no token, and
// that no client needs one while the cluster has no tokens.
func TestClusterCertificateReplacesToken(t *testing.T) {
	h, _ := newHarnessWithTokens(t)
	r := httptest.NewRequest(http.MethodGet, "/v1/cluster/tokens", nil)
	r.TLS = &tls.ConnectionState{}
	h.send(r).wantProblem(http.StatusUnauthorized, problems.Unauthorized)
	r.TLS = verifiedAs("laptop.example.com")
	h.send(r).wantProblem(http.StatusUnauthorized, problems.Unauthorized)
	r.TLS = verifiedAs("a.node.stockade")
	h.send(r).wantStatus(http.StatusOK)
	if !strings.Contains(h.log.String(), `who="certificate a"`) {
		t.Errorf("the log is %s, want it to name the certificate", h.log)
	}
	newHarness(t).do("GET", "/v1/cluster/tokens", "").wantStatus(http.StatusOK)
}

// TestLogNamesCertificateIfTokenIsInsufficient sends requests with both a certificate and a token.
func TestLogNamesCertificateIfTokenIsInsufficient(t *testing.T) {
	const stopSales, bulkPause = "/v1/cluster/stop-sales", `{"skus":["demo"],"paused":true}`
	for _, tt := range []struct {
		token, path, body string
		isExpired         bool
		want              string
	}{
		{token: "clerk", path: stopSales, want: "token clerk"},
		{token: "clerk", path: stopSales, isExpired: true, want: "certificate a"},
		{token: "reader", path: stopSales, want: "certificate a"},
		{token: "other", path: stopSales, want: "certificate a"},
		{token: "clerk", path: "/v1/bulk", body: bulkPause, want: "token clerk"},
		{token: "store", path: "/v1/bulk", body: bulkPause, want: "certificate a"},
	} {
		h, headers := newHarnessWithTokens(t)
		if tt.isExpired {
			for i := range h.members.cluster.Tokens {
				h.members.cluster.Tokens[i].ExpiresAtMS = 1
			}
		}
		r := httptest.NewRequest(http.MethodPost, tt.path, strings.NewReader(tt.body))
		r.Header.Set("Authorization", strings.TrimPrefix(headers[tt.token], "Authorization: "))
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set("Idempotency-Key", "k")
		r.TLS = verifiedAs("a.node.stockade")
		h.send(r).wantStatus(http.StatusOK)
		if !strings.Contains(h.log.String(), `who="`+tt.want+`"`) {
			t.Errorf("%s with token %s logged %s, want it to name %s", tt.path, tt.token, h.log, tt.want)
		}
	}
}

// TestPlaintextClientsCannotChangeAccess checks that a node with TLS certificates rejects token changes and
// restores over plaintext.
func TestPlaintextClientsCannotChangeAccess(t *testing.T) {
	h := newHarness(t)
	h.admin.(*portHandler).AllowsPlaintext = true
	for _, row := range [][3]string{
		{"PUT", "/v1/cluster/tokens/shop", `{"role":"admin","sha256":"` + strings.Repeat("00", 32) + `"}`},
		{"DELETE", "/v1/cluster/tokens/shop", ""}, {"POST", "/v1/cluster/restore", "a backup"},
	} {
		before := h.stateFingerprint()
		h.do(row[0], row[1], row[2]).wantProblem(http.StatusForbidden, problems.Forbidden)
		if h.stateFingerprint() != before {
			t.Errorf("%s %s was denied, but changed the state", row[0], row[1])
		}
	}
	r := newRequest("PUT", "/v1/cluster/tokens/shop", `{"role":"admin","sha256":"`+strings.Repeat("00", 32)+`"}`)
	r.TLS = &tls.ConnectionState{}
	h.send(r).wantStatus(http.StatusCreated)
}

// TestRestrictedTokenInBatches checks that a token with a SKU prefix is denied only for the batch items outside
// that prefix.
func TestRestrictedTokenInBatches(t *testing.T) {
	h, headers := newHarnessWithTokens(t)
	mug := strings.Replace(reserveOneDemo, "demo", "mug", 1)
	ids := make([]string, 2)
	for i, body := range []string{reserveOneDemo, mug} {
		ids[i] = h.do("POST", "/v1/reservations", body, headers["boss"]).wantReservation(http.StatusCreated).ID
	}
	for path, body := range map[string]string{
		"/v1/reservations/batch": `{"reservations":[` + mug + `,` + reserveOneDemo + `]}`,
		"/v1/actions/batch":      `{"actions":[{"op":"confirm","id":"` + ids[1] + `"},{"op":"confirm","id":"` + ids[0] + `"},{"op":"return","id":"` + unknownReservationID + `","idempotency_key":"k","lines":[{"sku":"mug","quantity":1}]}]}`,
	} {
		var got api.BatchAnswer
		h.do("POST", path, body, headers["own"]).wantStatus(http.StatusOK).decode(&got)
		for i, r := range got.Results {
			if foreign := i != 1; foreign != (r.Problem != nil && r.Problem.Code == problems.Forbidden) {
				t.Errorf("%s, item %d: got %+v, want forbidden: %t", path, i, r, foreign)
			}
		}
	}
	h.do("GET", "/v1/reservations/"+ids[1], "", headers["own"]).wantProblem(http.StatusForbidden, problems.Forbidden)
	h.do("GET", "/v1/skus?prefix=demo", "", headers["own"]).wantStatus(http.StatusOK)
	h.do("POST", "/v1/reservations", `{"lines":[{"sku":"demo","quantity":1},{"sku":"mug","quantity":1}]}`, headers["own"]).wantProblem(http.StatusForbidden, problems.Forbidden)
}

func TestTokenRateLimit(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		for _, path := range []string{"/v1/reservations/batch", "/v1/skus/import"} { // Each item counts as one request.
			h, headers := newHarnessWithTokens(t)
			h.members.cluster.Tokens[0].RateLimit = 3 // This is the token "boss".
			body := `{"sku":"a1","on_hand":1}` + "\n" + `{"sku":"a2","on_hand":1}` + "\n" + `{"sku":"a3","on_hand":1}`
			if strings.HasSuffix(path, "batch") {
				body = `{"reservations":[` + reserveOneDemo + `,` + reserveOneDemo + `,` + reserveOneDemo + `]}`
			}
			h.do("POST", path, body, headers["boss"]).wantStatus(http.StatusOK)
			h.do("GET", "/v1/nodes", "", headers["boss"]).wantProblem(http.StatusTooManyRequests, problems.RateLimited)
		}
		h, headers := newHarnessWithTokens(t)
		h.members.cluster.Tokens[0].RateLimit = 1 // This is the token "boss".
		first := h.do("GET", "/v1/nodes", "", headers["boss"]).wantStatus(http.StatusOK)
		if got := first.Header.Get("RateLimit") + " " + first.Header.Get("RateLimit-Policy"); got != `"requests";r=0 "requests";q=1;w=1` {
			t.Errorf("the RateLimit headers are %s, want none remaining of 1 per second", got)
		}
		asked := h.shardRequestCount()
		a := h.do("POST", "/v1/reservations", reserveOneDemo, headers["boss"])
		if p := a.wantProblem(http.StatusTooManyRequests, problems.RateLimited); !p.Retryable || a.Header.Get("Retry-After") != "1" || h.shardRequestCount() != asked {
			t.Errorf("got %+v with headers %v, want a retryable problem with Retry-After: 1 and no shard request", p, a.Header)
		}
	})
}

// TestActionsHaveTheirOwnQuota checks that polling and actions on reservations cannot use up each other's quota.
func TestActionsHaveTheirOwnQuota(t *testing.T) {
	suite.Require(t, suite.Slow)
	actions := strings.Fields("actions_batch cancel cancel_key cancel_shipment change confirm exchange extend release return ship")
	// The quota recovers by one request per second, so an overdraft of 1,000 requests outlasts the test.
	overdrafts := map[bool][2]string{
		false: {"/v1/reservations/batch", `{"reservations":[{}` + strings.Repeat(",{}", 999) + `]}`},
		true:  {"/v1/actions/batch", `{"actions":[{}` + strings.Repeat(",{}", 999) + `]}`},
	}
	for actionsUsedUp, batch := range overdrafts {
		h, headers := newHarnessWithTokens(t)
		for _, row := range validRequests {
			op := routeOf(httptest.NewRequest(row.method, row.path, nil)).op
			isAction := slices.Contains(actions, op)
			if !isAction && op != "admission" && op != opReserve && op != opReserveBatch && op != opGetReservation {
				continue
			}
			for _, limit := range []int{0, 1} { // A change of the limit refills both quotas.
				cluster := *h.members.cluster
				cluster.Tokens = slices.Clone(cluster.Tokens)
				cluster.Tokens[0].RateLimit = limit // This is the token "boss".
				h.members.cluster = &cluster
				h.do("POST", batch[0], batch[1], headers["boss"]).wantStatus(http.StatusOK)
			}
			limited := h.do(row.method, row.path, row.body, headers["boss"]).StatusCode == http.StatusTooManyRequests
			if limited != (isAction == actionsUsedUp) {
				t.Errorf("after a large request to %s, %s is rate limited: %t, want %t", batch[0], op, limited, !limited)
			}
		}
	}
}

// TestTokenLifecycle creates, changes and revokes tokens, and checks that an unrestricted admin token always
// remains.
func TestTokenLifecycle(t *testing.T) {
	h := newHarness(t)
	const boss, shop = "/v1/cluster/tokens/boss", "/v1/cluster/tokens/shop"
	put := func(path, role, token string, headers ...string) *testResponse {
		_, hash := access.GenerateToken("x")
		if token != "" {
			secret, sum := access.GenerateToken(token)
			hash, headers = sum, append(headers, "X-Secret: "+secret)
		}
		a := h.do("PUT", path, `{"role":"`+role+`","sha256":"`+hex.EncodeToString(hash)+`"}`, headers...)
		a.Request = &http.Request{Header: http.Header{}}
		for _, line := range headers {
			if secret, ok := strings.CutPrefix(line, "X-Secret: "); ok {
				a.Request.Header.Set("Authorization", "Bearer "+secret)
			}
		}
		return a
	}
	// The first token must be an unrestricted admin token, because only such a token can manage tokens.
	h.do("PUT", boss, `{"role":"admin","sku_prefix":"a","sha256":"`+strings.Repeat("00", 32)+`"}`).
		wantProblem(http.StatusConflict, problems.ClusterChangeRejected)
	put(shop, "sell", "").wantProblem(http.StatusConflict, problems.ClusterChangeRejected)
	asAdmin := "Authorization: " + put(boss, "admin", "boss", "If-None-Match: *").wantStatus(http.StatusCreated).Request.Header.Get("Authorization")
	put(shop, "sell", "").wantProblem(http.StatusUnauthorized, problems.Unauthorized)
	put(shop, "sell", "", asAdmin).wantStatus(http.StatusCreated)
	put(shop, "read", "", asAdmin, "If-None-Match: *").wantProblem(http.StatusConflict, problems.ClusterChangeRejected)
	h.do("PUT", shop, `{"role":"sell","sku_prefix":"a","requests_per_second":7}`, asAdmin).wantStatus(http.StatusOK)
	var all api.Tokens
	h.do("GET", "/v1/cluster/tokens", "", asAdmin).wantStatus(http.StatusOK).decode(&all)
	if want := []api.Token{{Name: "boss", Role: "admin"}, {Name: "shop", Role: "sell", SKUPrefix: "a", RequestsPerSecond: 7}}; !slices.Equal(all.Tokens, want) {
		t.Errorf("the tokens are %+v, want %+v", all, want)
	}
	h.do("PUT", boss, `{"role":"sell"}`, asAdmin).wantProblem(http.StatusConflict, problems.ClusterChangeRejected)
	h.do("DELETE", boss, "", asAdmin).wantProblem(http.StatusConflict, problems.ClusterChangeRejected)
	h.do("DELETE", shop, "", asAdmin).wantStatus(http.StatusNoContent)
	h.do("DELETE", shop, "", asAdmin).wantProblem(http.StatusNotFound, problems.TokenNotFound)
	h.do("PUT", shop, `{"role":"sell"}`, asAdmin).wantProblem(http.StatusNotFound, problems.TokenNotFound)
}

// TestTokenExpiryAndLastUse checks that an expired token is rejected, that the last admin token cannot expire, and
// that the token list shows each token's last use.
func TestTokenExpiryAndLastUse(t *testing.T) {
	h, headers := newHarnessWithTokens(t)
	h.enableAuditLog()
	const expired = `,"expires_at":"2020-01-01T00:00:00Z"}`
	h.do("GET", "/v1/cluster", "", headers["seller"]).wantStatus(http.StatusOK)
	h.do("PUT", "/v1/cluster/tokens/seller", `{"role":"sell"`+expired, headers["boss"]).wantStatus(http.StatusOK)
	h.do("GET", "/v1/cluster", "", headers["seller"]).wantProblem(http.StatusUnauthorized, problems.Unauthorized)
	h.do("PUT", "/v1/cluster/tokens/boss", `{"role":"admin"`+expired, headers["boss"]).wantProblem(http.StatusConflict, problems.ClusterChangeRejected)
	var all api.Tokens
	h.do("GET", "/v1/cluster/tokens", "", headers["boss"]).decode(&all)
	for _, k := range all.Tokens {
		if used := k.Name == "boss" || k.Name == "seller"; used != (k.LastUsedAt != 0) || used != (k.LastUsedFrom == "192.0.2.1") {
			t.Errorf("got token %+v, want a last use from 192.0.2.1: %t", k, used)
		}
	}
}
