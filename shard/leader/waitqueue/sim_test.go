package waitqueue

import (
	"container/heap"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"stockade/allocator"
)

// A simulator of a whole cluster's lines: the desks under test and the real state
// machines of their shards, with clients, couriers, proposals, looks and levels as
// events of one queue. Delays, losses, repetitions and leader changes come from a
// seed; there is no goroutine and no real time, so a seed is a script. After each
// event the simulator checks that no unit was lost or made, and with each refusal
// that there were too few units, everywhere together, within MaxPictureAge.
//
// sim_test.go has the run, simhome_test.go a shard and its leader, simlog_test.go
// the log and what is repeated, simops_test.go what is asked beside reservations,
// simheld_test.go what a reservation must be by that, simsplit_test.go what a split
// changes.

// plan says what a run is made of.
type plan struct {
	shards            int
	skus              int
	stock             func(r *rand.Rand) allocator.Quantity // of one SKU in one shard
	orders            int
	lines             int                 // at most, of one order
	quantity          allocator.Quantity  // at most, of one line
	arrivalSpread     time.Duration       // over which orders come in
	maxWait           time.Duration       // how long an order waits in line, at most
	timeout           time.Duration       // until an order's deadline
	maxDelay          time.Duration       // of a hop or a commit, at most
	loss              float64             // of a message between shards, each way
	duplicateDelivery float64             // how often a delivery arrives twice
	elections         int                 // changes of leader
	cancel            float64             // how many orders that were served are canceled
	useLevels         bool                // pictures come from levels, if they are fresh
	drop              float64             // how often what is under way to the log when a term ends never gets there
	resend            float64             // how many orders arrive once more, later
	retry             float64             // how many are sent again while they are under way, because a connection broke
	overtake          float64             // how many are sent again, and that arrives first
	keyReuse          float64             // how many meet another cart under the same key
	confirm           float64             // how many orders that were served are confirmed, some too late
	ttl               time.Duration       // of holds; 0: they outlive the run
	restarts          int                 // of replicas from a snapshot and the log after it
	demand            float64             // units a second that a shard says it is asked for, at most
	restock           int                 // deposits
	adjust            int                 // corrections of the count, up and down
	pause             int                 // times that the sale of a SKU is paused and resumed
	extend            float64             // how many orders that were served are extended, some too late
	partialConfirm    float64             // how many confirmations are of a part
	returns           float64             // how many orders that are confirmed are returned, in parts or whole
	buyerLimit        allocator.Quantity  // units of a SKU for one buyer; 0: none
	buyers            int                 // that have this limit
	split             bool                // shard 0 sells alone at first
	narrowWindows     bool                // pull windows start with one place, so that pulls queue up
	setup             func(w *simulation) // places further orders

	distribute bool // Anchors distribute the stock of SKUs that are likely to sell.
}

// simulation is a run.
type simulation struct {
	t               testing.TB
	plan            plan
	rand            *rand.Rand
	now             time.Time
	events          eventHeap
	seq             int
	steps           int
	shards          []*simShard
	activeShards    int // so many of them have units, the first ones
	skus            []allocator.SKU
	orders          []*order
	openOrders      int // orders without an answer
	returnedHistory map[allocator.SKU][]returnedSample
	returned        map[allocator.SKU]allocator.Quantity // units that came back
	initialStock    map[allocator.SKU]allocator.Quantity // at the beginning
	transfers       map[allocator.SKU]int                // transfers
	onHand          map[allocator.SKU]allocator.Quantity // what was put in, with corrections
	policies        map[allocator.SKU]pauseState         // as their anchors have them
	counts          eventCounts
	rates           []float64                  // what each shard says it is asked for
	trace           []traceLine                // what happened
	dead            map[allocator.ShardID]bool // shards that answer nobody
	violation       string                     // the first broken rule
}

// returnedSample is how many units have come back since the beginning, at a time.
type returnedSample struct {
	at       time.Time
	returned allocator.Quantity
}

// order is a request of a client.
type order struct {
	number              int
	home                *simShard
	command             []byte
	key                 allocator.Key
	needs               []Need
	waitUntil           time.Time // zero: it does not
	arrivedAt, deadline time.Time
	took                time.Duration // until the answer
	id                  ID            // at the desk
	scheduler           *Desk
	buyer               allocator.Buyer
	reservation         allocator.ReservationID // what its key got; zero: nothing yet
	confirmed           bool                    // and this was acknowledged
	outcome             string                  // empty: none yet
	isActiveAttempt     bool                    // it is the attempt of its key that is made
	original            *order                  // of which this is a repetition; nil: of none
	rival               *order                  // another cart under the same key; nil: there is none
	task                *task                   // nil: it asks for a reservation
	expected            expectedReservation     // its reservation, by what was applied
	abandoned           bool                    // nobody waits for the answer any more
	rejected            bool                    // its client was refused, and believes it
	tries               int
	cleared             bool // shard 0 has sent it on
}

