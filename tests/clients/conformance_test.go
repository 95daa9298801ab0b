package clients

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// conformanceCase is a case from router/client/conformance, which all clients must handle in the same way. Its SKU
// starts with 100 units.
type conformanceCase struct {
	Case  string
	Port  string // "ops" for the admin port, or empty for the data port
	Left  int64  // available units at the end
	Calls []conformanceCall
	sku   string
}

// conformanceCall is a call with its expected outcome. Fields that the expectation omits are not compared.
type conformanceCall struct {
	Call    string  `json:"call"`
	Port    string  `json:"port"` // overrides the port of the case
	With    any     `json:"with"`
	Take    int     `json:"take"`    // the number of events to read, with distinct subjects
	Seconds float64 `json:"seconds"` // the client's timeout, only for calls that test it
	// Nodes lists names such as "proxy", "frozen" or "gone". connect has all names, and replaces each by an address.
	Nodes    []string `json:"nodes"`
	Faults   []string `json:"faults"`   // see faultyProxy
	Times    int      `json:"times"`    // how often the call is repeated
	Requests int      `json:"requests"` // the expected number of requests, or 0 for any
	Response any      `json:"answer"`
	Error    any      `json:"error"`

	// Concurrent is the number of copies of the call that one client starts together. The outcome is the first
	// error, or the first response if all copies succeed. Zero means a single call.
	Concurrent int `json:"concurrent"`
	// Sequential is the number of times that one client makes a reserve call in a row. The outcome is the first error, or
	// the last response. Zero means once.
	Sequential int `json:"sequential"`

	Watched *watchedNode `json:"watched,omitempty"`

	// CA is the path of the CA certificate, if the call uses TLS.
	CA string `json:"ca,omitempty"`

	proxy *faultyProxy
	// unreachableAddr is set if the client's only node is unreachable. The error must name that address.
	unreachableAddr string
}

// watchedNode describes the node "watched", which is a proxy with its own faults and its own request count.
type watchedNode struct {
	Faults      []string `json:"faults"`
	MinRequests int      `json:"min_requests"`
	MaxRequests int      `json:"max_requests"`

	proxy *faultyProxy
}

// callOutcome is the response or the error of a call.
type callOutcome struct {
	Response    any  `json:"answer,omitempty"`
	Error       any  `json:"error,omitempty"`
	Unsupported bool `json:"-"` // The client does not support the call.
}

// TestClientConformance runs the same cases with every client. A proxy loses, duplicates and rejects requests and
// responses, and kills a leader. The test runs alone, because some cases have short timeouts.
//
// The cases mostly wait, so a client runs them with and without TLS at the same time. Each run kills the leader of its
// own cluster.
func TestClientConformance(t *testing.T) {
	clusters := map[string][]*proctest.Process{"http": proctest.StartCluster(t), "https": proctest.StartCluster(t)}
	for _, nodes := range clusters {
		createLargeCartSKUs(t, nodes[0])
	}
	sampleNode := clusters["http"][0]
	t.Run("routers", func(t *testing.T) { checkRouterShares(t, sampleNode) })
	for name, install := range clientInstallers {
		t.Run(name, func(t *testing.T) {
			for _, nodes := range clusters {
				proctest.StartAll(t, nodes)
			}
			dir := &proctest.ShellDir{T: t, Dir: t.TempDir()}
			run := install(dir)
			runReadmeSamples(dir, sampleNode, name)
			hook := captureWebhook(t, sampleNode) // It follows the slow steps, because its signature expires after five minutes.
			for scheme, nodes := range clusters {
				t.Run(scheme, func(t *testing.T) {
					t.Parallel()
					c := &conformanceRun{t: t, nodes: nodes, network: newClientNetwork(t, scheme), hook: hook}
					c.prepare(name)
					outcomes := run(t, c.network.ca, c.allCalls())
					proctest.StartAll(t, nodes) // A case may have killed a node.
					c.checkOutcomes(outcomes)
				})
			}
		})
	}
}

// largeCartLines is the number of lines of "$cart" in the conformance cases.
const largeCartLines = 2000

// largeCart returns the lines of "$cart": one unit of the case's SKU, and of SKUs that all clients share. The lines
// are sorted, as they are in responses.
func largeCart(sku string) []api.Line {
	lines := []api.Line{{SKU: sku, Quantity: 1}}
	for i := 1; i < largeCartLines; i++ {
		lines = append(lines, api.Line{SKU: fmt.Sprintf("wholesale-article-%04d", i), Quantity: 1})
	}
	return lines
}

// createLargeCartSKUs creates the shared SKUs of largeCart.
func createLargeCartSKUs(t *testing.T, node *proctest.Process) {
	var rows []api.ImportSKU
	for _, line := range largeCart("")[1:] {
		rows = append(rows, api.ImportSKU{SKU: line.SKU, OnHand: 100})
	}
	apitest.MustCall(t, http.StatusOK, http.MethodPost, node.Ops, "/v1/skus/import", "", rows)
}

