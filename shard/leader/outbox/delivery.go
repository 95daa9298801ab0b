// Package outbox decides what a shard sends of its outbox to which other shards,
// and when it sends it again: steps 2 and 4 of a transfer.
//
// It is a step machine: events go in, what to send comes out as data. It reads no
// clock, starts no goroutine and does no I/O, so it can be simulated.
package outbox

import (
	"time"

	"stockade/allocator"
)

const (
	// A destination that did not take its messages is tried again after a pause
	// that doubles between these bounds.
	minPause = 5 * time.Millisecond
	maxPause = 100 * time.Millisecond

	// ackPause is how long what was taken may stay in the outbox, so that the source forgets many
	// messages with one entry of its log.
	ackPause = 100 * time.Millisecond

	// MaxSending is how many TransferIns may be under way to a destination. The next one does not wait for the last, whose
	// log entry takes as long as that of a reservation. More would only pile up before one that does not answer.
	MaxSending = 4
)

// Outbox is what the shard has applied and not delivered. What is not committed
// must never be seen here.
type Outbox interface {
	// Destinations are the shards with messages that are not acknowledged.
	Destinations() []allocator.ShardID
	// Head is the first part of the queue towards one of them, behind a sequence number.
	Head(to allocator.ShardID, after uint64, limit int) allocator.TransferIn
}

// Send is one step towards a destination, to be proposed: TransferIn there, or the
// TransferAck of it at the source. It ends with Taken, Acked or Failed.
type Send struct {
	To      allocator.ShardID
	Ack     bool // Command is for the source, not for To
	Command []byte
}

// A Courier delivers the outbox of a shard while it is led here. For each
// destination MaxSending TransferIns may be under way, and one TransferAck of those
// before. What was not taken is sent again, from the first gap on, which is safe because
// the destination takes each sequence number once. It is not safe for concurrent use.
type Courier struct {
	outbox Outbox
	routes map[allocator.ShardID]*route
}

// route is the state of one destination.
type route struct {
	sending int // TransferIns under way
	acking  bool
	again   bool      // one failed: once none is under way, what was not taken is sent again
	sent    uint64    // the last number that was sent
	taken   uint64    // the destination has everything through this one
	acked   uint64    // and the source has forgotten it through this one
	ackAt   time.Time // when it shall forget the rest; zero: there was none at the last step
	pause   time.Duration
	retryAt time.Time
	failing time.Time // since when deliveries fail; zero: they don't
}

// NewCourier makes the courier of a new leader.
func NewCourier(outbox Outbox) *Courier {
	return &Courier{outbox: outbox, routes: make(map[allocator.ShardID]*route)}
}

// Step gives what is to be sent now, and when to step again if nothing happens
// before; zero: not until something is applied.
func (c *Courier) Step(now time.Time) (sends []Send, next time.Time) {
	for _, to := range c.outbox.Destinations() {
		r := c.routes[to]
		if r == nil {
			r = &route{pause: minPause}
			c.routes[to] = r
		}
		if r.retryAt.After(now) {
			next = earlier(next, r.retryAt)
			continue
		}
		if r.taken > r.acked && !r.acking {
			if r.ackAt.IsZero() {
				r.ackAt = now.Add(ackPause)
			}
			if r.ackAt.After(now) {
				next = earlier(next, r.ackAt)
			} else {
				r.acking, r.ackAt = true, time.Time{}
				ack := allocator.TransferAck{To: to, Through: r.taken}
				sends = append(sends, Send{To: to, Ack: true, Command: ack.AppendTo(nil)})
			}
		}
		if r.again && r.sending == 0 {
			r.again, r.sent = false, r.taken
		}
		for !r.again && r.sending < MaxSending {
			in := c.outbox.Head(to, r.sent, allocator.MaxMessages)
			if len(in.Messages) == 0 {
				break
			}
			r.sending++
			r.sent = in.First + uint64(len(in.Messages)) - 1
			sends = append(sends, Send{To: to, Command: in.AppendTo(nil)})
		}
	}
	return sends, next
}

// earlier is the earlier of two moments, of which the first may be none.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || b.Before(a) {
		return b
	}
	return a
}

// Taken says that a destination has everything through a sequence number.
func (c *Courier) Taken(to allocator.ShardID, through uint64) {
	r := c.routes[to]
	r.sending--
	r.taken = max(r.taken, through)
	r.pause, r.failing = minPause, time.Time{}
}

// Acked says that the source has forgotten what was taken, through a sequence number.
func (c *Courier) Acked(to allocator.ShardID, through uint64) {
	r := c.routes[to]
	r.acking, r.acked = false, max(r.acked, through)
}

// Failed says that nobody knows whether a step was done. What the source has not
// forgotten is sent again. It tells since when steps towards the destination fail,
// and whether that is for long by now. Those that were under way at the same time count as one.
func (c *Courier) Failed(now time.Time, s Send) (since time.Time, long bool) {
	r := c.routes[s.To]
	if r.failing.IsZero() {
		r.failing = now
	}
	if s.Ack {
		r.acking = false
	} else {
		r.sending--
		if r.again {
			return r.failing, false
		}
		r.again, r.taken = true, r.acked
	}
	r.retryAt = now.Add(r.pause)
	long = r.pause == maxPause
	r.pause = min(2*r.pause, maxPause)
	return r.failing, long
}
