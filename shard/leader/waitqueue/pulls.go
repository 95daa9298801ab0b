package waitqueue

import (
	"slices"
	"time"

	"stockade/allocator"
)

// pullState is what a line has asked other shards for, and what it still has to ask for.
type pullState struct {
	donors        []donorStock // what the others have by the picture, less what they were asked for
	requested     map[allocator.ShardID]allocator.Quantity
	round         int       // of asking
	openRequested bool      // since the picture the anchor was asked to open the bucket
	unmetClaims   []Claim   // what is still to be asked for, as of the last step
	lastGrantAt   time.Time // when a giver last said that it sent some
	anchor        anchorPull
	incoming      incomingTransfer
	// grants is what givers said lately that they sent. What they said after the picture was taken is
	// on its way and not in the picture yet.
	grants map[allocator.ShardID][]grant
}

// anchorDeliveryWait is how long units that the anchor has sent are waited for. They are on their way to this shard
// alone, and under overload a look at all shards would only add to it.
const anchorDeliveryWait = 500 * time.Millisecond

// anchorPull is what a line gets of its SKU's anchor, which is asked before anybody is looked at: units that are
// not in demand lie there.
type anchorPull struct {
	exhausted      bool               // it has sent less than was asked for, or nothing in time: from now on the picture counts
	receivedBefore allocator.Quantity // of it, when it was asked last
	granted        allocator.Quantity // since
}

// incomingTransfer is a transfer that is on its way into the log here. What it brings can be taken in the same entry.
type incomingTransfer struct {
	from           allocator.ShardID
	units          allocator.Quantity
	receivedBefore allocator.Quantity // from there before
}

// unappliedUnits is how many units of it are not applied yet.
func (t *incomingTransfer) unappliedUnits(local *allocator.BucketReport) allocator.Quantity {
	if t.units == 0 {
		return 0
	}
	return max(0, t.units-(local.With(t.from).Received-t.receivedBefore))
}

// grant is an answered pull.
type grant struct {
	at    time.Time
	units allocator.Quantity
}

func newPullState() pullState {
	return pullState{requested: make(map[allocator.ShardID]allocator.Quantity), grants: make(map[allocator.ShardID][]grant)}
}

// updateDonors notes what the others have by a new picture.
func (p *pullState) updateDonors(home allocator.ShardID, view *stockView) {
	p.openRequested = false
	oldest := view.asOf.Add(-MaxPictureAge) // the next picture may be of an earlier time
	for donor, grants := range p.grants {
		p.grants[donor] = slices.DeleteFunc(grants, func(g grant) bool { return g.at.Before(oldest) })
	}
	p.donors = p.donors[:0]
	for i := range view.cut {
		if r := &view.cut[i]; r.Shard != home {
			p.donors = append(p.donors, donorStock{Shard: r.Shard, Available: max(0, r.Available-p.requested[r.Shard]), Rate: r.Rate})
		}
	}
}

// anchorSkipDuration is for how long an anchor that did not answer is not asked first: a sale goes on while it has no
// leader.
const anchorSkipDuration = 250 * time.Millisecond

// outageDuration is for how long after that it counts as gone. Meanwhile it is asked again, if anybody needs it.
const outageDuration = time.Second

// isUnresponsive reports whether a shard has recently stopped responding to pulls.
func (s *Desk) isUnresponsive(shard allocator.ShardID, now time.Time) bool {
	return now.Before(s.skipUntil[shard].Add(outageDuration))
}

// Unanswered reports that a shard did not respond to a Pull. The call of Granted for that pull must come next.
// If the shard still responds to other pulls, it is only overloaded, and turning to other shards would add load.
func (s *Desk) Unanswered(now time.Time, donor allocator.ShardID) {
	w := s.windowFor(donor)
	w.nextFailed = true
	if !w.isResponsive(now) {
		s.skipUntil[donor] = now.Add(anchorSkipDuration)
		s.cancelBacklog(donor)
	}
}

// Granted answers a Pull: the giver sent that many units.
func (s *Desk) Granted(now time.Time, sku allocator.SKU, donor allocator.ShardID, units allocator.Quantity) {
	s.windowFor(donor).finish(now, sku, units)
	q := s.queues[sku]
	if q == nil {
		return
	}
	if q.view.cut == nil {
		q.pulls.anchor.granted += units
		q.pulls.anchor.exhausted = units < q.pulls.requested[donor]
	}
	delete(q.pulls.requested, donor)
	if units > 0 {
		q.reads.fruitlessCount = 0
		q.pulls.grants[donor] = append(q.pulls.grants[donor], grant{now, units})
		q.pulls.lastGrantAt = now
		if q.view.cut == nil {
			s.timers.add(timer{at: now.Add(anchorDeliveryWait), queue: q})
		}
	}
	s.markDirty(q)
}

