package clustersim

import (
	"fmt"
	"net/http"
	"time"

	"stockade/router/api"
)

// The clerk is the only client of these SKUs.
const (
	orderedSKU = "kettle"
	couponSKU  = "coupon" // It has a per-buyer limit.
	editedSKU  = "lamp"

	clerkStock    = 10_000 // The clerk never sells out.
	unitsPerOrder = 2
)

// A clerk sends requests that the cluster must reject or replay, one at a time.
type clerk struct {
	*swarm
	requests int
}

// newClerk creates the clerk's SKUs.
func (s *swarm) newClerk() *clerk {
	s.createSKU(orderedSKU, jsonObject{"on_hand": clerkStock})
	s.createSKU(couponSKU, jsonObject{"on_hand": clerkStock, "max_per_buyer": 1})
	s.createSKU(editedSKU, jsonObject{"on_hand": 1})
	return &clerk{swarm: s}
}

func (c *clerk) tasks() []func() {
	return []func(){
		c.reserveAsGuest, c.returnBeforeShipment, c.shipCanceledOrder, c.returnWithoutSource, c.shipAgainWithoutKey, c.retryResume, c.retryPatch,
	}
}

// start starts the clerk, who ends when the simulation stops.
func (c *clerk) start() {
	c.repeatUntilStopped(2*time.Second, func(int) { pick(c.rand, c.tasks()...)() })
}

// check repeats all tasks in the settled cluster.
func (c *clerk) check() {
	for _, task := range c.tasks() {
		task()
	}
}

// newRequest returns a write with a new idempotency key.
func (c *clerk) newRequest(method, path string, body jsonObject) httpRequest {
	c.requests++
	req := httpRequest{admin: needsAdminPort(path), method: method, path: path, key: fmt.Sprint("clerk-", c.requests)}
	if body != nil {
		req.body = body
	}
	return req
}

func (c *clerk) post(path string, body jsonObject) httpRequest {
	return c.newRequest(http.MethodPost, path, body)
}

// sendAll sends requests that must succeed, and reports whether they did.
func (c *clerk) sendAll(requests ...httpRequest) bool {
	for _, req := range requests {
		if resp := c.send(req); !resp.succeeded() {
			c.t.Errorf("%s %s returned %d, want success: %s", req.method, req.path, resp.status, resp.body)
			return false
		}
	}
	return true
}

// sell returns the path of a new confirmed order. It returns false if the reservation has expired during a fault.
func (c *clerk) sell() (path string, ok bool) {
	resp := c.send(c.post("/v1/reservations", jsonObject{"sku": orderedSKU, "quantity": unitsPerOrder}))
	if !resp.succeeded() {
		return "", false
	}
	var order api.Reservation
	c.decode(resp, &order)
	path = "/v1/reservations/" + order.ID
	return path, c.send(c.post(path+"/confirm", nil)).succeeded()
}

// expectRejection sends a request that must be rejected with the given code, and reports whether it was.
func (c *clerk) expectRejection(req httpRequest, code string) (isRejected bool) {
	resp := c.send(req)
	var problem api.Problem
	if !resp.succeeded() {
		c.decode(resp, &problem)
	}
	switch {
	case c.t.Failed():
		return false
	case problem.Code == code:
		c.occurred.add(code)
		return true
	}
	c.t.Errorf("%s %s returned %d, want %s: %s", req.method, req.path, resp.status, code, resp.body)
	return false
}

func (c *clerk) reserveAsGuest() {
	c.expectRejection(c.post("/v1/reservations", jsonObject{"sku": couponSKU, "quantity": 2}), "buyer-required")
}

// returnBeforeShipment checks that an early return fails, and that its key still works after the shipment.
func (c *clerk) returnBeforeShipment() {
	order, ok := c.sell()
	early := c.post(order+"/return", jsonObject{"from": api.FromShipped})
	if !ok || !c.expectRejection(early, "lines-exceed-reservation") || !c.sendAll(c.post(order+"/ship", nil), early) {
		return
	}
	var got api.Reservation
	c.decode(c.send(httpRequest{method: http.MethodGet, path: order}), &got)
	if len(got.Returned) != 1 || got.Returned[0].Quantity != unitsPerOrder {
		c.t.Errorf("after its return was sent again, %s has the returned lines %+v, want all %d units", got.ID, got.Returned, unitsPerOrder)
	}
}

func (c *clerk) shipCanceledOrder() {
	if order, ok := c.sell(); ok && c.sendAll(c.post(order+"/return", jsonObject{"from": api.FromUnshipped})) {
		c.expectRejection(c.post(order+"/ship", nil), "reservation-canceled")
	}
}

func (c *clerk) returnWithoutSource() {
	if order, ok := c.sell(); ok && c.sendAll(c.post(order+"/ship", nil)) {
		c.expectRejection(c.post(order+"/return", nil), "from-required")
	}
}

// shipAgainWithoutKey checks that a shipment needs a key after a canceled shipment. The previous format has no such rule.
func (c *clerk) shipAgainWithoutKey() {
	if c.plan.upgrades {
		return
	}
	order, ok := c.sell()
	cancellation := c.post(order+"/cancel-shipment", jsonObject{"happened_at": minutesAgo(0)})
	if ok && c.sendAll(c.post(order+"/ship", nil), cancellation) {
		c.expectRejection(httpRequest{method: http.MethodPost, path: order + "/ship"}, "idempotency-key-required")
	}
}

func (c *clerk) retryResume() {
	const path = "/v1/skus/" + editedSKU
	resume := c.post(path+"/resume", nil)
	isPaused := func(sku api.SKU) bool { return sku.Paused }
	if c.sendAll(c.post(path+"/pause", nil)) {
		c.expectRetryKeeps(resume, c.post(path+"/pause", nil), isPaused)
	}
}

func (c *clerk) retryPatch() {
	const path = "/v1/skus/" + editedSKU
	lowAt := int64(c.requests) + 1 // Each patch has a new value, so that it changes the SKU.
	first := c.newRequest(http.MethodPatch, path, jsonObject{"low_at": lowAt})
	later := c.newRequest(http.MethodPatch, path, jsonObject{"low_at": lowAt + 1})
	c.expectRetryKeeps(first, later, func(sku api.SKU) bool { return sku.LowAt == lowAt+1 })
}

// expectRetryKeeps sends two opposite changes, and then the first one again. The later change must remain.
func (c *clerk) expectRetryKeeps(first, later httpRequest, hasLaterChange func(api.SKU) bool) {
	if !c.sendAll(first, later, first) {
		return
	}
	var sku api.SKU
	c.decode(c.send(adminGet("/v1/skus/"+editedSKU+"?consistency=strong")), &sku)
	if !hasLaterChange(sku) {
		c.t.Errorf("the retry of %s %s has undone a later change: %+v", first.method, first.path, sku)
	}
	c.occurred.add("retry after an opposite change")
}
