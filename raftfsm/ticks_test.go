package raftfsm

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/outcome"
)

// reservedUnits returns the number of reserved units in the state.
func (r *proposerHarness) reservedUnits() (units allocator.Quantity) {
	r.machine.Read(func(s *ledger.State) { units = s.Stats().Reserved })
	return units
}

// autoCommitFor lets d of virtual time pass, and commits every entry that is proposed meanwhile.
func (r *proposerHarness) autoCommitFor(d time.Duration) {
	r.raft.set(func(f *fakeRaft) { f.autoCommit = true })
	time.Sleep(d)
	synctest.Wait()
	r.raft.set(func(f *fakeRaft) { f.autoCommit = false })
}

// applyReserves applies count reservations with the given TTL, and then clears the recorded entries.
func (r *proposerHarness) applyReserves(ttl allocator.Millis, count int) {
	r.t.Helper()
	r.raft.set(func(f *fakeRaft) { f.autoCommit = true })
	for n := range count {
		if c := r.submit(reserveCommandWithTTL(n, ttl), 0).wait(); c.Outcome != outcome.Applied {
			r.t.Fatalf("a reserve command completed as %+v, want Applied", c)
		}
	}
	synctest.Wait()
	r.raft.set(func(f *fakeRaft) { f.autoCommit, f.entries = false, nil })
}

func TestTickWhenSomethingIsDue(t *testing.T) {
	withProposer(t, nil, func(r *proposerHarness) {
		r.applyReserves(1000, 1)
		time.Sleep(time.Second - 1)
		r.expectEntries()
		time.Sleep(time.Nanosecond)
		r.expectEntries(0)
		if r.reservedUnits() != 1 {
			t.Error("the reservation expired before the tick was committed")
		}
		time.Sleep(time.Second)
		r.expectEntries(0) // No second tick is proposed while one is in flight.
		r.commit(1)
		if r.reservedUnits() != 0 {
			t.Error("the tick did not expire the reservation")
		}
	})
}

// suspendClock simulates a machine that can be suspended. Its monotonic clock advances during a suspend, but Go's
// timers do not.
type suspendClock struct {
	simtime.Clock
	slept atomic.Int64
}

func (c *suspendClock) Monotonic() time.Duration {
	return c.Clock.Monotonic() + time.Duration(c.slept.Load())
}

func TestTickAfterTheMachineSlept(t *testing.T) {
	clock := new(suspendClock)
	own := func(c *FSMConfig) { c.Clock = NewLogClock(clock) }
	withProposerAndFSM(t, own, nil, func(r *proposerHarness) {
		const hour = time.Hour
		r.applyReserves(allocator.Millis(hour.Milliseconds()), 1)
		clock.slept.Add(int64(8 * hour))
		r.autoCommitFor(tickPollInterval)
		if r.reservedUnits() != 0 {
			t.Error("a reservation with a TTL of one hour is still open after eight hours of suspend")
		}
	})
}

func TestNoTickWhenNothingIsDue(t *testing.T) {
	withProposer(t, nil, func(r *proposerHarness) {
		// The record of the SKU's creation and its receipt are purged first.
		r.autoCommitFor(2 * time.Hour)
		r.raft.set(func(f *fakeRaft) { f.entries = nil })

		time.Sleep(24 * time.Hour)
		r.expectEntries()
	})
}

// TestTicksAreFew checks that an idle shard needs only a few entries in the hour after some reservations, for their
// expiry and for the end of their retention period.
func TestTicksAreFew(t *testing.T) {
	withProposer(t, nil, func(r *proposerHarness) {
		r.applyReserves(1000, 500)
		r.autoCommitFor(time.Hour)
		if n := len(r.proposedSizes()); n < 1 || n > 10 {
			t.Errorf("%d ticks in an hour, want 1 to 10", n)
		}
		if r.reservedUnits() != 0 {
			t.Errorf("%d units are still reserved, want 0", r.reservedUnits())
		}
	})
}

