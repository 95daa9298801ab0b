package httpapi

import (
	"errors"

	"stockade/allocator"
	"stockade/router"
)

// errResponsePending is returned by an operation whose answer is not decided yet: it will call
// call.later.
var errResponsePending = errors.New("response is pending")

// asyncResponse is the way of an answer that is decided after its operation has returned. Its functions are made once
// and kept for the next request.
type asyncResponse struct {
	responders chan func() error // receives the function that writes the answer; has room for it
	runOnLoop  func(func())      // set by ServeAsync; runs resume on the event loop
	resume     func()            // runs then
	responder  func() error      // writes the answer

	onReservationResult func(allocator.Result, error) // takes the outcome of an operation that answers with a reservation
	outcome             router.Outcome                // what reserved was given
	inFlight            router.Pending                // must be abandoned if the client leaves
}

// initAsyncCallbacks makes the functions of a call's pending answers.
func (c *call) initAsyncCallbacks() {
	c.responders = make(chan func() error, 1)
	c.resume = func() { c.runStep(c.responder) }
	respond := c.writeReservationOutcome
	c.onReservationResult = func(res allocator.Result, err error) {
		c.outcome = router.Outcome{Result: res, Err: err}
		c.resumeWith(respond)
	}
}

// resumeWith has answer called to write the answer, where the request is served. Any goroutine may
// call it, once, after which the call is no longer its own.
func (p *asyncResponse) resumeWith(respond func() error) {
	if p.runOnLoop == nil {
		p.responders <- respond
		return
	}
	p.responder = respond
	p.runOnLoop(p.resume)
}

// awaitResponder waits for the function that writes the response. It is not for event loops.
func (c *call) awaitResponder() func() error {
	select {
	case respond := <-c.responders:
		return respond
	case <-c.head.Context.Done():
		c.inFlight.AbandonIfCanceled(c.head.Context)
		return <-c.responders
	}
}

// asyncJSONCallback gives a function that answers with the outcome of an asynchronous operation.
func asyncJSONCallback[T any](c *call, status int, toBody func(*T) any) func(T, error) {
	return func(outcome T, err error) {
		c.resumeWith(func() error {
			if err != nil {
				return err
			}
			c.writeJSON(status, toBody(&outcome))
			return nil
		})
	}
}
