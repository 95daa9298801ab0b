package clients

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"stockade/internal/sleep"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// faultyProxy is a proxy in front of the nodes that applies the next of its faults to each request. When no fault is
// left, it forwards requests unchanged. The faults are:
//
//	drop    The request is lost.
//	lose    The request arrives, and the response is lost.
//	late N  The request arrives, and the proxy returns its own error with status N, as Envoy does with 503.
//	twice   The request arrives twice.
//	retire  The response has "Connection: close", as when a node retires an old connection.
//	cut     The response ends after its first line.
//	kill    The leader of shard 0 is killed first, unless a node is already down.
//	503     The request is lost, and a node's or proxy's error with this status returns. "503 for 2" adds Retry-After.
//	        "503 as shard-unavailable" chooses the error code.
//	200 B   The request is lost, and the response has status 200 and the body B.
//	slow    The request is delayed by slowRequestDelay.
//	no kind The request arrives, and its errors lack the field kind, as those of a gateway do.
//	again   The previous fault repeats indefinitely.
type faultyProxy struct {
	t     *testing.T
	nodes []*proctest.Process
	admin bool

	mu       sync.Mutex
	requests int
	faults   []string
}

// slowRequestDelay is longer than a client needs to detect an unresponsive node.
const slowRequestDelay = 600 * time.Millisecond

var kindField = regexp.MustCompile(`,"kind":"\w+"`)

// requestCount returns the number of requests that have arrived.
func (p *faultyProxy) requestCount() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.requests
}

func (p *faultyProxy) nextFault() (fault string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.requests++
	if len(p.faults) == 0 {
		return ""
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
		p.forward(w, r)
		return
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler) // The client has disconnected.
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	switch fault := p.nextFault(); fault {
	case "":
		p.forward(w, r)
	case "drop":
		panic(http.ErrAbortHandler)
	case "lose":
		p.forward(httptest.NewRecorder(), r)
		panic(http.ErrAbortHandler)
	case "twice":
		p.forward(httptest.NewRecorder(), r)
		r.Body = io.NopCloser(bytes.NewReader(body))
		p.forward(w, r)
	case "retire":
		w.Header().Set("Connection", "close")
		p.forward(w, r)
	case "cut":
		p.forward(&firstLineWriter{ResponseWriter: w}, r)
	case "kill":
		p.killLeader()
		p.forward(w, r)
	case "no kind":
		response := httptest.NewRecorder()
		p.forward(response, r)
		w.WriteHeader(response.Code)
		_, _ = w.Write(kindField.ReplaceAll(response.Body.Bytes(), nil))
	case "slow":
		if sleep.For(r.Context(), slowRequestDelay) {
			p.forward(w, r)
		}
	default:
		if foreignBody, ok := strings.CutPrefix(fault, "200 "); ok {
			_, _ = io.WriteString(w, foreignBody)
			return
		}
		fault, late := strings.CutPrefix(fault, "late ")
		if late {
			p.forward(httptest.NewRecorder(), r)
		}
		writeErrorResponse(w, fault, late)
	}
}

// forward sends a request to the first running node.
func (p *faultyProxy) forward(w http.ResponseWriter, r *http.Request) {
	at := p.runningNodes()[0].HTTP
	if p.admin {
		at = p.runningNodes()[0].Ops
	}
	proxy := &httputil.ReverseProxy{FlushInterval: -1, Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme, r.Out.URL.Host = "http", at
	}}
	proxy.ServeHTTP(w, r)
}

func (p *faultyProxy) runningNodes() (all []*proctest.Process) {
	for _, n := range p.nodes {
		if n.IsRunning() {
			all = append(all, n)
		}
	}
	return all
}

func (p *faultyProxy) killLeader() {
	nodes := p.runningNodes()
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
		if n.ID == *cluster.Shards[0].Leader {
			n.Kill(p.t)
		}
	}
}

