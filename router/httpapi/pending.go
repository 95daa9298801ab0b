package httpapi

import (
	"errors"

	"stockade/allocator"
	"stockade/router"
)

// errPending is returned by an operation whose answer is not decided yet: it will call
// call.later.
var errPending = errors.New("response is pending")

// pending is the way of an answer that is decided after its operation has returned. Its functions are made once
// and kept for the next request.
type pending struct {
	decided chan func() error // receives the function that writes the answer; has room for it
	finish  func(func())      // set by ServeAsync; runs resume on the event loop
	resume  func()            // runs then
	then    func() error      // writes the answer

	reserved func(allocator.Result, error) // takes the outcome of an operation that answers with a reservation
	outcome  router.Outcome                // what reserved was given
	sent     router.Pending                // must be abandoned if the client leaves
}

// prepare makes the functions of a call's pending answers.
func (c *call) prepare() {
	c.decided = make(chan func() error, 1)
	c.resume = func() { c.step(c.then) }
	then := c.reservationOrProblem
	c.reserved = func(res allocator.Result, err error) {
		c.outcome = router.Outcome{Result: res, Err: err}
		c.later(then)
	}
}

// later has answer called to write the answer, where the request is served. Any goroutine may
// call it, once, after which the call is no longer its own.
func (p *pending) later(answer func() error) {
	if p.finish == nil {
		p.decided <- answer
		return
	}
	p.then = answer
	p.finish(p.resume)
}

// awaitDecision waits for the function that writes the response. It is not for event loops.
func (c *call) awaitDecision() func() error {
	select {
	case respond := <-c.decided:
		return respond
	case <-c.head.Context.Done():
		c.sent.AbandonIfCanceled(c.head.Context)
		return <-c.decided
	}
}

// answerLater gives a function that answers with the outcome of an asynchronous operation.
func answerLater[T any](c *call, status int, show func(*T) any) func(T, error) {
	return func(outcome T, err error) {
		c.later(func() error {
			if err != nil {
				return err
			}
			c.document(status, show(&outcome))
			return nil
		})
	}
}
