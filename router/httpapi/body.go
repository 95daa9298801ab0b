package httpapi

import (
	"errors"
	"io"
	"net/http"
	"os"
	"strconv"
	"time"

	"stockade/router/problems"
	"stockade/router/stockfile"
)

// This file receives request bodies from net/http, within the limits on their size, memory and duration. An event
// loop receives only bodies that are too small for the limits on size and duration to apply.

// These constants limit the size of request bodies. An exchange with two lists of 2,000 SKUs of the maximum length
// takes about 650 KiB. A full batch of one-line reservations takes about 400 KiB.
const (
	maxBodyBytes      = 64 << 10
	maxCartBodyBytes  = 1 << 20
	maxBatchBodyBytes = 4 << 20
)

const (
	// ReadTimeout limits reading a whole request, unless its body is a stock file or a backup. It allows for the
	// largest other body, 4 MiB, at 1 Mbit/s.
	ReadTimeout = 35 * time.Second
	// slowBodyTimeout limits how long a body that uses the memory budget can pause. It also limits how far the body
	// can fall behind slowBodyTimePerByte while other requests are rejected for lack of that memory.
	slowBodyTimeout = 5 * time.Second
	// slowBodyTimePerByte corresponds to 1 Mbit/s. A body that arrives at least this fast keeps its memory.
	slowBodyTimePerByte = 8 * time.Microsecond

	// http2DiscardTimeout limits how long an HTTP/2 response waits for the end of an unread body. The protocol allows
	// an earlier response, but some versions of curl report it as incomplete.
	http2DiscardTimeout = 2 * time.Second

	// maxBodyReadBytes limits one read, because a read of a chunked body returns only when its buffer is full.
	maxBodyReadBytes = 32 << 10
	// initialChunkedBodyBytes is the first buffer size for a body of unknown length.
	initialChunkedBodyBytes = 1 << 10
	// maxAutoDiscardBytes is the size of an unread body that net/http discards by itself with HTTP/1.
	maxAutoDiscardBytes = 256 << 10
)

var (
	errBodyBudgetFull = &problems.Error{
		Code: problems.Overloaded,
		Detail: "this node has no memory left for another request of this size. Nothing was changed. " +
			"Retry later, or send smaller requests",
	}
	errBodyTooSlow = &problems.Error{
		Code: problems.DeadlineExceeded,
		Detail: "the request body arrived too slowly. Nothing was changed. " +
			"Retry on a faster connection, or send smaller requests",
	}
	errBodyTooLarge = errors.New("the body is too large")
)

// bodyLimit returns the size of the largest body that the route accepts.
func (r *route) bodyLimit() int64 {
	switch {
	case r.acceptsLines:
		return maxCartBodyBytes
	case r.body == bodyBatch:
		return maxBatchBodyBytes
	case r.body == bodyStockFile:
		return stockfile.MaxBytes
	}
	return maxBodyBytes
}

// receiveBody reads the body into c.body, and claims its memory. If that fails, it records the reason for validationError
// and returns false.
func (c *call) receiveBody() bool {
	if c.r == nil { // ServeAsync has filled c.body.
		return c.claimMemoryForLoopBody()
	}
	err := c.receiveBodyWithinLimits()
	if err == nil {
		return true
	}
	limit := c.route.bodyLimit()
	switch {
	case errors.Is(err, errBodyBudgetFull), errors.Is(err, errBodyTooSlow):
		c.bodyRejection = err
	case !errors.Is(err, errBodyTooLarge):
		c.addBodyError("could not be read completely")
	case c.route.body == bodyStockFile:
		c.addBodyError("exceeds the limit of " + strconv.FormatInt(limit>>20, 10) +
			" MiB: use stockade sku import, which sends large files in parts")
	default:
		c.addBodyError("exceeds the limit of " + strconv.FormatInt(limit, 10) + " bytes")
	}
	return false
}

// maxUnclaimedLoopBodyBytes is the largest body from an event loop that the memory budget ignores. Small requests
// therefore take no lock, and are served even if the budget is used up.
const maxUnclaimedLoopBodyBytes = 8 << 10

// claimMemoryForLoopBody claims the memory for a body that an event loop has received. If that fails, it records the reason for
// validationError and returns false.
func (c *call) claimMemoryForLoopBody() bool {
	if c.body.Len() > maxUnclaimedLoopBodyBytes {
		c.bodyRejection = c.claimMemory(c.route.body.estimateFromContent(c.body.Bytes()))
	}
	return c.bodyRejection == nil
}

