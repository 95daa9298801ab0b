package bench

import (
	"sync"
	"sync/atomic"
	"time"
)

// stockAccounts tracks the units of each SKU from the responses alone, so that the run can compare them with the
// cluster's stock at the end. It is safe for concurrent use.
type books struct {
	skus []account

	repeats    atomic.Int64 // The number of deliberate retries that were accepted.
	duplicates atomic.Int64 // The number of those retries that returned a different reservation.
	endsBy     atomic.Int64 // The latest expiry of an abandoned reservation, in Unix nanoseconds.
}

// skuAccount counts the units of one SKU by the responses that the driver received.
type account struct {
	accepted  atomic.Int64
	confirmed atomic.Int64
	released  atomic.Int64 // Units that were canceled or left to expire.
	unsure    atomic.Int64 // Units of reserve requests with an unknown outcome.
	unsureOff atomic.Int64 // Units of cancels and confirms with an unknown outcome.

	mu      sync.Mutex
	added   time.Time // The latest time at which units may have become available.
	refused time.Time // When the last request that was rejected as sold out was sent.
}

func newBooks(skus int) *books { return &books{skus: make([]account, skus)} }

// recordReserve records the outcome of a request for one unit of each of the SKUs.
func (b *books) reserved(skus []int, o Outcome, sent time.Time) {
	for _, s := range skus {
		a := &b.skus[s]
		switch o {
		case Accepted:
			a.accepted.Add(1)
		case Unknown:
			a.unsure.Add(1)
		case SoldOut:
			if len(skus) == 1 { // For a cart, the driver does not know which SKU is sold out.
				a.wasRefused(sent)
			}
		}
	}
}

func (a *account) wasRefused(sent time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if sent.After(a.refused) {
		a.refused = sent
	}
}

// recordUnitsAdded records that units may have become available at or before the given time.
func (a *account) cameBack(at time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if at.After(a.added) {
		a.added = at
	}
}

// rejectedAfterUnitsAdded reports whether a request was rejected as sold out although it was sent after the last
// units became available.
func (a *account) refusedSince() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.refused.After(a.added)
}

// recordAbandoned records a reservation that is left to expire, and whose units will be available by the given
// time.
func (b *books) released(skus []int, by time.Time) {
	for _, s := range skus {
		b.skus[s].released.Add(1)
		b.skus[s].cameBack(by)
	}
	for at := by.UnixNano(); ; {
		last := b.endsBy.Load()
		if last >= at || b.endsBy.CompareAndSwap(last, at) {
			return
		}
	}
}

// recordFollowUp records the outcome of a confirm or cancel request.
func (b *books) followed(f followUp, o Outcome) {
	for _, s := range f.skus {
		a := &b.skus[s]
		switch {
		case o == Accepted && f.fate == Confirm:
			a.confirmed.Add(1)
		case o == Accepted:
			a.released.Add(1)
			a.cameBack(time.Now())
		case o == Unknown:
			a.unsureOff.Add(1)
			a.cameBack(time.Now())
		}
	}
}

// recordRestock records that all SKUs were restocked.
func (b *books) restocked(at time.Time) {
	for s := range b.skus {
		b.skus[s].cameBack(at)
	}
}

// recordRetry records the outcome of a deliberate retry, and whether it returned a different reservation.
func (b *books) repeated(o Outcome, another bool) {
	if o != Accepted {
		return
	}
	b.repeats.Add(1)
	if another {
		b.duplicates.Add(1)
	}
}
