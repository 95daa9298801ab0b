package waitqueue

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

const (
	// MaxEntries bounds the requests parked at one shard. Each takes a few hundred bytes, and more
	// could not be served within a deadline.
	MaxEntries = 16_384

	// MaxPatient bounds those of them that wait for units to come back. They may stay for long, so
	// half of the places is kept for requests that only wait for units of another shard.
	MaxPatient = MaxEntries / 2

	// MaxStranded bounds those that need a SKU whose anchor does not answer, so that there is room for what
	// can be sold.
	MaxStranded = MaxEntries / 8
)

// ID names an entry of a desk, in order of arrival.
type ID uint64

// Need is how many units of a SKU an entry takes.
type Need struct {
	SKU      allocator.SKU
	Quantity allocator.Quantity
}

// Arrival is a request to be parked.
type Arrival struct {
	Request any    // the caller's record of it, which comes back with actions
	Needs   []Need // each SKU once
	// Blind: some SKU had no bucket here. Once all have one the request is proposed, even if units are
	// short, because only the log checks policies.
	Blind     bool
	Parked    allocator.Millis // log time, by which shards compare ages
	At        time.Time        // the same on the caller's clock
	Deadline  time.Time        // when it must have been answered
	WaitUntil time.Time        // until when it waits for units to come back; zero: it does not
	Of        allocator.Key    // of a request that has other entries, of which one is enough; else zero
	// Essential marks a command other than a new reservation. It is admitted and kept however long its pulls wait.
	Essential bool
}

// Local tells what this shard has applied.
type Local interface {
	Level(sku allocator.SKU) allocator.BucketReport
}

// Desk holds the lines of one shard while it is led here. It is not safe for
// concurrent use.
type Desk struct {
	home   allocator.ShardID
	shards int
	local  Local

	lines    map[allocator.SKU]*queue
	entries  map[ID]*entry
	siblings map[allocator.Key][]*entry // by Of
	patient  int                        // entries with a WaitUntil
	lastID   ID
	lastLine uint64
	alarms   alarms
	silent   map[allocator.ShardID]time.Time // anchors that did not answer, and until when they are not asked first
	of       map[allocator.ShardID]int       // needs of the entries, by anchor
	dirty    []*queue                        // to be served at the next step
	actions  []Action                        // of the step at hand

	windows       []*pullWindow // by the shard that is pulled from
	initialWindow float64       // minPullWindow, except in simulations
}

// entry is a parked request.
type entry struct {
	Arrival
	id       ID
	proposed bool    // its command is on its way through the log
	gone     bool    // it was answered
	places   []place // one for each of Needs

	// These fields summarize places, so that serving one queue takes constant time per entry, however large its cart.
	placeIndex  map[*queue]int // nil for up to maxScannedPlaces places
	shortCount  int            // places with short set
	hereCount   int            // places with here set
	openedCount int            // leading places that are known to have a bucket in this shard
}

// maxScannedPlaces is the size of a cart up to which a linear search is faster than a map.
const maxScannedPlaces = 32

// place is where an entry stands in the line of one SKU.
type place struct {
	queue *queue
	need  allocator.Quantity
	short bool // after everybody ahead is served, all shards together have too few units
	here  bool // after everybody ahead is served, this shard has enough
}

// NewDesk makes the desk of a shard without lines.
func NewDesk(home allocator.ShardID, shards int, local Local) *Desk {
	return &Desk{
		home: home, shards: shards, local: local, siblings: make(map[allocator.Key][]*entry),
		lines: make(map[allocator.SKU]*queue), entries: make(map[ID]*entry), silent: make(map[allocator.ShardID]time.Time), of: make(map[allocator.ShardID]int),
		initialWindow: minPullWindow,
	}
}

// Len is the number of parked requests.
func (d *Desk) Len() int { return len(d.entries) }

// Lined reports whether there is a line for a SKU.
func (d *Desk) Lined(sku allocator.SKU) bool {
	q := d.lines[sku]
	return q != nil && len(q.entries) > 0
}

