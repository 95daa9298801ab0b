package router

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/fakeshards"
	"stockade/internal/testutil/simtime"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

// waits is a request for a unit that may wait.
func waits(wait time.Duration, key string) api.ReserveBatchItem {
	req := one("a", 1, key)
	req.WaitMS = wait.Milliseconds()
	return req
}

// TestWaitAndDeadline: a request's deadline limits its wait, with time left for a refusal.
// Without a deadline the default timeout is added to the wait.
func TestWaitAndDeadline(t *testing.T) {
	for _, row := range []struct {
		timeout, wait   time.Duration // timeout 0: none
		deadline, until time.Duration
	}{
		{0, 0, 2 * time.Second, 0},
		{0, time.Second, 3 * time.Second, time.Second},
		{0, MaxWait, 32 * time.Second, MaxWait},
		{0, time.Millisecond, 2001 * time.Millisecond, time.Millisecond},
		{10 * time.Second, time.Second, 10 * time.Second, time.Second},
		{10 * time.Second, MaxWait, 10 * time.Second, 9500 * time.Millisecond},
		{time.Second, time.Second, time.Second, 750 * time.Millisecond},
		{10 * time.Second, 0, 10 * time.Second, 0},
	} {
		for _, batch := range []bool{false, true} {
			simtime.Test(t, func(t *testing.T) {
				c := newFakeCluster(t, 1)
				r := c.router(t)
				put(t, r, "a", 10)
				synctest.Wait()
				began := time.Now()
				var got *shardrpc.Proposal
				c.Misbehave(func(p *shardrpc.Proposal) fakeshards.Fault { got = p; return fakeshards.Fine })
				ctx := t.Context()
				if row.timeout != 0 {
					var cancel context.CancelFunc
					ctx, cancel = context.WithTimeout(ctx, row.timeout)
					defer cancel()
				}
				var err error
				if batch {
					// Items of a batch have separate waits.
					var out []Outcome
					out, err = r.ReserveBatch(ctx, []api.ReserveBatchItem{waits(MaxWait, "other"), waits(row.wait, "k")})
					err = errors.Join(err, out[1].Err)
				} else {
					_, err = r.Reserve(ctx, waits(row.wait, "k"))
				}
				if err != nil {
					t.Fatal(err)
				}
				// The dispatcher passes on a slightly earlier deadline.
				if d := got.Deadline.Sub(began); d > row.deadline || d < row.deadline-60*time.Millisecond {
					t.Errorf("%+v: the deadline is in %v", row, d)
				}
				until := time.Duration(0)
				if !got.WaitUntil.IsZero() {
					until = got.WaitUntil.Sub(began)
				}
				if until != row.until {
					t.Errorf("%+v: waits for %v", row, until)
				}
			})
		}
	}
}

// TestWaitIsNoPartOfTheRequest: a retry with the same key may have another wait.
func TestWaitIsNoPartOfTheRequest(t *testing.T) {
	c := newFakeCluster(t, 4)
	r := c.router(t)
	put(t, r, "a", 5)
	first := reserve(t, r, waits(MaxWait, "k"))
	again := reserve(t, r, waits(0, "k"))
	if !again.Replayed || again.Reservation.ID != first.Reservation.ID {
		t.Errorf("first %+v, again %+v", first, again)
	}
}

// inLine starts requests that wait until the cluster releases them, and returns when all
// have arrived.
func inLine(ctx context.Context, t *testing.T, c *fakeCluster, r *Router, keys ...string) chan error {
	t.Helper()
	c.Misbehave(func(p *shardrpc.Proposal) fakeshards.Fault {
		if p.WaitUntil.IsZero() {
			return fakeshards.Fine
		}
		return fakeshards.Hold
	})
	ended := make(chan error, len(keys))
	for _, key := range keys {
		go func() {
			_, err := r.Reserve(ctx, waits(MaxWait, key))
			ended <- err
		}()
	}
	settle()
	return ended
}

// settle lets everything arrive, in virtual time. synctest.Wait is not enough, because the
// first node asked may not lead, and the next may be asked after a pause.
func settle() {
	time.Sleep(time.Second)
	synctest.Wait()
}

// TestWhoWaitsTakesNobodysPlace: waiting requests have a limit of their own. Beyond it they
// are refused at once, and others are served.
func TestWhoWaitsTakesNobodysPlace(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 2)
		r := c.router(t, func(r *Router) { r.limit, r.core.waiting.limit = 1, 3 })
		put(t, r, "a", 10)
		ended := inLine(t.Context(), t, c, r, "1", "2", "3")
		var u *Unavailable
		if _, err := r.Reserve(t.Context(), waits(time.Second, "4")); !errors.As(err, &u) || !u.Waiting || !u.Local {
			t.Errorf("one too many in line: %v", err)
		}
		_, err := r.ReserveBatch(t.Context(), []api.ReserveBatchItem{waits(time.Second, "5"), one("a", 1, "6")})
		if u = nil; !errors.As(err, &u) || !u.Waiting {
			t.Errorf("a batch with one too many in line: %v", err)
		}
		reserve(t, r, one("a", 1, "7"))
		if got := metricValue(r.metrics.waiting); got != 3 {
			t.Errorf("%v wait, by the metrics", got)
		}
		c.Release()
		for range 3 {
			if err := <-ended; err != nil {
				t.Error(err)
			}
		}
		c.Misbehave(nil)
		reserve(t, r, waits(time.Second, "8"))
		if living, open := r.waiting.living.Load(), r.waiting.open.Load(); living != 0 || open != 0 || metricValue(r.metrics.waiting) != 0 {
			t.Errorf("%d requests and %d proposals wait in the end", living, open)
		}
	})
}

