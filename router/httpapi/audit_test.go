package httpapi

import (
	"net/http"
	"strings"
	"testing"

	"stockade/router/access"
)

// TestAdminRequestsAreLogged checks that each administrative request writes one log line with the client, the
// operation and the changed fields.
func TestAdminRequestsAreLogged(t *testing.T) {
	h, headers := newHarnessWithTokens(t)
	key := "Idempotency-Key: k"
	held := h.do("POST", "/v1/reservations", `{"sku":"demo","quantity":1,"buyer_id":"anna"}`, headers["boss"], key).wantReservation(http.StatusCreated).ID
	secret, _ := access.GenerateToken("new")
	for _, row := range []struct{ method, path, body, want string }{
		{"GET", "/v1/skus/demo", "", ""},
		{"POST", "/v1/skus/demo/pause", "", `operation=pause target.sku=demo who="token boss" from=192.0.2.1 request_id=r-1 code=ok before={'paused':false,'version':1} after={'paused':true,'version':2}`},
		{"POST", "/v1/skus/demo/pause", "", `operation=pause target.sku=demo who="token boss" from=192.0.2.1 request_id=r-1 code=ok`},
		{"POST", "/v1/skus/demo/restock", `{"quantity":5,"reference":"van 7"}`, `before={'on_hand':1000} after={'on_hand':1005} detail={'quantity':5,'reference':'van 7'}`},
		{"POST", "/v1/skus/demo/adjust", `{"delta":-5,"reason":"broken"}`, `before={'on_hand':1005} after={'on_hand':1000} detail={'delta':-5,'reason':'broken'}`},
		{"PATCH", "/v1/skus/demo", `{"max_per_buyer":2}`, `before={'max_per_buyer':0,'version':2} after={'max_per_buyer':2,'version':3}`},
		{"PATCH", "/v1/skus/gone", `{"max_per_buyer":2}`, ""},
		{"PUT", "/v1/skus/cup", `{"on_hand":7}`, `operation=put_sku target.sku=cup who="token boss" from=192.0.2.1 request_id=r-1 code=ok after={`},
		{"POST", "/v1/skus/import", `{"sku":"i1","on_hand":7}` + "\n" + `{"sku":"cup","on_hand":7}` + "\n" + `{"sku":"i2","on_hand":7}`, `'created':2,'refused':1,'skus':['i1','i2']}`},
		{"DELETE", "/v1/skus/demo/buyers/anna", "", `operation=reset_buyer target.sku=demo target.buyer=anna who="token boss"`},
		{"POST", "/v1/skus/demo/reservations/" + held + "/release", `{"reason":"a bot"}`, `'status':'reserved'} after={`},
		{"PUT", "/v1/cluster/tokens/new", `{"role":"read","sha256":"` + strings.Repeat("ab", 32) + `"}`, `target.token=new who="token boss" from=192.0.2.1 request_id=r-1 code=ok after={'name':'new',`},
		{"PUT", "/v1/cluster/tokens/new", `{"role":"sell"}`, `before={'role':'read'} after={'role':'sell'}`},
		{"DELETE", "/v1/cluster/tokens/new", "", `operation=revoke_token target.token=new who="token boss" from=192.0.2.1 request_id=r-1 code=ok before={'name':'new',`},
		{"POST", "/v1/cluster/nodes/n1/drain", "", `operation=drain_node target.node=n1 who="token boss" from=192.0.2.1 request_id=r-1 code=ok before={'state':'serving'} after={'state':'drained'}`},
		{"POST", "/v1/cluster/shards/0/handoff?to=n3", "", `target.shard=0 who="token boss" from=192.0.2.1 request_id=r-1 code=ok before={'leader':'n1'} after={'leader':'n3'}`},
		{"POST", "/v1/cluster/shards/99/handoff", "", ""},
		{"GET", "/v1/cluster/backup", "", `operation=backup who="token boss"`},
		{"GET", "/debug/pprof/cmdline", "", `operation=pprof who="token boss"`},
	} {
		h.log.Reset()
		requestHeaders := []string{headers["boss"], "Request-Id: r-1"}
		if strings.HasSuffix(row.path, "/import") {
			requestHeaders = append(requestHeaders, "Content-Type: "+ndjsonType)
		} else if row.method != "GET" {
			requestHeaders = append(requestHeaders, key)
		}
		a := h.do(row.method, row.path, row.body, requestHeaders...)
		line := strings.NewReplacer(`\"`, `'`, `"{`, `{`, `}"`, `}`).Replace(h.log.String())
		lines := strings.Count(line, "\n")
		if want := min(1, len(row.want)); lines != want || !strings.Contains(line, row.want) {
			t.Errorf("%s %s: %d, want a line with\n%s, got\n%s", row.method, row.path, a.StatusCode, row.want, line)
		}
		if strings.Contains(line, "abab") {
			t.Errorf("the log contains the hash of a token: %s", line)
		}
	}
	h.log.Reset()
	for range 3 {
		h.do("POST", "/v1/skus/demo/pause", "", "Authorization: Bearer "+secret).wantProblem(http.StatusUnauthorized, "unauthorized")
		h.do("POST", "/v1/skus/demo/pause", "", headers["seller"]).wantProblem(http.StatusForbidden, "forbidden")
	}
	if log := h.log.String(); strings.Count(log, "\n") != 2 || !strings.Contains(log, `who=unknown from=192.0.2.1`) || !strings.Contains(log, `who="token seller"`) || strings.Contains(log, secret) {
		t.Errorf("the log of denied requests is\n%s\nwant one line for each of the two clients, without the secret", log)
	}
}
