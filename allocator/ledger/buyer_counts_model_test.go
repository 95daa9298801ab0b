package ledger_test

// This simulation compares the per-buyer counts under the newest rules with a small reference model. The model watches
// how the reservations change, and knows nothing of counters, receipts or sequence numbers.

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testseed"
)

const (
	countsRunLimit  = 3
	countsRunBuyers = 3
)

var (
	countsRunSizes = [...]allocator.SKU{"s41", "s42"}
	countsRunGroup = allocator.NewLimitGroup("shoe")
)

// unitsBySize is indexed like countsRunSizes.
type unitsBySize [len(countsRunSizes)]allocator.Quantity

func countUnitsBySize(lines []allocator.Line) (units unitsBySize) {
	for i, sku := range countsRunSizes {
		units[i] = quantityOf(lines, sku)
	}
	return units
}

// watchedOrder is the model of one reservation.
type watchedOrder struct {
	id      allocator.ReservationID
	status  allocator.Status
	buyer   byte
	units   unitsBySize // The units that the buyer has or waits for.
	counted unitsBySize // The part of units that counts against the limit.
}

// countsRun is the state of one simulation.
type countsRun struct {
	*shardFixture
	rnd      *rand.Rand
	orders   []*watchedOrder
	hasLimit bool
	// ordersAtReset is the number of orders at the latest reset, by buyer and size.
	ordersAtReset [countsRunBuyers + 1][len(countsRunSizes)]int
}

// TestBuyerCountsMatchModel runs the simulation with many seeds.
func TestBuyerCountsMatchModel(t *testing.T) {
	t.Parallel()
	rounds := 300
	if !suite.Includes(suite.Full) {
		rounds = 20
	}
	for seed := range testseed.Seeds(t, rounds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			s := newFixtureWithConfig(t, ledger.Config{Shards: 1, Retention: fixtureRetention})
			r := &countsRun{shardFixture: s, rnd: rand.New(rand.NewPCG(seed, 0))}
			for _, sku := range countsRunSizes {
				r.mustApply(&allocator.PutSKU{SKU: sku, HasOnHand: true})
			}
			r.toggleLimit()
			for range 300 {
				r.step()
			}
		})
	}
}

func (r *countsRun) step() {
	action := pickOne(r.rnd,
		r.reserve, r.reserve, r.reserve, r.join, r.confirm, r.confirm, r.confirm, r.cancel, r.change, r.change, r.changeBuyer,
		r.exchange, r.exchange, r.exchange, r.returnUnit, r.returnUnit, r.restock, r.restock, r.resetOne, r.resetAll,
		r.clearWaitlist, r.advanceTime, r.advanceTime, r.restart, r.toggleLimit)
	if !r.hasLimit && r.rnd.IntN(4) == 0 {
		action = r.toggleLimit
	}
	action()
	r.watchOrders()
	if err := r.CheckInvariants(); err != nil {
		r.Fatal(err)
	}
	for buyer := byte(1); r.hasLimit && buyer <= countsRunBuyers; buyer++ {
		got := r.mustApply(r.countCommand(countsRunSizes[0], buyer)).UnitCount
		if want := r.modelCount(buyer); got != want {
			r.Fatalf("buyer %d has the count %d, want %d", buyer, got, want)
		}
	}
}

// watchOrders updates the model from the current reservations, and checks that no buyer gained units beyond the limit.
func (r *countsRun) watchOrders() {
	var gainers []byte
	for _, o := range r.orders {
		now, _ := r.ReservationOrReceipt(o.id)
		if o.status == allocator.StatusWaiting && now.Status == allocator.StatusReserved {
			o.units, o.counted = unitsBySize{}, unitsBySize{} // The buyer gains all units of an offer.
		}
		o.status = now.Status
		var units unitsBySize
		if now.Status.IsOpen() || now.Status == allocator.StatusConfirmed {
			units = countUnitsBySize(now.Lines)
		}
		counted := r.countedAfter(o, units)
		if counted[0] > o.counted[0] || counted[1] > o.counted[1] {
			gainers = append(gainers, o.buyer)
		}
		o.units, o.counted = units, counted
	}
	for _, buyer := range gainers {
		if count := r.modelCount(buyer); r.hasLimit && count > countsRunLimit {
			r.Fatalf("buyer %d gained units and has %d, want at most %d", buyer, count, countsRunLimit)
		}
	}
}

