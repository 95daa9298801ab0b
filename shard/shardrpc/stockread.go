package shardrpc

import (
	"context"
	"encoding/binary"
	"slices"
	"time"

	"stockade/allocator"
)

// maxStockReadRounds is how often ReadReachableStock tries each shard. The second round follows a hint to a new leader.
const maxStockReadRounds = 2

// StockQuery describes a batched read of stock from all active shards.
type StockQuery struct {
	// SKUs lists the SKUs to read: at least one and at most MaxSKUsPerBucketsRequest.
	SKUs []allocator.SKU
	// Strong makes the read linearizable, at the cost of one barrier in each shard.
	Strong bool
	// OnSlow is called once, on the caller's goroutine, if the read is still running after SlowAfter. It receives
	// the results so far. It may be nil.
	OnSlow    func(partial []SKUReadResult)
	SlowAfter time.Duration
}

// ReadReachableStock reads the quantities and transfer totals of several SKUs from all active shards, with one request
// per node. It returns one result per SKU. The reports support the sums and checks of allocator.Cut, except
// CanJustifyRejection and Reconcile, which need policies and outboxes.
//
// Unlike ReadBuckets, ReadReachableStock does not wait for an election. It lists a shard without a reachable leader as
// missing.
func (d *Dispatcher) ReadReachableStock(ctx context.Context, query StockQuery) []SKUReadResult {
	g := &bucketRead{
		d:         d,
		request:   BucketsRequest{SKU: query.SKUs[0], ExtraSKUs: query.SKUs[1:], Strong: query.Strong, PackExtraSKUs: true},
		responses: make([]BucketResponse, d.dir.ActiveShards()),
	}
	finished := make(chan struct{})
	go func() { // ends with ctx at the latest
		defer close(finished)
		for range maxStockReadRounds {
			g.runRound(ctx)
			if ctx.Err() != nil || len(g.result().MissingShards) == 0 {
				return
			}
		}
	}()
	if query.OnSlow != nil {
		slow := time.NewTimer(query.SlowAfter)
		defer slow.Stop()
		select {
		case <-finished:
		case <-slow.C:
			query.OnSlow(g.stockResults(query.SKUs))
		}
	}
	<-finished
	return g.stockResults(query.SKUs)
}

// stockResults arranges the responses received so far by SKU.
func (b *bucketRead) stockResults(skus []allocator.SKU) []SKUReadResult {
	b.mu.Lock()
	responses := slices.Clone(b.responses)
	b.mu.Unlock()

	results := make([]SKUReadResult, len(skus))
	for i := range results {
		results[i].Cut = make(allocator.Cut, 0, len(responses))
	}
	for shard := range responses {
		reports, ok := responses[shard].stockReports(skus)
		for i := range results {
			if ok {
				results[i].Cut = append(results[i].Cut, reports[i])
			} else {
				results[i].MissingShards = append(results[i].MissingShards, allocator.ShardID(shard))
			}
		}
	}
	return results
}

// stockReports returns the shard's report of each SKU. It returns false if the response is absent or malformed.
func (a *BucketResponse) stockReports(skus []allocator.SKU) ([]allocator.BucketReport, bool) {
	if a.Report == nil {
		return nil, false
	}
	reports := make([]allocator.BucketReport, 1, len(skus))
	reports[0] = *a.Report
	if len(a.PackedExtraSKUs) == 0 {
		reports = append(reports, a.ExtraSKUReports...)
		return reports, len(reports) == len(skus)
	}
	decoder := stockDecoder{rest: a.PackedExtraSKUs}
	shards := int(decoder.next())
	applied := uint64(decoder.next())
	for _, sku := range skus[1:] {
		report := allocator.BucketReport{Shard: a.Shard, ActiveShards: shards, SKU: sku, AppliedCommands: applied}
		decoder.readBucket(&report)
		reports = append(reports, report)
	}
	return reports, !decoder.failed && len(decoder.rest) == 0
}

// noBucket replaces the number of flows in the packed encoding if the shard has no bucket of the SKU.
const noBucket = -1

// PackStock encodes BucketResponse.PackedExtraSKUs. All calls of level must read the same state of one shard.
//
// The encoding is a sequence of signed varints. It starts with the number of active shards and the number of applied
// commands. Each SKU follows with its number of flows, five quantities, and four numbers per flow.
func PackStock(skus []allocator.SKU, level func(allocator.SKU) allocator.BucketReport) []byte {
	var packed []byte
	put := func(values ...allocator.Quantity) {
		for _, value := range values {
			packed = binary.AppendVarint(packed, int64(value))
		}
	}
	for i, sku := range skus {
		report := level(sku)
		if i == 0 {
			put(allocator.Quantity(report.ActiveShards), allocator.Quantity(report.AppliedCommands))
		}
		if !report.HasBucket {
			put(noBucket)
			continue
		}
		put(allocator.Quantity(len(report.Flows)))
		put(report.NetInflow(), report.Available, report.Reserved, report.Committed, report.SafetyStock)
		for _, flow := range report.Flows {
			put(allocator.Quantity(flow.Peer), flow.Sent, flow.Acked, flow.Received)
		}
	}
	return packed
}

// stockDecoder reads the output of PackStock. After an error, it returns zeros.
type stockDecoder struct {
	rest   []byte
	failed bool
}

func (d *stockDecoder) next() allocator.Quantity {
	value, size := binary.Varint(d.rest)
	if size <= 0 || d.failed {
		d.failed = true
		return 0
	}
	d.rest = d.rest[size:]
	return allocator.Quantity(value)
}

func (d *stockDecoder) readBucket(report *allocator.BucketReport) {
	flows := d.next()
	if flows == noBucket {
		return
	}
	if flows < 0 || flows > allocator.MaxShards {
		d.failed = true
		return
	}
	report.HasBucket = true
	report.InitialAndRestocked = d.next() // the net total, so that NetInflow returns it
	report.Available = d.next()
	report.Reserved = d.next()
	report.Committed = d.next()
	report.SafetyStock = d.next()
	report.Flows = make([]allocator.TransferFlow, flows)
	for i := range report.Flows {
		flow := &report.Flows[i]
		flow.Peer = allocator.ShardID(d.next())
		flow.Sent = d.next()
		flow.Acked = d.next()
		flow.Received = d.next()
	}
}
