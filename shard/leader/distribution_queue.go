package leader

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/allocator"
)

const (
	// distributionDelay is how long a SKU waits in the queue. A client that creates a SKU and reads or corrects it at
	// once then finds no units in transit.
	distributionDelay = time.Second
	// maxDistributionQueueLen limits the queue to about 10 MB. Further SKUs are dropped, and other shards pull their
	// units.
	maxDistributionQueueLen = 65_536
)

// distributionQueue holds the SKUs that are waiting to be distributed, each once and oldest first. It is safe for
// concurrent use.
type distributionQueue struct {
	nonEmpty chan struct{} // signals that the first SKU was added to an empty queue
	// The number of SKUs that are queued or being distributed. The caller of takeDue subtracts the SKUs that it has
	// finished.
	pending prometheus.Gauge

	mu      sync.Mutex // guards the following fields
	entries []queuedSKU
	queued  map[allocator.SKU]struct{}
	closed  bool
}

type queuedSKU struct {
	sku allocator.SKU
	due time.Time
}

func newDistributionQueue(pending prometheus.Gauge) *distributionQueue {
	return &distributionQueue{nonEmpty: make(chan struct{}, 1), pending: pending}
}

// add queues a SKU. A SKU that is queued already keeps its position.
func (q *distributionQueue) add(sku allocator.SKU) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if _, queued := q.queued[sku]; queued || q.closed || len(q.entries) >= maxDistributionQueueLen {
		return
	}
	if len(q.entries) == 0 {
		q.queued = make(map[allocator.SKU]struct{})
		select {
		case q.nonEmpty <- struct{}{}:
		default:
		}
	}
	sku = sku.Clone() // It may point into a command.
	q.queued[sku] = struct{}{}
	q.entries = append(q.entries, queuedSKU{sku: sku, due: time.Now().Add(distributionDelay)})
	q.pending.Inc()
}

// nextDue returns when the oldest SKU is due. It returns false if the queue is empty.
func (q *distributionQueue) nextDue() (time.Time, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.entries) == 0 {
		return time.Time{}, false
	}
	return q.entries[0].due, true
}

// takeDue removes and returns up to limit SKUs that have waited long enough.
func (q *distributionQueue) takeDue(limit int) []allocator.SKU {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	var skus []allocator.SKU
	for len(q.entries) > 0 && len(skus) < limit && !q.entries[0].due.After(now) {
		skus = append(skus, q.entries[0].sku)
		delete(q.queued, q.entries[0].sku)
		q.entries = q.entries[1:]
	}
	if len(q.entries) == 0 { // Free the memory of a large import.
		q.entries = nil
		q.queued = nil
	}
	return skus
}

// close drops the queued SKUs and all that are added later.
func (q *distributionQueue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pending.Sub(float64(len(q.entries)))
	q.entries = nil
	q.queued = nil
	q.closed = true
}