// TestTicksFollowEachOtherWhileMoreIsDue covers more due expiries than one stamp may process. The proposer must
// propose one tick per millisecond for the rest, without busy waiting.
func TestTicksFollowEachOtherWhileMoreIsDue(t *testing.T) {
	few := func(c *FSMConfig) { c.Ledger.ExpiryPerStamp = 10 }
	withProposerAndFSM(t, few, nil, func(r *proposerHarness) {
		r.applyReserves(1000, 100)
		start := time.Now()
		r.autoCommitFor(time.Second - time.Nanosecond)
		r.expectEntries()
		r.autoCommitFor(20 * time.Millisecond)
		if r.reservedUnits() != 0 {
			t.Errorf("%d units are reserved %v after their expiry, want 0", r.reservedUnits(), time.Since(start)-time.Second)
		}
		if n := len(r.proposedSizes()); n < 10 || n > 12 {
			t.Errorf("100 expiries at 10 per stamp took %d ticks, want 10 to 12", n)
		}
	})
}

func TestCommandsDoTheWorkOfATick(t *testing.T) {
	withProposer(t, nil, func(r *proposerHarness) {
		r.applyReserves(1000, 1)
		time.Sleep(time.Second - 1)
		r.submit(reserveCommand(1), 0)
		synctest.Wait()
		time.Sleep(time.Nanosecond)
		r.expectEntries(1) // The stamp of the entry in flight is too early for the expiry.
		r.commit(1)
		r.expectEntries(1, 0)
		r.commit(1)
		if r.reservedUnits() != 1 {
			t.Errorf("%d units are reserved, want only the new reservation's unit", r.reservedUnits())
		}
	})
}

func TestFailedTickIsRetried(t *testing.T) {
	withProposer(t, nil, func(r *proposerHarness) {
		r.applyReserves(1000, 1)
		r.raft.set(func(f *fakeRaft) { f.rejectWith = raft.ErrLeadershipTransferInProgress })
		time.Sleep(time.Second + 10*tickRetryDelay)
		r.expectEntries()
		r.raft.set(func(f *fakeRaft) { f.rejectWith = nil })
		time.Sleep(tickRetryDelay)
		r.expectEntries(0)
		r.commit(1)
		if r.reservedUnits() != 0 {
			t.Error("the reservation did not expire")
		}
	})
}

func TestNoTicksWithoutLeadership(t *testing.T) {
	withProposer(t, nil, func(r *proposerHarness) {
		r.applyReserves(1000, 1)
		r.StopLeading(outcome.NotLeader)
		time.Sleep(time.Hour)
		r.expectEntries()
		r.start(2)
		r.expectEntries(0) // The term's first entry also serves as the tick.
		r.commit(1)
		if r.reservedUnits() != 0 {
			t.Error("the reservation did not expire")
		}
	})
}

func TestTermStartsWithAnEntry(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r := newProposerHarness(t, nil, nil)
		r.raft.set(func(f *fakeRaft) { f.rejectWith = raft.ErrLeadershipTransferInProgress })
		r.start(1)
		r.expectEntries()
		r.raft.set(func(f *fakeRaft) { f.rejectWith = nil })
		time.Sleep(tickRetryDelay)
		r.expectEntries(2) // The retried entry sets the rules version and the return window.
		r.commit(1)
		if now := r.machine.Progress().LogTime; now != millis(testEpoch)+allocator.Millis(tickRetryDelay/time.Millisecond) {
			t.Errorf("log time is %d, want the time of the retry", now)
		}
		r.stop()
	})
}

func TestStampsFollowLogTime(t *testing.T) {
	withProposer(t, func(l *Limits) { l.MaxInFlight = 1 }, func(r *proposerHarness) {
		var stamps []allocator.Millis
		for n := range 5 {
			sub := r.submit(reserveCommand(n), 0)
			r.commit(1)
			stamps = append(stamps, decodeResult(t, sub.wait().Result).At)
			time.Sleep(time.Second)
		}
		for i := 1; i < len(stamps); i++ {
			if stamps[i]-stamps[i-1] != 1000 {
				t.Errorf("stamps are %v, want steps of 1000", stamps)
			}
		}
	})
}

