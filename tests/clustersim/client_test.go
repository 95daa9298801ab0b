package clustersim

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"sync"
	"time"

	"stockade/tests/checker"
)

const (
	requestTimeout = 4 * time.Second
	// retryTimeout is how long a client retries, longer than any fault.
	retryTimeout = 3 * time.Minute

	// maxClockError is how far log time may be ahead: the clocks' drift during a run. After
	// all nodes were down and a majority's clocks were wrong, log time may also be late
	// until the clocks are right. Holds follow expires_at.
	maxClockError = 200 * time.Millisecond

	lostResponseRate = 0.03 // share of answers that are lost
)

// Reasons for a missing answer.
var (
	errConnectionRefused = errors.New("connection refused")
	errNoResponse        = errors.New("no answer")
)

// httpResponse is an HTTP answer.
type httpResponse struct {
	status   int
	body     []byte
	replayed bool
}

// call sends one request to a host's data or ops port.
func (h *host) call(admin bool, method, path, key string, body any) (httpResponse, error) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	h.mu.Lock()
	handler, down, paused := h.dataHandler, h.down, h.paused
	if admin {
		handler = h.adminHandler
	}
	h.mu.Unlock()
	if handler == nil {
		return httpResponse{}, errConnectionRefused
	}
	var payload bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&payload).Encode(body); err != nil {
			return httpResponse{}, err
		}
	}
	r := httptest.NewRequestWithContext(ctx, method, "http://"+h.name+path, &payload)
	if body != nil {
		r.Header.Set("Content-Type", "application/json")
	}
	if key != "" {
		r.Header.Set("Idempotency-Key", key)
	}
	responses := make(chan httpResponse, 1)
	go func() {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, r)
		responses <- httpResponse{w.Code, w.Body.Bytes(), w.Header().Get("Idempotent-Replayed") == "true"}
	}()
	select {
	case resp := <-responses:
		if paused || ctx.Err() != nil { // the client has left, so handlers write nothing
			return httpResponse{}, errNoResponse
		}
		return resp, nil
	case <-down:
	case <-ctx.Done():
	}
	return httpResponse{}, errNoResponse
}

// client simulates one buyer after the other.
type client struct {
	sim    *simulation
	number int
	rand   *rand.Rand
}

// request is a call with what it sends.
type request struct {
	checker.Call
	path  string
	admin bool // sent to the ops port
	body  any
	// keyless requests are sent once and without a key, and any shard with units may serve
	// them. The history has a key for them.
	keyless bool
	// moveTargetCall is what another SKU gets by a move, as a call of the history; nil: it is none.
	moveTargetCall *checker.Call
}

// idempotencyKey is the idempotency key that is sent, if any.
func (req *request) idempotencyKey() string {
	switch req.Kind {
	case checker.Reserve:
		if req.keyless {
			return ""
		}
		return req.Key
	case checker.Restock, checker.Adjust, checker.Count:
		return req.Key
	}
	return req.Op
}

// sendWithRetries sends a request to one host after the other until it has a final answer. Each
// attempt is a call of the history. If units are scarce, some requests are given up after
// answers that nothing was done: then nothing may be held for them at the end.
func (c *client) sendWithRetries(req request) (checker.Answer, error) {
	deadline, outcomeUnknown := time.Now().Add(retryTimeout), false
	var attemptLog []string
	for {
		h := c.sim.hosts[c.rand.IntN(len(c.sim.hosts))]
		req.Client, req.Server = c.number, h.name
		attempt, endTargetCall := c.sim.recorder.Begin(req.Call), func(checker.Answer) {}
		if req.moveTargetCall != nil {
			req.moveTargetCall.Client, req.moveTargetCall.Server = req.Client, req.Server
			endTargetCall = c.sim.recorder.Begin(*req.moveTargetCall).End
		}
		resp, err := h.call(req.admin, http.MethodPost, req.path, req.idempotencyKey(), req.body)
		if errors.Is(err, errConnectionRefused) {
			resp.status = http.StatusServiceUnavailable // nothing was sent
		}
		if err == nil && c.rand.Float64() < lostResponseRate {
			resp = httpResponse{}
		}
		got := checker.ParseAnswer(req.Kind, resp.status, resp.body)
		recorded := got
		recorded.Expires = toVirtualTime(got.Expires)
		attempt.End(recorded)
		endTargetCall(recorded)
		attemptLog = append(attemptLog, fmt.Sprintf("%.3f s at %s: %d %s %v", time.Since(c.sim.startedAt).Seconds(), h.name, resp.status, resp.body, err))
		if got.Outcome != checker.Unknown && got.Outcome != checker.NotDone {
			if c.sim.scarce && got.Outcome == checker.Short && !req.keyless && req.Kind != checker.Change {
				c.sim.reservations.addAbandoned(abandonedRequest{req, attemptLog, true})
			}
			c.sim.completedCalls.Add(1)
			return got, nil
		}
		if req.keyless {
			return got, nil
		}
		outcomeUnknown = outcomeUnknown || got.Outcome == checker.Unknown
		if c.sim.scarce && req.Kind == checker.Reserve && !outcomeUnknown && c.rand.IntN(10) == 0 {
			c.sim.reservations.addAbandoned(abandonedRequest{req, attemptLog, false})
			return got, nil
		}
		if time.Now().After(deadline) {
			return got, fmt.Errorf("no answer within %v; last: %w, %d %s", retryTimeout, err, resp.status, resp.body)
		}
		<-time.After(time.Duration(10+c.rand.IntN(200)) * time.Millisecond)
	}
}

