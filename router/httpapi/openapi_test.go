package httpapi

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"stockade/cmd/stockade/exporter"
	"stockade/internal/testutil/openapitest"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/problems"
)

// The tests in this file compare the handlers with openapi.json. They cover the routes, the error codes, the
// examples, and every response that a harness receives (see checkAgainstOpenAPI).

// loadOpenAPI returns the OpenAPI document, which it parses only once.
var loadOpenAPI = sync.OnceValue(func() *openapitest.Document {
	doc, err := openapitest.Parse(openAPIDocument)
	if err != nil {
		panic(err)
	}
	return doc
})

// openAPIPath converts a route's path to its form in the OpenAPI document.
func openAPIPath(path string) string { return strings.Replace(path, "*", "{page}", 1) }

// sharedRouteTables has the routes of the data port under true, and those of the admin port under false. Building a table
// takes much longer than serving a request.
var sharedRouteTables = sync.OnceValue(func() map[bool]*routeTable {
	return map[bool]*routeTable{
		true:  newRouteTable(allRoutes(true), NewMetrics(newRegistry())),
		false: newRouteTable(allRoutes(false), NewMetrics(newRegistry())),
	}
})

// routeOf returns the route that serves a request, or nil.
func routeOf(r *http.Request) *endpoint {
	found, _, _ := sharedRouteTables()[isForDataPort(r)].find(r.Method, r.URL.EscapedPath())
	return found
}

// checkAgainstOpenAPI checks a response's common headers and length, and that it matches the OpenAPI document.
func checkAgainstOpenAPI(t testing.TB, r *http.Request, a *testResponse) {
	t.Helper()
	if a.Header.Get(headerRequestID) == "" || a.Header.Get("Cache-Control") != "no-store" {
		t.Errorf("%s %s: Request-Id or Cache-Control is missing", r.Method, r.URL)
	}
	path := ""
	if route := routeOf(r); route != nil {
		if route.handleRaw != nil {
			return
		}
		path = openAPIPath(route.path)
	}
	if r.Method != http.MethodHead && a.StatusCode != http.StatusNoContent {
		length := a.Header.Get("Content-Length")
		if !bytes.HasSuffix(a.body, newline) || length != "" && length != strconv.Itoa(len(a.body)) {
			t.Errorf("%s %s: the body has %d bytes and Content-Length is %q, want the same length and a final newline: %s", r.Method, r.URL, len(a.body), length, a.body)
		}
	}
	err := loadOpenAPI().Check(openapitest.Response{Method: r.Method, Path: path, Status: a.StatusCode, Header: a.Header, Body: a.body})
	if err != nil {
		t.Error(err)
	} else if path != "" && r.Method != http.MethodHead && a.StatusCode >= http.StatusBadRequest {
		checkErrorCode(t, r.Method, path, a)
	}
}

// checkErrorCode checks that the operation documents the code of an error response.
func checkErrorCode(t testing.TB, method, path string, a *testResponse) {
	t.Helper()
	var problem api.Problem
	if err := json.Unmarshal(a.body, &problem); err != nil {
		t.Error(err)
		return
	}
	if problem.Code == problems.NotReady && strings.HasPrefix(path, "/v1/") {
		// This occurs only during an upgrade, and the upgrade page documents it.
		return
	}
	if problem.Code == "reservation-expired" && path == reservationPath+"/return" {
		// Only a fake shard does this. Real shards reject the return with reservation-not-confirmed.
		return
	}
	responses, _ := loadOpenAPI().Resolve("/paths/" + openapitest.EscapePointerToken(path) + "/" + strings.ToLower(method) + "/responses")
	if !slices.Contains(documentedCodes(responses.(map[string]any)[strconv.Itoa(a.StatusCode)]), problem.Code) {
		t.Errorf("%s %s: the description of status %d does not list %s", method, path, a.StatusCode, problem.Code)
	}
}

// errorCodeItem matches the start of a list item in the description of an error response.
var errorCodeItem = regexp.MustCompile("(?m)^- `([a-z-]+)`: ")

// documentedCodes returns the error codes that a response lists. A description next to a $ref overrides the
// description of the shared response.
func documentedCodes(response any) (codes []string) {
	fields := response.(map[string]any)
	description := fields["description"]
	if description == nil {
		description, _ = loadOpenAPI().Resolve(strings.TrimPrefix(fields["$ref"].(string), "#") + "/description")
	}
	for _, match := range errorCodeItem.FindAllStringSubmatch(description.(string), -1) {
		codes = append(codes, match[1])
	}
	return codes
}