// conformanceRun is a run of all cases with one client and one scheme.
type conformanceRun struct {
	t       *testing.T
	nodes   []*proctest.Process
	network clientNetwork
	hook    *webhook
	cases   []conformanceCase
}

// hasFault reports whether a call meets a fault. Bun and Deno skip those cases, because their fetch resends a request by
// itself and reports broken connections differently.
func hasFault(call conformanceCall) bool { return len(call.Nodes) > 0 || len(call.Faults) > 0 }

// prepare loads the cases, creates their SKUs, and starts a proxy for each call.
func (c *conformanceRun) prepare(client string) {
	if err := json.Unmarshal([]byte(testfile.Read(c.t, filepath.Join(clientsDir, "conformance/cases.json"))), &c.cases); err != nil {
		c.t.Fatal(err)
	}
	if client == "bun" || client == "deno" {
		c.cases = slices.DeleteFunc(c.cases, func(testCase conformanceCase) bool { return slices.ContainsFunc(testCase.Calls, hasFault) })
	}
	for i := range c.cases {
		testCase := &c.cases[i]
		testCase.sku = fmt.Sprintf("%s-%d", client, i)
		apitest.MustCall(c.t, http.StatusCreated, http.MethodPut, c.nodes[0].Ops, "/v1/skus/"+testCase.sku, "", map[string]any{"on_hand": 100})
		var calls []conformanceCall
		for _, call := range testCase.Calls {
			for range max(1, call.Times) {
				calls = append(calls, c.expandCall(call, testCase.sku))
			}
		}
		for j := range calls {
			call := &calls[j]
			call.proxy = &faultyProxy{t: c.t, nodes: c.nodes, admin: cmp.Or(call.Port, testCase.Port) == "ops", faults: call.Faults}
			c.connect(call)
			if kind, ok := call.With.(string); ok {
				call.With = c.hook.variant(kind)
			}
		}
		testCase.Calls = calls
	}
}

// connect starts the servers that a call names, and replaces their names by their addresses.
func (c *conformanceRun) connect(call *conformanceCall) {
	network := c.network
	if slices.Contains(call.Nodes, "without http") { // An address without a scheme does not use TLS.
		network = newClientNetwork(c.t, "http")
	}
	call.CA = network.ca
	for i, name := range call.Nodes {
		switch name {
		case "proxy", "second proxy": // They share the faults and the request count.
			call.Nodes[i] = network.serve(call.proxy.ServeHTTP)
		case "proxy that fails probes": // A stall of the machine cannot make a client leave another node for this one.
			call.Nodes[i] = network.serve(failProbes(call.proxy.ServeHTTP))
		case "balancer":
			call.Nodes[i] = network.serveWithUntrustedFirstConnection(call.proxy.ServeHTTP)
		case "watched":
			call.Watched.proxy = &faultyProxy{t: c.t, nodes: c.nodes, faults: call.Watched.Faults}
			call.Nodes[i] = network.serve(call.Watched.proxy.ServeHTTP)
		case "without http":
			call.Nodes[i] = strings.TrimPrefix(network.serve(call.proxy.ServeHTTP), "http://")
		case "frozen":
			call.Nodes[i] = network.withScheme(frozenNode(c.t))
		case "silent":
			call.Nodes[i] = network.serveSilently()
		case "gone":
			gone := unreachableNode(c.t)
			call.Nodes[i] = network.withScheme(gone)
			if len(call.Nodes) == 1 {
				call.unreachableAddr = strings.TrimPrefix(gone, "http://")
			}
		default:
			c.t.Fatalf("a case names the unknown node %q", name)
		}
	}
}

// failProbes returns a handler that responds to probes like a node that is starting.
func failProbes(handler http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodHead {
			handler(w, r)
			return
		}
		w.Header().Set(api.HeaderNodeStarting, "true")
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

// unreachableNode returns an address on which connections fail. The port stays bound until the test ends, because a
// proxy could otherwise be assigned the same port.
func unreachableNode(t *testing.T) string {
	s, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Close(s) })
	if err := syscall.Bind(s, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		t.Fatal(err)
	}
	at, err := syscall.Getsockname(s)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("http://127.0.0.1:%d", at.(*syscall.SockaddrInet4).Port)
}

// frozenNode returns the address of a node whose kernel accepts connections while the process never responds.
func frozenNode(t *testing.T) string {
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	return "http://" + listener.Addr().String()
}

// expandCall returns a copy of a call in which $sku, $key and $cart are replaced and the defaults are filled in.
func (c *conformanceRun) expandCall(call conformanceCall, sku string) (expanded conformanceCall) {
	text, err := json.Marshal(call)
	if err != nil {
		c.t.Fatal(err)
	}
	replacements := []string{"$sku", sku, "$key", "key-of-" + sku}
	if strings.Contains(string(text), "$cart") {
		cart, err := json.Marshal(largeCart(sku))
		if err != nil {
			c.t.Fatal(err)
		}
		replacements = append(replacements, `"$cart"`, string(cart))
	}
	if err := json.Unmarshal([]byte(strings.NewReplacer(replacements...).Replace(string(text))), &expanded); err != nil {
		c.t.Fatal(err)
	}
	if expanded.Nodes == nil {
		expanded.Nodes = []string{"proxy"}
	}
	if expanded.Seconds == 0 {
		expanded.Seconds = clitest.Timeout.Seconds()
	}
	return expanded
}

