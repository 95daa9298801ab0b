package client

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"stockade/router/api"
)

// replyWithSequence reports the sequence number of the request as the available units.
func replyWithSequence(q *fakeRequest) fakeReply {
	return fakeReply{status: http.StatusOK, body: api.Availability{SKU: "demo", Status: "on_sale", Available: int64(q.sequence)}}
}

// pendingRead is a read that runs in the background.
type pendingRead struct {
	running      sync.WaitGroup
	availability *api.Availability
	err          error
}

// startRead starts a read, and lets it proceed until it waits.
func startRead(ctx context.Context, c *Client) *pendingRead {
	read := new(pendingRead)
	read.running.Go(func() { read.availability, read.err = c.Availability(ctx, "demo") })
	synctest.Wait()
	return read
}

func (read *pendingRead) wait() (*api.Availability, error) {
	read.running.Wait()
	return read.availability, read.err
}

func TestIdenticalReadsShareARequest(t *testing.T) {
	const calls = 2000
	for disableBatching, want := range map[bool]int{false: 2, true: calls} {
		f := &fakeNodes{latency: 10 * time.Millisecond, reply: replySoldOut}
		runInVirtualTime(t, Config{DisableBatching: disableBatching}, f, func(t *testing.T, c *Client) {
			burstOfRejections(t, calls, func() error { return crowdCalls["read"](t.Context(), c) })
			if got := len(f.requests()); got != want {
				t.Errorf("DisableBatching %t: got %d requests, want %d", disableBatching, got, want)
			}
			if got := len(c.sharedReads.byPath); got != 0 {
				t.Errorf("the client still tracks %d paths, want none", got)
			}
		})
	}
}

// TestReadNeverJoinsAnEarlierRequest starts reads at many points of the earlier requests, both fast and late ones.
func TestReadNeverJoinsAnEarlierRequest(t *testing.T) {
	for _, latency := range []time.Duration{10 * time.Millisecond, 3 * lateResponseDelay} {
		f := &fakeNodes{latency: latency, reply: replyWithSequence}
		runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
			var running sync.WaitGroup
			for range 200 {
				running.Go(func() {
					earlier := int64(len(f.requests()))
					if got, err := c.Availability(t.Context(), "demo"); err != nil || got.Available < earlier {
						t.Errorf("a read got request %d and %v, want none of the %d earlier requests", got.Available, err, earlier)
					}
				})
				time.Sleep(latency / 7)
			}
			running.Wait()
		})
	}
}

// TestEndOfOneReadDoesNotAffectTheOthers ends the first call of a shared request while the request is in flight.
func TestEndOfOneReadDoesNotAffectTheOthers(t *testing.T) {
	const latency = 40 * time.Millisecond
	for _, cause := range []error{context.Canceled, context.DeadlineExceeded} {
		f := &fakeNodes{latency: latency, reply: replyWithSequence}
		runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
			ctx, cancel := context.WithTimeout(t.Context(), latency)
			defer cancel()
			if errors.Is(cause, context.Canceled) {
				time.AfterFunc(latency/2, cancel)
			}
			earlier, leaving, staying := startRead(t.Context(), c), startRead(ctx, c), startRead(t.Context(), c)
			if _, err := leaving.wait(); !errors.Is(err, cause) {
				t.Errorf("the first call returned %v, want %v", err, cause)
			}
			if got, err := staying.wait(); err != nil || got.Available != 1 {
				t.Errorf("%v: the other call got request %d and %v, want the shared request", cause, got.Available, err)
			}
			earlier.running.Wait()
		})
	}
}

