package leader

import (
	"context"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

const (
	// readIntervalPerActiveShard is the minimum time between two reads, per active shard. A read costs each shard a
	// barrier, regardless of the number of SKUs.
	readIntervalPerActiveShard = 2500 * time.Microsecond
	// maxReadInterval is the longest time that a batch waits to fill, or for an earlier read to finish.
	maxReadInterval = 25 * time.Millisecond
	// maxActiveReads limits the reads that have been running for less than slowReadTimeout.
	maxActiveReads = 16
	// maxLateReads limits the reads that continue after slowReadTimeout. Further reads are canceled at that point.
	maxLateReads = 32
	// lateReadTimeout limits the total duration of a read. It is ten times the default election timeout, so a
	// network that is too slow for it cannot keep a leader either.
	lateReadTimeout = 5 * time.Second
	// maxQueuedReadRequests limits the requests whose read has not started.
	maxQueuedReadRequests = 65_536
)

// BatchReader combines the cross-shard stock reads of all shard leaders on a node into batches. It is safe for
// concurrent use. Each running read has one goroutine, which ends after lateReadTimeout or with the BatchReader's
// context.
type BatchReader struct {
	ctx          context.Context
	cluster      Cluster
	activeShards func() int

	mu             sync.Mutex                   // guards the following fields
	queue          []*readBatch                 // batches that have not started, oldest first
	batchBySKU     map[allocator.SKU]*readBatch // the queued batch that contains a SKU
	queuedRequests int
	activeReads    int // see maxActiveReads
	lateReads      int // see maxLateReads
	lastStart      time.Time
	timer          *time.Timer // starts the next batch; nil until a batch has to wait
}

// readRequest asks for the stock of one SKU in all active shards. Its callbacks must not block.
type readRequest struct {
	sku    allocator.SKU
	strong bool // The read must be linearizable.
	// done is called once, at most slowReadTimeout after the read has started. The result lists the shards that
	// have not responded by then as missing. The read started at asOf, which is after the request was queued.
	done func(asOf time.Time, stock shardrpc.SKUReadResult)
	// doneLate is called after done if the missing shards respond after all. It may be nil.
	doneLate func(asOf time.Time, stock shardrpc.SKUReadResult)
}

// readBatch holds the requests that share one read.
type readBatch struct {
	skus     []allocator.SKU
	requests map[allocator.SKU][]readRequest
	strong   bool
}

// NewBatchReader creates a BatchReader that works until ctx ends.
func NewBatchReader(ctx context.Context, cluster Cluster, activeShards func() int) *BatchReader {
	return &BatchReader{ctx: ctx, cluster: cluster, activeShards: activeShards, batchBySKU: make(map[allocator.SKU]*readBatch)}
}

// enqueueReads queues requests, which share as few batches as possible. It returns false, and queues nothing, if too
// many requests are waiting.
func (r *BatchReader) enqueueReads(requests ...readRequest) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.queuedRequests+len(requests) > maxQueuedReadRequests {
		return false
	}
	r.queuedRequests += len(requests)
	for _, request := range requests {
		batch := r.batchFor(request.sku)
		batch.requests[request.sku] = append(batch.requests[request.sku], request)
		batch.strong = batch.strong || request.strong
	}
	r.startDueBatches()
	return true
}

// batchFor returns the queued batch that contains a SKU, and adds the SKU to a batch if necessary. r.mu must be held.
func (r *BatchReader) batchFor(sku allocator.SKU) *readBatch {
	if batch := r.batchBySKU[sku]; batch != nil {
		return batch
	}
	if len(r.queue) == 0 || r.queue[len(r.queue)-1].full() {
		r.queue = append(r.queue, &readBatch{requests: make(map[allocator.SKU][]readRequest)})
	}
	batch := r.queue[len(r.queue)-1]
	batch.skus = append(batch.skus, sku)
	r.batchBySKU[sku] = batch
	return batch
}

func (b *readBatch) full() bool { return len(b.skus) == shardrpc.MaxSKUsPerBucketsRequest }

// startDueBatches starts the batches that are full or have waited long enough. r.mu must be held.
func (r *BatchReader) startDueBatches() {
	for len(r.queue) > 0 && r.activeReads < maxActiveReads {
		batch := r.queue[0]
		wait := r.minTimeBetweenReads() - time.Since(r.lastStart)
		if wait > 0 && !batch.full() {
			r.wakeAfter(wait)
			return
		}
		r.queue[0] = nil
		r.queue = r.queue[1:]
		for _, sku := range batch.skus {
			delete(r.batchBySKU, sku)
			r.queuedRequests -= len(batch.requests[sku])
		}
		r.activeReads++
		r.lastStart = time.Now()
		go r.run(batch, r.lastStart)
	}
}

// minTimeBetweenReads returns the minimum time between the starts of two reads. A running read extends the interval, so
// that batches grow under load, but a stalled read does not block later ones. r.mu must be held.
func (r *BatchReader) minTimeBetweenReads() time.Duration {
	if r.activeReads > 0 {
		return maxReadInterval
	}
	return min(time.Duration(r.activeShards())*readIntervalPerActiveShard, maxReadInterval)
}

// wakeAfter schedules startDueBatches. r.mu must be held.
func (r *BatchReader) wakeAfter(wait time.Duration) {
	if r.timer != nil {
		r.timer.Reset(wait)
		return
	}
	r.timer = time.AfterFunc(wait, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.startDueBatches()
	})
}

// run reads a batch and delivers the results. A slow read delivers a partial result first, so that stock in the
// responsive shards can be sold, and then continues, so that a slow network or disk cannot prevent a rejection.
func (r *BatchReader) run(batch *readBatch, started time.Time) {
	ctx, cancel := context.WithTimeout(r.ctx, lateReadTimeout)
	defer cancel()
	slow := false
	results := r.cluster.ReadReachableStock(ctx, shardrpc.StockQuery{
		SKUs:      batch.skus,
		Strong:    batch.strong,
		SlowAfter: slowReadTimeout,
		OnSlow: func(partial []shardrpc.SKUReadResult) {
			slow = true
			batch.deliver(started, partial)
			if !r.markLate() {
				cancel()
			}
		},
	})
	if slow {
		batch.deliverLate(started, results)
	} else {
		batch.deliver(started, results)
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if slow {
		r.lateReads--
	} else {
		r.activeReads--
	}
	r.startDueBatches()
}

// markLate counts an active read as late, and reports whether the read may continue.
func (r *BatchReader) markLate() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.activeReads--
	r.lateReads++
	r.startDueBatches()
	return r.lateReads <= maxLateReads
}

func (b *readBatch) deliver(asOf time.Time, results []shardrpc.SKUReadResult) {
	for i, sku := range b.skus {
		for _, request := range b.requests[sku] {
			request.done(asOf, results[i])
		}
	}
}

func (b *readBatch) deliverLate(asOf time.Time, results []shardrpc.SKUReadResult) {
	for i, sku := range b.skus {
		for _, request := range b.requests[sku] {
			if request.doneLate != nil && len(results[i].MissingShards) == 0 {
				request.doneLate(asOf, results[i])
			}
		}
	}
}
