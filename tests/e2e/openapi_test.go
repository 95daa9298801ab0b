package e2e

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"stockade/allocator"
	"stockade/internal/testutil/apitest"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/openapitest"
	"stockade/router/api"
	"stockade/shard"
)

// live sends requests to a running cluster and checks every answer against the
// OpenAPI document that the cluster serves.
type live struct {
	t    *testing.T
	node *process
	doc  *openapitest.Document
	seen map[string]map[int]int // answers by operation and status
	id   string                 // what {id} stands for, where it is the second in a path
}

// want sends a request and expects a status and the code of a problem ("" for
// none). path is "METHOD /path/in/{the}/document"; arg replaces the braces.
// headers ("Name: value") are added; a body is JSON unless they say otherwise.
func (l *live) want(status int, code, path, arg, body string, headers ...string) apitest.Response {
	l.t.Helper()
	method, template, _ := strings.Cut(path, " ")
	target, query, _ := strings.Cut(template, "?")
	template = target
	if name, rest, ok := strings.Cut(target, "{"); ok {
		_, rest, _ = strings.Cut(rest, "}")
		target = name + arg + strings.NewReplacer("{buyer}", "ann", "{id}", l.id).Replace(rest)
	}
	if query != "" {
		target += "?" + query
	}
	a := l.send(method, target, body, headers)
	if a.Status != status {
		l.t.Errorf("%s of %q %s: %d, not %d: %s", path, arg, body, a.Status, status, a.Body)
	}
	if code != "" && a.Status == status {
		var p api.Problem
		a.Decode(l.t, &p)
		if p.Code != code {
			l.t.Errorf("%s of %q %s: the code is %q, not %q: %s", path, arg, body, p.Code, code, a.Body)
		}
	}
	if l.seen[method+" "+template] == nil {
		l.seen[method+" "+template] = make(map[int]int)
	}
	l.seen[method+" "+template][a.Status]++
	if err := l.doc.Check(openapitest.Answer{Method: method, Path: template, Status: a.Status, Header: a.Header, Body: a.Body}); err != nil {
		l.t.Error(err)
	}
	return a
}

// send sends a request to the port that the document gives its path.
func (l *live) send(method, target, body string, headers []string) apitest.Response {
	l.t.Helper()
	addr := l.node.Ops
	if path, _, _ := strings.Cut(target, "?"); path == "/v1/reservations" && method == http.MethodGet {
		addr = l.node.Ops
	} else if path == "/v1/nodes" || path == "/v1/waitlist" || path == "/v1/events" || path == "/v1/tokens" || strings.HasPrefix(path, "/v1/reservations") || strings.HasPrefix(path, "/v1/actions") || strings.HasSuffix(path, "/availability") || strings.HasSuffix(path, "/admission") {
		addr = l.node.HTTP
	}
	r, err := http.NewRequest(method, "http://"+addr+target, strings.NewReader(body))
	if err != nil {
		l.t.Fatal(err)
	}
	if body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		r.Header.Set(name, value)
	}
	a, err := apitest.Send(apitest.Client, r)
	if err != nil {
		l.t.Fatal(err)
	}
	return a
}

func (l *live) reserve(body string) string {
	l.t.Helper()
	var r api.Reservation
	l.want(201, "", "POST /v1/reservations", "", body).Decode(l.t, &r)
	return r.ID
}

// TestLiveAnswersMatchOpenAPI covers everything that the document describes:
// successes, and the refusals that clients meet.
func TestLiveAnswersMatchOpenAPI(t *testing.T) {
	l := &live{t: t, node: sharedNodes(t)[0], seen: make(map[string]map[int]int)}
	doc, err := openapitest.Parse(apitest.MustCall(t, http.StatusOK, http.MethodGet, l.node.Ops, "/openapi.json", "", nil).Body)
	if err != nil {
		t.Fatal(err)
	}
	l.doc = doc
	l.adminSKUs()
	l.sell()
	l.finish()
	l.change()
	l.goods()
	l.batches()
	l.lateConfirm()
	l.changeStock()
	l.lists()
	l.held()
	l.many()
	l.members()
	l.pages()
	l.everywhere()
	l.backups()
	l.complete()
}

// many changes many SKUs, takes that back, and stops all sales for a moment.
func (l *live) many() {
	var done api.BulkResult
	l.want(200, "", "POST /v1/bulk", "", `{"prefix":"imported-","rules":{"max_per_buyer":9}}`).Decode(l.t, &done)
	l.want(422, "idempotency-key-reused", "POST /v1/bulk", "", `{"prefix":"imported-","paused":true}`, "Idempotency-Key: "+done.ID)
	l.want(412, "precondition-failed", "POST /v1/bulk", "", `{"prefix":"imported-","paused":true,"expect":99}`)
	l.want(400, "invalid-request", "POST /v1/bulk", "", `{}`)
	l.want(200, "", "POST /v1/bulk/undo", "", `{"id":"`+done.ID+`"}`)
	l.want(400, "invalid-request", "POST /v1/bulk/undo", "", `{"id":"none"}`)
	l.want(200, "", "GET /v1/sales", "", "")
	l.want(400, "invalid-request", "GET /v1/sales?since=x", "", "")
	l.want(200, "", "POST /v1/stock", "", `{"skus":["imported-1"]}`)
	l.want(400, "invalid-request", "POST /v1/stock", "", `{}`)
	for _, what := range []string{"stop", "resume"} {
		l.want(200, "", "POST /v1/cluster/"+what+"-sales", "", "", "Idempotency-Key: "+what)
		l.want(400, "invalid-request", "POST /v1/cluster/"+what+"-sales?x=1", "", "")
	}
	for _, what := range []string{"stop", "resume"} {
		l.want(409, "cluster-change-refused", "POST /v1/cluster/"+what+"-sales", "", "", "Idempotency-Key: "+what)
		l.want(412, "precondition-failed", "POST /v1/cluster/"+what+"-sales", "", "", `If-Match: "1"`)
		l.want(200, "", "POST /v1/cluster/"+what+"-sales", "", "")
	}
}

