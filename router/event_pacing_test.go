package router

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/suite"
	"stockade/raftfsm/events"
	"stockade/shard/shardrpc"
)

const (
	// largeOrderBytes is roughly the size of the event of one order in a pacingTest.
	largeOrderBytes = 600
	// consumerRate is how many bytes of events the consumer of a pacingTest can process per second.
	consumerRate = 20 << 20
)

// pacingTest has one shard with a backlog of events. Buyers use another router than the consumer.
type pacingTest struct {
	*eventTest
	shop   *Router
	cursor string // The start of the backlog.
}

// runPacingTest creates a backlog, and a number of bytes of events before it.
func runPacingTest(t *testing.T, earlierBytes, backlogBytes int, test func(x *pacingTest)) {
	simtime.Test(t, func(t *testing.T) {
		x := &pacingTest{eventTest: &eventTest{t: t, cluster: newFakeCluster(t, 1)}}
		x.cluster.RetainEvents(64 << 20)
		x.router = x.cluster.router(t)
		x.shop = x.cluster.router(t)
		x.advanceLogTime()
		mustCreateSKU(t, x.shop, largeOrderSKU, 1_000_000)
		x.sell(earlierBytes)
		x.cursor = x.now().cursor
		x.sell(backlogBytes)
		time.Sleep(time.Minute)
		test(x)
	})
}

var largeOrderSKU = strings.Repeat("s", 128)

func (x *pacingTest) advanceLogTime() {
	x.cluster.Mu.Lock()
	defer x.cluster.Mu.Unlock()
	x.cluster.LogTime = allocator.Millis(time.Now().UnixMilli())
}

// sell emits about a number of bytes of events.
func (x *pacingTest) sell(bytes int) {
	x.advanceLogTime()
	for range bytes / largeOrderBytes {
		order := singleRequest(largeOrderSKU, 1, strconv.FormatInt(x.reserved.Add(1), 10))
		order.BuyerID = strings.Repeat("b", 128)
		order.Reference = strings.Repeat("r", 255)
		if _, err := x.shop.Reserve(x.t.Context(), order); err != nil {
			x.t.Error(err)
		}
	}
}

// startSale emits a number of bytes of events at an interval, until it has lasted for a duration or stop is called.
func (x *pacingTest) startSale(bytes int, interval, duration time.Duration) (stop func()) {
	ctx, cancel := context.WithTimeout(x.t.Context(), duration)
	var buyers sync.WaitGroup
	buyers.Go(func() {
		for ctx.Err() == nil {
			x.sell(bytes)
			time.Sleep(interval)
		}
	})
	return func() {
		cancel()
		buyers.Wait()
	}
}

// catchUp reads the backlog until the stream is up to date, and returns the time that it took.
func (x *pacingTest) catchUp() time.Duration {
	began := time.Now()
	lastBatch := began
	ctx, cancel := context.WithTimeout(x.t.Context(), 20*time.Second)
	defer cancel()
	var last events.Position
	err := x.router.StreamEvents(ctx, EventStreamRequest{After: x.cursor}, func(batch *EventBatch) error {
		if silence := time.Since(lastBatch); silence > 2*eventPollInterval {
			x.t.Errorf("the stream was silent for %v, want a batch at every poll", silence)
		}
		lastBatch = time.Now()
		for _, p := range batch.Pages {
			if last != (events.Position{}) && p.from != last {
				x.t.Errorf("a page starts at %v, want %v", p.from, last)
			}
			last = p.next
			time.Sleep(time.Duration(p.size) * time.Second / consumerRate)
		}
		if batch.BehindSince.IsZero() {
			return errConsumerCrashed
		}
		return nil
	})
	if !errors.Is(err, errConsumerCrashed) {
		x.t.Errorf("the stream returned %v before it was up to date", err)
	}
	return time.Since(began)
}

// TestPacing reads a backlog of 4 MiB, which takes 0.2 seconds at full speed and 16 seconds at catchUpRate.
func TestPacing(t *testing.T) {
	suite.Require(t, suite.Slow)
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		bytes              int
		interval, duration time.Duration
		atLeast, atMost    time.Duration
	}{
		"no sale":                      {0, time.Second, 0, 0, 300 * ms},
		"a few orders":                 {largeOrderBytes, 100 * ms, time.Hour, 0, 300 * ms},
		"a small sale":                 {4 * largeOrderBytes, 10 * ms, time.Hour, 6000 * ms, 18000 * ms},
		"a sale faster than the limit": {catchUpRate / 50, 10 * ms, time.Hour, 3200 * ms, 18000 * ms},
		"a sale that ends":             {4 * largeOrderBytes, 10 * ms, 200 * ms, 500 * ms, 1000 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			runPacingTest(t, 1<<20, 4<<20, func(x *pacingTest) {
				defer x.startSale(c.bytes, c.interval, c.duration)()
				if took := x.catchUp(); took < c.atLeast || took > c.atMost {
					x.t.Errorf("the stream caught up in %v, want %v to %v", took, c.atLeast, c.atMost)
				}
			})
		})
	}
}

// TestExpiringEventsAreNotPaced lets the shard report that its retained events start with the backlog.
func TestExpiringEventsAreNotPaced(t *testing.T) {
	runPacingTest(t, 1<<20, 1<<20, func(x *pacingTest) {
		cursor, _ := x.router.parseCursor(x.cursor)
		at := &cursor.shards[0].position
		oldest := *at
		x.cluster.InterceptEventReads(func(r shardrpc.EventsRequest) *shardrpc.EventsResponse {
			if r.From.Before(oldest) {
				return &shardrpc.EventsResponse{NotRetained: true, Expired: true, Next: oldest}
			}
			return nil
		})
		pacer := x.router.startPacer(x.t.Context())
		defer pacer.stop()
		defer x.startSale(4*largeOrderBytes, 10*time.Millisecond, time.Hour)()
		time.Sleep(time.Second / 2)
		const retainedEntries = 1 << 20 / largeOrderBytes
		for _, percent := range []uint64{0, 8, 15} {
			at.Index = oldest.Index + retainedEntries*percent/100
			if got, want := pacer.mustWait([]*EventPage{{size: 10 << 20}}, cursor), percent > 10; got != want {
				x.t.Errorf("at %d%% of the retained events, mustWait returned %t, want %t", percent, got, want)
			}
		}
	})
}
