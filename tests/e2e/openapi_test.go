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
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/openapitest"
	"stockade/router/api"
	"stockade/shard"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// openAPIChecker sends requests to a running cluster, and checks every response against the OpenAPI document that
// the cluster serves.
type openAPIChecker struct {
	t            *testing.T
	node         *proctest.Process
	doc          *openapitest.Document
	statusCounts map[string]map[int]int // responses by operation and status
	secondID     string                 // replaces {id} if that is the second parameter of a path
}

// expect sends a request, and checks its status and its error code. An empty code is not checked.
//
// The path has the form "METHOD /path/in/{the}/document", and arg replaces its first parameter. Each header has the
// form "Name: value". The body is JSON, unless a header says otherwise.
func (c *openAPIChecker) expect(status int, code, path, arg, body string, headers ...string) apitest.Response {
	c.t.Helper()
	method, template, _ := strings.Cut(path, " ")
	target, query, _ := strings.Cut(template, "?")
	template = target
	if name, rest, ok := strings.Cut(target, "{"); ok {
		_, rest, _ = strings.Cut(rest, "}")
		target = name + arg + strings.NewReplacer("{buyer}", "ann", "{id}", c.secondID).Replace(rest)
	}
	if query != "" {
		target += "?" + query
	}
	resp := c.send(method, target, body, headers)
	if resp.Status != status {
		c.t.Errorf("%s of %q %s returned %d, want %d: %s", path, arg, body, resp.Status, status, resp.Body)
	}
	if code != "" && resp.Status == status {
		var p api.Problem
		resp.Decode(c.t, &p)
		if p.Code != code {
			c.t.Errorf("%s of %q %s returned the code %q, want %q: %s", path, arg, body, p.Code, code, resp.Body)
		}
	}
	if c.statusCounts[method+" "+template] == nil {
		c.statusCounts[method+" "+template] = make(map[int]int)
	}
	c.statusCounts[method+" "+template][resp.Status]++
	if err := c.doc.Check(openapitest.Response{Method: method, Path: template, Status: resp.Status, Header: resp.Header, Body: resp.Body}); err != nil {
		c.t.Error(err)
	}
	return resp
}

// send sends a request to the port that serves its path.
func (c *openAPIChecker) send(method, target, body string, headers []string) apitest.Response {
	c.t.Helper()
	addr := c.node.Ops
	if path, _, _ := strings.Cut(target, "?"); path == "/v1/reservations" && method == http.MethodGet {
		addr = c.node.Ops
	} else if path == "/v1/nodes" || path == "/v1/waitlist" || path == "/v1/events" || path == "/v1/turns/batch" || strings.HasPrefix(path, "/v1/tokens") ||
		strings.HasPrefix(path, "/v1/reservations") || strings.HasPrefix(path, "/v1/actions") ||
		strings.HasSuffix(path, "/availability") || strings.HasSuffix(path, "/admission") {
		addr = c.node.HTTP
	}
	r, err := http.NewRequest(method, "http://"+addr+target, strings.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	if body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		r.Header.Set(name, value)
	}
	resp, err := apitest.Send(apitest.PatientClient, r)
	if err != nil {
		c.t.Fatal(err)
	}
	return resp
}

func (c *openAPIChecker) reserve(body string) string {
	c.t.Helper()
	var r api.Reservation
	c.expect(201, "", "POST /v1/reservations", "", body).Decode(c.t, &r)
	return r.ID
}

// TestResponsesMatchOpenAPI provokes the successes and rejections of every operation in the OpenAPI document, and
// checks the responses against that document.
func TestResponsesMatchOpenAPI(t *testing.T) {
	t.Parallel()
	c := &openAPIChecker{t: t, node: proctest.StartCluster(t)[0], statusCounts: make(map[string]map[int]int)}
	doc, err := openapitest.Parse(apitest.MustCall(t, http.StatusOK, http.MethodGet, c.node.Ops, "/openapi.json", "", nil).Body)
	if err != nil {
		t.Fatal(err)
	}
	c.doc = doc
	c.checkSKUAdministration()
	c.checkReserve()
	c.checkReservationActions()
	c.checkChangesAndExchanges()
	c.checkShipmentsAndCounts()
	c.checkWarehouseEvents()
	c.checkBatches()
	c.checkLateConfirm()
	c.checkStockMovements()
	c.checkDatedMovements()
	c.checkLists()
	c.checkLookupsAndImports()
	c.checkBulkChanges()
	c.checkHarmfulChanges()
	c.checkMembershipChanges()
	c.checkAuxiliaryPaths()
	c.checkCommonErrors()
	c.checkBackupAndRestore()
	c.checkCoverage()
}

// checkHarmfulChanges resumes an interrupted draw in each way, and sends the writes that a bundle rejects.
func (c *openAPIChecker) checkHarmfulChanges() {
	const resume = `{"skus":["drawn"],"paused":false}`
	c.expect(201, "", putSKU, "drawn", `{"on_hand":1,"sale_starts_at":"`+api.TimeOf(time.Now()).String()+`","draw_seconds":86400}`)
	c.expect(200, "", "POST /v1/bulk", "", `{"skus":["drawn"],"paused":true}`, "Idempotency-Key: interruption")
	c.expect(409, api.ObjectionInterruptedDraw, "POST /v1/skus/{sku}/resume", "drawn", "")
	c.expect(409, api.ObjectionInterruptedDraw, "POST /v1/bulk/undo", "", `{"id":"interruption"}`)
	c.expect(409, api.ObjectionInterruptedDraw, "POST /v1/bulk", "", resume)
	c.expect(200, "", "POST /v1/bulk?dry_run=1", "", resume)

	c.expect(201, "", putSKU, "drawn-pair", `{"components":[{"sku":"drawn","quantity":2}]}`)
	c.expect(409, "sku-has-components", "POST /v1/skus/{sku}/ship", "drawn-pair", `{"sold_before":"2026-01-01T00:00:00Z"}`)
	for _, path := range []string{"DELETE /v1/skus/{sku}/buyers", "DELETE /v1/skus/{sku}/buyers/{buyer}", "DELETE /v1/skus/{sku}/waitlist"} {
		c.expect(409, "sku-has-components", path, "drawn-pair", "", "Idempotency-Key: next-drop")
	}
}