// countedAfter returns the units of an order that count after it has changed to the given units. A size that shrinks gives
// up its uncounted units first. The other size can replace those, if it was reset too.
func (r *countsRun) countedAfter(o *watchedOrder, units unitsBySize) (counted unitsBySize) {
	for i := range units {
		gained := max(0, units[i]-o.units[i])
		if other := 1 - i; r.hasLimit && slices.Index(r.orders, o) < r.ordersAtReset[o.buyer][i] {
			givenUp := min(max(0, o.units[other]-units[other]), o.units[other]-o.counted[other])
			gained = max(0, gained-givenUp)
		}
		counted[i] = min(units[i], o.counted[i]+gained)
	}
	return counted
}

// gainAfter returns by how much the count of an order's buyer rises if the order changes to the given units.
func (r *countsRun) gainAfter(o *watchedOrder, units unitsBySize) allocator.Quantity {
	counted := r.countedAfter(o, units)
	return counted[0] + counted[1] - o.counted[0] - o.counted[1]
}

func (r *countsRun) modelCount(buyer byte) (count allocator.Quantity) {
	for _, o := range r.orders {
		if o.buyer == buyer {
			count += o.counted[0] + o.counted[1]
		}
	}
	return count
}

func (r *countsRun) countCommand(sku allocator.SKU, buyer byte) *allocator.CountBuyerUnits {
	return &allocator.CountBuyerUnits{SKU: sku, Buyer: allocator.BuyerHash{buyer}, LimitGroup: countsRunGroup}
}

func (r *countsRun) drawBuyer() byte { return byte(1 + r.rnd.IntN(countsRunBuyers)) }

func (r *countsRun) drawSize() allocator.SKU { return pickOne(r.rnd, countsRunSizes[:]...) }

func (r *countsRun) drawLine() []allocator.Line {
	return []allocator.Line{{SKU: r.drawSize(), Quantity: pickOne[allocator.Quantity](r.rnd, 1, 1, 2)}}
}

// drawOrder returns an order with the given status. If there is none, it returns an order that does not exist.
func (r *countsRun) drawOrder(status allocator.Status) *watchedOrder {
	for _, i := range r.rnd.Perm(len(r.orders)) {
		if r.orders[i].status == status {
			return r.orders[i]
		}
	}
	return &watchedOrder{id: allocator.ReservationID{Seq: allocator.MaxSeq}}
}

// applyChecked applies a command that would raise a buyer's count by at most gain. It fails the test if the command is
// rejected for the limit although that gain fits.
func (r *countsRun) applyChecked(cmd allocator.Command, buyer byte, gain allocator.Quantity) allocator.Result {
	result := r.apply(cmd)
	if result.Code == allocator.CodeBuyerLimitExceeded && r.modelCount(buyer)+gain <= countsRunLimit {
		r.Fatalf("%T%+v exceeded the limit at a count of %d, want it to fit", cmd, cmd, r.modelCount(buyer))
	}
	return result
}

func (r *countsRun) create(asCommand func(*allocator.Reserve) allocator.Command) {
	buyer := r.drawBuyer()
	cmd := &allocator.Reserve{Key: r.nextKey(), Buyer: allocator.BuyerHash{buyer}, TTL: 1500, Lines: r.drawLine()}
	if result := r.applyChecked(asCommand(cmd), buyer, cmd.Lines[0].Quantity); result.Code == allocator.CodeOK {
		r.orders = append(r.orders, &watchedOrder{id: result.Reservation.ID, buyer: buyer})
	}
}

func (r *countsRun) reserve() { r.create(func(c *allocator.Reserve) allocator.Command { return c }) }

func (r *countsRun) join() {
	r.create(func(c *allocator.Reserve) allocator.Command { return (*allocator.JoinWaitlist)(c) })
}

func (r *countsRun) confirm() {
	o := r.drawOrder(pickOne(r.rnd, allocator.StatusReserved, allocator.StatusReserved, allocator.StatusExpired))
	r.apply(&allocator.Confirm{ID: o.id, Lines: pickOne(r.rnd, nil, nil, r.drawLine())})
}

func (r *countsRun) cancel() {
	r.apply(&allocator.Cancel{ID: r.drawOrder(pickOne(r.rnd, allocator.StatusReserved, allocator.StatusWaiting)).id})
}

