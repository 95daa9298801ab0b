package httpapi

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/format"
	"stockade/router"
	"stockade/router/access"
	"stockade/router/api"
	"stockade/router/console"
	"stockade/router/eventloop"
	"stockade/router/plan"
	"stockade/router/problems"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
	"stockade/tests/harness/fakeshards"
)

// harness runs the handlers of both ports on an in-memory cluster, which starts with 1,000 units of the SKU demo
// and 10 of mug. It checks every response against the OpenAPI document.
type harness struct {
	t       testing.TB
	shards  *fakeshards.Cluster
	router  *router.Router
	members *fakeMembers
	health  *fakeHealth
	data    http.Handler
	admin   http.Handler
	reg     *prometheus.Registry
	log     *bytes.Buffer

	injectedErr error // If injectedErr is set, handlers return it without running.
	injectPanic bool  // If injectPanic is set, handlers panic without running.

	trialRule func(*plan.Plan) // The planner applies this rule besides its own.

	lastTimeoutNanos atomic.Int64 // Some tests send requests concurrently.
}

// lastTimeout returns the time that the last handler had until its deadline, or 0.
func (h *harness) lastTimeout() time.Duration {
	return time.Duration(h.lastTimeoutNanos.Load())
}

// serveOnLoop serves a request as an event loop does. It returns false if a loop would leave it to net/http.
func serveOnLoop(h eventloop.Handler, w http.ResponseWriter, r *http.Request) bool {
	const maxLoopBody = 24 << 10
	if r.Method == http.MethodHead || r.ContentLength < 0 || r.ContentLength > maxLoopBody {
		return false
	}
	var received bytes.Buffer
	_, err := received.ReadFrom(io.LimitReader(r.Body, maxLoopBody))
	r.Body = io.NopCloser(io.MultiReader(bytes.NewReader(received.Bytes()), r.Body))
	finished := make(chan func(), 1)
	x := &eventloop.Exchange{Finish: func(respond func()) { finished <- respond }}
	x.Request.CopyFrom(r)
	x.Request.Body = received.Bytes()
	if err != nil || int64(received.Len()) != r.ContentLength || !h.ServeAsync(x) {
		return false
	}
	if x.Pending != nil {
		defer context.AfterFunc(r.Context(), x.Pending.Abandon)()
	}
	(<-finished)()
	if claim := x.Response.Claim; claim != nil {
		defer claim.Release()
	}

	response, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(x.Response.AppendTo(nil, nil))), r)
	if err != nil {
		panic(err)
	}
	defer response.Body.Close()
	maps.Copy(w.Header(), response.Header)
	w.Header().Del("Date")
	w.WriteHeader(response.StatusCode)
	_, _ = w.Write(x.Response.Body)
	return true
}

// testIDCodec formats and parses the reservation IDs of the harness's cluster, whose hash secret is empty. An ID
// that is formatted or parsed without it does not match any reservation.
var testIDCodec = router.New(router.Config{Members: newFakeMembers()}).IDSalt()

// fakeNow is the log time of the harness's cluster.
const fakeNow = allocator.Millis(1_790_000_000_123)

const shardCount = 3

// newHarness returns a harness whose cluster uses the newest format.
func newHarness(t testing.TB) *harness {
	t.Helper()
	return newHarnessInFormat(t, format.Newest)
}

// newHarnessInFormat returns a harness whose ledgers keep the rules of a format until upgrade is called, so that a test
// can create the data of that format. The cluster always uses the newest format.
func newHarnessInFormat(t testing.TB, version format.Version) *harness {
	t.Helper()
	h := &harness{
		t: t, shards: fakeshards.New(t, shardCount, version), members: newFakeMembers(),
		reg: prometheus.NewRegistry(), log: new(bytes.Buffer), trialRule: func(*plan.Plan) {},
		health: &fakeHealth{started: true, ready: api.Readiness{Ready: true, Shards: []api.ShardReadiness{{Shard: 0, Ready: true}}}},
	}
	h.shards.LogTime = fakeNow
	h.router = h.newRouter(h.shards.Dispatcher(t), h.reg)
	h.data, h.admin = New(Config{
		Router: h.router, Metrics: NewMetrics(h.reg), Log: slog.New(slog.NewTextHandler(h.log, nil)), Access: access.New(h.members.Cluster, false),
		Health: h.health, MetricsPage: promhttp.HandlerFor(h.reg, promhttp.HandlerOpts{}), Backups: h,
		ConsoleAggregator: &console.Aggregator{Nodes: func() map[shardrpc.NodeID]shardrpc.Node { return nil }},
	})
	for _, port := range []http.Handler{h.data, h.admin} {
		routes := port.(*portHandler).routes
		for _, some := range append(slices.Collect(maps.Values(routes.byExactPath)), routes.withPattern) {
			for _, r := range some {
				h.interceptHandler(r)
			}
		}
	}
	h.createSKU("demo", 1000)
	h.createSKU("mug", 10)
	return h
}

