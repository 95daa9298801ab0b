package waitqueue

import (
	"slices"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

// queue is the line of one SKU.
type queue struct {
	scheduler *Desk
	sku       allocator.SKU
	seq       uint64   // in order of making
	entries   []*entry // by arrival; some may be gone
	dirty     bool
	levelMark ledger.LevelMark // of this shard's bucket
	hasMark   bool             // mark is known

	view  stockView    // what all shards have
	reads readSchedule // for the next picture
	pulls pullState    // from other shards
}

func newQueue(s *Desk, sku allocator.SKU, seq uint64) *queue {
	return &queue{scheduler: s, sku: sku, seq: seq, pulls: newPullState()}
}

// add puts an entry where it belongs by arrival: last, but for one whose needs
// have changed.
func (q *queue) add(e *entry) {
	at := len(q.entries)
	for at > 0 && q.entries[at-1].id > e.id {
		at--
	}
	q.entries = slices.Insert(q.entries, at, e)
	q.reads.fruitlessCount = min(q.reads.fruitlessCount, maxBackoffAfterJoin)
}

// recheckPolicy has everybody in line proposed once more, because the SKU has a new policy: only the log
// knows what that says to them.
func (q *queue) recheckPolicy() {
	for _, e := range q.entries {
		e.Blind = true
	}
}

// serve goes through the line: it refuses, proposes, and fetches what is lacking.
func (q *queue) serve(now time.Time) {
	local := q.scheduler.local.Level(q.sku)
	q.rejectUnsatisfiable(&local, now)
	q.entries = slices.DeleteFunc(q.entries, func(e *entry) bool { return e.removed })
	if len(q.entries) == 0 {
		q.reads.fruitlessCount = 0
		if !q.reads.inProgress && len(q.pulls.requested) == 0 { // else the next line must know of it
			delete(q.scheduler.queues, q.sku)
		}
		return
	}
	expected := q.assignUnits(&local)
	q.pullOrRead(&local, expected, now)
	q.view.justArrived = false
}

// rejectUnsatisfiable refuses entries that need more units than there are in all shards together, even if nobody else
// were in line, unless they wait for units to come back.
func (q *queue) rejectUnsatisfiable(local *allocator.BucketReport, now time.Time) {
	view := &q.view
	if !view.canReject {
		return
	}
	notFound := !local.Known && view.provesSKUAbsent(q.sku, q.scheduler.anchorShards)
	if !notFound && !local.Known {
		return // first there must be a bucket, whose policy may say something else
	}
	units := view.totalUnits()
	for _, e := range q.entries {
		need := e.positionIn(q).need
		if e.removed || e.proposed || !view.canRejectEntry(e, now) || !notFound && (e.Blind || need <= max(units, local.Available) || e.isLongWaiting(now)) {
			continue // a blind one is proposed first
		}
		a := Action{Kind: Refuse, ID: e.id, Request: e.Request, SKU: q.sku, Quantity: need, Unknown: notFound}
		if !notFound {
			a.Units = units
		}
		q.scheduler.emit(a)
		q.scheduler.removeEntry(e)
	}
}

// assignUnits allots the known units to the entries from the front: first those that are here (free), then
// those of all shards (left). It proposes each entry that has all its units here, and notes what the
// others lack beyond the units that are due from earlier pulls.
func (q *queue) assignUnits(local *allocator.BucketReport) (expected allocator.Quantity) {
	home := q.scheduler.home
	expected = q.pulls.unitsInTransit(home, local, &q.view, allocator.Anchor(q.sku, q.scheduler.anchorShards))
	localUnits, clusterUnits := local.Available+q.pulls.incoming.unappliedUnits(local), q.reachableUnits(local, expected)
	for _, requested := range q.pulls.requested {
		expected += requested
	}
	covered := expected // by earlier pulls
	q.pulls.unmetClaims = q.pulls.unmetClaims[:0]
	for _, e := range q.entries {
		p := e.positionIn(q)
		if e.proposed {
			localUnits, clusterUnits = localUnits-p.need, clusterUnits-p.need
			continue
		}
		if e.Blind && q.scheduler.firstSKUWithoutBucket(e) == "" {
			e.Blind = false
			q.scheduler.propose(e)
			continue
		}
		q.setShortInCluster(e, p, p.need > max(clusterUnits, localUnits))
		e.setCoveredLocally(p, e.isSatisfiable() && localUnits >= p.need)
		switch {
		case p.coveredLocally:
			localUnits, clusterUnits = localUnits-p.need, clusterUnits-p.need
			if e.isCoveredLocally() {
				q.scheduler.propose(e)
			}
		case e.isSatisfiable():
			lacking := p.need - max(localUnits, 0)
			localUnits, clusterUnits = 0, clusterUnits-p.need
			q.pulls.unmetClaims = addClaim(q.pulls.unmetClaims, Claim{e.Parked, lacking - covered})
			covered = max(0, covered-lacking)
		}
	}
	return expected
}

// reachableUnits is how many units are known of in all shards. While some shard can't be asked, its units don't
// count.
func (q *queue) reachableUnits(local *allocator.BucketReport, inTransit allocator.Quantity) allocator.Quantity {
	if len(q.view.missingShards) == 0 {
		return q.view.totalUnits()
	}
	sum := local.Available + inTransit
	for i := range q.view.cut {
		if r := &q.view.cut[i]; r.Shard != q.scheduler.home {
			sum += r.Available
		}
	}
	return sum
}

// setShortInCluster notes whether an entry is short of units in all shards. Its other lines are served again when
// that changes: a cart must not keep units that it can't use.
func (q *queue) setShortInCluster(e *entry, p *position, short bool) {
	if p.shortInCluster == short {
		return
	}
	wasSatisfiable := e.isSatisfiable()
	p.shortInCluster = short
	if short {
		e.shortCount++
	} else {
		e.shortCount--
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

// pullOrRead pulls what the line lacks, and has a new picture taken when nobody can be asked by this one.
func (q *queue) pullOrRead(local *allocator.BucketReport, expected allocator.Quantity, now time.Time) {
	if q.pullFromAnchor(local, expected, now) {
		return
	}
	lacking := len(q.pulls.unmetClaims) > 0
	// One round of pulls at a time: givers send more than is asked for, which may be enough for those
	// who came meanwhile.
	betweenRounds := expected == 0 || len(q.pulls.requested) == 0 && now.Sub(q.pulls.lastGrantAt) > maxReadPause
	if q.view.isUsableForPulls(now) && betweenRounds {
		if lacking && q.pullFromDonors(now) || !local.Known && q.requestBucket(now) {
			return
		}
	}
	// Units that are due may have arrived already and been counted twice, in the picture and as granted.
	// Who waits for them must not wait for the next idle look.
	q.scheduleRead(lacking || !local.Known || expected > 0, now)
}
