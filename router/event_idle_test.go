package router

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"stockade/shard/shardrpc"
)

// startStream starts a stream at the current end, and returns the number of events that it has received so far.
func (x *eventTest) startStream() (received *atomic.Int64, stop func()) {
	received = new(atomic.Int64)
	ctx, cancel := context.WithCancel(x.t.Context())
	var stream sync.WaitGroup
	stream.Go(func() {
		_ = x.router.StreamEvents(ctx, EventStreamRequest{}, func(batch *EventBatch) error {
			if !batch.BehindSince.IsZero() && ctx.Err() == nil { // The cancellation can fail a read.
				x.t.Errorf("the stream is behind since %v, want it up to date", batch.BehindSince)
			}
			for _, p := range batch.Pages {
				received.Add(int64(len(p.Events)))
			}
			return nil
		})
	})
	return received, func() {
		cancel()
		stream.Wait()
	}
}

func TestIdleStreamsRarelyRead(t *testing.T) {
	runEventTest(t, func(x *eventTest) {
		const streams, seconds = 5, 20
		var reads atomic.Int64
		x.cluster.InterceptEventReads(func(shardrpc.EventsRequest) *shardrpc.EventsResponse {
			reads.Add(1)
			return nil
		})
		for range streams {
			_, stop := x.startStream()
			x.t.Cleanup(stop)
		}
		time.Sleep(seconds * time.Second)
		if got, limit := reads.Load(), int64(2*streams*seconds*len(x.cluster.Ledgers)); got > limit {
			x.t.Errorf("%d idle streams read %d times in %d seconds, want at most %d", streams, got, seconds, limit)
		}
	})
}

// TestEventWakesIdleStream also ends the stream that has started to watch the shards.
func TestEventWakesIdleStream(t *testing.T) {
	runEventTest(t, func(x *eventTest) {
		_, stopFirst := x.startStream()
		time.Sleep(idlePollInterval / 3)
		received, stop := x.startStream()
		defer stop()
		for order := range int64(6) {
			if order == 3 {
				stopFirst()
			}
			time.Sleep(2*idlePollInterval + idlePollInterval/5)
			x.reserve(1)
			time.Sleep(2 * eventPollInterval)
			if got := received.Load(); got != order+1 {
				x.t.Errorf("the stream has %d events, want %d", got, order+1)
			}
		}
	})
}
