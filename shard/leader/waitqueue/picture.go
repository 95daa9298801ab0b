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
	minPause = time.Millisecond
	maxPause = 50 * time.Millisecond

	// idlePause is the pause between looks for entries that only wait for units to come back. Changed
	// normally tells when some have.
	idlePause = 250 * time.Millisecond

	// newcomerPatience bounds how many of the useless looks count when somebody joins the line.
	newcomerPatience = 3
)

// picture is what all shards had of a SKU at some time.
type picture struct {
	cut     allocator.Cut // nil: none was taken yet
	missing []allocator.ShardID
	asOf    time.Time // nothing that was answered before is missing in it
	final   bool      // a refusal may rest on it
	unused  bool      // the queue has not been served since the picture arrived
}

// looks says when the next picture is due.
type looks struct {
	open    bool      // one is being taken
	began   time.Time // when the last one was begun
	news    bool      // something has changed elsewhere since
	alarm   time.Time // when the next one is due, if an alarm is set for it
	useless int       // looks and proposals in a row that got nobody further
}

// Picture answers a Look with what the shards had at asOf, and which did not answer. final says whether
// a refusal may rest on it.
func (d *Desk) Picture(sku allocator.SKU, asOf time.Time, cut allocator.Cut, missing []allocator.ShardID, final bool) {
	q := d.lines[sku]
	if q == nil {
		return
	}
	q.looks.open = false
	q.looks.useless++
	q.setPicture(picture{cut: cut, missing: missing, asOf: asOf, final: final})
}

// CompletePicture reports the full result of a Look for which Picture has already reported missing shards. It has no
// effect if the queue has received a complete picture in the meantime.
func (d *Desk) CompletePicture(sku allocator.SKU, asOf time.Time, cut allocator.Cut, final bool) {
	if q := d.lines[sku]; q != nil && len(q.picture.missing) > 0 {
		q.setPicture(picture{cut: cut, asOf: asOf, final: final})
	}
}

func (q *queue) setPicture(p picture) {
	p.unused = true
	q.picture = p
	q.pulls.offer(q.desk.home, &q.picture)
	if q.picture.misses() {
		q.picture.final = false
		q.desk.act(Action{Kind: Unsound, SKU: q.sku})
	}
	q.desk.touch(q)
}

// units is how many there are for sale or on their way, as far as is known.
func (p *picture) units() allocator.Quantity {
	if p.cut == nil || len(p.missing) > 0 || !p.cut.Consistent() {
		return math.MaxInt64
	}
	return p.cut.Units()
}

// misses reports whether units are missing in a picture that should have them all.
func (p *picture) misses() bool {
	if len(p.missing) > 0 || !p.cut.Consistent() {
		return false
	}
	var stocked allocator.Quantity
	for i := range p.cut {
		stocked += p.cut[i].Stocked()
	}
	return p.cut.OnHand() < stocked
}

// nowhere reports whether there is no such SKU. Its anchor alone knows that, and no
// other shard needs to answer.
func (p *picture) nowhere(sku allocator.SKU, shards int) bool {
	anchor := p.cut.Of(allocator.Anchor(sku, shards))
	return anchor != nil && !anchor.Known && !p.cut.Known()
}

func (p *picture) knows(shard allocator.ShardID) bool {
	r := p.cut.Of(shard)
	return r != nil && r.Known
}

// useful reports whether the picture is recent enough to choose shards to pull from. A picture that has just arrived
// always is, because another read would take just as long.
func (p *picture) useful(now time.Time) bool {
	return p.cut != nil && (p.unused || now.Sub(p.asOf) <= UsefulPictureAge)
}

// judges reports whether an entry may be refused by the picture: it is fresh, or was taken after the
// request came and its wait was over.
func (p *picture) judges(e *entry, now time.Time) bool {
	return p.final && (now.Sub(p.asOf) <= MaxPictureAge || !p.asOf.Before(e.At) && !p.asOf.Before(e.WaitUntil))
}

// look has a new picture taken if somebody needs one, now or after a pause.
func (q *queue) look(urgent bool, now time.Time) {
	l := &q.looks
	waits := func(e *entry) bool { return !e.proposed && !e.place(q).here } // else a cart waits for another SKU
	if l.open || !slices.ContainsFunc(q.entries, waits) {
		return
	}
	impatient := func(e *entry) bool { return !e.proposed && !e.patient(now) }
	due := l.began.Add(q.pause(urgent || slices.ContainsFunc(q.entries, impatient)))
	if due.After(now) {
		if l.alarm.IsZero() || due.Before(l.alarm) || !l.alarm.After(now) {
			l.alarm = due
			q.desk.alarms.set(alarm{at: due, line: q})
		}
		return
	}
	l.open, l.began, l.news = true, now, false
	q.desk.act(Action{Kind: Look, SKU: q.sku})
}

// pause is the least time between two looks. It grows with useless looks, and differs between shards, so
// that they don't move in step.
func (q *queue) pause(urgent bool) time.Duration {
	switch {
	case q.looks.news:
		return minPause
	case !urgent:
		return idlePause
	case q.looks.useless == 0:
		return 0
	}
	longest := min(minPause<<min(q.looks.useless-1, 10), maxPause)
	return longest - longest*time.Duration((int(q.desk.home)*7+q.pulls.round)%8)/16
}