// event is something that happens later.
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

// newSimulation makes a cluster with stock and orders on their way.
func newSimulation(t testing.TB, seed uint64, p plan) *simulation {
	w := &simulation{
		t: t, plan: p, rand: rand.New(rand.NewPCG(seed, 1)), now: simStart,
		returnedHistory: map[allocator.SKU][]returnedSample{}, returned: map[allocator.SKU]allocator.Quantity{}, initialStock: map[allocator.SKU]allocator.Quantity{},
		transfers: map[allocator.SKU]int{}, dead: map[allocator.ShardID]bool{},
		onHand: map[allocator.SKU]allocator.Quantity{}, policies: map[allocator.SKU]pauseState{}, activeShards: p.shards,
	}
	if p.split {
		w.activeShards = 1
	}
	for i := range p.shards {
		w.rates = append(w.rates, w.rand.Float64()*p.demand)
		w.shards = append(w.shards, newSimShard(w, allocator.ShardID(i)))
	}
	for i := range p.skus {
		w.createSKU(allocator.SKU(fmt.Sprint("sku", i)))
	}
	for range p.orders {
		w.addRandomOrder()
	}
	w.scheduleAdminTasks()
	if p.setup != nil {
		p.setup(w)
	}
	for range p.elections {
		h := w.shards[w.rand.IntN(p.shards)]
		w.after(w.randomDuration(p.arrivalSpread*2), h.label("leader changes"), func() { h.changeLeader() })
	}
	if p.split {
		w.after(w.randomDuration(p.arrivalSpread*2), func() string { return "the cluster is split" }, w.split)
	}
	for range p.restarts {
		h := w.shards[w.rand.IntN(p.shards)]
		w.after(w.randomDuration(p.arrivalSpread*2), h.label("is restarted"), func() { h.restart() })
	}
	for _, h := range w.shards {
		w.after(w.randomDuration(p.arrivalSpread*2), h.label("returns small stocks, as older releases do"), h.returnSmallStocks)
		if p.useLevels {
			w.after(w.randomDuration(levelInterval), h.label("tells levels"), func() { h.publishLevels() })
		}
		if p.ttl > 0 {
			w.after(w.randomDuration(tickInterval), h.label("ticks"), func() { h.tick() })
		}
	}
	return w
}

// createSKU creates a SKU and lays its units where the plan wants them.
func (w *simulation) createSKU(sku allocator.SKU) {
	w.skus = append(w.skus, sku)
	anchor := w.anchor(sku)
	parts := make([]allocator.Quantity, w.activeShards)
	var all allocator.Quantity
	for i := range parts {
		parts[i] = w.plan.stock(w.rand)
		all += parts[i]
	}
	key := allocator.Key{9}
	copy(key[1:], sku)
	anchor.mustApply(&allocator.PutSKU{
		Key: key, SKU: sku, HasOnHand: true, OnHand: all,
		Policy: allocator.Policy{DefaultTTL: allocator.Millis(w.plan.ttl.Milliseconds()), MaxPerBuyer: w.plan.buyerLimit},
	})
	w.onHand[sku], w.policies[sku] = all, pauseState{version: 1}
	for i, h := range w.shards[:w.activeShards] {
		if h == anchor {
			continue
		}
		anchor.mustApply(&allocator.TransferOut{SKU: sku, To: h.shard, Quantity: parts[i], Open: w.rand.IntN(4) > 0})
		if messages, first := anchor.state.Outbox(h.shard, 0, 1); first > 0 {
			h.mustApply(&allocator.TransferIn{From: anchor.shard, First: first, Messages: messages})
			anchor.mustApply(&allocator.TransferAck{To: h.shard, Through: first})
		}
	}
	w.returnedHistory[sku] = []returnedSample{{at: w.now}}
	w.initialStock[sku] = w.clusterUnits(sku)
	w.transfers[sku] = 0
}

