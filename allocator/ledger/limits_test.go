package ledger_test

// This simulation applies random commands with quantities at the limits, and repeats them so that totals overflow if
// they can. It has no model of the results. It checks that the ledger can read back everything that it writes: the
// snapshot of every state, each result and event, and the messages to other shards.

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testseed"
	"stockade/raftfsm/format"
	"stockade/tests/harness/ledgertest"
)

// readBack writes a snapshot of a state and restores it. It returns an error if that fails, or if the restored state
// has another snapshot.
func readBack(s *ledger.State) error {
	var written, again bytes.Buffer
	if err := s.WriteLiveSnapshot(&written); err != nil {
		return err
	}
	restored, err := ledger.Restore(bytes.NewReader(written.Bytes()))
	if err != nil {
		return err
	}
	if err := restored.WriteLiveSnapshot(&again); err != nil {
		return err
	}
	if !bytes.Equal(written.Bytes(), again.Bytes()) {
		return errors.New("the restored state has another snapshot")
	}
	return nil
}

// limitsSKUs are the SKUs of the simulation. The last one is untracked.
var limitsSKUs = []allocator.SKU{"bolt", "nut", "stamp"}

// limitsRun is the state of one simulation.
type limitsRun struct {
	testing.TB
	rnd    *rand.Rand
	shards []*ledger.State
	orders []allocator.ReservationID
	keys   uint64
	// beganInFormat6 means that totals may have overflowed. Snapshots must be readable even then.
	beganInFormat6 bool
}

// TestLimits runs the simulation with many seeds.
func TestLimits(t *testing.T) {
	t.Parallel()
	rounds := 60
	if !suite.Includes(suite.Full) {
		rounds = 6
	}
	for seed := range testseed.Seeds(t, rounds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := newLimitsRun(t, seed)
			r.runSteps(60)
			for _, shard := range r.shards {
				ledgertest.Upgrade(t, shard, format.Newest)
			}
			r.runSteps(40)
		})
	}
}

func newLimitsRun(t testing.TB, seed uint64) *limitsRun {
	r := &limitsRun{TB: t, rnd: rand.New(rand.NewPCG(seed, 0)), beganInFormat6: seed%2 == 0}
	first := format.Newest
	if r.beganInFormat6 {
		first = format.Version6
	}
	shards := 1 + int(seed%3)
	for i := range shards {
		cfg := ledger.Config{Shard: allocator.ShardID(i), Shards: shards}
		r.shards = append(r.shards, fixtureOf(t, ledgertest.NewInFormat(t, cfg, first)).State)
	}
	for _, sku := range limitsSKUs {
		r.putSKU(sku, true)
	}
	if sku := r.drawSKU(); r.rnd.IntN(3) == 0 {
		share := allocator.MaxSKUTotal / allocator.Quantity(shards)
		r.shards[r.anchor(sku)].AddPastSales(sku, share-20*allocator.MaxQuantity)
	}
	return r
}

// runSteps performs random actions. It repeats most of them often enough to exceed 32 bits.
func (r *limitsRun) runSteps(steps int) {
	actions := []func(sku allocator.SKU, units allocator.Quantity){
		r.sell, r.sell, r.shipAndReplace, r.shipAndReplace, r.returnAndReplace, r.cancelShipment, r.shipSoldBefore,
		r.reserveAndChange, r.joinWaitlist, r.restock, r.restock, r.adjust, r.count, r.move, r.transfer, r.changePolicy,
	}
	for range steps {
		action := pickOne(r.rnd, actions...)
		sku, units := r.drawSKU(), r.drawQuantity()
		for range pickOne(r.rnd, 1, 1, 5, 9) {
			action(sku, units)
		}
		r.advanceTime()
		if r.rnd.IntN(2) == 0 {
			r.deliverMessages()
		}
	}
}

func pickOne[T any](rnd *rand.Rand, values ...T) T { return values[rnd.IntN(len(values))] }

func (r *limitsRun) drawSKU() allocator.SKU { return pickOne(r.rnd, limitsSKUs...) }

func (r *limitsRun) drawQuantity() allocator.Quantity {
	const most = allocator.MaxQuantity
	return pickOne[allocator.Quantity](r.rnd, 1, most/2, most-1, most-1, most-1, most)
}

// drawEventTime draws the time of a physical event. Zero means now.
func (r *limitsRun) drawEventTime() allocator.Millis {
	return pickOne(r.rnd, 0, 0, 1, r.shards[0].LogTime(), allocator.MaxLogTime)
}

func (r *limitsRun) anchor(sku allocator.SKU) allocator.ShardID {
	return allocator.AnchorShard(sku, len(r.shards))
}

func (r *limitsRun) drawShard() allocator.ShardID {
	return allocator.ShardID(r.rnd.IntN(len(r.shards)))
}

func (r *limitsRun) nextKey() (k allocator.Key) {
	r.keys++
	binary.LittleEndian.PutUint64(k[:], r.keys)
	return k
}

