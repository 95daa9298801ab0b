package ledger_test

// This simulation compares the ledger with an independent account of a physical warehouse. Goods are delivered,
// shipped, returned, damaged, lost and counted. Each event is reported to the ledger at once or weeks later, in any
// order, and possibly more than once. A shipment can even be reported before its order is confirmed. Orders are
// retried in the same way.
//
// The simulation knows nothing about the ledger's logic. It only knows the units on its shelves and the events that
// it has reported. The following must hold for any order of reports:
//   - The on-hand stock equals the last reported count plus the reported movements since. In the end, it equals the
//     units on the shelf.
//   - The available units are the on-hand stock minus the reserved units, committed units and safety stock.
//   - An order is confirmed at most once, and no buyer exceeds a limit.
//   - A retry of an accepted command changes nothing.
//
// warehouse_actions_test.go contains the actions, warehouse_backorder_test.go the backorders and waitlists, and
// warehouse_product_test.go the limit groups and exchanges.

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/testutil/testseed"
)

const (
	minute   = allocator.Millis(60_000)
	day      = 24 * 60 * minute
	returns  = 45 * day
	patience = 15 * day // Every event is reported within this time.
)

// warehouseSKUs are the SKUs of the simulation. Orders for the last one are always canceled, and only serve to fill
// pages of records so that those are purged. Mugs ship by truck, which takes all sold mugs at once. The other SKUs
// ship in parcels.
var daySKUs = []allocator.SKU{"mug", "outlet", "shirt", "stall"}

// unitsBySKU contains a quantity for each SKU.
type units map[allocator.SKU]allocator.Quantity

func (u units) add(more units, times allocator.Quantity) {
	for sku, q := range more {
		u[sku] += q * times
	}
}

// negated returns the quantities with the opposite sign.
func (u units) gone() units {
	change := units{}
	change.add(u, -1)
	return change
}

// lines converts the positive quantities to the lines of a command.
func (u units) lines() (lines []allocator.Line) {
	for _, sku := range daySKUs {
		if u[sku] > 0 {
			lines = append(lines, allocator.Line{SKU: sku, Quantity: u[sku]})
		}
	}
	return lines
}

// simCommand is a command for one shard, with a description for the trace.
type deed struct {
	what  string
	shard int
	cmd   allocator.Command
	at    allocator.Millis // When the command was accepted, or when the event that it reports happened.
}

// physicalEvent is an event in the warehouse, together with the command that reports it.
type fact struct {
	deed
	order  *shopOrder
	counts bool
	shelf  units // The change of the units on the shelf. For an inventory count, the counted units.
	sold   units // The change of the committed units.
	told   bool
	lost   bool // The event will never be reported. An inventory count will reveal its effect.
}

// warehouse is the state of one simulation.
type house struct {
	testing.TB
	seed    uint64
	rnd     *rand.Rand
	shards  []*ledger.State
	network []packet
	now     allocator.Millis
	keys    uint32

	shelf  units // The units that are physically in the warehouse.
	sold   units // The committed units, according to the reported events.
	limits units
	shared bool // The outlet and shirt SKUs share one limit.
	ahead  units
	ready  map[allocator.ReservationID]int // The number of ready events of each reservation.
	sales  []*shopOrder                    // The confirmed orders, in the order of confirmation.
	bought map[buyerAndSKU]allocator.Quantity
	facts  []*fact
	orders []*shopOrder
	done   []deed // The accepted commands, except for reservations.
	story  []string
}

// TestDays runs the warehouse simulation with many seeds, or only with the seed that testseed.Env sets.
func TestDays(t *testing.T) {
	t.Parallel()
	firstSeed, rounds := uint64(0), uint64(200)
	if testing.Short() {
		rounds = 20
	}
	if seed, ok := testseed.FromEnv(t); ok {
		firstSeed, rounds = seed, 1
	}
	for _, shards := range []int{1, 3} {
		t.Run(fmt.Sprintf("%d shards", shards), func(t *testing.T) {
			t.Parallel()
			for round := range rounds {
				h := openHouse(t, firstSeed+round, shards)
				for range 400 {
					h.step()
				}
				h.close()
			}
		})
	}
}