// newRouter returns a router whose results do not depend on the speed of the machine.
func (h *harness) newRouter(dispatcher *shardrpc.Dispatcher, registry *prometheus.Registry) *router.Router {
	return router.New(router.Config{
		Members: h.members, Dispatcher: dispatcher, Metrics: router.NewMetrics(registry),
		DefaultTimeout: simtime.Timeout(shardrpc.DefaultTimeout), LogTime: h.shards.Now,
		TrialRule: func(p *plan.Plan) { h.trialRule(p) },
	})
}

// upgrade raises the rules of the ledgers, as their leaders do when a cluster starts with older data.
func (h *harness) upgrade() {
	h.shards.Upgrade()
	h.members.cluster.Format = format.Newest
}

// createSKU creates a SKU directly through the router.
func (h *harness) createSKU(sku string, units int64) {
	req := &router.PutSKURequest{SKU: sku}
	req.OnHand = &units
	if _, err := h.router.PutSKU(h.t.Context(), req); err != nil {
		h.t.Fatal(err)
	}
}

// interceptHandler wraps an endpoint's handler, to record its deadline and to inject errors and panics.
func (h *harness) interceptHandler(r *endpoint) {
	handle := r.handle
	if handle == nil {
		return
	}
	r.handle = func(c *call) error {
		var timeout time.Duration
		if at, ok := c.ctx.Deadline(); ok {
			timeout = time.Until(at)
		}
		h.lastTimeoutNanos.Store(int64(timeout))
		if h.injectPanic {
			panic("the operation was told to panic")
		}
		if h.injectedErr != nil {
			return h.injectedErr
		}
		return handle(c)
	}
}

// lastCommand returns the last command that any shard has applied.
func (h *harness) lastCommand() allocator.Command {
	h.shards.Mu.Lock()
	defer h.shards.Mu.Unlock()
	return h.shards.AppliedCommands[len(h.shards.AppliedCommands)-1]
}

// shardRequestCount returns the number of commands and reads that the shards have received.
func (h *harness) shardRequestCount() int {
	n := h.shards.AppliedCommandCount()
	h.shards.Mu.Lock()
	defer h.shards.Mu.Unlock()
	return n + h.shards.BucketReads
}

// fakeMembers holds a cluster configuration in memory, and applies changes to it immediately.
type fakeMembers struct {
	mu      sync.Mutex
	cluster *clusterconfig.Cluster
	// staleCluster is what this process knows until its next change, if it is set.
	staleCluster *clusterconfig.Cluster
}

func newFakeMembers() *fakeMembers {
	m := &fakeMembers{cluster: &clusterconfig.Cluster{
		ID: "c-1", Format: format.Newest, Shards: shardCount, RetentionMS: (15 * time.Minute).Milliseconds(),
	}}
	for range shardCount {
		m.cluster.Hosts = append(m.cluster.Hosts, []string{"n1", "n2", "n3"})
	}
	for _, id := range []shardrpc.NodeID{"n1", "n2", "n3"} {
		m.cluster.Members = append(m.cluster.Members, clusterconfig.Member{ID: id, State: clusterconfig.Serving})
	}
	return m
}

func (m *fakeMembers) Cluster() *clusterconfig.Cluster {
	m.mu.Lock()
	defer m.mu.Unlock()
	return cmp.Or(m.staleCluster, m.cluster)
}

func (m *fakeMembers) Change(_ context.Context, change clusterconfig.Change) (clusterconfig.Transition, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.staleCluster = nil
	current := m.cluster
	next, err := current.ApplyChange(change)
	if err == nil {
		m.cluster = next
	}
	return clusterconfig.Transition{Before: current, After: next}, err
}

// fakeHealth implements Health with values that a test sets.
type fakeHealth struct {
	live    error
	started bool
	ready   api.Readiness
}

func (h *fakeHealth) Live() error                               { return h.live }
func (h *fakeHealth) Started() bool                             { return h.started }
func (h *fakeHealth) Ready(context.Context, bool) api.Readiness { return h.ready }
func (h *fakeHealth) RecordLoadBalancerProbe()                  {}

// Backup implements Backups.
func (h *harness) Backup(_ context.Context, w io.Writer, options BackupOptions) error {
	content := "a backup\n"
	if options.AllowsIncomplete {
		content = "an incomplete backup\n"
	}
	_, err := io.WriteString(w, content)
	return err
}

// Restore implements Backups.
func (h *harness) Restore(_ context.Context, r io.Reader, _ bool) (api.Restored, error) {
	content, err := io.ReadAll(r)
	if len(content) == 0 {
		err = errors.Join(err, &problems.Error{Code: problems.BackupDamaged, Detail: "the backup is empty"})
	}
	return api.Restored{ClusterID: "c-1", TakenAt: 1, RestoredAt: 2, OnHand: int64(len(content))}, err
}

