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
// warehouse_actions_test.go contains the actions, warehouse_backorder_test.go the backorders and waitlists,
// warehouse_product_test.go the limit groups and exchanges, warehouse_shipments_test.go the canceled shipments,
// warehouse_catalog_test.go the untracked SKU and the large carts, and warehouse_paperwork_test.go the creations, the
// dated moves and the undos.

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testseed"
	"stockade/tests/harness/ledgertest"
)

const (
	minute         = allocator.Millis(60_000)
	day            = 24 * 60 * minute
	returnWindow   = 45 * day
	maxReportDelay = 15 * day // Every event is reported within this time.
)

// warehouseSKUs are the SKUs of the simulation. Orders for the last one are always canceled, and only serve to fill
// pages of records so that those are purged. Mugs ship by truck, which takes all sold mugs at once. The other SKUs
// ship in several shipments.
var warehouseSKUs = []allocator.SKU{"mug", "outlet", "shirt", "stall"}

// unitsBySKU contains a quantity for each SKU.
type unitsBySKU map[allocator.SKU]allocator.Quantity

func (u unitsBySKU) add(more unitsBySKU, times allocator.Quantity) {
	for sku, q := range more {
		u[sku] += q * times
	}
}

// negated returns the quantities with the opposite sign.
func (u unitsBySKU) negated() unitsBySKU {
	change := unitsBySKU{}
	change.add(u, -1)
	return change
}

// lines converts the positive quantities to the lines of a command.
func (u unitsBySKU) lines() (lines []allocator.Line) {
	for _, sku := range slices.Sorted(maps.Keys(u)) {
		if u[sku] > 0 {
			lines = append(lines, allocator.Line{SKU: sku, Quantity: u[sku]})
		}
	}
	return lines
}

// simCommand is a command for one shard, with a description for the trace.
type simCommand struct {
	description string
	shard       int
	cmd         allocator.Command
	at          allocator.Millis // When the command was accepted, or when the event that it reports happened.
}

// physicalEvent is an event in the warehouse, together with the command that reports it.
type physicalEvent struct {
	simCommand
	order           *simOrder
	isCount         bool
	isUndo          bool       // The event reverts a movement that was entered by mistake.
	shelfChange     unitsBySKU // The change of the units on the shelf. For an inventory count, the counted units.
	committedChange unitsBySKU // The change of the committed units.
	reported        bool
	neverReported   bool // The event will never be reported. An inventory count will reveal its effect.
}

// warehouse is the state of one simulation.
type warehouse struct {
	testing.TB
	seed    uint64
	rnd     *rand.Rand
	shards  []*ledger.State
	network []packet
	now     allocator.Millis
	keys    uint32
	parts   []allocator.SKU // The SKUs that make carts large.

	shelf           unitsBySKU // The units that are physically in the warehouse.
	committed       unitsBySKU // The committed units, according to the reported events.
	buyerLimits     unitsBySKU
	sharesLimit     bool // The outlet and shirt SKUs share one limit.
	backorderLimits unitsBySKU
	readyEvents     map[allocator.ReservationID]int // The number of ready events of each reservation.

	undatedStockAt map[allocator.SKU]allocator.Millis // When a SKU was created with units that had no time.

	offeredAt map[allocator.ReservationID]allocator.Millis // The time of each waitlist offer.
	sales     []*simOrder                                  // The confirmed orders, in the order of confirmation.
	bought    map[buyerAndSKU]allocator.Quantity
	events    []*physicalEvent
	orders    []*simOrder
	accepted  []simCommand // The accepted commands, except for reservations.
	trace     []string
}

// TestDays runs the warehouse simulation with many seeds.
func TestDays(t *testing.T) {
	suite.Require(t, suite.Slow)
	t.Parallel()
	rounds := 200
	if !suite.Includes(suite.Full) {
		rounds = 20
	}
	for _, shards := range []int{1, 3} {
		t.Run(fmt.Sprintf("%d shards", shards), func(t *testing.T) {
			t.Parallel()
			for seed := range testseed.Seeds(t, rounds) {
				h := newWarehouse(t, seed, shards)
				for range 400 {
					h.step()
				}
				h.finish()
			}
		})
	}
}

