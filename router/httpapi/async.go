package httpapi

import (
	"errors"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
)

// errResponsePending is returned by a handler that responds asynchronously. The handler must arrange for
// scheduleResponder to be called.
var errResponsePending = errors.New("response is pending")

// asyncResponse holds the state of a response that is written after the handler has returned. Its callbacks are
// created once per pooled call, so that a request does not allocate them.
type asyncResponse struct {
	// With net/http, responderChan receives the function that writes the response. Its capacity is 1.
	responderChan    chan func() error
	runOnLoop        func(func()) // runOnLoop runs a function on the event loop. It is nil with net/http.
	runLoopResponder func()       // resume runs loopResponder and finishes the request.
	loopResponder    func() error // On an event loop, loopResponder writes the response.

	// onReservationResult is the router's callback for the result of an operation on a reservation.
	onReservationResult func(allocator.Result, error)
	outcome             router.Outcome        // outcome holds the arguments of onReservationResult.
	inFlight            router.PendingRequest // inFlight must be abandoned if the client disconnects.

	// onAvailability is the router's callback for the result of an availability read.
	onAvailability func(api.Availability, error)
	availability   api.Availability // availability and outcome.Err hold the arguments of onAvailability.
}

// initAsyncCallbacks creates the channel and the callbacks of a new call's asyncResponse.
func (c *call) initAsyncCallbacks() {
	c.responderChan = make(chan func() error, 1)
	c.runLoopResponder = func() { c.runHandlerOrResponder(c.loopResponder) }
	respond := c.writeReservationOutcome
	c.onReservationResult = func(res allocator.Result, err error) {
		c.outcome = router.Outcome{Result: res, Err: err}
		c.scheduleResponder(respond)
	}
	respondWithAvailability := c.writeAvailability
	c.onAvailability = func(a api.Availability, err error) {
		c.availability, c.outcome.Err = a, err
		c.scheduleResponder(respondWithAvailability)
	}
}

// scheduleResponder schedules respond on the goroutine or event loop that serves the request. Any goroutine may call
// scheduleResponder, but only once, and must not use the call afterward.
func (p *asyncResponse) scheduleResponder(respond func() error) {
	if p.runOnLoop == nil {
		p.responderChan <- respond
		return
	}
	p.loopResponder = respond
	p.runOnLoop(p.runLoopResponder)
}

// awaitResponder blocks until scheduleResponder provides the function that writes the response. Event loops must not
// call it.
func (c *call) awaitResponder() func() error {
	select {
	case respond := <-c.responderChan:
		return respond
	case <-c.head.Context.Done():
		c.inFlight.AbandonIfCanceled(c.head.Context)
		return <-c.responderChan
	}
}

// asyncJSONCallback returns a callback for an asynchronous router operation. The callback responds with the
// operation's error, or with the JSON body that toBody builds from its result.
func asyncJSONCallback[T any](c *call, status int, toBody func(*T) any) func(T, error) {
	return func(outcome T, err error) {
		c.scheduleResponder(func() error {
			if err != nil {
				return err
			}
			c.writeJSON(status, toBody(&outcome))
			return nil
		})
	}
}
