package waitqueue

import (
	"container/heap"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testseed"
	"stockade/tests/harness/ledgertest"
)

// These files implement a deterministic simulator of a whole cluster. It runs the real Schedulers, outbox Senders and
// ledgers. Client requests, deliveries, proposals, reads and level updates are events in one queue. A seed determines
// all delays, losses, duplicates and leader changes. There are no goroutines and no real time, so a seed always gives
// the same trace.
//
// After each event, the simulator checks that no unit was lost or created. For each rejection, it checks that all
// shards together had too few units at some point during the request, or within MaxViewAgeToReject.
//
//   - sim_test.go runs the simulation.
//   - simshard_test.go simulates a shard and its leader.
//   - simlog_test.go simulates the log, restarts, retries and duplicates.
//   - simops_test.go simulates the requests other than reservations.
//   - simreservation_test.go tracks the expected state of each reservation.
//   - simcart_test.go simulates untracked SKUs, bundles and large carts.
//   - simdistribution_test.go simulates stock distribution.
//   - simsplit_test.go simulates a cluster split.

// plan holds the parameters of a simulation run. Unless noted otherwise, a float64 is a probability.
type plan struct {
	shards            int
	skus              int
	stock             func(r *rand.Rand) allocator.Quantity // draws the units of one SKU in one shard
	orders            int
	lines             int                 // the maximum per order
	quantity          allocator.Quantity  // the maximum per line
	arrivalSpread     time.Duration       // the period over which orders arrive
	maxWait           time.Duration       // the longest long wait
	timeout           time.Duration       // the time until an order's deadline
	maxDelay          time.Duration       // the longest network hop or commit
	loss              float64             // A message between shards is lost.
	duplicateDelivery float64             // A delivery arrives twice.
	elections         int                 // the number of leader changes
	cancel            float64             // A served order is canceled.
	drop              float64             // A command that is in flight when its term ends is dropped.
	resend            float64             // A duplicate of an order arrives later.
	retry             float64             // An order is retried while it is in flight.
	overtake          float64             // An order is retried, and the retry arrives first.
	keyReuse          float64             // A different cart uses the same key.
	confirm           float64             // A served order is confirmed, possibly after its expiry.
	ttl               time.Duration       // If ttl is 0, reservations outlive the run.
	restarts          int                 // the number of restarts from a snapshot and the log
	restock           int                 // the number of restocks
	adjust            int                 // the number of adjustments
	pause             int                 // how often a SKU is paused and resumed
	extend            float64             // A served order is extended, possibly after its expiry.
	partialConfirm    float64             // A confirmation is partial.
	returns           float64             // A confirmed order is returned in part or in full.
	buyerLimit        allocator.Quantity  // the per-buyer limit, or 0 for no limit
	buyers            int                 // the number of distinct buyers
	split             bool                // Only shard 0 is active at first.
	narrowWindows     bool                // Pull windows start with one slot, so that pulls queue up.
	setup             func(w *simulation) // places additional orders

	distribute bool // Anchors distribute the stock of SKUs that are likely to sell.

	untracked     float64 // A cart has a line of an untracked SKU.
	bundle        float64 // A cart was expanded from a bundle, which is paused once.
	largeCart     float64 // A cart has more than 32 lines.
	allowNegative float64 // A negative adjustment may leave a shortfall.
}

// simulation is the state of one run.
type simulation struct {
	t               testing.TB
	plan            plan
	rand            *rand.Rand
	now             time.Time
	events          eventHeap
	seq             int
	steps           int
	shards          []*simShard
	activeShards    int // The active shards are those with the lowest IDs.
	skus            []allocator.SKU
	orders          []*order
	openOrders      int // orders without an outcome
	returnedSamples map[allocator.SKU][]returnedSample
	returned        map[allocator.SKU]allocator.Quantity // the total units that became available after the start
	initialStock    map[allocator.SKU]allocator.Quantity
	transfers       map[allocator.SKU]int                // the number of transfers
	onHand          map[allocator.SKU]allocator.Quantity // the initial stock plus restocks and adjustments
	policies        map[allocator.SKU]pauseState         // as of the SKU's anchor
	counts          eventCounts
	trace           []traceLine
	dead            map[allocator.ShardID]bool // shards that never respond
	violation       string                     // describes a violated invariant; empty if there is none
}