// addRandomOrder has a client ask a random home for something, and perhaps for something else under the same key.
func (w *simulation) addRandomOrder() {
	o := &order{number: len(w.orders) + 1, home: w.shards[w.rand.IntN(w.plan.shards)]}
	delay := w.randomDuration(w.plan.arrivalSpread)
	w.placeOrder(o, w.drawCart(), delay)
	if w.plan.keyReuse > 0 && w.rand.Float64() < w.plan.keyReuse {
		o.rival = &order{number: o.number + 1, home: o.home, rival: o}
		w.placeOrder(o.rival, w.drawCart(), delay+w.randomDuration(maxRetryDelay))
	}
}

// drawCart draws what a client asks for.
func (w *simulation) drawCart() (lines []allocator.Line) {
	chosen := w.rand.Perm(w.plan.skus)[:1+w.rand.IntN(w.plan.lines)]
	for i, sku := range w.skus { // sorted
		for _, c := range chosen {
			if i == c {
				lines = append(lines, allocator.Line{SKU: sku, Quantity: 1 + allocator.Quantity(w.rand.Int64N(int64(w.plan.quantity)))})
			}
		}
	}
	return lines
}

// placeOrder has an order come in.
func (w *simulation) placeOrder(o *order, lines []allocator.Line, delay time.Duration) {
	for _, l := range lines {
		o.needs = append(o.needs, Need{l.SKU, l.Quantity})
	}
	if o.rival != nil {
		o.key, o.buyer = o.rival.key, o.rival.buyer
	} else {
		o.key = allocator.KeyAt(o.keyOf(reserveKeyKind), o.home.shard, w.plan.shards)
		if w.plan.buyerLimit > 0 {
			o.buyer[0] = byte(w.rand.IntN(w.plan.buyers + 1)) // 0: it has none
		}
	}
	cmd := &allocator.Reserve{Key: o.key, Body: allocator.Fingerprint(o.number), Buyer: o.buyer, Lines: lines}
	o.command = cmd.AppendTo(nil)
	w.orders = append(w.orders, o)
	w.openOrders++
	w.after(delay, o.label("comes in"), func() {
		o.home, o.arrivedAt, o.deadline = w.route(o), w.now, w.now.Add(w.plan.timeout)
		if w.plan.maxWait > 0 && w.rand.IntN(2) == 0 {
			o.waitUntil = w.now.Add(w.randomDuration(w.plan.maxWait))
		}
		if w.plan.overtake > 0 && w.rand.Float64() < w.plan.overtake {
			o.deliverAfterRetry()
			return
		}
		o.home.receive(o)
	})
	o.scheduleRetries(delay)
}

// scheduleRetries has an order that comes in then be sent again, and arrive again, perhaps.
func (o *order) scheduleRetries(delay time.Duration) {
	w := o.home.w
	if w.plan.retry > 0 && w.rand.Float64() < w.plan.retry {
		w.after(delay+w.randomDuration(maxRetryDelay), o.label("is sent again"), o.retryInFlight)
	}
	if w.rand.Float64() < w.plan.resend {
		w.after(delay+w.randomDuration(maxDuplicateDelay), o.label("arrives once more"), o.deliverDuplicate)
	}
}

func (o *order) label(what string) func() string {
	at := o.home.shard
	return func() string { return fmt.Sprintf("order %d %v at shard %d %s", o.number, o.needs, at, what) }
}

// randomDuration draws a duration.
func (w *simulation) randomDuration(d time.Duration) time.Duration {
	if d <= 0 {
		return 0
	}
	return time.Duration(w.rand.Int64N(int64(d)))
}

// drawLatency draws how long a hop or a commit takes.
func (w *simulation) drawLatency() time.Duration {
	return 100*time.Microsecond + w.randomDuration(w.plan.maxDelay)
}

// drawLoss draws whether a message is lost.
func (w *simulation) drawLoss() bool { return w.plan.loss > 0 && w.rand.Float64() < w.plan.loss }

// after has something happen later.
func (w *simulation) after(d time.Duration, name func() string, run func()) {
	w.seq++
	heap.Push(&w.events, event{w.now.Add(d), w.seq, name, run})
}

// traceLine is one of a script. What it says is only put together when a run fails.
type traceLine struct {
	at       time.Time
	describe func() string
}

// addTrace adds a line to the script.
func (w *simulation) addTrace(what func() string) { w.trace = append(w.trace, traceLine{w.now, what}) }

// maxSteps is far beyond what any plan needs: more is a livelock.
const maxSteps = 300_000

// run lets everything happen until all orders are answered and nothing is in
// transit; it returns what went wrong.
func (w *simulation) run() error {
	return w.runUntil(func() bool { return w.openOrders == 0 && !w.hasTransit() })
}

