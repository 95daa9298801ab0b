package raftfsm

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/outcome"
)

// stressTest submits items from many goroutines to one proposer, while Raft randomly commits, fails, blocks and
// loses leadership. Each item must be completed exactly once and with a correct outcome. A queued item must be
// dropped soon after its deadline.
type stressTest struct {
	*proposerHarness
	random   *rand.Rand
	term     uint64
	applied  map[int]bool // The key numbers in applied entries.
	accepted map[int]bool // The key numbers in entries that Raft accepted.

	mu           sync.Mutex
	outcomes     map[int]outcome.Outcome // The outcome for each key number.
	duplicates   int
	maxDropDelay time.Duration // The longest time between a deadline and the drop of its item.
}

const (
	stressSubmitters        = 16
	stressItemsPerSubmitter = 300
)

func TestProposerUnderRandomFaults(t *testing.T) {
	for seed := range uint64(4) {
		simtime.Test(t, func(t *testing.T) {
			s := &stressTest{
				proposerHarness: newProposerHarness(t, nil, func(l *Limits) { l.MaxQueueCommands, l.MaxBatchCommands = 200, 50 }),
				random:          rand.New(rand.NewPCG(seed, 9)),
				applied:         map[int]bool{},
				accepted:        map[int]bool{},
				outcomes:        map[int]outcome.Outcome{},
			}
			s.run(t)
		})
	}
}

func (s *stressTest) run(t *testing.T) {
	s.term = 1
	s.start(s.term)
	var submitters sync.WaitGroup
	var open atomic.Int64
	open.Store(stressSubmitters * stressItemsPerSubmitter)
	for g := range stressSubmitters {
		submitters.Go(func() { s.runSubmitter(g, &open) })
	}
	for open.Load() > 0 {
		time.Sleep(time.Duration(s.random.IntN(3000)) * time.Microsecond)
		s.randomStep()
	}
	submitters.Wait()
	s.stop()
	s.verify(t)
}

// runSubmitter submits one goroutine's share of the items, at random times and with tight deadlines. It never waits
// for a completion.
func (s *stressTest) runSubmitter(g int, open *atomic.Int64) {
	random := rand.New(rand.NewPCG(uint64(g), 11))
	for i := range stressItemsPerSubmitter {
		n := g*stressItemsPerSubmitter + i
		deadline := time.Now().Add(time.Duration(1+random.IntN(20)) * time.Millisecond)
		command := reserveCommand(n)
		s.Submit(&Item{Command: command, Deadline: deadline, Done: func(c Completion) {
			open.Add(-1)
			clear(command) // The submitter owns the command again.
			s.recordOutcome(n, c, time.Since(deadline))
		}})
		if random.IntN(3) == 0 {
			time.Sleep(time.Duration(random.IntN(2000)) * time.Microsecond)
		}
	}
}

func (s *stressTest) recordOutcome(n int, c Completion, late time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.outcomes[n] != 0 {
		s.duplicates++
	}
	s.outcomes[n] = c.Outcome
	if c.Reason == outcome.DeadlineExceeded {
		s.maxDropDelay = max(s.maxDropDelay, late)
	}
}

// randomStep injects a fault, ends the faults, or commits some entries.
func (s *stressTest) randomStep() {
	waiting := s.raft.inFlight()
	switch kind := s.random.IntN(30); {
	case kind < 3 && waiting > 0:
		s.raft.failEntries(1+s.random.IntN(waiting), raft.ErrLeadershipLost)
	case kind == 3:
		s.raft.set(func(f *fakeRaft) { f.rejectWith = raft.ErrLeadershipTransferInProgress })
	case kind == 4:
		s.raft.set(func(f *fakeRaft) { f.block = make(chan struct{}) })
	case kind == 5:
		s.StopLeading(outcome.NotLeader)
	case kind < 12:
		s.clearFaults()
	case waiting > 0:
		s.commitSome(1 + s.random.IntN(waiting))
	}
}

// clearFaults ends all faults and starts the proposer in a new term.
func (s *stressTest) clearFaults() {
	s.raft.set(func(f *fakeRaft) {
		f.rejectWith = nil
		if f.block != nil {
			close(f.block)
			f.block = nil
		}
	})
	s.term++
	if err := s.StartLeading(s.term); err != nil {
		s.t.Error(err)
	}
}

// commitSome commits n entries and records their keys as applied.
func (s *stressTest) commitSome(n int) {
	s.raft.set(func(f *fakeRaft) {
		f.term = s.term
		for _, w := range f.waiting[:n] {
			collectKeys(s.t, w.data, s.applied)
		}
		f.commitLocked(n)
	})
}

// collectKeys adds the key numbers of an entry's reserve commands to keys.
func collectKeys(t *testing.T, entry []byte, keys map[int]bool) {
	_, commands := decodeAll(t, entry)
	for _, b := range commands {
		c, err := allocator.DecodeCommand(b)
		if err != nil {
			t.Fatal(err)
		}
		if r, ok := c.(*allocator.Reserve); ok {
			keys[int(r.Key[0])|int(r.Key[1])<<8-1] = true
		}
	}
}

func (s *stressTest) verify(t *testing.T) {
	for _, data := range s.raft.entries {
		collectKeys(t, data, s.accepted)
	}
	counts := map[outcome.Outcome]int{}
	for n := range stressSubmitters * stressItemsPerSubmitter {
		o := s.outcomes[n]
		counts[o]++
		if o == outcome.Applied && !s.applied[n] {
			t.Errorf("item %d was reported as applied, but its entry was not applied", n)
		}
		if o == outcome.NotApplied && s.accepted[n] {
			t.Errorf("item %d was reported as not applied, but Raft accepted its entry", n)
		}
	}
	if s.duplicates > 0 || counts[0] > 0 {
		t.Errorf("%d items were completed twice and %d never, want each exactly once", s.duplicates, counts[0])
	}
	if s.maxDropDelay > minDeadlineSweepInterval+time.Millisecond {
		t.Errorf("an item was dropped %v after its deadline, want at most %v", s.maxDropDelay, minDeadlineSweepInterval+time.Millisecond)
	}
	for _, o := range []outcome.Outcome{outcome.Applied, outcome.NotApplied, outcome.Unknown} {
		if counts[o] < 50 {
			t.Errorf("only %d items had the outcome %v, want at least 50 for a meaningful test", counts[o], o)
		}
	}
	t.Logf("applied %d, not applied %d, unknown %d, entries %d",
		counts[outcome.Applied], counts[outcome.NotApplied], counts[outcome.Unknown], len(s.raft.entries))
}
