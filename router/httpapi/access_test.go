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

	"stockade/internal/testutil/openapitest"
	"stockade/router/access"
	"stockade/router/api"
	"stockade/router/httpapi/problems"
	"stockade/shard/cluster/clusterconfig"
)

// The senders of the tests below: three without a valid token, one for each role, and two administrators for
// a part of the SKUs, of which the second one's does not exist.
var senders = []clusterconfig.Token{
	{Name: "none"}, {Name: "wrong"}, {Name: "revoked"},
	{Name: "reader", Role: clusterconfig.RoleRead}, {Name: "seller", Role: clusterconfig.RoleSell}, {Name: "store", Role: clusterconfig.RoleStock}, {Name: "boss", Role: clusterconfig.RoleAdmin},
	{Name: "own", Role: clusterconfig.RoleAdmin, SKUPrefix: "de"}, {Name: "other", Role: clusterconfig.RoleAdmin, SKUPrefix: "x:"},
}

// withTokens gives a harness with the senders' tokens, and their Authorization headers by name.
func withTokens(t *testing.T) (h *harness, headers map[string]string) {
	h, headers = newHarness(t), map[string]string{"wrong": "Authorization: Bearer stk_boss_AAAA"}
	for _, token := range senders {
		if token.Name == "none" || token.Name == "wrong" {
			continue
		}
		var secret string
		secret, token.Hash = access.NewSecret(token.Name)
		headers[token.Name] = "Authorization: Bearer " + secret
		if token.Role != "" {
			h.members.cluster.Tokens = append(h.members.cluster.Tokens, token)
		}
	}
	slices.SortFunc(h.members.cluster.Tokens, func(a, b clusterconfig.Token) int { return strings.Compare(a.Name, b.Name) })
	return h, headers
}

// TestTwoTokens checks that a request with two Authorization headers is rejected, although each is valid.
func TestTwoTokens(t *testing.T) {
	h, headers := withTokens(t)
	h.do("POST", "/v1/reservations", oneDemo, headers["seller"], headers["boss"]).
		problem(http.StatusUnauthorized, problems.Unauthorized)
}

// state is all that a request can change.
func (h *harness) state() string {
	return fmt.Sprintf("%d %p", h.shards.Commands(), h.members.Cluster())
}

// otherPages are requests beside goodRequests: with them there is one for each route.
var otherPages = []struct{ method, path, body string }{
	{"GET", "/", ""}, {"GET", "/livez", ""}, {"GET", "/readyz", ""}, {"GET", "/startupz", ""}, {"GET", "/openapi.json", ""},
	{"GET", "/problems", ""}, {"GET", "/problems/forbidden", ""}, {"GET", "/metrics", ""}, {"GET", "/console/app.js", ""}, {"GET", "/console/stream", ""},
	{"GET", "/debug/pprof/", ""}, {"GET", "/debug/pprof/cmdline", ""}, {"GET", "/debug/pprof/profile", ""}, {"GET", "/debug/pprof/trace", ""},
	{"GET", "/debug/pprof/symbol", ""}, {"POST", "/debug/pprof/symbol", ""},
}

