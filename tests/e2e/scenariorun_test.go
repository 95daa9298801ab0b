package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// scenarioDriver runs the scenarios against a cluster, one step at a time. A test upgrades the cluster between the
// steps, so that one version continues what another version began.
type scenarioDriver struct {
	t       *testing.T
	client  *http.Client
	servers []proctest.Addresses // receive the requests in turn
	sent    int
	runs    []*scenarioRun

	// unsupported names the scenarios that the servers cannot run, although their format is new enough.
	unsupported []string
	// otherClients is locked while a scenario stops all sales. It is nil if the cluster has no other clients.
	otherClients sync.Locker
}

// scenarioRun is one run of a scenario, with its own SKUs. The exported fields are stored in the release fixtures.
type scenarioRun struct {
	Scenario string                 `json:"scenario"`
	Prefix   string                 `json:"prefix"` // replaces "@" in paths, keys and bodies
	Format   format.Version         `json:"format"` // the cluster's format at the start of the run
	Done     int                    `json:"done"`   // the number of completed steps
	Values   map[string]string      `json:"values"` // replace "$name" in paths and bodies
	Stock    map[string]stockTotals `json:"stock"`  // the expected stock of each SKU
	Keyed    []recordedCall         `json:"keyed"`  // requests that are safe to retry

	driver *scenarioDriver
}

// stockTotals is the stock of a SKU in all shards.
type stockTotals struct {
	OnHand    int64 `json:"on_hand"`
	Reserved  int64 `json:"reserved"`
	Committed int64 `json:"committed"`
}

// recordedCall is a request and its response.
type recordedCall struct {
	Admin    bool            `json:"admin,omitempty"` // for the admin port
	Method   string          `json:"method"`
	Path     string          `json:"path"`
	Key      string          `json:"key,omitempty"`
	Body     json.RawMessage `json:"body,omitempty"`
	Status   int             `json:"status"`
	Response json.RawMessage `json:"response,omitempty"`

	Condition  string `json:"condition,omitempty"`   // a header, such as `If-Match: "1"`
	MustReplay bool   `json:"must_replay,omitempty"` // whether each retry must be marked as a replay

	header http.Header // of the response
}

// scenarioPrefix starts the name of every SKU of a scenario.
const scenarioPrefix = "scenario-"

const reenterPath = "/v1/cluster/reenter"

// advance starts a new run of each scenario that the format supports, and then runs the next step of every run.
// After a few calls, each call therefore runs every step of every scenario.
func (d *scenarioDriver) advance(version format.Version) {
	d.t.Helper()
	for _, s := range scenarios {
		if s.since <= version && !slices.Contains(d.unsupported, s.name) {
			d.runs = append(d.runs, &scenarioRun{
				Scenario: s.name,
				Prefix:   fmt.Sprintf("%s%d-", scenarioPrefix, len(d.runs)),
				Format:   version,
				Values:   map[string]string{},
				Stock:    map[string]stockTotals{},
			})
		}
	}
	d.step()
}

// startRun starts a run whose requests the caller sends itself. The driver cannot step such a run.
func (d *scenarioDriver) startRun(name string) *scenarioRun {
	run := &scenarioRun{Scenario: name, Prefix: scenarioPrefix, Values: map[string]string{}, Stock: map[string]stockTotals{}, driver: d}
	d.runs = append(d.runs, run)
	return run
}

// finish runs all remaining steps.
func (d *scenarioDriver) finish() {
	d.t.Helper()
	for range longestScenario() {
		d.step()
	}
}

// step runs the next step of every unfinished run.
func (d *scenarioDriver) step() {
	d.t.Helper()
	for _, r := range d.runs {
		r.driver = d
		steps := scenarios[slices.IndexFunc(scenarios, func(s scenario) bool { return s.name == r.Scenario })].steps
		if r.Done < len(steps) {
			r.retry()
			steps[r.Done](r)
			r.checkStock()
			r.Done++
		}
	}
}

// retryAll retries the requests of all runs, including the finished runs.
func (d *scenarioDriver) retryAll() {
	d.t.Helper()
	for _, r := range d.runs {
		r.driver = d
		r.retry()
		r.checkStock()
	}
}

// send sends a request to one server after another until it has a final response, and returns the call with that
// response. For a re-entry, the call has the result of its only order.
func (d *scenarioDriver) send(c recordedCall) recordedCall {
	d.t.Helper()
	var body any
	if len(c.Body) > 0 {
		body = c.Body
	}
	await.Eventually(d.t, c.Method+" "+c.Path+" has a final response", func() error {
		d.sent++
		server := d.servers[d.sent%len(d.servers)]
		address := server.HTTP
		if c.Admin {
			address = server.Ops
		}
		request, err := apitest.NewRequest(c.Method, address, c.Path, c.Key, body)
		noError(d.t, err)
		if name, value, hasCondition := strings.Cut(c.Condition, ": "); hasCondition {
			request.Header.Set(name, value)
		}
		got, err := apitest.Send(d.client, request)
		c.Status = got.Status
		c.Response = got.Body
		c.header = got.Header
		if err == nil && c.Path == reenterPath && c.Status == http.StatusOK {
			c.Status, c.Response = onlyBatchResult(d.t, got.Body)
		}
		switch c.Status {
		case http.StatusTooManyRequests, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
			return fmt.Errorf("%d %s", got.Status, got.Body)
		}
		return err
	})
	return c
}

