package e2e

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/router/client"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
	"stockade/tests/harness/stubrouter"
)

// routerSlots is the number of concurrent requests that the two routers allow together after the edit fewSlots.
const routerSlots = 2 * 4

// fewSlots is an edit for startHAProxy that lets a test occupy all slots quickly.
var fewSlots = []string{"maxconn 256", "maxconn 4"}

// patientQueue is like fewSlots, and also keeps requests from timing out in the queue.
var patientQueue = append([]string{"timeout queue 1s", fmt.Sprint("timeout queue ", clitest.Timeout.Milliseconds())}, fewSlots...)

// TestHAProxyDropsAbandonedRequests checks that a request in HAProxy's queue never reaches a router after its client
// has disconnected.
func TestHAProxyDropsAbandonedRequests(t *testing.T) {
	expectQueuedRequestIsDropped(t, patientQueue, func(front, metrics string) {
		awaitMetric := func(want int64, name string, labels ...string) {
			await.Eventually(t, fmt.Sprint(name, " is ", want), func() error {
				return expectCount(min(1, int64(readMetrics(t, metrics).sum(name, labels...))), want)
			})
		}
		conn := sendReserve(t, front, `{}`)
		awaitMetric(1, "haproxy_backend_current_queue", "proxy=routers")
		_ = conn.Close()
		awaitMetric(0, "haproxy_backend_current_queue", "proxy=routers")
		// HAProxy counts a request that it drops as "other", and a request that times out in the queue as "5xx".
		awaitMetric(1, "haproxy_frontend_http_responses_total", "proxy=selling", "code=other")
	})
}

// TestHAProxyLimitsQueueTime checks that HAProxy rejects a request that has been queued for so long that its client is
// about to abandon it.
func TestHAProxyLimitsQueueTime(t *testing.T) {
	expectQueuedRequestIsDropped(t, fewSlots, func(front, _ string) {
		expectStatus(t, sendReserve(t, front, `{}`), http.StatusServiceUnavailable)
	})
}

// expectQueuedRequestIsDropped calls send with HAProxy's addresses while all slots are occupied, and checks that its
// request never reaches a router. The routers are stubs, so that the test decides when their slots become free.
func expectQueuedRequestIsDropped(t *testing.T, edits []string, send func(front, metrics string)) {
	needHAProxy(t)
	var received atomic.Int64
	released := make(chan struct{})
	routers, authority := stubrouter.Start(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		received.Add(1)
		<-released
		w.WriteHeader(http.StatusCreated)
	})
	release := sync.OnceFunc(func() { close(released) })
	defer release()
	host := clitest.RandomLoopbackPrefix() + "1"
	front := startHAProxy(t, host, authority, routers, edits...)
	waiting := occupySlots(t, front, `{}`, &received)
	send(front, host+":8405")

	release()
	for _, conn := range append(waiting, sendReserve(t, front, `{}`)) {
		expectStatus(t, conn, http.StatusCreated)
	}
	if got := received.Load(); got != routerSlots+1 {
		t.Errorf("the routers received %d requests, want only the %d whose clients waited", got, routerSlots+1)
	}
}

// TestHAProxyIsolatesWaitingRequests checks that requests with wait_ms leave connections for other requests, even if
// wait_ms is at the end of a body that exceeds HAProxy's buffer. Beyond the limit that both of their backends share, they are rejected.
func TestHAProxyIsolatesWaitingRequests(t *testing.T) {
	needHAProxy(t)
	var received atomic.Int64
	routers, authority := stubrouter.Start(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if bytes.Contains(body, []byte("wait_ms")) {
			received.Add(1)
			<-t.Context().Done()
		}
		w.WriteHeader(http.StatusCreated)
	})
	edits := append([]string{"gt 7000", fmt.Sprint("gt ", routerSlots+1)}, fewSlots...)
	front := startHAProxy(t, clitest.RandomLoopbackPrefix()+"1", authority, routers, edits...)
	largeCart := `{"lines":[` + strings.Repeat(`{"sku":"a","quantity":1},`, 999) + `{"sku":"a","quantity":1}],"wait_ms":9}`
	occupySlots(t, front, largeCart, &received)
	sendReserve(t, front, `{"wait_ms":9}`)
	await.Eventually(t, "the small wait reaches a router", func() error { return expectCount(received.Load(), routerSlots+1) })
	expectStatus(t, sendReserve(t, front, `{}`), http.StatusCreated)
	expectStatus(t, sendReserve(t, front, `{"wait_ms":9}`), http.StatusServiceUnavailable)
	expectStatus(t, sendReserve(t, front, largeCart), http.StatusServiceUnavailable)
}