// Waiting counts the entries in the line of a SKU.
func (d *Desk) Waiting(sku allocator.SKU) (n int) {
	if q := d.lines[sku]; q != nil {
		for _, e := range q.entries {
			if !e.gone {
				n++
			}
		}
	}
	return n
}

// Requests iterates over the requests in the queue of a SKU, oldest first.
func (d *Desk) Requests(sku allocator.SKU) iter.Seq[any] {
	return func(yield func(any) bool) {
		q := d.lines[sku]
		if q == nil {
			return
		}
		for _, e := range q.entries {
			if !e.gone && !yield(e.Request) {
				return
			}
		}
	}
}

// Claimed reports whether a request in the line of a SKU may yet be served with the units that exist. A request that
// waits for more units than all shards have together has no claim on them.
func (d *Desk) Claimed(sku allocator.SKU) bool {
	q := d.lines[sku]
	return q != nil && slices.ContainsFunc(q.entries, func(e *entry) bool { return !e.gone && (e.proposed || e.satisfiable()) })
}

// LastWait is the latest WaitUntil in the line of a SKU.
func (d *Desk) LastWait(sku allocator.SKU) (until time.Time) {
	if q := d.lines[sku]; q != nil {
		for _, e := range q.entries {
			if !e.gone && e.WaitUntil.After(until) {
				until = e.WaitUntil
			}
		}
	}
	return until
}

// Stranded reports whether a request needs a SKU whose anchor does not answer, and many wait for that already.
func (d *Desk) Stranded(now time.Time, needs []Need) (anchor allocator.ShardID, ok bool) {
	for _, n := range needs {
		anchor = allocator.Anchor(n.SKU, d.shards)
		if d.of[anchor] >= MaxStranded && d.unresponsive(anchor, now) {
			return anchor, true
		}
	}
	return 0, false
}

// Park admits a request. It returns false if too many requests are waiting, or if the request is not essential
// and would wait too long for a pull.
func (d *Desk) Park(a Arrival) (ID, bool) {
	waits := !a.WaitUntil.IsZero()
	if len(d.entries) >= MaxEntries || waits && d.patient >= MaxPatient || !a.Essential && d.congested(&a) {
		return 0, false
	}
	d.lastID++
	e := &entry{Arrival: a, id: d.lastID}
	d.entries[e.id] = e
	d.join(e)
	if e.Of != (allocator.Key{}) {
		d.siblings[e.Of] = append(d.siblings[e.Of], e)
	}
	d.alarms.set(alarm{at: e.Deadline, id: e.id})
	if waits {
		d.patient++
		d.alarms.set(alarm{at: e.WaitUntil, id: e.id})
	}
	return e.id, true
}

// join puts an entry into the lines of its SKUs.
func (d *Desk) join(e *entry) {
	e.places = make([]place, len(e.Needs))
	e.shortCount = 0
	e.hereCount = 0
	e.placeIndex = nil
	if len(e.Needs) > maxScannedPlaces {
		e.placeIndex = make(map[*queue]int, len(e.Needs))
	}
	for i, n := range e.Needs {
		q := d.lines[n.SKU]
		if q == nil {
			d.lastLine++
			q = newQueue(d, n.SKU, d.lastLine)
			d.lines[n.SKU] = q
			d.window(allocator.Anchor(n.SKU, d.shards)).upcoming++
		}
		q.add(e)
		d.of[allocator.Anchor(n.SKU, d.shards)]++
		e.places[i] = place{queue: q, need: n.Quantity}
		if e.placeIndex != nil {
			e.placeIndex[q] = i
		}
		d.touch(q)
	}
}

// Short says that the log found a proposed entry short of units. It keeps its place. needs is what it
// needs by now; nil: the same. blind is as in Arrival: a bucket that was on its way has not come yet.
func (d *Desk) Short(id ID, needs []Need, blind bool) {
	e := d.entries[id]
	if e == nil {
		return
	}
	e.proposed, e.Blind = false, e.Blind || blind
	if needs != nil && !slices.Equal(needs, e.Needs) {
		for _, p := range e.places {
			p.queue.entries = slices.DeleteFunc(p.queue.entries, func(o *entry) bool { return o == e })
		}
		d.leave(e)
		e.Needs = needs
		d.join(e)
	}
	e.openedCount = 0
	for i := range e.places {
		e.setHere(&e.places[i], false) // as it turned out
		e.places[i].queue.looks.useless++
		e.places[i].queue.pulls.early = arrival{}
	}
	d.touchAll(e)
	d.alarms.set(alarm{at: e.Deadline, id: e.id}) // it may have rung meanwhile
}