// onlyBatchResult returns the status and the body that the only item of a batch would have received as a single request.
func onlyBatchResult(t *testing.T, response []byte) (status int, body json.RawMessage) {
	t.Helper()
	var batch struct {
		Results []struct {
			Status      int             `json:"status"`
			Reservation json.RawMessage `json:"reservation"`
			Problem     json.RawMessage `json:"problem"`
		} `json:"results"`
	}
	noError(t, json.Unmarshal(response, &batch))
	if len(batch.Results) != 1 {
		t.Fatalf("the batch returned %s, want one result", response)
	}
	result := batch.Results[0]
	if result.Problem != nil {
		return result.Status, result.Problem
	}
	return result.Status, result.Reservation
}

// field returns a top-level field of the response as text, or "<nil>" if the response has no such field.
func (c recordedCall) field(name string) string {
	var fields map[string]any
	_ = json.Unmarshal(c.Response, &fields) // A response that is not an object has no fields.
	return fmt.Sprint(fields[name])
}

func (c recordedCall) String() string {
	return fmt.Sprintf("%s %s %s returned %d %s", c.Method, c.Path, c.Body, c.Status, c.Response)
}

// String identifies the current step in failure messages.
func (r *scenarioRun) String() string {
	return fmt.Sprintf("scenario %q (%s), step %d", r.Scenario, r.Prefix, r.Done+1)
}

// request sends a request such as "POST /v1/skus/@mug/restock", after it has replaced the placeholders. A conditional
// header can follow the path after a space.
func (r *scenarioRun) request(line, key, body string) recordedCall {
	r.driver.t.Helper()
	pairs := []string{"@", r.Prefix}
	for name, value := range r.Values {
		pairs = append(pairs, "$"+name, value)
	}
	expand := strings.NewReplacer(pairs...).Replace
	method, path, _ := strings.Cut(expand(line), " ")
	path, condition, _ := strings.Cut(path, " ")
	isSearch := strings.HasPrefix(path, "/v1/reservations?")
	dataPort := strings.HasPrefix(path, "/v1/reservations") && !isSearch || path == "/v1/waitlist" || path == "/v1/tokens" ||
		strings.HasSuffix(path, "/admission")
	return r.driver.send(recordedCall{
		Admin: !dataPort, Method: method, Path: path, Key: expand(key), Body: json.RawMessage(expand(body)), Condition: condition,
	})
}

// mustSucceed sends a request that must succeed.
func (r *scenarioRun) mustSucceed(line, key, body string) recordedCall {
	r.driver.t.Helper()
	c := r.request(line, key, body)
	if c.Status >= http.StatusMultipleChoices {
		r.driver.t.Fatalf("%v: want success, but %v", r, c)
	}
	return c
}

// post sends a POST request with a new idempotency key. The request must succeed, and is retried before each later
// step.
func (r *scenarioRun) post(path, body string) recordedCall {
	r.driver.t.Helper()
	c := r.mustSucceed("POST "+path, fmt.Sprintf("@key-%d", len(r.Keyed)), body)
	r.Keyed = append(r.Keyed, c)
	return c
}

// changeOnce is like post for any method. Each retry must be marked as a replay, because repeating the change would succeed too.
// The version in the response then replaces "$version".
func (r *scenarioRun) changeOnce(line, body string) {
	r.driver.t.Helper()
	c := r.mustSucceed(line, fmt.Sprintf("@key-%d", len(r.Keyed)), body)
	c.MustReplay = true
	r.Keyed = append(r.Keyed, c)
	r.Values["version"] = c.field("version")
}

// create creates a SKU.
func (r *scenarioRun) create(sku, body string) {
	r.driver.t.Helper()
	r.mustSucceed("PUT /v1/skus/"+sku, sku, body)
}

// reserve creates a reservation, whose ID then replaces "$id".
func (r *scenarioRun) reserve(fields string) {
	r.driver.t.Helper()
	r.Values["id"] = r.post("/v1/reservations", `{"ttl_seconds":600,`+fields+`}`).field("id")
}

// confirm confirms the latest reservation.
func (r *scenarioRun) confirm() recordedCall {
	r.driver.t.Helper()
	return r.mustSucceed("POST /v1/reservations/$id/confirm", "", "")
}

// expectRejection checks that a reserve request fails with an error code.
func (r *scenarioRun) expectRejection(body, code string) {
	r.driver.t.Helper()
	r.expectError("POST /v1/reservations", "", body, code)
}