// outages are statuses that this test need not meet: without a fault of the program
// or of a disk, a full queue or a lost majority they don't come.
// Nor does this cluster have tokens: see TestTokens, and TestWhoMayDoWhat in router/httpapi.
var outages = map[int]bool{401: true, 403: true, 429: true, 500: true, 503: true, 504: true}

// complete wants that every operation and status of the document was met.
func (l *live) complete() {
	departures := map[string]int{ // what needs nodes that go, as in TestOperations, or more time
		"POST /v1/cluster/nodes/{node}/replace": 202, "POST /v1/cluster/nodes/{node}/undrain": 409, "DELETE /v1/cluster/nodes/{node}": 202, "GET /v1/cluster/nodes/{node}/removal": 200,
		"POST /v1/cluster/upgrade":            409, // needs another version: see TestUpgradeFromRelease
		"POST /v1/reservations/{id}/exchange": 410,
		"POST /v1/reservations/{id}/return":   410, "POST /v1/reservations/{id}/ship": 410, // need months: see TestRefundTwice in allocator
	}
	l.t.Helper()
	for path, item := range l.doc.Root["paths"].(map[string]any) {
		for method, op := range item.(map[string]any) {
			if method == "servers" || strings.HasPrefix(path, "/v1/cluster/tokens/") {
				continue
			}
			name := strings.ToUpper(method) + " " + path
			for status := range op.(map[string]any)["responses"].(map[string]any) {
				var number int
				if err := json.Unmarshal([]byte(status), &number); err != nil {
					l.t.Fatal(err)
				}
				if l.seen[name][number] == 0 && !outages[number] && departures[name] != number {
					l.t.Errorf("%s was never answered with %d", name, number)
				}
			}
		}
	}
	l.t.Logf("answers by operation and status: %v", l.seen)
}

// backups brings the cluster into another one.
func (l *live) backups() {
	const backup, restore = "GET /v1/cluster/backup", "POST /v1/cluster/restore"
	whole := string(l.want(200, "", backup, "", "").Body)
	l.want(400, "invalid-request", backup, "", "", "X-Timeout-Ms: x")
	l.want(400, "backup-damaged", restore, "", whole[1:])
	l.want(409, "cluster-in-use", restore, "", whole)
	shards := strconv.Itoa(shard.DefaultShards)
	l.node = startDev(l.t, "--nodes", "1", "--shards", shards, "--seed", "none")
	l.want(202, "", "POST /v1/cluster/split", "", "")
	l.want(200, "", restore, "", whole)
}

const (
	putSKU = "PUT /v1/skus/{sku}"
	getSKU = "GET /v1/skus/{sku}"
)

// purchase sells a unit to a visitor with a token, once.
func (l *live) purchase() {
	l.want(201, "", putSKU, "token-drop", `{"on_hand":5,"require_token":true}`)
	var token api.PurchaseToken
	l.want(201, "", "POST /v1/tokens", "", `{"sku":"token-drop"}`).Decode(l.t, &token)
	l.want(400, "invalid-request", "POST /v1/tokens", "", `{}`)
	l.want(404, "sku-not-found", "POST /v1/tokens", "", `{"sku":"none"}`)
	l.want(201, "", "PUT /v1/skus/{sku}", "no-units", `{"on_hand":0}`)
	l.want(409, "insufficient-stock", "POST /v1/tokens", "", `{"sku":"no-units"}`)
	const reserve, unit = "POST /v1/reservations", `{"sku":"token-drop","quantity":1}`
	l.want(403, "purchase-token-required", reserve, "", unit, "Idempotency-Key: mine")
	l.want(201, "", reserve, "", unit, "Idempotency-Key: "+token.Token)
	l.want(403, "purchase-token-required", reserve, "", `{"sku":"token-drop","quantity":1,"buyer_id":"made-up"}`, "Idempotency-Key: "+token.Token)
}

// nobodys is the ID of a reservation that does not exist.
var nobodys = allocator.ReservationID{Shard: 1, Seq: 1 << 30}.String()

