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

	"stockade/internal/testutil/apitest"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
)

// modelShop is one of the shops of a street. It does one thing after the other, so that its books say what each answer must be.
type modelShop struct {
	*shopCluster
	shopModel
	name           string
	rand           *rand.Rand
	day            int // from 0 on
	operations     []*shopOperation
	recentRequests []string       // its last requests, with their answers
	responseCounts map[string]int // how often each kind of request got which answer
	keyCount       int            // that were made
	failed         bool           // its books and the API differ: it does nothing any more
}

// shopRequest is a request. Some can also be an item of a batch.
type shopRequest struct {
	method     string // "": POST
	admin      bool   // to the port of administrators
	path       string
	key        string
	ifMatch    int64 // the revision that is meant; 0: any
	body       map[string]any
	batchPath  string         // its path, such as /v1/actions/batch; "": there is none
	itemFields map[string]any // what an item has beside the body
}

// shopResponse is an answer that stands.
type shopResponse struct {
	status   int
	replayed bool // the request was done before
	api.Reservation
	code string // of a refusal
	body []byte
}

// shopOperation is something that the shop tells, and may tell again for as long as it likes.
type shopOperation struct {
	buildRequest    func() shopRequest
	order           *modelOrder   // that it is about, if there is one
	apply           func() string // writes it into the books, unless those refuse: then it is the code for that
	storesRejection bool          // its refusal stays for the retention
	keyIsPurged     bool          // its key is known for the retention only
	day             int
	storedRejection string // the refusal that stays
	rejectedDay     int    // on which day
	applied         bool
}

// sendAndCheck sends a note, for the first time or again.
func (s *modelShop) sendAndCheck(op *shopOperation) {
	m := op.buildRequest()
	got := s.send(m)
	o := op.order
	switch {
	case s.failed:
	case op.keyIsPurged && op.day < s.day:
		if got.code == "" && !got.replayed {
			s.fail("%s was done once more after the retention", m.path)
		}
	case op.applied && !got.replayed:
		s.fail("%s was told before, and is not known: %d %s", m.path, got.status, got.code)
	case op.applied, op.storedRejection != "" && (op.rejectedDay == s.day || got.code == op.storedRejection): // after the retention it may be known or not
		s.expectCode(got, op.storedRejection)
	case o != nil && s.mayBePurged(o) && (got.code == rejectionByStatus[""] || got.code == "lines-exceed-reservation"): // of nothing
		o.status = ""
	case s.mayBeStaleRejection(got.code):
		op.storeRejection(got.code, s.day)
	default:
		code := op.apply()
		s.expectCode(got, code)
		op.applied = code == "" && m.key != ""
		op.storeRejection(code, s.day)
	}
}

// storeRejection notes a refusal that stays, which none for what an order is by then does.
func (op *shopOperation) storeRejection(code string, day int) {
	if op.storesRejection && code != "precondition-failed" && !slices.Contains(slices.Collect(maps.Values(rejectionByStatus)), code) {
		op.storedRejection, op.rejectedDay = code, day
	}
}

// expectCode compares the code of an answer with that of the books.
func (s *modelShop) expectCode(got shopResponse, code string) {
	if got.code != code {
		s.fail("the answer is %d %q, and by the books it is %q", got.status, got.code, code)
	}
}

// mayBeStaleRejection reports whether a refusal may be one by what other shards had 50 ms ago, or because what they have can't be known.
func (s *modelShop) mayBeStaleRejection(code string) bool {
	return s.activeShards > 1 && slices.Contains([]string{"insufficient-stock", "below-reserved", "reservation-expired", "buyer-counted-elsewhere"}, code)
}

// mayBePurged reports whether an order was never sold, and ended before the last night.
func (s *modelShop) mayBePurged(o *modelOrder) bool {
	return !o.isConfirmed() && o.status != api.StatusReserved && o.endedDay < s.day
}

// send sends a message to some node until there is an answer, and sometimes to two nodes at once.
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
	s.logRequest("%s%s %s %q if %d %v: %d %v %s", map[bool]string{true: "twice "}[twice], m.method, m.path, m.key, m.ifMatch, m.body, got.status, got.replayed, strings.TrimSpace(body))
	switch {
	case !twice || got.code == other.code:
	case s.mayBeStaleRejection(got.code): // and it is granted at the other node, which knew more
		got = other
	case !s.mayBeStaleRejection(other.code):
		s.fail("two requests at once got %q and %q", got.code, other.code)
	}
	return got
}

// sendWithRetries repeats a request until there is an answer that stands.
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
		got.code = "no answer: " + err.Error()
	}
	return got
}

// kind is what a message asks for, such as "reservations ship" or "PATCH skus".
func (m shopRequest) kind() string {
	path := strings.Split(m.path, "/")
	return strings.Join(append([]string{m.method, path[2]}, path[min(len(path), 4):]...), " ")
}

// asBatch is the same message as the only item of a batch.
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

// send sends a message once.
func (m shopRequest) send(to *process) (apitest.Response, error) {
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

// parseShopResponse reads an answer, or that for the only item of a batch. It may be about a reservation.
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
			return got, fmt.Errorf("%w: %s", errors.Join(err, errors.New("not the answer to one item")), resp.Body)
		}
		r := items.Results[0]
		got.status, got.replayed, got.body = r.Status, r.Replayed, slices.Concat(r.Reservation, r.Problem)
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

// read gets a document.
func (s *modelShop) read(path string, ops bool, into any) {
	got := s.sendWithRetries(shopRequest{method: http.MethodGet, admin: ops, path: path}, s.rand.IntN(len(s.nodes)), false)
	if err := json.Unmarshal(got.body, into); err != nil || got.code != "" {
		s.fail("%s: %d %s, %v", path, got.status, got.body, err)
	}
}

// logRequest writes into the diary.
func (s *modelShop) logRequest(format string, args ...any) {
	const maxLogged = 25
	s.recentRequests = append(s.recentRequests, fmt.Sprintf(format, args...))
	s.recentRequests = s.recentRequests[max(0, len(s.recentRequests)-maxLogged):]
}

// fail tells what is wrong, with what led to it. Whatever follows would only follow from that.
func (s *modelShop) fail(format string, args ...any) {
	if !s.failed {
		s.failed = true
		s.t.Errorf("shop %s on day %d: %s\n%s", s.name, s.day+1, fmt.Sprintf(format, args...), strings.Join(s.recentRequests, "\n"))
	}
}

// now is the time on the clocks of the nodes.
func (s *modelShop) now() time.Time { return time.Now().Add(s.clockOffset) }
