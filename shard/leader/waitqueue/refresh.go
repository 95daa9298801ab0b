package waitqueue

import (
	"slices"
	"time"

	"stockade/allocator"
)

// A request that finds no recent view waits for a round, which costs several times as much as a rejection from memory.
// The views that reject requests are therefore read again before they expire. A rejection starts that refresh, so the
// reads stop when the requests stop.
//
// One refresh reads all SKUs that have been rejected recently. If each SKU had its own, many sold-out SKUs would keep
// the rounds and their barriers running at full rate, and each view would still expire between two of its requests.

const (
	// viewRefreshAge is the age at which a view that rejects new requests is read again.
	viewRefreshAge = MaxViewAgeToReject / 2

	// maxRefreshCredit limits the refreshes of a SKU after its last rejection. They take half a second.
	maxRefreshCredit = 20
)

// refreshViewIfDue starts a refresh if the view that has just rejected a request for a SKU will soon expire, and no round
// is going to replace it. It reports whether it did.
func (s *Scheduler) refreshViewIfDue(sku allocator.SKU, now time.Time) bool {
	r := &s.rounds
	if len(r.shards) == 1 { // The read of any SKU refreshes the view of all.
		return s.refreshHomeViewIfDue(sku, now)
	}
	record := r.records[sku]
	if record.inCurrentRound || record.inNextRound || now.Sub(record.view.asOf) < viewRefreshAge {
		return false
	}
	s.ReadInNextRound(sku)
	r.next.refreshesViews = true
	return true
}

// refreshHomeViewIfDue is like refreshViewIfDue for the home view, which every linearizable round replaces.
func (s *Scheduler) refreshHomeViewIfDue(sku allocator.SKU, now time.Time) bool {
	r := &s.rounds
	if r.current.strong || r.next.strong || now.Sub(r.homeView.asOf) < viewRefreshAge {
		return false
	}
	s.ReadInNextRound(sku)
	return true
}

// creditRefresh lets one more refresh read a SKU whose view has proved a shortage. The refreshes therefore add at most
// one read of a SKU per rejection, however many SKUs are requested only once.
func (r *readRounds) creditRefresh(sku allocator.SKU) {
	if len(r.shards) > 1 {
		record := r.records[sku]
		record.refreshCredit = min(record.refreshCredit+1, maxRefreshCredit)
	}
}

// addRecentlyRejectedSKUsToNextRound adds the SKUs that have a refresh credit to the next round, as long as the round
// needs only one call per shard.
func (s *Scheduler) addRecentlyRejectedSKUsToNextRound() {
	r := &s.rounds
	var skus []allocator.SKU
	for sku, record := range r.records {
		if record.refreshCredit > 0 && !record.inNextRound {
			skus = append(skus, sku)
		}
	}
	slices.Sort(skus) // The reads must not depend on the iteration order of a map.
	room := max(0, MaxSKUsPerRead-len(r.next.records))
	for _, sku := range skus[:min(len(skus), room)] {
		r.records[sku].refreshCredit--
		s.addToNextRound(sku)
	}
}
