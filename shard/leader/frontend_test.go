package leader

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/raftfsm"
	"stockade/shard/shardrpc"
)

// interceptReservations is an option that sends proposed reservations to held instead of applying them.
func interceptReservations(held chan *raftfsm.Item) configOption {
	return func(s *simShard, _ *Config) {
		s.intercept = func(it *raftfsm.Item) bool {
			if allocator.CommandKind(it.Command) != allocator.KindReserve {
				return false
			}
			held <- it
			return true
		}
	}
}

// TestUnknownStaysUnknownWhenLeadershipEnds ends the term while a queued request is in the log. The command may
// still be applied, so the leader must not report it as not applied. The request must get exactly one response,
// from the log.
func TestUnknownStaysUnknownWhenLeadershipEnds(t *testing.T) {
	for name, end := range map[string]func(*simShard, *raftfsm.Item) raftfsm.Completion{
		"unknown": func(*simShard, *raftfsm.Item) raftfsm.Completion {
			return raftfsm.Completion{Outcome: shardrpc.Unknown, Reason: shardrpc.ReasonLeadershipLost}
		},
		"applied": func(s *simShard, it *raftfsm.Item) raftfsm.Completion { return s.apply(it.Command) },
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				held := make(chan *raftfsm.Item, 1)
				c := newSimCluster(t, ctx, 1, 1, interceptReservations(held))
				c.createSKU(t, "hot", 0)
				home := c.shards[0]
				responses := home.propose(newReserve(1, "hot", 1), time.Minute, time.Minute)
				home.proposeAndWait(t, &allocator.Restock{Key: allocator.Key{3}, SKU: "hot", Quantity: 1}, time.Minute)
				it := <-held
				cancel()
				synctest.Wait()
				if len(responses) != 0 {
					t.Fatalf("got the response %+v while the command was in the log, want none yet", <-responses)
				}
				want := end(home, it)
				it.Complete(want)
				if got := <-responses; got.Outcome != want.Outcome || got.Reason != want.Reason {
					t.Errorf("the response is %+v, want %+v", got, want)
				}
				synctest.Wait()
				if len(responses) != 0 {
					t.Errorf("got a second response %+v, want only one", <-responses)
				}
			})
		})
	}
}

// TestShortageAfterTermEndsIsNotApplied ends the term while a queued request is in the log, which then finds its
// unit taken. The request must be reported as not applied, so that the next leader can pull units for it.
func TestShortageAfterTermEndsIsNotApplied(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		held := make(chan *raftfsm.Item, 1)
		c := newSimCluster(t, ctx, 1, 1, interceptReservations(held))
		c.createSKU(t, "hot", 0)
		home := c.shards[0]
		response := home.propose(newReserve(1, "hot", 1), time.Minute, time.Minute)
		home.proposeAndWait(t, &allocator.Restock{Key: allocator.Key{3}, SKU: "hot", Quantity: 1}, time.Minute)
		it := <-held
		cancel()
		synctest.Wait()
		home.apply(newReserve(2, "hot", 1).AppendTo(nil))
		it.Complete(home.apply(it.Command))
		if r := <-response; r.Outcome != shardrpc.NotApplied || r.Reason != shardrpc.ReasonNotLeader {
			t.Errorf("the request returned %+v, want not applied because the replica does not lead", r)
		}
	})
}

// TestRetryOutlivesTheFirstAttempt retries a queued request with a later deadline. After the first attempt times
// out, the retry must keep waiting and get the released unit.
func TestRetryOutlivesTheFirstAttempt(t *testing.T) {
	runCluster(t, 1, 1, func(t *testing.T, c *simCluster) {
		c.createSKU(t, "hot", 1)
		home := c.shards[0]
		held, _ := home.proposeAndWait(t, newReserve(1, "hot", 1), time.Minute)
		first := home.propose(newReserve(2, "hot", 1), 100*time.Millisecond, time.Minute)
		second := home.propose(newReserve(2, "hot", 1), time.Minute, time.Minute)
		if r := <-first; r.Outcome != shardrpc.NotApplied {
			t.Errorf("the first attempt returned %v after its deadline, want not applied", r.Outcome)
		}
		home.proposeAndWait(t, &allocator.Cancel{ID: held.Reservation.ID}, time.Minute)
		if r := <-second; allocator.ResultCode(r.Result) != allocator.CodeOK {
			t.Errorf("the retry returned %+v, want success", r)
		}
	})
}