// returnedSample records the total units of a SKU that had become available at a given time.
type returnedSample struct {
	at       time.Time
	returned allocator.Quantity
}

// order is one attempt of a client's request.
type order struct {
	number              int
	home                *simShard
	command             []byte
	key                 allocator.Key
	lines               []allocator.Line // the cart of a first attempt
	needs               []Need
	waitUntil           time.Time // zero without a long wait
	arrivedAt, deadline time.Time
	took                time.Duration // the time until the outcome
	id                  EntryID       // the order's entry in scheduler
	scheduler           *Scheduler
	buyer               allocator.BuyerHash
	reservation         allocator.ReservationID // the reservation under the order's key; zero if there is none yet
	confirmed           bool                    // The client has seen a successful confirmation.
	outcome             string                  // empty while the order is open
	isActiveAttempt     bool                    // This is the running attempt of its key.
	original            *order                  // the first attempt if this is a retry, and otherwise nil
	rival               *order                  // a different cart with the same key, or nil
	task                *task                   // nil for a reservation
	expected            expectedReservation     // the reservation according to the applied commands
	abandoned           bool                    // The client no longer waits for this attempt.
	rejected            bool                    // The client has received a rejection.
	tries               int
	joinedQueues        bool // The order has joined its queues since it last reached the scheduler.
	cleared             bool // Shard 0 has redirected the order.
}

// event is a scheduled step of the simulation.
type event struct {
	at   time.Time
	seq  int
	name func() string
	run  func()
}

type eventHeap []event

func (e eventHeap) Len() int { return len(e) }
func (e eventHeap) Less(i, j int) bool {
	if !e[i].at.Equal(e[j].at) {
		return e[i].at.Before(e[j].at)
	}
	return e[i].seq < e[j].seq
}
func (e eventHeap) Swap(i, j int) { e[i], e[j] = e[j], e[i] }
func (e *eventHeap) Push(x any)   { *e = append(*e, x.(event)) }
func (e *eventHeap) Pop() any {
	last := (*e)[len(*e)-1]
	*e = (*e)[:len(*e)-1]
	return last
}

// simStart is when virtual time begins.
var simStart = time.UnixMilli(1_000_000_000_000)

// newSimulation creates a cluster with stock, and schedules its orders and faults.
func newSimulation(t testing.TB, seed uint64, p plan) *simulation {
	sim := &simulation{
		t:               t,
		plan:            p,
		rand:            rand.New(rand.NewPCG(seed, 1)),
		now:             simStart,
		returnedSamples: map[allocator.SKU][]returnedSample{},
		returned:        map[allocator.SKU]allocator.Quantity{},
		initialStock:    map[allocator.SKU]allocator.Quantity{},
		transfers:       map[allocator.SKU]int{},
		dead:            map[allocator.ShardID]bool{},
		onHand:          map[allocator.SKU]allocator.Quantity{},
		policies:        map[allocator.SKU]pauseState{},
		activeShards:    p.shards,
	}
	if p.split {
		sim.activeShards = 1
	}
	for i := range p.shards {
		sim.shards = append(sim.shards, newSimShard(sim, allocator.ShardID(i)))
	}
	for i := range p.skus {
		sim.createSKU(allocator.SKU(fmt.Sprint("sku", i)))
	}
	sim.createCartExtras()
	for range p.orders {
		sim.addRandomOrder()
	}
	sim.scheduleAdminTasks()
	if p.setup != nil {
		p.setup(sim)
	}
	for range p.elections {
		sh := sim.shards[sim.rand.IntN(p.shards)]
		sim.after(sim.randomDuration(p.arrivalSpread*2), sh.label("leader changes"), func() { sh.changeLeader() })
	}
	if p.split {
		sim.after(sim.randomDuration(p.arrivalSpread*2), func() string { return "the cluster is split" }, sim.split)
	}
	for range p.restarts {
		sh := sim.shards[sim.rand.IntN(p.shards)]
		sim.after(sim.randomDuration(p.arrivalSpread*2), sh.label("is restarted"), func() { sh.restart() })
	}
	for _, sh := range sim.shards {
		if p.ttl > 0 {
			sim.after(sim.randomDuration(tickInterval), sh.label("ticks"), func() { sh.tick() })
		}
	}
	return sim
}

