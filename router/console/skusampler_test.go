package console

import (
	"context"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/router"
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

func TestSlowStockReadsPauseOnlyWithoutAConsole(t *testing.T) {
	for watched, want := range map[bool]int{false: 4, true: 12} {
		simtime.Test(t, func(t *testing.T) {
			reads := 0
			source := new(fakeCounters).source()
			source.BusySKUs = func() []allocator.SKU { return []allocator.SKU{"shoes"} }
			source.Stock = func(ctx context.Context, sku string, strong bool) (router.Stock, error) {
				reads++
				<-time.After(300 * time.Millisecond)
				return new(fakeRouter).Stock(ctx, sku, strong)
			}
			sampler := &skuSampler{source: &source}
			start := time.Now()
			for second := range 12 {
				skus, partial := sampler.sample(start.Add(time.Duration(second)*time.Second), watched)
				if len(skus) == 0 && !partial {
					t.Errorf("the sample of second %d omits the SKU, want it marked as partial", second)
				}
			}
			if reads != want {
				t.Errorf("with an open console: %v, got %d reads in 12 seconds, want %d", watched, reads, want)
			}
		})
	}
}
