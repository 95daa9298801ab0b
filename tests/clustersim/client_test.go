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
	// patience is how long a client retries, longer than any fault.
	patience = 3 * time.Minute

	// clockError is how far log time may be ahead: the clocks' drift during a run. After
	// all nodes were down and a majority's clocks were wrong, log time may also be late
	// until the clocks are right. Holds follow expires_at.
	clockError = 200 * time.Millisecond

	lostAnswers = 0.03 // share of answers that are lost
)

// Reasons for a missing answer.
var (
	errRefused = errors.New("connection refused")
	errNothing = errors.New("no answer")
)

// answer is an HTTP answer.
type answer struct {
	status   int
	body     []byte
	replayed bool
}

// call sends one request to a host's data or ops port.
func (h *host) call(ops bool, method, path, key string, body any) (answer, error) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	h.mu.Lock()
	handler, down, paused := h.data, h.down, h.paused
	if ops {
		handler = h.ops
	}
	h.mu.Unlock()
	if handler == nil {
		return answer{}, errRefused
	}
	var payload bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&payload).Encode(body); err != nil {
			return answer{}, err
		}
	}
	r := httptest.NewRequestWithContext(ctx, method, "http://"+h.name+path, &payload)
	if body != nil {
		r.Header.Set("Content-Type", "application/json")
	}
	if key != "" {
		r.Header.Set("Idempotency-Key", key)
	}
	answered := make(chan answer, 1)
	go func() {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, r)
		answered <- answer{w.Code, w.Body.Bytes(), w.Header().Get("Idempotent-Replayed") == "true"}
	}()
	select {
	case a := <-answered:
		if paused || ctx.Err() != nil { // the client has left, so handlers write nothing
			return answer{}, errNothing
		}
		return a, nil
	case <-down:
	case <-ctx.Done():
	}
	return answer{}, errNothing
}

// client simulates one buyer after the other.
type client struct {
	run    *run
	number int
	rand   *rand.Rand
}

// request is a call with what it sends.
type request struct {
	checker.Call
	path string
	ops  bool // sent to the ops port
	body any
	// alone requests are sent once and without a key, and any shard with units may serve
	// them. The history has a key for them.
	alone bool
	// gains is what another SKU gets by a move, as a call of the history; nil: it is none.
	gains *checker.Call
}

// key is the idempotency key that is sent, if any.
func (q *request) key() string {
	switch q.Kind {
	case checker.Reserve:
		if q.alone {
			return ""
		}
		return q.Key
	case checker.Restock, checker.Adjust, checker.Count:
		return q.Key
	}
	return q.Op
}

// insist sends a request to one host after the other until it has a final answer. Each
// attempt is a call of the history. If units are scarce, some requests are given up after
// answers that nothing was done: then nothing may be held for them at the end.
func (c *client) insist(q request) (checker.Answer, error) {
	deadline, unknown := time.Now().Add(patience), false
	var told []string
	for {
		h := c.run.hosts[c.rand.IntN(len(c.run.hosts))]
		q.Client, q.Server = c.number, h.name
		attempt, gain := c.run.recorder.Begin(q.Call), func(checker.Answer) {}
		if q.gains != nil {
			q.gains.Client, q.gains.Server = q.Client, q.Server
			gain = c.run.recorder.Begin(*q.gains).End
		}
		a, err := h.call(q.ops, http.MethodPost, q.path, q.key(), q.body)
		if errors.Is(err, errRefused) {
			a.status = http.StatusServiceUnavailable // nothing was sent
		}
		if err == nil && c.rand.Float64() < lostAnswers {
			a = answer{}
		}
		got := checker.ParseAnswer(q.Kind, a.status, a.body)
		noted := got
		noted.Expires = virtual(got.Expires)
		attempt.End(noted)
		gain(noted)
		told = append(told, fmt.Sprintf("%.3f s at %s: %d %s %v", time.Since(c.run.began).Seconds(), h.name, a.status, a.body, err))
		if got.Outcome != checker.Unknown && got.Outcome != checker.NotDone {
			if c.run.scarce && got.Outcome == checker.Short && !q.alone && q.Kind != checker.Change {
				c.run.ids.giveUp(givenUp{q, told, true})
			}
			c.run.done.Add(1)
			return got, nil
		}
		if q.alone {
			return got, nil
		}
		unknown = unknown || got.Outcome == checker.Unknown
		if c.run.scarce && q.Kind == checker.Reserve && !unknown && c.rand.IntN(10) == 0 {
			c.run.ids.giveUp(givenUp{q, told, false})
			return got, nil
		}
		if time.Now().After(deadline) {
			return got, fmt.Errorf("no answer within %v; last: %w, %d %s", patience, err, a.status, a.body)
		}
		<-time.After(time.Duration(10+c.rand.IntN(200)) * time.Millisecond)
	}
}