// runOrders makes reservations and ends some of them until the run is over.
func (c *client) runOrders() {
	for n := 0; !c.sim.stopping.Load() && !c.sim.t.Failed(); n++ {
		<-time.After(time.Duration(c.rand.Int64N(int64(c.sim.maxOrderPause))))
		if err := c.placeOrder(fmt.Sprintf("key-%d-%d", c.number, n)); err != nil {
			c.sim.t.Errorf("client %d, order %d: %v", c.number, n, err)
		}
	}
}

// placeOrder makes one reservation, and calls decide.
func (c *client) placeOrder(key string) error {
	sku := c.sim.skus[c.rand.IntN(len(c.sim.skus))]
	ttl := longTTL
	if sku == keylessSKU || sku != longTTLSKU && c.rand.IntN(4) == 0 {
		ttl = shortTTL
	}
	req := request{
		keyless: sku == keylessSKU,
		Call:    checker.Call{Kind: checker.Reserve, Key: key, SKU: sku, Units: 1 + c.rand.IntN(3)},
		path:    "/v1/reservations",
	}
	body := map[string]any{"sku": sku, "quantity": req.Units, "ttl_seconds": int(ttl.Seconds())}
	if sku == "a" && req.Units == 2 {
		body["sku"], body["quantity"] = pairBundleSKU, 1
	}
	if c.rand.IntN(5) == 0 {
		body["wait_ms"] = 200 + c.rand.IntN(1500)
	}
	if c.sim.sendsBuyerIDs && !req.keyless {
		body["buyer_id"] = fmt.Sprintf("buyer-%d", c.rand.IntN(20))
	}
	req.body = body
	got, err := c.sendWithRetries(req)
	if err != nil || got.Outcome == checker.Short || got.Outcome == checker.NotDone || req.keyless && got.Outcome == checker.Unknown {
		return err
	}
	if got.Outcome != checker.Held {
		return fmt.Errorf("reserve: %s %s", got.Outcome, got.Code)
	}
	c.sim.reservations.addID(got.ID)
	if c.sim.sendsBuyerIDs && !req.keyless {
		c.sim.reservations.addAccepted(req, got.ID)
	}
	return c.finishReservation(req.Call, got.ID, ttl)
}

// finishReservation confirms, cancels or keeps a reservation; it changes and extends some before.
func (c *client) finishReservation(reserveCall checker.Call, id string, ttl time.Duration) (err error) {
	<-time.After(time.Duration(c.rand.Int64N(int64(time.Second))))
	if c.rand.IntN(4) == 0 {
		if reserveCall.Units, err = c.changeCart(reserveCall, id); err != nil {
			return err
		}
	}
	if c.rand.IntN(6) == 0 {
		if ttl, err = c.extend(reserveCall, id, ttl); err != nil {
			return err
		}
	}
	kind := [...]checker.Kind{checker.Confirm, checker.Cancel, checker.Cancel, ""}[c.rand.IntN(4)]
	if c.sim.scarce {
		kind = c.chooseActionWhenScarce(ttl)
	}
	if kind == "" {
		return nil
	}
	reserveCall.Kind, reserveCall.ID = kind, id
	got, err := c.sendWithRetries(request{Call: reserveCall, path: "/v1/reservations/" + id + "/" + string(kind)})
	if err == nil && (got.Outcome == checker.Refused || got.Outcome == checker.Odd) {
		err = fmt.Errorf("%s of %s: %s", kind, id, got.Code)
	}
	if err != nil || kind != checker.Confirm || got.Outcome != checker.Sold {
		return err
	}
	if c.rand.IntN(2) == 0 && !got.Lacks {
		if err := c.ship(reserveCall, id); err != nil {
			return err
		}
	}
	return c.returnUnits(reserveCall, id)
}

// ship has sold units leave the house.
func (c *client) ship(reserveCall checker.Call, id string) error {
	reserveCall.Kind, reserveCall.ID = checker.Ship, id
	got, err := c.sendWithRetries(request{Call: reserveCall, path: "/v1/reservations/" + id + "/ship"})
	if err == nil && got.Outcome != checker.Sold {
		err = fmt.Errorf("ship %s: %s %s", id, got.Outcome, got.Code)
	}
	return err
}

// chooseActionWhenScarce decides if units are scarce: most sold units are returned and no hold lasts
// long, so that clients compete until the end.
func (c *client) chooseActionWhenScarce(ttl time.Duration) checker.Kind {
	switch n := c.rand.IntN(100); {
	case n < 10:
		return checker.Confirm
	case n < 50 && ttl == shortTTL:
		return ""
	}
	return checker.Cancel
}

// reservationLog are the reservations that clients know, and the requests that they gave up after an
// answer that nothing was done or that units were short.
type reservationLog struct {
	mu        sync.Mutex
	ids       []string
	abandoned []abandonedRequest
	accepted  []acceptedRequest // to be asked for again
}

type acceptedRequest struct {
	request
	id string
}

func (l *reservationLog) addAccepted(req request, id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.accepted = append(l.accepted, acceptedRequest{req, id})
}

type abandonedRequest struct {
	request
	attemptLog []string
	rejected   bool // false: the only answers were that nothing was done
}

func (l *reservationLog) addAbandoned(req abandonedRequest) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.abandoned = append(l.abandoned, req)
}

func (l *reservationLog) addID(id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ids = append(l.ids, id)
}
