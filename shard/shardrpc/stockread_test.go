package shardrpc

import (
	"fmt"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
)

var stockSKUs = []allocator.SKU{"a", "absent", "bb", "ccc"}

// stockLevel returns a report that differs by shard and SKU.
func stockLevel(shard allocator.ShardID, sku allocator.SKU) allocator.BucketReport {
	report := allocator.BucketReport{Shard: shard, ActiveShards: 100, SKU: sku, AppliedCommands: 1 << 40}
	if sku == "absent" {
		return report
	}
	report.HasBucket = true
	report.InitialAndRestocked = -7
	report.Available = allocator.Quantity(len(sku)) + 10*allocator.Quantity(shard)
	report.Reserved = 2
	report.Committed = 3
	report.SafetyStock = 4
	report.Flows = []allocator.TransferFlow{{Peer: 99, Sent: 1 << 35, Acked: 6, Received: 5}}
	return report
}

// stockNode returns a node that responds like a node of the given format version.
func stockNode(t *testing.T, version int, requests *atomic.Int64) *fakeNode {
	return &fakeNode{buckets: func(request BucketsRequest) (responses []BucketResponse, _ error) {
		requests.Add(1)
		if !request.Strong {
			t.Errorf("expected a linearizable read, got %+v", request)
		}
		for _, shard := range request.Shards {
			level := func(sku allocator.SKU) allocator.BucketReport { return stockLevel(shard, sku) }
			first := level(request.SKU)
			answer := BucketResponse{Shard: shard, Report: &first}
			if version >= 6 {
				answer.PackedExtraSKUs = PackStock(request.ExtraSKUs, level)
			} else if version >= 4 {
				for _, sku := range request.ExtraSKUs {
					answer.ExtraSKUReports = append(answer.ExtraSKUReports, level(sku))
				}
			}
			responses = append(responses, answer)
		}
		return responses, nil
	}}
}

func TestReadStockFromNodesOfEveryFormat(t *testing.T) {
	for version, wantRequests := range map[int]int64{3: 1 + int64(len(stockSKUs)), 5: 2, 6: 2} {
		t.Run(fmt.Sprint("format ", version), func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				var requests atomic.Int64
				d := newTwoNodeDispatcher(stockNode(t, 6, &requests), stockNode(t, version, &requests))
				defer d.Directory().Close()
				synctest.Wait()
				results := d.ReadReachableStock(t.Context(), StockQuery{SKUs: stockSKUs, Strong: true})
				if requests.Load() != wantRequests {
					t.Errorf("expected %d requests, got %d", wantRequests, requests.Load())
				}
				for i, sku := range stockSKUs {
					if !results[i].IsComplete(100) {
						t.Fatalf("%s: expected all shards, got none of %v", sku, results[i].MissingShards)
					}
					for _, got := range results[i].Cut {
						if want := stockLevel(got.Shard, sku); !reflect.DeepEqual(got, want) {
							t.Fatalf("expected %+v, got %+v", want, got)
						}
					}
				}
			})
		})
	}
}

func TestReadStockDoesNotWaitForAnElection(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		leaderless := &fakeNode{buckets: func(request BucketsRequest) (responses []BucketResponse, _ error) {
			for _, shard := range request.Shards {
				responses = append(responses, BucketResponse{Shard: shard, Reason: ReasonNotLeader})
			}
			return responses, nil
		}}
		d := newTwoNodeDispatcher(stockNode(t, 6, new(atomic.Int64)), leaderless)
		defer d.Directory().Close()
		synctest.Wait()
		started := time.Now()
		results := d.ReadReachableStock(t.Context(), StockQuery{SKUs: stockSKUs, Strong: true})
		if last := results[len(results)-1]; time.Since(started) > 0 || len(last.Cut) != 50 || len(last.MissingShards) != 50 {
			t.Errorf("expected 50 reports at once, got %d after %v", len(last.Cut), time.Since(started))
		}
	})
}

func TestSlowStockReadReportsAPartialResultFirst(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		fast := stockNode(t, 6, new(atomic.Int64))
		slow := &fakeNode{buckets: func(request BucketsRequest) ([]BucketResponse, error) {
			<-time.After(time.Second)
			return fast.buckets(request)
		}}
		d := newTwoNodeDispatcher(fast, slow)
		defer d.Directory().Close()
		synctest.Wait()
		partialReports := 0
		results := d.ReadReachableStock(t.Context(), StockQuery{
			SKUs: stockSKUs, Strong: true, SlowAfter: time.Millisecond,
			OnSlow: func(partial []SKUReadResult) { partialReports = len(partial[1].Cut) },
		})
		if partialReports != 50 || len(results[1].Cut) != 100 {
			t.Errorf("expected 50 and then 100 reports, got %d and %d", partialReports, len(results[1].Cut))
		}
	})
}

func TestMalformedPackedStockIsRejected(t *testing.T) {
	packed := PackStock(stockSKUs[1:], func(sku allocator.SKU) allocator.BucketReport { return stockLevel(0, sku) })
	malformed := [][]byte{append(slices.Clone(packed), 0), {2, 2, 0xfe, 0xff, 0xff, 0x7f}, {2, 2, 3}}
	for size := range packed {
		malformed = append(malformed, packed[:size])
	}
	for _, data := range malformed {
		answer := BucketResponse{Report: new(allocator.BucketReport), PackedExtraSKUs: data}
		if _, ok := answer.stockReports(stockSKUs); ok {
			t.Errorf("expected %x to be rejected, but it was accepted", data)
		}
	}
}