// checkBulkChanges applies and undoes a bulk change, and stops and resumes all sales.
func (c *openAPIChecker) checkBulkChanges() {
	var done api.BulkResult
	c.expect(200, "", "POST /v1/bulk", "", `{"prefix":"imported-","rules":{"max_per_buyer":9}}`).Decode(c.t, &done)
	c.expect(422, "idempotency-key-reused", "POST /v1/bulk", "", `{"prefix":"imported-","paused":true}`, "Idempotency-Key: "+done.ID)
	c.expect(412, "precondition-failed", "POST /v1/bulk", "", `{"prefix":"imported-","paused":true,"expect":99}`)
	c.expect(400, "invalid-request", "POST /v1/bulk", "", `{}`)
	c.expect(200, "", "POST /v1/bulk/check", "", `{"prefix":"imported-","paused":false}`)
	c.expect(400, "invalid-request", "POST /v1/bulk/check", "", `{}`)
	c.expect(200, "", "GET /v1/cluster/resume-sales/check", "", "")
	c.expect(200, "", "POST /v1/bulk/undo", "", `{"id":"`+done.ID+`"}`)
	c.expect(400, "invalid-request", "POST /v1/bulk/undo", "", `{"id":"none"}`)
	c.expect(200, "", "GET /v1/sales", "", "")
	c.expect(200, "", "GET /v1/sales/summary", "", "")
	c.expect(400, "invalid-request", "GET /v1/sales?since=x", "", "")
	c.expect(200, "", "POST /v1/stock", "", `{"skus":["imported-1"]}`)
	c.expect(400, "invalid-request", "POST /v1/stock", "", `{}`)
	var sales api.Sales
	c.expect(200, "", "POST /v1/cluster/stop-sales", "", "")
	c.expect(200, "", "POST /v1/cluster/reenter", "", `{"orders":[{"idempotency_key":"lost","lines":[{"sku":"no-such-sku","quantity":1}]}]}`)
	c.expect(400, "invalid-request", "POST /v1/cluster/reenter", "", `{"orders":[]}`)
	for route, body := range map[string]string{
		"POST /v1/stock/audit":              `{"skus":["imported-1"]}`,
		"POST /v1/reads/batch":              `{"reads":[{"sku":"imported-1"},{"sku":"no-such-sku"}]}`,
		"POST /v1/cluster/reenter/stock":    `{"changes":[{"sku":"no-such-sku","idempotency_key":"lost","op":"restock","delta":1}]}`,
		"POST /v1/cluster/reenter/erasures": `{"erasures":[{"buyer_id":"nobody"}]}`,
	} {
		c.expect(200, "", route, "", body)
		c.expect(400, "invalid-request", route, "", `{}`)
	}
	const setReentryStatus = "PUT /v1/cluster/reenter/status"
	c.expect(204, "", setReentryStatus, "", `{"complete":false}`)
	c.expect(409, "missing-orders", "POST /v1/cluster/resume-sales", "", "")
	c.expect(204, "", setReentryStatus, "", `{"complete":true}`)
	c.expect(400, "invalid-request", setReentryStatus, "", `{}`)
	c.expect(200, "", "POST /v1/cluster/resume-sales", "", "").Decode(c.t, &sales)
	c.expect(409, "cluster-change-refused", setReentryStatus, "", `{"complete":false}`)
	headers := map[string][]string{ // A stop uses its key only together with If-Match.
		"stop":   {"Idempotency-Key: stop", fmt.Sprintf(`If-Match: "%d"`, sales.Version)},
		"resume": {"Idempotency-Key: resume"},
	}
	for _, what := range []string{"stop", "resume"} {
		c.expect(200, "", "POST /v1/cluster/"+what+"-sales", "", "", headers[what]...)
		c.expect(400, "invalid-request", "POST /v1/cluster/"+what+"-sales?x=1", "", "")
	}
	for _, what := range []string{"stop", "resume"} {
		c.expect(409, "cluster-change-refused", "POST /v1/cluster/"+what+"-sales", "", "", headers[what]...)
		c.expect(412, "precondition-failed", "POST /v1/cluster/"+what+"-sales", "", "", `If-Match: "1"`)
		c.expect(200, "", "POST /v1/cluster/"+what+"-sales", "", "")
	}
}

// exemptStatuses contains the statuses that this test need not provoke. Some need a bug, a disk fault, a full queue
// or a lost quorum. The others need API tokens, which this cluster does not have, and which router/httpapi tests.
var exemptStatuses = map[int]bool{401: true, 403: true, 429: true, 500: true, 503: true, 504: true}

// checkCoverage checks that every status of every operation in the document has occurred.
func (c *openAPIChecker) checkCoverage() {
	// These responses need nodes that leave, as in TestOperations, or more time.
	exempt := map[string]int{
		"POST /v1/cluster/nodes/{node}/replace": 202,
		"POST /v1/cluster/nodes/{node}/undrain": 409,
		"DELETE /v1/cluster/nodes/{node}":       202,
		"GET /v1/cluster/nodes/{node}/removal":  200,
		"POST /v1/cluster/upgrade":              409, // This needs another version: see TestUpgradeFromRelease.
		"PUT /v1/cluster/upgrade/deadline":      200, // See TestPostponeUpgrade.
		"POST /v1/cluster/advance-time":         409, // See TestAdvanceTimeNeedsAgreeingClocks.
		"POST /v1/reservations/{id}/exchange":   410,
		// The tests in allocator cover the end of the return window.
		"POST /v1/reservations/{id}/return": 410, "POST /v1/reservations/{id}/ship": 410,
		"POST /v1/reservations/{id}/cancel-shipment": 410,
		// These requests have no body that could differ, so only a key from before a restore gets 422.
		"DELETE /v1/skus/{sku}/buyers": 422, "DELETE /v1/skus/{sku}/waitlist": 422,
		"DELETE /v1/skus/{sku}/buyers/{buyer}": 422, "POST /v1/skus/{sku}/resume": 422,
	}
	c.t.Helper()
	for path, item := range c.doc.Root["paths"].(map[string]any) {
		for method, op := range item.(map[string]any) {
			if method == "servers" || strings.HasPrefix(path, "/v1/cluster/tokens/") {
				continue
			}
			name := strings.ToUpper(method) + " " + path
			for status := range op.(map[string]any)["responses"].(map[string]any) {
				var number int
				if err := json.Unmarshal([]byte(status), &number); err != nil {
					c.t.Fatal(err)
				}
				if c.statusCounts[name][number] == 0 && !exemptStatuses[number] && exempt[name] != number {
					c.t.Errorf("%s never returned the documented status %d", name, number)
				}
			}
		}
	}
	c.t.Logf("responses by operation and status: %v", c.statusCounts)
}

// checkBackupAndRestore takes a backup, and restores it into a new cluster. Later requests go to that cluster.
func (c *openAPIChecker) checkBackupAndRestore() {
	const backup, restore = "GET /v1/cluster/backup", "POST /v1/cluster/restore"
	content := string(c.expect(200, "", backup, "", "").Body)
	c.expect(400, "invalid-request", backup, "", "", "X-Timeout-Ms: x")
	var cluster api.Cluster
	c.expect(200, "", "GET /v1/cluster", "", "").Decode(c.t, &cluster)
	const stored = `{"cluster_id":%q,"taken_at":"2026-01-01T00:00:00Z"}`
	c.expect(204, "", "POST /v1/cluster/backup/stored", "", fmt.Sprintf(stored, cluster.ClusterID))
	c.expect(400, "invalid-request", "POST /v1/cluster/backup/stored", "", fmt.Sprintf(stored, "another"))
	c.expect(400, "backup-damaged", restore, "", content[1:])
	c.expect(409, "cluster-in-use", restore, "", content)
	shards := strconv.Itoa(shard.DefaultShards)
	c.node = proctest.StartDev(c.t, "--nodes", "1", "--shards", shards, "--seed", "none")
	c.expect(400, "invalid-request", "POST /v1/cluster/split", "", `{"to":0}`)
	c.expect(202, "", "POST /v1/cluster/split", "", `{"to":2}`)
	c.expect(409, "cluster-change-refused", "POST /v1/cluster/split", "", `{"to":3}`)
	c.expect(200, "", restore, "", content)
}

const (
	putSKU = "PUT /v1/skus/{sku}"
	getSKU = "GET /v1/skus/{sku}"
)

