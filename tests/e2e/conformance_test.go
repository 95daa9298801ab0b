package e2e

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"stockade/internal/testutil/apitest"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
)

// conformanceCase is something that all clients must do alike, from router/client/conformance. Its SKU begins
// with 100 units.
type conformanceCase struct {
	Case  string
	Port  string // ops; "": data
	Left  int64  // units for sale at the end
	Calls []conformanceCall
	sku   string
}

// conformanceCall is a call, and what it must lead to: what is not said of an answer doesn't matter.
type conformanceCall struct {
	Call     string   `json:"call"`
	Port     string   `json:"port"` // if not that of the case
	With     any      `json:"with"`
	Take     int      `json:"take"`     // so many events, each about something else
	Seconds  float64  `json:"seconds"`  // the client's timeout
	Nodes    []string `json:"nodes"`    // gone, frozen, proxy, second proxy or without http; for the client their addresses
	Faults   []string `json:"faults"`   // see faultyProxy
	Times    int      `json:"times"`    // how many such calls there are
	Requests int      `json:"requests"` // that it must send; 0: any number
	Answer   any      `json:"answer"`
	Error    any      `json:"error"`

	// Concurrent is the number of copies of the call that one client starts together. The outcome is the first
	// error, or the first response if all copies succeed. Zero means a single call.
	Concurrent int `json:"concurrent"`

	proxy *faultyProxy
	gone  string // the only node, which refuses connections: the error must name it
}

// outcome is what came of a call.
type outcome struct {
	Answer  any  `json:"answer,omitempty"`
	Error   any  `json:"error,omitempty"`
	Missing bool `json:"-"` // the client does not have it
}

// TestClients has all clients do the same, on a cluster whose requests and answers are lost, doubled and
// refused on the way, and whose leader is killed.
func TestClients(t *testing.T) {
	nodes := sharedNodes(t)
	for name, run := range clientRuns {
		t.Run(name, func(t *testing.T) {
			startAll(t, nodes)
			c := &conformance{t: t, nodes: nodes, hook: postedWebhook(t, nodes[0])}
			c.prepare(name)
			outcomes := run(t, c.calls())
			startAll(t, nodes) // but for what was killed
			c.compare(outcomes)
		})
	}
}

// conformance is a run of all cases by one client.
type conformance struct {
	t     *testing.T
	nodes []*process
	hook  *webhook
	cases []conformanceCase
}

// prepare makes the SKUs of the cases, and the proxies of their calls.
func (c *conformance) prepare(client string) {
	if err := json.Unmarshal([]byte(testfile.Read(c.t, filepath.Join(clientsDir, "conformance/cases.json"))), &c.cases); err != nil {
		c.t.Fatal(err)
	}
	gone := goneNode(c.t)
	frozen := frozenNode(c.t)
	for i := range c.cases {
		one := &c.cases[i]
		one.sku = fmt.Sprintf("%s-%d", client, i)
		apitest.MustCall(c.t, http.StatusCreated, http.MethodPut, c.nodes[0].Ops, "/v1/skus/"+one.sku, "", map[string]any{"on_hand": 100})
		var calls []conformanceCall
		for _, call := range one.Calls {
			for range max(1, call.Times) {
				calls = append(calls, c.named(call, one.sku))
			}
		}
		for j := range calls {
			call := &calls[j]
			call.proxy = newFaultyProxy(c.t, c.nodes, cmp.Or(call.Port, one.Port) == "ops", call.Faults)
			if slices.Equal(call.Nodes, []string{"gone"}) {
				call.gone = strings.TrimPrefix(gone, "http://")
			}
			addresses := map[string]string{
				"gone": gone, "frozen": frozen, "proxy": call.proxy.URL,
				"without http": strings.TrimPrefix(call.proxy.URL, "http://"),
			}
			if slices.Contains(call.Nodes, "second proxy") { // It shares the faults and the request count of the first.
				second := httptest.NewServer(call.proxy)
				c.t.Cleanup(second.Close)
				addresses["second proxy"] = second.URL
			}
			for k, node := range call.Nodes {
				call.Nodes[k] = addresses[node]
			}
			if kind, ok := call.With.(string); ok {
				call.With = c.hook.given(kind)
			}
		}
		one.Calls = calls
	}
}

