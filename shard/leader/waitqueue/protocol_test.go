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
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testseed"
)

const (
	// protocolSeeds is the default number of random clusters that TestProtocol runs. "make sim" sets a higher
	// number in protocolSeedsEnv.
	protocolSeeds    = 300
	protocolSeedsEnv = "STOCKADE_SIM_SEEDS"

	// shrinkSeeds is the number of seeds that a smaller plan must pass before it counts as not failing.
	shrinkSeeds = 40

	// serialPullsTimeout is the deadline of orders in a plan with large carts and narrow pull windows. Such a cart
	// sends its pulls one at a time, and up to half of them fail after up to simPullTimeout. It can take 8 seconds.
	serialPullsTimeout = 20 * time.Second
)

// planWithAllFaults draws a plan that can combine all kinds of faults and requests.
func planWithAllFaults(r *rand.Rand) plan {
	p := planWithCancellations(r)
	p.timeout += p.maxWait // A rejection cannot begin until the long wait has ended.
	p.orders = 1 + r.IntN(40)
	p.cancel = r.Float64() / 2
	p.confirm = r.Float64()
	p.resend = r.Float64() / 2
	p.drop = r.Float64()
	p.restarts = r.IntN(6)
	p.retry = r.Float64() / 2
	p.overtake = r.Float64() / 4
	p.keyReuse = r.Float64() / 4
	if r.IntN(4) == 0 { // Use enough stock that pulls get extra units.
		p.stock = quantityBetween(0, 150)
		p.quantity = 60
	}
	if r.IntN(3) > 0 {
		p.ttl = time.Duration(20+r.IntN(300)) * time.Millisecond
	}
	p.restock = r.IntN(4)
	p.adjust = r.IntN(4)
	p.pause = max(0, r.IntN(4)-1)
	p.extend = r.Float64() / 2
	p.partialConfirm = r.Float64()
	p.returns = r.Float64()
	if r.IntN(3) == 0 {
		p.buyerLimit, p.buyers = p.quantity+quantityBetween(0, 3)(r), 1+r.IntN(4)
	}
	p.split = r.IntN(3) == 0
	p.narrowWindows = r.IntN(2) == 0
	p.distribute = r.IntN(4) > 0
	if p.buyerLimit == 0 && r.IntN(2) == 0 { // The checks of the limit assume that every SKU has one.
		p.untracked = r.Float64()
		p.bundle = r.Float64()
		p.largeCart = max(0, r.Float64()/2-0.25)
	}
	if p.pause == 0 { // The checks of a pause assume that nothing else changes a policy's version.
		p.allowNegative = r.Float64()
	}
	if p.narrowWindows && p.largeCart > 0 {
		p.timeout = serialPullsTimeout
	}
	return p
}

// TestProtocol simulates whole sales over an abstract log. The sales include retries, duplicates, long waits,
// pulls, transfers, extensions, expiry, confirmations, cancellations, returns, restocks, adjustments, shortfalls, pauses,
// per-buyer limits, bundles, untracked SKUs and large carts. The faults include lost and late messages, terms that end
// with commands in flight, restarts from snapshots and a cluster split.
//
// Every order must get a decision, and every decision must hold. No unit may be lost or created, and no order may
// be rejected while its units were available throughout.
//
// The simulation has no goroutines, so a seed repeats one run exactly.
func TestProtocol(t *testing.T) {
	seeds := protocolSeeds
	if !suite.Includes(suite.Full) {
		seeds /= 6
	}
	if asked := os.Getenv(protocolSeedsEnv); asked != "" {
		var err error
		if seeds, err = strconv.Atoi(asked); err != nil {
			t.Fatalf("%s is invalid (%v), want a number of seeds", protocolSeedsEnv, err)
		}
	}
	var all eventCounts
	for seed := range testseed.Seeds(t, seeds, protocolSeedsEnv) {
		p := planWithAllFaults(planRand(seed))
		n, err := runProtocol(t, seed, p)
		all.add(n)
		if err != nil {
			small, at, smallErr := shrink(t, p, seed, err)
			t.Fatalf("the smallest failing plan is seed %d of %+v: %v", at, small, smallErr)
		}
	}
	t.Logf("%d seeds: %+v", seeds, all)
	if seeds >= protocolSeeds && all.hasZeroCount() {
		t.Error("some kind of event never occurred, want every count above 0")
	}
}

// eventCounts counts the events of simulation runs, to show that the runs cover every case.
type eventCounts struct {
	steps, reservations, confirms, expiries int
	earlyRejections                         int // rejections without a log entry
	extraGrants                             int // pulls that got more units than they requested
	restarts, drops, duplicates, retries    int
	lostResponses                           int // responses to tasks that were lost
	overtaken                               int // attempts that arrived after a later attempt was rejected
	restocks                                int
	increases, decreases                    int // adjustments
	extensions, partialConfirms, returns    int
	pauses                                  int // pauses that took effect in all shards
	paused, limited, reused                 int // rejections for these reasons
	tasksServed, tasksRejected              int // tasks that waited for units and got them, or were rejected
	splits, moved                           int // cluster splits, and orders that were redirected after one
	topUps                                  int // transfers that an anchor made without a pull
	overdueReads                            int // calls that their round did not wait for
	screenedOut                             int // orders that a read rejected before they joined a queue
	passedQueues                            int // orders that did not have to join the queues of their SKUs
	backlogs                                int // steps after which pulls waited for their window
	largeCarts, bundles, untrackedLines     int // served orders of these kinds
	shortfalls                              int // adjustments that left a shortfall
}

