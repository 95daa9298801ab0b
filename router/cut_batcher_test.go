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

// TestCutBatcherSharesReads checks that callers that arrive while the shards are being read share the next batch.
func TestCutBatcherSharesReads(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var asked []int // The number of SKUs in each batch.
		var mu sync.Mutex
		l := &cutBatcher{timeout: shardrpc.DefaultTimeout, fetch: func(ctx context.Context, skus []allocator.SKU) (all []shardrpc.SKUReadResult) {
			mu.Lock()
			asked = append(asked, len(skus))
			mu.Unlock()
			<-time.After(time.Millisecond)
			for _, sku := range skus {
				all = append(all, shardrpc.SKUReadResult{Cut: allocator.Cut{{SKU: sku}}})
			}
			return all
		}}
		var readers sync.WaitGroup
		read := func(ctx context.Context, sku allocator.SKU, want bool) {
			readers.Go(func() {
				if all, ok := l.read(ctx, sku); ok != want || ok && all.Cut[0].SKU != sku {
					t.Errorf("reading %s returned %+v, %v, want that SKU and %v", sku, all, ok, want)
				}
			})
		}
		for range maxConcurrentCutBatches {
			read(t.Context(), "first", true)
			synctest.Wait()
		}
		for i := range 3 * shardrpc.MaxSKUsPerBucketsRequest {
			read(t.Context(), allocator.SKU(fmt.Sprint(i/2)), true)
		}
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		read(gone, "0", false)
		readers.Wait()
		synctest.Wait()
		if len(asked) != maxConcurrentCutBatches+2 || slices.Max(asked) != shardrpc.MaxSKUsPerBucketsRequest || l.runningFetchers != 0 || len(l.queued) != 0 {
			t.Errorf("the batch sizes are %v with %d still running, want %d batches, at least one full, and none running", asked, l.runningFetchers, maxConcurrentCutBatches+2)
		}
	})
}

// TestCutBatcherSkipsAbandonedBatches checks that batches without waiting callers are dropped. Otherwise, they
// would pile up ahead of later callers while a shard does not respond.
func TestCutBatcherSkipsAbandonedBatches(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var asked atomic.Int64
		l := &cutBatcher{timeout: shardrpc.DefaultTimeout, fetch: func(_ context.Context, skus []allocator.SKU) []shardrpc.SKUReadResult {
			asked.Add(1)
			<-time.After(time.Second)
			return make([]shardrpc.SKUReadResult, len(skus))
		}}
		for i := range 10 * shardrpc.MaxSKUsPerBucketsRequest {
			go func() {
				ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
				defer cancel()
				l.read(ctx, allocator.SKU(fmt.Sprint(i)))
			}()
		}
		time.Sleep(10 * time.Second)
		synctest.Wait()
		if n := asked.Load(); n > maxConcurrentCutBatches || l.runningFetchers != 0 {
			t.Errorf("%d batches were fetched and %d are running, want at most %d and 0", n, l.runningFetchers, maxConcurrentCutBatches)
		}
	})
}

// TestCutBatcherEndsAsyncReadsWithTheirContexts checks the callers of a slow batch, which have no timers of their own.
func TestCutBatcherEndsAsyncReadsWithTheirContexts(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const fetchTime = time.Second
		var fetches atomic.Int64
		b := &cutBatcher{timeout: 2 * fetchTime, fetch: func(_ context.Context, skus []allocator.SKU) []shardrpc.SKUReadResult {
			fetches.Add(1)
			time.Sleep(fetchTime)
			return make([]shardrpc.SKUReadResult, len(skus))
		}}
		var calls sync.WaitGroup
		read := func(ctx context.Context, wantOK bool, wantAfter time.Duration) {
			began := time.Now()
			calls.Add(1)
			b.readAsync(ctx, "a", func(_ shardrpc.SKUReadResult, ok bool) {
				defer calls.Done()
				if took := time.Since(began); ok != wantOK || took < wantAfter || took > wantAfter+callbackCheckInterval {
					t.Errorf("the read returned %v after %v, want %v after %v", ok, took, wantOK, wantAfter)
				}
			})
			synctest.Wait()
		}
		for range maxConcurrentCutBatches {
			read(t.Context(), true, fetchTime)
		}
		canceled, cancel := context.WithCancel(t.Context())
		time.AfterFunc(25*time.Millisecond, cancel)
		read(canceled, false, 25*time.Millisecond)
		time.Sleep(100 * time.Millisecond) // The queued batch has no callbacks for a while.
		short, cancel := context.WithTimeout(t.Context(), 75*time.Millisecond)
		defer cancel()
		read(short, false, 75*time.Millisecond)
		calls.Wait()
		synctest.Wait()
		if got := fetches.Load(); got != maxConcurrentCutBatches {
			t.Errorf("%d batches were fetched, want %d, without the one whose callers have left", got, maxConcurrentCutBatches)
		}
	})
}
