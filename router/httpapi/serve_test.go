package httpapi

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"stockade/internal/testutil/openapitest"
	"stockade/internal/testutil/simtime"
	"stockade/router/api"
	"stockade/router/eventloop"
	"stockade/router/problems"
	"stockade/shard/shardrpc"
	"stockade/tests/harness/fakeshards"
)

// TestBodyLimits sends bodies at and above the size limits, both with Content-Length and chunked.
func TestBodyLimits(t *testing.T) {
	for _, row := range []struct {
		path  string
		limit int
	}{
		{"/v1/reservations", maxCartBodyBytes},
		{"/v1/reservations/" + unknownReservationID + "/confirm", maxCartBodyBytes},
		{"/v1/reservations/batch", maxBatchBodyBytes},
		{"/v1/actions/batch", maxBatchBodyBytes},
		{"/v1/skus/demo", maxBodyBytes},
	} {
		for _, chunked := range []bool{false, true} {
			for _, over := range []int{0, 1, row.limit} {
				h := newHarness(t)
				method := "POST"
				if row.path == "/v1/skus/demo" {
					method = "PUT"
				}
				r := httptest.NewRequest(method, row.path, bytes.NewReader(bytes.Repeat([]byte(" "), row.limit+over)))
				r.Header.Set(headerContentType, jsonType)
				if chunked {
					r.ContentLength = -1
				}
				p := h.send(r).wantProblem(http.StatusBadRequest, problems.InvalidRequest)
				if tooLarge := strings.Contains(p.Detail, "exceeds the limit"); tooLarge != (over > 0) || *p.Errors[0].Pointer != "" {
					t.Errorf("%s, %d bytes over the limit, chunked %v: got %q, want a size error only above the limit", row.path, over, chunked, p.Detail)
				}
			}
		}
	}
}

// brokenBody is a request body that returns an error instead of io.EOF.
type brokenBody struct{ io.Reader }

func (b brokenBody) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	if errors.Is(err, io.EOF) {
		err = errors.New("the client went away")
	}
	return n, err
}

// TestBrokenBody checks that a body that cannot be read completely gets status 400.
func TestBrokenBody(t *testing.T) {
	h := newHarness(t)
	r := httptest.NewRequest(http.MethodPost, "/v1/reservations", brokenBody{strings.NewReader(reserveOneDemo)})
	r.Header.Set(headerContentType, jsonType)
	h.checkInvalidRequest(r, []string{""})
}

// TestOverRealConnections covers HEAD, chunked bodies, and closing the connection after an oversized body.
func TestOverRealConnections(t *testing.T) {
	h := newHarness(t)
	server := httptest.NewUnstartedServer(h.data)
	if usesEventLoops(t) {
		loops := eventloop.New(&http.Server{Handler: h.data}, eventloop.Config{MaxConns: 100})
		defer loops.Close()
		go loops.Serve(server.Listener) //nolint:errcheck // it ends with the test
		server.URL = "http://" + server.Listener.Addr().String()
	} else {
		server.Start()
		defer server.Close()
	}
	post := func(body io.Reader) *http.Response {
		r, _ := http.NewRequest(http.MethodPost, server.URL+"/v1/reservations", body)
		r.Header.Set(headerContentType, "application/json; charset=UTF-8")
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if _, err := io.Copy(io.Discard, resp.Body); err != nil {
			t.Fatal(err)
		}
		return resp
	}
	if resp := post(io.MultiReader(strings.NewReader(reserveOneDemo))); resp.StatusCode != http.StatusCreated {
		t.Errorf("a chunked request returned status %d, want 201", resp.StatusCode)
	}
	// The body is far over the limit, because the connection stays open if the last read also finds the body's end.
	if resp := post(io.MultiReader(strings.NewReader(strings.Repeat(" ", 2*maxCartBodyBytes)))); resp.StatusCode != http.StatusBadRequest || !resp.Close {
		t.Errorf("an oversized body returned status %d and close %v, want 400 and true", resp.StatusCode, resp.Close)
	}
	resp, err := http.DefaultClient.Head(server.URL + "/v1/skus/demo/availability")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if body, _ := io.ReadAll(resp.Body); resp.StatusCode != http.StatusOK || resp.ContentLength < 50 || len(body) != 0 {
		t.Errorf("HEAD returned status %d, length %d and body %q, want 200, at least 50 and no body", resp.StatusCode, resp.ContentLength, body)
	}
}

