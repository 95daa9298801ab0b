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
	home         allocator.ShardID
	anchorShards int
	local        Local

	queues        map[allocator.SKU]*queue
	entries       map[ID]*entry
	anyOfEntries  map[allocator.Key][]*entry // by Of
	longWaitCount int                        // entries with a WaitUntil
	lastID        ID
	lastQueueSeq  uint64
	timers        timerHeap
	skipUntil     map[allocator.ShardID]time.Time // anchors that did not answer, and until when they are not asked first
	needsByAnchor map[allocator.ShardID]int       // needs of the entries, by anchor
	dirtyQueues   []*queue                        // to be served at the next step
	actions       []Action                        // of the step at hand

	windows       []*pullWindow // by the shard that is pulled from
	initialWindow float64       // minPullWindow, except in simulations
}

// entry is a parked request.
type entry struct {
	Arrival
	id        ID
	proposed  bool       // its command is on its way through the log
	removed   bool       // it was answered
	positions []position // one for each of Needs

	// These fields summarize places, so that serving one queue takes constant time per entry, however large its cart.
	positionIndex map[*queue]int // nil for up to maxScannedPositions places
	shortCount    int            // places with short set
	localCount    int            // places with here set
	openedCount   int            // leading places that are known to have a bucket in this shard
}

// maxScannedPositions is the size of a cart up to which a linear search is faster than a map.
const maxScannedPositions = 32

// position is where an entry stands in the line of one SKU.
type position struct {
	queue          *queue
	need           allocator.Quantity
	shortInCluster bool // after everybody ahead is served, all shards together have too few units
	coveredLocally bool // after everybody ahead is served, this shard has enough
}

// NewDesk makes the desk of a shard without lines.
func NewDesk(home allocator.ShardID, anchorShards int, local Local) *Desk {
	return &Desk{
		home: home, anchorShards: anchorShards, local: local, anyOfEntries: make(map[allocator.Key][]*entry),
		queues: make(map[allocator.SKU]*queue), entries: make(map[ID]*entry), skipUntil: make(map[allocator.ShardID]time.Time), needsByAnchor: make(map[allocator.ShardID]int),
		initialWindow: minPullWindow,
	}
}

// Len is the number of parked requests.
func (s *Desk) Len() int { return len(s.entries) }

// Lined reports whether there is a line for a SKU.
func (s *Desk) Lined(sku allocator.SKU) bool {
	q := s.queues[sku]
	return q != nil && len(q.entries) > 0
}

// Waiting counts the entries in the line of a SKU.
func (s *Desk) Waiting(sku allocator.SKU) (n int) {
	if q := s.queues[sku]; q != nil {
		for _, e := range q.entries {
			if !e.removed {
				n++
			}
		}
	}
	return n
}

// Requests iterates over the requests in the queue of a SKU, oldest first.
func (s *Desk) Requests(sku allocator.SKU) iter.Seq[any] {
	return func(yield func(any) bool) {
		q := s.queues[sku]
		if q == nil {
			return
		}
		for _, e := range q.entries {
			if !e.removed && !yield(e.Request) {
				return
			}
		}
	}
}

// Claimed reports whether a request in the line of a SKU may yet be served with the units that exist. A request that
// waits for more units than all shards have together has no claim on them.
func (s *Desk) Claimed(sku allocator.SKU) bool {
	q := s.queues[sku]
	return q != nil && slices.ContainsFunc(q.entries, func(e *entry) bool { return !e.removed && (e.proposed || e.isSatisfiable()) })
}

// LastWait is the latest WaitUntil in the line of a SKU.
func (s *Desk) LastWait(sku allocator.SKU) (until time.Time) {
	if q := s.queues[sku]; q != nil {
		for _, e := range q.entries {
			if !e.removed && e.WaitUntil.After(until) {
				until = e.WaitUntil
			}
		}
	}
	return until
}

// Stranded reports whether a request needs a SKU whose anchor does not answer, and many wait for that already.
func (s *Desk) Stranded(now time.Time, needs []Need) (anchor allocator.ShardID, ok bool) {
	for _, n := range needs {
		anchor = allocator.Anchor(n.SKU, s.anchorShards)
		if s.needsByAnchor[anchor] >= MaxStranded && s.isUnresponsive(anchor, now) {
			return anchor, true
		}
	}
	return 0, false
}

// Park admits a request. It returns false if too many requests are waiting, or if the request is not essential
// and would wait too long for a pull.
func (s *Desk) Park(a Arrival) (ID, bool) {
	longWait := !a.WaitUntil.IsZero()
	if len(s.entries) >= MaxEntries || longWait && s.longWaitCount >= MaxPatient || !a.Essential && s.isCongested(&a) {
		return 0, false
	}
	s.lastID++
	e := &entry{Arrival: a, id: s.lastID}
	s.entries[e.id] = e
	s.joinQueues(e)
	if e.Of != (allocator.Key{}) {
		s.anyOfEntries[e.Of] = append(s.anyOfEntries[e.Of], e)
	}
	s.timers.add(timer{at: e.Deadline, entryID: e.id})
	if longWait {
		s.longWaitCount++
		s.timers.add(timer{at: e.WaitUntil, entryID: e.id})
	}
	return e.id, true
}

