package client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"
)

// TestCancellationWithCause cancels a call in flight as errgroup does. The error must match context.Canceled, as it does
// in a batch, although net/http reports only the cause.
func TestCancellationWithCause(t *testing.T) {
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // The server notices a disconnect only after it has read the body.
		cancel(errors.New("another task failed"))
		<-r.Context().Done()
	}))
	defer server.Close()
	c := newRealTimeClient(t, server.URL)
	if _, err := c.Reserve(ctx, "", reserveOneUnit); !errors.Is(err, context.Canceled) || !errors.Is(err, ErrUnknown) {
		t.Errorf("Reserve returned %v, want context.Canceled and ErrUnknown", err)
	}
}

// TestDefaultTimeoutEndsEveryWait has calls that wait in a queue, in a batch, for a shared read, and for their own
// request. The later calls reuse the timers of the earlier ones.
func TestDefaultTimeoutEndsEveryWait(t *testing.T) {
	const timeout = time.Second
	for name, call := range crowdCalls {
		f := new(fakeNodes)
		f.frozen.Store("n1:1")
		runInVirtualTime(t, Config{Timeout: timeout}, f, func(t *testing.T, c *Client) {
			allowOneBatchInFlight(c)
			var calls sync.WaitGroup
			for range 200 {
				calls.Go(func() {
					startedAt := time.Now()
					err := call(t.Context(), c)
					if took := time.Since(startedAt); err == nil || took > timeout {
						t.Errorf("%s: a call returned %v after %v, want an error within %v", name, err, took, timeout)
					}
				})
				time.Sleep(timeout / 70)
			}
			calls.Wait()
		})
	}
}