// TestHead checks that HEAD returns the headers of GET without the body.
func TestHead(t *testing.T) {
	h := newHarness(t)
	for _, path := range []string{"/v1/skus/demo/availability", "/v1/skus/demo", "/v1/cluster", "/readyz", "/openapi.json", "/problems"} {
		a := h.do("HEAD", path, "").wantStatus(http.StatusOK)
		if len(a.body) != 0 || a.Header.Get("Content-Length") == "0" {
			t.Errorf("HEAD %s returned the body %q and the headers %v, want no body and the length of GET", path, a.body, a.Header)
		}
	}
}

// TestWrongPort checks that an error names the other port only if that port serves the request.
func TestWrongPort(t *testing.T) {
	h := newHarness(t)
	for _, tc := range []struct {
		port               http.Handler
		method, path, want string
	}{
		{h.data, "GET", "/v1/skus", "on the data port. Send this request to the admin port."},
		{h.data, "GET", "/v1/reservations", "only POST on the data port. Send this request to the admin port."},
		{h.admin, "POST", "/v1/waitlist", "on the admin port. Send this request to the data port."},
		{h.data, "GET", "/v1/reservations/" + unknownReservationID + "/confirm", "only POST on the data port."},
	} {
		rec := httptest.NewRecorder()
		tc.port.ServeHTTP(rec, httptest.NewRequest(tc.method, tc.path, nil))
		if !strings.Contains(rec.Body.String(), tc.want+`"`) {
			t.Errorf("%s %s: got %s, want a detail that ends with %q", tc.method, tc.path, rec.Body, tc.want)
		}
	}
}

// TestNoRoute covers unknown paths and methods.
func TestNoRoute(t *testing.T) {
	h := newHarness(t)
	for _, path := range []string{"/v1", "/v1/nothing", "/v1/reservations/a/b", "/v2/reservations", "//v1/reservations", "/consoles/"} {
		if p := h.do("GET", path, "").wantProblem(http.StatusNotFound, problems.PathNotFound); !strings.Contains(p.Detail, "/openapi.json on the admin port") {
			t.Errorf("%s returned the detail %q, want it to refer to /openapi.json", path, p.Detail)
		}
	}
	missingPage := h.do("GET", "/docs/guides/nothing.md", "").wantProblem(http.StatusNotFound, problems.PathNotFound)
	if !strings.Contains(missingPage.Detail, "/docs on the admin port") {
		t.Errorf("a missing page returned the detail %q, want it to refer to the manual's contents", missingPage.Detail)
	}
	for path, allow := range map[string]string{
		"/v1/reservations": "POST", "/v1/reservations/" + unknownReservationID: "GET, HEAD", "/v1/skus": "GET, HEAD",
	} {
		r := httptest.NewRequest(http.MethodDelete, path, nil)
		handler := h.admin
		if isForDataPort(r) {
			handler = h.data
		}
		rec := httptest.NewRecorder()
		handler.ServeHTTP(rec, r)
		a := &testResponse{Response: rec.Result(), t: t, body: rec.Body.Bytes()}
		a.wantProblem(http.StatusMethodNotAllowed, problems.MethodNotAllowed)
		if err := loadOpenAPI().CheckBody("/components/responses/MethodNotAllowed", openapitest.Response{Header: a.Header, Body: a.body}); err != nil {
			t.Error(err)
		}
		if a.Header.Get("Allow") != allow {
			t.Errorf("%s: Allow %q, want %q", path, a.Header.Get("Allow"), allow)
		}
	}
}