func (l *live) adminSKUs() {
	policy := `{"on_hand":100,"safety_stock":5,"max_per_reservation":50,"max_per_buyer":10,"default_ttl_seconds":60,
		"max_ttl_seconds":3600,"late_confirm":"reject","metadata":{"color":"red"}}`
	created := l.want(201, "", putSKU, "a", policy, "If-None-Match: *")
	l.want(201, "", putSKU, "plain", `{"on_hand":50}`)
	l.want(200, "", putSKU, "plain", `{"max_per_reservation":40}`)
	l.want(200, "", putSKU, "a", strings.Replace(policy, `"on_hand":100,`, "", 1), "If-Match: "+created.Header.Get("Etag"))
	l.want(412, "precondition-failed", putSKU, "a", `{}`, `If-Match: "999"`)
	l.want(412, "", putSKU, "a", policy, "If-None-Match: *")
	l.want(409, "sku-exists", putSKU, "a", policy)
	l.want(404, "sku-not-found", putSKU, "missing", `{"max_per_buyer":1}`)
	l.want(400, "invalid-request", putSKU, "a", `{"on_hand":-1,"nonsense":1}`)
	l.want(201, "", putSKU, "keyed", `{"on_hand":1}`, "Idempotency-Key: put")
	l.want(422, "idempotency-key-reused", putSKU, "keyed", `{"on_hand":2}`, "Idempotency-Key: put")
	l.patchSKUs()
	l.want(200, "", getSKU, "a", "")
	l.want(200, "", getSKU+"?consistency=strong", "a", "")
	l.want(404, "sku-not-found", getSKU, "missing", "")
	l.want(400, "invalid-request", getSKU, "%20not%20a%20sku", "")
	l.want(201, "", putSKU, "closed", `{"on_hand":5,"sale_starts_at":"2999-01-01T00:00:00Z"}`)
	l.want(201, "", putSKU, "halted", `{"on_hand":5}`)
	for _, path := range []string{"POST /v1/skus/{sku}/pause", "POST /v1/skus/{sku}/resume", "POST /v1/skus/{sku}/pause"} {
		l.want(200, "", path, "halted", "")
		l.want(404, "sku-not-found", path, "missing", "")
		l.want(400, "invalid-request", path, "halted", `{"now":true}`)
	}
}

// patchSKUs: changing one field of a SKU whose sale has not opened does not open
// it.
func (l *live) patchSKUs() {
	const patch = "PATCH /v1/skus/{sku}"
	l.want(201, "", putSKU, "january", `{"on_hand":50,"sale_starts_at":"2999-01-01T00:00:00Z"}`)
	l.want(200, "", patch, "january", `{"max_per_buyer":2}`, "Content-Type: application/merge-patch+json")
	l.want(409, "sale-not-open", "POST /v1/reservations", "", `{"sku":"january","quantity":1}`)
	window := string(l.want(200, "", "GET /v1/skus/{sku}/availability", "january", "").Body)
	if !strings.Contains(window, `"status":"not_open","available":0,`) || !strings.Contains(window, `"opens_at":"2999-01-01T00:00:00.000Z"`) {
		l.t.Errorf("before the sale opens: %s", window)
	}
	l.want(409, "sale-start-dropped", putSKU, "january", `{"max_per_buyer":2}`)
	l.want(200, "", patch, "january", `{"sale_starts_at":null}`, `If-Match: "2"`)
	l.want(201, "", "POST /v1/reservations", "", `{"sku":"january","quantity":1}`)
	l.want(412, "precondition-failed", patch, "january", `{}`, `If-Match: "2"`)
	l.want(409, "below-reserved", patch, "january", `{"safety_stock":50}`)
	l.want(404, "sku-not-found", patch, "missing", `{}`)
	l.want(400, "invalid-request", patch, "january", `{"on_hand":1}`)
}

func (l *live) sell() {
	const reserve = "POST /v1/reservations"
	one := `{"sku":"a","quantity":1,"buyer_id":"ann","reference":"order 1","ttl_seconds":30}`
	l.want(201, "", reserve, "", one, "Idempotency-Key: k1")
	l.want(201, "", reserve, "", one, "Idempotency-Key: k1")
	l.want(422, "idempotency-key-reused", reserve, "", strings.Replace(one, `"quantity":1`, `"quantity":2`, 1), "Idempotency-Key: k1")
	l.want(201, "", reserve, "", `{"lines":[{"sku":"a","quantity":1},{"sku":"plain","quantity":2}]}`)
	l.want(400, "invalid-request", reserve, "", `{"sku":"a","quantity":0}`)
	l.want(400, "invalid-request", reserve, "", `{`)
	l.want(404, "sku-not-found", reserve, "", `{"sku":"missing","quantity":1}`)
	l.want(201, "", reserve, "", one, "Idempotency-Key: 01890a5d-ac96-774b-bcce-b302099a8057") // of 2023
	l.want(400, "ttl-limit-exceeded", reserve, "", `{"sku":"a","quantity":1,"ttl_seconds":7200}`)
	for code, body := range map[string]string{
		"quantity-limit-exceeded": `{"sku":"a","quantity":51}`,
		"buyer-limit-exceeded":    `{"sku":"a","quantity":10,"buyer_id":"ann"}`,
		"sale-not-open":           `{"sku":"closed","quantity":1}`,
		"sku-paused":              `{"sku":"halted","quantity":1}`,
		"insufficient-stock":      `{"sku":"keyed","quantity":2}`,
	} {
		l.want(409, code, reserve, "", body)
	}
	l.waitlist()
	l.want(201, "", putSKU, "members", `{"on_hand":1,"buyer_required":true}`)
	l.want(400, "buyer-required", reserve, "", `{"sku":"members","quantity":1}`)
	l.want(201, "", putSKU, "late", `{"on_hand":1,"backorder_limit":2}`)
	l.want(201, "", reserve, "", `{"sku":"late","quantity":2}`)
	const availability = "GET /v1/skus/{sku}/availability"
	l.want(200, "", availability, "a", "")
	l.want(200, "", availability+"?consistency=strong", "a", "")
	l.want(404, "sku-not-found", availability, "missing", "")
	l.want(400, "invalid-request", availability+"?consistency=weak", "a", "")
	l.want(200, "", "GET /v1/skus/{sku}/admission", "a", "")
	l.want(404, "sku-not-found", "GET /v1/skus/{sku}/admission", "missing", "")
	l.purchase()
}

