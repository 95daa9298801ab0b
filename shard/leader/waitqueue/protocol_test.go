package waitqueue

import (
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"stockade/allocator"
)

const (
	// protocolSeeds is how many random clusters one run of the test has; make sim
	// asks for more.
	protocolSeeds    = 300
	protocolSeedsEnv = "STOCKADE_SIM_SEEDS"

	// protocolSeedEnv has the test run one seed alone. There is no goroutine, so
	// it is the same run to the last step.
	protocolSeedEnv = "STOCKADE_SIM_SEED"

	// shrinkSeeds is how many seeds a smaller plan is tried with before it counts
	// as one that does not fail.
	shrinkSeeds = 40
)

// planWithAllFaults is a plan with every fault at once.
func planWithAllFaults(r *rand.Rand) plan {
	p := planWithCancellations(r)
	p.orders = 1 + r.IntN(40)
	p.cancel, p.confirm, p.resend, p.drop = r.Float64()/2, r.Float64(), r.Float64()/2, r.Float64()
	p.restarts = r.IntN(6)
	p.retry, p.overtake, p.keyReuse = r.Float64()/2, r.Float64()/4, r.Float64()/4
	if r.IntN(4) == 0 { // enough that pulls bring more than is lacking
		p.stock, p.quantity, p.demand = quantityBetween(0, 150), 60, 2000
	}
	if r.IntN(3) > 0 {
		p.ttl = time.Duration(20+r.IntN(300)) * time.Millisecond
	}
	p.restock, p.adjust, p.pause = r.IntN(4), r.IntN(4), max(0, r.IntN(4)-1)
	p.extend, p.partialConfirm, p.returns = r.Float64()/2, r.Float64(), r.Float64()
	if r.IntN(3) == 0 {
		p.buyerLimit, p.buyers = p.quantity+quantityBetween(0, 3)(r), 1+r.IntN(4)
	}
	p.split = r.IntN(3) == 0
	p.narrowWindows = r.IntN(2) == 0
	p.distribute = r.IntN(4) > 0
	return p
}

// TestProtocol runs whole sales over an abstract log: routed orders with retries
// and repetitions, waiting, pulls, transfers, extensions, expiry, confirmations,
// cancellations, returns, deposits, corrections, pauses, limits of buyers, with
// messages lost and late, terms that end with commands under way, replicas
// restarted from snapshots, and a split at some moment. Each order gets a verdict, each verdict is kept, and
// no unit is lost, made, or denied while it was there all the time.
func TestProtocol(t *testing.T) {
	if fixed := os.Getenv(protocolSeedEnv); fixed != "" {
		seed, err := strconv.ParseUint(fixed, 10, 64)
		if err != nil {
			t.Fatalf("%s: %v", protocolSeedEnv, err)
		}
		if _, err := runProtocol(t, seed, planWithAllFaults(planRand(seed))); err != nil {
			t.Fatal(err)
		}
		return
	}
	seeds := uint64(protocolSeeds)
	if testing.Short() {
		seeds /= 6
	}
	if asked := os.Getenv(protocolSeedsEnv); asked != "" {
		var err error
		if seeds, err = strconv.ParseUint(asked, 10, 64); err != nil {
			t.Fatalf("%s: %v", protocolSeedsEnv, err)
		}
	}
	var all eventCounts
	first := rand.Uint64()
	for seed := first; seed != first+seeds; seed++ {
		p := planWithAllFaults(planRand(seed))
		n, err := runProtocol(t, seed, p)
		all.add(n)
		if err != nil {
			small, at, smallErr := shrink(t, p, seed, err)
			t.Fatalf("again: %s=%d go test -count=1 -run '^TestProtocol$' ./shard/leader/waitqueue\n"+
				"the smallest like it, seed %d of %+v: %v", protocolSeedEnv, seed, at, small, smallErr)
		}
	}
	t.Logf("%d seeds from %d: %+v", seeds, first, all)
	if seeds >= protocolSeeds && all.hasZeroCount() {
		t.Error("something never happens")
	}
}

// eventCounts counts what happened in runs.
type eventCounts struct {
	steps, reservations, confirms, expiries int
	earlyRejections                         int // refusals before the log
	extraGrants                             int // pulls that brought more than was lacking
	restarts, drops, duplicates, retries    int
	lostResponses                           int // confirmations and cancellations without an answer
	overtaken                               int // attempts that came after the refusal of a later one
	restocks                                int
	increases, decreases                    int // corrections of the count
	extensions, partialConfirms, returns    int
	pauses                                  int // that all shards went by
	paused, limited, reused                 int // refusals for these reasons
	tasksServed, tasksRejected              int // tasks that got the units they lacked, or were refused them
	splits, moved                           int // and orders that another shard decides since then
	topUps                                  int // transfers that an anchor made without a pull
	lateReads                               int // reads that were completed after a partial result
	backlogs                                int // steps after which pulls waited for their window
}

func (t *eventCounts) counters() []*int {
	return []*int{
		&t.steps, &t.reservations, &t.confirms, &t.expiries, &t.earlyRejections, &t.extraGrants,
		&t.restarts, &t.drops, &t.duplicates, &t.retries, &t.lostResponses, &t.overtaken,
		&t.restocks, &t.increases, &t.decreases, &t.extensions, &t.partialConfirms, &t.returns,
		&t.pauses, &t.paused, &t.limited, &t.reused, &t.tasksServed, &t.tasksRejected,
		&t.splits, &t.moved, &t.lateReads, &t.backlogs, &t.topUps,
	}
}

