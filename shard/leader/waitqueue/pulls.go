package waitqueue

import (
	"slices"
	"time"

	"stockade/allocator"
)

// pulls is what a line has asked other shards for, and what it still has to ask for.
type pulls struct {
	offers []offer // what the others have by the picture, less what they were asked for
	asked  map[allocator.ShardID]allocator.Quantity
	round  int       // of asking
	opened bool      // since the picture the anchor was asked to open the bucket
	lack   []Claim   // what is still to be asked for, as of the last step
	paid   time.Time // when a giver last said that it sent some
	anchor claim
	early  arrival
	// granted is what givers said lately that they sent. What they said after the picture was taken is
	// on its way and not in the picture yet.
	granted map[allocator.ShardID][]grant
}

// patience is how long units that the anchor has sent are waited for. They are on their way to this shard
// alone, and under overload a look at all shards would only add to it.
const patience = 500 * time.Millisecond

// claim is what a line gets of its SKU's anchor, which is asked before anybody is looked at: units that are
// not in demand lie there.
type claim struct {
	dry      bool               // it has sent less than was asked for, or nothing in time: from now on the picture counts
	received allocator.Quantity // of it, when it was asked last
	granted  allocator.Quantity // since
}

// arrival is a transfer that is on its way into the log here. What it brings can be taken in the same entry.
type arrival struct {
	from     allocator.ShardID
	units    allocator.Quantity
	received allocator.Quantity // from there before
}

// coming is how many units of it are not applied yet.
func (a *arrival) coming(here *allocator.BucketReport) allocator.Quantity {
	if a.units == 0 {
		return 0
	}
	return max(0, a.units-(here.With(a.from).Received-a.received))
}

// grant is an answered pull.
type grant struct {
	at    time.Time
	units allocator.Quantity
}

func newPulls() pulls {
	return pulls{asked: make(map[allocator.ShardID]allocator.Quantity), granted: make(map[allocator.ShardID][]grant)}
}

// offer notes what the others have by a new picture.
func (l *pulls) offer(home allocator.ShardID, p *picture) {
	l.opened = false
	old := p.asOf.Add(-MaxPictureAge) // the next picture may be of an earlier time
	for giver, grants := range l.granted {
		l.granted[giver] = slices.DeleteFunc(grants, func(g grant) bool { return g.at.Before(old) })
	}
	l.offers = l.offers[:0]
	for i := range p.cut {
		if r := &p.cut[i]; r.Shard != home {
			l.offers = append(l.offers, offer{Shard: r.Shard, Available: max(0, r.Available-l.asked[r.Shard]), Rate: r.Rate})
		}
	}
}

// silence is for how long an anchor that did not answer is not asked first: a sale goes on while it has no
// leader.
const silence = 250 * time.Millisecond

// outage is for how long after that it counts as gone. Meanwhile it is asked again, if anybody needs it.
const outage = time.Second

// unresponsive reports whether a shard has recently stopped responding to pulls.
func (d *Desk) unresponsive(shard allocator.ShardID, now time.Time) bool {
	return now.Before(d.silent[shard].Add(outage))
}

// Unanswered reports that a shard did not respond to a Pull. The call of Granted for that pull must come next.
// If the shard still responds to other pulls, it is only overloaded, and turning to other shards would add load.
func (d *Desk) Unanswered(now time.Time, giver allocator.ShardID) {
	w := d.window(giver)
	w.failed = true
	if !w.responsive(now) {
		d.silent[giver] = now.Add(silence)
		d.cancelBacklog(giver)
	}
}

// Granted answers a Pull: the giver sent that many units.
func (d *Desk) Granted(now time.Time, sku allocator.SKU, giver allocator.ShardID, units allocator.Quantity) {
	d.window(giver).finish(now, sku, units)
	q := d.lines[sku]
	if q == nil {
		return
	}
	if q.picture.cut == nil {
		q.pulls.anchor.granted += units
		q.pulls.anchor.dry = units < q.pulls.asked[giver]
	}
	delete(q.pulls.asked, giver)
	if units > 0 {
		q.looks.useless = 0
		q.pulls.granted[giver] = append(q.pulls.granted[giver], grant{now, units})
		q.pulls.paid = now
		if q.picture.cut == nil {
			d.alarms.set(alarm{at: now.Add(patience), line: q})
		}
	}
	d.touch(q)
}

