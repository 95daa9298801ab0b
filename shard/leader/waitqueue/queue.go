package waitqueue

import (
	"slices"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

// queue is the line of one SKU.
type queue struct {
	desk    *Desk
	sku     allocator.SKU
	no      uint64   // in order of making
	entries []*entry // by arrival; some may be gone
	dirty   bool
	mark    ledger.LevelMark // of this shard's bucket
	marked  bool             // mark is known

	picture picture // what all shards have
	looks   looks   // for the next picture
	pulls   pulls   // from other shards
}

func newQueue(d *Desk, sku allocator.SKU, no uint64) *queue {
	return &queue{desk: d, sku: sku, no: no, pulls: newPulls()}
}

// add puts an entry where it belongs by arrival: last, but for one whose needs
// have changed.
func (q *queue) add(e *entry) {
	at := len(q.entries)
	for at > 0 && q.entries[at-1].id > e.id {
		at--
	}
	q.entries = slices.Insert(q.entries, at, e)
	q.looks.useless = min(q.looks.useless, newcomerPatience)
}

// judgeAnew has everybody in line proposed once more, because the SKU has a new policy: only the log
// knows what that says to them.
func (q *queue) judgeAnew() {
	for _, e := range q.entries {
		e.Blind = true
	}
}

// serve goes through the line: it refuses, proposes, and fetches what is lacking.
func (q *queue) serve(now time.Time) {
	here := q.desk.local.Level(q.sku)
	q.refuse(&here, now)
	q.entries = slices.DeleteFunc(q.entries, func(e *entry) bool { return e.gone })
	if len(q.entries) == 0 {
		q.looks.useless = 0
		if !q.looks.open && len(q.pulls.asked) == 0 { // else the next line must know of it
			delete(q.desk.lines, q.sku)
		}
		return
	}
	due := q.allot(&here)
	q.fetch(&here, due, now)
	q.picture.unused = false
}

// refuse refuses entries that need more units than there are in all shards together, even if nobody else
// were in line, unless they wait for units to come back.
func (q *queue) refuse(here *allocator.BucketReport, now time.Time) {
	p := &q.picture
	if !p.final {
		return
	}
	unknown := !here.Known && p.nowhere(q.sku, q.desk.shards)
	if !unknown && !here.Known {
		return // first there must be a bucket, whose policy may say something else
	}
	units := p.units()
	for _, e := range q.entries {
		need := e.place(q).need
		if e.gone || e.proposed || !p.judges(e, now) || !unknown && (e.Blind || need <= max(units, here.Available) || e.patient(now)) {
			continue // a blind one is proposed first
		}
		a := Action{Kind: Refuse, ID: e.id, Request: e.Request, SKU: q.sku, Quantity: need, Unknown: unknown}
		if !unknown {
			a.Units = units
		}
		q.desk.act(a)
		q.desk.drop(e)
	}
}

// allot allots the known units to the entries from the front: first those that are here (free), then
// those of all shards (left). It proposes each entry that has all its units here, and notes what the
// others lack beyond the units that are due from earlier pulls.
func (q *queue) allot(here *allocator.BucketReport) (due allocator.Quantity) {
	home := q.desk.home
	due = q.pulls.coming(home, here, &q.picture, allocator.Anchor(q.sku, q.desk.shards))
	free, left := here.Available+q.pulls.early.coming(here), q.reach(here, due)
	for _, asked := range q.pulls.asked {
		due += asked
	}
	covered := due // by earlier pulls
	q.pulls.lack = q.pulls.lack[:0]
	for _, e := range q.entries {
		p := e.place(q)
		if e.proposed {
			free, left = free-p.need, left-p.need
			continue
		}
		if e.Blind && q.desk.unopened(e) == "" {
			e.Blind = false
			q.desk.propose(e)
			continue
		}
		q.judge(e, p, p.need > max(left, free))
		e.setHere(p, e.satisfiable() && free >= p.need)
		switch {
		case p.here:
			free, left = free-p.need, left-p.need
			if e.complete() {
				q.desk.propose(e)
			}
		case e.satisfiable():
			want := p.need - max(free, 0)
			free, left = 0, left-p.need
			q.pulls.lack = addClaim(q.pulls.lack, Claim{e.Parked, want - covered})
			covered = max(0, covered-want)
		}
	}
	return due
}

// reach is how many units are known of in all shards. While some shard can't be asked, its units don't
// count.
func (q *queue) reach(here *allocator.BucketReport, coming allocator.Quantity) allocator.Quantity {
	if len(q.picture.missing) == 0 {
		return q.picture.units()
	}
	sum := here.Available + coming
	for i := range q.picture.cut {
		if r := &q.picture.cut[i]; r.Shard != q.desk.home {
			sum += r.Available
		}
	}
	return sum
}

// judge notes whether an entry is short of units in all shards. Its other lines are served again when
// that changes: a cart must not keep units that it can't use.
func (q *queue) judge(e *entry, p *place, short bool) {
	if p.short == short {
		return
	}
	wasSatisfiable := e.satisfiable()
	p.short = short
	if short {
		e.shortCount++
	} else {
		e.shortCount--
	}
	if e.satisfiable() == wasSatisfiable {
		return
	}
	for i := range e.places {
		if o := &e.places[i]; o != p {
			q.desk.touch(o.queue)
		}
	}
}

// fetch pulls what the line lacks, and has a new picture taken when nobody can be asked by this one.
func (q *queue) fetch(here *allocator.BucketReport, due allocator.Quantity, now time.Time) {
	if q.claim(here, due, now) {
		return
	}
	lacking := len(q.pulls.lack) > 0
	// One round of pulls at a time: givers send more than is asked for, which may be enough for those
	// who came meanwhile.
	between := due == 0 || len(q.pulls.asked) == 0 && now.Sub(q.pulls.paid) > maxPause
	if q.picture.useful(now) && between {
		if lacking && q.pull(now) || !here.Known && q.open(now) {
			return
		}
	}
	// Units that are due may have arrived already and been counted twice, in the picture and as granted.
	// Who waits for them must not wait for the next idle look.
	q.look(lacking || !here.Known || due > 0, now)
}