func newWarehouse(t testing.TB, seed uint64, shards int) *warehouse {
	h := &warehouse{
		TB: t, seed: seed, rnd: rand.New(rand.NewPCG(seed, uint64(shards))), now: 1_800_000_000_000,
		offeredAt: map[allocator.ReservationID]allocator.Millis{}, undatedStockAt: map[allocator.SKU]allocator.Millis{},
		shelf: unitsBySKU{}, committed: unitsBySKU{}, buyerLimits: unitsBySKU{}, backorderLimits: unitsBySKU{},
		readyEvents: map[allocator.ReservationID]int{}, bought: map[buyerAndSKU]allocator.Quantity{},
	}
	for i := range shards {
		s := ledgertest.New(t, ledger.Config{Shard: allocator.ShardID(i), Shards: shards})
		h.shards = append(h.shards, s)
	}
	h.advanceTime(1000)
	for i := range h.shards {
		h.apply(i, &allocator.SetReturnWindow{Window: returnWindow})
	}
	h.createSKUsOfRunningWarehouse()
	h.createPostage()
	h.createParts()
	return h
}

// step advances the time, performs one random action, and checks the ledger.
func (h *warehouse) step() {
	acts := []func(){
		h.placeOrder, h.placeOrder, h.placeOrder, h.retryReserve, h.retryReserve, h.pay, h.pay, h.pay, h.change, h.cancel, h.extend,
		h.shipParcel, h.shipParcel, h.shipParcel, h.shipBeforeConfirm, h.shipTruck, h.returnShipped, h.returnShipped, h.cancelUnshipped, h.damageSoldUnits,
		h.restock, h.restock, h.adjust, h.loseUnits, h.countRandomShelf, h.move, h.changeBuyerLimit, h.pause, h.fillRecordPages, h.restart, h.changeBackorderLimit, h.joinWaitlist,
		h.exchange, h.exchange, h.toggleLimitGroup, h.receiveUndelivered, h.voidLabel, h.changePostageStock,
		h.carryUnits, h.carryUnits, h.enterMovementByMistake,
		h.reportSomeEvents, h.reportSomeEvents, h.reportSomeEvents, h.retryAccepted, h.retryAccepted, h.retryAccepted, h.retryAccepted,
	}
	// The seed decides how busy the warehouse is.
	spans := []allocator.Millis{minute, minute, minute, 20 * minute, 180 * minute, 2 * day}[:3+h.seed%4]
	span := spans[h.rnd.IntN(len(spans))]
	if h.rnd.IntN(3) == 0 { // Put several steps into one second.
		span = 300
	}
	h.advanceTime(1 + allocator.Millis(h.rnd.Int64N(int64(span))))
	h.reportOverdueEvents()
	h.transferRandomly()
	acts[h.rnd.IntN(len(acts))]()
	h.check()
	h.checkBackorderSequence()
}

// advanceTime moves the clock of the simulation and of all shards forward.
func (h *warehouse) advanceTime(span allocator.Millis) {
	h.now += span
	for i, s := range h.shards {
		h.collectEvents(i)
		if err := s.BeginBatch(h.now); err != nil {
			h.failf("", "Begin failed: %v", err)
		}
	}
}

// finish counts all shelves, reports the remaining events, and compares the ledger with the shelves.
func (h *warehouse) finish() {
	h.advanceTime(minute)
	for _, sku := range warehouseSKUs {
		h.countShelf(sku)
	}
	for range 3 { // Some events are accepted only after others.
		for _, i := range h.rnd.Perm(len(h.events)) {
			if f := h.events[i]; !f.reported && !f.neverReported {
				h.advanceTime(1 + allocator.Millis(h.rnd.Int64N(int64(minute))))
				h.report(f)
			}
		}
	}
	h.advanceTime(maxReportDelay)
	h.reportOverdueEvents()
	h.deliverAll()
	h.checkStockLevels()
	h.checkBackorderSequence()
	h.advanceTime(1)
	h.checkReadyEvents()
	h.checkParts()
	sold := unitsBySKU{}
	for _, o := range h.orders {
		sold.add(o.unshipped(), 1)
	}
	for _, sku := range warehouseSKUs {
		if all, onHand := h.totalStock(sku); onHand != h.shelf[sku] || all.Committed != sold[sku] {
			h.failf(string(sku), "the ledger has %d units on hand and %d committed, want %d and %d",
				onHand, all.Committed, h.shelf[sku], sold[sku])
		}
	}
}