// TestWhoMayDoWhat sends every request by every sender. The API's description says which role each needs. Who
// may not gets 401 or 403, and has changed nothing.
func TestWhoMayDoWhat(t *testing.T) {
	roles := []string{"", "read", "sell", "stock", "admin"}
	reached := make(map[string]bool)
	for _, row := range slices.Concat(goodRequests, otherPages) {
		route := routeOf(httptest.NewRequest(row.method, row.path, nil))
		reached[route.method+route.path] = true
		path, method := docPath(route.path), strings.ToLower(row.method)
		if route.op == opPprof {
			path, method = "/debug/pprof/{page}", "get" // the document has one entry for all of them
		}
		security, _ := loadDoc().At("/paths/" + openapitest.Escape(path) + "/" + method + "/security")
		need := roles[1+slices.IndexFunc(roles[1:], func(r string) bool { return strings.Contains(fmt.Sprint(security), "["+r+"]") })]
		for _, from := range senders {
			h, headers := withTokens(t)
			h.upgrade()
			id := h.do("POST", "/v1/reservations", oneDemo, headers["boss"], "Idempotency-Key: order-1").reservation(http.StatusCreated).ID
			before := h.state()
			with := []string{"X-Timeout-Ms: 1000"}
			if header := headers[from.Name]; header != "" {
				with = append(with, header)
			}
			if !strings.HasSuffix(row.path, "/batch") {
				with = append(with, "Idempotency-Key: k")
			}
			a := h.do(row.method, strings.Replace(row.path, anID, id, 1), strings.Replace(row.body, anID, id, 1), with...)
			want := 0
			switch {
			case need == "":
			case from.Role == "":
				want = http.StatusUnauthorized
			case slices.Index(roles, string(from.Role)) < slices.Index(roles, need):
				want = http.StatusForbidden
			case from.SKUPrefix != "" && !route.sees && !strings.Contains(row.path, "demo"), from.Name == "other" && route.op != "nodes" && route.op != "events" && route.op != "undo_change", from.SKUPrefix != "" && (route.op == "list_skus" || route.op == opBulk):
				want = http.StatusForbidden
			}
			got := a.StatusCode
			if strings.HasSuffix(row.path, "/batch") && strings.Contains(string(a.body), `"status":403`) {
				got = http.StatusForbidden
			}
			if refused := got == http.StatusUnauthorized || got == http.StatusForbidden; refused != (want != 0) || refused && got != want {
				t.Errorf("%s %s by %s: %d, want %d: %s", row.method, row.path, from.Name, got, want, a.body)
			}
			if want != 0 && h.state() != before {
				t.Errorf("%s %s by %s was refused, and did something", row.method, row.path, from.Name)
			}
		}
	}
	for _, r := range append(allRoutes(true), allRoutes(false)...) {
		if !reached[r.method+r.path] {
			t.Errorf("%s %s is not tested", r.method, r.path)
		}
	}
}

// TestStreamsEndWithTheirToken: who streams when his token is revoked, or is good for less, gets nothing more.
func TestStreamsEndWithTheirToken(t *testing.T) {
	h, headers := withTokens(t)
	for _, path := range []string{"/console/stream", "/v1/events"} {
		cluster := h.members.Cluster()
		r := newRequest("GET", path, "", headers["reader"])
		revoke := &revoking{ResponseRecorder: httptest.NewRecorder(), flushed: func() {
			h.members.mu.Lock()
			defer h.members.mu.Unlock()
			next := *cluster
			next.Tokens = slices.DeleteFunc(slices.Clone(cluster.Tokens), func(t clusterconfig.Token) bool { return t.Name == "reader" })
			h.members.cluster = &next
		}}
		handler := h.ops
		if onData(r) {
			handler = h.data
		}
		serve(handler, revoke, r) // it returns
		if revoke.flushes != 1 {
			t.Errorf("%s: %d parts were sent", path, revoke.flushes)
		}
		h.members.cluster = cluster
	}
}

// revoking is a client of a stream to which something happens after the first part.
type revoking struct {
	*httptest.ResponseRecorder
	flushed func()
	flushes int
}

// Flush implements http.Flusher.
func (r *revoking) Flush() {
	r.flushes++
	r.flushed()
}

// TestCertificate: who has a certificate of the cluster needs no token, and without tokens nobody does.
func TestCertificate(t *testing.T) {
	h, _ := withTokens(t)
	r := httptest.NewRequest(http.MethodGet, "/v1/cluster/tokens", nil)
	r.TLS = &tls.ConnectionState{}
	h.send(r).problem(http.StatusUnauthorized, problems.Unauthorized)
	r.TLS.VerifiedChains = [][]*x509.Certificate{{{Subject: pkix.Name{CommonName: "a"}}}}
	h.send(r).want(http.StatusOK)
	if !strings.Contains(h.log.String(), `who="certificate a"`) {
		t.Errorf("the log does not say who it was: %s", h.log)
	}
	newHarness(t).do("GET", "/v1/cluster/tokens", "").want(http.StatusOK)
}