// Arriving says that a transfer of units is being proposed here.
func (d *Desk) Arriving(sku allocator.SKU, from allocator.ShardID, units allocator.Quantity) {
	q := d.lines[sku]
	if q == nil || units == 0 {
		return
	}
	if e := &q.pulls.early; e.units == 0 || e.from != from {
		here := d.local.Level(sku)
		*e = arrival{from: from, received: here.With(from).Received}
	}
	q.pulls.early.units += units
	d.touch(q)
}

// coming is how many units are on their way here.
func (l *pulls) coming(home allocator.ShardID, here *allocator.BucketReport, p *picture, anchor allocator.ShardID) (sum allocator.Quantity) {
	if p.cut == nil {
		return max(0, l.anchor.granted-(here.With(anchor).Received-l.anchor.received))
	}
	for i := range p.cut {
		r := &p.cut[i]
		if r.Shard == home {
			continue
		}
		sent := r.With(home).Sent
		for _, g := range l.granted[r.Shard] {
			if !g.at.Before(p.asOf) {
				sent += g.units
			}
		}
		sum += max(0, sent-here.With(r.Shard).Received)
	}
	return sum
}

// claim asks the SKU's anchor for what the line lacks, and reports whether it is worth waiting for that.
func (q *queue) claim(here *allocator.BucketReport, due allocator.Quantity, now time.Time) bool {
	l, anchor := &q.pulls, allocator.Anchor(q.sku, q.desk.shards)
	if l.anchor.dry || anchor == q.desk.home || q.picture.cut != nil || now.Before(q.desk.silent[anchor]) {
		return false
	}
	if len(l.asked) > 0 { // Granted follows
		return true
	}
	if due > 0 {
		l.anchor.dry = now.Sub(l.paid) >= patience // Granted has set an alarm
		return !l.anchor.dry
	}
	if len(l.lack) == 0 {
		return here.Known && len(q.picture.missing) == 0 // After a failed read, only another read can find units.
	}
	l.anchor = claim{received: here.With(anchor).Received}
	q.ask(ask{Giver: anchor, Quantity: sumOf(l.lack)}, slices.Clone(l.lack), !here.Known, now)
	return true
}

// pull asks the shards that have what the line lacks. It reports whether there is any.
func (q *queue) pull(now time.Time) bool {
	l := &q.pulls
	free := slices.DeleteFunc(slices.Clone(l.offers), func(b offer) bool {
		_, asked := l.asked[b.Shard]
		return asked
	})
	all := asks(q.desk.home, sumOf(l.lack), free, l.round)
	l.round++
	var claims []Claim
	for _, a := range all {
		claims, l.lack = cutClaims(l.lack, a.Quantity)
		q.ask(a, claims, false, now)
	}
	return len(all) > 0
}

// open asks the anchor for a bucket without units, when no shard has units that would open one. It asks
// once by each picture, because the bucket comes as a message a little later.
func (q *queue) open(now time.Time) bool {
	anchor := allocator.Anchor(q.sku, q.desk.shards)
	if len(q.pulls.asked) > 0 || q.pulls.opened || !q.picture.knows(anchor) {
		return false
	}
	q.pulls.opened = true
	q.ask(ask{Giver: anchor}, nil, true, now)
	return true
}

// ask makes one pull, which may open the bucket here. A giver has one pull at a time.
func (q *queue) ask(a ask, claims []Claim, open bool, now time.Time) {
	q.pulls.asked[a.Giver] = a.Quantity
	for i := range q.pulls.offers {
		if o := &q.pulls.offers[i]; o.Shard == a.Giver {
			o.Available = max(0, o.Available-a.Quantity)
		}
	}
	pull := Action{Kind: Pull, SKU: q.sku, Giver: a.Giver, Quantity: a.Quantity, Open: open, Claims: claims}
	q.desk.sendPull(q, pull, now)
}
