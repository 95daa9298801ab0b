package clustersim

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"stockade/router/api"
	"stockade/shard/shardrpc"
)

// This file sends the requests of the swarm's clients, and checks the audit log against their responses.

// send retries a request on random hosts until it has a final response. If the test has failed, the response can be empty.
func (s *swarm) send(req httpRequest) httpResponse {
	for deadline := time.Now().Add(retryTimeout); !s.t.Failed(); sleepUpTo(s.rand, 200*time.Millisecond) {
		h := s.randomEntryPoint(s.rand)
		resp, err := s.sendOnce(h, req)
		isFinal := err == nil && resp.status < http.StatusInternalServerError && resp.status != http.StatusTooManyRequests
		switch {
		case isFinal && s.rand.Float64() >= lostResponseRate:
			return resp
		case resp.status == http.StatusInternalServerError:
			s.t.Errorf("%s %s returned 500 on %s: %s", req.method, req.path, h.name, resp.body)
		case time.Now().After(deadline):
			s.t.Errorf("%s %s has no final response after %v; last attempt: %v, %s", req.method, req.path, retryTimeout, err, resp.body)
		}
	}
	return httpResponse{}
}

// sendOnce sends a request to a host. If the host acknowledges an administrative change, sendOnce expects its audit record.
func (s *swarm) sendOnce(h *host, req httpRequest) (httpResponse, error) {
	if !req.admin || req.method == http.MethodGet {
		return h.send(req)
	}
	req.requestID = s.audit.nextRequestID()
	change := acknowledgedChange{request: req, host: h.name}
	resp, err := h.send(req)
	if resp.succeeded() && !changedNoSKUs(resp) && !recordedNoMovements(req, resp) && !mayHaveKeptSKU(req, resp) {
		change.at = time.Since(s.startedAt)
		s.audit.expect(change)
	}
	return resp, err
}

// mustSend sends a request that must succeed, and decodes the response into result unless that is nil.
func (s *swarm) mustSend(req httpRequest, result any) {
	s.t.Helper()
	resp := s.send(req)
	if !resp.succeeded() {
		s.t.Fatalf("%s %s returned %d, want success: %s", req.method, req.path, resp.status, resp.body)
	}
	if result != nil {
		s.decode(resp, result)
	}
}

func (s *swarm) createSKU(sku string, body jsonObject) {
	s.t.Helper()
	s.mustSend(httpRequest{admin: true, method: http.MethodPut, path: "/v1/skus/" + sku, key: "create", body: body}, nil)
}

// searchBySKU returns the open and the confirmed reservations of a SKU. They include those that a delayed attempt has created
// after its retry was rejected.
func (s *swarm) searchBySKU(sku string) (all []api.Reservation) {
	firstPage := "/v1/reservations?limit=1000&sku=" + sku
	for path := firstPage; ; {
		var page api.ReservationPage
		s.mustSend(adminGet(path), &page)
		all = append(all, page.Data...)
		if page.NextCursor == nil {
			return all
		}
		path = firstPage + "&cursor=" + *page.NextCursor
	}
}

func (s *swarm) decode(resp httpResponse, result any) {
	s.t.Helper()
	if err := json.Unmarshal(resp.body, result); err != nil {
		s.t.Errorf("decoding a response failed: %v: %s", err, resp.body)
	}
}

func (r httpResponse) succeeded() bool { return r.status/100 == 2 }

// adminGet returns a read for the admin port.
func adminGet(path string) httpRequest {
	return httpRequest{admin: true, method: http.MethodGet, path: path}
}

// changedNoSKUs reports whether a response belongs to a bulk change without any effect, which has no audit record.
func changedNoSKUs(resp httpResponse) bool {
	var result struct{ Changed *int }
	return json.Unmarshal(resp.body, &result) == nil && result.Changed != nil && *result.Changed == 0
}

// recordedNoMovements reports whether a response belongs to a batch of movements of which none has succeeded.
func recordedNoMovements(req httpRequest, resp httpResponse) bool {
	var answer api.MovementsAnswer
	succeeded := func(r api.MovementResult) bool { return r.Problem == nil }
	return req.path == movementsPath && json.Unmarshal(resp.body, &answer) == nil && !slices.ContainsFunc(answer.Results, succeeded)
}

// mayHaveKeptSKU reports whether a response may belong to a patch or a resume that has changed nothing, which has no audit record.
// Only the clerk knows the state of its SKU, and each of its patches and resumes changes that state.
func mayHaveKeptSKU(req httpRequest, resp httpResponse) bool {
	sku, isForSKU := strings.CutPrefix(req.path, "/v1/skus/")
	sku, isResume := strings.CutSuffix(sku, "/resume")
	return isForSKU && (isResume || req.method == http.MethodPatch) && !resp.replayed && sku != editedSKU
}

// auditExpectations collects the changes that must be in the audit log. It is safe for concurrent use.
type auditExpectations struct {
	mu       sync.Mutex
	requests int
	changes  []acknowledgedChange
}

type acknowledgedChange struct {
	request httpRequest
	host    string
	at      time.Duration
}

func (a *auditExpectations) nextRequestID() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.requests++
	return fmt.Sprint("request-", a.requests)
}

func (a *auditExpectations) expect(change acknowledgedChange) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.changes = append(a.changes, change)
}

// checkAuditLog checks that every acknowledged administrative change has its audit record, or that its process has reported
// a failure. Only two nodes must have a record, so it may also be missing if two nodes have lost their copies of it.
// A removed node has lost its store only if its handover has not finished.
func (s *swarm) checkAuditLog() {
	const copies = 2
	if s.removed != nil && s.removed.history.store.Load().HandoverState() != shardrpc.HandoverDone {
		if err := s.removed.loseDisk(); err != nil {
			s.t.Fatal(err)
		}
	}
	lostCopies := map[string]int{} // by request ID
	for _, h := range s.hosts {
		for requestID := range h.lostAuditRecords() {
			lostCopies[requestID]++
		}
	}
	isRecorded := s.readAuditLog()
	for _, change := range s.audit.changes {
		req := change.request
		_, isReported := s.auditFailures.Load(req.requestID)
		if !isRecorded[req.requestID] && !isReported && lostCopies[req.requestID] < copies {
			s.t.Errorf("%s acknowledged %s (%s %s) at %v, but it has no audit record and no reported failure",
				change.host, req.requestID, req.method, req.path, change.at)
		}
	}
}

// readAuditLog returns the request IDs in the audit log of all nodes.
func (s *swarm) readAuditLog() (isRecorded map[string]bool) {
	s.eventually("all nodes return their audit log", recoveryTimeout, func() error {
		isRecorded = map[string]bool{}
		const firstPage = "/v1/diary?limit=1000"
		for path := firstPage; ; {
			var page api.Notes
			s.mustSend(adminGet(path), &page)
			if len(page.Silent) > 0 {
				return fmt.Errorf("the nodes %v did not respond", page.Silent)
			}
			for _, note := range page.Data {
				isRecorded[note.RequestID] = true
			}
			if page.NextCursor == nil {
				return nil
			}
			path = firstPage + "&cursor=" + *page.NextCursor
		}
	})
	return isRecorded
}
