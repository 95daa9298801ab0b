package shardrpc

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
)

// TestEveryAttemptMayWaitInLine: every attempt must have the time that the proposal may
// wait for units.
func TestEveryAttemptMayWaitInLine(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		until := time.Now().Add(300 * time.Millisecond)
		var seen []time.Time
		answer := func(responses ...Response) func(*Proposal) {
			s := &script{answers: responses}
			return func(p *Proposal) {
				seen = append(seen, p.WaitUntil)
				s.propose(p)
			}
		}
		d := cluster(t, map[NodeID]*fakeNode{
			"n1": {status: leads("n1", 1, 0), propose: answer(no(ReasonNotReady), lost, toN2)},
			"n2": {status: leads("n2", 0), propose: answer(applied)},
		})
		got := newCollected(t)
		p := got.proposal("x", time.Second)
		p.WaitUntil = until
		d.Propose(p)
		got.next()
		if len(seen) != 4 {
			t.Fatalf("%d attempts: %v", len(seen), seen)
		}
		for i, at := range seen {
			if !at.Equal(until) {
				t.Errorf("attempt %d may wait until %v, not %v", i, at, until)
			}
		}
	})
}

// TestWhoWaitsIsToldOverTheWire: the duration is sent, and becomes a time again.
func TestWhoWaitsIsToldOverTheWire(t *testing.T) {
	got := make(chan time.Time, 1)
	node := &fakeNode{status: leads("n1", 1, 0), propose: func(p *Proposal) {
		got <- p.WaitUntil
		p.Done(Response{Outcome: Applied})
	}}
	c := connected(t, serve(t, node).client(t, "n1"))
	p := newCollected(t).proposal("x", time.Minute)
	p.WaitUntil = time.Now().Add(10 * time.Second)
	c.Propose(p)
	if at := <-got; at.Sub(p.WaitUntil).Abs() > 5*time.Second {
		t.Errorf("waits until %v, not %v", at, p.WaitUntil)
	}
	again := newCollected(t).proposal("y", time.Minute)
	again.WaitUntil = time.Now().Add(-time.Second) // already over, as may happen at a second attempt
	c.Propose(again)
	if at := <-got; !at.IsZero() {
		t.Errorf("the wait is over, and the node was told to wait until %v", at)
	}
}

// TestDoEndsWithItsContext: after a cancellation the outcome is unknown; at the deadline
// the proposal's own outcome is better than the context's error.
func TestDoEndsWithItsContext(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		held := make(chan *Proposal, 1)
		d := cluster(t, map[NodeID]*fakeNode{"n1": {status: leads("n1", 1, 0), propose: func(p *Proposal) { held <- p }}})
		do := func(ctx context.Context) chan Response {
			got := make(chan Response, 1)
			go func() { got <- d.Do(ctx, 0, []byte("x")) }()
			return got
		}
		got := do(t.Context())
		(<-held).Done(applied)
		if r := <-got; r.Outcome != Applied {
			t.Errorf("waited: %+v", r)
		}
		ctx, leave := context.WithCancel(t.Context())
		got = do(ctx)
		p := <-held
		leave()
		if r := <-got; r.Outcome != Unknown {
			t.Errorf("left: %+v", r)
		}
		p.Done(applied)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		got = do(ctx)
		<-held
		if r := <-got; r.Outcome != Unknown || r.Reason != ReasonDeadline {
			t.Errorf("deadline: %+v", r)
		}
	})
}

// TestNoAttemptAfterWhoAskedHasLeft: the current attempt must be the last one. The client
// may already know the outcome, or that nothing was done, by another request.
func TestNoAttemptAfterWhoAskedHasLeft(t *testing.T) {
	for _, c := range []struct {
		first    Response
		unkeyed  bool // the client can't retry
		attempts int
	}{
		{first: no(ReasonNotReady), attempts: 1},
		{first: no(ReasonNotReady), unkeyed: true, attempts: 1},
		{first: lost, attempts: 1},
		{first: lost, unkeyed: true, attempts: 2}, // the reservation is found, to be canceled
	} {
		t.Run(fmt.Sprintf("%v unkeyed %v", c.first.Outcome, c.unkeyed), func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				held := make(chan *Proposal, 2)
				d := cluster(t, map[NodeID]*fakeNode{"n1": {status: leads("n1", 1, 0), propose: func(p *Proposal) { held <- p }}})
				var left atomic.Bool
				late := make(chan Response, 1)
				d.Propose(&Proposal{
					Deadline: time.Now().Add(time.Minute), Unkeyed: c.unkeyed, Abandoned: &left, Done: func(r Response) { late <- r },
				})
				p := <-held
				left.Store(true)
				p.Done(c.first)
				attempts := 1
				for range 2 {
					select {
					case p := <-held:
						attempts++
						p.Done(applied)
					case r := <-late:
						if c.attempts == 1 && r.Outcome != c.first.Outcome {
							t.Errorf("ended as %v", r.Outcome)
						}
					case <-time.After(2 * time.Minute):
					}
				}
				if attempts != c.attempts {
					t.Errorf("%d attempts, want %d", attempts, c.attempts)
				}
			})
		})
	}
}

// TestFinalProposalsAreNotHeldUp: proposals that bring units must be accepted while all
// others wait for units.
func TestFinalProposalsAreNotHeldUp(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		node := &fakeNode{status: leads("n1", 1, 0), propose: func(p *Proposal) {
			if p.Final {
				p.Done(applied)
			}
		}}
		dir := NewDirectory(DirectoryConfig{Shards: 1})
		defer dir.Close()
		dir.SetMember("n1", node)
		dir.Learn(0, "n1")
		d := NewDispatcher(DispatcherConfig{Directory: dir, MaxUnderWay: 2})
		got := newCollected(t)
		d.Propose(got.proposal("waits 1", time.Minute))
		d.Propose(got.proposal("waits 2", time.Minute))
		d.Propose(got.proposal("one too many", time.Minute))
		if r := got.next(); r.Reason != ReasonOverloaded {
			t.Errorf("over the bound: %+v", r)
		}
		p := got.proposal("units", time.Minute)
		p.Final = true
		d.Propose(p)
		if r := got.next(); r.Outcome != Applied {
			t.Errorf("final: %+v", r)
		}
		d.Close()
	})
}