// TestRequestID checks that a valid Request-Id is kept, and that any other is replaced with a generated one.
func TestRequestID(t *testing.T) {
	h := newHarness(t)
	for _, id := range []string{"a", "AZaz09-_.:/+=", strings.Repeat("x", 128)} {
		if a := h.do("GET", "/v1/cluster", "", "Request-Id: "+id); a.Header.Get(headerRequestID) != id {
			t.Errorf("the request ID %q was returned as %q, want it unchanged", id, a.Header.Get(headerRequestID))
		}
	}
	seen := make(map[string]bool)
	for _, id := range []string{"", "a b", "é", `"x"`, "<b>", "$(x)", strings.Repeat("x", 129)} {
		got := h.do("GET", "/v1/nothing", "", "Request-Id: "+id).Header.Get(headerRequestID)
		if got == id || len(got) < 20 || !validRequestID(got) || seen[got] {
			t.Errorf("the request ID %q was returned as %q, want a newly generated ID", id, got)
		}
		seen[got] = true
	}
	if a := h.do("GET", "/v1/cluster", "", "Request-Id: a", "Request-Id: b"); len(a.Header.Get(headerRequestID)) < 20 {
		t.Error("one of two Request-Id headers was used, want a generated ID")
	}
}

// TestTimeout checks that X-Timeout-Ms sets the deadline of the handler's context.
func TestTimeout(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		for header, want := range map[string]time.Duration{"": 2 * time.Second, "30000": 30 * time.Second, "500": 500 * time.Millisecond} {
			var headers []string
			if header != "" {
				headers = append(headers, "X-Timeout-Ms: "+header)
			}
			h.do("GET", "/v1/reservations/"+unknownReservationID, "", headers...)
			if h.lastTimeout() != want {
				t.Errorf("%q: the deadline was %s away, want %s", header, h.lastTimeout(), want)
			}
		}
	})
}

// TestReserveDeadline checks that X-Timeout-Ms limits a reserve request including its wait time. Without the
// header, the handler sets no deadline, because the router adds the default timeout to wait_ms.
func TestReserveDeadline(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		for _, path := range []string{"/v1/reservations", "/v1/reservations/batch"} {
			body := `{"sku":"demo","quantity":1,"wait_ms":25000}`
			if strings.HasSuffix(path, "batch") {
				body = `{"reservations":[` + body + `]}`
			}
			h.lastTimeoutNanos.Store(0)
			h.do("POST", path, body).wantStatus(h.successStatus(path))
			if h.lastTimeout() != 0 {
				t.Errorf("%s without X-Timeout-Ms has a deadline in %v, want none", path, h.lastTimeout())
			}
			h.do("POST", path, body, "X-Timeout-Ms: 700").wantStatus(h.successStatus(path))
			if d := h.lastTimeout(); d != 700*time.Millisecond {
				t.Errorf("%s has a deadline in %v, want 700 ms", path, d)
			}
		}
	})
}

// successStatus returns the status of a successful reserve request or batch at path.
func (h *harness) successStatus(path string) int {
	if strings.HasSuffix(path, "batch") {
		return http.StatusOK
	}
	return http.StatusCreated
}

// TestPanic checks that a handler's panic returns status 500, is counted, and is logged once with the request ID.
func TestPanic(t *testing.T) {
	h := newHarness(t)
	h.injectPanic = true
	h.do("POST", "/v1/reservations", reserveOneDemo, "Request-Id: the-one").wantProblem(http.StatusInternalServerError, problems.Internal)
	log := h.log.String()
	if strings.Count(log, "\n") != 1 || !strings.Contains(log, "request_id=the-one") || !strings.Contains(log, "operation=reserve") || !strings.Contains(log, "harness_test.go") {
		t.Errorf("the log is %s, want one line with the request ID, the operation and the stack", log)
	}
	if panics, inFlight := metricValue(t, h.reg, "stockade_http_panics_total"), metricValue(t, h.reg, "stockade_http_in_flight"); panics != 1 || inFlight != 0 {
		t.Errorf("got %v panics and %v requests in flight, want 1 and 0", panics, inFlight)
	}
	h.injectPanic = false
	h.do("POST", "/v1/reservations", reserveOneDemo).wantStatus(http.StatusCreated)
}

