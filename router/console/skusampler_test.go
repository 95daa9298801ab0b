package console

import (
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
)

func TestStallDoesNotSuspendRanking(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		rankings := 0
		source := new(fakeCounters).source()
		source.BusySKUs = func() []allocator.SKU {
			rankings++
			time.Sleep(300 * time.Millisecond)
			return []allocator.SKU{"shoes"}
		}
		sampler := &skuSampler{source: &source}
		start := time.Now()
		sampler.sample(start, false)
		sampler.sample(start.Add(time.Second), false)
		if rankings != 2 {
			t.Errorf("expected a ranking in each of 2 seconds, got %d", rankings)
		}
	})
}