// runFor goes on for a while, and until everything is answered again.
func (w *simulation) runFor(d time.Duration) error {
	end := w.now.Add(d)
	return w.runUntil(func() bool { return !w.now.Before(end) && w.openOrders == 0 && !w.hasTransit() })
}

// runUntil lets things happen until it is over. A panic of the code under test, or a state
// machine that stops, is a failure with a script like any other.
func (w *simulation) runUntil(done func() bool) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = w.failure("%v\n%s", p, debug.Stack())
		}
	}()
	for !done() {
		if len(w.events) == 0 && w.openOrders == 0 && !w.hasTransit() {
			return nil // no fault is to come any more, and no hold ends
		}
		if len(w.events) == 0 {
			return w.failure("%d orders are not answered, and nothing happens any more", w.openOrders)
		}
		if w.steps++; w.steps > maxSteps {
			return w.failure("no end after %d steps, %d orders are not answered", w.steps, w.openOrders)
		}
		e := heap.Pop(&w.events).(event)
		w.now = e.at
		w.addTrace(e.name)
		e.run()
		if err := w.checkInvariants(); err != nil {
			return err
		}
	}
	return nil
}

// checkInvariants looks for units that were lost or made, and for holds and sales that are
// not those that were applied.
func (w *simulation) checkInvariants() error {
	for _, h := range w.shards {
		if len(h.touched) > 0 {
			w.checkReservedUnits(h)
		}
		for sku := range h.touched {
			cut := make(allocator.Cut, w.activeShards)
			for i, o := range w.shards[:w.activeShards] {
				cut[i] = o.state.Bucket(sku)
			}
			b := cut.Balance()
			if !b.Balanced {
				return w.failure("%s is not balanced: %v", sku, b.Problems)
			}
			if b.Stocked != w.onHand[sku] {
				return w.failure("%d units of %s were put in, and the states have %d", w.onHand[sku], sku, b.Stocked)
			}
			delete(h.touched, sku)
			w.returnedHistory[sku] = append(w.returnedHistory[sku], returnedSample{w.now, w.returned[sku]})
		}
	}
	if w.violation != "" {
		return w.failure("%s", w.violation)
	}
	return nil
}

// continuouslyAvailable is how many units of a SKU were for sale or on their way all the time
// since the order needed a verdict, or within MaxPictureAge if that is longer.
// Those that came back meanwhile don't count: another may have been sold before,
// so that no picture has both.
func (w *simulation) continuouslyAvailable(sku allocator.SKU, o *order) allocator.Quantity {
	since := o.arrivedAt
	if o.waitUntil.After(since) {
		since = o.waitUntil
	}
	window := max(w.now.Sub(since), MaxPictureAge)
	sums := w.returnedHistory[sku]
	at := len(sums) - 1
	for at > 0 && w.now.Sub(sums[at].at) <= window {
		at--
	}
	return w.clusterUnits(sku) - (w.returned[sku] - sums[at].returned)
}

// clusterUnits is what there is of a SKU for sale or on its way.
func (w *simulation) clusterUnits(sku allocator.SKU) allocator.Quantity {
	cut := make(allocator.Cut, w.activeShards)
	for i, o := range w.shards[:w.activeShards] {
		cut[i] = o.state.Level(sku)
	}
	return cut.Units()
}

func (w *simulation) hasTransit() bool {
	for _, h := range w.shards {
		if h.state.Stats().OutboxLen > 0 {
			return true
		}
	}
	return false
}

// failure ends a run with its script.
func (w *simulation) failure(format string, args ...any) error {
	var b strings.Builder
	fmt.Fprintf(&b, format+"\n", args...)
	for _, l := range w.trace[max(0, len(w.trace)-maxTraceLines):] {
		fmt.Fprintf(&b, "%9.3f ms  %s\n", float64(l.at.Sub(simStart).Microseconds())/1000, l.describe())
	}
	return errors.New(b.String())
}

// maxTraceLines bounds what is printed of a script: its end.
const maxTraceLines = 2000

// simulate runs a plan with many seeds.
func simulate(t *testing.T, seeds int, p func(r *rand.Rand) plan, after func(w *simulation) error) {
	t.Helper()
	if testing.Short() {
		seeds /= 5
	}
	for seed := range uint64(seeds) {
		w := newSimulation(t, seed, p(rand.New(rand.NewPCG(seed, 2))))
		err := w.run()
		if err == nil {
			err = after(w)
		}
		if err != nil {
			t.Fatalf("seed %d, %+v: %v", seed, w.plan, err)
		}
	}
}
