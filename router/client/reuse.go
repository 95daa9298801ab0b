package client

import (
	"bytes"
	"time"
)

// This file lets later calls reuse the memory of earlier ones. Each garbage collection scans the stacks of all waiting
// callers, so allocations are expensive in a crowd.
//
// The bodies of requests are not reused, because net/http can still read one after it has returned the response.

// callMemory is the part of a call that outlasts it. It belongs to one call at a time. Each field is nil until it is needed.
type callMemory struct {
	attempt *queuedAttempt // The call's current or last attempt in a lane.
	timer   *time.Timer    // It runs only during call.await.
}

// takeCall returns a call that is empty, except for its memory.
func (c *Client) takeCall() *call {
	if k, isReused := c.idleCalls.Get().(*call); isReused {
		return k
	}
	return new(call)
}

// recycle offers a call that has ended to later calls. The caller must not use the call afterward.
func (k *call) recycle() {
	if k.hasAbandonedAttempt { // A lane or a batch may still read the call.
		return
	}
	c := k.client
	*k = call{memory: k.memory} // An idle call must not keep its caller's context or result alive.
	if k.memory.attempt != nil {
		k.memory.attempt.reset()
	}
	c.idleCalls.Put(k)
}

// takeAttempt returns an empty attempt, which overwrites the call's previous one.
func (k *call) takeAttempt() *queuedAttempt {
	if k.memory.attempt == nil {
		k.memory.attempt = newQueuedAttempt()
	}
	k.memory.attempt.reset()
	return k.memory.attempt
}

// disownAttempt leaves the call's unfinished attempt to its lane or batch, which may still write a result to it.
func (k *call) disownAttempt() {
	k.memory.attempt = nil
	k.hasAbandonedAttempt = true
}

// startTimer returns a timer that fires at the call's deadline. The caller must stop it.
func (k *call) startTimer() *time.Timer {
	if k.memory.timer == nil {
		k.memory.timer = time.NewTimer(time.Until(k.deadline))
	} else {
		k.memory.timer.Reset(time.Until(k.deadline))
	}
	return k.memory.timer
}

// takeBuffer returns an empty buffer for the response to a batch.
func (c *Client) takeBuffer() *bytes.Buffer {
	if buffer, isReused := c.idleBuffers.Get().(*bytes.Buffer); isReused {
		return buffer
	}
	return new(bytes.Buffer)
}

// recycleBuffer offers a buffer to later batches, unless it is unusually large. No result or error may refer to its bytes.
func (c *Client) recycleBuffer(buffer *bytes.Buffer) {
	if buffer.Cap() <= maxPreallocatedBytes {
		buffer.Reset()
		c.idleBuffers.Put(buffer)
	}
}