// writeErrorResponse writes the error for a fault of the form "STATUS [as CODE] [for SECONDS]". The body is a
// node's problem document, unless byProxy is true or nodes do not use the status.
func writeErrorResponse(w http.ResponseWriter, fault string, byProxy bool) {
	status, seconds, waits := strings.Cut(fault, " for ")
	if waits {
		w.Header().Set("Retry-After", seconds)
	}
	status, code, hasCode := strings.Cut(status, " as ")
	if !hasCode {
		code = map[string]string{"401": "unauthorized", "429": "rate-limited", "503": "overloaded", "504": "outcome-unknown"}[status]
	}
	body := fmt.Sprintf(`{"code":%q,"status":%s,"title":"","detail":"a test","type":"","retryable":true}`, code, status)
	if code == "" {
		body = "<h1>a proxy</h1>"
	} else if byProxy {
		body = `{"code":"ServiceUnavailable","message":"a gateway"}`
	}
	var number int
	if _, err := fmt.Sscan(status, &number); err != nil {
		panic(fmt.Sprintf("unknown fault %q", fault))
	}
	w.WriteHeader(number)
	_, _ = io.WriteString(w, body)
}

// firstLineWriter closes the connection after the first line of a response.
type firstLineWriter struct{ http.ResponseWriter }

// Write implements io.Writer.
func (l *firstLineWriter) Write(text []byte) (int, error) {
	first, _, whole := bytes.Cut(text, []byte("\n"))
	if !whole {
		return l.ResponseWriter.Write(text)
	}
	_, _ = l.ResponseWriter.Write(append(first, '\n')) // The client may have disconnected.
	_ = http.NewResponseController(l.ResponseWriter).Flush()
	panic(http.ErrAbortHandler)
}

// Unwrap lets http.ResponseController flush the underlying writer.
func (l *firstLineWriter) Unwrap() http.ResponseWriter { return l.ResponseWriter }

// webhook is a request that "stockade events" posted.
type webhook struct {
	Secret  string            `json:"secret"`
	Headers map[string]string `json:"headers"`
	Body    string            `json:"body"`
}

// captureWebhook runs "stockade events" against a local server, and returns the first webhook that it posts.
func captureWebhook(t *testing.T, node *proctest.Process) *webhook {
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
	events := exec.CommandContext(t.Context(), proctest.CurrentBinary(t), "events", "--target", node.HTTP, "--to", shop.URL, "--after", "oldest",
		"--secrets", testfile.Write(t, "secrets", secret), "--state", filepath.Join(t.TempDir(), "state"))
	if err := events.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- events.Wait() }()
	select {
	case h := <-posted:
		_ = events.Process.Signal(syscall.SIGTERM) // The process may have exited already.
		if err := <-ended; err != nil {
			t.Logf("stockade events ended with %v after SIGTERM", err)
		}
		return h
	case err := <-ended:
		t.Fatalf("stockade events exited before it posted an event: %v", err)
	case <-time.After(clitest.Timeout):
		t.Fatal("no event was posted")
	}
	return nil
}

// variant returns a copy of the webhook for a client to verify. The kind, from the conformance cases, selects how
// the copy is altered.
func (h *webhook) variant(kind string) *webhook {
	changed := *h
	// A forger signs with an empty key, in case the shop has no secret.
	if secret, forged := strings.CutPrefix(kind, "forged "); forged {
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

// sign replaces the timestamp of the webhook, and signs it with the given key.
func (h *webhook) sign(at time.Time, key []byte) {
	id, seconds := h.Headers["Webhook-Id"], fmt.Sprint(at.Unix())
	mac := hmac.New(sha256.New, key)
	fmt.Fprintf(mac, "%s.%s.%s", id, seconds, h.Body)
	h.Headers = map[string]string{"Webhook-Id": id, "Webhook-Timestamp": seconds,
		"Webhook-Signature": "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))}
}