// createSKU creates a SKU, and transfers its units to the shards according to the plan.
func (sim *simulation) createSKU(sku allocator.SKU) {
	sim.skus = append(sim.skus, sku)
	anchor := sim.anchor(sku)
	parts := make([]allocator.Quantity, sim.activeShards)
	var all allocator.Quantity
	for i := range parts {
		parts[i] = sim.plan.stock(sim.rand)
		all += parts[i]
	}
	key := allocator.Key{9}
	copy(key[1:], sku)
	anchor.mustApply(&allocator.PutSKU{
		Key: key, SKU: sku, HasOnHand: true, OnHand: all,
		Policy: allocator.Policy{DefaultTTL: allocator.Millis(sim.plan.ttl.Milliseconds()), MaxPerBuyer: sim.plan.buyerLimit},
	})
	sim.onHand[sku], sim.policies[sku] = all, pauseState{version: 1}
	for i, sh := range sim.shards[:sim.activeShards] {
		if sh == anchor {
			continue
		}
		anchor.mustApply(&allocator.TransferOut{SKU: sku, To: sh.shard, Quantity: parts[i], OpenBucket: sim.rand.IntN(4) > 0})
		if messages, first := anchor.state.OutboxMessages(sh.shard, 0, 1); first > 0 {
			sh.mustApply(&allocator.TransferIn{From: anchor.shard, FirstSeq: first, Messages: messages})
			anchor.mustApply(&allocator.TransferAck{To: sh.shard, ThroughSeq: first})
		}
	}
	sim.returnedSamples[sku] = []returnedSample{{at: sim.now}}
	sim.initialStock[sku] = sim.clusterUnits(sku)
	sim.transfers[sku] = 0
}

// addRandomOrder schedules an order at a random home shard, and possibly a different cart with the same key.
func (sim *simulation) addRandomOrder() {
	o := &order{number: len(sim.orders) + 1, home: sim.shards[sim.rand.IntN(sim.plan.shards)]}
	delay := sim.randomDuration(sim.plan.arrivalSpread)
	sim.placeOrder(o, sim.drawCart(), delay)
	if sim.plan.keyReuse > 0 && sim.rand.Float64() < sim.plan.keyReuse {
		o.rival = &order{number: o.number + 1, home: o.home, rival: o}
		sim.placeOrder(o.rival, sim.drawCart(), delay+sim.randomDuration(maxRetryDelay))
	}
}

// drawCart draws the lines of an order.
func (sim *simulation) drawCart() (lines []allocator.Line) {
	chosen := sim.rand.Perm(sim.plan.skus)[:1+sim.rand.IntN(sim.plan.lines)]
	for i, sku := range sim.skus { // sorted
		for _, c := range chosen {
			if i == c {
				lines = append(lines, allocator.Line{SKU: sku, Quantity: 1 + allocator.Quantity(sim.rand.Int64N(int64(sim.plan.quantity)))})
			}
		}
	}
	return lines
}

// placeOrder schedules the arrival of an order.
func (sim *simulation) placeOrder(o *order, lines []allocator.Line, delay time.Duration) {
	lines, bundles := sim.drawCartExtras(lines)
	o.lines = lines
	o.needs = NeedsOfCart(lines, bundles)
	if o.rival != nil {
		o.key, o.buyer = o.rival.key, o.rival.buyer
	} else {
		o.key = ledgertest.KeyForShard(o.keyOf(reserveKeyKind), o.home.shard, sim.plan.shards)
		if sim.plan.buyerLimit > 0 {
			o.buyer[0] = byte(sim.rand.IntN(sim.plan.buyers + 1)) // 0 means no buyer.
		}
	}
	cmd := &allocator.Reserve{Key: o.key, Fingerprint: allocator.Fingerprint(o.number), Buyer: o.buyer, Lines: lines, Bundles: bundles}
	o.command = cmd.AppendTo(nil)
	sim.orders = append(sim.orders, o)
	sim.openOrders++
	sim.after(delay, o.label("arrives"), func() {
		o.home = sim.route(o)
		o.arrivedAt = sim.now
		o.deadline = sim.now.Add(sim.plan.timeout)
		if sim.plan.maxWait > 0 && sim.rand.IntN(2) == 0 {
			o.waitUntil = sim.now.Add(sim.randomDuration(sim.plan.maxWait))
		}
		if sim.plan.overtake > 0 && sim.rand.Float64() < sim.plan.overtake {
			o.deliverAfterRetry()
			return
		}
		o.home.receive(o)
	})
	o.scheduleRetries(delay)
}

