package waitqueue

import (
	"math"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

// Only the log checks policies. A queue therefore proposes its entries again whenever their SKU's policy may reject
// them, even if they still lack units.
//
// A bundle or an untracked SKU has a policy but no stock. It has a queue like any other SKU of a cart, which opens its
// bucket and watches its policy. Once the bucket is open, that queue has unlimited units, so it delays no entry.

// unlimitedUnits is more than all entries can need together, and leaves room to add real units without an overflow.
const unlimitedUnits allocator.Quantity = math.MaxInt64 / 2

// hasNoStock reports whether a SKU is a bundle or is untracked, so that no request can lack its units.
func hasNoStock(policy *allocator.Policy) bool { return policy.IsBundle || policy.Untracked }

// UsableUnits returns how many units of a bucket can serve requests without a transfer. The number is unlimited for a
// bundle or an untracked SKU.
func UsableUnits(bucket *allocator.BucketReport) allocator.Quantity {
	if hasNoStock(&bucket.Policy) {
		return unlimitedUnits
	}
	return bucket.Available
}

// UsableUnitsIn is like UsableUnits, but reads the SKU's bucket from a state.
func UsableUnitsIn(state *ledger.State, sku allocator.SKU) allocator.Quantity {
	available, policy := state.AvailableAndPolicy(sku)
	if policy != nil && hasNoStock(policy) {
		return unlimitedUnits
	}
	return available
}

// policyWatch is what a queue knows about its SKU's policy, as of the last time that it was served.
type policyWatch struct {
	version    uint64 // zero if this shard had no bucket
	hasNoStock bool
	// saleEndsAt is the end of the sale on the caller's clock. It is zero unless a long wait lasts beyond that time.
	saleEndsAt time.Time
	saleEnded  bool // The entries were proposed again after saleEndsAt.
}

// watchPolicy makes all entries go through the log once more if the SKU's policy has changed or its sale has ended.
func (q *queue) watchPolicy(policy *allocator.Policy, now time.Time) {
	watch := &q.policy
	if policy.Version != watch.version {
		if watch.version != 0 { // Entries that have waited for the bucket are unchecked already.
			q.markPolicyUnchecked()
		}
		*watch = policyWatch{version: policy.Version}
	}
	watch.hasNoStock = hasNoStock(policy)
	if policy.SaleEnds != 0 && watch.saleEndsAt.IsZero() {
		q.setSaleEndTimer(policy.SaleEnds)
	}
	if !watch.saleEndsAt.IsZero() && !watch.saleEnded && !now.Before(watch.saleEndsAt) {
		watch.saleEnded = true
		q.markPolicyUnchecked()
	}
}

// setSaleEndTimer sets a timer for the end of the sale if a long wait lasts beyond it. Any other entry soon gets its
// result from the log anyway.
func (q *queue) setSaleEndTimer(saleEnds allocator.Millis) {
	for _, e := range q.entries {
		// An entry has its arrival on both clocks. The comparison is in milliseconds, because a distant end of the
		// sale would overflow a Duration.
		saleLasts := int64(saleEnds - e.QueuedAt)
		if e.removed || e.WaitUntil.IsZero() || saleLasts >= e.WaitUntil.Sub(e.LocalArrivalTime).Milliseconds() {
			continue
		}
		q.policy.saleEndsAt = e.LocalArrivalTime.Add(time.Duration(saleLasts) * time.Millisecond)
		q.scheduler.timers.add(timer{at: q.policy.saleEndsAt, queue: q})
		return
	}
}

func (q *queue) markPolicyUnchecked() {
	for _, e := range q.entries {
		e.PolicyUnchecked = true
	}
}