// checkPurchaseTokens reserves a unit with a purchase token, which works only once.
func (c *openAPIChecker) checkPurchaseTokens() {
	c.expect(201, "", putSKU, "token-drop", `{"on_hand":5,"require_token":true}`)
	var token api.PurchaseToken
	c.expect(201, "", "POST /v1/tokens", "", `{"sku":"token-drop"}`).Decode(c.t, &token)
	c.expect(400, "invalid-request", "POST /v1/tokens", "", `{}`)
	c.expect(404, "sku-not-found", "POST /v1/tokens", "", `{"sku":"none"}`)
	c.expect(201, "", "PUT /v1/skus/{sku}", "no-units", `{"on_hand":0}`)
	c.expect(409, "insufficient-stock", "POST /v1/tokens", "", `{"sku":"no-units"}`)
	c.expect(201, "", "POST /v1/tokens", "", `{"sku":"no-units","allow_sold_out":true}`)
	c.expect(201, "", "POST /v1/tokens", "", `{"limit_group":"shoe"}`)
	const reserve, unit = "POST /v1/reservations", `{"sku":"token-drop","quantity":1}`
	c.expect(403, "purchase-token-required", reserve, "", unit, "Idempotency-Key: mine")
	c.expect(201, "", reserve, "", unit, "Idempotency-Key: "+token.Token)
	c.expect(403, "purchase-token-required", reserve, "", `{"sku":"token-drop","quantity":1,"buyer_id":"made-up"}`, "Idempotency-Key: "+token.Token)
}

// unknownReservationID is the ID of a reservation that does not exist.
var unknownReservationID = allocator.ReservationID{Shard: 1, Seq: 1 << 30}.String()

func (c *openAPIChecker) checkSKUAdministration() {
	policy := `{"on_hand":100,"safety_stock":5,"max_per_reservation":50,"max_per_buyer":10,"default_ttl_seconds":900,
		"max_ttl_seconds":3600,"late_confirm":"reject","metadata":{"color":"red"}}`
	created := c.expect(201, "", putSKU, "a", policy, "If-None-Match: *")
	c.expect(201, "", putSKU, "plain", `{"on_hand":50}`)
	c.expect(200, "", putSKU, "plain", `{"max_per_reservation":40}`)
	c.expect(200, "", putSKU, "a", strings.Replace(policy, `"on_hand":100,`, "", 1), "If-Match: "+created.Header.Get("Etag"))
	c.expect(412, "precondition-failed", putSKU, "a", `{}`, `If-Match: "999"`)
	c.expect(412, "", putSKU, "a", policy, "If-None-Match: *")
	c.expect(409, "sku-exists", putSKU, "a", policy)
	c.expect(404, "sku-not-found", putSKU, "missing", `{"max_per_buyer":1}`)
	c.expect(400, "invalid-request", putSKU, "a", `{"on_hand":-1,"nonsense":1}`)
	c.expect(201, "", putSKU, "keyed", `{"on_hand":1}`, "Idempotency-Key: put")
	c.expect(422, "idempotency-key-reused", putSKU, "keyed", `{"on_hand":2}`, "Idempotency-Key: put")
	c.checkSKUPatches()
	c.expect(200, "", getSKU, "a", "")
	c.expect(200, "", getSKU+"?consistency=strong", "a", "")
	c.expect(404, "sku-not-found", getSKU, "missing", "")
	c.expect(400, "invalid-request", getSKU, "%20not%20a%20sku", "")
	c.expect(201, "", putSKU, "closed", `{"on_hand":5,"sale_starts_at":"2999-01-01T00:00:00Z"}`)
	c.expect(201, "", putSKU, "halted", `{"on_hand":5}`)
	for _, path := range []string{"POST /v1/skus/{sku}/pause", "POST /v1/skus/{sku}/resume", "POST /v1/skus/{sku}/pause"} {
		c.expect(200, "", path, "halted", "")
		c.expect(404, "sku-not-found", path, "missing", "")
		c.expect(400, "invalid-request", path, "halted", `{"now":true}`)
	}
	const resume = "POST /v1/skus/{sku}/resume"
	c.expect(412, "precondition-failed", resume, "halted", "", `If-Match: "999"`)
	c.expect(200, "", resume, "plain", "", "Idempotency-Key: resume")
}

// checkSKUPatches covers PATCH. Changing one field of a SKU whose sale has not opened must not open the sale.
func (c *openAPIChecker) checkSKUPatches() {
	const patch = "PATCH /v1/skus/{sku}"
	c.expect(201, "", putSKU, "january", `{"on_hand":50,"sale_starts_at":"2999-01-01T00:00:00Z"}`)
	c.expect(200, "", patch, "january", `{"max_per_buyer":2}`, "Content-Type: application/merge-patch+json")
	c.expect(409, "sale-not-open", "POST /v1/reservations", "", `{"sku":"january","quantity":1,"buyer_id":"cy"}`)
	window := string(c.expect(200, "", "GET /v1/skus/{sku}/availability", "january", "").Body)
	if !strings.Contains(window, `"status":"not_open","available":0,`) || !strings.Contains(window, `"opens_at":"2999-01-01T00:00:00.000Z"`) {
		c.t.Errorf("before the sale opens, the availability is %s, want not_open with opens_at", window)
	}
	c.expect(409, "sale-start-dropped", putSKU, "january", `{"max_per_buyer":2}`)
	c.expect(200, "", patch, "january", `{"sale_starts_at":null}`, `If-Match: "2"`)
	c.expect(201, "", "POST /v1/reservations", "", `{"sku":"january","quantity":1,"buyer_id":"cy"}`)
	c.expect(412, "precondition-failed", patch, "january", `{}`, `If-Match: "2"`)
	c.expect(409, "below-reserved", patch, "january", `{"safety_stock":50}`)
	c.expect(404, "sku-not-found", patch, "missing", `{}`)
	c.expect(400, "invalid-request", patch, "january", `{"on_hand":1}`)
	c.expect(200, "", patch, "january", `{"low_at":1}`, "Idempotency-Key: low")
	c.expect(422, "idempotency-key-reused", patch, "january", `{"low_at":2}`, "Idempotency-Key: low")
}

func (c *openAPIChecker) checkReserve() {
	const reserve = "POST /v1/reservations"
	single := `{"sku":"a","quantity":1,"buyer_id":"ann","reference":"order 1","ttl_seconds":600}`
	c.expect(201, "", reserve, "", single, "Idempotency-Key: k1")
	c.expect(201, "", reserve, "", single, "Idempotency-Key: k1")
	c.expect(422, "idempotency-key-reused", reserve, "", strings.Replace(single, `"quantity":1`, `"quantity":2`, 1), "Idempotency-Key: k1")
	c.expect(201, "", reserve, "", `{"lines":[{"sku":"a","quantity":1},{"sku":"plain","quantity":2}],"buyer_id":"cy"}`)
	c.expect(400, "buyer-required", reserve, "", `{"sku":"a","quantity":1}`)
	c.expect(400, "invalid-request", reserve, "", `{"sku":"a","quantity":0}`)
	c.expect(400, "invalid-request", reserve, "", `{`)
	c.expect(404, "sku-not-found", reserve, "", `{"sku":"missing","quantity":1}`)
	c.expect(201, "", reserve, "", single, "Idempotency-Key: 01890a5d-ac96-774b-bcce-b302099a8057") // a UUIDv7 from 2023
	c.expect(400, "ttl-limit-exceeded", reserve, "", `{"sku":"a","quantity":1,"buyer_id":"cy","ttl_seconds":7200}`)
	for code, body := range map[string]string{
		"quantity-limit-exceeded": `{"sku":"a","quantity":51,"buyer_id":"cy"}`,
		"buyer-limit-exceeded":    `{"sku":"a","quantity":10,"buyer_id":"ann"}`,
		"sale-not-open":           `{"sku":"closed","quantity":1}`,
		"sku-paused":              `{"sku":"halted","quantity":1}`,
		"insufficient-stock":      `{"sku":"keyed","quantity":2}`,
	} {
		c.expect(409, code, reserve, "", body)
	}
	c.checkWaitlist()
	c.expect(201, "", putSKU, "members", `{"on_hand":1,"buyer_required":true}`)
	c.expect(400, "buyer-required", reserve, "", `{"sku":"members","quantity":1}`)
	c.expect(201, "", putSKU, "late", `{"on_hand":1,"backorder_limit":2}`)
	c.expect(201, "", reserve, "", `{"sku":"late","quantity":2}`)
	const availability = "GET /v1/skus/{sku}/availability"
	c.expect(200, "", availability, "a", "")
	c.expect(200, "", availability+"?consistency=strong", "a", "")
	c.expect(404, "sku-not-found", availability, "missing", "")
	c.expect(400, "invalid-request", availability+"?consistency=weak", "a", "")
	c.expect(200, "", "GET /v1/skus/{sku}/admission", "a", "")
	c.expect(404, "sku-not-found", "GET /v1/skus/{sku}/admission", "missing", "")
	c.checkPurchaseTokens()
}