// TestOpenAPIListsErrorCodes checks that every error response lists codes that have its status, and that
// every code is listed by some operation.
func TestOpenAPIListsErrorCodes(t *testing.T) {
	listed := make(map[string]bool)
	for _, op := range documentedOperations() {
		if op.fields["operationId"] == opReenter { // Only its items can have this code, so no response lists it.
			listed["sales-not-stopped"] = strings.Contains(op.fields["description"].(string), "`sales-not-stopped`")
		}
		for status, response := range op.fields["responses"].(map[string]any) {
			codes := documentedCodes(response)
			if status[0] == '2' { // An import lists the codes that only its rows can have.
				for _, code := range codes {
					listed[code] = true
				}
				continue
			}
			if len(codes) == 0 {
				t.Errorf("%s: status %s lists no error code", op.name, status)
			}
			for _, code := range codes {
				listed[code] = true
				if e, _ := problems.Explain(code); strconv.Itoa(e.Status) != status {
					t.Errorf("%s: %s is not an error code with status %s", op.name, code, status)
				}
			}
		}
	}
	for _, e := range problems.AllExplanations() {
		if !listed[e.Code] {
			t.Errorf("no operation lists %s", e.Code)
		}
	}
}

// TestOpenAPIDescribesEverything checks that all operations, parameters, schemas and properties have a description.
// Only operations may use several lines, because the other descriptions become table cells and doc comments.
func TestOpenAPIDescribesEverything(t *testing.T) {
	wantOneLine := func(name string, text any) {
		if s, _ := text.(string); s == "" || strings.Contains(s, "\n") {
			t.Errorf("%s needs a single line of text, has %q", name, s)
		}
	}
	var checkProperties func(name string, schema map[string]any)
	checkProperties = func(name string, schema map[string]any) {
		properties, _ := schema["properties"].(map[string]any)
		for key, property := range properties {
			fields := property.(map[string]any)
			wantOneLine(name+"."+key, fields["description"])
			checkProperties(name+"."+key, fields)
		}
		if items, ok := schema["items"].(map[string]any); ok {
			checkProperties(name, items)
		}
	}
	components := loadOpenAPI().Root["components"].(map[string]any)
	for _, kind := range []string{"schemas", "parameters", "headers"} {
		for name, component := range components[kind].(map[string]any) {
			wantOneLine(name, component.(map[string]any)["description"])
			checkProperties(name, component.(map[string]any))
		}
	}
	for _, op := range documentedOperations() {
		wantOneLine("the summary of "+op.name, op.fields["summary"])
		if op.fields["description"] == nil {
			t.Errorf("%s has no description", op.name)
		}
		parameters, _ := op.fields["parameters"].([]any)
		for _, parameter := range parameters {
			if fields := parameter.(map[string]any); fields["$ref"] == nil {
				wantOneLine(op.name+" "+fields["name"].(string), fields["description"])
			}
		}
	}
}

// TestOpenAPIDescribesTheWebhook compares a real delivery with the headers and the body in the document.
func TestOpenAPIDescribesTheWebhook(t *testing.T) {
	const operation = "/webhooks/event/post"
	var header http.Header
	var body []byte
	received := make(chan struct{})
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		header = r.Header
		body, _ = io.ReadAll(r.Body)
		close(received)
	}))
	defer receiver.Close()
	dir := t.TempDir()
	webhook := &exporter.Webhook{URL: receiver.URL, StateFile: filepath.Join(dir, "state"), SecretsFile: filepath.Join(dir, "secrets"), Log: slog.Default()}
	secrets := "whsec_" + strings.Repeat("A", 32) + "\nwhsec_" + strings.Repeat("B", 32) + "\n"
	if err := os.WriteFile(webhook.SecretsFile, []byte(secrets), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := webhook.Open(t.Context()); err != nil {
		t.Fatal(err)
	}
	defer webhook.Close()
	event := api.Event{Cursor: "c1", ID: "e1", Type: api.EventBuyerErased, Timestamp: 1, Data: api.EventData{BuyerID: "ann"}}
	if _, err := webhook.Write(t.Context(), []api.Event{event}, event.Cursor); err != nil {
		t.Fatal(err)
	}
	<-received

	doc := loadOpenAPI()
	if err := doc.CheckSchema(operation+"/requestBody/content/"+openapitest.EscapePointerToken(header.Get("Content-Type"))+"/schema", body); err != nil {
		t.Error(err)
	}
	parameters, _ := doc.Resolve(operation + "/parameters")
	for i, parameter := range parameters.([]any) {
		name := parameter.(map[string]any)["name"].(string)
		value := header.Get(name)
		if err := doc.CheckSchema(operation+"/parameters/"+strconv.Itoa(i)+"/schema", []byte(strconv.Quote(value))); err != nil || value == "" {
			t.Errorf("the header %s is %q: %v", name, value, err)
		}
		header.Del(name)
	}
	for name := range header {
		if strings.HasPrefix(name, "Webhook-") {
			t.Errorf("the document lacks the header %s", name)
		}
	}
}

