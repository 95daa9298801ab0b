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
	minRetryPause = 5 * time.Millisecond
	maxRetryPause = 100 * time.Millisecond

	// ackDelay is how long what was taken may stay in the outbox, so that the source forgets many
	// messages with one entry of its log.
	ackDelay = 100 * time.Millisecond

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
	outbox       Outbox
	destinations map[allocator.ShardID]*destination
}

// destination is the state of one destination.
type destination struct {
	inFlight         int // TransferIns under way
	ackInFlight      bool
	mustResend       bool      // one failed: once none is under way, what was not taken is sent again
	sentThrough      uint64    // the last number that was sent
	deliveredThrough uint64    // the destination has everything through this one
	ackedThrough     uint64    // and the source has forgotten it through this one
	ackAt            time.Time // when it shall forget the rest; zero: there was none at the last step
	retryPause       time.Duration
	retryAt          time.Time
	failingSince     time.Time // since when deliveries fail; zero: they don't
}

// NewCourier makes the courier of a new leader.
func NewCourier(outbox Outbox) *Courier {
	return &Courier{outbox: outbox, destinations: make(map[allocator.ShardID]*destination)}
}

// Step gives what is to be sent now, and when to step again if nothing happens
// before; zero: not until something is applied.
func (s *Courier) Step(now time.Time) (sends []Send, next time.Time) {
	for _, to := range s.outbox.Destinations() {
		dest := s.destinations[to]
		if dest == nil {
			dest = &destination{retryPause: minRetryPause}
			s.destinations[to] = dest
		}
		if dest.retryAt.After(now) {
			next = earlier(next, dest.retryAt)
			continue
		}
		if dest.deliveredThrough > dest.ackedThrough && !dest.ackInFlight {
			if dest.ackAt.IsZero() {
				dest.ackAt = now.Add(ackDelay)
			}
			if dest.ackAt.After(now) {
				next = earlier(next, dest.ackAt)
			} else {
				dest.ackInFlight, dest.ackAt = true, time.Time{}
				ack := allocator.TransferAck{To: to, Through: dest.deliveredThrough}
				sends = append(sends, Send{To: to, Ack: true, Command: ack.AppendTo(nil)})
			}
		}
		if dest.mustResend && dest.inFlight == 0 {
			dest.mustResend, dest.sentThrough = false, dest.deliveredThrough
		}
		for !dest.mustResend && dest.inFlight < MaxSending {
			in := s.outbox.Head(to, dest.sentThrough, allocator.MaxMessages)
			if len(in.Messages) == 0 {
				break
			}
			dest.inFlight++
			dest.sentThrough = in.First + uint64(len(in.Messages)) - 1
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
func (s *Courier) Taken(to allocator.ShardID, through uint64) {
	dest := s.destinations[to]
	dest.inFlight--
	dest.deliveredThrough = max(dest.deliveredThrough, through)
	dest.retryPause, dest.failingSince = minRetryPause, time.Time{}
}

// Acked says that the source has forgotten what was taken, through a sequence number.
func (s *Courier) Acked(to allocator.ShardID, through uint64) {
	dest := s.destinations[to]
	dest.ackInFlight, dest.ackedThrough = false, max(dest.ackedThrough, through)
}

// Failed says that nobody knows whether a step was done. What the source has not
// forgotten is sent again. It tells since when steps towards the destination fail,
// and whether that is for long by now. Those that were under way at the same time count as one.
func (s *Courier) Failed(now time.Time, send Send) (since time.Time, persistent bool) {
	dest := s.destinations[send.To]
	if dest.failingSince.IsZero() {
		dest.failingSince = now
	}
	if send.Ack {
		dest.ackInFlight = false
	} else {
		dest.inFlight--
		if dest.mustResend {
			return dest.failingSince, false
		}
		dest.mustResend, dest.deliveredThrough = true, dest.ackedThrough
	}
	dest.retryAt = now.Add(dest.retryPause)
	persistent = dest.retryPause == maxRetryPause
	dest.retryPause = min(2*dest.retryPause, maxRetryPause)
	return dest.failingSince, persistent
}