func openHouse(t testing.TB, seed uint64, shards int) *house {
	h := &house{
		TB: t, seed: seed, rnd: rand.New(rand.NewPCG(seed, uint64(shards))), now: 1_800_000_000_000,
		shelf: units{}, sold: units{}, limits: units{}, ahead: units{}, ready: map[allocator.ReservationID]int{}, bought: map[buyerAndSKU]allocator.Quantity{},
	}
	for i := range shards {
		s, err := ledger.New(ledger.Config{Shard: allocator.ShardID(i), Shards: shards})
		if err != nil {
			t.Fatal(err)
		}
		h.shards = append(h.shards, s)
	}
	h.pass(1000)
	for i := range h.shards {
		h.apply(i, &allocator.KeepReceipts{For: returns})
		h.apply(i, &allocator.RaiseRules{To: allocator.NewestRules})
	}
	for _, sku := range daySKUs {
		h.shelf[sku] = 10
		c := &allocator.PutSKU{Key: h.key(), SKU: sku, Policy: h.policy(sku), HasOnHand: true, OnHand: 10}
		h.facts = append(h.facts, &fact{deed: deed{"the first 10 " + string(sku), h.anchor(sku), c, h.now}, shelf: units{sku: 10}})
		h.tell(h.facts[len(h.facts)-1])
	}
	return h
}

// step advances the time, performs one random action, and checks the ledger.
func (h *house) step() {
	acts := []func(){
		h.order, h.order, h.order, h.askAgain, h.askAgain, h.pay, h.pay, h.pay, h.change, h.cancel, h.extend,
		h.parcel, h.parcel, h.parcel, h.hurry, h.truck, h.back, h.back, h.refund, h.spoil,
		h.deliver, h.deliver, h.adjust, h.vanish, h.count, h.move, h.limit, h.pause, h.crowd, h.restart, h.sellAhead, h.join,
		h.exchange, h.exchange, h.group,
		h.tellSome, h.tellSome, h.tellSome, h.repeat, h.repeat, h.repeat, h.repeat,
	}
	// The seed decides how busy the warehouse is.
	spans := []allocator.Millis{minute, minute, minute, 20 * minute, 180 * minute, 2 * day}[:3+h.seed%4]
	span := spans[h.rnd.IntN(len(spans))]
	if h.rnd.IntN(3) == 0 { // Put several steps into one second.
		span = 300
	}
	h.pass(1 + allocator.Millis(h.rnd.Int64N(int64(span))))
	h.catchUp()
	h.trade()
	acts[h.rnd.IntN(len(acts))]()
	h.check()
	h.checkOrder()
}

// advanceTime moves the clock of the simulation and of all shards forward.
func (h *house) pass(span allocator.Millis) {
	h.now += span
	for i, s := range h.shards {
		h.listen(i)
		if err := s.Begin(h.now); err != nil {
			h.failf("", "Begin failed: %v", err)
		}
	}
}

// finish counts all shelves, reports the remaining events, and compares the ledger with the shelves.
func (h *house) close() {
	h.pass(minute)
	for _, sku := range daySKUs {
		h.countShelf(sku)
	}
	for range 3 { // Some events are accepted only after others.
		for _, i := range h.rnd.Perm(len(h.facts)) {
			if f := h.facts[i]; !f.told && !f.lost {
				h.pass(1 + allocator.Millis(h.rnd.Int64N(int64(minute))))
				h.tell(f)
			}
		}
	}
	h.pass(patience)
	h.catchUp()
	h.deliverAll()
	h.checkBooks()
	h.checkOrder()
	h.pass(1)
	h.checkReady()
	sold := units{}
	for _, o := range h.orders {
		sold.add(o.house(), 1)
	}
	for _, sku := range daySKUs {
		if all, onHand := h.stock(sku); onHand != h.shelf[sku] || all.Committed != sold[sku] {
			h.failf(string(sku), "the ledger has %d units on hand and %d committed, want %d and %d",
				onHand, all.Committed, h.shelf[sku], sold[sku])
		}
	}
}