// TestOpenAPIHasEveryRoute checks that every route is documented, and that every documented operation has a route.
func TestOpenAPIHasEveryRoute(t *testing.T) {
	doc := loadOpenAPI()
	seen := make(map[string]bool)
	for _, data := range []bool{true, false} {
		for _, r := range allRoutes(data) {
			if r.op == opPprof && r.path != "/debug/pprof/*" {
				continue // The document has one entry for all profiles.
			}
			pointer := "/paths/" + openapitest.EscapePointerToken(openAPIPath(r.path))
			op, _ := doc.Resolve(pointer + "/" + strings.ToLower(r.method))
			if op == nil {
				t.Errorf("the document lacks %s %s", r.method, r.path)
				continue
			}
			seen[r.method+" "+openAPIPath(r.path)] = true
			checkOperation(t, doc, &r, op.(map[string]any))
		}
	}
	for path, item := range doc.Root["paths"].(map[string]any) {
		for method := range item.(map[string]any) {
			if method != "servers" && !seen[strings.ToUpper(method)+" "+path] {
				t.Errorf("no route serves the documented operation %s %s", method, path)
			}
		}
	}
}

// documentedOperation is an operation under paths in the document.
type documentedOperation struct {
	name     string         // The method and the path, such as "GET /v1/skus".
	fields   map[string]any // The OpenAPI operation object.
	pathItem map[string]any
}

// documentedOperations lists the operations under paths, in no particular order.
func documentedOperations() (all []documentedOperation) {
	for path, item := range loadOpenAPI().Root["paths"].(map[string]any) {
		pathItem := item.(map[string]any)
		for method, op := range pathItem {
			if method != "servers" {
				all = append(all, documentedOperation{strings.ToUpper(method) + " " + path, op.(map[string]any), pathItem})
			}
		}
	}
	return all
}

// TestOpenAPIStatesThePorts checks that each operation, or its path, lists exactly the ports that serve it.
func TestOpenAPIStatesThePorts(t *testing.T) {
	served := make(map[string][]any)
	for _, port := range []struct {
		data   bool
		server map[string]any
	}{
		{true, map[string]any{"url": "http://127.0.0.1:8400", "description": "Data port"}},
		{false, map[string]any{"url": "http://127.0.0.1:8401", "description": "Admin port"}},
	} {
		for _, r := range allRoutes(port.data) {
			name := r.method + " " + openAPIPath(r.path)
			served[name] = append(served[name], port.server)
		}
	}
	for _, op := range documentedOperations() {
		servers, ok := op.fields["servers"]
		if !ok {
			servers = op.pathItem["servers"]
		}
		if !reflect.DeepEqual(servers, served[op.name]) {
			t.Errorf("%s: the document lists the servers %v, want %v", op.name, servers, served[op.name])
		}
	}
}

// TestOpenAPITags checks that each operation has exactly one declared tag, and that each tag is used.
func TestOpenAPITags(t *testing.T) {
	used := make(map[any]bool)
	for _, tag := range loadOpenAPI().Root["tags"].([]any) {
		used[tag.(map[string]any)["name"]] = false
	}
	for _, op := range documentedOperations() {
		tags, _ := op.fields["tags"].([]any)
		if len(tags) != 1 {
			t.Errorf("%s has the tags %v, want exactly one", op.name, tags)
			continue
		}
		if _, declared := used[tags[0]]; !declared {
			t.Errorf("%s has the undeclared tag %q", op.name, tags[0])
		}
		used[tags[0]] = true
	}
	for tag, isUsed := range used {
		if !isUsed {
			t.Errorf("no operation has the tag %q", tag)
		}
	}
}