// waitlist has a buyer wait for a unit that comes with a restock.
func (l *live) waitlist() {
	const join, wants = "POST /v1/waitlist", `{"sku":"awaited","quantity":1,"buyer_id":"ann"}`
	l.want(201, "", putSKU, "awaited", `{"on_hand":0}`)
	var r api.Reservation
	l.want(201, "", join, "", wants, "Idempotency-Key: wait").Decode(l.t, &r)
	if r.Status != api.StatusWaiting || r.Place != 1 {
		l.t.Errorf("who waits is %+v", r)
	}
	l.want(422, "idempotency-key-reused", join, "", `{"sku":"awaited","quantity":2,"buyer_id":"ann"}`, "Idempotency-Key: wait")
	l.want(400, "invalid-request", join, "", `{"sku":"awaited","quantity":1}`)
	l.want(404, "sku-not-found", join, "", `{"sku":"missing","quantity":1,"buyer_id":"ann"}`)
	l.want(409, "sku-paused", join, "", `{"sku":"halted","quantity":1,"buyer_id":"ann"}`)
	l.want(409, "reservation-waiting", "POST /v1/reservations/{id}/confirm", r.ID, "")
	l.want(200, "", "POST /v1/skus/{sku}/restock", "awaited", `{"quantity":1}`, "Idempotency-Key: at-last")
	await.Eventually(l.t, "the unit is held", clitest.Timeout, func() error {
		if l.want(200, "", "GET /v1/reservations/{id}", r.ID, "").Decode(l.t, &r); r.Status != api.StatusReserved {
			return errors.New(string(r.Status))
		}
		return nil
	})
}

// finish confirms, cancels, extends and returns reservations.
func (l *live) finish() {
	const (
		get      = "GET /v1/reservations/{id}"
		confirm  = "POST /v1/reservations/{id}/confirm"
		cancel   = "POST /v1/reservations/{id}/cancel"
		extend   = "POST /v1/reservations/{id}/extend"
		giveBack = "POST /v1/reservations/{id}/return"

		lines = `{"lines":[{"sku":"plain","quantity":1}]}`
		more  = `{"lines":[{"sku":"plain","quantity":9}]}`
		ttl   = `{"ttl_seconds":120}`
	)
	open, sold, gone := l.reserve(`{"sku":"plain","quantity":3}`), l.reserve(`{"sku":"plain","quantity":3}`), l.reserve(`{"sku":"plain","quantity":3}`)
	l.want(200, "", extend, open, ttl)
	l.want(409, "reservation-not-confirmed", giveBack, open, "")
	l.want(400, "lines-exceed-reservation", confirm, open, more)
	l.want(412, "precondition-failed", confirm, sold, "", `If-Match: "9"`)
	l.want(200, "", confirm, sold, `{"lines":[{"sku":"plain","quantity":2}]}`)
	l.want(200, "", confirm, sold, `{"lines":[{"sku":"plain","quantity":2}]}`)
	l.want(409, "reservation-confirmed", confirm, sold, "") // it would be all three
	l.want(200, "", cancel, gone, "")
	l.want(200, "", cancel, gone, "")
	for _, id := range []string{open, sold, gone} {
		l.want(200, "", get, id, "")
	}
	l.want(409, "reservation-canceled", confirm, gone, "")
	l.want(409, "reservation-confirmed", cancel, sold, "")
	l.want(409, "reservation-confirmed", extend, sold, ttl)
	l.want(200, "", giveBack, sold, lines, "Idempotency-Key: back")
	l.want(422, "idempotency-key-reused", giveBack, sold, "", "Idempotency-Key: back")
	l.want(400, "lines-exceed-reservation", giveBack, sold, more)
	const cancelKey, ofKey = "POST /v1/reservations/cancel", `{"idempotency_key":"lost","buyer_id":"ann"}`
	l.want(404, "reservation-not-found", cancelKey, "", ofKey)
	l.want(201, "", "POST /v1/reservations", "", `{"sku":"plain","quantity":1,"buyer_id":"ann"}`, "Idempotency-Key: lost")
	l.want(200, "", cancelKey, "", ofKey)
	var paid api.Reservation
	l.want(201, "", "POST /v1/reservations", "", `{"sku":"plain","quantity":1,"buyer_id":"ann"}`, "Idempotency-Key: paid").Decode(l.t, &paid)
	l.want(200, "", confirm, paid.ID, "")
	l.want(409, "reservation-confirmed", cancelKey, "", strings.Replace(ofKey, "lost", "paid", 1))
	for path, body := range map[string]string{get: "", confirm: "", cancel: "", extend: ttl, giveBack: ""} {
		l.want(404, "reservation-not-found", path, nobodys, body)
	}
	for path, body := range map[string]string{confirm: `{"x":1}`, cancel: `{"x":1}`, extend: `{}`, giveBack: `[]`} {
		l.want(400, "invalid-request", path, open, body)
	}
}

