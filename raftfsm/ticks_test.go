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
func (r *rig) reserved() (units allocator.Quantity) {
	r.machine.Read(func(s *ledger.State) { units = s.Stats().Reserved })
	return units
}

// autoCommitFor lets d of virtual time pass, and commits every entry that is proposed meanwhile.
func (r *rig) settle(d time.Duration) {
	r.raft.set(func(f *fakeRaft) { f.auto = true })
	time.Sleep(d)
	synctest.Wait()
	r.raft.set(func(f *fakeRaft) { f.auto = false })
}

// applyReserves applies count reservations with the given TTL, and then clears the recorded entries.
func (r *rig) reserveAll(ttl allocator.Millis, count int) {
	r.t.Helper()
	r.raft.set(func(f *fakeRaft) { f.auto = true })
	for n := range count {
		if c := r.submit(reserveFor(n, ttl), 0).wait(); c.Outcome != outcome.Applied {
			r.t.Fatalf("a reserve command completed as %+v, want Applied", c)
		}
	}
	synctest.Wait()
	r.raft.set(func(f *fakeRaft) { f.auto, f.entries = false, nil })
}

func TestTickWhenSomethingIsDue(t *testing.T) {
	inRig(t, nil, func(r *rig) {
		r.reserveAll(1000, 1)
		time.Sleep(time.Second - 1)
		r.want()
		time.Sleep(time.Nanosecond)
		r.want(0)
		if r.reserved() != 1 {
			t.Error("the reservation expired before the tick was committed")
		}
		time.Sleep(time.Second)
		r.want(0) // No second tick is proposed while one is in flight.
		r.commit(1)
		if r.reserved() != 0 {
			t.Error("the tick did not expire the reservation")
		}
	})
}

// suspendClock simulates a machine that can be suspended. Its monotonic clock advances during a suspend, but Go's
// timers do not.
type sleepyClock struct {
	simtime.Clock
	slept atomic.Int64
}

func (c *sleepyClock) Monotonic() time.Duration {
	return c.Clock.Monotonic() + time.Duration(c.slept.Load())
}

func TestTickAfterTheMachineSlept(t *testing.T) {
	clock := new(sleepyClock)
	own := func(c *FSMConfig) { c.Clock = NewLogClock(clock) }
	inRigOf(t, own, nil, func(r *rig) {
		const hour = time.Hour
		r.reserveAll(allocator.Millis(hour.Milliseconds()), 1)
		clock.slept.Add(int64(8 * hour))
		r.settle(tickPollInterval)
		if r.reserved() != 0 {
			t.Error("a reservation with a TTL of one hour is still open after eight hours of suspend")
		}
	})
}

func TestNoTickWhenNothingIsDue(t *testing.T) {
	inRig(t, nil, func(r *rig) {
		// The record of the SKU's creation and its receipt are purged first.
		r.settle(2 * time.Hour)
		r.raft.set(func(f *fakeRaft) { f.entries = nil })

		time.Sleep(24 * time.Hour)
		r.want()
	})
}

// TestTicksAreFew checks that an idle shard needs only a few entries in the hour after some reservations, for their
// expiry and for the end of their retention period.
func TestTicksAreFew(t *testing.T) {
	inRig(t, nil, func(r *rig) {
		r.reserveAll(1000, 500)
		r.settle(time.Hour)
		if n := len(r.sent()); n < 1 || n > 10 {
			t.Errorf("%d ticks in an hour, want 1 to 10", n)
		}
		if r.reserved() != 0 {
			t.Errorf("%d units are still reserved, want 0", r.reserved())
		}
	})
}

// TestTicksFollowEachOtherWhileMoreIsDue covers more due expiries than one stamp may process. The proposer must
// propose one tick per millisecond for the rest, without busy waiting.
func TestTicksFollowEachOtherWhileMoreIsDue(t *testing.T) {
	few := func(c *FSMConfig) { c.Allocator.ExpiryPerStamp = 10 }
	inRigOf(t, few, nil, func(r *rig) {
		r.reserveAll(1000, 100)
		start := time.Now()
		r.settle(time.Second - time.Nanosecond)
		r.want()
		r.settle(20 * time.Millisecond)
		if r.reserved() != 0 {
			t.Errorf("%d units are reserved %v after their expiry, want 0", r.reserved(), time.Since(start)-time.Second)
		}
		if n := len(r.sent()); n < 10 || n > 12 {
			t.Errorf("100 expiries at 10 per stamp took %d ticks, want 10 to 12", n)
		}
	})
}

