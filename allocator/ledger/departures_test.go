package ledger

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"stockade/allocator"
	"stockade/internal/testutil/testseed"
)

// soldUnit is one unit of an order, as the warehouse knows it.
type soldUnit struct {
	order  allocator.ReservationID
	sku    allocator.SKU
	soldAt allocator.Millis
	leftAt allocator.Millis // Zero while the unit is committed.
	cutoff allocator.Millis // The cutoff of the shipment by time that took the unit, or zero.
}

// orderDesk sells, ships and cancels random units, and remembers when each one was committed.
type orderDesk struct {
	*testShard
	rnd   *rand.Rand
	skus  []allocator.SKU
	units []*soldUnit
}

// TestCommittedAtTimeIsExact compares the committed units at past times with the history of each unit. Commands are whole
// seconds apart, because a receipt rounds the time of its sale.
func TestCommittedAtTimeIsExact(t *testing.T) {
	for seed := range testseed.Seeds(t, 10) {
		d := &orderDesk{testShard: newTestShard(t).withCatalog(2, 1000, allocator.Policy{}), rnd: rand.New(rand.NewPCG(seed, 0))}
		for _, l := range cartLines(0, 2, 1) {
			d.skus = append(d.skus, l.SKU)
		}
		for range 100 {
			d.begin(d.LogTime()/1000*1000 + 1000)
			actions := []func(){d.sell, d.sell, d.sell, d.shipUnit, d.shipUnit, d.cancelUnit, d.shipByTime, d.restartFromSnapshot}
			actions[d.rnd.IntN(len(actions))]()
		}
		for at := allocator.Millis(500); at <= d.LogTime(); at += 500 {
			departed := d.UnitsDepartedSince(d.skus, []allocator.Millis{at, at + 500})
			for i, sku := range d.skus {
				countedAt := at + 500*allocator.Millis(i)
				if got, want := d.UnshippedUnitsSoldBefore(sku, countedAt)+departed[i], d.committedAt(sku, countedAt); got != want {
					t.Fatalf("seed %d: %d units of %s were committed at %d, want %d", seed, got, sku, countedAt, want)
				}
			}
		}
	}
}

// committedAt omits the units of a later cutoff, whose time of sale the shard no longer knows.
func (d *orderDesk) committedAt(sku allocator.SKU, at allocator.Millis) (units allocator.Quantity) {
	for _, u := range d.units {
		if u.sku == sku && u.soldAt < at && u.cutoff <= at && (u.leftAt == 0 || at < u.leftAt) {
			units++
		}
	}
	return units
}

func (d *orderDesk) sell() {
	lines := cartLines(d.rnd.IntN(2), 2, 2)
	id := d.reserveLines(lines)
	d.mustApply(&allocator.Confirm{ID: id})
	for _, l := range lines {
		for range l.Quantity {
			d.units = append(d.units, &soldUnit{order: id, sku: l.SKU, soldAt: d.LogTime()})
		}
	}
}

// removeUnit lets a random committed unit leave, and reports that with the given command.
func (d *orderDesk) removeUnit(report func(*soldUnit, []allocator.Line) allocator.Command) {
	committed := slices.DeleteFunc(slices.Clone(d.units), func(u *soldUnit) bool { return u.leftAt != 0 })
	if len(committed) > 0 {
		u := committed[d.rnd.IntN(len(committed))]
		u.leftAt = d.drawRecentTime()
		d.mustApply(report(u, []allocator.Line{{SKU: u.sku, Quantity: 1}}))
	}
}

func (d *orderDesk) drawRecentTime() allocator.Millis {
	return max(1000, d.LogTime()-1000*allocator.Millis(d.rnd.IntN(4)))
}

func (d *orderDesk) shipUnit() {
	d.removeUnit(func(u *soldUnit, lines []allocator.Line) allocator.Command {
		return &allocator.Ship{Key: d.nextKey(), ID: u.order, Lines: lines, At: u.leftAt}
	})
}

func (d *orderDesk) cancelUnit() {
	writeOff := d.rnd.IntN(2) == 0
	d.removeUnit(func(u *soldUnit, lines []allocator.Line) allocator.Command {
		return &allocator.Return{
			Key: d.nextKey(), ID: u.order, Lines: lines, At: u.leftAt, AllowPurged: true, From: allocator.FromUnshipped, WriteOff: writeOff,
		}
	})
}

func (d *orderDesk) shipByTime() {
	c := &allocator.ShipSoldBefore{SKU: d.skus[0], Before: max(1000, d.LogTime()-10_000), At: d.drawRecentTime()}
	d.mustApply(c)
	for _, u := range d.units {
		if u.sku == c.SKU && u.leftAt == 0 && u.soldAt < c.Before {
			u.leftAt, u.cutoff = c.At, c.Before
		}
	}
}

// TestFullDepartureLogDropsOldestEntries also checks that a view keeps its entries, although it shares their memory.
func TestFullDepartureLogDropsOldestEntries(t *testing.T) {
	s := newTestShard(t).withCatalog(1, 1, allocator.Policy{})
	s.begin(1_000_000)
	bucketNo, _ := s.stock.find("item-0000")
	logDepartures := func(n int, units allocator.Quantity) {
		for range n {
			s.logDeparture(departure{bucket: bucketNo, units: units})
		}
	}
	expectUnits := func(place string, state *persistentState, want allocator.Quantity) {
		if got := state.UnitsDepartedSince([]allocator.SKU{"item-0000"}, []allocator.Millis{1})[0]; got != want {
			t.Errorf("the log of %s has %d units, want %d", place, got, want)
		}
	}
	memoryBefore := s.Stats().MemoryBytes
	logDepartures(maxDepartures, 1)
	view := s.Freeze()
	logDepartures(10, 2)
	expectUnits("the shard", &s.persistentState, maxDepartures+10)
	if got := s.Stats().MemoryBytes - memoryBefore; got != 8<<20 {
		t.Errorf("the full log takes %d bytes, want 8 MiB", got)
	}
	s.begin(s.LogTime() + allocator.MaxInventoryCountAge + 1)
	expectUnits("the shard after three days", &s.persistentState, 0)

	var snapshot bytes.Buffer
	if _, err := view.WriteTo(&snapshot); err != nil {
		t.Fatal(err)
	}
	restored, err := Restore(&snapshot)
	if err != nil {
		t.Fatal(err)
	}
	expectUnits("the view", &restored.persistentState, maxDepartures)
}
