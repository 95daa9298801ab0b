package leader

import (
	"slices"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/shard/leader/waitqueue"
	"stockade/shard/shardrpc"
)

// rejectOutOfStock rejects a request for which all shards together have too little stock of the SKU that res names.
// The rejection of a cart also lists its other short lines, as far as they can be determined within slowReadTimeout.
func (f *Frontend) rejectOutOfStock(
	needs []waitqueue.Need, res allocator.Result, deadline time.Time, respond func(shardrpc.Response),
) {
	if len(needs) < 2 || res.Code != allocator.CodeInsufficientStock {
		respond(f.responseWithoutLog(res))
		return
	}
	cart := &cartRejection{
		result:    res,
		shortages: make([]allocator.Shortage, len(needs)),
		respond:   func(result allocator.Result) { respond(f.responseWithoutLog(result)) },
	}
	coveredLocally := f.needsCoveredLocally(needs)
	var reads []readRequest
	for i, need := range needs {
		if need.SKU == res.SKU {
			cart.shortages[i] = allocator.Shortage{
				SKU: need.SKU, Requested: res.Requested, Available: res.Available, HasBucket: true,
			}
			continue
		}
		if coveredLocally[i] {
			continue
		}
		if cut, asOf, ok := f.Levels.Cut(need.SKU); ok && time.Since(asOf) <= waitqueue.MaxViewAgeToPull {
			cart.shortages[i] = lineShortage(need, cut)
			continue
		}
		if !waitqueue.IsLargeCart(needs) {
			f.Levels.RecordUse(need.SKU)
		}
		record := func(_ time.Time, stock shardrpc.SKUReadResult) { cart.record(i, need, stock) }
		reads = append(reads, readRequest{sku: need.SKU, done: record})
	}
	if len(reads) == 0 {
		cart.finish()
		return
	}
	cart.mu.Lock()
	cart.pendingReads = len(reads)
	cart.timeout = time.AfterFunc(min(slowReadTimeout, time.Until(deadline)/2), cart.finish)
	cart.mu.Unlock()
	if !f.Reader.enqueueReads(reads...) {
		cart.finish()
	}
}

// needsCoveredLocally reports for each need whether this shard alone has enough units.
func (f *Frontend) needsCoveredLocally(needs []waitqueue.Need) []bool {
	covered := make([]bool, len(needs))
	f.Replica.Read(func(st *ledger.State) {
		for i, need := range needs {
			covered[i] = st.Available(need.SKU) >= need.Quantity
			if !covered[i] { // A full report is more expensive, but also identifies a bundle.
				bucket := st.BriefBucketReport(need.SKU)
				covered[i] = waitqueue.UsableUnits(&bucket) >= need.Quantity
			}
		}
	})
	return covered
}

// cartRejection collects the short lines of a rejected cart.
type cartRejection struct {
	result  allocator.Result
	respond func(allocator.Result)

	mu           sync.Mutex           // guards the following fields once reads have started
	shortages    []allocator.Shortage // by line; empty for a line that is not known to be short
	pendingReads int
	timeout      *time.Timer // nil if no read is needed
	finished     bool
}

// record stores the result of the read for one line, and responds after the last read.
func (c *cartRejection) record(index int, need waitqueue.Need, stock shardrpc.SKUReadResult) {
	c.mu.Lock()
	if !c.finished && len(stock.MissingShards) == 0 {
		c.shortages[index] = lineShortage(need, stock.Cut)
	}
	c.pendingReads--
	last := c.pendingReads == 0
	c.mu.Unlock()
	if last {
		c.finish()
	}
}

// finish responds with the shortages that are known so far. Only the first call has an effect.
func (c *cartRejection) finish() {
	c.mu.Lock()
	alreadyFinished := c.finished
	c.finished = true
	if c.timeout != nil {
		c.timeout.Stop()
	}
	c.mu.Unlock()
	if alreadyFinished {
		return
	}
	result := c.result
	result.Shortages = slices.DeleteFunc(c.shortages, func(s allocator.Shortage) bool { return s.SKU == "" })
	if len(result.Shortages) > 0 { // Name the first line that is short, whichever shard reported first.
		first := result.Shortages[0]
		result.SKU = first.SKU
		result.Requested = first.Requested
		result.Available = first.Available
	}
	c.respond(result)
}

// lineShortage returns the shortage of a line according to cut. It returns the zero value if all shards together have
// enough units.
func lineShortage(n waitqueue.Need, cut allocator.Cut) (s allocator.Shortage) {
	if units := cut.AvailableOrInTransit(); units < n.Quantity {
		s = allocator.Shortage{SKU: n.SKU, Requested: n.Quantity, Available: units, HasBucket: true}
	}
	return s
}