func (r *countsRun) change() {
	o, lines := r.drawOrder(allocator.StatusReserved), r.drawLine()
	gain := r.gainAfter(o, countUnitsBySize(lines))
	r.applyChecked(&allocator.Change{Key: r.nextKey(), ID: o.id, Lines: lines}, o.buyer, gain)
}

func (r *countsRun) changeBuyer() {
	o, buyer := r.drawOrder(allocator.StatusReserved), r.drawBuyer()
	cmd := &allocator.Change{Key: r.nextKey(), ID: o.id, NewBuyer: allocator.BuyerHash{buyer}, NewBuyerID: "b"}
	cmd.Lines = pickOne(r.rnd, nil, r.drawLine())
	if r.apply(cmd).Code == allocator.CodeOK && buyer != o.buyer {
		*o = watchedOrder{id: o.id, buyer: buyer} // The new buyer gains all units.
	}
}

func (r *countsRun) exchange() {
	o, to := r.drawOrder(allocator.StatusConfirmed), r.rnd.IntN(2)
	cmd := &allocator.Exchange{Key: r.nextKey(), ID: o.id, Lines: []allocator.Line{{SKU: countsRunSizes[to], Quantity: 1}}}
	units := o.units
	units[to]++
	if from := 1 - to; o.units[from] > 0 && r.rnd.IntN(3) > 0 {
		cmd.RemovedLines = []allocator.Line{{SKU: countsRunSizes[from], Quantity: 1}}
		units[from]--
	}
	r.applyChecked(cmd, o.buyer, r.gainAfter(o, units))
}

func (r *countsRun) returnUnit() {
	lines := []allocator.Line{{SKU: r.drawSize(), Quantity: 1}}
	r.apply(&allocator.Return{Key: r.nextKey(), ID: r.drawOrder(allocator.StatusConfirmed).id, Lines: lines})
}

func (r *countsRun) restock() { r.mustApply(&allocator.Restock{SKU: r.drawSize(), Quantity: 2}) }

func (r *countsRun) clearWaitlist() {
	r.mustApply(&allocator.ClearWaitlist{Key: r.nextKey(), SKU: r.drawSize()})
}

func (r *countsRun) resetOne() {
	sku, buyer := r.drawSize(), r.drawBuyer()
	cmd := r.countCommand(sku, buyer)
	cmd.Reset = true
	r.mustApply(cmd)
	r.resetModel(sku, buyer)
}

func (r *countsRun) resetAll() {
	sku := r.drawSize()
	r.mustApply(&allocator.ResetBuyerCounts{Key: r.nextKey(), SKU: sku, LimitGroup: countsRunGroup})
	for buyer := byte(1); buyer <= countsRunBuyers; buyer++ {
		r.resetModel(sku, buyer)
	}
}

// resetModel resets the count of a buyer. The sizes form a group only while they have a limit.
func (r *countsRun) resetModel(sku allocator.SKU, buyer byte) {
	for i, size := range countsRunSizes {
		if !r.hasLimit && size != sku {
			continue
		}
		r.ordersAtReset[buyer][i] = len(r.orders)
		for _, o := range r.orders {
			if o.buyer == buyer {
				o.counted[i] = 0
			}
		}
	}
}

func (r *countsRun) advanceTime() {
	r.begin(r.LogTime() + pickOne[allocator.Millis](r.rnd, 1, 400, 1100))
}

func (r *countsRun) restart() {
	restored, err := ledger.Restore(bytes.NewReader(snapshotBytes(r, r.Freeze())))
	if err != nil {
		r.Fatal(err)
	}
	r.State = restored
}

// toggleLimit sets or removes the limit, and lets the backfill run.
func (r *countsRun) toggleLimit() {
	r.advanceTime() // Offers that are due must not be checked against the new limit.
	r.watchOrders()
	r.hasLimit = !r.hasLimit
	policy := unrestrictedPolicy()
	if r.hasLimit {
		policy.MaxPerBuyer, policy.LimitGroup = countsRunLimit, countsRunGroup
	}
	for _, sku := range countsRunSizes {
		r.mustApply(&allocator.PutSKU{SKU: sku, Policy: policy})
	}
	r.begin(r.LogTime() + 1)
}