// check compares the ledger with the reported events. With several shards, it checks only occasionally, because it
// must first deliver all messages.
func (h *house) check() {
	if len(h.shards) > 1 {
		if h.rnd.IntN(8) > 0 {
			return
		}
		h.deliverAll()
	} else {
		h.checkLimits()
	}
	h.checkBooks()
}

func (h *house) checkBooks() {
	for i, s := range h.shards {
		if h.rnd.IntN(8) > 0 { // The invariant check is slow.
			break
		}
		if err := s.CheckInvariants(); err != nil {
			h.failf("", "shard %d: %v", i, err)
		}
	}
	for _, sku := range daySKUs {
		all, onHand := h.stock(sku)
		told, _ := h.allTold(sku)
		notThere := all.Reserved + all.Committed + all.Safety - told
		free := max(0, h.ahead[sku]-notThere)
		if onHand != max(0, told) || all.Committed != h.sold[sku] || all.Available != free {
			h.failf(string(sku), "the ledger has %d units on hand, %d committed and %d available, want %d, %d and %d",
				onHand, all.Committed, all.Available, told, h.sold[sku], free)
		}
		h.checkLacking(sku, notThere)
	}
}

// expectedOnHand returns the last reported count of a SKU plus the reported movements since, and the time of that
// count.
func (h *house) allTold(sku allocator.SKU) (onHand allocator.Quantity, since allocator.Millis) {
	for _, f := range h.facts {
		if _, of := f.shelf[sku]; f.told && f.counts && of {
			onHand, since = f.shelf[sku], f.at
		}
	}
	for _, f := range h.facts {
		if f.told && !f.counts && f.at > since {
			onHand += f.shelf[sku]
		}
	}
	return onHand, since
}

// totalStock adds up the stock levels of a SKU over all shards.
func (h *house) stock(sku allocator.SKU) (all allocator.BucketReport, onHand allocator.Quantity) {
	for _, s := range h.shards {
		r := s.Bucket(sku)
		all.Available, all.Reserved = all.Available+r.Available, all.Reserved+r.Reserved
		all.Committed, all.Safety = all.Committed+r.Committed, all.Safety+r.Safety
		if r.Anchor {
			onHand = max(0, r.Deposited+r.Adjusted-r.Short-r.Gone-r.Elsewhere)
		}
	}
	return all, onHand
}

// recordEvent records a physical event. It reports half of the events at once.
func (h *house) happens(f *fact) {
	f.at = h.now
	h.facts = append(h.facts, f)
	if !f.counts {
		h.shelf.add(f.shelf, 1)
	}
	h.note("%s", f.what)
	if h.rnd.IntN(2) > 0 {
		h.tell(f)
	}
}

// report sends the command for an event. A rejected report may be accepted later. For example, damaged units cannot
// be removed while buyers have reserved all units. An adjustment from before the last count must be accepted,
// because the count has already removed the units.
func (h *house) tell(f *fact) {
	if r := h.do(f.what, f.shard, f.cmd); r.Code == allocator.CodeOK {
		f.told = true
		if f.order != nil {
			f.order.acted = true
		}
		h.sold.add(f.sold, 1)
	} else if c, ok := f.cmd.(*allocator.Adjust); ok {
		if _, since := h.allTold(c.SKU); f.at <= since {
			h.failf(string(c.SKU), "%s: the adjustment precedes the last count and was rejected, want success", f.what)
		}
	}
}

func (h *house) tellSome() {
	for _, f := range h.facts {
		if !f.told && !f.lost && h.rnd.IntN(3) == 0 {
			h.tell(f)
		}
	}
}

