package client

import (
	"context"
	"time"
)

// call holds the retry state of one call of a client method. Only one goroutine uses it.
type call struct {
	c        *Client
	op       string
	key      string
	began    time.Time
	deadline time.Time
	ctx      context.Context
	end      context.CancelFunc

	reads bool // The call changes nothing, so its outcome is never unknown.
	// The call has no idempotency key, so a rejection says nothing about earlier attempts.
	patches  bool
	attempts int
	hopeless int  // The number of consecutive attempts with outcomeUnsendable.
	unsure   bool // An earlier attempt may have taken effect.
	last     verdict
}

// newCall starts a call. The caller must call its cancel function.
func (c *Client) begin(ctx context.Context, op, key string) *call {
	k := &call{c: c, op: op, key: key, began: time.Now()}
	deadline, hasDeadline := ctx.Deadline()
	k.deadline = deadline
	if !hasDeadline {
		k.deadline = k.began.Add(c.timeout)
	}
	k.ctx, k.end = context.WithDeadline(ctx, k.deadline)
	return k
}

// runWithRetries makes attempts until one succeeds, one fails definitively, or the call runs out of time. Any error
// is an *Error.
func (k *call) insist(attempt func(*call) verdict) error {
	k.c.budget.earn()
	for {
		if err := k.over(); err != nil {
			return k.fail(err)
		}
		v := attempt(k)
		k.attempts++
		k.last = v
		k.unsure = (!k.reads && v.unsure(k.unsure)) || (k.patches && k.unsure)
		switch v.kind {
		case done:
			return nil
		case refused:
			return k.fail(nil)
		case hopeless:
			k.hopeless++
			if k.hopeless >= k.c.nodes.size() {
				return k.fail(nil)
			}
		default:
			k.hopeless = 0
		}
		now, wait := time.Now(), k.wait(v)
		if now.Add(wait).After(k.deadline) {
			return k.fail(context.DeadlineExceeded)
		}
		earned, ok := k.c.budget.take(now, k.deadline)
		if !ok {
			return k.fail(context.DeadlineExceeded)
		}
		if !pause(k.ctx, max(wait, earned)) {
			return k.fail(k.ctx.Err())
		}
	}
}

// abortReason returns an error if the client is closed or the call's context has ended. Otherwise, it returns nil.
func (k *call) over() error {
	if k.c.life.Err() != nil {
		return ErrClosed
	}
	return k.ctx.Err()
}

// retryDelay returns how long to wait before the attempt that follows the given result.
func (k *call) wait(v verdict) time.Duration {
	switch {
	case v.retryAfter > 0:
		return later(v.retryAfter)
	case (v.kind == elsewhere || v.kind == hopeless) && k.attempts <= k.c.nodes.size():
		return 0
	default:
		return backoff(k.attempts - 1)
	}
}

// newError returns the *Error of a failed call.
func (k *call) fail(cause error) error {
	e := &Error{
		Op:        k.op,
		Problem:   k.last.problem,
		Unknown:   k.unsure,
		Final:     k.last.kind == refused && !k.unsure,
		Key:       k.key,
		Attempts:  k.attempts,
		Took:      time.Since(k.began),
		Err:       cause,
		RequestID: k.last.requestID,
	}
	if k.last.node != nil {
		e.Node = k.last.node.base
	}
	if k.last.err != nil && e.Problem == nil {
		e.Err = k.last.err
	}
	return e
}

// nextAttemptTimeout returns the timeout that the server should apply to the next attempt.
func (k *call) left() time.Duration {
	return min(time.Until(k.deadline), k.c.attemptTimeout)
}

// probeDelay returns how long an attempt of the call waits for a response before it checks the node.
func (k *call) probeDelay() time.Duration {
	return probeDelay(k.deadline.Sub(k.began))
}

// sendUnbatched makes one attempt with a request of its own, and returns the result and the response body.
func (k *call) once(r *request) (verdict, []byte) {
	n := k.c.nodes.pick(time.Now(), k.last.node)
	a := k.c.send(k.ctx, n, r, k.probeDelay())
	return a.judge(n), a.body
}
