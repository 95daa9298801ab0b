package ledger_test

// A shop's days, against books kept by hand. In a house lie real units, and things happen there: goods are delivered, parcels
// leave, some come back, units break or vanish, shelves are counted. The state machine is told of each at some other moment: at
// once or weeks later, in another order, more than once, of a parcel before its order is paid. Orders are repeated like this too.
//
// The house does not know how the state machine decides. It knows what lies there, and what was told. So, whatever the order:
//
//   - On hand is what was counted last and what has changed since, of all that was told; in the end that is what lies there. For
//     sale is that, less what is held, sold and withheld.
//   - An order is sold once, and no buyer gets more than the limit.
//   - What was accepted changes nothing when it comes again.
//
// day_acts_test.go has what happens, day_ahead_test.go what is sold ahead and who waits, day_product_test.go what
// concerns a product in several SKUs.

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
)

const (
	minute   = allocator.Millis(60_000)
	day      = 24 * 60 * minute
	returns  = 45 * day // how long units can be returned
	patience = 15 * day // what happened is told by then
)

// daySKUs are sold, but for the last one: orders for that come to nothing, so that pages of records fill up and are dropped.
// Mugs leave with a truck that takes all that were sold, the others in parcels.
var daySKUs = []allocator.SKU{"mug", "outlet", "shirt", "stall"}

// units are quantities of SKUs.
type units map[allocator.SKU]allocator.Quantity

func (u units) add(more units, times allocator.Quantity) {
	for sku, q := range more {
		u[sku] += q * times
	}
}

// gone is the change when they leave.
func (u units) gone() units {
	change := units{}
	change.add(u, -1)
	return change
}

// lines are those of a command.
func (u units) lines() (lines []allocator.Line) {
	for _, sku := range daySKUs {
		if u[sku] > 0 {
			lines = append(lines, allocator.Line{SKU: sku, Quantity: u[sku]})
		}
	}
	return lines
}

// deed is a command.
type deed struct {
	what  string
	shard int
	cmd   allocator.Command
	at    allocator.Millis // when it was accepted, or when happened what it tells
}

// fact is something that has happened in the house, and the command that tells it.
type fact struct {
	deed
	order  *shopOrder
	counts bool
	shelf  units // by how much it has changed what lies there; of a count: what does
	sold   units // by how much it has changed what is sold and lies there
	told   bool
	lost   bool // nobody tells it any more: a count will find out
}

type house struct {
	testing.TB
	seed    uint64
	rnd     *rand.Rand
	shards  []*ledger.State
	network []packet
	now     allocator.Millis
	keys    uint32

	shelf  units                           // what lies there
	sold   units                           // what is sold and lies there, by what was told
	limits units                           // of buyers
	shared bool                            // outlet and shirt have one limit
	ahead  units                           // that may be sold before they are there
	ready  map[allocator.ReservationID]int // events
	sales  []*shopOrder                    // in their order
	bought map[buyerCounter]allocator.Quantity
	facts  []*fact
	orders []*shopOrder
	done   []deed // what was accepted, but for reservations
	story  []string
}

