package outbox

import (
	"slices"
	"testing"
	"time"

	"stockade/allocator"
)

// fakeOutbox has one message to each of some shards.
type fakeOutbox map[allocator.ShardID]uint64 // first sequence number

func (o fakeOutbox) Destinations() (to []allocator.ShardID) {
	for shard := range o {
		to = append(to, shard)
	}
	slices.Sort(to)
	return to
}

func (o fakeOutbox) Head(to allocator.ShardID, after uint64, _ int) allocator.TransferIn {
	if o[to] <= after {
		return allocator.TransferIn{}
	}
	return allocator.TransferIn{From: 9, First: o[to], Messages: []allocator.Message{{SKU: "a", Quantity: 1}}}
}

// destinationsOf lists where the sends go, acknowledgements as negative numbers.
func destinationsOf(sends []Send) (to []int) {
	for _, s := range sends {
		if s.Ack {
			to = append(to, -int(s.To))
		} else {
			to = append(to, int(s.To))
		}
	}
	return to
}

// TestMessagesArePipelined: a message goes out while the last is under way, up to a bound. The source forgets
// them a while later, all at once.
func TestMessagesArePipelined(t *testing.T) {
	now := time.UnixMilli(1_000_000)
	box := fakeOutbox{1: 1, 2: 7, 3: 0}
	c := NewCourier(box)
	var due time.Time
	step := func(want ...int) {
		t.Helper()
		sends, next := c.Step(now)
		if got := destinationsOf(sends); !slices.Equal(got, want) || next != due {
			t.Fatalf("sends %v, next at %v; want %v, and %v", got, next, want, due)
		}
	}
	step(1, 2)
	step()
	for box[2] < 7+MaxSending-1 {
		box[2]++
		step(2)
	}
	box[2]++
	step()
	c.Taken(2, 7)
	due = now.Add(ackDelay)
	step(2)
	now = now.Add(ackDelay / 2)
	c.Taken(2, box[2])
	step()
	now, due = due, time.Time{}
	step(-2)
	through := box[2]
	box[2]++
	step(2)
	c.Taken(2, box[2])
	step() // one acknowledgement at a time
	c.Acked(2, through)
	due = now.Add(ackDelay)
	step()
}

// TestUnacknowledgedMessagesAreResent: what was taken and not forgotten is sent again after a failure, in case it was not, once nothing else is
// under way. What fails together is one failure.
func TestUnacknowledgedMessagesAreResent(t *testing.T) {
	now := time.UnixMilli(1_000_000)
	box := fakeOutbox{1: 5}
	c := NewCourier(box)
	c.Step(now)
	c.Taken(1, 5)
	var gap []Send
	for box[1] = 6; box[1] < 8; box[1]++ {
		sends, _ := c.Step(now)
		gap = append(gap, sends...)
	}
	box[1] = 5
	c.Failed(now, gap[0])
	now = now.Add(minRetryPause)
	if sends, _ := c.Step(now); len(sends) != 0 {
		t.Errorf("sends %v before the other step has ended", destinationsOf(sends))
	}
	c.Failed(now, gap[1])
	if sends, _ := c.Step(now); len(sends) != 1 || sends[0].Ack {
		t.Errorf("sends %v", destinationsOf(sends))
	}
}

// TestRetryPauseGrows while nobody takes what is sent, up to a bound; since when that is
// so is told, and one success forgets it.
func TestRetryPauseGrows(t *testing.T) {
	began := time.UnixMilli(1_000_000)
	now := began
	c := NewCourier(fakeOutbox{1: 1})
	var pauses []time.Duration
	for range 8 {
		if sends, _ := c.Step(now); len(sends) != 1 {
			t.Fatalf("%v: sends %v", now.Sub(began), destinationsOf(sends))
		}
		since, persistent := c.Failed(now, Send{To: 1})
		if since != began || persistent != (len(pauses) >= 5) {
			t.Errorf("after %v: failing since %v, for long: %v", pauses, since.Sub(began), persistent)
		}
		sends, next := c.Step(now)
		if len(sends) != 0 {
			t.Errorf("sends %v at once", destinationsOf(sends))
		}
		pauses = append(pauses, next.Sub(now))
		now = next
	}
	ms := time.Millisecond
	if want := []time.Duration{5 * ms, 10 * ms, 20 * ms, 40 * ms, 80 * ms, 100 * ms, 100 * ms, 100 * ms}; !slices.Equal(pauses, want) {
		t.Errorf("pauses %v, want %v", pauses, want)
	}
	c.Step(now)
	c.Taken(1, 1)
	if since, _ := c.Failed(now, Send{To: 1}); since != now {
		t.Errorf("it fails since %v, want now", since)
	}
}