// checkWaitlist joins a waitlist, and expects an offer after a restock.
func (c *openAPIChecker) checkWaitlist() {
	const join, wants = "POST /v1/waitlist", `{"sku":"awaited","quantity":1,"buyer_id":"ann"}`
	c.expect(201, "", putSKU, "awaited", `{"on_hand":0}`)
	var r api.Reservation
	c.expect(201, "", join, "", wants, "Idempotency-Key: wait").Decode(c.t, &r)
	if r.Status != api.StatusWaiting || r.Place != 1 {
		c.t.Errorf("the waitlist entry is %+v, want the status waiting and the first position", r)
	}
	c.expect(422, "idempotency-key-reused", join, "", `{"sku":"awaited","quantity":2,"buyer_id":"ann"}`, "Idempotency-Key: wait")
	c.expect(400, "invalid-request", join, "", `{"sku":"awaited","quantity":1}`, "Idempotency-Key: guest")
	c.expect(404, "sku-not-found", join, "", `{"sku":"missing","quantity":1,"buyer_id":"ann"}`, "Idempotency-Key: missing")
	c.expect(409, "sku-paused", join, "", `{"sku":"halted","quantity":1,"buyer_id":"ann"}`, "Idempotency-Key: halted")
	c.expect(409, "reservation-waiting", "POST /v1/reservations/{id}/confirm", r.ID, "")
	c.expect(200, "", "POST /v1/skus/{sku}/restock", "awaited", `{"quantity":1}`, "Idempotency-Key: at-last")
	await.Eventually(c.t, "the unit is reserved", func() error {
		if c.expect(200, "", "GET /v1/reservations/{id}", r.ID, "").Decode(c.t, &r); r.Status != api.StatusReserved {
			return errors.New(string(r.Status))
		}
		return nil
	})
}

// checkReservationActions confirms, cancels, extends and returns reservations.
func (c *openAPIChecker) checkReservationActions() {
	const (
		get         = "GET /v1/reservations/{id}"
		confirm     = "POST /v1/reservations/{id}/confirm"
		cancel      = "POST /v1/reservations/{id}/cancel"
		extend      = "POST /v1/reservations/{id}/extend"
		returnUnits = "POST /v1/reservations/{id}/return"

		lines = `{"lines":[{"sku":"plain","quantity":1}]}`
		more  = `{"lines":[{"sku":"plain","quantity":9}]}`
		ttl   = `{"ttl_seconds":120}`
	)
	open := c.reserve(`{"sku":"plain","quantity":3}`)
	sold := c.reserve(`{"sku":"plain","quantity":3}`)
	canceled := c.reserve(`{"sku":"plain","quantity":3}`)
	c.expect(200, "", extend, open, ttl)
	c.expect(409, "reservation-not-confirmed", returnUnits, open, "")
	c.expect(400, "lines-exceed-reservation", confirm, open, more)
	c.expect(412, "precondition-failed", confirm, sold, "", `If-Match: "9"`)
	c.expect(200, "", confirm, sold, `{"lines":[{"sku":"plain","quantity":2}]}`)
	c.expect(200, "", confirm, sold, `{"lines":[{"sku":"plain","quantity":2}]}`)
	c.expect(409, "reservation-confirmed", confirm, sold, "") // Without lines, this would confirm all three units.
	c.expect(200, "", cancel, canceled, "")
	c.expect(200, "", cancel, canceled, "")
	for _, id := range []string{open, sold, canceled} {
		c.expect(200, "", get, id, "")
	}
	c.expect(409, "reservation-canceled", confirm, canceled, "")
	c.expect(409, "reservation-confirmed", cancel, sold, "")
	c.expect(409, "reservation-confirmed", extend, sold, ttl)
	c.expect(200, "", returnUnits, sold, lines, "Idempotency-Key: back")
	c.expect(422, "idempotency-key-reused", returnUnits, sold, "", "Idempotency-Key: back")
	c.expect(400, "lines-exceed-reservation", returnUnits, sold, more, "Idempotency-Key: more")
	const cancelKey, ofKey = "POST /v1/reservations/cancel", `{"idempotency_key":"lost","buyer_id":"ann"}`
	c.expect(404, "reservation-not-found", cancelKey, "", ofKey)
	c.expect(201, "", "POST /v1/reservations", "", `{"sku":"plain","quantity":1,"buyer_id":"ann"}`, "Idempotency-Key: lost")
	c.expect(200, "", cancelKey, "", ofKey)
	var paid api.Reservation
	c.expect(201, "", "POST /v1/reservations", "", `{"sku":"plain","quantity":1,"buyer_id":"ann"}`, "Idempotency-Key: paid").Decode(c.t, &paid)
	c.expect(200, "", confirm, paid.ID, "")
	c.expect(409, "reservation-confirmed", cancelKey, "", strings.Replace(ofKey, "lost", "paid", 1))
	for path, body := range map[string]string{get: "", confirm: "", cancel: "", extend: ttl, returnUnits: ""} {
		c.expect(404, "reservation-not-found", path, unknownReservationID, body)
	}
	for path, body := range map[string]string{confirm: `{"x":1}`, cancel: `{"x":1}`, extend: `{}`, returnUnits: `[]`} {
		c.expect(400, "invalid-request", path, open, body)
	}
}