// checkOperation compares an operation's name, the role that it needs, and its query parameters.
func checkOperation(t *testing.T, doc *openapitest.Document, r *route, op map[string]any) {
	t.Helper()
	if op["operationId"] != r.op {
		t.Errorf("%s %s is %s, the document says %v", r.method, r.path, r.op, op["operationId"])
	}
	if op["x-stockade-class"] != r.class.String() {
		t.Errorf("%s has the class %q, the document says %v", r.op, r.class, op["x-stockade-class"])
	}
	role, _ := json.Marshal(op["security"])
	if want := `[{"token":["` + string(r.role) + `"]}]`; string(role) != want && (string(role) != "null" || r.role != rolePublic) {
		t.Errorf("%s needs %s, the document says %s", r.op, want, role)
	}
	var query []string
	params, _ := op["parameters"].([]any)
	for _, p := range params {
		m := p.(map[string]any)
		if target, ok := m["$ref"].(string); ok {
			v, _ := doc.Resolve(strings.TrimPrefix(target, "#"))
			m = v.(map[string]any)
		}
		if m["in"] == "query" {
			query = append(query, m["name"].(string))
		}
	}
	if !slices.Equal(query, r.queryParams) {
		t.Errorf("%s takes the parameters %v, the document says %v", r.path, r.queryParams, query)
	}
}

// TestOpenAPIIsComplete checks the usual rules of OpenAPI linters: no duplicate names, a license, a 4xx response
// for each operation, and no unused components.
func TestOpenAPIIsComplete(t *testing.T) {
	doc := loadOpenAPI()
	if !jsontext.Value(openAPIDocument).IsValid() {
		t.Error("some name occurs twice in an object")
	}
	if id, _ := doc.Resolve("/info/license/identifier"); id != "Apache-2.0" {
		t.Errorf("the license is %v, want Apache-2.0", id)
	}
	for path, item := range doc.Root["paths"].(map[string]any) {
		for method, op := range item.(map[string]any) {
			if method == "servers" {
				continue
			}
			statuses := slices.Collect(maps.Keys(op.(map[string]any)["responses"].(map[string]any)))
			if !slices.ContainsFunc(statuses, func(s string) bool { return s[0] == '4' }) {
				t.Errorf("%s %s has no 4xx response", method, path)
			}
		}
	}
	for kind, components := range doc.Root["components"].(map[string]any) {
		if kind == "securitySchemes" {
			continue // Operations name security schemes without a $ref.
		}
		for name := range components.(map[string]any) {
			if ref := "#/components/" + kind + "/" + name; !bytes.Contains(openAPIDocument, []byte(`"`+ref+`"`)) {
				t.Errorf("nothing refers to %s", ref)
			}
		}
	}
}

// TestOpenAPIHasEveryCode compares the table of problems with the document.
func TestOpenAPIHasEveryCode(t *testing.T) {
	v, _ := loadOpenAPI().Resolve("/components/schemas/ProblemCode/enum")
	var listed, table []string
	for _, code := range v.([]any) {
		listed = append(listed, code.(string))
	}
	for _, e := range problems.AllExplanations() {
		table = append(table, e.Code)
	}
	slices.Sort(listed)
	slices.Sort(table)
	if !slices.Equal(listed, table) {
		t.Errorf("the document lists %v\nthe table has %v", listed, table)
	}
}

// TestOpenAPIExamples validates the schemas' examples, and sends the examples of a reserve request to the handler.
func TestOpenAPIExamples(t *testing.T) {
	doc := loadOpenAPI()
	examples := 0
	for name, schema := range doc.Root["components"].(map[string]any)["schemas"].(map[string]any) {
		list, _ := schema.(map[string]any)["examples"].([]any)
		for _, example := range list {
			body, err := json.Marshal(example)
			if err != nil {
				t.Fatal(err)
			}
			if err := doc.CheckSchema("/components/schemas/"+name, body); err != nil {
				t.Error(err)
			}
			examples++
		}
	}
	if examples < 10 {
		t.Errorf("only %d examples were checked, want at least 10", examples)
	}
	h := newHarness(t)
	body, _ := doc.Resolve("/components/schemas/ReserveRequest/examples")
	for _, example := range body.([]any) {
		text, _ := json.Marshal(example)
		h.do("POST", "/v1/reservations", string(text)).wantStatus(http.StatusCreated)
	}
}

// TestOpenAPIIsServed checks that the admin port serves the document unchanged.
func TestOpenAPIIsServed(t *testing.T) {
	h := newHarness(t)
	if a := h.do("GET", "/openapi.json", "").wantStatus(http.StatusOK); !bytes.Equal(a.body, openAPIDocument) {
		t.Error("the served document differs from openapi.json")
	}
}

