package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"stockade/internal/sleep"
	"stockade/router/problems"
)

const (
	// maxSmallBodyBytes is the size up to which a node always has memory for a JSON body.
	maxSmallBodyBytes = 8 << 10

	// maxMemoryWait limits how long a large request is retried while other requests use the node's memory.
	maxMemoryWait       = time.Minute
	memoryRetryInterval = time.Second
)

// sendWithRetries sends a request to one base URL. It retries a large request while the node is overloaded, because
// one large import can use the node's memory for such requests. A request that was rejected as overloaded has no
// effect. A body that is streamed from a file is sent only once.
func (c *Client) sendWithRetries(ctx context.Context, base string, r Request) (io.ReadCloser, error) {
	req, err := newRequest(ctx, base, r)
	if err != nil {
		return nil, fmt.Errorf("cannot create the request: %w", err)
	}
	if req.GetBody == nil || req.ContentLength <= maxSmallBodyBytes {
		return c.send(req, base, r)
	}
	giveUpAt := time.Now().Add(maxMemoryWait)
	for {
		attempt := req.Clone(ctx)
		attempt.Body, _ = req.GetBody() // This cannot fail for a body in memory.
		response, err := c.send(attempt, base, r)
		problem, isProblem := errors.AsType[*Problem](err)
		isOverloaded := isProblem && problem.Code == problems.Overloaded
		if !isOverloaded || time.Now().After(giveUpAt) || !sleep.For(ctx, memoryRetryInterval) {
			return response, err
		}
	}
}
