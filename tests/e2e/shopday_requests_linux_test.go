package e2e

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

// modelShop is one shop of TestShopDay. It performs one operation at a time, so that its model can predict each
// response.
type modelShop struct {
	*shopCluster
	shopModel
	name           string
	rand           *rand.Rand
	largeCartLines int // 0 if the shop has no large carts
	day            int // starts at 0
	operations     []*shopOperation
	recentRequests []string       // the last requests and responses, for failure messages
	responseCounts map[string]int // by kind of request and response
	keyCount       int            // the number of keys generated so far
	failed         bool           // set at the first mismatch, after which the shop stops
}

// shopRequest is an HTTP request. Some requests can also be sent as an item of a batch.
type shopRequest struct {
	method     string // POST if empty
	admin      bool   // whether the request goes to the admin port
	path       string
	key        string
	ifMatch    int64 // the required revision, or 0 for any
	body       map[string]any
	batchPath  string         // empty if the request has no batch form
	itemFields map[string]any // the fields that a batch item has in addition to the body
}

// shopResponse is the final response to a request.
type shopResponse struct {
	status   int
	replayed bool
	api.Reservation
	code string // the error code of a rejection
	body []byte
}

// shopOperation is a write that the shop sends, and may retry at any later time.
type shopOperation struct {
	buildRequest func() shopRequest
	order        *modelOrder // nil if the operation concerns no order
	// apply updates the model, or returns the error code that the model predicts.
	apply           func() string
	storesRejection bool // whether a rejection is stored for the retention period
	keyIsPurged     bool // whether the key is purged after the retention period
	ignoresStock    bool // whether the operation must succeed at any stock level
	day             int
	storedRejection string
	rejectedDay     int
	applied         bool
}

// sendAndCheck sends an operation, for the first time or as a retry, and checks the response against the model.
func (s *modelShop) sendAndCheck(op *shopOperation) {
	m := op.buildRequest()
	got := s.send(m)
	o := op.order
	switch {
	case s.failed:
	case op.keyIsPurged && op.day < s.day:
		if got.code == "" && !got.replayed {
			s.fail("%s was applied again after the retention period", m.path)
		}
	case op.applied && !got.replayed:
		s.fail("the retry of %s returned %d %s, want a replay", m.path, got.status, got.code)
	// After the retention period, a stored rejection may have been purged.
	case op.applied, op.storedRejection != "" && (op.rejectedDay == s.day || got.code == op.storedRejection):
		s.expectCode(got, op.storedRejection)
	// The reservation was purged.
	case o != nil && s.mayBePurged(o) && (got.code == rejectionByStatus[""] || got.code == "lines-exceed-reservation"):
		o.status = ""
	case s.mayBeStaleRejection(got.code) && !op.ignoresStock:
		op.storeRejection(got.code, s.day)
	default:
		code := op.apply()
		s.expectCode(got, code)
		op.applied = code == "" && m.key != ""
		op.storeRejection(code, s.day)
	}
}

// storeRejection records a rejection that retries must return again. Rejections that are caused by the status or
// the revision of the order are not stored.
func (op *shopOperation) storeRejection(code string, day int) {
	if op.storesRejection && code != "precondition-failed" && !slices.Contains(slices.Collect(maps.Values(rejectionByStatus)), code) {
		op.storedRejection, op.rejectedDay = code, day
	}
}

// expectCode checks that a response has the error code that the model predicts.
func (s *modelShop) expectCode(got shopResponse, code string) {
	if got.code != code {
		s.fail("the response is %d %q, but the model expects %q", got.status, got.code, code)
	}
}

// mayBeStaleRejection reports whether a rejection can result from a shard's stale or missing knowledge of other
// shards.
func (s *modelShop) mayBeStaleRejection(code string) bool {
	return s.activeShards > 1 && slices.Contains([]string{"insufficient-stock", "below-reserved", "reservation-expired", "buyer-counted-elsewhere"}, code)
}

// mayBePurged reports whether an order ended without a sale before the last night.
func (s *modelShop) mayBePurged(o *modelOrder) bool {
	return !o.isConfirmed() && o.status != api.StatusReserved && o.endedDay < s.day
}

// send sends a request to a random node, and retries until it has a final response. It sometimes uses the batch
// form, and sometimes sends the request to two nodes at once.
func (s *modelShop) send(m shopRequest) shopResponse {
	first := s.rand.IntN(len(s.nodes))
	batches := [2]bool{s.rand.IntN(4) == 0, s.rand.IntN(4) == 0}
	var got, other shopResponse
	var both sync.WaitGroup
	twice := s.rand.IntN(4) == 0
	if twice {
		both.Go(func() { other = s.sendWithRetries(m, first+1, batches[1]) })
	}
	got = s.sendWithRetries(m, first, batches[0])
	both.Wait()
	s.requestCount.Add(1)
	s.responseCounts[m.kind()+map[bool]string{true: ", again"}[got.replayed]+" "+got.code]++
	body, _, _ := strings.Cut(string(got.body), `,"buckets"`)
	s.logRequest("%s%s %s %q if %d %v: %d %v %s",
		map[bool]string{true: "twice "}[twice], m.method, m.path, m.key, m.ifMatch, abbreviate(m.body),
		got.status, got.replayed, abbreviate(strings.TrimSpace(body)))
	switch {
	case !twice || got.code == other.code:
	case s.mayBeStaleRejection(got.code): // The other node may have had newer stock levels.
		got = other
	case !s.mayBeStaleRejection(other.code):
		s.fail("two concurrent copies of a request returned %q and %q, want the same code", got.code, other.code)
	}
	return got
}

