package raftfsm

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/outcome"
)

// proposerHarness combines a Proposer with a fakeRaft and a testFSM. It must be used in virtual time.
type rig struct {
	*Proposer
	t       *testing.T
	raft    *fakeRaft
	machine *machine
}

// withProposer runs a test in virtual time, with a proposer that leads in term 1. The term's first entry and the
// creation of testSKU have been applied. If change is not nil, it can modify the limits.
func inRig(t *testing.T, change func(*Limits), test func(*rig)) {
	t.Helper()
	inRigOf(t, nil, change, test)
}

// withProposerAndFSM is withProposer with an additional function that can modify the FSM's configuration.
func inRigOf(t *testing.T, changeFSM func(*FSMConfig), change func(*Limits), test func(*rig)) {
	t.Helper()
	simtime.Test(t, func(t *testing.T) {
		r := newRig(t, changeFSM, change)
		r.raft.set(func(f *fakeRaft) { f.auto = true })
		r.start(1)
		if c := r.submit(putSKU(), 0).wait(); c.Outcome != outcome.Applied {
			t.Fatalf("the SKU was not created: %+v", c)
		}
		r.raft.set(func(f *fakeRaft) { f.auto, f.entries = false, nil })
		test(r)
		r.stop()
	})
}

func newRig(t *testing.T, changeFSM func(*FSMConfig), change func(*Limits)) *rig {
	t.Helper()
	m := newMachine(t, changeFSM)
	limits := DefaultLimits()
	limits.MaxInFlight = 2 // This covers more cases than the default of 1.
	if change != nil {
		change(&limits)
	}
	r := &rig{t: t, machine: m, raft: &fakeRaft{fsm: m.FSM, term: 1}}
	p, err := NewProposer(ProposerConfig{Raft: r.raft, FSM: m.FSM, Limits: limits, ReturnsFor: testReturns})
	if err != nil {
		t.Fatal(err)
	}
	r.Proposer = p
	m.clock.ColdStart(testEpoch)
	return r
}

// start starts the proposer as the leader of a term.
func (r *rig) start(term uint64) {
	r.t.Helper()
	r.raft.term = term
	if err := r.Start(term); err != nil {
		r.t.Fatal(err)
	}
	synctest.Wait()
}

// stop closes the proposer and fails all entries in flight, so that no goroutine remains. It then checks the state.
func (r *rig) stop() {
	r.t.Helper()
	r.Close()
	r.raft.lose(r.raft.inFlight(), raft.ErrRaftShutdown)
	synctest.Wait()
	r.machine.healthy(r.t)
	r.machine.invariants(r.t)
}

// commit commits the first n entries in flight, and waits until all goroutines are blocked.
func (r *rig) commit(n int) {
	r.t.Helper()
	synctest.Wait()
	r.raft.commit(n)
	synctest.Wait()
}

// commitAll commits until no entry is queued or in flight.
func (r *rig) commitAll() {
	r.t.Helper()
	for synctest.Wait(); r.raft.inFlight() > 0; {
		r.commit(1)
	}
}

// failEntries fails the first n entries in flight with err.
func (r *rig) lose(n int, err error) {
	r.t.Helper()
	synctest.Wait()
	r.raft.lose(n, err)
	synctest.Wait()
}

// proposedSizes returns the number of commands in each entry that the fake Raft has recorded.
func (r *rig) sent() []int {
	r.t.Helper()
	synctest.Wait()
	return r.raft.commands(r.t)
}

// expectEntries checks the number of commands in each proposed entry.
func (r *rig) want(counts ...int) {
	r.t.Helper()
	if got := r.sent(); !slices.Equal(got, counts) {
		r.t.Errorf("entries of %v commands were proposed, want %v", got, counts)
	}
}

// submission collects the completions of one submitted item.
type ticket struct {
	t    *testing.T
	done chan Completion
}

// submit submits a command. If timeout is not zero, the item's deadline is that far in the future.
func (r *rig) submit(command []byte, wait time.Duration) *ticket {
	tk := &ticket{t: r.t, done: make(chan Completion, 8)}
	it := &Item{Command: command, Done: func(c Completion) { tk.done <- c }}
	if wait != 0 {
		it.Deadline = time.Now().Add(wait)
	}
	r.Submit(it)
	return tk
}

// submitReserves submits a reserve command for each key number from from (inclusive) to to (exclusive).
func (r *rig) submitAll(from, to int) (all []*ticket) {
	for n := from; n < to; n++ {
		all = append(all, r.submit(reserve(n), 0))
	}
	return all
}

// wait blocks until the item is completed, and returns its completion.
func (tk *ticket) wait() Completion { return <-tk.done }

// expectOutcome checks that the item has been completed exactly once, with the given outcome and reason.
func (tk *ticket) got(want outcome.Outcome, why outcome.Reason) {
	tk.t.Helper()
	synctest.Wait()
	select {
	case c := <-tk.done:
		if c.Outcome != want || c.Reason != why {
			tk.t.Errorf("completed as %v for %v, want %v for %v", c.Outcome, c.Reason, want, why)
		}
		if (c.Result != nil) != (want == outcome.Applied) {
			tk.t.Errorf("completed as %v with result %x, want a result only if it was applied", c.Outcome, c.Result)
		}
	default:
		tk.t.Errorf("not completed, want %v for %v", want, why)
	}
	tk.open()
}

// expectPending checks that the item has no unread completion.
func (tk *ticket) open() {
	tk.t.Helper()
	synctest.Wait()
	select {
	case c := <-tk.done:
		tk.t.Errorf("unexpectedly completed: %+v", c)
	default:
	}
}