// checkShipmentsAndCounts ships and counts units, and deletes SKUs.
func (c *openAPIChecker) checkShipmentsAndCounts() {
	const (
		ship     = "POST /v1/reservations/{id}/ship"
		shipSold = "POST /v1/skus/{sku}/ship"
		count    = "POST /v1/skus/{sku}/count"
		remove   = "DELETE /v1/skus/{sku}"

		before = `{"sold_before":"2026-01-01T00:00:00Z"}`
	)
	c.expect(201, "", putSKU, "shipped", `{"on_hand":10}`)
	open, sold := c.reserve(`{"sku":"shipped","quantity":1}`), c.reserve(`{"sku":"shipped","quantity":2}`)
	c.expect(409, "reservation-not-confirmed", ship, open, "")
	c.expect(200, "", "POST /v1/reservations/{id}/confirm", sold, "")
	c.expect(409, "shipping-unknown", count, "shipped", `{"counted":10,"booked":10}`, "Idempotency-Key: night-1")
	c.expect(200, "", ship, sold, `{"lines":[{"sku":"shipped","quantity":1}]}`, "Idempotency-Key: parcel")
	c.expect(422, "idempotency-key-reused", ship, sold, "", "Idempotency-Key: parcel")
	c.expect(200, "", ship, sold, "")
	c.expect(404, "reservation-not-found", ship, unknownReservationID, "")
	c.expect(200, "", shipSold, "shipped", before)
	c.expect(404, "sku-not-found", shipSold, "missing", before)
	c.expect(200, "", count, "shipped", `{"counted":9,"booked":8}`, "Idempotency-Key: night-2")
	c.expect(422, "idempotency-key-reused", count, "shipped", `{"counted":8,"booked":8}`, "Idempotency-Key: night-2")
	c.expect(404, "sku-not-found", count, "missing", `{"counted":1,"booked":1}`, "Idempotency-Key: night-1")
	c.expect(200, "", "POST /v1/counts/batch", "", `{"counts":[{"sku":"shipped","idempotency_key":"night-3","counted":9,"booked":8}]}`)
	c.expect(409, "sku-on-sale", remove, "shipped", "")
	c.expect(201, "", putSKU, "deleted", `{"on_hand":1}`)
	c.expect(200, "", "POST /v1/skus/{sku}/pause", "deleted", "")
	c.expect(412, "precondition-failed", remove, "deleted", "", `If-Match: "999"`)
	c.expect(204, "", remove, "deleted", "")
	c.expect(404, "sku-not-found", remove, "deleted", "")
}

// checkWarehouseEvents cancels a shipment, returns units into another SKU, records losses, and uses an untracked SKU.
func (c *openAPIChecker) checkWarehouseEvents() {
	const (
		cancelShipment = "POST /v1/reservations/{id}/cancel-shipment"
		ship           = "POST /v1/reservations/{id}/ship"
		returnUnits    = "POST /v1/reservations/{id}/return"
		adjust         = "POST /v1/skus/{sku}/adjust"

		returnInto = `{"from":"shipped","lines":[{"sku":"voided","quantity":1,"restock_sku":%q}],%s`
	)
	c.expect(201, "", putSKU, "voided", `{"on_hand":10}`)
	c.expect(201, "", putSKU, "oversold", `{"on_hand":-3}`)
	c.expect(201, "", putSKU, "postage", `{"tracked":false}`)
	c.expect(409, "sku-tracking-fixed", putSKU, "postage", `{"tracked":true}`)
	c.expect(409, "sku-untracked", adjust, "postage", `{"delta":1,"reason":"found"}`, "Idempotency-Key: found")

	now := fmt.Sprintf(`{"happened_at":%q}`, api.TimeOf(time.Now()))
	order := c.reserve(`{"lines":[{"sku":"voided","quantity":2},{"sku":"postage","quantity":1}]}`)
	c.expect(409, "reservation-not-confirmed", cancelShipment, order, now, "Idempotency-Key: void")
	c.expect(200, "", "POST /v1/reservations/{id}/confirm", order, "")
	c.expect(400, "lines-exceed-reservation", cancelShipment, order, now, "Idempotency-Key: void")
	c.expect(200, "", ship, order, "")
	c.expect(400, "from-required", returnUnits, order, "")
	c.expect(200, "", cancelShipment, order, now, "Idempotency-Key: void")
	oneLine := `{"lines":[{"sku":"voided","quantity":1}],` + now[1:]
	c.expect(422, "idempotency-key-reused", cancelShipment, order, oneLine, "Idempotency-Key: void")
	c.expect(400, "lines-exceed-reservation", cancelShipment, order, oneLine, "Idempotency-Key: void-again")
	c.expect(404, "reservation-not-found", cancelShipment, unknownReservationID, now, "Idempotency-Key: void")

	c.expect(400, "idempotency-key-required", ship, order, "")
	shipAgain := `{"actions":[{"op":"ship","id":"` + order + `"}]}`
	c.expectItemStatuses(c.expect(200, "", "POST /v1/actions/batch", "", shipAgain), 400)
	c.expect(200, "", ship, order, "", "Idempotency-Key: second-parcel")
	c.expect(409, "sku-untracked", returnUnits, order, fmt.Sprintf(returnInto, "postage", now[1:]), "Idempotency-Key: refund")
	c.expect(200, "", returnUnits, order, fmt.Sprintf(returnInto, "oversold", now[1:]), "Idempotency-Key: refund")
	c.expect(400, "idempotency-key-required", returnUnits, order, `{"from":"shipped"}`)
	c.expect(409, "below-reserved", adjust, "voided", `{"delta":-11,"reason":"lost"}`, "Idempotency-Key: lost")
	c.expect(200, "", adjust, "voided", `{"delta":-11,"reason":"lost","allow_negative":true}`, "Idempotency-Key: lost-anyway")
}

// checkChangesAndExchanges changes and exchanges reservations, and provokes each of their rejections.
func (c *openAPIChecker) checkChangesAndExchanges() {
	const change = "POST /v1/reservations/{id}/change"
	key := 0
	want := func(status int, code, id, body string, headers ...string) {
		c.t.Helper()
		key++
		c.expect(status, code, change, id, body, append([]string{fmt.Sprintf("Idempotency-Key: change-%d", key)}, headers...)...)
	}
	id := c.reserve(`{"sku":"plain","quantity":1}`)
	sold := c.reserve(`{"sku":"plain","quantity":1}`)
	short := c.reserve(`{"sku":"plain","quantity":1,"ttl_seconds":1}`)
	want(200, "", id, `{"lines":[{"sku":"plain","quantity":2}]}`)
	want(412, "precondition-failed", id, `{"ttl_seconds":9}`, `If-Match: "1"`)
	want(200, "", id, `{"reference":""}`, `If-Match: "2"`)
	want(404, "reservation-not-found", unknownReservationID, `{"ttl_seconds":9}`)
	want(409, "insufficient-stock", id, `{"lines":[{"sku":"keyed","quantity":9}]}`)
	want(400, "invalid-request", id, `{}`)
	c.expect(400, "invalid-request", change, id, `{"ttl_seconds":9}`) // no key
	c.expect(422, "idempotency-key-reused", change, id, `{"ttl_seconds":9}`, "Idempotency-Key: change-1")
	c.expect(200, "", "POST /v1/reservations/{id}/confirm", sold, "")
	want(409, "reservation-confirmed", sold, `{"ttl_seconds":9}`)
	c.waitForExpiry(short)
	want(410, "reservation-expired", short, `{"ttl_seconds":9}`)
	const exchange, single = "POST /v1/reservations/{id}/exchange", `[{"sku":"plain","quantity":1}]}`
	c.expect(200, "", exchange, sold, `{"lines":`+single, "Idempotency-Key: more")
	c.expect(422, "idempotency-key-reused", exchange, sold, `{"instead_of":`+single, "Idempotency-Key: more")
	c.expect(200, "", exchange, sold, `{"instead_of":`+single, "Idempotency-Key: less")
	c.expect(409, "reservation-not-confirmed", exchange, id, `{"lines":`+single, "Idempotency-Key: more")
	c.expect(404, "reservation-not-found", exchange, unknownReservationID, `{"lines":`+single, "Idempotency-Key: more")
}

// waitForExpiry waits until a reservation has expired.
func (c *openAPIChecker) waitForExpiry(id string) {
	c.t.Helper()
	await.Eventually(c.t, "the reservation expires", func() error {
		var r api.Reservation
		c.expect(200, "", "GET /v1/reservations/{id}", id, "").Decode(c.t, &r)
		if r.Status != "expired" {
			return errors.New(string(r.Status))
		}
		return nil
	})
}

