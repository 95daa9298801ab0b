package client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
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