// metricValue returns the value of a counter or gauge without labels.
func metricValue(t *testing.T, reg *prometheus.Registry, name string) float64 {
	t.Helper()
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == name {
			m := f.GetMetric()[0]
			return m.GetCounter().GetValue() + m.GetGauge().GetValue()
		}
	}
	t.Fatalf("there is no metric %s", name)
	return 0
}

// TestPanicAfterTheHeader checks that a panic after the response has begun aborts the connection.
func TestPanicAfterTheHeader(t *testing.T) {
	reg := newRegistry()
	m := NewMetrics(reg)
	routes := []route{{method: "GET", path: "/half", op: "half", handleRaw: func(c *call) {
		c.w.Write([]byte("half"))
		panic("in the middle")
	}}}
	a := newPortHandler(Config{Metrics: m, Log: slog.New(slog.DiscardHandler)}, routes)
	defer func() {
		checkAbort(t, recover())
		if metricValue(t, reg, "stockade_http_in_flight") != 0 || metricValue(t, reg, "stockade_http_panics_total") != 1 {
			t.Error("the panic was not counted, or the request still counts as in flight")
		}
	}()
	a.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/half", nil))
}

// checkAbort checks that a recovered panic is http.ErrAbortHandler.
func checkAbort(t *testing.T, fault any) {
	t.Helper()
	if err, ok := fault.(error); !ok || !errors.Is(err, http.ErrAbortHandler) {
		t.Errorf("recovered %v, want http.ErrAbortHandler", fault)
	}
}

// TestAbort checks that a handler can abort its connection without that being logged or counted as a panic.
func TestAbort(t *testing.T) {
	reg := newRegistry()
	m := NewMetrics(reg)
	routes := []route{{method: "GET", path: "/abort", op: "abort", handleRaw: func(*call) {
		panic(http.ErrAbortHandler)
	}}}
	var log bytes.Buffer
	defer func() {
		checkAbort(t, recover())
		if log.Len() != 0 || metricValue(t, reg, "stockade_http_panics_total") != 0 {
			t.Errorf("the abort was counted as a panic or logged: %q", &log)
		}
	}()
	newPortHandler(Config{Metrics: m, Log: slog.New(slog.NewTextHandler(&log, nil))}, routes).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/abort", nil))
}

// TestCrossOrigin checks that a web page from another origin can read but not write.
func TestCrossOrigin(t *testing.T) {
	h := newHarness(t)
	h.do("POST", "/v1/skus/demo/pause", "", "Sec-Fetch-Site: cross-site").wantProblem(http.StatusForbidden, problems.CrossOrigin)
	h.do("POST", "/v1/skus/demo/pause", "", "Origin: https://evil.example").wantProblem(http.StatusForbidden, problems.CrossOrigin)
	if h.shardRequestCount() != 2 {
		t.Error("a request of another origin reached a shard")
	}
	h.do("POST", "/v1/skus/demo/pause", "", "Sec-Fetch-Site: same-origin").wantStatus(http.StatusOK)
	h.do("GET", "/v1/skus/demo", "", "Sec-Fetch-Site: cross-site").wantStatus(http.StatusOK)
}

// TestProbes covers the three probes.
func TestProbes(t *testing.T) {
	h := newHarness(t)
	for _, path := range []string{"/livez", "/readyz", "/startupz"} {
		h.do("GET", path, "").wantStatus(http.StatusOK)
	}
	var ready api.Readiness
	h.do("GET", "/readyz?verbose=1", "").wantStatus(http.StatusOK).decode(&ready)
	if !ready.Ready || len(ready.Shards) != 1 {
		t.Errorf("the verbose readiness is %+v, want ready with one shard", ready)
	}
	h.health.live, h.health.started = errors.New("the disk can't be written"), false
	h.health.ready = api.Readiness{Shards: []api.ShardReadiness{
		{Shard: 0, Ready: true}, {Shard: 1, Missing: "no leader", Since: api.Time(fakeNow)}, {Shard: 2, Missing: "catching up"},
	}}
	if p := h.do("GET", "/livez", "").wantProblem(http.StatusServiceUnavailable, problems.NotLive); !strings.Contains(p.Detail, "the disk can't be written") {
		t.Errorf("the detail is %q, want it to contain the liveness error", p.Detail)
	}
	h.do("GET", "/startupz", "").wantProblem(http.StatusServiceUnavailable, problems.NotReady)
	p := h.do("GET", "/readyz", "").wantProblem(http.StatusServiceUnavailable, problems.NotReady)
	if !strings.HasPrefix(p.Detail, "Shard 1: no leader (since 2026-09-21T14:13:20.123Z). Other shards that are not ready: 1.") || p.Shards != nil {
		t.Errorf("got %+v, want a detail that names shard 1 and no shard list", p)
	}
	if p := h.do("GET", "/readyz?verbose=1", "").wantProblem(http.StatusServiceUnavailable, problems.NotReady); !slices.Equal(p.Shards, h.health.ready.Shards) {
		t.Errorf("the verbose response is %+v, want the shards %+v", p, h.health.ready.Shards)
	}
	h.health.ready = api.Readiness{}
	h.do("GET", "/readyz", "").wantProblem(http.StatusServiceUnavailable, problems.NotReady)
}

