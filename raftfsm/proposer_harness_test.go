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
type proposerHarness struct {
	*Proposer
	t       *testing.T
	raft    *fakeRaft
	machine *testFSM
}

// withProposer runs a test in virtual time, with a proposer that leads in term 1. The term's first entry and the
// creation of testSKU have been applied. If change is not nil, it can modify the limits.
func withProposer(t *testing.T, change func(*Limits), test func(*proposerHarness)) {
	t.Helper()
	withProposerAndFSM(t, nil, change, test)
}

// withProposerAndFSM is withProposer with an additional function that can modify the FSM's configuration.
func withProposerAndFSM(t *testing.T, changeFSM func(*FSMConfig), change func(*Limits), test func(*proposerHarness)) {
	t.Helper()
	simtime.Test(t, func(t *testing.T) {
		r := newProposerHarness(t, changeFSM, change)
		r.raft.set(func(f *fakeRaft) { f.autoCommit = true })
		r.start(1)
		if c := r.submit(putSKUCommand(), 0).wait(); c.Outcome != outcome.Applied {
			t.Fatalf("the SKU was not created: %+v", c)
		}
		r.raft.set(func(f *fakeRaft) { f.autoCommit, f.entries = false, nil })
		test(r)
		r.stop()
	})
}

func newProposerHarness(t *testing.T, changeFSM func(*FSMConfig), change func(*Limits)) *proposerHarness {
	t.Helper()
	m := newUnusedFSM(t, changeFSM)
	limits := DefaultLimits()
	limits.MaxInFlight = 2 // This covers more cases than the default of 1.
	if change != nil {
		change(&limits)
	}
	r := &proposerHarness{t: t, machine: m, raft: &fakeRaft{fsm: m.FSM, term: 1}}
	p, err := NewProposer(ProposerConfig{Raft: r.raft, FSM: m.FSM, Limits: limits, ReturnWindow: testReturnWindow})
	if err != nil {
		t.Fatal(err)
	}
	r.Proposer = p
	m.clock.JumpForwardOnColdStart(testEpoch)
	return r
}

// start starts the proposer as the leader of a term.
func (r *proposerHarness) start(term uint64) {
	r.t.Helper()
	r.raft.term = term
	if err := r.StartLeading(term); err != nil {
		r.t.Fatal(err)
	}
	synctest.Wait()
}

// stop closes the proposer and fails all entries in flight, so that no goroutine remains. It then checks the state.
func (r *proposerHarness) stop() {
	r.t.Helper()
	r.Close()
	r.raft.failEntries(r.raft.inFlight(), raft.ErrRaftShutdown)
	synctest.Wait()
	r.machine.requireHealthy(r.t)
	r.machine.checkInvariants(r.t)
}

// commit commits the first n entries in flight, and waits until all goroutines are blocked.
func (r *proposerHarness) commit(n int) {
	r.t.Helper()
	synctest.Wait()
	r.raft.commit(n)
	synctest.Wait()
}

// commitAll commits until no entry is queued or in flight.
func (r *proposerHarness) commitAll() {
	r.t.Helper()
	for synctest.Wait(); r.raft.inFlight() > 0; {
		r.commit(1)
	}
}

// failEntries fails the first n entries in flight with err.
func (r *proposerHarness) failEntries(n int, err error) {
	r.t.Helper()
	synctest.Wait()
	r.raft.failEntries(n, err)
	synctest.Wait()
}

// proposedSizes returns the number of commands in each entry that the fake Raft has recorded.
func (r *proposerHarness) proposedSizes() []int {
	r.t.Helper()
	synctest.Wait()
	return r.raft.commandCounts(r.t)
}

// expectEntries checks the number of commands in each proposed entry.
func (r *proposerHarness) expectEntries(counts ...int) {
	r.t.Helper()
	if got := r.proposedSizes(); !slices.Equal(got, counts) {
		r.t.Errorf("entries of %v commands were proposed, want %v", got, counts)
	}
}

// submission collects the completions of one submitted item.
type submission struct {
	t    *testing.T
	done chan Completion
}

// submit submits a command. If timeout is not zero, the item's deadline is that far in the future.
func (r *proposerHarness) submit(command []byte, timeout time.Duration) *submission {
	sub := &submission{t: r.t, done: make(chan Completion, 8)}
	it := &Item{Command: command, Done: func(c Completion) { sub.done <- c }}
	if timeout != 0 {
		it.Deadline = time.Now().Add(timeout)
	}
	r.Submit(it)
	return sub
}

// submitReserves submits a reserve command for each key number from from (inclusive) to to (exclusive).
func (r *proposerHarness) submitReserves(from, to int) (all []*submission) {
	for n := from; n < to; n++ {
		all = append(all, r.submit(reserveCommand(n), 0))
	}
	return all
}

// wait blocks until the item is completed, and returns its completion.
func (sub *submission) wait() Completion { return <-sub.done }

// expectOutcome checks that the item has been completed exactly once, with the given outcome and reason.
func (sub *submission) expectOutcome(want outcome.Outcome, reason outcome.Reason) {
	sub.t.Helper()
	synctest.Wait()
	select {
	case c := <-sub.done:
		if c.Outcome != want || c.Reason != reason {
			sub.t.Errorf("completed as %v for %v, want %v for %v", c.Outcome, c.Reason, want, reason)
		}
		if (c.Result != nil) != (want == outcome.Applied) {
			sub.t.Errorf("completed as %v with result %x, want a result only if it was applied", c.Outcome, c.Result)
		}
	default:
		sub.t.Errorf("not completed, want %v for %v", want, reason)
	}
	sub.expectPending()
}

// expectPending checks that the item has no unread completion.
func (sub *submission) expectPending() {
	sub.t.Helper()
	synctest.Wait()
	select {
	case c := <-sub.done:
		sub.t.Errorf("unexpectedly completed: %+v", c)
	default:
	}
}
