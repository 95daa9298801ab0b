package stock

import (
	"math"
	"testing"
	"time"

	"stockade/allocator"
)

// TestUnitsFollowDemand: a deposit stays at its anchor. A rush elsewhere fetches it with few pulls, and sells the last unit.
func TestUnitsFollowDemand(t *testing.T) {
	const units = 1000 // too few for any to go along unasked
	withLevels(t, 4, 1, func(t *testing.T, c *simCluster) {
		sku := skuOn(0, 4, "hot")
		c.create(t, sku, units)
		<-time.After(time.Second)
		if here := c.shards[0].report(sku).Available; here != units {
			t.Fatalf("nobody has asked, and the anchor has %d units", here)
		}
		for i := range units {
			if res, r := c.shards[1+i%3].do(t, reserve(i, sku, 1), time.Minute); res.Code != allocator.CodeOK || r.Result == nil {
				t.Fatalf("order %d: %v, %+v", i, res.Code, r)
			}
		}
		if available, reserved, _ := c.sum(sku); available != 0 || reserved != units {
			t.Errorf("%d units are left, and %d held", available, reserved)
		}
		if transfers := (c.applied() - units) / 3; transfers > units/10 { // of three commands each
			t.Errorf("%d transfers", transfers)
		}
	})
}

// TestFirstOrder: a SKU of a catalogue is not hot because somebody has just ordered one.
func TestFirstOrder(t *testing.T) {
	d := newDemand()
	for sku, units := range map[allocator.SKU]int64{"book": 1, "console": 50} {
		d.learn(sku, 100)
		d.of(sku).units.Add(units)
	}
	if book, console := d.soon("book"), d.soon("console"); book != 0 || console == 0 {
		t.Errorf("%d books and %d consoles are expected to sell", book, console)
	}
	if busy := d.busy(); len(busy) != 2 {
		t.Errorf("busy are %v", busy)
	}
}

func TestMeter(t *testing.T) {
	var m meter
	if r := m.rate(5); r != 0 {
		t.Errorf("a meter that has seen nothing says %v", r)
	}
	const start = allocator.Millis(1_700_000_000_000)
	for now := start; now < start+5000; now++ {
		m.add(20, now)
		if age := now - start; age >= 2*leastAge && math.Abs(m.rate(now)-20_000) > 200 {
			t.Fatalf("after %d ms of 20,000 units/s it says %v", age, m.rate(now))
		}
	}
	if r := m.rate(start + 5000 + 3*meterMemory); r > 20_000*0.06 {
		t.Errorf("three time constants after the last it says %v", r)
	}
	m.add(1, start) // a clock that ran backwards
	if r := m.rate(start); math.IsNaN(r) || r < 0 {
		t.Errorf("it says %v", r)
	}
}

func TestRateOfARarelyReadSKU(t *testing.T) {
	var counter asked
	for minute := 1; minute <= 3; minute++ {
		counter.units.Add(120)
		if rate := counter.rate(time.Duration(minute) * time.Minute); math.Abs(rate-2) > 0.01 {
			t.Errorf("minute %d: expected 2 units per second, got %v", minute, rate)
		}
	}
}
