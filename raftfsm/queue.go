package raftfsm

import (
	"hash/maphash"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm/outcome"
)

// flowCount is the number of flows among which reservations are distributed by their first
// SKU: enough that few SKUs share one with a popular SKU. Each takes 32 bytes.
const flowCount = 1024

// urgent is the flow of all commands except reservations. It goes first: confirmations,
// cancellations and transfers free resources, and their number is limited by earlier
// reservations.
const urgent = -1

// flowSeed keeps clients from choosing SKUs that share a flow with another one.
var flowSeed = maphash.MakeSeed()

func flowOf(sku allocator.SKU) int {
	if sku == "" {
		return urgent
	}
	return int(maphash.String(flowSeed, string(sku)) % flowCount)
}

// queue holds the items that wait for an entry. Urgent ones go first. Reservations are in
// flows that take turns, so that high demand for one SKU does not delay others (stochastic
// fairness queueing, McKenney 1990). Each flow is first in, first out. The backlog's lock
// guards it.
type queue struct {
	urgent fifo[*Item]
	flows  []fifo[*Item] // allocated with the first item
	turns  fifo[int]     // flows with items, in the order of their turns
	n      int
	bytes  int // of the commands
}

func (q *queue) len() int { return q.n }

// push appends an item to its flow.
func (q *queue) push(it *Item) {
	q.n++
	q.bytes += len(it.Command)
	if it.flow == urgent {
		q.urgent.push(it)
		return
	}
	if q.flows == nil {
		q.flows = make([]fifo[*Item], flowCount)
	}
	f := &q.flows[it.flow]
	if f.len() == 0 {
		q.turns.push(it.flow)
	}
	f.push(it)
}

// ahead is the most items that go before the next one of a flow: the urgent ones, and per
// turn one of every other flow.
func (q *queue) ahead(flow int) int {
	if flow == urgent || q.flows == nil {
		return q.urgent.len()
	}
	own, flows := q.flows[flow].len(), q.turns.len()
	if own == 0 {
		flows++
	}
	return q.urgent.len() + min(q.n-q.urgent.len(), (own+1)*flows-1)
}

// pop takes items for an entry within the limits, but at least one if there is any. Items
// past their deadline are returned as late and don't count.
func (q *queue) pop(l *Limits, now time.Time) (batch, late []*Item) {
	size := 0
	for q.n > 0 && len(batch) < l.MaxBatchCommands {
		it := q.first()
		if it.late(now) {
			late = append(late, q.shift())
			continue
		}
		size += entryPrefixLen + len(it.Command)
		if size > l.MaxBatchBytes && len(batch) > 0 {
			break
		}
		if batch == nil {
			batch = make([]*Item, 0, min(q.n, l.MaxBatchCommands))
		}
		batch = append(batch, q.shift())
	}
	return batch, late
}

// first returns the next item. The queue must not be empty.
func (q *queue) first() *Item {
	if q.urgent.len() > 0 {
		return q.urgent.first()
	}
	return q.flows[q.turns.first()].first()
}

// shift removes the next item. Its flow goes to the end of the turns.
func (q *queue) shift() (it *Item) {
	if q.urgent.len() > 0 {
		it = q.urgent.shift()
	} else {
		flow := q.turns.shift()
		it = q.flows[flow].shift()
		if q.flows[flow].len() > 0 {
			q.turns.push(flow)
		}
	}
	q.n--
	q.bytes -= len(it.Command)
	return it
}

// expire removes the items past their deadline. earliest is the first deadline of the
// others, zero if none has one.
func (q *queue) expire(now time.Time) (late []*Item, earliest time.Time) {
	keep := func(it *Item) bool {
		if it.late(now) {
			late = append(late, it)
			q.n--
			q.bytes -= len(it.Command)
			return false
		}
		earliest = earlier(earliest, it.Deadline)
		return true
	}
	q.urgent.filter(keep)
	q.turns.filter(func(flow int) bool {
		q.flows[flow].filter(keep)
		return q.flows[flow].len() > 0
	})
	return late, earliest
}

// drain removes everything.
func (q *queue) drain() []*Item {
	all := make([]*Item, 0, q.n)
	for q.n > 0 {
		all = append(all, q.shift())
	}
	*q = queue{}
	return all
}

// late reports whether the item's deadline has passed.
func (it *Item) late(now time.Time) bool {
	return !it.Deadline.IsZero() && !now.Before(it.Deadline)
}

// earlier returns the earlier of two deadlines; zero means none.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// fifoKept is the largest array that an empty fifo keeps, so that flows that were long once
// don't keep their memory.
const fifoKept = 1024

// fifo is a queue in a slice. It clears removed items for the garbage collector.
type fifo[T any] struct {
	items []T // from head on
	head  int
}

func (f *fifo[T]) len() int { return len(f.items) - f.head }

func (f *fifo[T]) first() T { return f.items[f.head] }

func (f *fifo[T]) push(v T) {
	// Only if half of the array is free: otherwise it would be moved for each item.
	if len(f.items) == cap(f.items) && f.head > len(f.items)/2 {
		f.compact()
	}
	f.items = append(f.items, v)
}

func (f *fifo[T]) shift() T {
	var none T
	v := f.items[f.head]
	f.items[f.head] = none
	f.head++
	if f.head == len(f.items) {
		f.items, f.head = f.items[:0], 0
		if cap(f.items) > fifoKept {
			f.items = nil
		}
	}
	return v
}

func (f *fifo[T]) filter(keep func(T) bool) {
	f.compact()
	kept := f.items[:0]
	for _, v := range f.items {
		if keep(v) {
			kept = append(kept, v)
		}
	}
	clear(f.items[len(kept):])
	f.items = kept
}

// compact moves the items to the front of their array.
func (f *fifo[T]) compact() {
	n := copy(f.items, f.items[f.head:])
	clear(f.items[n:])
	f.items, f.head = f.items[:n], 0
}

// previews lends the memory that reading a command takes.
var previews = sync.Pool{New: func() any { return new(ledger.Preview) }}

// inspect finds out the item's flow, and whether its command may enter the log. An invalid one
// would stop every replica that applies it, and so would an audit with a wrong hash: only
// the leader itself makes audits.
func (it *Item) inspect() {
	preview := previews.Get().(*ledger.Preview)
	defer previews.Put(preview)
	sku, err := preview.Inspect(it.Command)
	if err != nil || allocator.Kind(it.Command[0]) == allocator.KindAudit {
		it.refused = outcome.Invalid
		return
	}
	it.flow = flowOf(sku)
}