// TestStateHashCheckFollowsACheckpoint checks that each checkpoint is verified once, in the next entry, and that
// the results of that entry still match their commands.
func TestStateHashCheckFollowsACheckpoint(t *testing.T) {
	withProposer(t, func(l *Limits) { l.MaxInFlight = 1 }, func(r *proposerHarness) {
		for n := 0; !r.machine.Progress().HasCheckpoint; n++ {
			if n > 100_000 {
				t.Fatal("the state created no checkpoint in 100,000 commands")
			}
			r.submit(reserveCommand(n), 0)
			if n%1000 == 999 {
				r.commitAll()
			}
		}
		sub := r.submit(reserveCommand(1_000_000), 0)
		r.commitAll()
		r.expectStateHashChecks(1)
		if res := decodeResult(t, sub.wait().Result); res.Code != allocator.CodeOK || res.Reservation.ID.Seq == 0 {
			t.Errorf("the result after a state hash check is %+v, want a reservation", res)
		}
		r.submit(reserveCommand(1_000_001), 0)
		r.commitAll()
		r.expectStateHashChecks(1)
	})
}

// expectStateHashChecks checks the number of proposed VerifyStateHash commands, and that each is the first command
// of its entry.
func (r *proposerHarness) expectStateHashChecks(want int) {
	r.t.Helper()
	got := 0
	for _, data := range r.raft.entries {
		_, commands := decodeAll(r.t, data)
		for i, c := range commands {
			if allocator.Kind(c[0]) != allocator.KindVerifyStateHash {
				continue
			}
			got++
			if i != 0 {
				r.t.Errorf("a state hash check is command %d of its entry, want 0", i)
			}
		}
	}
	if got != want {
		r.t.Errorf("%d state hash checks were proposed, want %d", got, want)
	}
}

// TestTickAfterAdvanceClock checks that a jump reaches the log although nothing is due, and that repeating it adds nothing.
func TestTickAfterAdvanceClock(t *testing.T) {
	withProposer(t, nil, func(r *proposerHarness) {
		r.autoCommitFor(2 * time.Hour)
		r.raft.set(func(f *fakeRaft) { f.entries = nil })
		now, _ := r.clock.Reading()
		to := now + 600_000

		r.AdvanceClock(to)
		r.expectEntries(0)
		r.failEntries(1, raft.ErrEnqueueTimeout)
		r.autoCommitFor(tickRetryDelay)
		if got := r.machine.Progress().LogTime; got < to || got > to+1000 {
			t.Errorf("the log time is %d ms past the target, want 0 to 1000", got-to)
		}

		r.raft.set(func(f *fakeRaft) { f.entries = nil })
		r.AdvanceClock(to)
		r.AdvanceClock(allocator.MaxLogTime)
		r.expectEntries()
	})
}

// TestOnlyLeaderAdvancesClock checks that a follower does not jump before its leader, whose reservations it would
// shorten after a failover. The follower makes up for the jump if it is elected first.
func TestOnlyLeaderAdvancesClock(t *testing.T) {
	withProposer(t, nil, func(r *proposerHarness) {
		r.autoCommitFor(time.Second)
		r.StopLeading(outcome.NotLeader)
		before, _ := r.clock.Reading()
		to := before + 600_000

		r.AdvanceClock(to)
		if now, _ := r.clock.Reading(); now >= to {
			t.Errorf("the follower's clock jumped by %d ms, want no jump", now-before)
		}
		if err := r.StartLeading(r.term.number + 1); err != nil {
			t.Fatal(err)
		}
		if now, _ := r.clock.Reading(); now < to {
			t.Errorf("the new leader's clock is %d ms before the target, want it to have jumped", to-now)
		}
	})
}