// sendWithRetries sends a request to each node in turn until it has a final response.
func (s *modelShop) sendWithRetries(m shopRequest, first int, batch bool) (got shopResponse) {
	if batch = batch && m.batchPath != ""; batch {
		m = m.asBatch()
	}
	err := await.Poll(clitest.Timeout, func() error {
		first++
		resp, err := m.send(s.nodes[first%len(s.nodes)])
		if err == nil {
			got, err = parseShopResponse(resp, batch, !m.admin)
		}
		if err == nil && (got.status >= http.StatusInternalServerError || got.status == http.StatusTooManyRequests) {
			err = fmt.Errorf("%d %s", got.status, got.body)
		}
		return err
	})
	if err != nil {
		got.code = "no response: " + err.Error()
	}
	return got
}

// kind returns the operation of the request, such as "reservations ship" or "PATCH skus".
func (m shopRequest) kind() string {
	path := strings.Split(m.path, "/")
	return strings.Join(append([]string{m.method, path[2]}, path[min(len(path), 4):]...), " ")
}

// asBatch returns a batch request whose only item is this request.
func (m shopRequest) asBatch() shopRequest {
	item := maps.Clone(m.body)
	maps.Copy(item, m.itemFields)
	if m.key != "" {
		item["idempotency_key"] = m.key
	}
	if m.ifMatch != 0 {
		item["revision"] = m.ifMatch
	}
	list := strings.Split(m.batchPath, "/")[2]
	return shopRequest{admin: m.admin, path: m.batchPath, body: map[string]any{list: []any{item}}}
}

// send sends the request once.
func (m shopRequest) send(to *proctest.Process) (apitest.Response, error) {
	var body io.Reader
	if m.body != nil {
		text, err := json.Marshal(m.body)
		if err != nil {
			return apitest.Response{}, err
		}
		body = bytes.NewReader(text)
	}
	at := to.HTTP
	if m.admin {
		at = to.Ops
	}
	r, err := http.NewRequest(cmp.Or(m.method, http.MethodPost), "http://"+at+m.path, body)
	if err != nil {
		return apitest.Response{}, err
	}
	r.Header.Set("Content-Type", "application/json")
	if m.key != "" {
		r.Header.Set("Idempotency-Key", m.key)
	}
	if m.ifMatch != 0 {
		r.Header.Set("If-Match", fmt.Sprintf(`"%d"`, m.ifMatch))
	}
	return apitest.Send(apitest.Client, r)
}

// parseShopResponse parses a response, or the result of the only item of a batch. If hasReservation is true, it
// decodes the body of a success as a reservation.
func parseShopResponse(resp apitest.Response, batch, hasReservation bool) (got shopResponse, err error) {
	got = shopResponse{status: resp.Status, replayed: resp.Header.Get("Idempotent-Replayed") == "true", body: resp.Body}
	if batch && resp.Status == http.StatusOK {
		var items struct {
			Results []struct {
				Status               int
				Replayed             bool
				Reservation, Problem json.RawMessage
			}
		}
		if err := json.Unmarshal(resp.Body, &items); err != nil || len(items.Results) != 1 {
			return got, fmt.Errorf("%w: %s", errors.Join(err, errors.New("want a batch with one result")), resp.Body)
		}
		r := items.Results[0]
		got.status = r.Status
		got.replayed = r.Replayed
		got.body = slices.Concat(r.Reservation, r.Problem)
	}
	if got.status >= http.StatusBadRequest {
		var p api.Problem
		err = json.Unmarshal(got.body, &p)
		got.code = p.Code
		return got, err
	}
	if !hasReservation {
		return got, nil
	}
	return got, json.Unmarshal(got.body, &got.Reservation)
}

// read sends a GET request, and decodes the response.
func (s *modelShop) read(path string, ops bool, into any) {
	got := s.sendWithRetries(shopRequest{method: http.MethodGet, admin: ops, path: path}, s.rand.IntN(len(s.nodes)), false)
	if err := json.Unmarshal(got.body, into); err != nil || got.code != "" {
		s.fail("GET %s returned %d %s (error %v), want success", path, got.status, got.body, err)
	}
}

// logRequest appends a line to recentRequests.
func (s *modelShop) logRequest(format string, args ...any) {
	const maxLogged = 25
	s.recentRequests = append(s.recentRequests, fmt.Sprintf(format, args...))
	s.recentRequests = s.recentRequests[max(0, len(s.recentRequests)-maxLogged):]
}

// abbreviate formats a value for a failure message. It omits the middle of a large cart.
func abbreviate(value any) string {
	const shownAtEachEnd = 400
	text := fmt.Sprint(value)
	if len(text) <= 2*shownAtEachEnd {
		return text
	}
	return text[:shownAtEachEnd] + " ... " + text[len(text)-shownAtEachEnd:]
}

// fail reports a mismatch together with the recent requests. It reports only the first one, because later
// mismatches would be consequences.
func (s *modelShop) fail(format string, args ...any) {
	if !s.failed {
		s.failed = true
		s.t.Errorf("shop %s on day %d: %s\n%s", s.name, s.day+1, fmt.Sprintf(format, args...), strings.Join(s.recentRequests, "\n"))
	}
}

// now returns the time on the nodes' clocks.
func (s *modelShop) now() time.Time { return time.Now().Add(s.clockOffset) }