// check compares the ledger with the reported events. With several shards, it checks only occasionally, because it
// must first deliver all messages.
func (h *warehouse) check() {
	if len(h.shards) > 1 {
		if h.rnd.IntN(8) > 0 {
			return
		}
		h.deliverAll()
	} else {
		h.checkLimits()
	}
	h.checkStockLevels()
}

func (h *warehouse) checkStockLevels() {
	for i, s := range h.shards {
		if h.rnd.IntN(8) > 0 { // These checks are slow, because the state has large carts.
			break
		}
		if err := errors.Join(s.CheckInvariants(), readBack(s)); err != nil {
			h.failf("", "shard %d: %v", i, err)
		}
	}
	for _, sku := range warehouseSKUs {
		all, onHand := h.totalStock(sku)
		expected, _ := h.expectedOnHand(sku)
		notInStock := all.Reserved + all.Committed + all.SafetyStock - expected
		free := max(0, h.backorderLimits[sku]-notInStock)
		if onHand != max(0, expected) || all.Committed != h.committed[sku] || all.Available != free {
			h.failf(string(sku), "the ledger has %d units on hand, %d committed and %d available, want %d, %d and %d",
				onHand, all.Committed, all.Available, expected, h.committed[sku], free)
		}
		h.checkBackordersAndShortfall(sku, notInStock)
	}
	h.checkPostage()
}

// expectedOnHand returns the last reported count of a SKU plus the reported movements since, and the time of that
// count. Until the first count, initial units without a time include the earlier arrivals.
func (h *warehouse) expectedOnHand(sku allocator.SKU) (onHand allocator.Quantity, since allocator.Millis) {
	for _, f := range h.events {
		if _, affectsSKU := f.shelfChange[sku]; f.reported && f.isCount && affectsSKU {
			onHand, since = f.shelfChange[sku], f.at
		}
	}
	for _, f := range h.events {
		isArrival := (f.shelfChange[sku] > 0) != f.isUndo
		isInInitialStock := since == 0 && isArrival && f.at < h.undatedStockAt[sku]
		if f.reported && !f.isCount && f.at > since && !isInInitialStock {
			onHand += f.shelfChange[sku]
		}
	}
	return onHand, since
}

// totalStock adds up the stock levels of a SKU over all shards.
func (h *warehouse) totalStock(sku allocator.SKU) (all allocator.BucketReport, onHand allocator.Quantity) {
	for _, s := range h.shards {
		r := s.FullBucketReport(sku)
		all.Available, all.Reserved = all.Available+r.Available, all.Reserved+r.Reserved
		all.Committed, all.SafetyStock = all.Committed+r.Committed, all.SafetyStock+r.SafetyStock
		if r.IsAnchor {
			onHand = max(0, r.InitialAndRestocked+r.NetAdjustment-r.NotInWarehouse-r.Shipped-r.ShippedElsewhere)
		}
	}
	return all, onHand
}

// recordEvent records a physical event. It reports half of the events at once.
func (h *warehouse) recordEvent(f *physicalEvent) {
	f.at = h.now
	h.events = append(h.events, f)
	if !f.isCount {
		h.shelf.add(f.shelfChange, 1)
	}
	h.tracef("%s", f.description)
	if h.rnd.IntN(2) > 0 {
		h.report(f)
	}
}

// report sends the command for an event. A rejected report may be accepted later. For example, damaged units cannot
// be removed while buyers have reserved all units. An adjustment from before the last count must be accepted,
// because the count has already removed the units. So must an adjustment that allows negative stock, and a move.
func (h *warehouse) report(f *physicalEvent) {
	move, isMove := f.cmd.(*allocator.MoveStock)
	if isMove {
		move.Policy = h.shards[h.anchor(move.To)].FullBucketReport(move.To).Policy
	}
	if r := h.submit(f.description, f.shard, f.cmd); r.Code == allocator.CodeOK {
		f.reported = true
		if f.order != nil {
			f.order.changedSinceCheck = true
		}
		h.committed.add(f.committedChange, 1)
	} else if isMove {
		h.failf(string(move.SKU), "%s: the move was rejected with %v, want success", f.description, r.Code)
	} else if c, ok := f.cmd.(*allocator.Adjust); ok {
		if _, since := h.expectedOnHand(c.SKU); f.at <= since || c.AllowNegative {
			h.failf(string(c.SKU), "%s: the adjustment was rejected with %v, want success", f.description, r.Code)
		}
	}
}

func (h *warehouse) reportSomeEvents() {
	for _, f := range h.events {
		if !f.reported && !f.neverReported && h.rnd.IntN(3) == 0 {
			h.report(f)
		}
	}
}