// joinQueues puts an entry into the lines of its SKUs.
func (s *Desk) joinQueues(e *entry) {
	e.positions = make([]position, len(e.Needs))
	e.shortCount = 0
	e.localCount = 0
	e.positionIndex = nil
	if len(e.Needs) > maxScannedPositions {
		e.positionIndex = make(map[*queue]int, len(e.Needs))
	}
	for i, n := range e.Needs {
		q := s.queues[n.SKU]
		if q == nil {
			s.lastQueueSeq++
			q = newQueue(s, n.SKU, s.lastQueueSeq)
			s.queues[n.SKU] = q
			s.windowFor(allocator.Anchor(n.SKU, s.anchorShards)).newQueues++
		}
		q.add(e)
		s.needsByAnchor[allocator.Anchor(n.SKU, s.anchorShards)]++
		e.positions[i] = position{queue: q, need: n.Quantity}
		if e.positionIndex != nil {
			e.positionIndex[q] = i
		}
		s.markDirty(q)
	}
}

// Short says that the log found a proposed entry short of units. It keeps its place. needs is what it
// needs by now; nil: the same. blind is as in Arrival: a bucket that was on its way has not come yet.
func (s *Desk) Short(id ID, needs []Need, policyUnchecked bool) {
	e := s.entries[id]
	if e == nil {
		return
	}
	e.proposed, e.Blind = false, e.Blind || policyUnchecked
	if needs != nil && !slices.Equal(needs, e.Needs) {
		for _, p := range e.positions {
			p.queue.entries = slices.DeleteFunc(p.queue.entries, func(o *entry) bool { return o == e })
		}
		s.leaveQueues(e)
		e.Needs = needs
		s.joinQueues(e)
	}
	e.openedCount = 0
	for i := range e.positions {
		e.setCoveredLocally(&e.positions[i], false) // as it turned out
		e.positions[i].queue.reads.fruitlessCount++
		e.positions[i].queue.pulls.incoming = incomingTransfer{}
	}
	s.markQueuesDirty(e)
	s.timers.add(timer{at: e.Deadline, entryID: e.id}) // it may have rung meanwhile
}

// Done says that the log has answered a proposed entry.
func (s *Desk) Done(id ID) {
	if e := s.entries[id]; e != nil {
		for i := range e.positions {
			e.positions[i].queue.reads.fruitlessCount = 0
		}
		s.removeEntry(e)
	}
}

// Served says that a request has its units. Its entries need none any more, and go to the log for their answer.
func (s *Desk) Served(key allocator.Key) {
	for _, e := range s.anyOfEntries[key] {
		if !e.proposed {
			s.propose(e)
		}
	}
}

// removeEntry forgets an entry. Its lines lose it at the next step, because many entries often go at once.
func (s *Desk) removeEntry(e *entry) {
	e.removed = true
	delete(s.entries, e.id)
	if !e.WaitUntil.IsZero() {
		s.longWaitCount--
	}
	if all := s.anyOfEntries[e.Of]; len(all) > 1 {
		s.anyOfEntries[e.Of] = slices.DeleteFunc(all, func(o *entry) bool { return o == e })
	} else {
		delete(s.anyOfEntries, e.Of)
	}
	s.leaveQueues(e)
}

// leaveQueues counts an entry no more for the SKUs that it needed.
func (s *Desk) leaveQueues(e *entry) {
	for _, n := range e.Needs {
		s.needsByAnchor[allocator.Anchor(n.SKU, s.anchorShards)]--
	}
	s.markQueuesDirty(e)
}