// goods ships and counts units, and deletes SKUs.
func (l *live) goods() {
	const (
		ship     = "POST /v1/reservations/{id}/ship"
		shipSold = "POST /v1/skus/{sku}/ship"
		count    = "POST /v1/skus/{sku}/count"
		remove   = "DELETE /v1/skus/{sku}"

		before = `{"sold_before":"2026-01-01T00:00:00Z"}`
	)
	l.want(201, "", putSKU, "shipped", `{"on_hand":10}`)
	open, sold := l.reserve(`{"sku":"shipped","quantity":1}`), l.reserve(`{"sku":"shipped","quantity":2}`)
	l.want(409, "reservation-not-confirmed", ship, open, "")
	l.want(200, "", "POST /v1/reservations/{id}/confirm", sold, "")
	l.want(409, "shipping-unknown", count, "shipped", `{"counted":10,"booked":10}`, "Idempotency-Key: night-1")
	l.want(200, "", ship, sold, `{"lines":[{"sku":"shipped","quantity":1}]}`, "Idempotency-Key: parcel")
	l.want(422, "idempotency-key-reused", ship, sold, "", "Idempotency-Key: parcel")
	l.want(200, "", ship, sold, "")
	l.want(404, "reservation-not-found", ship, nobodys, "")
	l.want(200, "", shipSold, "shipped", before)
	l.want(404, "sku-not-found", shipSold, "missing", before)
	l.want(200, "", count, "shipped", `{"counted":9,"booked":8}`, "Idempotency-Key: night-2")
	l.want(422, "idempotency-key-reused", count, "shipped", `{"counted":8,"booked":8}`, "Idempotency-Key: night-2")
	l.want(404, "sku-not-found", count, "missing", `{"counted":1,"booked":1}`, "Idempotency-Key: night-1")
	l.want(200, "", "POST /v1/counts/batch", "", `{"counts":[{"sku":"shipped","idempotency_key":"night-3","counted":9,"booked":8}]}`)
	l.want(409, "sku-on-sale", remove, "shipped", "")
	l.want(201, "", putSKU, "deleted", `{"on_hand":1}`)
	l.want(200, "", "POST /v1/skus/{sku}/pause", "deleted", "")
	l.want(412, "precondition-failed", remove, "deleted", "", `If-Match: "999"`)
	l.want(204, "", remove, "deleted", "")
	l.want(404, "sku-not-found", remove, "deleted", "")
}

// change changes and exchanges reservations, and is refused for all reasons.
func (l *live) change() {
	const change = "POST /v1/reservations/{id}/change"
	key := 0
	want := func(status int, code, id, body string, headers ...string) {
		l.t.Helper()
		key++
		l.want(status, code, change, id, body, append([]string{fmt.Sprintf("Idempotency-Key: change-%d", key)}, headers...)...)
	}
	id, sold, short := l.reserve(`{"sku":"plain","quantity":1}`), l.reserve(`{"sku":"plain","quantity":1}`), l.reserve(`{"sku":"plain","quantity":1,"ttl_seconds":1}`)
	want(200, "", id, `{"lines":[{"sku":"plain","quantity":2}]}`)
	want(412, "precondition-failed", id, `{"ttl_seconds":9}`, `If-Match: "1"`)
	want(200, "", id, `{"reference":""}`, `If-Match: "2"`)
	want(404, "reservation-not-found", nobodys, `{"ttl_seconds":9}`)
	want(409, "insufficient-stock", id, `{"lines":[{"sku":"keyed","quantity":9}]}`)
	want(400, "invalid-request", id, `{}`)
	l.want(400, "invalid-request", change, id, `{"ttl_seconds":9}`) // no key
	l.want(422, "idempotency-key-reused", change, id, `{"ttl_seconds":9}`, "Idempotency-Key: change-1")
	l.want(200, "", "POST /v1/reservations/{id}/confirm", sold, "")
	want(409, "reservation-confirmed", sold, `{"ttl_seconds":9}`)
	l.expires(short)
	want(410, "reservation-expired", short, `{"ttl_seconds":9}`)
	const exchange, one = "POST /v1/reservations/{id}/exchange", `[{"sku":"plain","quantity":1}]}`
	l.want(200, "", exchange, sold, `{"lines":`+one, "Idempotency-Key: more")
	l.want(422, "idempotency-key-reused", exchange, sold, `{"instead_of":`+one, "Idempotency-Key: more")
	l.want(200, "", exchange, sold, `{"instead_of":`+one, "Idempotency-Key: less")
	l.want(409, "reservation-not-confirmed", exchange, id, `{"lines":`+one, "Idempotency-Key: more")
	l.want(404, "reservation-not-found", exchange, nobodys, `{"lines":`+one, "Idempotency-Key: more")
}

// expires waits until a reservation has expired.
func (l *live) expires(id string) {
	l.t.Helper()
	await.Eventually(l.t, "the reservation expires", clitest.Timeout, func() error {
		var r api.Reservation
		l.want(200, "", "GET /v1/reservations/{id}", id, "").Decode(l.t, &r)
		if r.Status != "expired" {
			return errors.New(string(r.Status))
		}
		return nil
	})
}