// TestHAProxyChoosesBackendByBody also checks that only small waits use HTTP/2.
func TestHAProxyChoosesBackendByBody(t *testing.T) {
	needHAProxy(t)
	routers, authority := stubrouter.Start(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		fmt.Fprint(w, r.Proto, " ", r.Header.Get("Backend"))
	})
	front := startHAProxy(t, clitest.RandomLoopbackPrefix()+"1", authority, routers,
		"\nbackend routers\n", "\nbackend routers\n  http-request set-header Backend routers\n",
		"\nbackend waiting\n", "\nbackend waiting\n  http-request set-header Backend waiting\n",
		"\nbackend shared-waits\n", "\nbackend shared-waits\n  http-request set-header Backend shared-waits\n")
	large := strings.Repeat("x", 30_000)
	for _, c := range []struct{ path, body, want string }{
		{"/v1/reservations", "wait_ms: 0", "HTTP/1.1 routers"},
		{"/v1/reservations", "wait_ms: 10", "HTTP/2.0 shared-waits"},
		{"/v1/reservations", large, "HTTP/1.1 waiting"},
		{"/v1/reservations/batch", large, "HTTP/1.1 routers"},
		{"/v1/reservations/batch", "wait_ms: 10", "HTTP/2.0 shared-waits"},
		{"/v1/reservations/batch", "wait_ms: 10" + large, "HTTP/1.1 waiting"},
	} {
		if got := string(apitest.MustCall(t, http.StatusOK, http.MethodPost, front, c.path, "", []string{c.body}).Body); got != c.want {
			t.Errorf("%s with the body %.20q arrived as %q, want %q", c.path, c.body, got, c.want)
		}
	}
}

// TestHAProxyForwardsDisconnects checks that a router notices a disconnect through HAProxy, and therefore cancels a
// reservation that has no idempotency key. A client that stays connected keeps its wait and its event stream.
func TestHAProxyForwardsDisconnects(t *testing.T) {
	t.Parallel()
	needHAProxy(t)
	const sku = "haproxy-disconnect"
	const body = `{"sku":"` + sku + `","quantity":1,"wait_ms":30000}`
	node := proctest.StartCluster(t)[0]
	routers, authority := startTLSRouters(t, node)
	front := startHAProxy(t, clitest.RandomLoopbackPrefix()+"1", authority, routers)
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, node.Ops, "/v1/skus/"+sku, "", map[string]any{"on_hand": 0})
	stream, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+front+"/v1/events?sku="+sku, nil)
	if err != nil {
		t.Fatal(err)
	}
	events, err := (&http.Client{Timeout: clitest.Timeout}).Do(stream)
	if err != nil {
		t.Fatal(err)
	}
	defer events.Body.Close()

	abandoned := sendReserve(t, front, body)
	waitForWaitQueue(t, node, sku, 1)
	connected := sendReserve(t, front, body)
	waitForWaitQueue(t, node, sku, 2)
	_ = abandoned.Close()
	await.Eventually(t, "a router notices the disconnect", func() error {
		for _, router := range routers {
			if readMetrics(t, router.Ops).sum("stockade_http_requests_total", "code=client-gone", "operation=reserve") > 0 {
				return nil
			}
		}
		return errors.New("no router has counted a request as client-gone")
	})

	apitest.MustCall(t, http.StatusOK, http.MethodPost, node.Ops, "/v1/skus/"+sku+"/restock", sku, map[string]any{"quantity": 2})
	expectStatus(t, connected, http.StatusCreated)
	await.Eventually(t, "only the connected client keeps a unit", func() error {
		return expectCount(reconcileStock(t, node.Addresses, sku).Reserved, 1)
	})
	for lines := bufio.NewScanner(events.Body); !strings.Contains(lines.Text(), string(api.EventReserved)); {
		if !lines.Scan() {
			t.Fatalf("the event stream ended before it reported the reservation: %v", lines.Err())
		}
	}
}