// reportOverdueEvents reports the events that are older than maxReportDelay. An event that concerns an order must
// now be accepted.
func (h *house) catchUp() {
	for _, f := range h.facts {
		if f.told || f.lost || f.at+patience > h.now {
			continue
		}
		for _, other := range h.facts { // The event may depend on a later event of its order.
			if f.order != nil && other.order == f.order && !other.told {
				h.tell(other)
			}
		}
		if !f.told {
			h.tell(f)
		}
		if !f.told && f.order != nil {
			h.failf(f.order.name, "the overdue report %q was rejected, want success", f.what)
		}
		f.lost = !f.told
	}
}

// retryAccepted sends an accepted command again, and checks that the retry changes nothing.
func (h *house) repeat() {
	d := h.done[h.rnd.IntN(len(h.done))]
	if d.at+returns < h.now {
		return
	}
	before := h.picture()
	r := h.do("again: "+d.what, d.shard, d.cmd)
	h.unchanged(d.what, before)
	over := allocator.CodeReturnPeriodOver
	switch d.cmd.(type) {
	case *allocator.Cancel, *allocator.Extend, *allocator.Change: // The reservation may have been purged.
		return
	case *allocator.Confirm: // All units may have been returned.
		over = allocator.CodeReservationCanceled
	}
	if r.Code != allocator.CodeOK && r.Code != over {
		h.failf("", "the retry of the accepted command %q returned %v, want success", d.what, r.Code)
	}
}

func (h *house) unchanged(what string, before [][]allocator.BucketReport) {
	for i, all := range h.picture() {
		for j, now := range all {
			if !reflect.DeepEqual(before[i][j], now) {
				h.failf(string(now.SKU), "the retry of %q changed shard %d:\nbefore %+v\nafter  %+v",
					what, i, before[i][j], now)
			}
		}
	}
}

// allReports returns the report of every SKU from every shard.
func (h *house) picture() [][]allocator.BucketReport {
	all := make([][]allocator.BucketReport, len(h.shards))
	for i, s := range h.shards {
		for _, sku := range daySKUs {
			r := s.Bucket(sku)
			r.Applied, r.Hash = 0, 0
			r.Shipping = false // The shard may have received its first bucket of the SKU since.
			all[i] = append(all[i], r)
		}
	}
	return all
}

// submit applies a command as a shard's leader would. If units are missing, it pulls them from the other shards and
// tries again. If they are still missing, it attaches the cluster-wide stock to make the result final.
func (h *house) do(what string, shard int, cmd allocator.Command) allocator.Result {
	r := h.apply(shard, cmd)
	if len(r.Shortages) > 0 {
		for _, short := range r.Shortages {
			h.gather(short.SKU, shard)
		}
		r = h.apply(shard, cmd)
	}
	reserves := cmd.Kind() == allocator.KindReserve || cmd.Kind() == allocator.KindWait
	if !reserves && len(r.Shortages) > 0 {
		short := r.Shortages[0]
		r = h.send(shard, allocator.Left{SKU: short.SKU, Units: short.Available}.AppendTo(cmd.AppendTo(nil)))
	}
	h.note("   %s: %v%s", what, r.Code, map[bool]string{true: " (replayed)"}[r.Replayed])
	if !reserves && r.Code == allocator.CodeOK && !r.Replayed {
		h.done = append(h.done, deed{what, shard, cmd, h.now})
	}
	return r
}

func (h *house) apply(shard int, cmd allocator.Command) allocator.Result {
	return h.send(shard, cmd.AppendTo(nil))
}

func (h *house) send(shard int, cmd []byte) (r allocator.Result) {
	out, err := h.shards[shard].Apply(cmd, nil)
	if err == nil {
		err = allocator.DecodeResult(out, &r)
	}
	if err != nil {
		c, _ := allocator.DecodeCommand(cmd)
		h.failf("", "shard %d: %T %+v: %v", shard, c, c, err)
	}
	return r
}