// scheduleRetries randomly schedules a retry and a duplicate of an order that arrives after delay.
func (o *order) scheduleRetries(delay time.Duration) {
	sim := o.home.sim
	if sim.plan.retry > 0 && sim.rand.Float64() < sim.plan.retry {
		sim.after(delay+sim.randomDuration(maxRetryDelay), o.label("is retried"), o.retryInFlight)
	}
	if sim.rand.Float64() < sim.plan.resend {
		sim.after(delay+sim.randomDuration(maxDuplicateDelay), o.label("arrives as a duplicate"), o.deliverDuplicate)
	}
}

func (o *order) label(what string) func() string {
	at := o.home.shard
	return func() string { return fmt.Sprintf("order %d %v at shard %d %s", o.number, o.needs, at, what) }
}

// randomDuration draws a duration below d.
func (sim *simulation) randomDuration(d time.Duration) time.Duration {
	if d <= 0 {
		return 0
	}
	return time.Duration(sim.rand.Int64N(int64(d)))
}

// drawLatency draws the duration of a network hop or a commit.
func (sim *simulation) drawLatency() time.Duration {
	return 100*time.Microsecond + sim.randomDuration(sim.plan.maxDelay)
}

// drawLoss randomly decides whether a message is lost.
func (sim *simulation) drawLoss() bool {
	return sim.plan.loss > 0 && sim.rand.Float64() < sim.plan.loss
}

// after schedules run as an event. name describes the event in the trace.
func (sim *simulation) after(d time.Duration, name func() string, run func()) {
	sim.seq++
	heap.Push(&sim.events, event{sim.now.Add(d), sim.seq, name, run})
}

// traceLine is one line of a run's trace. Its text is only built if the run fails.
type traceLine struct {
	at       time.Time
	describe func() string
}

// addTrace adds a line to the trace.
func (sim *simulation) addTrace(what func() string) {
	sim.trace = append(sim.trace, traceLine{sim.now, what})
}

// maxSteps is far more than any plan needs, so exceeding it indicates a livelock.
const maxSteps = 300_000

// run processes events until all orders have an outcome and nothing is in transit. It returns the first failure.
func (sim *simulation) run() error {
	return sim.runUntil(func() bool { return sim.openOrders == 0 && !sim.hasTransit() })
}

// runFor processes events for a while, and then until all orders have an outcome again.
func (sim *simulation) runFor(d time.Duration) error {
	end := sim.now.Add(d)
	return sim.runUntil(func() bool { return !sim.now.Before(end) && sim.openOrders == 0 && !sim.hasTransit() })
}

// runUntil processes events until done returns true. A panic in the code under test, or an error of a ledger, is
// returned with the trace like any other failure.
func (sim *simulation) runUntil(done func() bool) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = sim.failure("%v\n%s", p, debug.Stack())
		}
	}()
	for !done() {
		if len(sim.events) == 0 && sim.openOrders == 0 && !sim.hasTransit() {
			return nil // No faults or expiries remain.
		}
		if len(sim.events) == 0 {
			return sim.failure("%d orders are open and no events remain, want an outcome for each", sim.openOrders)
		}
		sim.steps++
		if sim.steps > maxSteps {
			return sim.failure("after %d steps, %d orders are still open, want the run to end", sim.steps, sim.openOrders)
		}
		e := heap.Pop(&sim.events).(event)
		sim.now = e.at
		sim.addTrace(e.name)
		e.run()
		if err := sim.checkInvariants(); err != nil {
			return err
		}
	}
	return nil
}