// TestPlainClientsLeaveNothing: while a cluster turns secure, who speaks no TLS changes nothing that gives access.
func TestPlainClientsLeaveNothing(t *testing.T) {
	h := newHarness(t)
	h.ops.(*app).Plain = true
	for _, row := range [][3]string{
		{"PUT", "/v1/cluster/tokens/shop", `{"role":"admin","sha256":"` + strings.Repeat("00", 32) + `"}`},
		{"DELETE", "/v1/cluster/tokens/shop", ""}, {"POST", "/v1/cluster/restore", "a backup"},
	} {
		before := h.state()
		h.do(row[0], row[1], row[2]).problem(http.StatusForbidden, problems.Forbidden)
		if h.state() != before {
			t.Errorf("%s %s was refused, and did something", row[0], row[1])
		}
	}
	r := newRequest("PUT", "/v1/cluster/tokens/shop", `{"role":"admin","sha256":"`+strings.Repeat("00", 32)+`"}`)
	r.TLS = &tls.ConnectionState{}
	h.send(r).want(http.StatusCreated)
}

// TestPartsOfBatches: a token for some SKUs does with a batch what it may, and no more.
func TestPartsOfBatches(t *testing.T) {
	h, headers := withTokens(t)
	mug := strings.Replace(oneDemo, "demo", "mug", 1)
	ids := make([]string, 2)
	for i, body := range []string{oneDemo, mug} {
		ids[i] = h.do("POST", "/v1/reservations", body, headers["boss"]).reservation(http.StatusCreated).ID
	}
	for path, body := range map[string]string{
		"/v1/reservations/batch": `{"reservations":[` + mug + `,` + oneDemo + `]}`,
		"/v1/actions/batch":      `{"actions":[{"op":"confirm","id":"` + ids[1] + `"},{"op":"confirm","id":"` + ids[0] + `"},{"op":"return","id":"` + anID + `","idempotency_key":"k","lines":[{"sku":"mug","quantity":1}]}]}`,
	} {
		var got api.BatchAnswer
		h.do("POST", path, body, headers["own"]).want(http.StatusOK).decode(&got)
		for i, r := range got.Results {
			if foreign := i != 1; foreign != (r.Problem != nil && r.Problem.Code == problems.Forbidden) {
				t.Errorf("%s, item %d: %+v", path, i, r)
			}
		}
	}
	h.do("GET", "/v1/reservations/"+ids[1], "", headers["own"]).problem(http.StatusForbidden, problems.Forbidden)
	h.do("GET", "/v1/skus?prefix=demo", "", headers["own"]).want(http.StatusOK)
	h.do("POST", "/v1/reservations", `{"lines":[{"sku":"demo","quantity":1},{"sku":"mug","quantity":1}]}`, headers["own"]).problem(http.StatusForbidden, problems.Forbidden)
}

func TestTokenLimit(t *testing.T) {
	for _, path := range []string{"/v1/reservations/batch", "/v1/skus/import"} { // as many as their items
		h, headers := withTokens(t)
		h.members.cluster.Tokens[0].Limit = 3 // boss
		body := `{"sku":"a1","on_hand":1}` + "\n" + `{"sku":"a2","on_hand":1}` + "\n" + `{"sku":"a3","on_hand":1}`
		if strings.HasSuffix(path, "batch") {
			body = `{"reservations":[` + oneDemo + `,` + oneDemo + `,` + oneDemo + `]}`
		}
		h.do("POST", path, body, headers["boss"]).want(http.StatusOK)
		h.do("GET", "/v1/nodes", "", headers["boss"]).problem(http.StatusTooManyRequests, problems.RateLimited)
	}
	h, headers := withTokens(t)
	h.members.cluster.Tokens[0].Limit = 1 // boss
	first := h.do("GET", "/v1/nodes", "", headers["boss"]).want(http.StatusOK)
	if got := first.Header.Get("RateLimit") + " " + first.Header.Get("RateLimit-Policy"); got != `"requests";r=0 "requests";q=1;w=1` {
		t.Errorf("the headers are %s", got)
	}
	asked := h.asked()
	a := h.do("POST", "/v1/reservations", oneDemo, headers["boss"])
	if p := a.problem(http.StatusTooManyRequests, problems.RateLimited); !p.Retryable || a.Header.Get("Retry-After") != "1" || h.asked() != asked {
		t.Errorf("%+v, %v", p, a.Header)
	}
}

