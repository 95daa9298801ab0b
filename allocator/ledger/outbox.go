package ledger

import "stockade/allocator"

// MaxOutbox limits the messages waiting for one destination, to a megabyte each,
// so that an hour's outage of a shard does not fill the others' memory. Beyond
// it transfers and policy changes are refused with CodeOutboxFull. What has left the house is told all the
// same, which is one message for each SKU at most, and so are units that go back because a SKU was deleted, and what was sold ahead.
// Returned shipments are sent regardless of the limit too, one message for each returned line.
const MaxOutbox = 65536

// outboxChunk messages share an allocation of 6 KiB.
const outboxChunk = 256

// outboxEntry is a message in an outbox. Its policy is read from the bucket at
// delivery.
type outboxEntry struct {
	quantity allocator.Quantity // as in a Message
	ticket   uint64
	bucket   uint32
	kind     allocator.MessageKind // 0: units, or without any the policy only
}

// units is how many units the message moves.
func (l *outboxEntry) units() allocator.Quantity {
	if l.kind.Word() {
		return 0
	}
	return l.quantity
}

// outbox holds the messages to one shard that it has not acknowledged, numbered
// acked+1..sent. Entries never change, so a frozen copy can share all memory.
type outbox struct {
	chunks []*[outboxChunk]outboxEntry // the first holds the number acked+1
	sent   uint64
	acked  uint64
}

func (o *outbox) len() int { return int(o.sent - o.acked) }

func (o *outbox) full() bool { return o.len() >= MaxOutbox }

// crowded reports whether messages should wait that can, so that there is room for transfers and policies.
func (o *outbox) crowded() bool { return o.len() >= MaxOutbox/2 }

// toAnchor is the outbox for the shard that anchors a SKU.
func (s *data) toAnchor(b *bucket) *outbox {
	return &s.outboxes[allocator.Anchor(b.sku(), s.cfg.InUse)]
}

// at returns the entry with a number in acked+1..sent.
func (o *outbox) at(seq uint64) outboxEntry {
	return o.chunks[(seq-1)/outboxChunk-o.acked/outboxChunk][(seq-1)%outboxChunk]
}

func (o *outbox) push(l outboxEntry) {
	at := int(o.sent/outboxChunk - o.acked/outboxChunk)
	if at == len(o.chunks) {
		o.chunks = append(o.chunks, new([outboxChunk]outboxEntry))
	}
	o.chunks[at][o.sent%outboxChunk] = l
	o.sent++
}

// pop removes the first entry and returns it.
func (o *outbox) pop() outboxEntry {
	l := o.at(o.acked + 1)
	o.acked++
	if o.acked%outboxChunk == 0 {
		o.chunks = o.chunks[1:]
	}
	return l
}