// apply applies a command, and checks everything that the shard has written.
func (r *limitsRun) apply(shard allocator.ShardID, cmd allocator.Command) (result allocator.Result) {
	r.Helper()
	out, err := r.shards[shard].Apply(cmd.AppendTo(nil), nil)
	if err == nil {
		err = errors.Join(allocator.DecodeResult(out, &result), checkOutputs(r.shards[shard]))
	}
	if err != nil {
		r.Fatalf("shard %d, %T%+v: %v", shard, cmd, cmd, err)
	}
	return result
}

// checkOutputs returns an error if the events or the snapshot of a state cannot be read.
func checkOutputs(s *ledger.State) error {
	for _, err := range allocator.DecodeEvents(s.EncodedEventsOfBatch()) {
		if err != nil {
			return err
		}
	}
	return errors.Join(s.CheckInvariants(), readBack(s))
}

// advanceTime moves the clocks forward, sometimes so far that records or receipts are purged.
func (r *limitsRun) advanceTime() {
	span := pickOne(r.rnd, 0, 1, 1, 1000, allocator.DefaultRetention+1)
	if r.rnd.IntN(30) == 0 {
		span = pickOne(r.rnd, allocator.MaxTTL, 1<<32, allocator.MaxReturnWindow)
	}
	for shard, s := range r.shards {
		if err := errors.Join(s.BeginBatch(s.LogTime()+span), checkOutputs(s)); err != nil {
			r.Fatalf("shard %d at %d: %v", shard, s.LogTime(), err)
		}
	}
}

func (r *limitsRun) deliverMessages() {
	for from, s := range r.shards {
		for _, to := range s.ShardsWithPendingMessages() {
			messages, first := s.OutboxMessages(to, 0, allocator.MaxMessagesPerTransfer)
			cmd := &allocator.TransferIn{From: allocator.ShardID(from), FirstSeq: first, Messages: messages}
			if r.beganInFormat6 && ledger.ValidateCommand(cmd.AppendTo(nil)) != nil {
				continue // The rules of format 6 can create a message that is too large.
			}
			delivered := r.apply(to, cmd)
			accepted := delivered.TransferSeq()
			r.apply(cmd.From, &allocator.TransferAck{To: to, ThroughSeq: accepted})
		}
	}
}

func (r *limitsRun) putSKU(sku allocator.SKU, create bool) {
	cmd := &allocator.PutSKU{SKU: sku, HasOnHand: create}
	cmd.Policy.Untracked = sku == "stamp"
	cmd.Policy.MaxPerBuyer = pickOne[allocator.Quantity](r.rnd, 0, allocator.MaxOnHand)
	if !cmd.Policy.Untracked {
		cmd.Policy.BackorderLimit = pickOne[allocator.Quantity](r.rnd, 0, 0, allocator.MaxQuantity, allocator.MaxOnHand)
		if create {
			cmd.OnHand = pickOne[allocator.Quantity](r.rnd, allocator.MaxQuantity, -allocator.MaxQuantity)
		}
	}
	r.apply(r.anchor(sku), cmd)
}

// changePolicy replaces the policy of a SKU. It sometimes deletes the SKU and creates it again.
func (r *limitsRun) changePolicy(sku allocator.SKU, _ allocator.Quantity) {
	recreate := r.rnd.IntN(10) == 0
	if recreate {
		r.apply(r.anchor(sku), &allocator.SetPaused{SKU: sku, Paused: true})
		r.apply(r.anchor(sku), &allocator.DeleteSKU{SKU: sku})
	}
	r.putSKU(sku, recreate)
}

// reserve reserves units at a random shard, which first receives them from the anchor.
func (r *limitsRun) reserve(sku allocator.SKU, units allocator.Quantity) (allocator.ReservationID, bool) {
	shard := r.drawShard()
	if shard != r.anchor(sku) {
		r.apply(r.anchor(sku), &allocator.TransferOut{SKU: sku, To: shard, Quantity: units, OpenBucket: true})
		r.deliverMessages()
	}
	lines := []allocator.Line{{SKU: sku, Quantity: units}}
	result := r.apply(shard, &allocator.Reserve{Key: r.nextKey(), Buyer: allocator.BuyerHash{1}, Lines: lines})
	return result.Reservation.ID, result.Code == allocator.CodeOK
}

// sell sells one unit more than later actions ship or return, if the limit allows that.
func (r *limitsRun) sell(sku allocator.SKU, units allocator.Quantity) {
	if id, ok := r.reserve(sku, min(units+1, allocator.MaxQuantity)); ok {
		r.apply(id.Shard, &allocator.Confirm{ID: id})
		r.orders = append(r.orders, id)
	}
}

func (r *limitsRun) reserveAndChange(sku allocator.SKU, units allocator.Quantity) {
	if id, ok := r.reserve(sku, units); ok {
		lines := []allocator.Line{{SKU: r.drawSKU(), Quantity: r.drawQuantity()}}
		r.apply(id.Shard, &allocator.Change{Key: r.nextKey(), ID: id, Lines: lines})
	}
}

