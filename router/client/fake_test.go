package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/router/api"
)

// fakeNodes simulates the nodes of a cluster as an http.RoundTripper. Each test defines the responses with the
// reply function. Requests for the list of nodes are served from nodeLists.
type fakeNodes struct {
	mu               sync.Mutex
	latency          time.Duration // How long each request takes.
	reply            func(q *fakeRequest) fakeReply
	received         []*fakeRequest
	nodeLists        map[string]api.NodeList // By host. Other hosts refuse the connection.
	nodeListRequests map[string]int          // The number of requests for the node list, by host.

	frozen atomic.Value // The host that accepts requests and never responds.
	probes atomic.Int64 // The number of probes that the other hosts have received.

	hangingRequests atomic.Int64 // The number of requests that wait for the frozen host.
}

// fakeRequest is a request received by a node.
type fakeRequest struct {
	host, method, path, key, ifMatch string
	timeout                          time.Duration
	keys                             []string // The idempotency keys or reservation IDs of the items.
	body                             []byte
	sequence                         int // The sequence number of the request, from 0.
}

type fakeReply struct {
	status     int
	retryAfter string
	policy     string // The RateLimit-Policy header.
	preferred  string // The X-Preferred-Node header.
	body       any
	err        error
}

var errBrokenConnection = errors.New("the connection broke")

func connectionRefusedError() error {
	return &net.OpError{Op: "dial", Net: "tcp", Err: errors.New("connection refused")}
}

// RoundTrip implements http.RoundTripper.
func (f *fakeNodes) RoundTrip(r *http.Request) (*http.Response, error) {
	var body []byte
	if r.Body != nil {
		var err error
		if body, err = io.ReadAll(r.Body); err != nil {
			return nil, err
		}
	}
	if err := f.hangIfFrozen(r); err != nil {
		return nil, err
	}
	if r.Method == http.MethodHead {
		f.probes.Add(1)
		return toHTTPResponse(fakeReply{status: http.StatusOK, body: ""})
	}
	if r.URL.Path == "/v1/nodes" {
		f.mu.Lock()
		list, ok := f.nodeLists[r.URL.Host]
		if f.nodeListRequests == nil {
			f.nodeListRequests = make(map[string]int)
		}
		f.nodeListRequests[r.URL.Host]++
		f.mu.Unlock()
		if !ok {
			return nil, connectionRefusedError()
		}
		return toHTTPResponse(fakeReply{status: http.StatusOK, body: list})
	}
	q := &fakeRequest{host: r.URL.Host, method: r.Method, path: r.URL.RequestURI(), key: r.Header.Get("Idempotency-Key"), ifMatch: r.Header.Get("If-Match"), body: body}
	ms, _ := strconv.Atoi(r.Header.Get("X-Timeout-Ms"))
	q.timeout = time.Duration(ms) * time.Millisecond
	var items struct {
		Reservations []api.ReserveBatchItem
		Actions      []api.Action
	}
	if strings.HasSuffix(q.path, "/batch") {
		if err := json.Unmarshal(body, &items); err != nil {
			return nil, err
		}
		for _, it := range items.Reservations {
			q.keys = append(q.keys, it.IdempotencyKey)
		}
		for _, a := range items.Actions {
			q.keys = append(q.keys, a.ID)
		}
	} else {
		q.keys = []string{q.key}
	}
	f.mu.Lock()
	q.sequence = len(f.received)
	f.received = append(f.received, q)
	f.mu.Unlock()
	select {
	case <-time.After(f.latency):
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
	if err := f.hangIfFrozen(r); err != nil {
		return nil, err
	}
	return toHTTPResponse(f.reply(q))
}

// hangIfFrozen blocks a request to the frozen host until the client gives up.
func (f *fakeNodes) hangIfFrozen(r *http.Request) error {
	if r.URL.Host != f.frozen.Load() {
		return nil
	}
	f.hangingRequests.Add(1)
	defer f.hangingRequests.Add(-1)
	<-r.Context().Done()
	return context.Cause(r.Context())
}

func toHTTPResponse(a fakeReply) (*http.Response, error) {
	if a.err != nil {
		return nil, a.err
	}
	body, isText := a.body.(string)
	if !isText {
		encoded, err := json.Marshal(a.body)
		if err != nil {
			return nil, err
		}
		body = string(encoded)
	}
	r := &http.Response{StatusCode: a.status, Header: http.Header{}, Body: io.NopCloser(bytes.NewReader([]byte(body)))}
	if a.retryAfter != "" {
		r.Header.Set("Retry-After", a.retryAfter)
	}
	if a.preferred != "" {
		r.Header.Set(api.HeaderPreferredNode, a.preferred)
	}
	if a.policy != "" {
		r.Header.Set("RateLimit-Policy", a.policy)
	}
	return r, nil
}

// requests returns the requests so far.
func (f *fakeNodes) requests() []*fakeRequest {
	f.mu.Lock()
	defer f.mu.Unlock()
	return append([]*fakeRequest(nil), f.received...)
}

// replyReserved responds to every item with a reservation whose ID is the item's key.
func replyReserved(q *fakeRequest) fakeReply {
	if !strings.HasSuffix(q.path, "/batch") {
		return fakeReply{status: http.StatusCreated, body: api.Reservation{ID: cmp.Or(q.keys[0], "r-1"), Status: api.StatusReserved}}
	}
	var a api.BatchAnswer
	for _, key := range q.keys {
		a.Results = append(a.Results, api.BatchResult{Status: http.StatusCreated, Reservation: &api.Reservation{ID: key, Status: api.StatusReserved}})
	}
	return fakeReply{status: http.StatusOK, body: a}
}

func problemReply(status int, code string) fakeReply {
	return fakeReply{status: status, body: api.Problem{Status: status, Code: code, Detail: "it is so"}}
}

// failFirst returns a reply function that sends the given replies in order, and then successful reservations.
func failFirst(replies ...fakeReply) func(*fakeRequest) fakeReply {
	return func(q *fakeRequest) fakeReply {
		if q.sequence < len(replies) {
			return replies[q.sequence]
		}
		return replyReserved(q)
	}
}

// runInVirtualTime runs a test in virtual time, with a client that is connected to the fake nodes.
func runInVirtualTime(t *testing.T, cfg Config, f *fakeNodes, test func(t *testing.T, c *Client)) {
	t.Helper()
	simtime.Test(t, func(t *testing.T) {
		cfg.HTTP = &http.Client{Transport: f}
		if cfg.Nodes == nil {
			cfg.Nodes = []string{"n1:1"}
		}
		if f.nodeLists == nil {
			cfg.FixedNodes = true
		}
		c, err := New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		test(t, c)
	})
}

// allowOneBatchInFlight makes the calls that follow a first call wait for its response, so that they form a batch.
func allowOneBatchInFlight(c *Client) {
	c.lanes.reserveBatches.limits.maxRequests, c.lanes.actionBatches.limits.maxRequests = 1, 1
}

// newRealTimeClient returns a client for a server with real connections. Its timeouts outlast a stalled machine.
func newRealTimeClient(t *testing.T, node string) *Client {
	t.Helper()
	c, err := New(Config{Nodes: []string{node}, FixedNodes: true, Timeout: simtime.LongTimeout, AttemptTimeout: maxRequestTimeout})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}
