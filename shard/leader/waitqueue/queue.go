package waitqueue

import (
	"slices"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

// queue is the wait queue of one SKU.
type queue struct {
	scheduler        *Scheduler
	sku              allocator.SKU
	creationSeq      uint64   // increases in order of creation
	entries          []*entry // in order of arrival; may include removed entries
	dirty            bool
	levelFingerprint ledger.LevelFingerprint // the last seen fingerprint of this shard's bucket

	neededUnits allocator.Quantity // the units that the entries need together
	passedUnits allocator.Quantity // the units of the requests that have passed the queue; see TryPassQueues

	policy policyWatch
	view   stockView
	reads  readSchedule
	pulls  pullState
}

func newQueue(s *Scheduler, sku allocator.SKU, seq uint64) *queue {
	return &queue{scheduler: s, sku: sku, creationSeq: seq, pulls: newPullState()}
}

// add inserts an entry in order of arrival. That is at the end, unless the entry comes from other queues because
// its needs have changed.
func (q *queue) add(e *entry) {
	at := len(q.entries)
	for at > 0 && q.entries[at-1].id > e.id {
		at--
	}
	q.entries = slices.Insert(q.entries, at, e)
	q.reads.fruitlessCount = min(q.reads.fruitlessCount, maxFruitlessCountAfterEnqueue)
}

// serve rejects the entries that are out of stock, proposes the entries whose units are in this shard, and gets
// units for the rest. It deletes the queue once it is empty and idle.
func (q *queue) serve(now time.Time) {
	local := q.scheduler.local.BriefBucketReport(q.sku)
	local.Available = UsableUnits(&local)
	q.watchPolicy(&local.Policy, now)
	q.rejectUnsatisfiable(&local, now)
	q.rejectUnreachable(&local, now)
	q.entries = slices.DeleteFunc(q.entries, func(e *entry) bool { return e.removed })
	if len(q.entries) == 0 {
		q.reads.fruitlessCount = 0
		q.passedUnits = 0
		// Keep an empty queue while a read or pull is unfinished, so that later entries do not repeat it.
		if !q.reads.inProgress && len(q.pulls.unitsRequestedByDonor) == 0 {
			delete(q.scheduler.queues, q.sku)
		}
		return
	}
	expected := q.assignUnits(&local)
	if !q.isYielding() {
		q.pullOrRead(&local, expected, now)
	}
	q.view.justArrived = false
}

// rejectUnsatisfiable rejects the entries that need more units than all shards have together, regardless of the
// other entries. It spares entries in a long wait.
func (q *queue) rejectUnsatisfiable(local *allocator.BucketReport, now time.Time) {
	if !local.HasBucket { // The bucket must arrive first, because its policy may reject the entries for another reason.
		q.rejectIfSKUAbsent(now)
		return
	}
	// A partial view may have replaced the queue's last complete one, which the record retains.
	record := q.scheduler.rounds.records[q.sku]
	if record == nil || !record.view.canJustifyRejection {
		return
	}
	units := max(record.view.sellableUpperBound(), local.Available)
	for _, e := range q.entries {
		// An entry whose policies are unchecked is proposed before it can be rejected as out of stock.
		mayStay := !e.isWaiting() || e.awaitsRead || e.PolicyUnchecked || e.positionIn(q).need <= units || e.isLongWaiting(now)
		if !mayStay && record.view.isRecentFor(&e.Arrival, now) {
			q.scheduler.screen(e, now)
		}
	}
}

// rejectIfSKUAbsent rejects the entries if the view shows that the SKU does not exist.
func (q *queue) rejectIfSKUAbsent(now time.Time) {
	if !q.view.canJustifyRejection || !q.view.provesSKUAbsent(q.sku, q.scheduler.anchorShards) {
		return
	}
	for _, e := range q.entries {
		if e.isWaiting() && q.view.isRecentFor(&e.Arrival, now) {
			q.scheduler.emit(Action{
				Kind: ActionRejectOutOfStock, EntryID: e.id, Request: e.Request,
				SKU: q.sku, Quantity: e.positionIn(q).need, SKUNotFound: true,
			})
			q.scheduler.removeEntry(e)
		}
	}
}

// assignUnits assigns the known units to the entries in order of arrival, first the units in this shard and then
// those in other shards. It proposes each entry whose units are all in this shard. For the other entries, it
// records in unmetClaims the units that no earlier pull covers. It returns the units that are requested or in
// transit.
func (q *queue) assignUnits(local *allocator.BucketReport) (expected allocator.Quantity) {
	home := q.scheduler.home
	expected = q.pulls.unitsInTransit(home, local, &q.view, allocator.AnchorShard(q.sku, q.scheduler.anchorShards))
	localUnits := local.Available + q.pulls.incoming.unappliedUnits(local)
	clusterUnits := q.reachableUnits(local, expected)
	for _, requested := range q.pulls.unitsRequestedByDonor {
		expected += requested
	}
	covered := expected // units from earlier pulls that no entry has been assigned yet
	q.pulls.unmetClaims = q.pulls.unmetClaims[:0]
	for _, e := range q.entries {
		p := e.positionIn(q)
		if e.proposed {
			localUnits -= p.need
			clusterUnits -= p.need
			continue
		}
		if e.PolicyUnchecked && q.scheduler.firstSKUWithoutBucket(e) == "" {
			e.PolicyUnchecked = false
			q.scheduler.propose(e)
			continue
		}
		q.setShortInCluster(e, p, p.need > max(clusterUnits, localUnits))
		e.setCoveredLocally(p, e.isSatisfiable() && localUnits >= p.need)
		switch {
		case p.coveredLocally:
			localUnits -= p.need
			clusterUnits -= p.need
			if e.isCoveredLocally() {
				q.scheduler.propose(e)
			}
		case e.isSatisfiable():
			lacking := p.need - max(localUnits, 0)
			localUnits = 0
			clusterUnits -= p.need
			q.pulls.unmetClaims = addClaim(q.pulls.unmetClaims, Claim{e.QueuedAt, lacking - covered})
			covered = max(0, covered-lacking)
		}
	}
	return expected
}

// reachableUnits returns the units that the queue can hope to get from all shards. The units of shards that did not
// respond to the last read do not count.
func (q *queue) reachableUnits(local *allocator.BucketReport, inTransit allocator.Quantity) allocator.Quantity {
	if len(q.view.missingShards) == 0 {
		return q.view.sellableUpperBound()
	}
	sum := local.Available + inTransit
	for _, stock := range q.view.shards {
		if stock.shard != q.scheduler.home {
			sum += stock.available
		}
	}
	return sum
}

// setShortInCluster records whether all shards together have too few units for one position of an entry. If that
// changes whether the entry is satisfiable, its other queues are served again, because a cart must not withhold
// units that it cannot use.
func (q *queue) setShortInCluster(e *entry, p *position, short bool) {
	if p.shortInCluster == short {
		return
	}
	wasSatisfiable := e.isSatisfiable()
	p.shortInCluster = short
	if short {
		e.shortInClusterCount++
	} else {
		e.shortInClusterCount--
	}
	if e.isSatisfiable() == wasSatisfiable {
		return
	}
	for i := range e.positions {
		if o := &e.positions[i]; o != p {
			q.scheduler.markDirty(o.queue)
		}
	}
}

// pullOrRead pulls the units that the queue lacks. If the current view offers no donor, it schedules a new read
// instead. expected is the number of units that are requested or in transit.
func (q *queue) pullOrRead(local *allocator.BucketReport, expected allocator.Quantity, now time.Time) {
	if q.pullFromAnchor(local, expected, now) {
		return
	}
	lacking := len(q.pulls.unmetClaims) > 0
	// Only one round of pulls runs at a time. Donors grant more than was requested, which may be enough for the
	// entries that have arrived since.
	betweenRounds := expected == 0 || len(q.pulls.unitsRequestedByDonor) == 0 && now.Sub(q.pulls.lastGrantAt) > maxReadPause
	if q.hasViewForPulls(now) && betweenRounds {
		if lacking && q.pullFromDonors(now) || !local.HasBucket && q.requestBucket(now) {
			return
		}
	}
	q.scheduleRead(local, expected, now)
}
