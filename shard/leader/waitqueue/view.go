package waitqueue

import (
	"math"
	"slices"
	"time"

	"stockade/allocator"
)

const (
	// MaxPictureAge is how old a picture may be for a refusal to rest on it, unless it was taken after
	// the request came: then it is good at any age.
	MaxPictureAge = allocator.MaxCutAge * time.Millisecond

	// UsefulPictureAge is how old a picture may be for choosing whom to ask for units. A giver that has
	// no more says so.
	UsefulPictureAge = 250 * time.Millisecond

	// A look that changed nothing is repeated after a pause that grows between
	// these bounds.
	minReadPause = time.Millisecond
	maxReadPause = 50 * time.Millisecond

	// idleReadPause is the pause between looks for entries that only wait for units to come back. Changed
	// normally tells when some have.
	idleReadPause = 250 * time.Millisecond

	// maxBackoffAfterJoin bounds how many of the useless looks count when somebody joins the line.
	maxBackoffAfterJoin = 3
)

// stockView is what all shards had of a SKU at some time.
type stockView struct {
	cut           allocator.Cut // nil: none was taken yet
	missingShards []allocator.ShardID
	asOf          time.Time // nothing that was answered before is missing in it
	canReject     bool      // a refusal may rest on it
	justArrived   bool      // the queue has not been served since the picture arrived
}

// readSchedule says when the next picture is due.
type readSchedule struct {
	inProgress     bool      // one is being taken
	startedAt      time.Time // when the last one was begun
	levelChanged   bool      // something has changed elsewhere since
	timerAt        time.Time // when the next one is due, if an alarm is set for it
	fruitlessCount int       // looks and proposals in a row that got nobody further
}

// Picture answers a Look with what the shards had at asOf, and which did not answer. final says whether
// a refusal may rest on it.
func (s *Desk) Picture(sku allocator.SKU, asOf time.Time, cut allocator.Cut, missing []allocator.ShardID, canReject bool) {
	q := s.queues[sku]
	if q == nil {
		return
	}
	q.reads.inProgress = false
	q.reads.fruitlessCount++
	q.setView(stockView{cut: cut, missingShards: missing, asOf: asOf, canReject: canReject})
}

// CompletePicture reports the full result of a Look for which Picture has already reported missing shards. It has no
// effect if the queue has received a complete picture in the meantime.
func (s *Desk) CompletePicture(sku allocator.SKU, asOf time.Time, cut allocator.Cut, canReject bool) {
	if q := s.queues[sku]; q != nil && len(q.view.missingShards) > 0 {
		q.setView(stockView{cut: cut, asOf: asOf, canReject: canReject})
	}
}

func (q *queue) setView(view stockView) {
	view.justArrived = true
	q.view = view
	q.pulls.updateDonors(q.scheduler.home, &q.view)
	if q.view.hasLostUnits() {
		q.view.canReject = false
		q.scheduler.emit(Action{Kind: Unsound, SKU: q.sku})
	}
	q.scheduler.markDirty(q)
}

// totalUnits is how many there are for sale or on their way, as far as is known.
func (v *stockView) totalUnits() allocator.Quantity {
	if v.cut == nil || len(v.missingShards) > 0 || !v.cut.Consistent() {
		return math.MaxInt64
	}
	return v.cut.Units()
}

// hasLostUnits reports whether units are missing in a picture that should have them all.
func (v *stockView) hasLostUnits() bool {
	if len(v.missingShards) > 0 || !v.cut.Consistent() {
		return false
	}
	var stocked allocator.Quantity
	for i := range v.cut {
		stocked += v.cut[i].Stocked()
	}
	return v.cut.OnHand() < stocked
}

// provesSKUAbsent reports whether there is no such SKU. Its anchor alone knows that, and no
// other shard needs to answer.
func (v *stockView) provesSKUAbsent(sku allocator.SKU, shards int) bool {
	anchor := v.cut.Of(allocator.Anchor(sku, shards))
	return anchor != nil && !anchor.Known && !v.cut.Known()
}

func (v *stockView) hasBucket(shard allocator.ShardID) bool {
	r := v.cut.Of(shard)
	return r != nil && r.Known
}

// isUsableForPulls reports whether the picture is recent enough to choose shards to pull from. A picture that has just arrived
// always is, because another read would take just as long.
func (v *stockView) isUsableForPulls(now time.Time) bool {
	return v.cut != nil && (v.justArrived || now.Sub(v.asOf) <= UsefulPictureAge)
}

// canRejectEntry reports whether an entry may be refused by the picture: it is fresh, or was taken after the
// request came and its wait was over.
func (v *stockView) canRejectEntry(e *entry, now time.Time) bool {
	return v.canReject && (now.Sub(v.asOf) <= MaxPictureAge || !v.asOf.Before(e.At) && !v.asOf.Before(e.WaitUntil))
}

// scheduleRead has a new picture taken if somebody needs one, now or after a pause.
func (q *queue) scheduleRead(urgent bool, now time.Time) {
	reads := &q.reads
	lacksUnits := func(e *entry) bool { return !e.proposed && !e.positionIn(q).coveredLocally } // else a cart waits for another SKU
	if reads.inProgress || !slices.ContainsFunc(q.entries, lacksUnits) {
		return
	}
	needsPromptResponse := func(e *entry) bool { return !e.proposed && !e.isLongWaiting(now) }
	due := reads.startedAt.Add(q.readPause(urgent || slices.ContainsFunc(q.entries, needsPromptResponse)))
	if due.After(now) {
		if reads.timerAt.IsZero() || due.Before(reads.timerAt) || !reads.timerAt.After(now) {
			reads.timerAt = due
			q.scheduler.timers.add(timer{at: due, queue: q})
		}
		return
	}
	reads.inProgress, reads.startedAt, reads.levelChanged = true, now, false
	q.scheduler.emit(Action{Kind: Look, SKU: q.sku})
}

// readPause is the least time between two looks. It grows with useless looks, and differs between shards, so
// that they don't move in step.
func (q *queue) readPause(urgent bool) time.Duration {
	switch {
	case q.reads.levelChanged:
		return minReadPause
	case !urgent:
		return idleReadPause
	case q.reads.fruitlessCount == 0:
		return 0
	}
	longest := min(minReadPause<<min(q.reads.fruitlessCount-1, 10), maxReadPause)
	return longest - longest*time.Duration((int(q.scheduler.home)*7+q.pulls.round)%8)/16
}