// reportOverdueEvents reports the events that are older than maxReportDelay. An event that concerns an order must
// now be accepted.
func (h *warehouse) reportOverdueEvents() {
	for _, f := range h.events {
		if f.reported || f.neverReported || f.at+maxReportDelay > h.now {
			continue
		}
		for _, other := range h.events { // The event may depend on a later event of its order.
			if f.order != nil && other.order == f.order && !other.reported {
				h.report(other)
			}
		}
		if !f.reported {
			h.report(f)
		}
		if !f.reported && f.order != nil {
			h.failf(f.order.name, "the overdue report %q was rejected, want success", f.description)
		}
		f.neverReported = !f.reported
	}
}

// retryAccepted sends an accepted command again, and checks that the retry changes nothing.
func (h *warehouse) retryAccepted() {
	d := h.accepted[h.rnd.IntN(len(h.accepted))]
	if d.at+returnWindow < h.now {
		return
	}
	before := h.allReports()
	r := h.submit("again: "+d.description, d.shard, d.cmd)
	h.checkUnchanged(d.description, before)
	over := allocator.CodeReturnPeriodOver
	switch c := d.cmd.(type) {
	case *allocator.Ship:
		if c.Key == (allocator.Key{}) && h.hasCanceledShipment(c.ID) { // The retry cannot be told from a new shipment.
			return
		}
	case *allocator.Cancel, *allocator.Extend, *allocator.Change: // The reservation may have been purged.
		return
	case *allocator.Confirm: // All units may have been returned.
		over = allocator.CodeReservationCanceled
	}
	if r.Code != allocator.CodeOK && r.Code != over {
		h.failf("", "the retry of the accepted command %q returned %v, want success", d.description, r.Code)
	}
}

func (h *warehouse) checkUnchanged(what string, before [][]allocator.BucketReport) {
	for i, all := range h.allReports() {
		for j, now := range all {
			if !reflect.DeepEqual(before[i][j], now) {
				h.failf(string(now.SKU), "the retry of %q changed shard %d:\nbefore %+v\nafter  %+v",
					what, i, before[i][j], now)
			}
		}
	}
}

// allReports returns the report of every SKU from every shard.
func (h *warehouse) allReports() [][]allocator.BucketReport {
	all := make([][]allocator.BucketReport, len(h.shards))
	for i, s := range h.shards {
		for _, sku := range warehouseSKUs {
			r := s.FullBucketReport(sku)
			r.AppliedCommands, r.StateHash = 0, 0
			r.ShipmentsReported = false // The shard may have received its first bucket of the SKU since.
			all[i] = append(all[i], r)
		}
	}
	return all
}

// submit applies a command as a shard's leader would. If units are missing, it pulls them from the other shards and
// tries again. If they are still missing, it attaches the cluster-wide stock to make the result final.
func (h *warehouse) submit(what string, shard int, cmd allocator.Command) allocator.Result {
	r := h.apply(shard, cmd)
	if len(r.Shortages) > 0 {
		for _, short := range r.Shortages {
			if short.SKU == postage {
				h.failf(string(postage), "%s: the untracked SKU has the shortage %+v, want none", what, short)
			}
			h.pullAllUnits(short.SKU, shard)
		}
		r = h.apply(shard, cmd)
	}
	reserves := cmd.Kind() == allocator.KindReserve || cmd.Kind() == allocator.KindJoinWaitlist
	if !reserves && len(r.Shortages) > 0 {
		short := r.Shortages[0]
		r = h.applyEncoded(shard, allocator.ClusterAvailable{SKU: short.SKU, Units: short.Available}.AppendTo(cmd.AppendTo(nil)))
	}
	h.tracef("   %s: %v%s", what, r.Code, map[bool]string{true: " (replayed)"}[r.Replayed])
	if !reserves && r.Code == allocator.CodeOK && !r.Replayed {
		h.accepted = append(h.accepted, simCommand{what, shard, cmd, h.now})
	}
	return r
}

func (h *warehouse) apply(shard int, cmd allocator.Command) allocator.Result {
	return h.applyEncoded(shard, cmd.AppendTo(nil))
}