// validRequests has one valid request for each operation under /v1.
var validRequests = []struct{ method, path, body string }{
	{"POST", "/v1/reservations", reserveOneDemo},
	{"POST", "/v1/reservations/batch", `{"reservations":[` + reserveOneDemo + `]}`},
	{"POST", "/v1/reservations/cancel", `{"idempotency_key":"order-1"}`},
	{"POST", "/v1/waitlist", `{"sku":"demo","quantity":1,"buyer_id":"ann"}`},
	{"GET", "/v1/reservations/" + unknownReservationID, ""},
	{"POST", "/v1/reservations/" + unknownReservationID + "/confirm", ""},
	{"POST", "/v1/reservations/" + unknownReservationID + "/cancel", ""},
	{"POST", "/v1/reservations/" + unknownReservationID + "/extend", `{"ttl_seconds":1}`},
	{"POST", "/v1/reservations/" + unknownReservationID + "/change", `{"ttl_seconds":1}`},
	{"POST", "/v1/reservations/" + unknownReservationID + "/exchange", `{"lines":[{"sku":"demo","quantity":1}]}`},
	{"POST", "/v1/reservations/" + unknownReservationID + "/return", ""},
	{"POST", "/v1/reservations/" + unknownReservationID + "/ship", ""},
	{"POST", "/v1/reservations/" + unknownReservationID + "/cancel-shipment", `{"happened_at":"2026-01-01T00:00:00Z"}`},
	{"POST", "/v1/actions/batch", `{"actions":[{"op":"cancel","id":"` + unknownReservationID + `"}]}`},
	{"GET", "/v1/skus/demo/availability", ""},
	{"GET", "/v1/skus/demo/admission", ""},
	{"POST", "/v1/availability", `{"skus":["demo"]}`},
	{"GET", "/v1/availability?prefix=demo", ""},
	{"GET", "/v1/reservations?buyer=ann", ""},
	{"POST", "/v1/buyers/erase", `{"buyer_id":"bob"}`},
	{"POST", "/v1/tokens", `{"sku":"demo"}`},
	{"POST", "/v1/tokens/batch", `{"tokens":[{"sku":"demo"}]}`},
	{"POST", "/v1/turns/batch", `{"turns":[{"sku":"demo","buyer_id":"ann"}]}`},
	{"GET", "/v1/skus", ""},
	{"GET", "/v1/skus/demo", ""},
	{"GET", "/v1/skus/demo/reservations", ""},
	{"POST", "/v1/skus/demo/reservations/" + unknownReservationID + "/release", `{"reason":"x"}`},
	{"PUT", "/v1/skus/demo", `{}`},
	{"DELETE", "/v1/skus/demo", ""},
	{"POST", "/v1/skus/import", `{"sku":"a","on_hand":1}`},
	{"PATCH", "/v1/skus/demo", `{}`},
	{"POST", "/v1/skus/demo/restock", `{"quantity":1}`},
	{"POST", "/v1/skus/demo/adjust", `{"delta":1,"reason":"x"}`},
	{"POST", "/v1/skus/demo/move", `{"to_sku":"deals","quantity":1}`},
	{"POST", "/v1/skus/demo/ship", `{"sold_before":"2026-01-01T00:00:00Z"}`},
	{"POST", "/v1/skus/demo/count", `{"counted":1,"booked":1}`},
	{"POST", "/v1/counts/batch", `{"counts":[{"sku":"demo","idempotency_key":"k","counted":1,"booked":1}]}`},
	{"POST", "/v1/movements/batch", `{"movements":[{"op":"restock","sku":"demo","idempotency_key":"k","happened_at":"2026-01-01T00:00:00Z","quantity":1}]}`},
	{"POST", "/v1/cluster/reenter", `{"orders":[{"idempotency_key":"k","lines":[{"sku":"demo","quantity":1}]}]}`},
	{"POST", "/v1/skus/demo/pause", ""},
	{"POST", "/v1/skus/demo/resume", ""},
	{"GET", "/v1/skus/demo/buyers/ann", ""},
	{"DELETE", "/v1/skus/demo/buyers/ann", ""},
	{"DELETE", "/v1/skus/demo/buyers", ""},
	{"DELETE", "/v1/skus/demo/waitlist", ""},
	{"GET", "/v1/skus/demo/audit", ""},
	{"GET", "/v1/skus/demo/history", ""},
	{"GET", "/v1/diary", ""},
	{"GET", "/v1/sales", ""},
	{"GET", "/v1/sales/summary", ""},
	{"GET", "/console/draws", ""},
	{"GET", "/console/restricted", ""},
	{"GET", "/console/group?limit_group=trail", ""},
	{"POST", "/v1/cluster/reenter/stock", `{"changes":[{"sku":"demo","idempotency_key":"k","op":"restock","delta":1}]}`},
	{"POST", "/v1/cluster/reenter/erasures", `{"erasures":[{"buyer_id":"nobody"}]}`},
	{"POST", "/v1/reads/batch", `{"reads":[{"sku":"demo"}]}`},
	{"POST", "/v1/stock/audit", `{"skus":["demo"]}`},
	{"POST", "/v1/stock", `{"skus":["demo"]}`},
	{"GET", "/v1/nodes", ""},
	{"GET", "/v1/events", ""},
	{"GET", "/v1/cluster", ""},
	{"GET", "/v1/cluster/backup", ""},
	{"POST", "/v1/cluster/backup/stored", `{"cluster_id":"another","taken_at":"2026-01-01T00:00:00Z"}`},
	{"POST", "/v1/cluster/restore", "a backup"},
	{"PUT", "/v1/cluster/reenter/status", `{"complete":true}`},
	{"GET", "/v1/cluster/operations", ""},
	{"GET", "/v1/cluster/tokens", ""},
	{"PUT", "/v1/cluster/tokens/shop", `{"role":"sell"}`},
	{"DELETE", "/v1/cluster/tokens/shop", ""},
	{"GET", "/v1/cluster/nodes/n1/removal", ""},
	{"POST", "/v1/cluster/nodes/n1/drain", ""},
	{"POST", "/v1/cluster/nodes/n1/undrain", ""},
	{"POST", "/v1/cluster/nodes/n1/replace", ""},
	{"DELETE", "/v1/cluster/nodes/n1", ""},
	{"POST", "/v1/cluster/shards/1/handoff?to=n1", ""},
	{"POST", "/v1/cluster/split", `{"to":2}`},
	{"PUT", "/v1/cluster/returns-for", `{"seconds":86400}`},
	{"POST", "/v1/cluster/upgrade", ""},
	{"PUT", "/v1/cluster/upgrade/deadline", `{"way_back_until":"2026-01-01T00:00:00Z"}`},
	{"POST", "/v1/cluster/advance-time", ""},
	{"POST", "/v1/cluster/stop-sales", ""},
	{"POST", "/v1/cluster/resume-sales", ""},
	{"POST", "/v1/bulk", `{"all":true,"sold_before":"2026-01-01T00:00:00Z"}`},
	{"POST", "/v1/bulk/check", `{"skus":["demo"],"paused":false}`},
	{"GET", "/v1/cluster/resume-sales/check", ""},
	{"POST", "/v1/bulk/undo", `{"id":"x"}`},
}