// TestConcurrentCartsWithOneKey sends two different carts with the same key at the same time. The log must decide
// which cart the key belongs to.
func TestConcurrentCartsWithOneKey(t *testing.T) {
	other := func(n int, q allocator.Quantity) *allocator.Reserve {
		cmd := newReserve(n, "hot", q)
		cmd.Fingerprint++
		return cmd
	}
	runCluster(t, 2, 1, func(t *testing.T, c *simCluster) {
		c.createSKU(t, "hot", 4)
		home := c.shards[1]
		held, _ := home.proposeAndWait(t, newReserve(1, "hot", 1), time.Minute)
		for name, test := range map[string]struct {
			first, second *allocator.Reserve
			want          [2]allocator.Code
		}{
			"the second cart owns the key": {other(1, 2), newReserve(1, "hot", 1), [2]allocator.Code{allocator.CodeKeyReused, allocator.CodeOK}},
			"the first cart owns the key":  {newReserve(1, "hot", 1), other(1, 2), [2]allocator.Code{allocator.CodeOK, allocator.CodeKeyReused}},
			"the key is unused":            {newReserve(2, "hot", 9), other(2, 1), [2]allocator.Code{allocator.CodeInsufficientStock, allocator.CodeOK}},
		} {
			responses := [2]<-chan shardrpc.Response{home.propose(test.first, time.Minute, 0), home.propose(test.second, time.Minute, 0)}
			for i, response := range responses {
				var r allocator.Result
				if err := allocator.DecodeResult((<-response).Result, &r); err != nil || r.Code != test.want[i] {
					t.Errorf("%s: attempt %d returned %v, want %v (decoding error: %v)", name, i+1, r.Code, test.want[i], err)
				}
				if r.Code == allocator.CodeKeyReused && r.Reservation.ID != held.Reservation.ID {
					t.Errorf("%s: the rejection of attempt %d lacks the original reservation %v", name, i+1, held.Reservation.ID)
				}
			}
		}
	})
}

// blockingClock is a Replica whose Now blocks, once it is enabled, until the test releases it.
type blockingClock struct {
	Replica
	enabled *atomic.Bool
	entered chan struct{}
	release chan struct{}
}

func (c blockingClock) Now() allocator.Millis {
	if c.enabled.CompareAndSwap(true, false) {
		c.entered <- struct{}{}
		<-c.release
	}
	return c.Replica.Now()
}

// TestApplyIsNotMissedWhilePullerIsBusy applies a restock while the puller is busy, and also leaves a wake signal
// for it. The puller must serve the queue at once, whichever of the two signals it receives first.
func TestApplyIsNotMissedWhilePullerIsBusy(t *testing.T) {
	for n := range uint64(20) {
		simtime.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			held := make(chan *raftfsm.Item, 1)
			slow := blockingClock{enabled: new(atomic.Bool), entered: make(chan struct{}), release: make(chan struct{})}
			c := newSimCluster(t, ctx, 1, n, interceptReservations(held), func(_ *simShard, cfg *Config) {
				slow.Replica = cfg.Replica
				cfg.Replica = slow
			})
			c.createSKU(t, "hot", 0)
			home := c.shards[0]
			home.propose(newReserve(1, "hot", 1), time.Minute, time.Minute)
			home.propose(newReserve(2, "hot", 2), time.Minute, 107*time.Millisecond)
			time.Sleep(106 * time.Millisecond)
			slow.enabled.Store(true)
			<-slow.entered // The puller is now blocked in the read that ends the second wait.
			home.apply((&allocator.Restock{Key: allocator.Key{3}, SKU: "hot", Quantity: 1}).AppendTo(nil))
			home.frontend.term.Load().queues.wake <- struct{}{}
			slow.release <- struct{}{}
			began := time.Now()
			<-held
			if took := time.Since(began); took > 0 {
				t.Errorf("the request was proposed after %v, want no delay", took)
			}
		})
	}
}
