package httpapi

import (
	"net/http"
	"time"

	"stockade/internal/overload"
	"stockade/router/eventloop"
	"stockade/router/httpapi/budget"
	"stockade/router/problems"
)

// This file claims the memory of large responses, which stays in use for as long as the client does not read them.

const (
	// maxUnclaimedResponseBytes is the largest response that the memory budget ignores in HTTP/1.1. It covers every
	// reservation of up to 32 lines, and a batch of 100 reservations with one line.
	maxUnclaimedResponseBytes = 48 << 10
	// maxUnclaimedPartBytes is the largest part of a stream that the memory budget ignores. It covers the parts of an
	// event stream without complete large carts.
	maxUnclaimedPartBytes = 2 * eventFlushBytes

	// http2BufferBytes is the largest response for which a handler never waits in HTTP/2, because net/http buffers it.
	http2BufferBytes = 4 << 10
	// http2StreamBytes is the memory of a stream and its goroutine while the response is unread.
	http2StreamBytes = 16 << 10
	// http2RejectionTimeout is how long the rejection of a read can stay unread, because it also uses http2StreamBytes.
	http2RejectionTimeout = time.Second
)

// opReadiness is the only probe whose response can be large. The memory budget never rejects it.
const opReadiness = "readyz"

var errResponseBudgetFull = &problems.Error{
	Code:   problems.Overloaded,
	Detail: "this node has no memory left for another response of this size. Retry later, or read less at once",
}

// memoryForResponse returns the memory that a response of the given size keeps in use. That includes the spare capacity
// of its buffer, and the values from which it was encoded.
func memoryForResponse(size int) int64 { return int64(size + size/2) }

// isRead reports whether the request changes nothing, so that it can be rejected after it was served.
func (c *call) isRead() bool {
	return c.route == nil || c.route.class == classRead || c.route.method == http.MethodGet
}

// isHTTP2 reports whether the request uses HTTP/2.
func (c *call) isHTTP2() bool { return c.loopResponse == nil && c.r.ProtoMajor == 2 }

// claimResponseMemory resizes the claim of the response to the given size in bytes. It returns the error for the client
// if the request is a read, and the budget has no room.
func (c *call) claimResponseMemory(size int) error {
	if c.BodyBudget == nil {
		return nil
	}
	if c.responseClaim == nil {
		c.responseClaim = c.BodyBudget.NewResponseClaim(c.isRead())
	}
	if !c.responseClaim.Resize(memoryForResponse(size)) {
		c.Metrics.overloadRejections.Count(overload.BodyMemory, 1)
		return errResponseBudgetFull
	}
	return nil
}

// claimMemoryForWholeResponse claims the memory that stays in use while a body of the given size is written. It returns
// the error of claimResponseMemory.
func (c *call) claimMemoryForWholeResponse(size int) error {
	// One HTTP/2 connection can leave thousands of responses unread. Operators need the internal routes even then.
	blocksStream := size > http2BufferBytes && c.isHTTP2() && (c.route == nil || c.route.class != classInternal)
	if c.loopResponse == nil && size > maxAutoContentLength { // The handler waits for the client, and keeps the request.
		size += c.body.Len()
	}
	isSmall := size <= maxUnclaimedResponseBytes && !blocksStream
	if isSmall || c.isHeadRequest || c.operationName() == opReadiness {
		c.releaseResponseClaim()
		return nil
	}
	if !blocksStream {
		return c.claimResponseMemory(size)
	}
	err := c.claimResponseMemory(size + http2StreamBytes)
	if err != nil { // If the deadline cannot be set, the server's own deadline applies.
		_ = http.NewResponseController(c.w).SetWriteDeadline(time.Now().Add(http2RejectionTimeout))
	}
	return err
}

// takeResponseClaim returns the claim of the response, or nil. The caller must release the claim.
func (r *response) takeResponseClaim() *budget.ResponseClaim {
	claim := r.responseClaim
	r.responseClaim = nil
	return claim
}

// releaseResponseClaim releases a claim that was not passed to the server.
func (r *response) releaseResponseClaim() {
	if r.responseClaim != nil {
		r.takeResponseClaim().Release()
	}
}

// writeToNetHTTP writes a body or a part of it, and then releases its claim.
func (c *call) writeToNetHTTP(body []byte) error {
	if claim := c.takeResponseClaim(); claim != nil {
		return eventloop.WriteClaimed(c.w, c.r, body, claim)
	}
	_, err := c.w.Write(body)
	return err
}

// writeStreamPart writes c.out as the next part of a stream, and empties it. After an error, the stream must end,
// because its client would otherwise miss that part.
func (c *call) writeStreamPart() error {
	part := c.out
	c.out = c.out[:0]
	if len(part) > maxUnclaimedPartBytes {
		c.out = nil // The stream must not keep the memory without a claim.
		if err := c.claimResponseMemory(len(part)); err != nil {
			return err
		}
	}
	return c.writeToNetHTTP(part)
}