// batches sends valid, refused and malformed items.
func (l *live) batches() {
	const reserve, actions = "POST /v1/reservations/batch", "POST /v1/actions/batch"
	a := l.want(200, "", reserve, "", `{"reservations":[{"sku":"plain","quantity":1,"idempotency_key":"b1"},
		{"sku":"missing","quantity":1},{"sku":"keyed","quantity":9},{"sku":"plain","quantity":0},{"sku":"plain","quantity":2,"idempotency_key":"b1"}]}`)
	l.statuses(a, 201, 404, 409, 400, 422)
	id := l.reserve(`{"sku":"plain","quantity":2}`)
	step := func(op, id, more string) string { return `{"op":"` + op + `","id":"` + id + `"` + more + `}` }
	a = l.want(200, "", actions, "", `{"actions":[`+strings.Join([]string{
		step("extend", id, `,"ttl_seconds":99`), step("confirm", id, ""), step("return", id, ""), step("cancel", nobodys, ""), step("burn", id, ""),
	}, ",")+`]}`)
	l.statuses(a, 200, 200, 200, 404, 400)
	l.want(400, "invalid-request", reserve, "", `{"reservations":[]}`)
	l.want(400, "invalid-request", actions, "", `{"actions":{}}`)
}

func (l *live) statuses(a apitest.Response, want ...int) {
	l.t.Helper()
	var batch struct {
		Results []struct {
			Status int `json:"status"`
		} `json:"results"`
	}
	a.Decode(l.t, &batch)
	var got []int
	for _, r := range batch.Results {
		got = append(got, r.Status)
	}
	if !slices.Equal(got, want) {
		l.t.Errorf("statuses %v, want %v: %s", got, want, a.Body)
	}
}

// lateConfirm waits for the expiry of a reservation whose SKU rejects late
// confirmations.
func (l *live) lateConfirm() {
	id := l.reserve(`{"sku":"a","quantity":1,"ttl_seconds":1}`)
	l.expires(id)
	l.want(410, "reservation-expired", "POST /v1/reservations/{id}/confirm", id, "")
	l.want(410, "reservation-expired", "POST /v1/reservations/{id}/extend", id, `{"ttl_seconds":9}`)
	l.want(200, "", "POST /v1/reservations/{id}/cancel", id, "")
}

// changeStock restocks, corrects and audits.
func (l *live) changeStock() {
	const restock, adjust, audit = "POST /v1/skus/{sku}/restock", "POST /v1/skus/{sku}/adjust", "GET /v1/skus/{sku}/audit"
	l.want(200, "", restock, "a", `{"quantity":10,"reference":"truck 7"}`, "Idempotency-Key: r1")
	l.want(422, "idempotency-key-reused", restock, "a", `{"quantity":11}`, "Idempotency-Key: r1")
	l.want(400, "invalid-request", restock, "a", `{"quantity":10}`) // no key
	l.want(404, "sku-not-found", restock, "missing", `{"quantity":10}`, "Idempotency-Key: r2")
	l.want(200, "", adjust, "a", `{"delta":-1,"reason":"broken"}`, "Idempotency-Key: a1")
	l.want(422, "idempotency-key-reused", adjust, "a", `{"delta":-2,"reason":"broken"}`, "Idempotency-Key: a1")
	const move = "POST /v1/skus/{sku}/move"
	l.want(200, "", move, "a", `{"to_sku":"plain","quantity":1,"back_at":"2100-01-01T00:00:00Z"}`, "Idempotency-Key: m1")
	l.want(422, "idempotency-key-reused", move, "a", `{"to_sku":"plain","quantity":1}`, "Idempotency-Key: m1")
	l.want(409, "below-reserved", move, "a", `{"to_sku":"plain","quantity":1000}`)
	l.want(404, "sku-not-found", move, "a", `{"to_sku":"missing","quantity":1}`)
	l.want(400, "invalid-request", move, "a", `{"to_sku":"a","quantity":1}`)
	l.fill("huge")
	l.want(409, "quantity-limit-exceeded", restock, "huge", `{"quantity":1}`, "Idempotency-Key: r3")
	l.want(409, "below-reserved", adjust, "a", `{"delta":-1000,"reason":"lost"}`)
	l.want(404, "sku-not-found", adjust, "missing", `{"delta":1,"reason":"found"}`)
	l.want(400, "invalid-request", adjust, "a", `{"delta":0,"reason":"none"}`)
	const buyer, reset = "GET /v1/skus/{sku}/buyers/{buyer}", "DELETE /v1/skus/{sku}/buyers/{buyer}"
	l.want(200, "", buyer, "a", "")
	l.want(204, "", reset, "a", "")
	l.want(404, "sku-not-found", buyer, "missing", "")
	l.want(404, "sku-not-found", reset, "missing", "")
	l.want(200, "", audit, "a", "")
	l.want(200, "", audit, "plain", "")
	l.want(200, "", "GET /v1/skus/{sku}/history", "a", "")
	l.want(400, "invalid-request", "GET /v1/skus/{sku}/history?since=yesterday", "a", "")
	l.want(404, "sku-not-found", "GET /v1/skus/{sku}/history", "missing", "")
	l.want(200, "", "GET /v1/diary", "", "")
	l.want(404, "sku-not-found", audit, "missing", "")
	l.want(400, "invalid-request", audit, "%20not%20a%20sku", "")
}

// fill gives a SKU the largest possible stock: a thousand of the largest
// deposits.
func (l *live) fill(sku string) {
	const deposits, each = 1000, 1_000_000_000
	l.want(201, "", putSKU, sku, fmt.Sprintf(`{"on_hand":%d}`, each))
	work := make(chan int, deposits)
	for i := range deposits - 1 {
		work <- i
	}
	close(work)
	var clients sync.WaitGroup
	for range 32 {
		clients.Go(func() {
			for i := range work {
				a, err := apitest.Call(http.MethodPost, l.node.Ops, "/v1/skus/"+sku+"/restock", fmt.Sprintf("fill-%d", i), map[string]any{"quantity": each})
				if err != nil || a.Status != http.StatusOK {
					l.t.Errorf("%v %d %s", err, a.Status, a.Body)
				}
			}
		})
	}
	clients.Wait()
}