// checkInvariants checks that no unit was lost or created, and that the reserved and committed units match the
// applied commands.
func (sim *simulation) checkInvariants() error {
	for _, sh := range sim.shards {
		if len(sh.touched) > 0 {
			sim.checkReservedUnits(sh)
		}
		for sku := range sh.touched {
			cut := make(allocator.Cut, sim.activeShards)
			for i, o := range sim.shards[:sim.activeShards] {
				cut[i] = o.state.FullBucketReport(sku)
			}
			b := cut.Reconcile()
			if !b.Balanced {
				return sim.failure("%s is not balanced: %v", sku, b.Problems)
			}
			if onHand := b.ExpectedOnHand - cut[sim.anchor(sku).shard].Shortfall(); onHand != sim.onHand[sku] {
				return sim.failure("expected a stock of %d units of %s, but the ledgers have %d", sim.onHand[sku], sku, onHand)
			}
			delete(sh.touched, sku)
			sim.returnedSamples[sku] = append(sim.returnedSamples[sku], returnedSample{sim.now, sim.returned[sku]})
		}
	}
	if sim.violation != "" {
		return sim.failure("%s", sim.violation)
	}
	return nil
}

// continuouslyAvailable returns how many units of a SKU were available or in transit during the whole time since an
// order needed a decision, or during MaxViewAgeToReject if that is longer. Units that became available during this
// time do not count. Another unit may have been sold before, so that no view contains both.
func (sim *simulation) continuouslyAvailable(sku allocator.SKU, o *order) allocator.Quantity {
	if !slices.Contains(sim.skus, sku) { // The extras of a cart never run out.
		return unlimitedUnits
	}
	since := o.arrivedAt
	if o.waitUntil.After(since) {
		since = o.waitUntil
	}
	window := max(sim.now.Sub(since), MaxViewAgeToReject)
	sums := sim.returnedSamples[sku]
	at := len(sums) - 1
	for at > 0 && sim.now.Sub(sums[at].at) <= window {
		at--
	}
	return sim.clusterUnits(sku) - (sim.returned[sku] - sums[at].returned)
}

// clusterUnits returns the units of a SKU that are available or in transit.
func (sim *simulation) clusterUnits(sku allocator.SKU) allocator.Quantity {
	cut := make(allocator.Cut, sim.activeShards)
	for i, o := range sim.shards[:sim.activeShards] {
		cut[i] = o.state.BriefBucketReport(sku)
	}
	return cut.AvailableOrInTransit()
}

func (sim *simulation) hasTransit() bool {
	for _, sh := range sim.shards {
		if sh.state.Stats().OutboxLen > 0 {
			return true
		}
	}
	return false
}

// failure returns an error with the end of the trace and a message. The message comes last, so that it is visible in a
// log that shows only its last lines.
func (sim *simulation) failure(format string, args ...any) error {
	var b strings.Builder
	b.WriteString("the trace ends with:\n")
	for _, l := range sim.trace[max(0, len(sim.trace)-maxTraceLines):] {
		fmt.Fprintf(&b, "%9.3f ms  %s\n", float64(l.at.Sub(simStart).Microseconds())/1000, l.describe())
	}
	fmt.Fprintf(&b, format, args...)
	return errors.New(b.String())
}

// maxTraceLines limits the lines of a trace that a failure prints.
const maxTraceLines = 2000

// simulate runs random plans with many seeds, and calls after to check the final state of each.
func simulate(t *testing.T, seeds int, p func(r *rand.Rand) plan, after func(sim *simulation) error) {
	t.Helper()
	if !suite.Includes(suite.Full) {
		seeds /= 5
	}
	for seed := range testseed.Seeds(t, seeds) {
		sim := newSimulation(t, seed, p(rand.New(rand.NewPCG(seed, 2))))
		err := sim.run()
		if err == nil {
			err = after(sim)
		}
		if err != nil {
			t.Fatalf("the run with seed %d and the plan %+v failed: %v", seed, sim.plan, err)
		}
	}
}
