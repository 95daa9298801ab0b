package shardrpc

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
)

const slowReadTime = 50 * time.Millisecond

// startSlowReader serves a node that needs slowReadTime to read a reservation, buckets or events.
func startSlowReader(t *testing.T) (*testServer, *Client) {
	t.Helper()
	server := startServer(t, &fakeNode{
		status: leaderStatus("n1", 1, 0),
		reservation: func(ReservationRequest) (ReservationResponse, error) {
			time.Sleep(slowReadTime)
			return ReservationResponse{}, nil
		},
		events: func(EventsRequest, func([]byte) error) (EventsResponse, error) {
			time.Sleep(slowReadTime)
			return EventsResponse{}, nil
		},
		buckets: func(BucketsRequest) ([]BucketResponse, error) {
			time.Sleep(slowReadTime)
			return nil, nil
		},
	})
	return server, waitConnected(t, server.client(t, "n1"))
}

func TestReadsShareConnections(t *testing.T) {
	for name, tc := range map[string]struct {
		class    allocator.Class
		timeout  time.Duration
		maxConns int
	}{
		"a crowd":               {allocator.ClassRead, time.Minute, maxCrowdReadConns},
		"a crowd that gives up": {allocator.ClassRead, slowReadTime * 3 / 4, maxCrowdReadConns},
		"actions":               {allocator.ClassAction, time.Minute, maxUrgentReadConns},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				server, c := startSlowReader(t)
				check := func(_ any, err error) {
					if wantErr := tc.timeout < slowReadTime; (err != nil) != wantErr {
						t.Errorf("a read returned %v, want an error: %v", err, wantErr)
					}
				}
				for range 3 {
					ctx, cancel := context.WithTimeout(WithClass(t.Context(), tc.class), tc.timeout)
					var readers sync.WaitGroup
					for range 150 {
						readers.Go(func() { check(c.ReadReservation(ctx, ReservationRequest{})) })
						readers.Go(func() { check(c.ReadBuckets(ctx, BucketsRequest{SKU: "mug", Strong: true})) })
					}
					readers.Wait()
					cancel()
					time.Sleep(slowReadTime)
				}
				server.expectHTTPConns(t, tc.maxConns)
			})
		})
	}
}

func TestCrowdDoesNotDelayUrgentReads(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		_, c := startSlowReader(t)
		var pollers sync.WaitGroup
		defer pollers.Wait()
		for range 5 * maxCrowdReadConns {
			pollers.Go(func() { _, _ = c.ReadReservation(WithClass(t.Context(), allocator.ClassRead), ReservationRequest{}) })
		}
		synctest.Wait()
		for name, ctx := range map[string]context.Context{
			"an internal read":    t.Context(),
			"a step of an action": WithClass(WithClass(t.Context(), allocator.ClassAction), allocator.ClassRead),
		} {
			began := time.Now()
			_, err := c.ReadReservation(ctx, ReservationRequest{})
			if took := time.Since(began); err != nil || took >= 2*slowReadTime {
				t.Errorf("%s returned %v after %v, want success after %v", name, err, took, slowReadTime)
			}
		}
	})
}

func TestEventStreamsKeepTheirConnections(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const streams = 256
		server, c := startSlowReader(t)
		for range 2 {
			var readers sync.WaitGroup
			for range streams {
				readers.Go(func() {
					if _, err := c.ReadEvents(t.Context(), EventsRequest{}, nil); err != nil {
						t.Errorf("ReadEvents returned %v, want success", err)
					}
				})
			}
			readers.Wait()
			synctest.Wait()
		}
		server.expectHTTPConns(t, streams)
	})
}

// expectHTTPConns checks that a client has opened at most limit connections, besides the one for proposals.
func (w *testServer) expectHTTPConns(t *testing.T, limit int) {
	t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	if opened := len(w.conns) - 1; opened > limit {
		t.Errorf("the reads opened %d connections, want at most %d", opened, limit)
	}
}
