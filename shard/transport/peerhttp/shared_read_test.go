package peerhttp

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"stockade/internal/testutil/simtime"
)

// TestWaitingReadsShareALaterRequest starts four identical reads on one connection. The server numbers its requests.
func TestWaitingReadsShareALaterRequest(t *testing.T) {
	for name, tc := range map[string]struct {
		secondTimeout time.Duration
		want          []int64 // It has 0 for a read that fails.
	}{
		"all are patient":     {time.Minute, []int64{1, 2, 2, 2}},
		"a waiter gives up":   {500 * time.Millisecond, []int64{1, 0, 2, 2}},
		"the sender gives up": {1500 * time.Millisecond, []int64{1, 0, 2, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				var requests atomic.Int64
				mux := http.NewServeMux()
				Handle(mux, "/read", func(context.Context, string) (int64, error) {
					defer time.Sleep(time.Second)
					return requests.Add(1), nil
				})
				pool := NewPool(1, startServer(t, mux))
				defer pool.CloseIdleConnections()

				got := make([]int64, len(tc.want))
				var readers sync.WaitGroup
				for i, timeout := range []time.Duration{time.Minute, tc.secondTimeout, time.Minute, time.Minute} {
					readers.Go(func() {
						ctx, cancel := context.WithTimeout(t.Context(), timeout)
						defer cancel()
						got[i], _ = CallShared[int64](ctx, t.Context(), pool, "/read", "mug")
					})
					synctest.Wait()
				}
				readers.Wait()
				if left := len(pool.unsent.byKey); !slices.Equal(got, tc.want) || left != 0 {
					t.Errorf("the reads got the responses %v and left %d entries, want %v and none", got, left, tc.want)
				}
			})
		})
	}
}
