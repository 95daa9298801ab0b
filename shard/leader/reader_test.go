package leader

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/testutil/simtime"
	"stockade/shard/leader/waitqueue"
	"stockade/shard/shardrpc"
)

// stallingCluster never completes a read that starts with the SKU "stalled", and completes other reads at once.
type stallingCluster struct {
	Cluster
	running *atomic.Int64
}

func (c stallingCluster) ReadReachableStock(ctx context.Context, query shardrpc.StockQuery) []shardrpc.SKUReadResult {
	c.running.Add(1)
	defer c.running.Add(-1)
	results := make([]shardrpc.SKUReadResult, len(query.SKUs))
	if query.SKUs[0] != "stalled" {
		return results
	}
	results[0].MissingShards = []allocator.ShardID{1}
	select {
	case <-time.After(query.SlowAfter):
		query.OnSlow(results)
	case <-ctx.Done():
	}
	<-ctx.Done()
	return results
}

func TestStalledReadsAreBoundedAndDoNotDelayOthers(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var running, responses atomic.Int64
		reader := NewBatchReader(t.Context(), stallingCluster{running: &running}, func() int { return 3 })
		count := func(time.Time, shardrpc.SKUReadResult) { responses.Add(1) }
		const stalledReads = 100
		for range stalledReads {
			reader.enqueueReads(readRequest{sku: "stalled", done: count})
			<-time.After(maxReadInterval)
			synctest.Wait()
		}
		if got := running.Load(); got > maxActiveReads+maxLateReads {
			t.Errorf("expected at most %d running reads, got %d", maxActiveReads+maxLateReads, got)
		}

		queued := time.Now()
		delay := make(chan time.Duration, 1)
		reader.enqueueReads(readRequest{sku: "other", done: func(time.Time, shardrpc.SKUReadResult) { delay <- time.Since(queued) }})
		if got := <-delay; got > maxReadInterval {
			t.Errorf("expected an independent read within %v, got it after %v", maxReadInterval, got)
		}

		<-time.After(lateReadTimeout)
		if responses.Load() != stalledReads || running.Load() != 0 {
			t.Errorf("expected %d responses and no running read, got %d and %d", stalledReads, responses.Load(), running.Load())
		}
	})
}

func TestRejectedCartListsShortagesFromSeveralBatches(t *testing.T) {
	const lines = 2000
	var reads atomic.Int64
	countReads := func(_ *simShard, cfg *Config) { cfg.Cluster = readCountingCluster{cfg.Cluster, &reads} }
	runCluster(t, 2, 1, func(t *testing.T, c *simCluster) {
		var needs []waitqueue.Need
		for i := range lines {
			needs = append(needs, waitqueue.Need{SKU: allocator.SKU(fmt.Sprint("sku-", i)), Quantity: 1})
		}
		cause := allocator.Result{Code: allocator.CodeInsufficientStock, SKU: needs[0].SKU, Requested: 1}
		responses := make(chan shardrpc.Response, 1)
		c.shards[0].frontend.rejectOutOfStock(needs, cause, time.Now().Add(time.Second), func(r shardrpc.Response) { responses <- r })

		// The test compares encodings, because the decoder accepts at most allocator.MaxLines shortages.
		want := cause
		for _, need := range needs {
			want.Shortages = append(want.Shortages, allocator.Shortage{SKU: need.SKU, Requested: 1, HasBucket: true})
		}
		if got := (<-responses).Result; string(got) != string(want.AppendTo(nil)) {
			t.Errorf("expected all %d lines to be listed, got a different result of %d bytes", lines, len(got))
		}
		if want := int64(lines/shardrpc.MaxSKUsPerBucketsRequest + 1); reads.Load() != want {
			t.Errorf("expected %d reads, got %d", want, reads.Load())
		}
	}, countReads)
}

// successorCluster routes reads to a newer leader of the only shard, as the directory does after an election.
type successorCluster struct {
	Cluster
	successor *simShard
}

func (c successorCluster) ReadReachableStock(_ context.Context, query shardrpc.StockQuery) (results []shardrpc.SKUReadResult) {
	for _, sku := range query.SKUs {
		results = append(results, shardrpc.SKUReadResult{Cut: allocator.Cut{c.successor.report(sku)}})
	}
	return results
}

// TestDeposedLeaderDoesNotRejectAKeyThatItsSuccessorServed retries a successful reservation at a deposed leader. That
// leader has seen neither the restock nor the reservation, and a read correctly shows that the SKU is sold out.
func TestDeposedLeaderDoesNotRejectAKeyThatItsSuccessorServed(t *testing.T) {
	state, err := ledger.New(ledger.Config{Shards: 1, Retention: allocator.DefaultRetention, ExpiryPerStamp: 4096})
	if err != nil {
		t.Fatal(err)
	}
	successor := &simShard{state: state, nextApply: make(chan struct{})}
	readFromSuccessor := func(_ *simShard, cfg *Config) { cfg.Cluster = successorCluster{cfg.Cluster, successor} }
	runCluster(t, 1, 1, func(t *testing.T, c *simCluster) {
		deposed := c.shards[0]
		create := &allocator.PutSKU{Key: allocator.Key{2}, SKU: "cup", HasOnHand: true}
		restock := &allocator.Restock{Key: allocator.Key{3}, SKU: "cup", Quantity: 1}
		deposed.apply(create.AppendTo(nil))
		for _, command := range []allocator.Command{create, restock, newReserve(1, "cup", 1)} {
			if code := allocator.ResultCode(successor.apply(command.AppendTo(nil)).Result); code != allocator.CodeOK {
				t.Fatalf("expected the successor to apply %T, got %v", command, code)
			}
		}
		if result, response := deposed.proposeAndWait(t, newReserve(1, "cup", 1), time.Second); response.Outcome == shardrpc.Applied {
			t.Errorf("expected no decision from the deposed leader, got %v", result.Code)
		}
	}, readFromSuccessor)
}