// Close ends all lines, and gives the requests that are not in the log: those that were to be refused at the next Step, and
// those in line, in order of arrival.
func (s *Desk) Close() (requests []any) {
	for _, a := range s.actions {
		if a.Request != nil {
			requests = append(requests, a.Request)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(s.entries)) {
		if e := s.entries[id]; !e.proposed {
			requests = append(requests, e.Request)
		}
	}
	clear(s.entries)
	clear(s.anyOfEntries)
	clear(s.queues)
	s.actions, s.dirtyQueues = nil, nil
	s.windows = nil
	return requests
}

// Changed says that another shard's level of a SKU has changed.
func (s *Desk) Changed(sku allocator.SKU) {
	if q := s.queues[sku]; q != nil {
		q.reads.levelChanged = true
		s.markDirty(q)
	}
}

// Applied says that this shard has applied something. The lines whose bucket has changed are served at
// the next step.
func (s *Desk) Applied(mark func(allocator.SKU) ledger.LevelMark) {
	for sku, q := range s.queues {
		m := mark(sku)
		if m == q.levelMark {
			continue
		}
		if q.hasMark && !m.SamePolicy(q.levelMark) {
			q.recheckPolicy()
		}
		q.levelMark, q.hasMark = m, true
		s.markDirty(q)
	}
}

// markDirty has a line served at the next step.
func (s *Desk) markDirty(q *queue) {
	if !q.dirty {
		q.dirty = true
		s.dirtyQueues = append(s.dirtyQueues, q)
	}
}

// markQueuesDirty does so with all lines of an entry.
func (s *Desk) markQueuesDirty(e *entry) {
	for i := range e.positions {
		s.markDirty(e.positions[i].queue)
	}
}

// Step serves the lines in which something happened. It tells what is to be done, and when the next step
// is due if nothing happens before; zero: never.
func (s *Desk) Step(now time.Time) (actions []Action, next time.Time) {
	s.fireDueTimers(now)
	s.serveDirtyQueues(now)
	s.advanceBacklogs(now)
	s.serveDirtyQueues(now) // the queues of shed requests and canceled pulls
	actions, s.actions = s.actions, nil
	return actions, s.nextTimer()
}

// Proposals serves the lines like Step, and gives only the entries to be proposed. The next Step has the rest.
func (s *Desk) Proposals(now time.Time) (proposals []Action) {
	s.serveDirtyQueues(now)
	var rest []Action
	for _, a := range s.actions {
		if a.Kind == Propose {
			proposals = append(proposals, a)
		} else {
			rest = append(rest, a)
		}
	}
	s.actions = rest
	return proposals
}

// serveDirtyQueues serves the lines in which something happened.
func (s *Desk) serveDirtyQueues(now time.Time) {
	// The order of a map must not show in what is done: the oldest line is first.
	slices.SortFunc(s.dirtyQueues, func(a, b *queue) int { return cmp.Compare(b.seq, a.seq) })
	for len(s.dirtyQueues) > 0 {
		q := s.dirtyQueues[len(s.dirtyQueues)-1]
		s.dirtyQueues = s.dirtyQueues[:len(s.dirtyQueues)-1]
		q.dirty = false
		q.serve(now)
	}
}

// propose has an entry proposed.
func (s *Desk) propose(e *entry) {
	e.proposed = true
	s.emit(Action{Kind: Propose, ID: e.id, Request: e.Request})
}

// timeOut gives up on an entry.
func (s *Desk) timeOut(e *entry) {
	var missing []allocator.ShardID
	for i := range e.positions {
		if p := &e.positions[i]; !p.coveredLocally && len(missing) == 0 {
			missing = p.queue.view.missingShards
		}
	}
	if len(missing) == 0 && e.Blind {
		if sku := s.firstSKUWithoutBucket(e); sku != "" { // its anchor has not said whether there is such a SKU
			missing = []allocator.ShardID{allocator.Anchor(sku, s.anchorShards)}
		}
	}
	s.emit(Action{Kind: Late, ID: e.id, Request: e.Request, Missing: missing})
	s.removeEntry(e)
}

// firstSKUWithoutBucket is a SKU of an entry that has no bucket here, and gets none with what arrives; empty: there is none.
func (s *Desk) firstSKUWithoutBucket(e *entry) allocator.SKU {
	for ; e.openedCount < len(e.positions); e.openedCount++ {
		q := e.positions[e.openedCount].queue
		if q.pulls.incoming.units == 0 && !s.local.Level(q.sku).Known {
			return q.sku
		}
	}
	return ""
}

func (s *Desk) emit(a Action) { s.actions = append(s.actions, a) }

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

// positionIn is where the entry stands in a line.
func (e *entry) positionIn(q *queue) *position {
	if i, ok := e.positionIndex[q]; ok {
		return &e.positions[i]
	}
	for i := range e.positions {
		if e.positions[i].queue == q {
			return &e.positions[i]
		}
	}
	return nil
}

// isSatisfiable reports whether there are enough units for all needs of the entry, in this shard or others.
// Only then it keeps units from those behind it.
func (e *entry) isSatisfiable() bool {
	return e.shortCount == 0
}

// isCoveredLocally reports whether all units of the entry are here.
func (e *entry) isCoveredLocally() bool {
	return e.localCount == len(e.positions)
}

// setCoveredLocally records whether this shard has the stock for one of the entry's places.
func (e *entry) setCoveredLocally(p *position, covered bool) {
	if covered && !p.coveredLocally {
		e.localCount++
	} else if !covered && p.coveredLocally {
		e.localCount--
	}
	p.coveredLocally = covered
}

// isLongWaiting reports whether the entry still waits for units to come back.
func (e *entry) isLongWaiting(now time.Time) bool { return now.Before(e.WaitUntil) }
