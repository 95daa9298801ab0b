package raftfsm

import "stockade/allocator"

// A command on a cart of more than allocator.MaxLinesFormat5 lines takes as long as many ordinary commands, and all
// commands of an entry wait for the whole entry. Such commands therefore have their own flow, which gets a limited
// share of the log:
//
//   - An entry has at most maxLargeCartWeightPerEntry of them.
//   - While other commands are queued, only every second entry has any. An ordinary command waits for the entry in
//     flight and for its own entry, so it waits for large carts at most once.
//   - They may fill only a part of the queue, and their own throughput decides whether more are admitted.

// largeCartFlow is the flow of all commands whose weight is above one.
const largeCartFlow = -2

// maxLargeCartWeightPerEntry allows one cart of the maximum size in an entry, or several smaller ones.
var maxLargeCartWeightPerEntry = allocator.CartWeight(allocator.MaxLines)

// largeCartQueueDivisor sets the part of Limits.MaxQueueBytes that commands on large carts may use.
const largeCartQueueDivisor = 2

// largeCartTotals describes the items from largeCartFlow in one entry.
type largeCartTotals struct{ count, weight int }

// largeCartQueue is a queue of items with their totals.
type largeCartQueue struct {
	items  fifo[*Item]
	weight int
	bytes  int
}

func (q *largeCartQueue) push(item *Item) {
	q.items.push(item)
	q.weight += item.weight
	q.bytes += len(item.Command)
}

// subtract updates the totals for an item that has been removed from items.
func (q *largeCartQueue) subtract(item *Item) {
	q.weight -= item.weight
	q.bytes -= len(item.Command)
}

// hasItemUpTo reports whether the next item has at most the given weight.
func (q *largeCartQueue) hasItemUpTo(weight int) bool {
	return q.items.len() > 0 && q.items.peek().weight <= weight
}

// cartOf returns the length of a command's longest list of lines, and the existing reservation that the command
// concerns. Each is zero if the command has none.
func cartOf(command allocator.Command) (lines int, id allocator.ReservationID) {
	switch c := command.(type) {
	case *allocator.Reserve:
		return max(len(c.Lines), len(c.Bundles)), id
	case *allocator.ReenterOrder:
		return len(c.Lines), id
	case *allocator.Change:
		return max(len(c.Lines), len(c.Bundles)), c.ID
	case *allocator.Exchange:
		return max(len(c.Lines), len(c.RemovedLines), len(c.Bundles)), c.ID
	case *allocator.Confirm:
		return len(c.Lines), c.ID
	case *allocator.Return:
		return len(c.Lines), c.ID
	case *allocator.Ship:
		return len(c.Lines), c.ID
	case *allocator.CancelShipment:
		return len(c.Lines), c.ID
	case *allocator.Cancel:
		return 0, c.ID
	case *allocator.Extend:
		return 0, c.ID
	}
	return 0, id
}

// cartWeigher returns allocator.CartWeight for the lines of an existing reservation.
type cartWeigher func(allocator.ReservationID) int

// reweigh raises the weight of the item that peek has returned to that of the reservation that it concerns, and reports
// whether the weight changed. A short command, such as a confirmation without lines, still processes and returns the
// whole cart. Submit cannot look the reservation up, because it must not wait for the state machine.
func (q *fairQueue) reweigh(item *Item, weigh cartWeigher) (changed bool) {
	if item.reservation.Seq == 0 {
		return false
	}
	weight := weigh(item.reservation)
	if weight <= item.weight {
		return false
	}
	q.pop(item.flow)
	item.weight = weight
	item.flow = largeCartFlow
	q.push(item)
	return true
}

// isOverloadedForLargeCart reports whether an item in largeCartFlow does not fit into that flow's part of the queue, or
// is new demand that would wait too long. The caller holds mu.
func (s *pendingSet) isOverloadedForLargeCart(item *Item) bool {
	large := &s.queue.largeCarts
	if large.items.len() > 0 && large.bytes+len(item.Command) > s.limits.MaxQueueBytes/largeCartQueueDivisor {
		return true
	}
	isUrgent := allocator.CommandClass(item.Command).IsUrgent()
	if isUrgent || large.weight < s.limits.MaxBatchCommands/alwaysAdmittedBatchDivisor {
		return false
	}
	if s.largeCartThroughput.estimateWait(large.weight) > s.limits.MaxQueueWait {
		return true
	}
	// The entry in flight and the item's own entry must be committed too.
	return item.wouldMissDeadline(s.largeCartThroughput.estimateWait(large.weight + 2*maxLargeCartWeightPerEntry))
}