func TestDays(t *testing.T) {
	t.Parallel()
	rounds := uint64(200)
	if testing.Short() {
		rounds = 20
	}
	for _, shards := range []int{1, 3} {
		t.Run(fmt.Sprintf("%d shards", shards), func(t *testing.T) {
			t.Parallel()
			for seed := range rounds {
				h := openHouse(t, seed, shards)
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
		shelf: units{}, sold: units{}, limits: units{}, ahead: units{}, ready: map[allocator.ReservationID]int{}, bought: map[buyerCounter]allocator.Quantity{},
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

// step lets time pass and something happen.
func (h *house) step() {
	acts := []func(){
		h.order, h.order, h.order, h.askAgain, h.askAgain, h.pay, h.pay, h.pay, h.change, h.cancel, h.extend,
		h.parcel, h.parcel, h.parcel, h.hurry, h.truck, h.back, h.back, h.refund, h.spoil,
		h.deliver, h.deliver, h.adjust, h.vanish, h.count, h.move, h.limit, h.pause, h.crowd, h.restart, h.sellAhead, h.join,
		h.exchange, h.exchange, h.group,
		h.tellSome, h.tellSome, h.tellSome, h.repeat, h.repeat, h.repeat, h.repeat,
	}
	spans := []allocator.Millis{minute, minute, minute, 20 * minute, 180 * minute, 2 * day}[:3+h.seed%4] // some houses are busy
	span := spans[h.rnd.IntN(len(spans))]
	if h.rnd.IntN(3) == 0 { // several steps within one second
		span = 300
	}
	h.pass(1 + allocator.Millis(h.rnd.Int64N(int64(span))))
	h.catchUp()
	h.trade()
	acts[h.rnd.IntN(len(acts))]()
	h.check()
	h.checkOrder()
}

// pass lets time pass.
func (h *house) pass(span allocator.Millis) {
	h.now += span
	for i, s := range h.shards {
		h.listen(i)
		if err := s.Begin(h.now); err != nil {
			h.failf("", "Begin: %v", err)
		}
	}
}

// close counts all shelves, tells what is left to tell, and compares the books with what lies there.
func (h *house) close() {
	h.pass(minute)
	for _, sku := range daySKUs {
		h.countShelf(sku)
	}
	for range 3 { // some facts can only be told after others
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
			h.failf(string(sku), "%d on hand, %d sold; %d lie there, %d of them sold", onHand, all.Committed, h.shelf[sku], sold[sku])
		}
	}
}

// check compares the books with what was told. While shards have messages for each other, their books are not complete.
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
		if h.rnd.IntN(8) > 0 { // it takes long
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
			h.failf(string(sku), "%d on hand, %d sold, %d for sale; by what was told %d, %d, %d", onHand, all.Committed, all.Available, told, h.sold[sku], free)
		}
		h.checkLacking(sku, notThere)
	}
}

// allTold is what is on hand of a SKU by all that was told: what was counted last, and what has changed since.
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

// stock adds up what all shards have of a SKU.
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

// happens notes a fact, and mostly tells it at once.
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

// tell tells a fact. What is refused may be accepted later: units that broke can't be taken off while buyers have them all. But a
// count that was made since has done so.
func (h *house) tell(f *fact) {
	if r := h.do(f.what, f.shard, f.cmd); r.Code == allocator.CodeOK {
		if f.told = true; f.order != nil {
			f.order.acted = true
		}
		h.sold.add(f.sold, 1)
	} else if c, ok := f.cmd.(*allocator.Adjust); ok {
		if _, since := h.allTold(c.SKU); f.at <= since {
			h.failf(string(c.SKU), "%s: the count has seen it, and it is refused", f.what)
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

// catchUp tells what happened long ago. What happened to an order has to be accepted now.
func (h *house) catchUp() {
	for _, f := range h.facts {
		if f.told || f.lost || f.at+patience > h.now {
			continue
		}
		for _, other := range h.facts { // it may need another one that happened later: units are alike
			if f.order != nil && other.order == f.order && !other.told {
				h.tell(other)
			}
		}
		if !f.told {
			h.tell(f)
		}
		if !f.told && f.order != nil {
			h.failf(f.order.name, "%s is true, and refused", f.what)
		}
		f.lost = !f.told
	}
}

// repeat sends again what was accepted. That changes nothing.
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
	case *allocator.Cancel, *allocator.Extend, *allocator.Change: // the order may be forgotten
		return
	case *allocator.Confirm: // all of it may have come back
		over = allocator.CodeReservationCanceled
	}
	if r.Code != allocator.CodeOK && r.Code != over {
		h.failf("", "%q was accepted, and is refused when it comes again: %v", d.what, r.Code)
	}
}

func (h *house) unchanged(what string, before [][]allocator.BucketReport) {
	for i, all := range h.picture() {
		for j, now := range all {
			if !reflect.DeepEqual(before[i][j], now) {
				h.failf(string(now.SKU), "a repetition of %q changes shard %d:\n%+v\n%+v", what, i, before[i][j], now)
			}
		}
	}
}

// picture is all that the shards report.
func (h *house) picture() [][]allocator.BucketReport {
	all := make([][]allocator.BucketReport, len(h.shards))
	for i, s := range h.shards {
		for _, sku := range daySKUs {
			r := s.Bucket(sku)
			r.Applied, r.Hash, r.Shipping = 0, 0, false // a shard may have got to know the SKU since
			all[i] = append(all[i], r)
		}
	}
	return all
}

// do sends a command like a shard's leader: that looks for missing units in the other shards, and tells what there is.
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

// gather brings all units of a SKU that are for sale to a shard.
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

// trade moves units between the shards, and delivers messages late, twice or in another order.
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

// crowd fills pages of records with orders that are canceled.
func (h *house) crowd() {
	for i := range h.shards {
		h.gather("stall", i)
		for range 300 {
			r := h.apply(i, &allocator.Reserve{Key: h.key(), Lines: []allocator.Line{{SKU: "stall", Quantity: 1}}})
			h.apply(i, &allocator.Cancel{ID: r.Reservation.ID})
		}
	}
}

// restart replaces a shard's state by what its snapshot has.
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

// failf ends the test with the seed, and the story of an order or a SKU.
func (h *house) failf(of, format string, args ...any) {
	h.Helper()
	story := slices.DeleteFunc(h.story, func(line string) bool { return !strings.Contains(line, of) })
	story = story[max(0, len(story)-60):]
	h.Fatalf("seed %d: %s: %s\n%s", h.seed, of, fmt.Sprintf(format, args...), strings.Join(story, "\n"))
}