func TestSharedReadsHaveSeparateResults(t *testing.T) {
	reject := func(*fakeRequest) fakeReply {
		return fakeReply{status: http.StatusNotFound, body: api.Problem{Status: http.StatusNotFound, Code: "gone", Available: new(int64(1))}}
	}
	for _, reply := range []func(*fakeRequest) fakeReply{replyWithSequence, reject} {
		f := &fakeNodes{latency: time.Millisecond, reply: reply}
		runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
			unitsIn := func(read *pendingRead) *int64 {
				availability, err := read.wait()
				if failure, ok := errors.AsType[*Error](err); ok {
					return failure.Problem.Available
				}
				return &availability.Available
			}
			startRead(t.Context(), c)
			first, second := startRead(t.Context(), c), startRead(t.Context(), c)
			*unitsIn(first) = 99
			if got, requests := *unitsIn(second), len(f.requests()); got != 1 || requests != 2 {
				t.Errorf("the second call got %d units after %d requests, want 1 after 2", got, requests)
			}
		})
	}
}

// TestReadDoesNotWaitLongForAnEarlierRequest holds the first request, and adds a patient call and an impatient one.
func TestReadDoesNotWaitLongForAnEarlierRequest(t *testing.T) {
	for timeout, want := range map[time.Duration]time.Duration{DefaultTimeout: lateResponseDelay, 50 * time.Millisecond: 5 * time.Millisecond} {
		f := &fakeNodes{reply: func(q *fakeRequest) fakeReply {
			if q.sequence == 0 {
				time.Sleep(time.Second)
			}
			return replyWithSequence(q)
		}}
		runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
			defer startRead(t.Context(), c).running.Wait()
			defer startRead(t.Context(), c).running.Wait()
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			began := time.Now()
			if _, err := c.Availability(ctx, "demo"); err != nil || time.Since(began) != want {
				t.Errorf("timeout %v: got %v after %v, want success after %v", timeout, err, time.Since(began), want)
			}
		})
	}
}

func TestSharedReadOvertakesSingleReads(t *testing.T) {
	const latency = 200 * time.Millisecond
	f := &fakeNodes{latency: latency, reply: replySoldOut}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		var browsing sync.WaitGroup
		defer browsing.Wait()
		for range 20 * maxRequestsInFlight {
			browsing.Go(func() { _ = crowdCalls["browse"](t.Context(), c) })
		}
		synctest.Wait()
		defer startRead(t.Context(), c).running.Wait()
		began := time.Now()
		burstOfRejections(t, 100, func() error { return crowdCalls["read"](t.Context(), c) })
		if took := time.Since(began); took != 2*latency {
			t.Errorf("the reads took %v, want %v for the next free slot and their own request", took, 2*latency)
		}
	})
}

// TestSharedReadsOfManySKUsDoNotPileUp has more hot SKUs than slots, and responses that are slower than the sharing delay.
func TestSharedReadsOfManySKUsDoNotPileUp(t *testing.T) {
	f := &fakeNodes{latency: time.Second, reply: replyWithSequence}
	runInVirtualTime(t, Config{Timeout: 4 * time.Second}, f, func(t *testing.T, c *Client) {
		var running sync.WaitGroup
		var failures atomic.Int64
		for range 100 {
			for sku := range maxRequestsInFlight / 2 {
				running.Go(func() {
					if _, err := c.Availability(t.Context(), strconv.Itoa(sku)); err != nil {
						failures.Add(1)
					}
				})
			}
			time.Sleep(lateResponseDelay / 2)
		}
		running.Wait()
		if got := failures.Load(); got != 0 {
			t.Errorf("%d reads failed, want none", got)
		}
	})
}

func TestCloseEndsSharedReads(t *testing.T) {
	f := &fakeNodes{latency: time.Second, reply: replyWithSequence}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		reads := []*pendingRead{startRead(t.Context(), c), startRead(t.Context(), c)}
		time.Sleep(2 * lateResponseDelay)
		reads = append(reads, startRead(t.Context(), c))
		c.Close()
		for i, read := range reads {
			if _, err := read.wait(); !errors.Is(err, ErrClosed) {
				t.Errorf("read %d returned %v, want ErrClosed", i, err)
			}
		}
	})
}
