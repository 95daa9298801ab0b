package leader

import (
	"math"
	"testing"
	"time"

	"stockade/allocator"
)

func TestSingleOrderCountsAsRecentDemand(t *testing.T) {
	d := newDemandTracker()
	for sku, units := range map[allocator.SKU]int64{"book": 1, "console": 50} {
		d.recordBucket(sku, false)
		d.lookup(sku).requestedUnits.Add(units)
	}
	if busy := d.recentlyRequestedSKUs(); len(busy) != 2 {
		t.Errorf("activeSKUs returned %v, want both SKUs", busy)
	}
}

func TestRateMeter(t *testing.T) {
	var m rateMeter
	if r := m.rate(5); r != 0 {
		t.Errorf("the rate of a new meter is %v, want 0", r)
	}
	const start = allocator.Millis(1_700_000_000_000)
	for now := start; now < start+5000; now++ {
		m.add(20, now)
		if age := now - start; age >= 2*minAveragingPeriodMillis && math.Abs(m.rate(now)-20_000) > 200 {
			t.Fatalf("after %d ms of 20,000 units/s the rate is %v, want 20,000 within 200", age, m.rate(now))
		}
	}
	if r := m.rate(start + 5000 + 3*meterTimeConstantMillis); r > 20_000*0.06 {
		t.Errorf("three time constants after the last add, the rate is %v, want at most 1200", r)
	}
	m.add(1, start) // a clock that ran backwards
	if r := m.rate(start); math.IsNaN(r) || r < 0 {
		t.Errorf("after the clock went back, the rate is %v, want a non-negative number", r)
	}
}

func TestRateOfARarelyReadSKU(t *testing.T) {
	var counter skuDemand
	for minute := 1; minute <= 3; minute++ {
		counter.requestedUnits.Add(120)
		if rate := counter.rate(time.Duration(minute) * time.Minute); math.Abs(rate-2) > 0.01 {
			t.Errorf("minute %d: expected 2 units per second, got %v", minute, rate)
		}
	}
}