// Arriving says that a transfer of units is being proposed here.
func (s *Desk) Arriving(sku allocator.SKU, from allocator.ShardID, units allocator.Quantity) {
	q := s.queues[sku]
	if q == nil || units == 0 {
		return
	}
	if incoming := &q.pulls.incoming; incoming.units == 0 || incoming.from != from {
		local := s.local.Level(sku)
		*incoming = incomingTransfer{from: from, receivedBefore: local.With(from).Received}
	}
	q.pulls.incoming.units += units
	s.markDirty(q)
}

// unitsInTransit is how many units are on their way here.
func (p *pullState) unitsInTransit(home allocator.ShardID, local *allocator.BucketReport, view *stockView, anchor allocator.ShardID) (sum allocator.Quantity) {
	if view.cut == nil {
		return max(0, p.anchor.granted-(local.With(anchor).Received-p.anchor.receivedBefore))
	}
	for i := range view.cut {
		r := &view.cut[i]
		if r.Shard == home {
			continue
		}
		sent := r.With(home).Sent
		for _, g := range p.grants[r.Shard] {
			if !g.at.Before(view.asOf) {
				sent += g.units
			}
		}
		sum += max(0, sent-local.With(r.Shard).Received)
	}
	return sum
}

// pullFromAnchor asks the SKU's anchor for what the line lacks, and reports whether it is worth waiting for that.
func (q *queue) pullFromAnchor(local *allocator.BucketReport, expected allocator.Quantity, now time.Time) bool {
	pulls, anchor := &q.pulls, allocator.Anchor(q.sku, q.scheduler.anchorShards)
	if pulls.anchor.exhausted || anchor == q.scheduler.home || q.view.cut != nil || now.Before(q.scheduler.skipUntil[anchor]) {
		return false
	}
	if len(pulls.requested) > 0 { // Granted follows
		return true
	}
	if expected > 0 {
		pulls.anchor.exhausted = now.Sub(pulls.lastGrantAt) >= anchorDeliveryWait // Granted has set an alarm
		return !pulls.anchor.exhausted
	}
	if len(pulls.unmetClaims) == 0 {
		return local.Known && len(q.view.missingShards) == 0 // After a failed read, only another read can find units.
	}
	pulls.anchor = anchorPull{receivedBefore: local.With(anchor).Received}
	q.startPull(plannedPull{Giver: anchor, Quantity: totalUnits(pulls.unmetClaims)}, slices.Clone(pulls.unmetClaims), !local.Known, now)
	return true
}

// pullFromDonors asks the shards that have what the line lacks. It reports whether there is any.
func (q *queue) pullFromDonors(now time.Time) bool {
	pulls := &q.pulls
	idle := slices.DeleteFunc(slices.Clone(pulls.donors), func(b donorStock) bool {
		_, inProgress := pulls.requested[b.Shard]
		return inProgress
	})
	planned := planPulls(q.scheduler.home, totalUnits(pulls.unmetClaims), idle, pulls.round)
	pulls.round++
	var claims []Claim
	for _, a := range planned {
		claims, pulls.unmetClaims = splitClaims(pulls.unmetClaims, a.Quantity)
		q.startPull(a, claims, false, now)
	}
	return len(planned) > 0
}

// requestBucket asks the anchor for a bucket without units, when no shard has units that would open one. It asks
// once by each picture, because the bucket comes as a message a little later.
func (q *queue) requestBucket(now time.Time) bool {
	anchor := allocator.Anchor(q.sku, q.scheduler.anchorShards)
	if len(q.pulls.requested) > 0 || q.pulls.openRequested || !q.view.hasBucket(anchor) {
		return false
	}
	q.pulls.openRequested = true
	q.startPull(plannedPull{Giver: anchor}, nil, true, now)
	return true
}

// startPull makes one pull, which may open the bucket here. A giver has one pull at a time.
func (q *queue) startPull(planned plannedPull, claims []Claim, open bool, now time.Time) {
	q.pulls.requested[planned.Giver] = planned.Quantity
	for i := range q.pulls.donors {
		if o := &q.pulls.donors[i]; o.Shard == planned.Giver {
			o.Available = max(0, o.Available-planned.Quantity)
		}
	}
	pull := Action{Kind: Pull, SKU: q.sku, Giver: planned.Giver, Quantity: planned.Quantity, Open: open, Claims: claims}
	q.scheduler.sendPull(q, pull, now)
}
