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

// interceptReservations takes reservations out of the log, and gives them to the test.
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

// TestUnknownStaysUnknownWhenLeadershipEnds: the term ends while a request that waited is in the log.
// Nobody knows whether it will be applied, so nobody may say that nothing was done; its answer is the
// log's, and comes once.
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
					t.Fatalf("answered while it was in the log: %+v", <-responses)
				}
				want := end(home, it)
				it.Done(want)
				if got := <-responses; got.Outcome != want.Outcome || got.Reason != want.Reason {
					t.Errorf("%+v, not %+v", got, want)
				}
				if synctest.Wait(); len(responses) != 0 {
					t.Errorf("answered twice: %+v", <-responses)
				}
			})
		})
	}
}

// TestShortageAfterTermEndsIsNotApplied: the term ends while a request that waited is in the log, where its unit is gone by
// then. Nothing was done, and the next leader can pull.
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
		it.Done(home.apply(it.Command))
		if r := <-response; r.Outcome != shardrpc.NotApplied || r.Reason != shardrpc.ReasonNotLeader {
			t.Errorf("%+v", r)
		}
	})
}

// TestRetryOutlivesTheFirstAttempt has an attempt join a request that waits in line and whose time is over first.
// Its own is not: it waits on, and gets what comes back.
func TestRetryOutlivesTheFirstAttempt(t *testing.T) {
	runCluster(t, 1, 1, func(t *testing.T, c *simCluster) {
		c.createSKU(t, "hot", 1)
		home := c.shards[0]
		held, _ := home.proposeAndWait(t, newReserve(1, "hot", 1), time.Minute)
		first := home.propose(newReserve(2, "hot", 1), 100*time.Millisecond, time.Minute)
		second := home.propose(newReserve(2, "hot", 1), time.Minute, time.Minute)
		if r := <-first; r.Outcome != shardrpc.NotApplied {
			t.Errorf("the first: %v, though its time is over", r.Outcome)
		}
		home.proposeAndWait(t, &allocator.Cancel{ID: held.Reservation.ID}, time.Minute)
		if r := <-second; allocator.ResultCode(r.Result) != allocator.CodeOK {
			t.Errorf("the second: %+v", r)
		}
	})
}

// TestConcurrentCartsWithOneKey: an attempt comes while another cart under its key is under way. What the key stands for is
// what the log says.
func TestConcurrentCartsWithOneKey(t *testing.T) {
	other := func(n int, q allocator.Quantity) *allocator.Reserve {
		cmd := newReserve(n, "hot", q)
		cmd.Body++
		return cmd
	}
	runClusterWithLevels(t, 2, 1, func(t *testing.T, c *simCluster) {
		c.createSKU(t, "hot", 4)
		home := c.shards[1]
		held, _ := home.proposeAndWait(t, newReserve(1, "hot", 1), time.Minute)
		for name, test := range map[string]struct {
			first, second *allocator.Reserve
			want          [2]allocator.Code
		}{
			"the key is the second's": {other(1, 2), newReserve(1, "hot", 1), [2]allocator.Code{allocator.CodeKeyReused, allocator.CodeOK}},
			"the key is the first's":  {newReserve(1, "hot", 1), other(1, 2), [2]allocator.Code{allocator.CodeOK, allocator.CodeKeyReused}},
			"nothing has the key":     {newReserve(2, "hot", 9), other(2, 1), [2]allocator.Code{allocator.CodeInsufficientStock, allocator.CodeOK}},
		} {
			responses := [2]<-chan shardrpc.Response{home.propose(test.first, time.Minute, 0), home.propose(test.second, time.Minute, 0)}
			for i, response := range responses {
				var r allocator.Result
				if err := allocator.DecodeResult((<-response).Result, &r); err != nil || r.Code != test.want[i] {
					t.Errorf("%s: attempt %d is told %v, want %v; %v", name, i+1, r.Code, test.want[i], err)
				}
				if r.Code == allocator.CodeKeyReused && r.Reservation.ID != held.Reservation.ID {
					t.Errorf("%s: attempt %d is not told of %v", name, i+1, held.Reservation.ID)
				}
			}
		}
	})
}

// blockingLevels know nothing, and take as long as the test lets them.
type blockingLevels struct {
	Levels
	enabled *atomic.Bool
	entered chan struct{}
	release chan struct{}
}

func (l blockingLevels) Keep(allocator.SKU) bool {
	if l.enabled.Load() {
		l.entered <- struct{}{}
		<-l.release
	}
	return false
}

// TestApplyIsNotMissedWhilePullerIsBusy: something is applied while the puller is busy, and other news is there
// when it looks up. The line whose bucket changed is gone on with all the same.
func TestApplyIsNotMissedWhilePullerIsBusy(t *testing.T) {
	for n := range uint64(20) {
		simtime.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			held := make(chan *raftfsm.Item, 1)
			slow := blockingLevels{enabled: new(atomic.Bool), entered: make(chan struct{}), release: make(chan struct{})}
			c := newSimCluster(t, ctx, 1, n, interceptReservations(held), func(_ *simShard, cfg *Config) {
				slow.Levels = cfg.Levels
				cfg.Levels = slow
			})
			c.createSKU(t, "hot", 0)
			home := c.shards[0]
			home.propose(newReserve(1, "hot", 1), time.Minute, time.Minute)
			synctest.Wait()
			slow.enabled.Store(true)
			<-slow.entered // the puller is busy with a look
			home.apply((&allocator.Restock{Key: allocator.Key{3}, SKU: "hot", Quantity: 1}).AppendTo(nil))
			home.frontend.term.Load().queues.wake <- struct{}{}
			slow.enabled.Store(false)
			slow.release <- struct{}{}
			began := time.Now()
			<-held
			if took := time.Since(began); took > 0 {
				t.Errorf("served after %v", took)
			}
		})
	}
}
