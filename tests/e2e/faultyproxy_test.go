package e2e

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"stockade/internal/sleep"
	"stockade/internal/testutil/apitest"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
)

// faultyProxy is before the nodes, and does the next of its faults to each request. When none is left, requests
// get through.
//
//	drop    the request is lost
//	lose    it gets there, and the answer is lost
//	late N  the same, and the proxy answers with this status in its own words, as Envoy does with 503
//	twice   it gets there twice
//	cut     the answer ends after its first line
//	kill    the leader of shard 0 is killed first, if that was not done yet
//	503     this answer comes instead, by a node or by another proxy; "503 for 2" has Retry-After
//	200 B   the request is lost, and the response has status 200 and the body B
//	slow    the request is delayed by slowRequest
//	again   the fault before this one, for ever
type faultyProxy struct {
	*httptest.Server
	t     *testing.T
	nodes []*process
	ops   bool

	mu     sync.Mutex
	seen   int
	faults []string
	random []string // what happens when none is left
}

// slowRequest is longer than a client needs to detect an unresponsive node.
const slowRequest = 600 * time.Millisecond

func newFaultyProxy(t *testing.T, nodes []*process, ops bool, faults []string) *faultyProxy {
	p := &faultyProxy{t: t, nodes: nodes, ops: ops, faults: faults, random: []string{""}}
	p.Server = httptest.NewServer(p)
	t.Cleanup(p.Close)
	return p
}

// count is how many requests came.
func (p *faultyProxy) count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.seen
}

// oneIn has one of n requests meet one of these faults from now on.
func (p *faultyProxy) oneIn(n int, faults ...string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.random = append(make([]string, (n-1)*len(faults)), faults...)
}

func (p *faultyProxy) next() (fault string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.seen++
	if len(p.faults) == 0 {
		return p.random[rand.IntN(len(p.random))]
	}
	fault = p.faults[0]
	if len(p.faults) < 2 || p.faults[1] != "again" {
		p.faults = p.faults[1:]
	}
	return fault
}

// ServeHTTP implements http.Handler.
func (p *faultyProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodHead { // The probes of a client meet no faults, and do not count as requests.
		p.pass(w, r)
		return
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler) // the client has left
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	switch fault := p.next(); fault {
	case "":
		p.pass(w, r)
	case "drop":
		panic(http.ErrAbortHandler)
	case "lose":
		p.pass(httptest.NewRecorder(), r)
		panic(http.ErrAbortHandler)
	case "twice":
		p.pass(httptest.NewRecorder(), r)
		r.Body = io.NopCloser(bytes.NewReader(body))
		p.pass(w, r)
	case "cut":
		p.pass(&firstLine{ResponseWriter: w}, r)
	case "kill":
		p.killLeader()
		p.pass(w, r)
	case "slow":
		if sleep.For(r.Context(), slowRequest) {
			p.pass(w, r)
		}
	default:
		if foreignBody, ok := strings.CutPrefix(fault, "200 "); ok {
			_, _ = io.WriteString(w, foreignBody)
			return
		}
		fault, late := strings.CutPrefix(fault, "late ")
		if late {
			p.pass(httptest.NewRecorder(), r)
		}
		refuse(w, fault, late)
	}
}

// pass sends a request on to a node that runs.
func (p *faultyProxy) pass(w http.ResponseWriter, r *http.Request) {
	at := p.running()[0].HTTP
	if p.ops {
		at = p.running()[0].Ops
	}
	proxy := &httputil.ReverseProxy{FlushInterval: -1, Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme, r.Out.URL.Host = "http", at
	}}
	proxy.ServeHTTP(w, r)
}

func (p *faultyProxy) running() (all []*process) {
	for _, n := range p.nodes {
		if n.running() {
			all = append(all, n)
		}
	}
	return all
}

func (p *faultyProxy) killLeader() {
	nodes := p.running()
	if len(nodes) < len(p.nodes) {
		return
	}
	a, err := apitest.Call(http.MethodGet, nodes[0].Ops, "/v1/cluster", "", nil)
	var cluster api.Cluster
	if err == nil {
		err = json.Unmarshal(a.Body, &cluster)
	}
	if err != nil || len(cluster.Shards) == 0 || cluster.Shards[0].Leader == nil {
		p.t.Errorf("shard 0 has no leader to kill: %v %s", err, a.Body)
		return
	}
	for _, n := range nodes {
		if n.id == *cluster.Shards[0].Leader {
			n.kill(p.t)
		}
	}
}