func (r *limitsRun) joinWaitlist(sku allocator.SKU, units allocator.Quantity) {
	lines := []allocator.Line{{SKU: sku, Quantity: units}}
	r.apply(r.drawShard(), &allocator.JoinWaitlist{Key: r.nextKey(), TTL: allocator.MaxTTL, Buyer: allocator.BuyerHash{2}, Lines: lines})
}

// applyToOrder applies commands to the latest sale that has a SKU, and checks that its returned units never decrease.
// The function commands gets the ID of that sale.
func (r *limitsRun) applyToOrder(sku allocator.SKU, commands func(allocator.ReservationID) []allocator.Command) {
	for _, id := range slices.Backward(r.orders) {
		before, _ := r.shards[id.Shard].ReservationOrReceipt(id)
		if quantityOf(before.Lines, sku) == 0 {
			continue
		}
		for _, cmd := range commands(id) {
			r.apply(id.Shard, cmd)
		}
		after, _ := r.shards[id.Shard].ReservationOrReceipt(id)
		if quantityOf(after.Returned, sku) < quantityOf(before.Returned, sku) && !r.beganInFormat6 {
			r.Fatalf("the returned units went from %v to %v, want no decrease", before.Returned, after.Returned)
		}
		return
	}
}

func (r *limitsRun) drawReturn(id allocator.ReservationID, lines []allocator.Line, from allocator.ReturnSource) allocator.Command {
	writeOff := r.rnd.IntN(8) == 0
	return &allocator.Return{Key: r.nextKey(), ID: id, Lines: lines, AllowPurged: true, From: from, WriteOff: writeOff, At: r.drawEventTime()}
}

func (r *limitsRun) shipAndReplace(sku allocator.SKU, units allocator.Quantity) {
	lines := []allocator.Line{{SKU: sku, Quantity: units}}
	r.applyToOrder(sku, func(id allocator.ReservationID) []allocator.Command {
		return []allocator.Command{
			&allocator.Ship{ID: id, Lines: lines, At: r.drawEventTime()},
			r.drawReturn(id, lines, allocator.FromShipped),
			&allocator.Exchange{Key: r.nextKey(), ID: id, Lines: lines},
		}
	})
}

func (r *limitsRun) returnAndReplace(sku allocator.SKU, units allocator.Quantity) {
	lines := []allocator.Line{{SKU: sku, Quantity: units}}
	r.applyToOrder(sku, func(id allocator.ReservationID) []allocator.Command {
		return []allocator.Command{
			r.drawReturn(id, lines, pickOne(r.rnd, allocator.FromUnshipped, allocator.FromEither)),
			&allocator.Exchange{Key: r.nextKey(), ID: id, Lines: lines},
		}
	})
}

func (r *limitsRun) cancelShipment(sku allocator.SKU, _ allocator.Quantity) {
	r.applyToOrder(sku, func(id allocator.ReservationID) []allocator.Command {
		return []allocator.Command{
			&allocator.Ship{ID: id},
			&allocator.CancelShipment{Key: r.nextKey(), ID: id, At: r.drawEventTime()},
		}
	})
}

func (r *limitsRun) shipSoldBefore(sku allocator.SKU, _ allocator.Quantity) {
	r.apply(r.drawShard(), &allocator.ShipSoldBefore{SKU: sku, Before: allocator.MaxLogTime, At: r.drawEventTime()})
}

func (r *limitsRun) restock(sku allocator.SKU, units allocator.Quantity) {
	r.apply(r.anchor(sku), &allocator.Restock{Key: r.nextKey(), SKU: sku, Quantity: units, At: r.drawEventTime()})
}

func (r *limitsRun) adjust(sku allocator.SKU, units allocator.Quantity) {
	r.apply(r.anchor(sku), &allocator.Adjust{
		SKU: sku, Delta: pickOne(r.rnd, units, -units), At: r.drawEventTime(),
		AllowNegative: true, ClusterAvailable: allocator.ClusterAvailable{SKU: sku},
	})
}

func (r *limitsRun) count(sku allocator.SKU, units allocator.Quantity) {
	r.apply(r.anchor(sku), &allocator.InventoryCount{
		SKU: sku, Counted: pickOne(r.rnd, 0, units, allocator.MaxOnHand, allocator.MaxOnHand), At: r.drawEventTime(),
		Booked: pickOne[allocator.Quantity](r.rnd, 0, 0, 1<<50, -1<<50), ClusterAvailable: allocator.ClusterAvailable{SKU: sku},
	})
}

func (r *limitsRun) move(sku allocator.SKU, units allocator.Quantity) {
	if to := r.drawSKU(); to != sku {
		policy := r.shards[r.anchor(to)].BriefBucketReport(to).Policy
		backAt := pickOne(r.rnd, 0, allocator.MaxBackAt)
		r.apply(r.anchor(sku), &allocator.MoveStock{SKU: sku, To: to, Policy: policy, Quantity: units, BackAt: backAt})
	}
}

func (r *limitsRun) transfer(sku allocator.SKU, _ allocator.Quantity) {
	r.apply(r.drawShard(), &allocator.TransferOut{SKU: sku, To: r.drawShard(), Quantity: allocator.MaxOnHand})
}