// checkBatches sends batches with valid, rejected and malformed items.
func (c *openAPIChecker) checkBatches() {
	const reserve, actions = "POST /v1/reservations/batch", "POST /v1/actions/batch"
	resp := c.expect(200, "", reserve, "", `{"reservations":[{"sku":"plain","quantity":1,"idempotency_key":"b1"},
		{"sku":"missing","quantity":1},{"sku":"keyed","quantity":9},{"sku":"plain","quantity":0},{"sku":"plain","quantity":2,"idempotency_key":"b1"}]}`)
	c.expectItemStatuses(resp, 201, 404, 409, 400, 422)
	id := c.reserve(`{"sku":"plain","quantity":2}`)
	step := func(op, id, more string) string { return `{"op":"` + op + `","id":"` + id + `"` + more + `}` }
	resp = c.expect(200, "", actions, "", `{"actions":[`+strings.Join([]string{
		step("extend", id, `,"ttl_seconds":99`), step("confirm", id, ""), step("return", id, ""), step("cancel", unknownReservationID, ""), step("burn", id, ""),
	}, ",")+`]}`)
	c.expectItemStatuses(resp, 200, 200, 200, 404, 400)
	const turns, tokens = "POST /v1/turns/batch", "POST /v1/tokens/batch"
	resp = c.expect(200, "", turns, "", `{"turns":[{"sku":"plain","buyer_id":"ann"},{"sku":"missing","buyer_id":"ann"},{}]}`)
	c.expectItemStatuses(resp, 200, 404, 400)
	resp = c.expect(200, "", tokens, "", `{"tokens":[{"sku":"plain"},{"sku":"missing"},{}]}`)
	c.expectItemStatuses(resp, 201, 404, 400)
	c.expect(400, "invalid-request", turns, "", `{"turns":[]}`)
	c.expect(400, "invalid-request", tokens, "", `{"tokens":[]}`)
	c.expect(400, "invalid-request", reserve, "", `{"reservations":[]}`)
	c.expect(400, "invalid-request", actions, "", `{"actions":{}}`)
}

func (c *openAPIChecker) expectItemStatuses(resp apitest.Response, want ...int) {
	c.t.Helper()
	var batch struct {
		Results []struct {
			Status int `json:"status"`
		} `json:"results"`
	}
	resp.Decode(c.t, &batch)
	var got []int
	for _, r := range batch.Results {
		got = append(got, r.Status)
	}
	if !slices.Equal(got, want) {
		c.t.Errorf("statuses %v, want %v: %s", got, want, resp.Body)
	}
}

// checkLateConfirm waits for the expiry of a reservation whose SKU rejects late
// confirmations.
func (c *openAPIChecker) checkLateConfirm() {
	id := c.reserve(`{"sku":"a","quantity":1,"buyer_id":"cy","ttl_seconds":1}`)
	c.waitForExpiry(id)
	c.expect(410, "reservation-expired", "POST /v1/reservations/{id}/confirm", id, "")
	c.expect(410, "reservation-expired", "POST /v1/reservations/{id}/extend", id, `{"ttl_seconds":9}`)
	c.expect(200, "", "POST /v1/reservations/{id}/cancel", id, "")
}

// checkStockMovements restocks, adjusts and moves units, and reads buyers, stock reconciliations and the sales
// history.
func (c *openAPIChecker) checkStockMovements() {
	const restock, adjust, audit = "POST /v1/skus/{sku}/restock", "POST /v1/skus/{sku}/adjust", "GET /v1/skus/{sku}/audit"
	c.expect(200, "", restock, "a", `{"quantity":10,"reference":"truck 7"}`, "Idempotency-Key: r1")
	c.expect(422, "idempotency-key-reused", restock, "a", `{"quantity":11}`, "Idempotency-Key: r1")
	c.expect(400, "invalid-request", restock, "a", `{"quantity":10}`) // no key
	c.expect(404, "sku-not-found", restock, "missing", `{"quantity":10}`, "Idempotency-Key: r2")
	c.expect(200, "", adjust, "a", `{"delta":-1,"reason":"broken"}`, "Idempotency-Key: a1")
	c.expect(422, "idempotency-key-reused", adjust, "a", `{"delta":-2,"reason":"broken"}`, "Idempotency-Key: a1")
	const move = "POST /v1/skus/{sku}/move"
	c.expect(400, "invalid-request", move, "a", `{"to_sku":"plain","quantity":1}`) // no key
	c.expect(400, "invalid-request", move, "a", `{"to_sku":"plain","quantity":1,"back_at":"2100-01-01T00:00:00Z"}`, "Idempotency-Key: m0")
	c.expect(200, "", move, "a", `{"to_sku":"plain","quantity":1}`, "Idempotency-Key: m1")
	c.expect(422, "idempotency-key-reused", move, "a", `{"to_sku":"plain","quantity":2}`, "Idempotency-Key: m1")
	c.expect(409, "below-reserved", move, "a", `{"to_sku":"plain","quantity":1000}`, "Idempotency-Key: m2")
	c.expect(404, "sku-not-found", move, "a", `{"to_sku":"missing","quantity":1}`, "Idempotency-Key: m3")
	c.expect(400, "invalid-request", move, "a", `{"to_sku":"a","quantity":1}`, "Idempotency-Key: m4")
	c.fillToMaxStock("huge")
	c.expect(409, "quantity-limit-exceeded", restock, "huge", `{"quantity":1}`, "Idempotency-Key: r3")
	c.expect(409, "below-reserved", adjust, "a", `{"delta":-1000,"reason":"lost"}`, "Idempotency-Key: a2")
	c.expect(404, "sku-not-found", adjust, "missing", `{"delta":1,"reason":"found"}`, "Idempotency-Key: a3")
	c.expect(400, "invalid-request", adjust, "a", `{"delta":0,"reason":"none"}`, "Idempotency-Key: a4")
	const buyer, reset = "GET /v1/skus/{sku}/buyers/{buyer}", "DELETE /v1/skus/{sku}/buyers/{buyer}"
	c.expect(200, "", buyer, "a", "")
	c.expect(204, "", reset, "a", "")
	c.expect(204, "", reset, "a", "", "Idempotency-Key: reset")
	c.expect(404, "sku-not-found", buyer, "missing", "")
	c.expect(404, "sku-not-found", reset, "missing", "")
	for _, nextDrop := range []string{"DELETE /v1/skus/{sku}/buyers", "DELETE /v1/skus/{sku}/waitlist"} {
		c.expect(200, "", nextDrop, "a", "", "Idempotency-Key: drop-2")
		c.expect(400, "invalid-request", nextDrop, "a", "") // no key
		c.expect(404, "sku-not-found", nextDrop, "missing", "", "Idempotency-Key: drop-2")
	}
	c.expect(200, "", audit, "a", "")
	c.expect(200, "", audit, "plain", "")
	c.expect(200, "", "GET /v1/skus/{sku}/history", "a", "")
	c.expect(400, "invalid-request", "GET /v1/skus/{sku}/history?since=yesterday", "a", "")
	c.expect(404, "sku-not-found", "GET /v1/skus/{sku}/history", "missing", "")
	c.expect(200, "", "GET /v1/diary", "", "")
	c.expect(404, "sku-not-found", audit, "missing", "")
	c.expect(400, "invalid-request", audit, "%20not%20a%20sku", "")
}

