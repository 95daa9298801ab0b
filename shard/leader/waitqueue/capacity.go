package waitqueue

import "stockade/allocator"

// The limits on entries count a cart with its allocator.CartWeight.
const (
	// MaxEntries limits the queued requests of one shard. Each takes a few hundred bytes, and more could not be
	// served within a deadline.
	MaxEntries = 16_384

	// MaxLongWaitEntries limits the entries that wait for a sold-out SKU to be back in stock (wait_ms). They can
	// stay for a long time, so half of the capacity is left for requests that only wait for a transfer.
	MaxLongWaitEntries = MaxEntries / 2

	// maxLargeCartEntries is the part of MaxEntries that large carts may take, which is 32 carts of 2,000 lines. It
	// bounds their queues and pulls, and leaves room for small carts. Long waits may take half of it.
	maxLargeCartEntries = MaxEntries / 8

	// MaxEntriesPerDownAnchor limits the entries for SKUs of an unresponsive anchor, so that there is room for
	// requests that can be served. A cart counts once for each such SKU.
	MaxEntriesPerDownAnchor = MaxEntries / 8
)

// IsLargeCart reports whether a request weighs more than one reservation. The work for such a request must not delay
// other requests.
func IsLargeCart(needs []Need) bool { return allocator.CartWeight(len(needs)) > 1 }

// hasOnlyLargeCarts reports whether a large cart is waiting in the queue, and no other request.
func (q *queue) hasOnlyLargeCarts() (found bool) {
	for _, e := range q.entries {
		if !e.isWaiting() {
			continue
		}
		if !IsLargeCart(e.Needs) {
			return false
		}
		found = true
	}
	return found
}

// occupancy is the total weight of a set of entries.
type occupancy struct {
	all       int
	longWaits int // the entries with a WaitUntil
}

// add adds the weight of a request. A negative weight removes the request.
func (o *occupancy) add(a *Arrival, weight int) {
	o.all += weight
	if !a.WaitUntil.IsZero() {
		o.longWaits += weight
	}
}

// hasRoomFor reports whether a request fits within a limit for all entries and a limit for long waits.
func (o occupancy) hasRoomFor(a *Arrival, limit, longWaitLimit int) bool {
	o.add(a, allocator.CartWeight(len(a.Needs)))
	return o.all <= limit && (a.WaitUntil.IsZero() || o.longWaits <= longWaitLimit)
}

// HasRoomFor reports whether the limits on entries allow another request.
func (s *Scheduler) HasRoomFor(a *Arrival) bool {
	if IsLargeCart(a.Needs) && !s.largeCartOccupancy.hasRoomFor(a, maxLargeCartEntries, maxLargeCartEntries/2) {
		return false
	}
	return s.occupancy.hasRoomFor(a, MaxEntries, MaxLongWaitEntries)
}

// countTowardsLimits adds an entry to the counts that the limits apply to if sign is 1, and subtracts it if sign is -1.
func (s *Scheduler) countTowardsLimits(e *entry, sign int) {
	weight := sign * allocator.CartWeight(len(e.Needs))
	s.occupancy.add(&e.Arrival, weight)
	if IsLargeCart(e.Needs) {
		s.largeCartOccupancy.add(&e.Arrival, weight)
	}
	for _, n := range e.Needs {
		s.needCountByAnchor[allocator.AnchorShard(n.SKU, s.anchorShards)] += sign
	}
}
