package outbox

import (
	"slices"
	"testing"
	"time"

	"stockade/allocator"
)

// fakeOutbox has one message for each of some shards.
type fakeOutbox map[allocator.ShardID]uint64 // the sequence number of the message

func (o fakeOutbox) Destinations() (to []allocator.ShardID) {
	for shard := range o {
		to = append(to, shard)
	}
	slices.Sort(to)
	return to
}

func (o fakeOutbox) MessagesAfter(to allocator.ShardID, after uint64, _ int) allocator.TransferIn {
	if o[to] <= after {
		return allocator.TransferIn{}
	}
	return allocator.TransferIn{From: 9, FirstSeq: o[to], Messages: []allocator.Message{{SKU: "a", Quantity: 1}}}
}

// destinationsOf lists the destination shards of proposals. Acknowledgements appear as negative numbers.
func destinationsOf(sends []Proposal) (to []int) {
	for _, s := range sends {
		if s.IsAck {
			to = append(to, -int(s.To))
		} else {
			to = append(to, int(s.To))
		}
	}
	return to
}

// TestMessagesArePipelined checks that messages are sent while earlier ones are in flight, up to
// MaxInFlightPerDestination. One delayed acknowledgement must then remove them all.
func TestMessagesArePipelined(t *testing.T) {
	now := time.UnixMilli(1_000_000)
	box := fakeOutbox{1: 1, 2: 7, 3: 0}
	c := NewSender(box)
	var due time.Time
	step := func(want ...int) {
		t.Helper()
		sends, next := c.Step(now)
		if got := destinationsOf(sends); !slices.Equal(got, want) || next != due {
			t.Fatalf("Step sent to %v and is next due at %v, want %v and %v", got, next, want, due)
		}
	}
	step(1, 2)
	step()
	for box[2] < 7+MaxInFlightPerDestination-1 {
		box[2]++
		step(2)
	}
	box[2]++
	step()
	c.OnDelivered(2, 7)
	due = now.Add(ackDelay)
	step(2)
	now = now.Add(ackDelay / 2)
	c.OnDelivered(2, box[2])
	step()
	now, due = due, time.Time{}
	step(-2)
	through := box[2]
	box[2]++
	step(2)
	c.OnDelivered(2, box[2])
	step() // Only one acknowledgement is in flight at a time.
	c.OnAckApplied(2, through)
	due = now.Add(ackDelay)
	step()
}

// TestUnacknowledgedMessagesAreResent checks that, after a failure, resending starts from the last acknowledged
// message once nothing is in flight. Deliveries that fail together count as one failure.
func TestUnacknowledgedMessagesAreResent(t *testing.T) {
	now := time.UnixMilli(1_000_000)
	box := fakeOutbox{1: 5}
	c := NewSender(box)
	c.Step(now)
	c.OnDelivered(1, 5)
	var gap []Proposal
	for box[1] = 6; box[1] < 8; box[1]++ {
		sends, _ := c.Step(now)
		gap = append(gap, sends...)
	}
	box[1] = 5
	c.OnFailed(now, gap[0])
	now = now.Add(minRetryPause)
	if sends, _ := c.Step(now); len(sends) != 0 {
		t.Errorf("Step sent to %v while a delivery was in flight, want nothing", destinationsOf(sends))
	}
	c.OnFailed(now, gap[1])
	if sends, _ := c.Step(now); len(sends) != 1 || sends[0].IsAck {
		t.Errorf("after both failures, Step sent to %v, want one delivery", destinationsOf(sends))
	}
}

// TestRetryPauseGrows checks that the pause doubles up to its maximum while deliveries fail, and that one success
// resets the start of the failures.
func TestRetryPauseGrows(t *testing.T) {
	began := time.UnixMilli(1_000_000)
	now := began
	c := NewSender(fakeOutbox{1: 1})
	var pauses []time.Duration
	for range 8 {
		if sends, _ := c.Step(now); len(sends) != 1 {
			t.Fatalf("after %v, Step sent to %v, want one retry", now.Sub(began), destinationsOf(sends))
		}
		since, persistent := c.OnFailed(now, Proposal{To: 1})
		if since != began || persistent != (len(pauses) >= 5) {
			t.Errorf("after the pauses %v, the failures began at %v and persistent is %v, want 0s and true from the sixth failure on",
				pauses, since.Sub(began), persistent)
		}
		sends, next := c.Step(now)
		if len(sends) != 0 {
			t.Errorf("Step sent to %v right after a failure, want a pause", destinationsOf(sends))
		}
		pauses = append(pauses, next.Sub(now))
		now = next
	}
	ms := time.Millisecond
	if want := []time.Duration{5 * ms, 10 * ms, 20 * ms, 40 * ms, 80 * ms, 100 * ms, 100 * ms, 100 * ms}; !slices.Equal(pauses, want) {
		t.Errorf("the pauses are %v, want %v", pauses, want)
	}
	c.Step(now)
	c.OnDelivered(1, 1)
	if since, _ := c.OnFailed(now, Proposal{To: 1}); since != now {
		t.Errorf("after a success, the failures began at %v, want the time of the next failure", since)
	}
}