func (l *live) lists() {
	const events = "GET /v1/events"
	l.want(200, "", events+"?after=0", "", "", "X-Timeout-Ms: 500")
	l.want(200, "", events, "", "", "X-Timeout-Ms: 200", "Accept: text/event-stream")
	l.want(400, "invalid-request", events+"?after=x", "", "")
	l.want(410, "events-compacted", events+"?after=AQAAAAAB", "", "") // of another cluster
	const list = "GET /v1/skus"
	var page struct {
		Cursor string `json:"next_cursor"`
	}
	l.want(200, "", list, "", "")
	l.want(200, "", list+"?prefix=k", "", "")
	l.want(200, "", list+"?limit=1", "", "").Decode(l.t, &page)
	if page.Cursor == "" {
		l.t.Fatal("a page of one has no cursor")
	}
	l.want(200, "", list+"?limit=1&cursor="+url.QueryEscape(page.Cursor), "", "")
	l.want(400, "invalid-request", list+"?limit=0", "", "")
	l.want(200, "", "GET /v1/cluster", "", "")
	l.want(400, "invalid-request", "GET /v1/cluster?x=1", "", "")
	l.want(200, "", "GET /v1/nodes", "", "")
	l.want(400, "invalid-request", "GET /v1/nodes?x=1", "", "")
}

// members changes the nodes of the cluster: of three none can go, and none has lost its data.
func (l *live) members() {
	const node, handoff = "/v1/cluster/nodes/{node}", "POST /v1/cluster/shards/{shard}/handoff"
	l.want(200, "", "GET /v1/cluster/operations", "", "")
	for _, change := range []string{"POST " + node + "/drain", "POST " + node + "/undrain"} {
		l.want(202, "", change, "n1", "")
		l.want(404, "node-not-found", change, "n9", "")
	}
	l.want(202, "", "POST "+node+"/drain", "n2", "")
	l.want(202, "", "POST "+node+"/drain", "n3", "")
	l.want(409, "cluster-change-refused", "POST "+node+"/drain", "n1", "")
	l.want(409, "cluster-change-refused", handoff+"?to=n2", "0", "")
	l.want(202, "", "POST "+node+"/undrain", "n2", "")
	l.want(202, "", "POST "+node+"/undrain", "n3", "")
	l.want(202, "", handoff, "0", "")
	l.want(404, "node-not-found", handoff, "99", "")
	l.want(409, "cluster-change-refused", "POST /v1/cluster/split", "", "") // it sells from six shards since it was made
	l.want(400, "invalid-request", "POST /v1/cluster/split?x=1", "", "")
	l.want(200, "", "PUT /v1/cluster/returns-for", "", `{"seconds":7000000}`, "Idempotency-Key: window")
	l.want(200, "", "PUT /v1/cluster/returns-for", "", `{"seconds":7776000}`)
	l.want(409, "cluster-change-refused", "PUT /v1/cluster/returns-for", "", `{"seconds":7000000}`, "Idempotency-Key: window")
	l.want(400, "invalid-request", "PUT /v1/cluster/returns-for", "", `{"seconds":1}`)
	l.want(202, "", "POST /v1/cluster/upgrade", "", "") // it uses the newest format
	l.want(400, "invalid-request", "POST /v1/cluster/upgrade?x=1", "", "")
	for _, change := range []string{"POST " + node + "/replace", "DELETE " + node, "GET " + node + "/removal"} {
		l.want(409, "cluster-change-refused", change, "n1", "")
		l.want(404, "node-not-found", change, "n9", "")
	}
}

// pages requests the paths that are not part of the API proper.
func (l *live) pages() {
	for _, path := range []string{"/livez", "/readyz", "/readyz?verbose=1", "/startupz", "/problems", "/problems/{code}", "/openapi.json"} {
		l.want(200, "", "GET "+path, "overloaded", "")
	}
	for _, path := range []string{"/readyz", "/problems", "/problems/{code}", "/openapi.json"} {
		l.want(400, "invalid-request", "GET "+path+"?x=1", "overloaded", "")
	}
	for _, path := range []string{"/livez", "/startupz"} { // a wrong probe must not restart a process
		l.want(200, "", "GET "+path+"?x=1", "", "", "X-Timeout-Ms: soon")
	}
	l.want(200, "", "GET /problems/{code}", "overloaded", "", "Accept: text/html")
	l.want(200, "", "GET /problems", "", "", "Accept: text/html")
	l.want(404, "path-not-found", "GET /problems/{code}", "nonsense", "")
	l.want(200, "", "GET /", "", "")
	l.want(200, "", "GET /metrics", "", "")
	l.want(200, "", "GET /console/{page}", "app.css", "")
	l.stream()
	l.want(200, "", "GET /debug/pprof/{page}", "goroutine", "")
	a := l.send(http.MethodGet, "/v2", "", nil)
	if err := l.doc.Check(openapitest.Answer{Method: http.MethodGet, Status: a.Status, Header: a.Header, Body: a.Body}); err != nil || a.Status != http.StatusNotFound {
		l.t.Errorf("a path that is not there: %d, %v", a.Status, err)
	}
}