// Done says that the log has answered a proposed entry.
func (d *Desk) Done(id ID) {
	if e := d.entries[id]; e != nil {
		for i := range e.places {
			e.places[i].queue.looks.useless = 0
		}
		d.drop(e)
	}
}

// Served says that a request has its units. Its entries need none any more, and go to the log for their answer.
func (d *Desk) Served(of allocator.Key) {
	for _, e := range d.siblings[of] {
		if !e.proposed {
			d.propose(e)
		}
	}
}

// drop forgets an entry. Its lines lose it at the next step, because many entries often go at once.
func (d *Desk) drop(e *entry) {
	e.gone = true
	delete(d.entries, e.id)
	if !e.WaitUntil.IsZero() {
		d.patient--
	}
	if all := d.siblings[e.Of]; len(all) > 1 {
		d.siblings[e.Of] = slices.DeleteFunc(all, func(o *entry) bool { return o == e })
	} else {
		delete(d.siblings, e.Of)
	}
	d.leave(e)
}

// leave counts an entry no more for the SKUs that it needed.
func (d *Desk) leave(e *entry) {
	for _, n := range e.Needs {
		d.of[allocator.Anchor(n.SKU, d.shards)]--
	}
	d.touchAll(e)
}

// Close ends all lines, and gives the requests that are not in the log: those that were to be refused at the next Step, and
// those in line, in order of arrival.
func (d *Desk) Close() (left []any) {
	for _, a := range d.actions {
		if a.Request != nil {
			left = append(left, a.Request)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(d.entries)) {
		if e := d.entries[id]; !e.proposed {
			left = append(left, e.Request)
		}
	}
	clear(d.entries)
	clear(d.siblings)
	clear(d.lines)
	d.actions, d.dirty = nil, nil
	d.windows = nil
	return left
}

// Changed says that another shard's level of a SKU has changed.
func (d *Desk) Changed(sku allocator.SKU) {
	if q := d.lines[sku]; q != nil {
		q.looks.news = true
		d.touch(q)
	}
}

// Applied says that this shard has applied something. The lines whose bucket has changed are served at
// the next step.
func (d *Desk) Applied(mark func(allocator.SKU) ledger.LevelMark) {
	for sku, q := range d.lines {
		m := mark(sku)
		if m == q.mark {
			continue
		}
		if q.marked && !m.SamePolicy(q.mark) {
			q.judgeAnew()
		}
		q.mark, q.marked = m, true
		d.touch(q)
	}
}

// touch has a line served at the next step.
func (d *Desk) touch(q *queue) {
	if !q.dirty {
		q.dirty = true
		d.dirty = append(d.dirty, q)
	}
}

// touchAll does so with all lines of an entry.
func (d *Desk) touchAll(e *entry) {
	for i := range e.places {
		d.touch(e.places[i].queue)
	}
}

// Step serves the lines in which something happened. It tells what is to be done, and when the next step
// is due if nothing happens before; zero: never.
func (d *Desk) Step(now time.Time) (actions []Action, next time.Time) {
	d.ring(now)
	d.serve(now)
	d.advanceBacklogs(now)
	d.serve(now) // the queues of shed requests and canceled pulls
	actions, d.actions = d.actions, nil
	return actions, d.nextAlarm()
}

// Proposals serves the lines like Step, and gives only the entries to be proposed. The next Step has the rest.
func (d *Desk) Proposals(now time.Time) (all []Action) {
	d.serve(now)
	var rest []Action
	for _, a := range d.actions {
		if a.Kind == Propose {
			all = append(all, a)
		} else {
			rest = append(rest, a)
		}
	}
	d.actions = rest
	return all
}

// serve serves the lines in which something happened.
func (d *Desk) serve(now time.Time) {
	// The order of a map must not show in what is done: the oldest line is first.
	slices.SortFunc(d.dirty, func(a, b *queue) int { return cmp.Compare(b.no, a.no) })
	for len(d.dirty) > 0 {
		q := d.dirty[len(d.dirty)-1]
		d.dirty = d.dirty[:len(d.dirty)-1]
		q.dirty = false
		q.serve(now)
	}
}

// propose has an entry proposed.
func (d *Desk) propose(e *entry) {
	e.proposed = true
	d.act(Action{Kind: Propose, ID: e.id, Request: e.Request})
}

// late gives up on an entry.
func (d *Desk) late(e *entry) {
	var missing []allocator.ShardID
	for i := range e.places {
		if p := &e.places[i]; !p.here && len(missing) == 0 {
			missing = p.queue.picture.missing
		}
	}
	if len(missing) == 0 && e.Blind {
		if sku := d.unopened(e); sku != "" { // its anchor has not said whether there is such a SKU
			missing = []allocator.ShardID{allocator.Anchor(sku, d.shards)}
		}
	}
	d.act(Action{Kind: Late, ID: e.id, Request: e.Request, Missing: missing})
	d.drop(e)
}

// unopened is a SKU of an entry that has no bucket here, and gets none with what arrives; empty: there is none.
func (d *Desk) unopened(e *entry) allocator.SKU {
	for ; e.openedCount < len(e.places); e.openedCount++ {
		q := e.places[e.openedCount].queue
		if q.pulls.early.units == 0 && !d.local.Level(q.sku).Known {
			return q.sku
		}
	}
	return ""
}

func (d *Desk) act(a Action) { d.actions = append(d.actions, a) }

// Kind says what an Action asks for.
type Kind uint8

// Kinds of actions.
const (
	// Propose entry ID: all its units are here. Short or Done must follow.
	Propose Kind = iota + 1
	// Refuse entry ID: it needs Quantity units of SKU, and there are only Units in all shards
	// together. With Unknown there is no such SKU. The desk has forgotten the entry.
	Refuse
	// Late: the deadline of entry ID is over. Missing are shards that could not be asked and may have
	// its units. The desk has forgotten the entry.
	Late
	// Look: find out what all shards have of SKU. Picture must follow.
	Look
	// Unsound: a picture of SKU misses units although it is consistent: a bug, or damage. It is not
	// used.
	Unsound
	// Pull: ask Giver for Quantity units of SKU, or with Open for a bucket without units. Granted must
	// follow.
	Pull
	// Shed rejects entry ID as overload, because its pulls would wait too long. The desk has forgotten the entry.
	Shed
)

// Action is something to be done.
type Action struct {
	Kind     Kind
	ID       ID
	Request  any // of entry ID
	SKU      allocator.SKU
	Units    allocator.Quantity
	Unknown  bool
	Missing  []allocator.ShardID
	Giver    allocator.ShardID
	Quantity allocator.Quantity
	Open     bool
	// Claims is what a Pull is for, oldest first; they add up to Quantity.
	Claims []Claim
}

// place is where the entry stands in a line.
func (e *entry) place(q *queue) *place {
	if i, ok := e.placeIndex[q]; ok {
		return &e.places[i]
	}
	for i := range e.places {
		if e.places[i].queue == q {
			return &e.places[i]
		}
	}
	return nil
}

// satisfiable reports whether there are enough units for all needs of the entry, in this shard or others.
// Only then it keeps units from those behind it.
func (e *entry) satisfiable() bool {
	return e.shortCount == 0
}

// complete reports whether all units of the entry are here.
func (e *entry) complete() bool {
	return e.hereCount == len(e.places)
}

// setHere records whether this shard has the stock for one of the entry's places.
func (e *entry) setHere(p *place, here bool) {
	if here && !p.here {
		e.hereCount++
	} else if !here && p.here {
		e.hereCount--
	}
	p.here = here
}

// patient reports whether the entry still waits for units to come back.
func (e *entry) patient(now time.Time) bool { return now.Before(e.WaitUntil) }