// pullAllUnits transfers all available units of a SKU to one shard.
func (h *house) gather(sku allocator.SKU, to int) {
	h.deliverAll()
	for i := range h.shards {
		if i != to {
			h.apply(i, &allocator.TransferOut{SKU: sku, To: allocator.ShardID(to), Quantity: allocator.MaxOnHand})
		}
	}
	h.deliverAll()
}

func (h *house) deliverAll() {
	for more := true; more; {
		more = false
		for from, s := range h.shards {
			for _, to := range s.Destinations() {
				messages, first := s.Outbox(to, 0, 5)
				r := h.apply(int(to), &allocator.TransferIn{From: allocator.ShardID(from), First: first, Messages: messages})
				h.apply(from, &allocator.TransferAck{To: to, Through: r.Through})
				more = true
			}
		}
	}
}

// transferRandomly transfers units between the shards, and delivers messages late, twice or out of order.
func (h *house) trade() {
	n := len(h.shards)
	if n == 1 {
		return
	}
	from, to := h.rnd.IntN(n), allocator.ShardID(h.rnd.IntN(n))
	h.apply(from, &allocator.TransferOut{SKU: daySKUs[h.rnd.IntN(len(daySKUs))], To: to, Quantity: allocator.Quantity(h.rnd.IntN(9)), Open: true})
	if messages, first := h.shards[from].Outbox(to, 0, 1+h.rnd.IntN(5)); len(messages) > 0 {
		h.network = append(h.network, packet{int(to), &allocator.TransferIn{From: allocator.ShardID(from), First: first, Messages: messages}})
	}
	for range min(len(h.network), h.rnd.IntN(3)) {
		p := h.network[max(0, len(h.network)-1-h.rnd.IntN(10))]
		if r := h.apply(p.to, p.cmd); h.rnd.IntN(3) > 0 {
			in := p.cmd.(*allocator.TransferIn)
			h.apply(int(in.From), &allocator.TransferAck{To: allocator.ShardID(p.to), Through: r.Through})
		}
	}
}

// fillRecordPages fills pages of records with reservations that are canceled at once.
func (h *house) crowd() {
	for i := range h.shards {
		h.gather("stall", i)
		for range 300 {
			r := h.apply(i, &allocator.Reserve{Key: h.key(), Lines: []allocator.Line{{SKU: "stall", Quantity: 1}}})
			h.apply(i, &allocator.Cancel{ID: r.Reservation.ID})
		}
	}
}

// restart replaces the state of a random shard with its restored snapshot.
func (h *house) restart() {
	i := h.rnd.IntN(len(h.shards))
	h.listen(i)
	var image bytes.Buffer
	_, err := h.shards[i].Freeze().WriteTo(&image)
	if err == nil {
		h.shards[i], err = ledger.Restore(&image)
	}
	if err != nil {
		h.failf("", "restart: %v", err)
	}
}

func (h *house) anchor(sku allocator.SKU) int { return int(allocator.Anchor(sku, len(h.shards))) }

func (h *house) drawSKU() allocator.SKU { return daySKUs[h.rnd.IntN(3)] }

func (h *house) key() (k allocator.Key) {
	h.keys++
	binary.LittleEndian.PutUint32(k[:], h.keys)
	return k
}

func (h *house) note(format string, args ...any) {
	at := h.now - 1_800_000_000_000
	h.story = append(h.story, fmt.Sprintf("day %3d %6ds %s", at/day, at%day/1000, fmt.Sprintf(format, args...)))
}

// failf fails the test. It prints the seed and the last lines of the trace that mention subject, which is an order
// or a SKU.
func (h *house) failf(of, format string, args ...any) {
	h.Helper()
	story := slices.DeleteFunc(h.story, func(line string) bool { return !strings.Contains(line, of) })
	story = story[max(0, len(story)-60):]
	h.Fatalf("seed %d: %s: %s\n%s", h.seed, of, fmt.Sprintf(format, args...), strings.Join(story, "\n"))
}