// TestEveryOperationDocumentsItsErrors sends a valid request to every operation while injecting each kind of router
// error. The harness checks that the document lists the responses. Every operation must also reject an invalid
// header.
func TestEveryOperationDocumentsItsErrors(t *testing.T) {
	reached := make(map[string]bool)
	for _, row := range validRequests {
		h := newHarness(t)
		h.do(row.method, row.path, row.body, "Idempotency-Key: k", "X-Timeout-Ms: x").wantProblem(http.StatusBadRequest, problems.InvalidRequest)
		if h.shardRequestCount() != 2 {
			t.Errorf("%s %s reached a shard", row.method, row.path)
		}
		if row.method != http.MethodGet {
			h.do(row.method, row.path, row.body, "Sec-Fetch-Site: cross-site").wantProblem(http.StatusForbidden, problems.CrossOrigin)
		}
		for _, err := range []error{nil, &router.Unavailable{Shard: 1}, &router.UnknownOutcome{Shard: 1}, errors.New("a bug")} {
			h.injectedErr = err
			headers := []string{"Idempotency-Key: k"}
			if strings.HasSuffix(row.path, "/batch") || strings.HasSuffix(row.path, "/import") || strings.HasSuffix(row.path, "/reenter") {
				headers, h.injectedErr = nil, nil // A batch fails item by item.
			}
			h.do(row.method, row.path, row.body, headers...)
		}
		r := httptest.NewRequest(row.method, row.path, nil)
		reached[routeOf(r).op] = true
	}
	for _, r := range append(allRoutes(true), allRoutes(false)...) {
		if strings.HasPrefix(r.path, "/v1/") && !reached[r.op] {
			t.Errorf("%s is not tested", r.op)
		}
	}
}