func (t *eventCounts) counters() []*int {
	return []*int{
		&t.steps, &t.reservations, &t.confirms, &t.expiries, &t.earlyRejections, &t.extraGrants,
		&t.restarts, &t.drops, &t.duplicates, &t.retries, &t.lostResponses, &t.overtaken,
		&t.restocks, &t.increases, &t.decreases, &t.extensions, &t.partialConfirms, &t.returns,
		&t.pauses, &t.paused, &t.limited, &t.reused, &t.tasksServed, &t.tasksRejected,
		&t.splits, &t.moved, &t.overdueReads, &t.screenedOut, &t.passedQueues, &t.backlogs, &t.topUps,
		&t.largeCarts, &t.bundles, &t.untrackedLines, &t.shortfalls,
	}
}

func (t *eventCounts) add(n eventCounts) {
	for i, sum := range t.counters() {
		*sum += *n.counters()[i]
	}
}

// hasZeroCount reports whether some kind of event never occurred.
func (t *eventCounts) hasZeroCount() bool {
	return slices.ContainsFunc(t.counters(), func(n *int) bool { return *n == 0 })
}

// TestProtocolIsDeterministic runs some seeds twice, and expects the same trace.
func TestProtocolIsDeterministic(t *testing.T) {
	for seed := range testseed.Seeds(t, 5) {
		trace := func() string {
			sim := newSimulation(t, seed, planWithAllFaults(planRand(seed)))
			if err := sim.run(); err != nil {
				return err.Error()
			}
			return sim.failure("the trace").Error()
		}
		first, second := trace(), trace()
		if first != second {
			t.Errorf("two runs with seed %d have different traces, want the same", seed)
		}
	}
}

// A panic, or an error of the ledger, must fail with the trace of the run.
func TestPanicReportsTrace(t *testing.T) {
	sim := newSimulation(t, 1, planWithAllFaults(planRand(1)))
	sim.after(time.Millisecond, func() string { return "a planted panic" }, func() { panic("planted") })
	err := sim.run()
	if err == nil || !strings.Contains(err.Error(), "planted") || !strings.Contains(err.Error(), " ms  a planted panic") {
		t.Errorf("the run returned %v, want an error with the panic and its trace", err)
	}
}

func planRand(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 3)) }

// runProtocol runs one plan to its end, and checks the final state.
func runProtocol(t testing.TB, seed uint64, p plan) (n eventCounts, err error) {
	sim := newSimulation(t, seed, p)
	err = sim.run()
	if err == nil { // Continue for late confirmations, expiries and duplicates.
		err = sim.runFor(p.ttl*3/2 + maxDuplicateDelay)
	}
	if err == nil {
		err = checkAllDecided(sim)
	}
	if err == nil {
		err = checkReservations(sim)
	}
	if err == nil {
		err = checkNoUntrackedTransfers(sim)
	}
	sim.counts.steps = sim.steps
	return sim.counts, err
}

// shrink reduces a failing plan for as long as one of a few seeds still fails. It lowers the numbers of orders,
// shards and SKUs, and removes one kind of fault after another.
func shrink(t testing.TB, p plan, first uint64, firstErr error) (small plan, seed uint64, smallest error) {
	small = p
	seed = first
	smallest = firstErr
	for again := true; again; {
		again = false
		for _, change := range shrinkSteps {
			candidate := small
			if !change(&candidate) {
				continue
			}
			if s, err := firstFailure(t, candidate); err != nil {
				small = candidate
				seed = s
				smallest = err
				again = true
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

// shrinkSteps lists the ways to reduce a plan. A step returns false if it cannot reduce the plan further.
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
	func(p *plan) bool { return shrinkValue(&p.restock, 0) },
	func(p *plan) bool { return shrinkValue(&p.adjust, 0) },
	func(p *plan) bool { return shrinkValue(&p.pause, 0) },
	func(p *plan) bool { return shrinkValue(&p.extend, 0) },
	func(p *plan) bool { return shrinkValue(&p.partialConfirm, 0) },
	func(p *plan) bool { return shrinkValue(&p.returns, 0) },
	func(p *plan) bool { return shrinkValue(&p.buyerLimit, 0) },
	func(p *plan) bool { return shrinkValue(&p.untracked, 0) },
	func(p *plan) bool { return shrinkValue(&p.bundle, 0) },
	func(p *plan) bool { return shrinkValue(&p.largeCart, 0) },
	func(p *plan) bool { return shrinkValue(&p.allowNegative, 0) },
	func(p *plan) bool { return disable(&p.split) },
	func(p *plan) bool { return disable(&p.distribute) },
}

// disable clears a flag, and reports whether it was set.
func disable(flag *bool) bool {
	wasSet := *flag
	*flag = false
	return wasSet
}

// shrinkValue moves an int halfway to least, and sets a value of any other type to least. It returns false if the
// value is not above least.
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
