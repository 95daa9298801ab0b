package bench

import (
	"sync"
	"sync/atomic"
	"time"
)

// stockAccounts tracks the units of each SKU from the responses alone, so that the run can compare them with the
// cluster's stock at the end. It is safe for concurrent use.
type stockAccounts struct {
	skus []skuAccount

	acceptedRetries              atomic.Int64 // The number of deliberate retries that were accepted.
	retriesWithDifferentID       atomic.Int64 // The number of those retries that returned a different reservation.
	lastAbandonedExpiryUnixNanos atomic.Int64 // The latest expiry of an abandoned reservation, in Unix nanoseconds.
}

// skuAccount counts the units of one SKU by the responses that the driver received.
type skuAccount struct {
	acceptedUnits    atomic.Int64
	confirmedUnits   atomic.Int64
	releasedUnits    atomic.Int64 // Units that were canceled or left to expire.
	unknownReserves  atomic.Int64 // Units of reserve requests with an unknown outcome.
	unknownFollowUps atomic.Int64 // Units of cancels and confirms with an unknown outcome.

	mu                       sync.Mutex
	unitsAddedAt             time.Time // The latest time at which units may have become available.
	lastSoldOutRequestSentAt time.Time // When the last request that was rejected as sold out was sent.
}

func newStockAccounts(skus int) *stockAccounts { return &stockAccounts{skus: make([]skuAccount, skus)} }

// recordReserve records the outcome of a request for one unit of each of the SKUs.
func (s *stockAccounts) recordReserve(skus []int, o Outcome, sent time.Time) {
	for _, sku := range skus {
		a := &s.skus[sku]
		switch o {
		case Accepted:
			a.acceptedUnits.Add(1)
		case Unknown:
			a.unknownReserves.Add(1)
		case SoldOut:
			if len(skus) == 1 { // For a cart, the driver does not know which SKU is sold out.
				a.recordSoldOut(sent)
			}
		}
	}
}

func (a *skuAccount) recordSoldOut(sent time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if sent.After(a.lastSoldOutRequestSentAt) {
		a.lastSoldOutRequestSentAt = sent
	}
}

// recordUnitsAdded records that units may have become available at or before the given time.
func (a *skuAccount) recordUnitsAdded(at time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if at.After(a.unitsAddedAt) {
		a.unitsAddedAt = at
	}
}

// soldOutAfterLastUnitsAdded reports whether a request was rejected as sold out although it was sent after the last
// units became available.
func (a *skuAccount) soldOutAfterLastUnitsAdded() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.lastSoldOutRequestSentAt.After(a.unitsAddedAt)
}

// recordAbandoned records a reservation that is left to expire, and whose units will be available by the given
// time.
func (s *stockAccounts) recordAbandoned(skus []int, expiresBy time.Time) {
	for _, sku := range skus {
		s.skus[sku].releasedUnits.Add(1)
		s.skus[sku].recordUnitsAdded(expiresBy)
	}
	for at := expiresBy.UnixNano(); ; {
		last := s.lastAbandonedExpiryUnixNanos.Load()
		if last >= at || s.lastAbandonedExpiryUnixNanos.CompareAndSwap(last, at) {
			return
		}
	}
}

// recordFollowUp records the outcome of a confirm or cancel request.
func (s *stockAccounts) recordFollowUp(f followUp, o Outcome) {
	for _, sku := range f.skus {
		a := &s.skus[sku]
		switch {
		case o == Accepted && f.action == Confirm:
			a.confirmedUnits.Add(1)
		case o == Accepted:
			a.releasedUnits.Add(1)
			a.recordUnitsAdded(time.Now())
		case o == Unknown:
			a.unknownFollowUps.Add(1)
			a.recordUnitsAdded(time.Now())
		}
	}
}

// recordRestock records that all SKUs were restocked.
func (s *stockAccounts) recordRestock(at time.Time) {
	for sku := range s.skus {
		s.skus[sku].recordUnitsAdded(at)
	}
}

// recordRetry records the outcome of a deliberate retry, and whether it returned a different reservation.
func (s *stockAccounts) recordRetry(o Outcome, differentID bool) {
	if o != Accepted {
		return
	}
	s.acceptedRetries.Add(1)
	if differentID {
		s.retriesWithDifferentID.Add(1)
	}
}