// TestClientThatLeavesTheLine: its place is free at once. A reservation that it gets later
// is canceled if it has no key, and kept otherwise.
func TestClientThatLeavesTheLine(t *testing.T) {
	for _, key := range []string{"", "key"} {
		for _, batch := range []bool{false, true} {
			t.Run(fmt.Sprintf("key %q, batch %v", key, batch), func(t *testing.T) {
				simtime.Test(t, func(t *testing.T) { clientLeaves(t, key, batch) })
			})
		}
	}
}

func clientLeaves(t *testing.T, key string, batch bool) {
	c := newFakeCluster(t, 1)
	r := c.router(t, func(r *Router) { r.core.waiting.limit = 1 })
	put(t, r, "a", 10)
	ctx, leave := context.WithCancel(t.Context())
	var ended chan error
	if batch {
		inLine(ctx, t, c, r) // none yet
		ended = make(chan error, 1)
		go func() {
			out, err := r.ReserveBatch(ctx, []api.ReserveBatchItem{waits(MaxWait, key)})
			ended <- errors.Join(err, out[0].Err)
		}()
		settle()
	} else {
		ended = inLine(ctx, t, c, r, key)
	}
	leave()
	var unknown *UnknownOutcome
	if err := <-ended; !errors.As(err, &unknown) {
		t.Errorf("who left was told %v", err)
	}
	if living, open := r.waiting.living.Load(), r.waiting.open.Load(); living != 0 || open != 1 {
		t.Errorf("%d requests and %d proposals wait", living, open)
	}
	next := inLine(t.Context(), t, c, r, "next") // there is room again
	c.Release()
	if err := <-next; err != nil {
		t.Errorf("the next in line: %v", err)
	}
	synctest.Wait()
	want := allocator.Quantity(2) // the next one's, and the one left behind
	if key == "" {
		want = 1
	}
	if got := c.Reserved("a"); got != want {
		t.Errorf("%d units are reserved, want %d", got, want)
	}
	if got := metricValue(r.metrics.abandoned); (got == 1) != (key == "") {
		t.Errorf("%v were given back", got)
	}
	if open := r.waiting.open.Load(); open != 0 {
		t.Errorf("%d proposals wait in the end", open)
	}
}

// TestClientsThatComeAndGoDoNotFillTheLines: the proposals that they leave behind are
// limited.
func TestClientsThatComeAndGoDoNotFillTheLines(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const limit = 4
		c := newFakeCluster(t, 1)
		r := c.router(t, func(r *Router) { r.core.waiting.limit = limit })
		put(t, r, "a", 100)
		admitted := 0
		for i := range 5 * limit {
			ctx, leave := context.WithCancel(t.Context())
			ended := inLine(ctx, t, c, r, fmt.Sprint(i))
			leave()
			var u *Unavailable
			if err := <-ended; !errors.As(err, &u) {
				admitted++
			}
		}
		if admitted != 2*limit {
			t.Errorf("%d proposals were left in the lines, the bound is %d", admitted, 2*limit)
		}
		c.Release()
	})
}

// TestBatchKnowsWhatCameBeforeTheClientLeft: answered items keep their answers, the others
// are unknown.
func TestBatchKnowsWhatCameBeforeTheClientLeft(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 2)
		r := c.router(t)
		put(t, r, "a", 10)
		inLine(t.Context(), t, c, r)
		ctx, leave := context.WithCancel(t.Context())
		got := make(chan []Outcome, 1)
		go func() {
			out, _ := r.ReserveBatch(ctx, []api.ReserveBatchItem{one("a", 1, "now"), waits(MaxWait, "later")})
			got <- out
		}()
		settle()
		leave()
		out := <-got
		var unknown *UnknownOutcome
		if out[0].Err != nil || !errors.As(out[1].Err, &unknown) {
			t.Errorf("%v, %v", out[0].Err, out[1].Err)
		}
		c.Release()
	})
}

// TestBatchIsNotTriedOnForWhoHasLeft: another router may have told the client that nothing
// was done, so no attempt may follow.
func TestBatchIsNotTriedOnForWhoHasLeft(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 1)
		r := c.router(t)
		put(t, r, "a", 10)
		c.Misbehave(fakeshards.Always(fakeshards.LostRequest))
		ctx, leave := context.WithCancel(t.Context())
		got := make(chan []Outcome, 1)
		go func() { out, _ := r.ReserveBatch(ctx, []api.ReserveBatchItem{one("a", 1, "k")}); got <- out }()
		<-time.After(300 * time.Millisecond)
		leave()
		var unknown *UnknownOutcome
		if out := <-got; !errors.As(out[0].Err, &unknown) {
			t.Errorf("got %v", out[0].Err)
		}
		before := c.Commands()
		c.Misbehave(fakeshards.Always(fakeshards.Fine))
		<-time.After(5 * time.Second)
		if after := c.Commands(); after != before {
			t.Error("it was done after its client had left")
		}
	})
}
