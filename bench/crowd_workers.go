package bench

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"stockade/router/api"
)

const (
	workerAttempts = 3
	maxRetryJitter = 100 * time.Millisecond
	maxRetryAfter  = 5 * time.Second
	// workersPerWait limits the waits for units to a third of the workers. Otherwise, waits would occupy nearly all
	// workers at a high rate, and the run would measure the pool instead of the cluster.
	workersPerWait = 3
)

// workerPool is an application whose workers make one call at a time, like the processes of PHP-FPM. Each worker opens
// its connection when it first needs one.
type workerPool struct {
	attemptTimeout time.Duration

	mu           sync.Mutex
	idle         []*conn      // The worker that was used last is used next, so the others stay cold until the peak.
	waiters      []chan *conn // The callers of acquire, in order of arrival.
	allowedWaits int          // How many more workers may wait for units.
}

func newWorkerPool(cfg *Config) *workerPool {
	p := &workerPool{attemptTimeout: cfg.Timeout, allowedWaits: max(1, cfg.Connections/workersPerWait)}
	for i := range cfg.Connections {
		p.idle = append(p.idle, newConn(cfg, i))
	}
	return p
}

// close closes all connections. No call may be in progress.
func (p *workerPool) close() {
	for _, c := range p.idle {
		c.close()
	}
}

func (p *workerPool) tryAcquire(op operation) sendFunc {
	p.mu.Lock()
	defer p.mu.Unlock()
	if op != opWait {
		return p.takeIdleLocked()
	}
	if p.allowedWaits == 0 || len(p.idle) == 0 {
		return nil
	}
	p.allowedWaits--
	send := p.takeIdleLocked()
	return func(k call) callResult {
		defer p.endWait()
		return send(k)
	}
}

func (p *workerPool) endWait() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.allowedWaits++
}

func (p *workerPool) acquire() sendFunc {
	p.mu.Lock()
	if send := p.takeIdleLocked(); send != nil {
		p.mu.Unlock()
		return send
	}
	released := make(chan *conn, 1)
	p.waiters = append(p.waiters, released)
	p.mu.Unlock()
	return p.senderOn(<-released)
}

func (p *workerPool) takeIdleLocked() sendFunc {
	last := len(p.idle) - 1
	if last < 0 {
		return nil
	}
	c := p.idle[last]
	p.idle = p.idle[:last]
	return p.senderOn(c)
}

func (p *workerPool) senderOn(c *conn) sendFunc {
	return func(k call) callResult {
		defer p.release(c)
		return p.sendWithRetries(c, k)
	}
}

func (p *workerPool) release(c *conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.waiters) == 0 {
		p.idle = append(p.idle, c)
		return
	}
	p.waiters[0] <- c
	p.waiters = p.waiters[1:]
}

// sendWithRetries makes a call on one connection. Its results match those of resultOfError.
func (p *workerPool) sendWithRetries(c *conn, k call) callResult {
	method, path, key := c.encodeCall(k)
	failure := callResult{outcome: NotExecuted}
	for attempt := 1; ; attempt++ {
		r := c.send(method, path, key, 1, p.attemptTimeout+k.wait)
		outcome := r.outcomes[0]
		if outcome == Accepted {
			return decodeSuccess(k.op, r, c.responseBody)
		}
		if outcome == SoldOut {
			return callResult{outcome: SoldOut}
		}
		if r.err != nil {
			failure.cause = causeOfError(r.err)
		} else {
			failure.cause = causeOfResponse(r.status, c.responseBody)
		}
		if r.status == http.StatusConflict {
			return callResult{outcome: outcome, cause: failure.cause}
		}
		isWrite := k.op.reserves() || k.op.confirms()
		if outcome == Unknown && isWrite && !r.notConnected {
			failure.outcome = Unknown
		}
		if outcome == Rejected || attempt == workerAttempts {
			return failure
		}
		time.Sleep(min(r.retryAfter, maxRetryAfter) + rand.N(maxRetryJitter))
	}
}

// decodeSuccess returns the result of an accepted call. To save CPU time, it decodes the body only if it needs to. A body
// that is not JSON comes from a proxy.
func decodeSuccess(op operation, r response, body []byte) callResult {
	switch {
	case op == opTurn:
		var availability api.Availability
		if json.Unmarshal(body, &availability) != nil {
			return callResult{outcome: NotExecuted, cause: Cause{Status: r.status}}
		}
		return callResult{outcome: Accepted, untilTurn: timeUntilTurn(&availability)}
	case op.reserves() && r.reservationID == "": // A proxy has removed the Location header.
		var reservation api.Reservation
		if json.Unmarshal(body, &reservation) != nil {
			return callResult{outcome: Unknown, cause: Cause{Status: r.status}}
		}
		return callResult{outcome: Accepted, reservationID: reservation.ID}
	default:
		return callResult{outcome: Accepted, reservationID: r.reservationID}
	}
}

// encodeCall sets the request body for a call, and returns the other parts of the request.
func (c *conn) encodeCall(k call) (method, path, key string) {
	c.requestBody = c.requestBody[:0]
	switch k.op {
	case opAvailability:
		return http.MethodGet, skuPath(k.sku, "/availability"), ""
	case opTurn:
		return http.MethodGet, skuPath(k.sku, "/availability?buyer_id="+k.buyer), ""
	case opAdmission:
		return http.MethodGet, skuPath(k.sku, "/admission"), ""
	case opToken:
		c.requestBody = fmt.Appendf(c.requestBody, `{"sku":"%s","buyer_id":"%s"}`, k.sku, k.buyer)
		return http.MethodPost, "/v1/tokens", ""
	case opConfirm, opShopperConfirm:
		return http.MethodPost, pathReservations + "/" + k.reservationID + "/confirm", ""
	}
	c.requestBody = fmt.Appendf(c.requestBody, `{"sku":"%s","quantity":1,"buyer_id":"%s","ttl_seconds":%d`,
		k.sku, k.buyer, int64(k.ttl/time.Second))
	if k.wait > 0 { // A load balancer may route by the presence of this field.
		c.requestBody = fmt.Appendf(c.requestBody, `,"wait_ms":%d`, k.wait.Milliseconds())
	}
	c.requestBody = append(c.requestBody, '}')
	return http.MethodPost, pathReservations, k.buyer
}