// checkDatedMovements creates a SKU with a count, and records movements that have a time.
func (c *openAPIChecker) checkDatedMovements() {
	const (
		batch = "POST /v1/movements/batch"

		delivery = `{"op":"restock","sku":"store","idempotency_key":"note-1","happened_at":"2026-01-01T09:00:00Z","quantity":4}`
		sale     = `{"op":"adjust","sku":"store","idempotency_key":"till-1","happened_at":"2026-01-02T09:00:00Z","delta":-1,"reason":"till"}`
		transfer = `{"op":"move","sku":"store","idempotency_key":"van-1","happened_at":"2026-01-02T09:00:00Z","quantity":1,"to_sku":"missing"}`
	)
	c.expect(201, "", putSKU, "store", `{"on_hand":10,"counted_at":"2026-01-01T12:00:00Z"}`)
	c.expect(201, "", putSKU, "depot", `{"on_hand":0}`)
	c.expectItemStatuses(c.expect(200, "", batch, "", `{"movements":[`+delivery+","+sale+","+transfer+`,{}]}`), 200, 200, 404, 400)
	c.expect(400, "invalid-request", batch, "", `{"movements":[`+sale+","+sale+`]}`)
	c.expect(200, "", "POST /v1/skus/{sku}/restock", "store", `{"quantity":4,"reference":"again"}`, "Idempotency-Key: NOTE-1")
	var store api.SKU
	const excessiveMove = `{"to_sku":"depot","quantity":11,"happened_at":"2026-01-03T09:00:00Z"}`
	c.expect(200, "", "POST /v1/skus/{sku}/move", "store", excessiveMove, "Idempotency-Key: van-2").Decode(c.t, &store)
	if store.Short != 2 {
		c.t.Errorf("the shortfall is %d after a count of 10, a sale of 1 and a move of 11, want 2", store.Short)
	}

	const importDated = "POST /v1/skus/import?delivery=note-2&happened_at=2026-01-01&time_zone=UTC"
	for query, want := range map[string]int{"&dry_run=1": 409, "&dry_run=1&same_day=after": 200} {
		var row api.ImportResult
		c.expect(200, "", importDated+query, "", "sku,quantity\nstore,3\n", "Content-Type: text/csv").Decode(c.t, &row)
		if row.Status != want {
			c.t.Errorf("with %s, a delivery on the day of the count has the result %+v, want the status %d", query, row, want)
		}
	}
}

// fillToMaxStock creates a SKU with the largest possible stock, which is 1,000 times the largest restock.
func (c *openAPIChecker) fillToMaxStock(sku string) {
	const deposits, each = 1000, 1_000_000_000
	c.expect(201, "", putSKU, sku, fmt.Sprintf(`{"on_hand":%d}`, each))
	run := startLoad(fromCallers(32, 0).limitedTo(deposits-1), func(number int) error {
		key, body := fmt.Sprint("fill-", number), map[string]any{"quantity": each}
		resp, err := apitest.CallWith(apitest.PatientClient, http.MethodPost, c.node.Ops, "/v1/skus/"+sku+"/restock", key, body)
		if err == nil && resp.Status != http.StatusOK {
			return fmt.Errorf("got %d %s, want 200", resp.Status, resp.Body)
		}
		return err
	})
	run.wait()
	run.expectNoFailures(c.t, "restocks")
}

func (c *openAPIChecker) checkLists() {
	const events = "GET /v1/events"
	// An event stream ends only at its deadline.
	c.expect(200, "", events+"?after=0", "", "", "X-Timeout-Ms: 500")
	c.expect(200, "", events, "", "", "X-Timeout-Ms: 200", "Accept: text/event-stream")
	c.expect(400, "invalid-request", events+"?after=x", "", "")
	c.expect(410, "events-compacted", events+"?after=AQAAAAAB", "", "") // a cursor of another cluster
	const list = "GET /v1/skus"
	var page struct {
		Cursor string `json:"next_cursor"`
	}
	c.expect(200, "", list, "", "")
	c.expect(200, "", list+"?prefix=k", "", "")
	c.expect(200, "", list+"?limit=1", "", "").Decode(c.t, &page)
	if page.Cursor == "" {
		c.t.Fatal("the first page with limit=1 has no cursor, want one")
	}
	c.expect(200, "", list+"?limit=1&cursor="+url.QueryEscape(page.Cursor), "", "")
	c.expect(400, "invalid-request", list+"?limit=0", "", "")
	c.expect(200, "", "GET /v1/cluster", "", "")
	c.expect(400, "invalid-request", "GET /v1/cluster?x=1", "", "")
	c.expect(200, "", "GET /v1/nodes", "", "")
	c.expect(400, "invalid-request", "GET /v1/nodes?x=1", "", "")
}

// checkMembershipChanges covers the cluster operations. None of the three nodes can be removed or replaced.
func (c *openAPIChecker) checkMembershipChanges() {
	const node, handoff = "/v1/cluster/nodes/{node}", "POST /v1/cluster/shards/{shard}/handoff"
	c.expect(200, "", "GET /v1/cluster/operations", "", "")
	for _, change := range []string{"POST " + node + "/drain", "POST " + node + "/undrain"} {
		c.expect(202, "", change, "n1", "")
		c.expect(404, "node-not-found", change, "n9", "")
	}
	c.expect(202, "", "POST "+node+"/drain", "n2", "")
	c.expect(202, "", "POST "+node+"/drain", "n3", "")
	c.expect(409, "cluster-change-refused", "POST "+node+"/drain", "n1", "")
	c.expect(409, "cluster-change-refused", handoff+"?to=n2", "0", "")
	c.expect(202, "", "POST "+node+"/undrain", "n2", "")
	c.expect(202, "", "POST "+node+"/undrain", "n3", "")
	c.expect(202, "", handoff, "0", "")
	c.expect(404, "node-not-found", handoff, "99", "")
	c.expect(409, "cluster-change-refused", "POST /v1/cluster/split", "", `{"to":2}`) // All six shards are already active.
	c.expect(400, "invalid-request", "POST /v1/cluster/split?x=1", "", `{"to":2}`)
	c.expect(200, "", "PUT /v1/cluster/returns-for", "", `{"seconds":7000000}`, "Idempotency-Key: window")
	c.expect(200, "", "PUT /v1/cluster/returns-for", "", `{"seconds":7776000}`)
	c.expect(409, "cluster-change-refused", "PUT /v1/cluster/returns-for", "", `{"seconds":7000000}`, "Idempotency-Key: window")
	c.expect(400, "invalid-request", "PUT /v1/cluster/returns-for", "", `{"seconds":1}`)
	c.expect(202, "", "POST /v1/cluster/upgrade", "", "") // The cluster already uses the newest format.
	c.expect(400, "invalid-request", "POST /v1/cluster/upgrade?x=1", "", "")
	nextWeek := fmt.Sprintf(`{"way_back_until":%q}`, time.Now().AddDate(0, 0, 7).Format(time.RFC3339))
	c.expect(409, "cluster-change-refused", "PUT /v1/cluster/upgrade/deadline", "", nextWeek)
	c.expect(400, "invalid-request", "PUT /v1/cluster/upgrade/deadline", "", `{"way_back_until":"2020-01-01T00:00:00Z"}`)
	c.expect(200, "", "POST /v1/cluster/advance-time?dry_run=1", "", "")
	c.expect(400, "invalid-request", "POST /v1/cluster/advance-time?x=1", "", "")
	for _, change := range []string{"POST " + node + "/replace", "DELETE " + node, "GET " + node + "/removal"} {
		c.expect(409, "cluster-change-refused", change, "n1", "")
		c.expect(404, "node-not-found", change, "n9", "")
	}
}

