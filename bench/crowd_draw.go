package bench

import (
	"context"
	"sync"
	"time"

	"stockade/router/api"
)

const (
	// turnSlot is the precision with which buyers call at their turns. A buyer is never early.
	turnSlot = 10 * time.Millisecond
	// pageDelay is how long a product page takes to show a sellout, because its stock is cached.
	pageDelay = time.Second
	// maxWaitingBuyers limits the generator's memory.
	maxWaitingBuyers = 5_000_000
)

// inDraw returns the call that replaces k in a draw. A buyer first asks for the turn. A draw has no waiting room, so
// visitors read the availability instead of polling for admission or requesting a purchase token.
func inDraw(k call) call {
	if k.op.reserves() {
		return call{op: opTurn, due: k.due}
	}
	return call{op: opAvailability, due: k.due}
}

// timeUntilTurn returns how long a buyer must wait. It uses only the cluster's clock, as a product page should.
func timeUntilTurn(a *api.Availability) time.Duration {
	if a.OpensAt == 0 {
		return 0
	}
	return a.OpensAt.Time().Sub(a.AsOf.Time())
}

// turnQueue holds the buyers of a draw until their turns. It is safe for concurrent use.
type turnQueue struct {
	start time.Time // The time of slot 0.

	mu           sync.Mutex
	buyersBySlot map[int64][]string
	buyerCount   int
	nextSlot     int64
	closesAt     time.Time // From this time, the page shows the sellout, and no buyer calls. It is zero before a sellout.
}

func newTurnQueue(start time.Time) *turnQueue {
	return &turnQueue{start: start, buyersBySlot: make(map[int64][]string)}
}

// add lets a buyer wait for a turn. It returns false if too many buyers are waiting.
func (q *turnQueue) add(buyer string, turn time.Time) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.isClosedLocked(turn) {
		return true
	}
	if q.buyerCount == maxWaitingBuyers {
		return false
	}
	slot := max(q.nextSlot, int64(turn.Sub(q.start)/turnSlot)+1)
	q.buyersBySlot[slot] = append(q.buyersBySlot[slot], buyer)
	q.buyerCount++
	return true
}

// takeNextSlot removes the buyers of the next slot, and returns those who still want to call.
func (q *turnQueue) takeNextSlot() []string {
	q.mu.Lock()
	defer q.mu.Unlock()
	slot := q.nextSlot
	q.nextSlot++
	buyers := q.buyersBySlot[slot]
	delete(q.buyersBySlot, slot)
	q.buyerCount -= len(buyers)
	if q.isClosedLocked(q.start.Add(time.Duration(slot) * turnSlot)) {
		return nil
	}
	return buyers
}

// closeAt keeps the buyers with a turn at or after the given time from calling. Only the first call has an effect.
func (q *turnQueue) closeAt(t time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closesAt.IsZero() {
		q.closesAt = t
	}
}

func (q *turnQueue) isClosedLocked(at time.Time) bool {
	return !q.closesAt.IsZero() && !at.Before(q.closesAt)
}

// followDraw updates the buyers of a draw after a call.
func (c *crowd) followDraw(k call, result callResult) {
	now := time.Now()
	switch {
	case result.outcome == SoldOut:
		c.turns.closeAt(now.Add(pageDelay))
	case k.op == opTurn && result.outcome == Accepted:
		if !c.turns.add(k.buyer, now.Add(result.untilTurn)) {
			c.stats.record(call{op: opReserve, due: now}, callResult{outcome: GaveUp, cause: causeGeneratorBehind}, now)
		}
	}
}

// runTurns starts the reservation of each buyer at the buyer's turn, until the last phase or ctx ends.
func (c *crowd) runTurns(ctx context.Context) {
	for due := c.turns.start; due.Before(c.end) && sleepUntil(ctx, due); due = due.Add(turnSlot) {
		for _, buyer := range c.turns.takeNextSlot() {
			c.startOrDrop(ctx, call{op: opReserve, due: due, buyer: buyer})
		}
	}
}