func (c *conformanceRun) allCalls() (all []conformanceCall) {
	for _, testCase := range c.cases {
		all = append(all, testCase.Calls...)
	}
	return all
}

func (c *conformanceRun) checkOutcomes(outcomes []callOutcome) {
	if want := len(c.allCalls()); len(outcomes) != want {
		c.t.Fatalf("the client reported %d outcomes, want %d", len(outcomes), want)
	}
	for _, testCase := range c.cases {
		missing := false
		for _, call := range testCase.Calls {
			got := outcomes[0]
			outcomes = outcomes[1:]
			if missing = missing || got.Unsupported; missing {
				continue
			}
			if call.Take > 0 && call.Error == nil {
				call.Response = expectDistinct(got.Response, call.Take)
			}
			c.expandTurn(&call, testCase.sku)
			if !containsJSON(got.Response, call.Response) || !containsJSON(got.Error, call.Error) {
				c.t.Errorf("%s: %s %v had the outcome %v, want %v", testCase.Case, call.Call, call.With, got, callOutcome{Response: call.Response, Error: call.Error})
			}
			if !strings.Contains(fmt.Sprint(got.Error), call.unreachableAddr) {
				c.t.Errorf("%s: %s: the error does not name the node %s: %v", testCase.Case, call.Call, call.unreachableAddr, got.Error)
			}
			if sent := call.proxy.requestCount(); call.Requests != 0 && sent != call.Requests {
				c.t.Errorf("%s: %s %v took %d requests, want %d", testCase.Case, call.Call, call.With, sent, call.Requests)
			}
			if node := call.Watched; node != nil {
				if sent := node.proxy.requestCount(); sent < node.MinRequests || sent > node.MaxRequests {
					c.t.Errorf("%s: the node with the faults %q got %d requests, want %d to %d", testCase.Case, node.Faults, sent, node.MinRequests, node.MaxRequests)
				}
			}
		}
		// Units are not available while they are in transit between shards.
		err := await.Poll(clitest.Timeout, func() error {
			var left api.Availability
			apitest.MustCall(c.t, http.StatusOK, http.MethodGet, c.nodes[0].HTTP, "/v1/skus/"+testCase.sku+"/availability?consistency=strong", "", nil).Decode(c.t, &left)
			if !missing && left.Available != testCase.Left {
				return fmt.Errorf("%d units are left, want %d", left.Available, testCase.Left)
			}
			return nil
		})
		if err != nil {
			c.t.Errorf("%s: the final stock is wrong: %v", testCase.Case, err)
		}
	}
}

// expandTurn replaces $turn in the expected outcome of a call with the turn that a node reports for the call's buyer.
// The turn depends on the cluster's secret, so a case cannot state it.
func (c *conformanceRun) expandTurn(call *conformanceCall, sku string) {
	for _, outcome := range []*any{&call.Response, &call.Error} {
		text, _ := json.Marshal(*outcome) // The outcome was decoded from JSON.
		if !strings.Contains(string(text), "$turn") {
			continue
		}
		buyer := call.With.(map[string]any)["buyer_id"].(string)
		path := "/v1/skus/" + sku + "/availability?consistency=strong&buyer_id=" + url.QueryEscape(buyer)
		var availability api.Availability
		apitest.MustCall(c.t, http.StatusOK, http.MethodGet, c.nodes[0].HTTP, path, "", nil).Decode(c.t, &availability)
		*outcome = decodeJSON[any](c.t, []byte(strings.ReplaceAll(string(text), "$turn", availability.OpensAt.String())))
	}
}

// expectDistinct returns list if it consists of want distinct values, and none of them stands for a truncated event.
// Otherwise it returns a description of the expectation, which matches no response.
func expectDistinct(list any, want int) any {
	values, _ := list.([]any)
	seen := make(map[any]bool)
	for _, value := range values {
		seen[value] = true
	}
	if len(seen) != want || len(values) != want || seen["truncated"] {
		return fmt.Sprintf("%d distinct subjects of events that are not truncated", want)
	}
	return list
}

// containsJSON reports whether got matches want. Objects in got may have additional fields.
func containsJSON(got, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		fields, ok := got.(map[string]any)
		for name, value := range want {
			ok = ok && containsJSON(fields[name], value)
		}
		return ok
	case []any:
		list, ok := got.([]any)
		ok = ok && len(list) == len(want)
		for i := 0; ok && i < len(want); i++ {
			ok = containsJSON(list[i], want[i])
		}
		return ok
	}
	return reflect.DeepEqual(got, want)
}