// expectError checks that a request fails with an error code.
func (r *scenarioRun) expectError(line, key, body, code string) {
	r.driver.t.Helper()
	if c := r.request(line, key, body); c.field("code") != code {
		r.driver.t.Errorf("%v: want the error %s, but %v", r, code, c)
	}
}

// whileSalesStopped stops all sales in the cluster, calls f, and resumes them.
func (r *scenarioRun) whileSalesStopped(f func()) {
	r.driver.t.Helper()
	if clients := r.driver.otherClients; clients != nil {
		clients.Lock()
		defer clients.Unlock()
	}
	r.switchSales("stop-sales")
	f()
	r.switchSales("resume-sales")
}

// switchSales stops or resumes sales, and waits until the change is in effect on all shards.
func (r *scenarioRun) switchSales(action string) {
	r.driver.t.Helper()
	await.Eventually(r.driver.t, fmt.Sprintf("%v: %s reaches all shards", r, action), func() error {
		if c := r.mustSucceed("POST /v1/cluster/"+action, "", ""); c.field("pending_shards") != "<nil>" {
			return fmt.Errorf("%v", c)
		}
		return nil
	})
}

// requestReentry sends a request to re-enter one order.
func (r *scenarioRun) requestReentry(key, fields string) recordedCall {
	r.driver.t.Helper()
	return r.request("POST "+reenterPath, "", `{"orders":[{"idempotency_key":"`+key+`",`+fields+`}]}`)
}

// reenter re-enters an order, whose ID then replaces "$id". The request is retried before each later step.
func (r *scenarioRun) reenter(key, fields string) {
	r.driver.t.Helper()
	c := r.requestReentry(key, fields)
	if c.Status != http.StatusCreated || c.field("status") != string(api.StatusConfirmed) {
		r.driver.t.Fatalf("%v: want a confirmed order, but %v", r, c)
	}
	r.Keyed = append(r.Keyed, c)
	r.Values["id"] = c.field("id")
}

// expectReentryRejection checks that the re-entry of an order fails with an error code.
func (r *scenarioRun) expectReentryRejection(key, fields, code string) {
	r.driver.t.Helper()
	if c := r.requestReentry(key, fields); c.field("code") != code {
		r.driver.t.Errorf("%v: want the error %s, but %v", r, code, c)
	}
}

// await reads a resource until a field satisfies a condition, and returns that field.
func (r *scenarioRun) await(path, field string, satisfied func(string) bool) (value string) {
	r.driver.t.Helper()
	await.Eventually(r.driver.t, fmt.Sprintf("%v: %s has the expected value", r, field), func() error {
		c := r.mustSucceed("GET "+path, "", "")
		value = c.field(field)
		if !satisfied(value) {
			return fmt.Errorf("%v", c)
		}
		return nil
	})
	return value
}

// expectField waits until a field of a resource has a value.
func (r *scenarioRun) expectField(path, field, want string) {
	r.driver.t.Helper()
	r.await(path, field, func(got string) bool { return got == want })
}

// timeAfter waits until the cluster's clock is in a later second than the given time, and returns the cluster's time.
// Format 5 compares the times of counts and stock movements in whole seconds.
func (r *scenarioRun) timeAfter(sku, earlier string) string {
	r.driver.t.Helper()
	const seconds = len(time.DateTime)
	return r.await("/v1/skus/"+sku+"?consistency=strong", "as_of", func(now string) bool {
		return now[:seconds] > earlier[:seconds]
	})
}

// expect sets the stock that a SKU must have at the end of this step and from then on.
func (r *scenarioRun) expect(sku string, want stockTotals) { r.Stock[sku] = want }

// retry sends the keyed requests again. Each must return the status and reservation of its first attempt.
func (r *scenarioRun) retry() {
	r.driver.t.Helper()
	for _, first := range r.Keyed {
		again := r.driver.send(first)
		// After the retention period, the key of a PUT no longer shows that the request has created the SKU.
		isLateReplayOfPut := first.Method == http.MethodPut && again.Status == http.StatusOK
		if again.Status != first.Status && !isLateReplayOfPut || again.field("id") != first.field("id") {
			r.driver.t.Errorf("%v: first %v, but the retry returned %d %s", r, first, again.Status, again.Response)
		}
		if first.MustReplay && again.header.Get("Idempotent-Replayed") != "true" {
			r.driver.t.Errorf("%v: want a replay, but the retry of %v", r, again)
		}
	}
}

// checkStock waits until the stock reconciliation of each SKU is balanced and has the expected totals.
func (r *scenarioRun) checkStock() {
	r.driver.t.Helper()
	for sku, want := range r.Stock {
		await.Eventually(r.driver.t, fmt.Sprintf("%v: %s has the stock %+v", r, sku, want), func() error {
			c := r.mustSucceed("GET /v1/skus/"+sku+"/audit", "", "")
			var got api.Audit
			err := json.Unmarshal(c.Response, &got)
			if err == nil && (!got.Balanced || want != stockTotals{got.OnHand, got.Reserved, got.Committed}) {
				return fmt.Errorf("%v", c)
			}
			return err
		})
	}
}
