package router

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/shard/shardrpc"
)

// TestManyWhoLookShareTheQuestions: whoever comes while shards are being asked waits for the next look, which
// begins after that and is for all of them.
func TestManyWhoLookShareTheQuestions(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var asked []int // SKUs of each look
		var mu sync.Mutex
		l := &looks{ask: func(ctx context.Context, skus []allocator.SKU) (all []shardrpc.Gathered) {
			mu.Lock()
			asked = append(asked, len(skus))
			mu.Unlock()
			<-time.After(time.Millisecond)
			for _, sku := range skus {
				all = append(all, shardrpc.Gathered{Cut: allocator.Cut{{SKU: sku}}})
			}
			return all
		}}
		var readers sync.WaitGroup
		read := func(ctx context.Context, sku allocator.SKU, want bool) {
			readers.Go(func() {
				if all, ok := l.read(ctx, sku); ok != want || ok && all.Cut[0].SKU != sku {
					t.Errorf("of %s came %+v, %v", sku, all, ok)
				}
			})
		}
		for range maxLooks {
			read(t.Context(), "first", true)
			synctest.Wait()
		}
		for i := range 3 * shardrpc.MaxLook {
			read(t.Context(), allocator.SKU(fmt.Sprint(i/2)), true)
		}
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		read(gone, "0", false)
		readers.Wait()
		synctest.Wait()
		if len(asked) != maxLooks+2 || slices.Max(asked) != shardrpc.MaxLook || l.under != 0 || len(l.waiting) != 0 {
			t.Errorf("looks for %v SKUs; %d are under way", asked, l.under)
		}
	})
}

// TestNobodyLooksForThoseWhoHaveLeft: while a shard does not answer, what nobody waits for any more must not pile up
// before those who come later.
func TestNobodyLooksForThoseWhoHaveLeft(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var asked atomic.Int64
		l := &looks{ask: func(_ context.Context, skus []allocator.SKU) []shardrpc.Gathered {
			asked.Add(1)
			<-time.After(time.Second)
			return make([]shardrpc.Gathered, len(skus))
		}}
		for i := range 10 * shardrpc.MaxLook {
			go func() {
				ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
				defer cancel()
				l.read(ctx, allocator.SKU(fmt.Sprint(i)))
			}()
		}
		time.Sleep(10 * time.Second)
		synctest.Wait()
		if n := asked.Load(); n > maxLooks || l.under != 0 {
			t.Errorf("%d looks, %d are under way", n, l.under)
		}
	})
}