func TestCommandsDoTheWorkOfATick(t *testing.T) {
	inRig(t, nil, func(r *rig) {
		r.reserveAll(1000, 1)
		time.Sleep(time.Second - 1)
		r.submit(reserve(1), 0)
		synctest.Wait()
		time.Sleep(time.Nanosecond)
		r.want(1) // The stamp of the entry in flight is too early for the expiry.
		r.commit(1)
		r.want(1, 0)
		r.commit(1)
		if r.reserved() != 1 {
			t.Errorf("%d units are reserved, want only the new reservation's unit", r.reserved())
		}
	})
}

func TestTickThatFailsIsTriedAgain(t *testing.T) {
	inRig(t, nil, func(r *rig) {
		r.reserveAll(1000, 1)
		r.raft.set(func(f *fakeRaft) { f.refuse = raft.ErrLeadershipTransferInProgress })
		time.Sleep(time.Second + 10*tickRetryDelay)
		r.want()
		r.raft.set(func(f *fakeRaft) { f.refuse = nil })
		time.Sleep(tickRetryDelay)
		r.want(0)
		r.commit(1)
		if r.reserved() != 0 {
			t.Error("the reservation did not expire")
		}
	})
}

func TestNoTicksWithoutLeadership(t *testing.T) {
	inRig(t, nil, func(r *rig) {
		r.reserveAll(1000, 1)
		r.Stop(outcome.NotLeader)
		time.Sleep(time.Hour)
		r.want()
		r.start(2)
		r.want(0) // The term's first entry also serves as the tick.
		r.commit(1)
		if r.reserved() != 0 {
			t.Error("the reservation did not expire")
		}
	})
}

func TestTermIsOpenedWithAStamp(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r := newRig(t, nil, nil)
		r.raft.set(func(f *fakeRaft) { f.refuse = raft.ErrLeadershipTransferInProgress })
		r.start(1)
		r.want()
		r.raft.set(func(f *fakeRaft) { f.refuse = nil })
		time.Sleep(tickRetryDelay)
		r.want(2) // The retried entry sets the rules version and the return window.
		r.commit(1)
		if now := r.machine.Progress().Now; now != millis(testEpoch)+allocator.Millis(tickRetryDelay/time.Millisecond) {
			t.Errorf("log time is %d, want the time of the retry", now)
		}
		r.stop()
	})
}

func TestStampsFollowLogTime(t *testing.T) {
	inRig(t, func(l *Limits) { l.MaxInFlight = 1 }, func(r *rig) {
		var stamps []allocator.Millis
		for n := range 5 {
			tk := r.submit(reserve(n), 0)
			r.commit(1)
			stamps = append(stamps, decodeResult(t, tk.wait().Result).At)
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
func TestAuditFollowsACheckpoint(t *testing.T) {
	inRig(t, func(l *Limits) { l.MaxInFlight = 1 }, func(r *rig) {
		for n := 0; !r.machine.Progress().HasCheckpoint; n++ {
			if n > 100_000 {
				t.Fatal("the state created no checkpoint in 100,000 commands")
			}
			r.submit(reserve(n), 0)
			if n%1000 == 999 {
				r.commitAll()
			}
		}
		tk := r.submit(reserve(1_000_000), 0)
		r.commitAll()
		r.audits(1)
		if res := decodeResult(t, tk.wait().Result); res.Code != allocator.CodeOK || res.Reservation.ID.Seq == 0 {
			t.Errorf("the result after a state hash check is %+v, want a reservation", res)
		}
		r.submit(reserve(1_000_001), 0)
		r.commitAll()
		r.audits(1)
	})
}

// expectStateHashChecks checks the number of proposed VerifyStateHash commands, and that each is the first command
// of its entry.
func (r *rig) audits(want int) {
	r.t.Helper()
	got := 0
	for _, data := range r.raft.entries {
		_, commands := decodeAll(r.t, data)
		for i, c := range commands {
			if allocator.Kind(c[0]) != allocator.KindAudit {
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