// TestHAProxySparesFallbackNode checks that all backends use a fallback node only while the other node is down.
func TestHAProxySparesFallbackNode(t *testing.T) {
	needHAProxy(t)
	type state struct{ fallback, notReady, want string }
	var current atomic.Pointer[state]
	current.Store(new(state))
	nodes, authority := stubrouter.StartWithHandlers(t, func(id string) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			state := current.Load()
			excluded := id == state.fallback && r.Header.Get("X-Exclude-Fallback") == "1"
			if r.URL.Path == "/readyz" && (excluded || id == state.notReady) {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
			_, _ = io.WriteString(w, id)
		})
	})
	front := startHAProxy(t, clitest.RandomLoopbackPrefix()+"1", authority, nodes, "inter 3s", "inter 500ms")
	for _, step := range []state{
		{want: "r1 r2"}, // Routers never fail the check because of the header.
		{fallback: "r1", want: "r2"},
		{fallback: "r2", want: "r1"},
		{fallback: "r2", notReady: "r1", want: "r2"},
		{fallback: "r2", want: "r1"},
	} {
		current.Store(&step)
		for _, path := range []string{"/v1/availability", "/v1/nodes", "/v1/events"} { // one path for each backend
			await.Eventually(t, fmt.Sprintf("HAProxy routes %s in the state %+v", path, step), func() error {
				return expectResponders(front, path, step.want)
			})
		}
	}
}

// expectResponders sends several requests to stubs that respond with their ID. It returns an error unless the sorted
// IDs of the stubs that responded are those in want.
func expectResponders(front, path, want string) error {
	responders := make(map[string]bool)
	for range 8 {
		response, err := apitest.Call(http.MethodGet, front, path, "", nil)
		if err != nil {
			return err
		}
		responders[string(response.Body)] = true
	}
	if got := strings.Join(slices.Sorted(maps.Keys(responders)), " "); got != want {
		return fmt.Errorf("got responses from %q, want %q", got, want)
	}
	return nil
}

func needHAProxy(t *testing.T) {
	t.Helper()
	suite.Require(t, suite.Full)
	suite.RequireProgram(t, "haproxy")
}

// startTLSRouters starts two routers with certificates, which join the cluster of a node that has none. It returns the
// routers and the path of the CA certificate.
func startTLSRouters(t *testing.T, node *proctest.Process) (routers []*proctest.Process, authority string) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "certs")
	for _, id := range []string{"r1", "r2"} {
		host := clitest.RandomLoopbackPrefix() + "1"
		proctest.RunCommand(t, "certs", "create", dir, "--router", id+"="+host).ExpectCodeAndStderr(t, clitest.ExitOK)
		routers = append(routers, proctest.StartRouter(t, id, "--join", node.Gossip, "--http", host+":8400", "--ops", host+":8401",
			"--certs", filepath.Join(dir, id), "--accept-plain", "--gossip-key-file", ""))
	}
	return routers, filepath.Join(dir, "ca.crt")
}

// occupySlots sends routerSlots requests that the stub routers must block and count in received. It returns their
// connections. Each request arrives before the next one is sent, so none of them waits in HAProxy's queue.
func occupySlots(t *testing.T, front, body string, received *atomic.Int64) (conns []net.Conn) {
	t.Helper()
	for i := range int64(routerSlots) {
		conns = append(conns, sendReserve(t, front, body))
		await.Eventually(t, "a request reaches a router", func() error { return expectCount(received.Load(), i+1) })
	}
	return conns
}

// sendReserve sends a reserve request without an idempotency key on a new connection, and returns that connection.
func sendReserve(t *testing.T, address, body string) net.Conn {
	t.Helper()
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	const head = "POST /v1/reservations HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
	if _, err := fmt.Fprintf(conn, head+"Content-Length: %d\r\n\r\n%s", len(body), body); err != nil {
		t.Fatal(err)
	}
	return conn
}

// expectStatus reads a response from a connection and checks its status.
func expectStatus(t *testing.T, conn net.Conn, want int) {
	t.Helper()
	_ = conn.SetReadDeadline(time.Now().Add(clitest.Timeout))
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatalf("want a response with status %d, got %v", want, err)
	}
	defer response.Body.Close()
	if response.StatusCode != want {
		t.Errorf("got status %d, want %d", response.StatusCode, want)
	}
}

// waitForWaitQueue waits until the given number of requests are waiting for units of a SKU.
func waitForWaitQueue(t *testing.T, node *proctest.Process, sku string, want int64) {
	t.Helper()
	await.Eventually(t, "requests wait for units", func() error {
		var availability api.Availability
		path := "/v1/skus/" + sku + "/availability?consistency=strong"
		if err := getJSON(node.HTTP, path, &availability); err != nil {
			return err
		}
		var waiting int64
		for _, shard := range availability.Shards {
			waiting += int64(shard.Waiting)
		}
		return expectCount(waiting, want)
	})
}

func expectCount(got, want int64) error {
	if got != want {
		return fmt.Errorf("got %d, want %d", got, want)
	}
	return nil
}

