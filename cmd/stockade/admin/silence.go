package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"
)

// MaxDownloadSilence is how long the download of a backup or an export waits for the next bytes. It is long because the
// shards may need half a minute to agree on a consistent cut, and an export pauses for as long during a sale.
const MaxDownloadSilence = 2 * time.Minute

// StreamUntilSilent is like Stream, but fails if the response or its next bytes take longer than maxSilence. The
// connection itself cannot reveal a node that hangs while its machine or a proxy still responds.
func (c *Client) StreamUntilSilent(ctx context.Context, r Request, maxSilence time.Duration) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(maxSilence, func() { cancel(fmt.Errorf("no data received for %v", maxSilence)) })
	defer timer.Stop()
	body, err := c.Stream(ctx, r)
	if err != nil {
		cancel(nil)
		return nil, err
	}
	return &silenceLimitedBody{body: body, ctx: ctx, cancel: cancel, timer: timer, maxSilence: maxSilence}, nil
}

// silenceLimitedBody is a response body that cancels its request when a read takes longer than maxSilence.
type silenceLimitedBody struct {
	body       io.ReadCloser
	ctx        context.Context
	cancel     context.CancelCauseFunc
	timer      *time.Timer // It cancels ctx.
	maxSilence time.Duration
}

// Read implements io.Reader.
func (b *silenceLimitedBody) Read(p []byte) (int, error) {
	b.timer.Reset(b.maxSilence)
	n, err := b.body.Read(p)
	b.timer.Stop() // The time that the caller spends between reads is not the node's silence.
	if err != nil && !errors.Is(err, io.EOF) && b.ctx.Err() != nil {
		return n, context.Cause(b.ctx)
	}
	return n, err
}

// Close implements io.Closer.
func (b *silenceLimitedBody) Close() error {
	defer b.cancel(nil)
	return b.body.Close()
}