func (h *warehouse) applyEncoded(shard int, cmd []byte) (r allocator.Result) {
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
func (h *warehouse) pullAllUnits(sku allocator.SKU, to int) {
	h.deliverAll()
	for i := range h.shards {
		if i != to {
			h.apply(i, &allocator.TransferOut{SKU: sku, To: allocator.ShardID(to), Quantity: allocator.MaxOnHand})
		}
	}
	h.deliverAll()
}

func (h *warehouse) deliverAll() {
	for more := true; more; {
		more = false
		for from, s := range h.shards {
			for _, to := range s.ShardsWithPendingMessages() {
				messages, first := s.OutboxMessages(to, 0, 5)
				r := h.apply(int(to), &allocator.TransferIn{From: allocator.ShardID(from), FirstSeq: first, Messages: messages})
				h.apply(from, &allocator.TransferAck{To: to, ThroughSeq: r.TransferSeq()})
				more = true
			}
		}
	}
}

// transferRandomly transfers units between the shards, and delivers messages late, twice or out of order.
func (h *warehouse) transferRandomly() {
	n := len(h.shards)
	if n == 1 {
		return
	}
	from, to := h.rnd.IntN(n), allocator.ShardID(h.rnd.IntN(n))
	h.apply(from, &allocator.TransferOut{SKU: warehouseSKUs[h.rnd.IntN(len(warehouseSKUs))], To: to, Quantity: allocator.Quantity(h.rnd.IntN(9)), OpenBucket: true})
	if messages, first := h.shards[from].OutboxMessages(to, 0, 1+h.rnd.IntN(5)); len(messages) > 0 {
		h.network = append(h.network, packet{int(to), &allocator.TransferIn{From: allocator.ShardID(from), FirstSeq: first, Messages: messages}})
	}
	for range min(len(h.network), h.rnd.IntN(3)) {
		p := h.network[max(0, len(h.network)-1-h.rnd.IntN(10))]
		if r := h.apply(p.to, p.cmd); h.rnd.IntN(3) > 0 {
			in := p.cmd.(*allocator.TransferIn)
			h.apply(int(in.From), &allocator.TransferAck{To: allocator.ShardID(p.to), ThroughSeq: r.TransferSeq()})
		}
	}
}

// fillRecordPages fills pages of records with reservations that are canceled at once.
func (h *warehouse) fillRecordPages() {
	for i := range h.shards {
		h.pullAllUnits("stall", i)
		for range 300 {
			r := h.apply(i, &allocator.Reserve{Key: h.nextKey(), Lines: []allocator.Line{{SKU: "stall", Quantity: 1}}})
			h.apply(i, &allocator.Cancel{ID: r.Reservation.ID})
		}
	}
}

// restart replaces the state of a random shard with its restored snapshot.
func (h *warehouse) restart() {
	i := h.rnd.IntN(len(h.shards))
	h.collectEvents(i)
	var image bytes.Buffer
	_, err := h.shards[i].Freeze().WriteTo(&image)
	if err == nil {
		h.shards[i], err = ledger.Restore(&image)
	}
	if err != nil {
		h.failf("", "restart: %v", err)
	}
}

func (h *warehouse) anchor(sku allocator.SKU) int {
	return int(allocator.AnchorShard(sku, len(h.shards)))
}

func (h *warehouse) drawSKU() allocator.SKU { return warehouseSKUs[h.rnd.IntN(3)] }

func (h *warehouse) nextKey() (k allocator.Key) {
	h.keys++
	binary.LittleEndian.PutUint32(k[:], h.keys)
	return k
}

func (h *warehouse) tracef(format string, args ...any) {
	at := h.now - 1_800_000_000_000
	h.trace = append(h.trace, fmt.Sprintf("day %3d %6ds %s", at/day, at%day/1000, fmt.Sprintf(format, args...)))
}

// failf fails the test. It prints the seed and the last lines of the trace that mention subject, which is an order
// or a SKU.
func (h *warehouse) failf(subject, format string, args ...any) {
	h.Helper()
	story := slices.DeleteFunc(h.trace, func(line string) bool { return !strings.Contains(line, subject) })
	story = story[max(0, len(story)-60):]
	const shownAtEachEnd = 150 // A line about a large cart has tens of kilobytes.
	for i, line := range story {
		if len(line) > 2*shownAtEachEnd {
			story[i] = line[:shownAtEachEnd] + " ... " + line[len(line)-shownAtEachEnd:]
		}
	}
	h.Fatalf("seed %d: %s: %s\n%s", h.seed, subject, fmt.Sprintf(format, args...), strings.Join(story, "\n"))
}
