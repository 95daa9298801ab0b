package e2e

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"stockade/internal/sleep"
)

// loadSchedule decides when a load sends its requests. It calls send until ctx ends, and returns when all calls have
// returned.
type loadSchedule func(ctx context.Context, send func())

func noLoad(context.Context, func()) {}

// atRate starts a fixed number of requests per second, however long they take, so that an outage does not hide
// latencies. The timeout of a request limits the number in progress.
func atRate(perSecond int) loadSchedule {
	return func(ctx context.Context, send func()) {
		var running sync.WaitGroup
		for due := time.Now(); ctx.Err() == nil; sleep.For(ctx, time.Until(due)) {
			running.Go(send)
			due = due.Add(time.Second / time.Duration(perSecond))
		}
		running.Wait()
	}
}

// fromCallers sends requests from a fixed number of callers. Each caller waits for its response, and then pauses.
func fromCallers(callers int, pause time.Duration) loadSchedule {
	return func(ctx context.Context, send func()) {
		var running sync.WaitGroup
		for range callers {
			running.Go(func() {
				for ctx.Err() == nil {
					send()
					time.Sleep(pause)
				}
			})
		}
		running.Wait()
	}
}

// atFullSpeed keeps enough requests in progress to saturate a cluster.
var atFullSpeed = fromCallers(256, 0)

// limitedTo returns a schedule that ends by itself after the given number of requests.
func (s loadSchedule) limitedTo(requests int) loadSchedule {
	return func(ctx context.Context, send func()) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		var started atomic.Int64
		s(ctx, func() {
			if started.Add(1) > int64(requests) {
				cancel()
				return
			}
			send()
		})
	}
}

// loadRun is one period of load. Read its results after stop or wait has returned.
type loadRun struct {
	cancel   context.CancelFunc
	done     chan struct{}
	duration time.Duration

	mu           sync.Mutex
	succeeded    int
	failed       int
	firstErr     error
	lastSuccess  time.Time
	longestPause time.Duration // The longest time without a successful request.
	microseconds *hdrhistogram.Histogram
}

// startLoad calls request on a schedule, with consecutive numbers from 0, until the run is stopped or the schedule ends.
func startLoad(schedule loadSchedule, request func(number int) error) *loadRun {
	began := time.Now()
	ctx, cancel := context.WithCancel(context.Background())
	run := &loadRun{
		cancel:       cancel,
		done:         make(chan struct{}),
		lastSuccess:  began,
		microseconds: hdrhistogram.New(1, time.Hour.Microseconds(), 3),
	}
	go func() {
		defer close(run.done)
		defer cancel()
		var started atomic.Int64
		schedule(ctx, func() {
			sent := time.Now()
			err := request(int(started.Add(1) - 1))
			run.record(time.Since(sent), err)
		})
		run.duration = time.Since(began)
	}()
	return run
}

// wait waits until the schedule has ended and all requests have returned.
func (r *loadRun) wait() { <-r.done }

// stop ends the schedule, and waits for the requests in progress. It may be called repeatedly.
func (r *loadRun) stop() {
	r.cancel()
	r.wait()
}

// stopAfter calls during, and then stops the load, even if during calls t.Fatal.
func (r *loadRun) stopAfter(during func()) {
	defer r.stop()
	during()
}

func (r *loadRun) record(took time.Duration, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.longestPause = max(r.longestPause, time.Since(r.lastSuccess))
	if err != nil {
		r.failed++
		r.firstErr = cmp.Or(r.firstErr, err)
		return
	}
	r.succeeded++
	r.lastSuccess = time.Now()
	_ = r.microseconds.RecordValue(took.Microseconds()) // The timeout of a request keeps the value in range.
}

// expectNoFailures fails the test if a request has failed. The description names the requests, such as "checkouts".
func (r *loadRun) expectNoFailures(t *testing.T, description string) {
	t.Helper()
	if r.failed > 0 {
		t.Errorf("%d of %d %s failed, want 0; the first error is: %v", r.failed, r.failed+r.succeeded, description, r.firstErr)
	}
}

func (r *loadRun) perSecond() float64 { return float64(r.succeeded) / r.duration.Seconds() }

// latency returns a percentile of the durations of the successful requests.
func (r *loadRun) latency(percentile float64) time.Duration {
	return time.Duration(r.microseconds.ValueAtQuantile(percentile)) * time.Microsecond
}