// sell makes reservations and ends some of them until the run is over.
func (c *client) sell() {
	for n := 0; !c.run.over.Load() && !c.run.t.Failed(); n++ {
		<-time.After(time.Duration(c.rand.Int64N(int64(c.run.pace))))
		if err := c.buy(fmt.Sprintf("key-%d-%d", c.number, n)); err != nil {
			c.run.t.Errorf("client %d, order %d: %v", c.number, n, err)
		}
	}
}

// buy makes one reservation, and calls decide.
func (c *client) buy(key string) error {
	sku := c.run.skus[c.rand.IntN(len(c.run.skus))]
	ttl := longHold
	if sku == forAll || sku != forLong && c.rand.IntN(4) == 0 {
		ttl = shortHold
	}
	q := request{
		alone: sku == forAll,
		Call:  checker.Call{Kind: checker.Reserve, Key: key, SKU: sku, Units: 1 + c.rand.IntN(3)},
		path:  "/v1/reservations",
	}
	body := map[string]any{"sku": sku, "quantity": q.Units, "ttl_seconds": int(ttl.Seconds())}
	if sku == "a" && q.Units == 2 {
		body["sku"], body["quantity"] = pairOfA, 1
	}
	if c.rand.IntN(5) == 0 {
		body["wait_ms"] = 200 + c.rand.IntN(1500)
	}
	if c.run.buyers && !q.alone {
		body["buyer_id"] = fmt.Sprintf("buyer-%d", c.rand.IntN(20))
	}
	q.body = body
	got, err := c.insist(q)
	if err != nil || got.Outcome == checker.Short || got.Outcome == checker.NotDone || q.alone && got.Outcome == checker.Unknown {
		return err
	}
	if got.Outcome != checker.Held {
		return fmt.Errorf("reserve: %s %s", got.Outcome, got.Code)
	}
	c.run.ids.add(got.ID)
	if c.run.buyers && !q.alone {
		c.run.ids.keep(q, got.ID)
	}
	return c.decide(q.Call, got.ID, ttl)
}

// decide confirms, cancels or keeps a reservation; it changes and extends some before.
func (c *client) decide(made checker.Call, id string, ttl time.Duration) (err error) {
	<-time.After(time.Duration(c.rand.Int64N(int64(time.Second))))
	if c.rand.IntN(4) == 0 {
		if made.Units, err = c.changeCart(made, id); err != nil {
			return err
		}
	}
	if c.rand.IntN(6) == 0 {
		if ttl, err = c.extend(made, id, ttl); err != nil {
			return err
		}
	}
	kind := [...]checker.Kind{checker.Confirm, checker.Cancel, checker.Cancel, ""}[c.rand.IntN(4)]
	if c.run.scarce {
		kind = c.giveBack(ttl)
	}
	if kind == "" {
		return nil
	}
	made.Kind, made.ID = kind, id
	got, err := c.insist(request{Call: made, path: "/v1/reservations/" + id + "/" + string(kind)})
	if err == nil && (got.Outcome == checker.Refused || got.Outcome == checker.Odd) {
		err = fmt.Errorf("%s of %s: %s", kind, id, got.Code)
	}
	if err != nil || kind != checker.Confirm || got.Outcome != checker.Sold {
		return err
	}
	if c.rand.IntN(2) == 0 && !got.Lacks {
		if err := c.ship(made, id); err != nil {
			return err
		}
	}
	return c.takeBack(made, id)
}

// ship has sold units leave the house.
func (c *client) ship(made checker.Call, id string) error {
	made.Kind, made.ID = checker.Ship, id
	got, err := c.insist(request{Call: made, path: "/v1/reservations/" + id + "/ship"})
	if err == nil && got.Outcome != checker.Sold {
		err = fmt.Errorf("ship %s: %s %s", id, got.Outcome, got.Code)
	}
	return err
}

// giveBack decides if units are scarce: most sold units are returned and no hold lasts
// long, so that clients compete until the end.
func (c *client) giveBack(ttl time.Duration) checker.Kind {
	switch n := c.rand.IntN(100); {
	case n < 10:
		return checker.Confirm
	case n < 50 && ttl == shortHold:
		return ""
	}
	return checker.Cancel
}

// ids are the reservations that clients know, and the requests that they gave up after an
// answer that nothing was done or that units were short.
type ids struct {
	mu      sync.Mutex
	all     []string
	givenUp []givenUp
	kept    []kept // to be asked for again
}

type kept struct {
	request
	id string
}

func (i *ids) keep(q request, id string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.kept = append(i.kept, kept{q, id})
}

type givenUp struct {
	request
	told    []string
	refused bool // false: the only answers were that nothing was done
}

func (i *ids) giveUp(q givenUp) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.givenUp = append(i.givenUp, q)
}

func (i *ids) add(id string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.all = append(i.all, id)
}
