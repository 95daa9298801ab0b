package peerhttp

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
)

// TestAbandonedRequestFreesItsTurn checks that a request without a response blocks neither its caller nor the pool.
func TestAbandonedRequestFreesItsTurn(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		mux := http.NewServeMux()
		Handle(mux, "/echo", func(_ context.Context, s string) (string, error) { return s, nil })
		Handle(mux, "/wait", func(ctx context.Context, _ string) (string, error) {
			<-ctx.Done()
			return "", ctx.Err()
		})
		pool := NewPool(1, startServer(t, mux))
		defer pool.CloseIdleConnections()

		const patience = time.Second
		impatient, giveUp := context.WithCancel(t.Context())
		time.AfterFunc(patience, giveUp)
		began := time.Now()
		_, err := CallPooled[string](impatient, t.Context(), pool, "/wait", "")
		if took := time.Since(began); !errors.Is(err, context.Canceled) || took != patience {
			t.Errorf("the abandoned call returned %v after %v, want Canceled after %v", err, took, patience)
		}

		began = time.Now()
		got, err := CallPooled[string](t.Context(), t.Context(), pool, "/echo", "a")
		if took := time.Since(began); got != "a" || took != abandonedRequestTimeout {
			t.Errorf("the next call returned %q and %v after %v, want a response after %v", got, err, took, abandonedRequestTimeout)
		}
	})
}