// held finds what a buyer holds and gives it back, and imports SKUs.
func (l *live) held() {
	const path = "/v1/skus/{sku}/reservations"
	l.want(200, "", "POST /v1/availability", "", `{"skus":["plain","nowhere"]}`)
	l.want(200, "", "GET /v1/availability?prefix=p", "", "")
	l.want(400, "invalid-request", "GET /v1/availability?limit=0", "", "")
	l.want(200, "", "GET /v1/reservations?buyer=ann", "", "")
	l.want(400, "invalid-request", "GET /v1/reservations", "", "")
	l.want(409, "buyer-has-reservations", "POST /v1/buyers/erase", "", `{"buyer_id":"ann"}`)
	l.want(200, "", "POST /v1/buyers/erase", "", `{"buyer_id":"nobody"}`)
	id := l.reserve(`{"sku":"plain","quantity":1,"buyer_id":"bob"}`)
	var page api.ReservationPage
	l.want(200, "", "GET "+path+"?buyer=bob&limit=5", "plain", "").Decode(l.t, &page)
	if len(page.Data) != 1 || page.Data[0].ID != id {
		l.t.Errorf("what bob holds: %+v", page)
	}
	l.want(400, "invalid-request", "GET "+path+"?cursor=x", "plain", "")
	const release = "POST " + path + "/{id}/release"
	sold := l.reserve(`{"sku":"plain","quantity":1}`)
	l.want(200, "", "POST /v1/reservations/{id}/confirm", sold, "")
	for held, row := range map[string]struct {
		status int
		code   string
	}{id: {200, ""}, sold: {409, "reservation-confirmed"}, "r-0": {404, "reservation-not-found"}} {
		l.id = held
		l.want(row.status, row.code, release, "plain", `{"reason":"asked us to"}`)
	}
	const table = "sku,on_hand,watch,max_per_buyer\nimported-1,7,true,\n,5,,\ncut-short,5\nplain,1,,\n"
	a := l.want(200, "", "POST /v1/skus/import", "", table, "Content-Type: text/csv")
	var statuses []int
	for line := range bytes.Lines(a.Body) {
		var r api.ImportResult
		if err := json.Unmarshal(line, &r); err != nil {
			l.t.Error(err)
		}
		statuses = append(statuses, r.Status)
	}
	if !slices.Equal(statuses, []int{201, 400, 201, 409}) {
		l.t.Errorf("an import: %s", a.Body)
	}
	l.want(400, "invalid-request", "POST /v1/skus/import", "", "x", "Content-Type: text/plain")
	var plan api.ImportSummary
	l.want(200, "", "POST /v1/skus/import?dry_run=1&existing=policy", "", table, "Accept: application/json").Decode(l.t, &plan)
	l.want(412, "precondition-failed", "POST /v1/skus/import?plan="+plan.Plan, "", table)
	l.want(200, "", "GET /v1/skus", "", "", "Accept: text/csv")
	l.want(200, "", "GET /v1/skus?top=rate", "", "")
	l.want(200, "", "GET /v1/cluster/tokens", "", "")
}

// stream reads one moment of the console.
func (l *live) stream() {
	l.t.Helper()
	ctx, cancel := context.WithCancel(l.t.Context())
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+l.node.Ops+"/console/stream?sku=plain", nil)
	if err != nil {
		l.t.Fatal(err)
	}
	a, err := apitest.Client.Do(r)
	if err != nil {
		l.t.Fatal(err)
	}
	defer a.Body.Close()
	line, err := bufio.NewReader(a.Body).ReadBytes('\n')
	var m api.Moment
	if err = errors.Join(err, json.Unmarshal(bytes.TrimPrefix(line, []byte("data: ")), &m)); err != nil || m.SKU == nil || m.SKU.SKU != "plain" || len(m.Cluster.Nodes) == 0 {
		l.t.Errorf("the console's stream: %v, %.200s", err, line)
	}
	l.seen["GET /console/stream"] = map[int]int{a.StatusCode: 1}
}

// everywhere makes the mistakes that every operation must detect.
func (l *live) everywhere() {
	args := map[string]string{"{id}": l.reserve(`{"sku":"plain","quantity":1}`), "{sku}": "plain", "{code}": "overloaded", "{node}": "n1", "{shard}": "0", "{token}": "shop"}
	for path, item := range l.doc.Root["paths"].(map[string]any) {
		for method, op := range item.(map[string]any) {
			if method == "servers" {
				continue
			}
			responses := op.(map[string]any)["responses"].(map[string]any)
			name, arg := strings.ToUpper(method)+" "+path, ""
			for parameter, value := range args {
				if strings.Contains(path, parameter) {
					arg = value
				}
			}
			if responses["400"] != nil {
				l.want(400, "invalid-request", name, arg, "", "X-Timeout-Ms: soon")
			}
			if responses["405"] != nil { // any other method
				a := l.send(http.MethodPost, strings.Replace(path, "{page}", "goroutine", 1), "", nil)
				l.seen[name][a.Status]++
				if err := l.doc.Check(openapitest.Answer{Method: http.MethodGet, Path: path, Status: a.Status, Header: a.Header, Body: a.Body}); err != nil {
					l.t.Error(err)
				}
			}
			if responses["403"] != nil && method != "get" { // which changes nothing
				l.want(403, "cross-origin-refused", name, arg, "", "Sec-Fetch-Site: cross-site")
			}
		}
	}
}