// TestMetricsAndProfilePages covers the admin port's handlers that write their own response.
func TestMetricsAndProfilePages(t *testing.T) {
	h := newHarness(t)
	h.do("POST", "/v1/reservations", reserveOneDemo).wantStatus(http.StatusCreated)
	h.do("POST", "/v1/reservations", `{}`).wantStatus(http.StatusBadRequest)
	page := string(h.do("GET", "/metrics", "").wantStatus(http.StatusOK).body)
	for _, line := range []string{
		`stockade_http_requests_total{code="ok",operation="reserve",status="201"} 1`,
		`stockade_http_requests_total{code="invalid-request",operation="reserve",status="400"} 1`,
		`stockade_http_request_duration_seconds_count{operation="reserve"} 2`,
		`stockade_http_in_flight 1`,
	} {
		if !strings.Contains(page, line) {
			t.Errorf("/metrics lacks %s", line)
		}
	}
	if problems, err := promlint.New(strings.NewReader(page)).Lint(); err != nil || len(problems) != 0 {
		t.Errorf("promlint returned %v and error %v, want no problems", problems, err)
	}
	for _, path := range []string{"/debug/pprof/", "/debug/pprof/goroutine?debug=1", "/debug/pprof/cmdline", "/debug/pprof/symbol"} {
		if a := h.do("GET", path, "").wantStatus(http.StatusOK); len(a.body) == 0 {
			t.Errorf("%s is empty", path)
		}
	}
}

// TestClientGone checks that a pending operation ends when its client disconnects.
func TestClientGone(t *testing.T) {
	for _, path := range []string{"/v1/reservations", "/v1/waitlist"} {
		h := newHarness(t)
		ctx, cancel := context.WithCancel(t.Context())
		h.shards.InjectFaults(func(*shardrpc.Proposal) fakeshards.Fault {
			cancel()
			return fakeshards.HoldProposal
		})
		request := newRequest("POST", path, `{"sku":"demo","quantity":1,"buyer_id":"ann"}`)
		if path == "/v1/waitlist" {
			request.Header.Set(headerIdempotencyKey, "k")
		}
		h.send(request.WithContext(ctx)).wantProblem(http.StatusGatewayTimeout, problems.UnknownOutcome)
	}
}

// TestOnlyStreamsLeaveTheLoop also shows that no other handler of the data port needs net/http for an error or a page.
func TestOnlyStreamsLeaveTheLoop(t *testing.T) {
	h := newHarness(t)
	values := strings.NewReplacer("{id}", "r-1", "{sku}", "demo", "{code}", "overloaded")
	for _, r := range dataRoutes {
		for _, accept := range []string{jsonType, htmlType} {
			w := httptest.NewRecorder()
			staysOnLoop := serveOnLoop(h.data.(*portHandler), w, newRequest(r.method, values.Replace(r.path), "", "Accept: "+accept))
			if staysOnLoop != (r.op != "events") || w.Code == http.StatusInternalServerError {
				t.Errorf("%s %s returned %d, and stays on the loop: %t, want only events to leave it", r.method, r.path, w.Code, staysOnLoop)
			}
		}
	}
}