// goneNode is the address of a node that refuses connections. The port is taken until the test ends: a proxy could
// get one that was only closed.
func goneNode(t *testing.T) string {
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

// named copies a call with the names of its SKU and key, and what is usual.
func (c *conformance) named(call conformanceCall, sku string) (named conformanceCall) {
	text, err := json.Marshal(call)
	if err == nil {
		named = conformanceCall{}
		err = json.Unmarshal([]byte(strings.NewReplacer("$sku", sku, "$key", "key-of-"+sku).Replace(string(text))), &named)
	}
	if err != nil {
		c.t.Fatal(err)
	}
	if named.Nodes == nil {
		named.Nodes = []string{"proxy"}
	}
	if named.Seconds == 0 {
		named.Seconds = 10
	}
	return named
}

func (c *conformance) calls() (all []conformanceCall) {
	for _, one := range c.cases {
		all = append(all, one.Calls...)
	}
	return all
}

func (c *conformance) compare(outcomes []outcome) {
	const leftTimeout = 5 * time.Second // Units are not available while they are in transit between shards.
	if want := len(c.calls()); len(outcomes) != want {
		c.t.Fatalf("%d outcomes of %d calls", len(outcomes), want)
	}
	for _, one := range c.cases {
		missing := false
		for _, call := range one.Calls {
			got := outcomes[0]
			outcomes = outcomes[1:]
			if missing = missing || got.Missing; missing {
				continue
			}
			if call.Take > 0 && call.Error == nil {
				call.Answer = different(got.Answer, call.Take)
			}
			if !has(got.Answer, call.Answer) || !has(got.Error, call.Error) {
				c.t.Errorf("%s: %s %v: %v, want %v", one.Case, call.Call, call.With, got, outcome{Answer: call.Answer, Error: call.Error})
			}
			if !strings.Contains(fmt.Sprint(got.Error), call.gone) {
				c.t.Errorf("%s: %s: the error does not name the node %s: %v", one.Case, call.Call, call.gone, got.Error)
			}
			if sent := call.proxy.count(); call.Requests != 0 && sent != call.Requests {
				c.t.Errorf("%s: %s %v took %d requests, want %d", one.Case, call.Call, call.With, sent, call.Requests)
			}
		}
		err := await.Poll(leftTimeout, func() error {
			var left api.Availability
			apitest.MustCall(c.t, http.StatusOK, http.MethodGet, c.nodes[0].HTTP, "/v1/skus/"+one.sku+"/availability?consistency=strong", "", nil).Decode(c.t, &left)
			if !missing && left.Available != one.Left {
				return fmt.Errorf("%d units are left, want %d", left.Available, one.Left)
			}
			return nil
		})
		if err != nil {
			c.t.Errorf("%s: %v", one.Case, err)
		}
	}
}

// different gives a list if it has so many different values.
func different(list any, want int) any {
	values, _ := list.([]any)
	seen := make(map[any]bool)
	for _, value := range values {
		seen[value] = true
	}
	if len(seen) != want || len(values) != want {
		return fmt.Sprintf("%d different ones", want)
	}
	return list
}

// has reports whether a JSON value has all that is wanted.
func has(got, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		fields, ok := got.(map[string]any)
		for name, value := range want {
			ok = ok && has(fields[name], value)
		}
		return ok
	case []any:
		list, ok := got.([]any)
		ok = ok && len(list) == len(want)
		for i := 0; ok && i < len(want); i++ {
			ok = has(list[i], want[i])
		}
		return ok
	}
	return reflect.DeepEqual(got, want)
}