// testResponse is an HTTP response whose body has been read.
type testResponse struct {
	*http.Response
	t    testing.TB
	body []byte
}

// newRequest creates a request. Each header has the form "Name: value". The body's type is JSON unless a header
// sets another.
func newRequest(method, target, body string, headers ...string) *http.Request {
	r := httptest.NewRequest(method, target, strings.NewReader(body))
	if body != "" {
		r.Header.Set(headerContentType, jsonType)
	}
	for _, line := range headers {
		name, value, _ := strings.Cut(line, ": ")
		if name == headerContentType {
			r.Header.Del(name)
		}
		r.Header.Add(name, value)
	}
	return r
}

// keyCount is the number of keys that newKey has returned.
var keyCount atomic.Int64

// newKey returns the header line of an idempotency key that no other request has.
func newKey() string { return "Idempotency-Key: generated-" + strconv.FormatInt(keyCount.Add(1), 10) }

// do sends a request to the port that serves its path.
func (h *harness) do(method, target, body string, headers ...string) *testResponse {
	h.t.Helper()
	return h.send(newRequest(method, target, body, headers...))
}

// send serves a request, and checks the response against the OpenAPI document.
func (h *harness) send(r *http.Request) *testResponse {
	h.t.Helper()
	return h.sendTo(isForDataPort(r), r)
}

// sendTo is like send, for a route that both ports serve.
func (h *harness) sendTo(isDataPort bool, r *http.Request) *testResponse {
	h.t.Helper()
	handler := h.admin
	if isDataPort {
		handler = h.data
	}
	rec := httptest.NewRecorder()
	ctx, leave := context.WithCancel(r.Context())
	defer leave()
	if strings.HasPrefix(r.URL.Path, "/debug/pprof/") {
		leave() // A profile runs until its client disconnects.
	}
	serveInCurrentMode(h.t, handler, &disconnectingRecorder{rec, leave}, r.WithContext(ctx))
	a := &testResponse{Response: rec.Result(), t: h.t, body: rec.Body.Bytes()}
	checkAgainstOpenAPI(h.t, r, a)
	checkSummaries(h.t, handler == h.data, a)
	return a
}

// disconnectingRecorder is a response recorder that disconnects after the first flush of a stream.
type disconnectingRecorder struct {
	*httptest.ResponseRecorder
	disconnect func()
}

func (h disconnectingRecorder) Flush() {
	h.disconnect()
}

// isForDataPort reports whether a request is for the data port.
func isForDataPort(r *http.Request) bool {
	path := r.URL.Path
	if path == "/v1/reservations" && (r.Method == http.MethodGet || r.Method == http.MethodHead) {
		return false
	}
	return path == "/v1/nodes" || path == "/v1/waitlist" || path == "/v1/events" || strings.HasPrefix(path, "/v1/tokens") || path == "/v1/turns/batch" ||
		strings.HasPrefix(path, "/v1/reservations") || strings.HasPrefix(path, "/v1/actions") ||
		strings.HasSuffix(path, "/availability") || strings.HasSuffix(path, "/admission")
}

// wantStatus fails the test unless the response has the given status.
func (a *testResponse) wantStatus(status int) *testResponse {
	a.t.Helper()
	if a.StatusCode != status {
		a.t.Fatalf("status %d, want %d: %s", a.StatusCode, status, a.body)
	}
	return a
}

// decode decodes the body into v, and fails the test if it has unknown fields.
func (a *testResponse) decode(v any) {
	a.t.Helper()
	d := json.NewDecoder(bytes.NewReader(a.body))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		a.t.Fatalf("cannot decode the response %s: %v", a.body, err)
	}
}

// wantProblem checks that the response is a well-formed problem with the given status and code, and returns it.
func (a *testResponse) wantProblem(status int, code string) (p api.Problem) {
	a.t.Helper()
	a.wantStatus(status).decode(&p)
	if a.Header.Get(headerContentType) != api.ProblemType {
		a.t.Errorf("Content-Type is %q, want %q", a.Header.Get(headerContentType), api.ProblemType)
	}
	if p.Code != code || p.Status != status || p.Type != "/problems/"+code {
		a.t.Fatalf("code %q, status %d, type %q; want %q, %d: %s", p.Code, p.Status, p.Type, code, status, a.body)
	}
	if p.Title == "" || !strings.HasSuffix(p.Detail, ".") {
		a.t.Errorf("got title %q and detail %q, want a title and a detail that ends with a period", p.Title, p.Detail)
	}
	return p
}

// wantReservation checks the status, and returns the reservation in the body.
func (a *testResponse) wantReservation(status int) (r api.Reservation) {
	a.t.Helper()
	a.wantStatus(status).decode(&r)
	return r
}