// TestHAProxy sends reservations through HAProxy, with the shipped configuration, to two routers with TLS. It first
// restarts both routers in turn, as in an upgrade. No request may fail in any backend, although the callers never retry,
// and waiting requests must get a response. It then kills and restarts a router and a node. Clients that retry
// correctly must see no failure.
func TestHAProxy(t *testing.T) {
	needHAProxy(t)
	nodes := proctest.StartCluster(t)
	at := clitest.RandomLoopbackPrefix()
	dir := filepath.Join(t.TempDir(), "certs")
	var routers []*proctest.Process
	for _, n := range []string{"1", "2"} {
		proctest.RunCommand(t, "certs", "create", dir, "--router", "r"+n+"="+at+n).ExpectCodeAndStderr(t, clitest.ExitOK)
		routers = append(routers, proctest.StartRouter(t, "r"+n, "--join", nodes[0].Gossip, "--http", at+n+":8400", "--ops", at+n+":8401",
			// The nodes have no certificates.
			"--certs", filepath.Join(dir, "r"+n), "--accept-plain", "--gossip-key-file", ""))
	}
	front := startHAProxy(t, at+"3", filepath.Join(dir, "ca.crt"), routers)
	for sku, units := range map[string]int{"haproxy": 1_000_000, "haproxy-checkout": 1_000_000, "haproxy-none": 0} {
		apitest.MustCall(t, http.StatusCreated, http.MethodPut, nodes[0].Ops, "/v1/skus/"+sku, "", map[string]any{"on_hand": units})
	}
	var checkouts int64
	sold := reserveWithoutRetries(t, front, "haproxy", func() {
		var waiting sync.WaitGroup
		for range 4 { // Some of these requests wait at the router that restarts.
			waiting.Go(func() {
				a, err := apitest.Call(http.MethodPost, front, "/v1/reservations", "", map[string]any{"sku": "haproxy-none", "quantity": 1, "wait_ms": 7000})
				if err != nil || !bytes.Contains(a.Body, []byte(`"code":`)) { // HAProxy's own errors have no code.
					t.Errorf("a waiting request returned %d %s (error %v), want an error from a router", a.Status, a.Body, err)
				}
			})
		}
		checkouts = checkOutWithoutRetries(t, front, "haproxy-checkout", func() {
			for _, router := range routers {
				router.Restart(t)
			}
		})
		waiting.Wait()
	})
	if got := reconcileStock(t, nodes[1].Addresses, "haproxy-checkout"); checkouts == 0 || got.Committed != checkouts {
		t.Errorf("%d checkouts succeeded, want at least one, and as many committed units in %+v", checkouts, got.Sums)
	}
	sold += reserveWithClient(t, client.Config{Nodes: []string{front}, FixedNodes: true}, "haproxy", func(sold *atomic.Int64) {
		for _, p := range []*proctest.Process{routers[0], nodes[0]} {
			waitForReservations(t, sold, sold.Load()+200)
			p.Kill(t)
			waitForReservations(t, sold, sold.Load()+200)
			proctest.StartAll(t, []*proctest.Process{p})
		}
	})
	if got := reconcileStock(t, nodes[1].Addresses, "haproxy"); got.Reserved != sold {
		t.Errorf("clients reserved %d units, want as many reserved units in %+v", sold, got.Sums)
	}
}

// startHAProxy starts HAProxy on a host, with the repository's configuration and two routers. It returns the
// address of the frontend. The optional edits are pairs of old and new text for the configuration.
func startHAProxy(t *testing.T, host, authority string, routers []*proctest.Process, edits ...string) (front string) {
	t.Helper()
	front = host + ":8480"
	addresses := strings.NewReplacer("127.0.0.1:8480", front, "127.0.0.1:8405", host+":8405", "/etc/haproxy/ca.crt", authority, "log /dev/log", "log stderr",
		"127.0.0.1:8500", routers[0].HTTP, "127.0.0.1:8600", routers[1].HTTP, "port 8501", "port 8401", "port 8601", "port 8401")
	config := addresses.Replace(testfile.Read(t, "../../deploy/haproxy/haproxy.cfg"))
	path := testfile.Write(t, "haproxy.cfg", strings.NewReplacer(edits...).Replace(config))
	if out, err := exec.Command("haproxy", "-c", "-q", "-f", path).CombinedOutput(); err != nil {
		t.Fatalf("haproxy -c rejected the configuration: %v\n%s", err, out)
	}
	proctest.StartServer(t, exec.Command("haproxy", "-db", "-f", path), front, "/v1/nodes")
	return front
}