// receiveBodyWithinLimits implements receiveBody. It claims memory before it allocates a buffer: once for a body of
// known length, and in growing steps for any other body.
func (c *call) receiveBodyWithinLimits() error {
	limit := c.route.bodyLimit()
	size := c.r.ContentLength
	if size > limit {
		return errBodyTooLarge
	}
	if size < 0 {
		size = initialChunkedBodyBytes
	}
	c.bodyClaim = c.BodyBudget.NewClaim()
	for ; !c.hasWholeBody; size = min(2*size+1, limit) {
		if !c.bodyClaim.Resize(c.route.body.estimateFromSize(size)) {
			return c.rejectAtBodyBudget()
		}
		if err := c.receiveBodyUpTo(int(size) + 1); err != nil { // The extra byte shows whether the body continues.
			return err
		}
		if int64(c.body.Len()) > limit {
			return errBodyTooLarge
		}
	}
	if !c.bodyClaim.Resize(c.route.body.estimateFromContent(c.body.Bytes())) {
		return c.rejectAtBodyBudget()
	}
	return nil
}

// receiveBodyUpTo reads until c.body has the given size or the body ends.
func (c *call) receiveBodyUpTo(size int) error {
	c.body.Grow(size - c.body.Len())
	for c.body.Len() < size && !c.hasWholeBody {
		if err := c.limitNextBodyRead(); err != nil {
			return err
		}
		free := c.body.AvailableBuffer()[:min(size-c.body.Len(), maxBodyReadBytes)]
		n, err := c.r.Body.Read(free)
		c.body.Write(free[:n])
		switch {
		case err == io.EOF:
			c.hasWholeBody = true
		case errors.Is(err, os.ErrDeadlineExceeded) && c.bodyClaim.IsCounted():
			return errBodyTooSlow
		case err != nil:
			return err
		}
	}
	return nil
}

// limitNextBodyRead sets the deadline for the next read of a body that uses the memory budget. It returns an error if
// the body is slow and keeps other requests out. Otherwise, a slow body can continue.
func (c *call) limitNextBodyRead() error {
	if !c.bodyClaim.IsCounted() {
		return nil
	}
	startedAt := c.record.startedAt
	nextByteDueAt := startedAt.Add(slowBodyTimeout + time.Duration(c.body.Len())*slowBodyTimePerByte)
	if c.bodyClaim.HasBlockedOthersSince(nextByteDueAt) {
		return errBodyTooSlow
	}
	// If a deadline cannot be set, the next read or write reports the broken connection.
	connection := http.NewResponseController(c.w)
	timeout := time.Since(startedAt) + slowBodyTimeout
	if c.route.body != bodyStockFile {
		timeout = min(timeout, ReadTimeout)
	} else if timeout > ReadTimeout { // The upload could outlast the server's write timeout too.
		_ = connection.SetWriteDeadline(startedAt.Add(timeout + streamIdleTimeout))
	}
	_ = connection.SetReadDeadline(startedAt.Add(timeout))
	return nil
}

// mayHaveBodyOver reports whether a request's body is larger than the given size, or has an unknown length.
func mayHaveBodyOver(r *http.Request, bytes int64) bool {
	return r.ContentLength < 0 || r.ContentLength > bytes
}

// closeIfBodyIsUnread makes an error response close its HTTP/1 connection if the client may still be sending a large
// body. A client that sees the response can then stop sending.
func (c *call) closeIfBodyIsUnread() {
	if c.r != nil && c.r.ProtoMajor == 1 && !c.hasWholeBody && mayHaveBodyOver(c.r, maxAutoDiscardBytes) {
		c.closesConnection = true
		c.setHeader("Connection", "close")
	}
}

// discardUnreadBody discards the rest of a large body after the handler has finished. Otherwise, a client that is
// still sending could get a network error instead of the response.
func discardUnreadBody(w http.ResponseWriter, r *http.Request) {
	var timeout time.Duration
	switch {
	case r.ProtoMajor == 1 && mayHaveBodyOver(r, maxAutoDiscardBytes) && w.Header().Get("Connection") == "close":
		timeout = ReadTimeout
		_ = http.NewResponseController(w).Flush()
	case r.ProtoMajor == 2 && mayHaveBodyOver(r, maxBodyBytes):
		timeout = http2DiscardTimeout
	default:
		return
	}
	// After an error, net/http closes the connection or resets the stream.
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(timeout))
	_, _ = io.Copy(io.Discard, r.Body)
}