// TestTokensOverHTTP covers the life of tokens, and that nobody loses the way to change them.
func TestTokensOverHTTP(t *testing.T) {
	h := newHarness(t)
	const boss, shop = "/v1/cluster/tokens/boss", "/v1/cluster/tokens/shop"
	put := func(path, role, token string, headers ...string) *answer {
		_, hash := access.NewSecret("x")
		if token != "" {
			secret, sum := access.NewSecret(token)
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
	h.do("PUT", boss, `{"role":"admin","sku_prefix":"a","sha256":"`+strings.Repeat("00", 32)+`"}`).problem(http.StatusConflict, problems.ChangeRefused) // nobody could take it back
	put(shop, "sell", "").problem(http.StatusConflict, problems.ChangeRefused)                                                                          // nobody would need it
	by := "Authorization: " + put(boss, "admin", "boss", "If-None-Match: *").want(http.StatusCreated).Request.Header.Get("Authorization")
	put(shop, "sell", "").problem(http.StatusUnauthorized, problems.Unauthorized)
	put(shop, "sell", "", by).want(http.StatusCreated)
	put(shop, "read", "", by, "If-None-Match: *").problem(http.StatusConflict, problems.ChangeRefused)
	h.do("PUT", shop, `{"role":"sell","sku_prefix":"a","requests_per_second":7}`, by).want(http.StatusOK)
	var all api.Tokens
	h.do("GET", "/v1/cluster/tokens", "", by).want(http.StatusOK).decode(&all)
	if want := []api.Token{{Name: "boss", Role: "admin"}, {Name: "shop", Role: "sell", SKUPrefix: "a", RequestsPerSecond: 7}}; !slices.Equal(all.Tokens, want) {
		t.Errorf("the tokens are %+v", all)
	}
	h.do("PUT", boss, `{"role":"sell"}`, by).problem(http.StatusConflict, problems.ChangeRefused)
	h.do("DELETE", boss, "", by).problem(http.StatusConflict, problems.ChangeRefused)
	h.do("DELETE", shop, "", by).want(http.StatusNoContent)
	h.do("DELETE", shop, "", by).problem(http.StatusNotFound, problems.NoToken)
	h.do("PUT", shop, `{"role":"sell"}`, by).problem(http.StatusNotFound, problems.NoToken)
}

// TestTokenEndsAndIsUsed: the list says when each was sent last. Somebody must be able to administer for ever.
func TestTokenEndsAndIsUsed(t *testing.T) {
	h, headers := withTokens(t)
	h.upgrade()
	h.keepDiary()
	const over = `,"expires_at":"2020-01-01T00:00:00Z"}`
	h.do("GET", "/v1/cluster", "", headers["seller"]).want(http.StatusOK)
	h.do("PUT", "/v1/cluster/tokens/seller", `{"role":"sell"`+over, headers["boss"]).want(http.StatusOK)
	h.do("GET", "/v1/cluster", "", headers["seller"]).problem(http.StatusUnauthorized, problems.Unauthorized)
	h.do("PUT", "/v1/cluster/tokens/boss", `{"role":"admin"`+over, headers["boss"]).problem(http.StatusConflict, problems.ChangeRefused)
	var all api.Tokens
	h.do("GET", "/v1/cluster/tokens", "", headers["boss"]).decode(&all)
	for _, k := range all.Tokens {
		if used := k.Name == "boss" || k.Name == "seller"; used != (k.LastUsedAt != 0) || used != (k.LastUsedFrom == "192.0.2.1") {
			t.Errorf("%+v", k)
		}
	}
}