// checkAuxiliaryPaths requests the probes, the problem pages, the metrics, the console and the profiler.
func (c *openAPIChecker) checkAuxiliaryPaths() {
	for _, path := range []string{"/livez", "/readyz", "/readyz?verbose=1", "/startupz", "/problems", "/problems/{code}", "/openapi.json"} {
		c.expect(200, "", "GET "+path, "overloaded", "")
	}
	for _, path := range []string{"/readyz", "/problems", "/problems/{code}", "/openapi.json"} {
		c.expect(400, "invalid-request", "GET "+path+"?x=1", "overloaded", "")
	}
	for _, path := range []string{"/livez", "/startupz"} { // A misconfigured probe must not restart a process.
		c.expect(200, "", "GET "+path+"?x=1", "", "", "X-Timeout-Ms: soon")
	}
	c.expect(200, "", "GET /problems/{code}", "overloaded", "", "Accept: text/html")
	c.expect(200, "", "GET /problems", "", "", "Accept: text/html")
	c.expect(404, "path-not-found", "GET /problems/{code}", "nonsense", "")
	c.expect(200, "", "GET /", "", "")
	c.expect(200, "", "GET /metrics", "", "")
	c.expect(200, "", "GET /console/{page}", "app.css", "")
	c.checkConsoleStream()
	c.expect(200, "", "GET /debug/pprof/{page}", "goroutine", "")
	resp := c.send(http.MethodGet, "/v2", "", nil)
	if err := c.doc.Check(openapitest.Response{Method: http.MethodGet, Status: resp.Status, Header: resp.Header, Body: resp.Body}); err != nil || resp.Status != http.StatusNotFound {
		c.t.Errorf("an unknown path returned %d (check error %v), want a documented 404", resp.Status, err)
	}
}

// checkLookupsAndImports finds and releases the reservations of a buyer, and imports SKUs.
func (c *openAPIChecker) checkLookupsAndImports() {
	const path = "/v1/skus/{sku}/reservations"
	c.expect(200, "", "POST /v1/availability", "", `{"skus":["plain","nowhere"]}`)
	c.expect(200, "", "GET /v1/availability?prefix=p", "", "")
	c.expect(400, "invalid-request", "GET /v1/availability?limit=0", "", "")
	c.expect(200, "", "GET /v1/reservations?buyer=ann", "", "")
	c.expect(400, "invalid-request", "GET /v1/reservations", "", "")
	c.expect(409, "buyer-has-reservations", "POST /v1/buyers/erase", "", `{"buyer_id":"ann"}`)
	c.expect(200, "", "POST /v1/buyers/erase", "", `{"buyer_id":"nobody"}`)
	id := c.reserve(`{"sku":"plain","quantity":1,"buyer_id":"bob"}`)
	var page api.ReservationPage
	c.expect(200, "", "GET "+path+"?buyer=bob&limit=5", "plain", "").Decode(c.t, &page)
	if len(page.Data) != 1 || page.Data[0].ID != id {
		c.t.Errorf("the reservations of bob are %+v, want only the new one", page)
	}
	c.expect(400, "invalid-request", "GET "+path+"?cursor=x", "plain", "")
	const release = "POST " + path + "/{id}/release"
	sold := c.reserve(`{"sku":"plain","quantity":1}`)
	c.expect(200, "", "POST /v1/reservations/{id}/confirm", sold, "")
	for held, row := range map[string]struct {
		status int
		code   string
	}{id: {200, ""}, sold: {409, "reservation-confirmed"}, "r-0": {404, "reservation-not-found"}} {
		c.secondID = held
		c.expect(row.status, row.code, release, "plain", `{"reason":"asked us to"}`)
	}
	const table = "sku,on_hand,watch,max_per_buyer\nimported-1,7,true,\nno-number,many,,\ncut-short,5\nplain,1,,\n"
	resp := c.expect(200, "", "POST /v1/skus/import", "", table, "Content-Type: text/csv")
	var statuses []int
	for line := range bytes.Lines(resp.Body) {
		var r api.ImportResult
		if err := json.Unmarshal(line, &r); err != nil {
			c.t.Error(err)
		}
		statuses = append(statuses, r.Status)
	}
	if !slices.Equal(statuses, []int{201, 400, 201, 409}) {
		c.t.Errorf("the import returned %s, want the statuses 201, 400, 201 and 409", resp.Body)
	}
	c.expect(400, "invalid-request", "POST /v1/skus/import", "", "x", "Content-Type: text/plain")
	var plan api.ImportSummary
	c.expect(200, "", "POST /v1/skus/import?dry_run=1&existing=policy", "", table, "Accept: application/json").Decode(c.t, &plan)
	c.expect(412, "precondition-failed", "POST /v1/skus/import?plan="+plan.Plan, "", table)
	c.expect(200, "", "GET /v1/skus", "", "", "Accept: text/csv")
	c.expect(200, "", "GET /console/draws", "", "")
	c.expect(200, "", "GET /console/restricted", "", "")
	c.expect(200, "", "GET /console/group?limit_group=trail", "", "")
	c.expect(200, "", "GET /v1/skus?top=rate", "", "")
	c.expect(200, "", "GET /v1/cluster/tokens", "", "")
}

// checkConsoleStream reads one update from the console's stream.
func (c *openAPIChecker) checkConsoleStream() {
	c.t.Helper()
	ctx, cancel := context.WithCancel(c.t.Context())
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+c.node.Ops+"/console/stream?sku=plain", nil)
	if err != nil {
		c.t.Fatal(err)
	}
	resp, err := apitest.Client.Do(r)
	if err != nil {
		c.t.Fatal(err)
	}
	defer resp.Body.Close()
	line, err := bufio.NewReader(resp.Body).ReadBytes('\n')
	var m api.Moment
	if err = errors.Join(err, json.Unmarshal(bytes.TrimPrefix(line, []byte("data: ")), &m)); err != nil ||
		m.SKU == nil || m.SKU.SKU != "plain" || len(m.Cluster.Nodes) == 0 {
		c.t.Errorf("the console's stream returned error %v and %.200s, want the SKU and the nodes", err, line)
	}
	c.statusCounts["GET /console/stream"] = map[int]int{resp.StatusCode: 1}
}

// checkCommonErrors provokes the errors that all operations share: an invalid header, a wrong method and a
// cross-origin request.
func (c *openAPIChecker) checkCommonErrors() {
	args := map[string]string{"{id}": c.reserve(`{"sku":"plain","quantity":1}`), "{sku}": "plain", "{code}": "overloaded", "{node}": "n1", "{shard}": "0", "{token}": "shop"}
	for path, item := range c.doc.Root["paths"].(map[string]any) {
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
				c.expect(400, "invalid-request", name, arg, "", "X-Timeout-Ms: soon")
			}
			if responses["405"] != nil { // The path does not allow POST.
				resp := c.send(http.MethodPost, strings.Replace(path, "{page}", "goroutine", 1), "", nil)
				c.statusCounts[name][resp.Status]++
				if err := c.doc.Check(openapitest.Response{Method: http.MethodGet, Path: path, Status: resp.Status, Header: resp.Header, Body: resp.Body}); err != nil {
					c.t.Error(err)
				}
			}
			if responses["403"] != nil && method != "get" { // GET changes nothing, so it may be cross-origin.
				c.expect(403, "cross-origin-refused", name, arg, "", "Sec-Fetch-Site: cross-site")
			}
		}
	}
}
