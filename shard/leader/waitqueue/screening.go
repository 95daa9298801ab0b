package waitqueue

import (
	"time"

	"stockade/allocator"
)

// A new reservation that lacks units is screened before it joins any queue. It waits for a read of the SKUs that it
// lacks, and is rejected if all shards together have too few units of one of them. A hopeless cart therefore pulls none
// of its other lines. The same code lists the short lines of a cart that a queue rejects.

// assessment is what the stock records say about the needs of a request.
type assessment struct {
	lacking   []allocator.SKU      // the SKUs of which this shard has too few units
	shortages []allocator.Shortage // the needs that all shards together provably cannot meet
	needsRead bool                 // One of the lacking SKUs has no view that is recent enough.
}

// assess compares the needs of a request with this shard's stock and with the latest views. The next call overwrites the
// result's list of lacking SKUs.
func (s *Scheduler) assess(a *Arrival, now time.Time) (found assessment) {
	found.lacking = s.lackingBuf[:0]
	for _, need := range a.Needs {
		localUnits := s.local.UsableUnits(need.SKU)
		if localUnits >= need.Quantity {
			continue
		}
		found.lacking = append(found.lacking, need.SKU)
		if view := s.recentView(need.SKU, a, now); view == nil {
			found.needsRead = true
		} else if units := view.sellableUpperBound(); view.canJustifyRejection && units < need.Quantity {
			units = max(units, localUnits) // Units may have been freed in this shard since the view was read.
			shortage := allocator.Shortage{SKU: need.SKU, Requested: need.Quantity, Available: units, HasBucket: true}
			found.shortages = append(found.shortages, shortage)
			s.rounds.creditRefresh(need.SKU)
		}
	}
	s.lackingBuf = found.lacking
	return found
}

// recentView returns a view of a SKU that is recent enough to reject a request, or nil if there is none.
//
// If only this shard is active, its own bucket is the whole stock. A read then only has to prove that the replica has
// applied everything that was acknowledged, and the read of any SKU does that. The caller must have read the bucket
// before, so that the check for other shards here covers that moment too.
func (s *Scheduler) recentView(sku allocator.SKU, a *Arrival, now time.Time) *stockView {
	r := &s.rounds
	if record := r.records[sku]; record != nil && record.view.isRecentFor(a, now) {
		return &record.view
	}
	if len(r.shards) == 1 && r.homeView.isRecentFor(a, now) && s.local.ActiveShards() == 1 {
		return &r.homeView
	}
	return nil
}

// KnownShortages returns the short lines of a new reservation if recent views are enough to reject it, and otherwise
// nil. startedRefresh says whether the call has added SKUs to the next round, so that StartReads must be called.
//
// receivedAt is when the node received the reservation. A busy leader handles it much later, and can then use the views
// that were read in between, at any age. applied is the number of commands that the replica had applied when it found
// the reservation's key unused.
func (s *Scheduler) KnownShortages(
	needs []Need, receivedAt time.Time, applied uint64, now time.Time,
) (shortages []allocator.Shortage, startedRefresh bool) {
	if applied < s.appliedCommandsInViews {
		return nil, false
	}
	found := s.assess(&Arrival{Needs: needs, LocalArrivalTime: receivedAt}, now)
	if found.needsRead || len(found.shortages) == 0 {
		return nil, false
	}
	for _, sku := range found.lacking {
		startedRefresh = s.refreshViewIfDue(sku, now) || startedRefresh
	}
	return found.shortages, startedRefresh
}

// IsStateRecent reports whether a recent read has proved that the replica is not behind its shard. A new request whose
// sale is not open can then be rejected from the applied state. A refresh of that proof reads the given SKU. The other
// arguments and results are those of KnownShortages.
func (s *Scheduler) IsStateRecent(
	sku allocator.SKU, receivedAt time.Time, applied uint64, now time.Time,
) (isRecent, startedRefresh bool) {
	if applied < s.appliedCommandsInViews || !s.rounds.homeView.isRecentFor(&Arrival{LocalArrivalTime: receivedAt}, now) {
		return false, false
	}
	return true, s.refreshHomeViewIfDue(sku, now)
}

// screen decides a new entry, or a queued entry that one of its queues has found hopeless. If a SKU that the entry
// lacks has no recent view, the entry first waits for the next round.
func (s *Scheduler) screen(e *entry, now time.Time) {
	found := s.assess(&e.Arrival, now)
	if !found.needsRead {
		s.rejectOrQueue(e, found.shortages, now)
		return
	}
	// A view that is recent now may have expired by the end of the round, so the round reads all lacking SKUs.
	for _, sku := range found.lacking {
		s.ReadInNextRound(sku)
	}
	s.awaitNextRound(e)
}

// awaitNextRound makes an entry wait until the end of the next round.
func (s *Scheduler) awaitNextRound(e *entry) {
	e.awaitsRead = true
	s.rounds.next.entries = append(s.rounds.next.entries, e)
}

// screenAfterRead decides an entry whose round has ended. A rejection omits the lines that could not be read.
func (s *Scheduler) screenAfterRead(e *entry, now time.Time) {
	e.awaitsRead = false
	switch {
	case !e.isWaiting():
	case e.ClosedSKU != "":
		s.emit(Action{Kind: ActionReadmit, EntryID: e.id, Request: e.Request})
		s.removeEntry(e)
	case !e.PolicyUnchecked:
		s.rejectOrQueue(e, s.assess(&e.Arrival, now).shortages, now)
	}
}

// rejectOrQueue rejects an entry if it has shortages. Otherwise it lets a new entry join its queues.
func (s *Scheduler) rejectOrQueue(e *entry, shortages []allocator.Shortage, now time.Time) {
	switch {
	case len(shortages) > 0:
		first := shortages[0]
		a := Action{
			Kind: ActionRejectOutOfStock, EntryID: e.id, Request: e.Request,
			SKU: first.SKU, Quantity: first.Requested, Available: first.Available,
		}
		if len(e.Needs) > 1 {
			a.Shortages = shortages
		}
		s.emit(a)
		s.removeEntry(e)
	case e.hasJoinedQueues():
	case e.MustNotQueue || s.wouldWaitTooLongForPull(&e.Arrival, now):
		s.emit(Action{Kind: ActionShed, EntryID: e.id, Request: e.Request})
		s.removeEntry(e)
	default:
		s.admitToQueues(e)
		s.shareViewsWithQueues(e, now)
	}
}

// shareViewsWithQueues gives the queues of a screened entry the views that name their donors. A queue that has no such
// view reads before it pulls, because its SKU's stock has probably left the anchor.
func (s *Scheduler) shareViewsWithQueues(e *entry, now time.Time) {
	for i := range e.positions {
		q := e.positions[i].queue
		if q.view.shards != nil {
			continue
		}
		if record := s.rounds.records[q.sku]; record != nil && record.view.isRecentFor(&e.Arrival, now) {
			q.setView(record.view)
		} else if q.pulls.anchorPull.granted == 0 {
			q.pulls.anchorPull.gaveUp = true
		}
	}
}

// unreadShards returns the shards that have not reported a SKU of an entry since the entry arrived.
func (s *Scheduler) unreadShards(e *entry) []allocator.ShardID {
	for _, need := range e.Needs {
		if record := s.rounds.records[need.SKU]; record != nil && record.inCurrentRound {
			if cut, missing := s.rounds.reportsSince(record, e.LocalArrivalTime); len(cut) > 0 && len(missing) > 0 {
				return missing
			}
		}
	}
	return nil
}