func (t *eventCounts) add(n eventCounts) {
	for i, sum := range t.counters() {
		*sum += *n.counters()[i]
	}
}

// hasZeroCount reports whether anything never happened.
func (t *eventCounts) hasZeroCount() bool {
	return slices.ContainsFunc(t.counters(), func(n *int) bool { return *n == 0 })
}

// TestProtocolIsDeterministic runs some seeds twice: it is the same script.
func TestProtocolIsDeterministic(t *testing.T) {
	for range 5 {
		seed := rand.Uint64()
		trace := func() string {
			w := newSimulation(t, seed, planWithAllFaults(planRand(seed)))
			if err := w.run(); err != nil {
				return err.Error()
			}
			return w.failure("the script").Error()
		}
		first, second := trace(), trace()
		if first != second {
			t.Errorf("seed %d is another run the second time", seed)
		}
	}
}

// A state machine that stops, or a panic, fails with the script of the run.
func TestPanicReportsTrace(t *testing.T) {
	w := newSimulation(t, 1, planWithAllFaults(planRand(1)))
	w.after(time.Millisecond, func() string { return "a planted panic" }, func() { panic("planted") })
	err := w.run()
	if err == nil || !strings.Contains(err.Error(), "planted") || !strings.Contains(err.Error(), " ms  a planted panic") {
		t.Errorf("got %v", err)
	}
}

func planRand(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 3)) }

// runProtocol runs one plan to its end.
func runProtocol(t testing.TB, seed uint64, p plan) (n eventCounts, err error) {
	w := newSimulation(t, seed, p)
	err = w.run()
	if err == nil { // late confirmations, ends of holds, repetitions
		err = w.runFor(p.ttl*3/2 + maxDuplicateDelay)
	}
	if err == nil {
		err = checkAllDecided(w)
	}
	if err == nil {
		err = checkReservations(w)
	}
	w.counts.steps = w.steps
	return w.counts, err
}

// shrink makes a plan that fails smaller for as long as one of a few seeds fails:
// fewer orders and parts, then one fault after the other left out.
func shrink(t testing.TB, p plan, first uint64, firstErr error) (small plan, seed uint64, smallest error) {
	small, seed, smallest = p, first, firstErr
	for again := true; again; {
		again = false
		for _, change := range shrinkSteps {
			candidate := small
			if !change(&candidate) {
				continue
			}
			if s, err := firstFailure(t, candidate); err != nil {
				small, seed, smallest, again = candidate, s, err, true
			}
		}
	}
	return small, seed, smallest
}

func firstFailure(t testing.TB, p plan) (uint64, error) {
	for seed := range uint64(shrinkSeeds) {
		if _, err := runProtocol(t, seed, p); err != nil {
			return seed, err
		}
	}
	return 0, nil
}

// shrinkSteps are the ways to make a plan smaller; false: it is that small.
var shrinkSteps = []func(*plan) bool{
	func(p *plan) bool { return shrinkValue(&p.orders, 1) },
	func(p *plan) bool { return shrinkValue(&p.shards, 1) },
	func(p *plan) bool { return shrinkValue(&p.skus, max(1, p.lines)) },
	func(p *plan) bool { return shrinkValue(&p.lines, 1) },
	func(p *plan) bool { return shrinkValue(&p.elections, 0) },
	func(p *plan) bool { return shrinkValue(&p.restarts, 0) },
	func(p *plan) bool { return shrinkValue(&p.loss, 0) },
	func(p *plan) bool { return shrinkValue(&p.duplicateDelivery, 0) },
	func(p *plan) bool { return shrinkValue(&p.drop, 0) },
	func(p *plan) bool { return shrinkValue(&p.resend, 0) },
	func(p *plan) bool { return shrinkValue(&p.retry, 0) },
	func(p *plan) bool { return shrinkValue(&p.overtake, 0) },
	func(p *plan) bool { return shrinkValue(&p.keyReuse, 0) },
	func(p *plan) bool { return shrinkValue(&p.cancel, 0) },
	func(p *plan) bool { return shrinkValue(&p.confirm, 0) },
	func(p *plan) bool { return shrinkValue(&p.maxWait, 0) },
	func(p *plan) bool { return shrinkValue(&p.ttl, 0) },
	func(p *plan) bool { return shrinkValue(&p.demand, 0) },
	func(p *plan) bool { return shrinkValue(&p.restock, 0) },
	func(p *plan) bool { return shrinkValue(&p.adjust, 0) },
	func(p *plan) bool { return shrinkValue(&p.pause, 0) },
	func(p *plan) bool { return shrinkValue(&p.extend, 0) },
	func(p *plan) bool { return shrinkValue(&p.partialConfirm, 0) },
	func(p *plan) bool { return shrinkValue(&p.returns, 0) },
	func(p *plan) bool { return shrinkValue(&p.buyerLimit, 0) },
	func(p *plan) bool { was := p.split; p.split = false; return was },
	func(p *plan) bool { was := p.distribute; p.distribute = false; return was },
}

// shrinkValue takes a whole number half of the way to its least value, anything else all
// of it.
func shrinkValue[T int | float64 | time.Duration | allocator.Quantity](v *T, least T) bool {
	if *v <= least {
		return false
	}
	switch n := any(v).(type) {
	case *int:
		*n = (*n + any(least).(int)) / 2
	default:
		*v = least
	}
	return true
}
