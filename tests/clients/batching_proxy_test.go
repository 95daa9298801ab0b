package clients

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"stockade/internal/testutil/rounds"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
)

// batchingProxy is a proxy in front of a node that records which calls each request contains. It can hold requests,
// and it can replace their responses.
type batchingProxy struct {
	*httptest.Server
	node  string
	round *rounds.Round // It receives the stalls of the cluster.

	mu              sync.Mutex
	requests        []*proxiedRequest
	arrivals        map[string]int // The number of requests that contained each label.
	holds           []requestHold
	respond         responder
	abandoned       int // The number of requests that the client gave up before their response.
	connections     int
	peakConnections int
}

// responder returns the response to a request, or nil to close the connection without a response.
type responder func(*proxiedRequest) *httptest.ResponseRecorder

// requestHold delays the requests that match until released is closed.
type requestHold struct {
	matches  func(*proxiedRequest) bool
	released chan struct{}
}

// proxiedRequest is a request that has arrived at a batchingProxy.
type proxiedRequest struct {
	isBatch      bool
	labels       []string // The labels of the request's calls, in order. See runnerCall.
	firstArrival []string // The labels that no earlier request contained.
	timeoutMS    int64

	proxy    *batchingProxy
	original *http.Request
	body     []byte
}

func newBatchingProxy(node string, round *rounds.Round) *batchingProxy {
	p := &batchingProxy{node: node, round: round, arrivals: make(map[string]int), respond: (*proxiedRequest).forward}
	p.Server = httptest.NewUnstartedServer(p)
	p.Config.ConnState = p.countConnection
	p.Start()
	return p
}

func (p *batchingProxy) stop() {
	p.mu.Lock()
	holds := p.holds
	p.holds = nil
	p.mu.Unlock()
	for _, hold := range holds {
		close(hold.released)
	}
	p.Close()
}

func (p *batchingProxy) countConnection(_ net.Conn, state http.ConnState) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch state {
	case http.StateNew:
		p.connections++
		p.peakConnections = max(p.peakConnections, p.connections)
	case http.StateClosed:
		p.connections--
	}
}

// ServeHTTP implements http.Handler.
func (p *batchingProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler) // The client has disconnected.
	}
	request := parseProxiedRequest(r, body)
	request.proxy = p
	holds, respond := p.record(request)
	stopWatching := context.AfterFunc(r.Context(), p.recordAbandoned)
	defer stopWatching()
	for _, hold := range holds {
		if hold.matches(request) {
			select {
			case <-hold.released:
			case <-r.Context().Done():
				panic(http.ErrAbortHandler)
			}
		}
	}
	response := respond(request)
	if response == nil {
		panic(http.ErrAbortHandler)
	}
	maps.Copy(w.Header(), response.Header())
	w.Header().Set("Content-Length", strconv.Itoa(response.Body.Len()))
	w.WriteHeader(response.Code)
	_, _ = w.Write(response.Body.Bytes())
}

func parseProxiedRequest(r *http.Request, body []byte) *proxiedRequest {
	request := &proxiedRequest{isBatch: strings.HasSuffix(r.URL.Path, "/batch"), original: r, body: body}
	request.timeoutMS, _ = strconv.ParseInt(r.Header.Get("X-Timeout-Ms"), 10, 64) // A probe has no timeout.
	type buyer struct {
		BuyerID string `json:"buyer_id"`
	}
	var document struct {
		buyer
		Turns, Tokens []buyer
		Reference     string
		Reservations  []struct{ Reference string }
		Actions       []struct{ ID string }
	}
	_ = json.Unmarshal(body, &document) // Some scenarios send invalid JSON, whose calls have no label.
	for _, item := range document.Reservations {
		request.labels = append(request.labels, item.Reference)
	}
	for _, item := range document.Actions {
		request.labels = append(request.labels, item.ID)
	}
	for _, item := range slices.Concat(document.Turns, document.Tokens) {
		request.labels = append(request.labels, item.BuyerID)
	}
	switch {
	case r.URL.Path == "/v1/reservations":
		request.labels = []string{document.Reference}
	case r.URL.Path == "/v1/tokens":
		request.labels = []string{document.BuyerID}
	case r.URL.Query().Has("buyer_id"):
		request.labels = []string{r.URL.Query().Get("buyer_id")}
	}
	if id, _, isAction := strings.Cut(strings.TrimPrefix(r.URL.Path, "/v1/reservations/"), "/"); isAction && id != "" {
		request.labels = []string{id}
	}
	return request
}