// refuse answers with "STATUS" or "STATUS for SECONDS": nodes with a problem, and proxies in their own way.
func refuse(w http.ResponseWriter, fault string, byProxy bool) {
	status, seconds, waits := strings.Cut(fault, " for ")
	if waits {
		w.Header().Set("Retry-After", seconds)
	}
	code := map[string]string{"401": "unauthorized", "429": "rate-limited", "503": "overloaded", "504": "outcome-unknown"}[status]
	body := fmt.Sprintf(`{"code":%q,"status":%s,"title":"","detail":"a test","type":"","retryable":true}`, code, status)
	if code == "" {
		body = "<h1>a proxy</h1>"
	} else if byProxy {
		body = `{"code":"ServiceUnavailable","message":"a gateway"}`
	}
	var number int
	if _, err := fmt.Sscan(status, &number); err != nil {
		panic(fmt.Sprintf("there is no fault %q", fault))
	}
	w.WriteHeader(number)
	_, _ = io.WriteString(w, body)
}

// firstLine ends the connection after the first line of an answer.
type firstLine struct{ http.ResponseWriter }

// Write implements io.Writer.
func (l *firstLine) Write(text []byte) (int, error) {
	first, _, whole := bytes.Cut(text, []byte("\n"))
	if !whole {
		return l.ResponseWriter.Write(text)
	}
	_, _ = l.ResponseWriter.Write(append(first, '\n')) // the client may have left
	_ = http.NewResponseController(l.ResponseWriter).Flush()
	panic(http.ErrAbortHandler)
}

// Unwrap tells the proxy how to flush.
func (l *firstLine) Unwrap() http.ResponseWriter { return l.ResponseWriter }

// webhook is a request that "stockade events" posted.
type webhook struct {
	Secret  string            `json:"secret"`
	Headers map[string]string `json:"headers"`
	Body    string            `json:"body"`
}

// postedWebhook has the command post an event to this test.
func postedWebhook(t *testing.T, node *process) *webhook {
	t.Helper()
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, node.Ops, "/v1/skus/hook-"+strings.ToLower(filepath.Base(t.Name())), "", map[string]any{"on_hand": 1})
	posted, secret := make(chan *webhook, 1), "whsec_"+base64.StdEncoding.EncodeToString(bytes.Repeat([]byte("key"), 8))
	shop := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		h := &webhook{Secret: secret, Headers: make(map[string]string), Body: string(body)}
		for name := range r.Header {
			h.Headers[name] = r.Header.Get(name)
		}
		select {
		case posted <- h:
		default:
		}
	}))
	defer shop.Close()
	events := exec.CommandContext(t.Context(), currentBinary(t), "events", "--target", node.HTTP, "--to", shop.URL, "--after", "0",
		"--secrets", testfile.Write(t, "secrets", secret), "--state", filepath.Join(t.TempDir(), "state"))
	if err := events.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- events.Wait() }()
	select {
	case h := <-posted:
		_ = events.Process.Signal(syscall.SIGTERM) // The process may have exited already.
		<-ended
		return h
	case err := <-ended:
		t.Fatalf("stockade events exited before it posted an event: %v", err)
	case <-time.After(clitest.Timeout):
		t.Fatal("no event was posted")
	}
	return nil
}

// given is what a client is given to verify.
func (h *webhook) given(kind string) *webhook {
	changed := *h
	if secret, forged := strings.CutPrefix(kind, "forged "); forged { // by somebody who hopes that the shop has set none
		_, changed.Secret, _ = strings.Cut(secret, "for ")
		changed.sign(time.Now(), nil)
		return &changed
	}
	switch kind {
	case "with another body":
		changed.Body += " "
	case "without headers":
		changed.Headers = map[string]string{"Webhook-Id": "1"}
	case "for another secret":
		changed.Secret = "whsec_" + base64.StdEncoding.EncodeToString(make([]byte, 24))
	case "of yesterday":
		changed.sign(time.Now().Add(-24*time.Hour), bytes.Repeat([]byte("key"), 8))
	}
	return &changed
}

// sign has the webhook be of another time, signed with a key.
func (h *webhook) sign(at time.Time, key []byte) {
	id, seconds := h.Headers["Webhook-Id"], fmt.Sprint(at.Unix())
	mac := hmac.New(sha256.New, key)
	fmt.Fprintf(mac, "%s.%s.%s", id, seconds, h.Body)
	h.Headers = map[string]string{"Webhook-Id": id, "Webhook-Timestamp": seconds,
		"Webhook-Signature": "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))}
}