// record adds a request to the history, and returns the holds and the responder that apply to it.
func (p *batchingProxy) record(request *proxiedRequest) ([]requestHold, responder) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, label := range request.labels {
		if p.arrivals[label] == 0 {
			request.firstArrival = append(request.firstArrival, label)
		}
		p.arrivals[label]++
	}
	p.requests = append(p.requests, request)
	return slices.Clone(p.holds), p.respond
}

func (p *batchingProxy) recordAbandoned() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.abandoned++
}

// hold delays the matching requests that arrive from now on, until release is called. A request is lost if the client
// gives it up before then.
func (p *batchingProxy) hold(matches func(*proxiedRequest) bool) (release func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	released := make(chan struct{})
	p.holds = append(p.holds, requestHold{matches: matches, released: released})
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.holds = slices.DeleteFunc(p.holds, func(hold requestHold) bool { return hold.released == released })
		close(released)
	}
}

func (p *batchingProxy) holdAll() (release func()) {
	return p.hold(func(*proxiedRequest) bool { return true })
}

// respondWith sets the responder for the requests that arrive from now on.
func (p *batchingProxy) respondWith(respond responder) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.respond = respond
}

// history returns the requests that have arrived.
func (p *batchingProxy) history() []*proxiedRequest {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.requests)
}

// batches returns the batch requests that have arrived.
func (p *batchingProxy) batches() []*proxiedRequest {
	return slices.DeleteFunc(p.history(), func(r *proxiedRequest) bool { return !r.isBatch })
}

// arrivalCount returns the number of requests that contained a call.
func (p *batchingProxy) arrivalCount(call *runnerCall) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.arrivals[call.label]
}

func (p *batchingProxy) abandonedCount() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.abandoned
}

func (p *batchingProxy) peakConnectionCount() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.peakConnections
}

// containsAny reports whether the request contains one of the calls.
func (r *proxiedRequest) containsAny(calls []*runnerCall) bool { return hasLabelOfAny(r.labels, calls) }

func hasLabelOfAny(labels []string, calls []*runnerCall) bool {
	return slices.ContainsFunc(calls, func(call *runnerCall) bool { return slices.Contains(labels, call.label) })
}

// forward sends the request to the node, and returns the response. The request continues if the client disconnects.
func (r *proxiedRequest) forward() *httptest.ResponseRecorder {
	proxy := &httputil.ReverseProxy{
		Transport: apitest.Client.Transport,
		ErrorLog:  log.New(io.Discard, "", 0),
		Rewrite: func(out *httputil.ProxyRequest) {
			out.Out.URL.Scheme = "http"
			out.Out.URL.Host = r.proxy.node
		},
	}
	request := r.original.WithContext(context.WithoutCancel(r.original.Context()))
	request.Body = io.NopCloser(bytes.NewReader(r.body))
	response := httptest.NewRecorder()
	began := time.Now()
	proxy.ServeHTTP(response, request)
	r.proxy.round.RecordDelay("the cluster", time.Since(began))
	if isClusterUnavailable(response) {
		r.proxy.round.RecordStall(fmt.Sprintf("the cluster returned %.300s", response.Body))
	}
	return response
}

// isClusterUnavailable reports whether a response or one of its results shows overload, an election or a timeout.
func isClusterUnavailable(response *httptest.ResponseRecorder) bool {
	var batch api.BatchAnswer
	_ = json.Unmarshal(response.Body.Bytes(), &batch) // Any other response has no results.
	return slices.ContainsFunc(append(batch.Results, api.BatchResult{Status: response.Code}), func(result api.BatchResult) bool {
		return result.Status == http.StatusServiceUnavailable || result.Status == http.StatusGatewayTimeout
	})
}

// forwardAndEdit forwards the request. If the response is that of a batch, edit replaces its results.
func (r *proxiedRequest) forwardAndEdit(edit func([]api.BatchResult) []api.BatchResult) *httptest.ResponseRecorder {
	response := r.forward()
	var batch api.BatchAnswer
	if !r.isBatch || response.Code != http.StatusOK || json.Unmarshal(response.Body.Bytes(), &batch) != nil {
		return response
	}
	response.Body.Reset()
	if err := json.NewEncoder(response.Body).Encode(api.BatchAnswer{Results: edit(batch.Results)}); err != nil {
		panic(err)
	}
	return response
}

// errorResponse returns the response for a fault of the form that writeErrorResponse accepts.
func errorResponse(fault string) *httptest.ResponseRecorder {
	response := httptest.NewRecorder()
	response.Header().Set("Request-Id", "from-the-proxy")
	writeErrorResponse(response, fault, false)
	return response
}
