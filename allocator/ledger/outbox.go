package ledger

import "stockade/allocator"

// MaxOutboxMessages limits the messages that wait for one destination shard to about 2 MiB, so that a long outage
// of that shard does not exhaust the memory of the others. When an outbox is full, transfers and policy changes are
// rejected with allocator.CodeOutboxFull.
//
// The following messages are sent regardless of the limit:
//   - shipment reports, with at most one batch per SKU
//   - moved units that go back because their target SKU was deleted
//   - messages about backordered units
//   - returned shipments, with one message per returned line
const MaxOutboxMessages = 65536

// outboxChunkSize is the number of messages that share one memory allocation of 8 KiB.
const outboxChunkSize = 256

// outboxEntry is the stored form of a message in an outbox. The SKU and its policy are read from the bucket when
// the message is delivered.
type outboxEntry struct {
	quantity     allocator.Quantity // See allocator.Message.Quantity.
	ticketOrTime uint64             // A reservation's sequence number, a time, or the source and due time of a move.
	bucket       uint32
	sourceBucket uint32 // The bucket of the source SKU of an allocator.MessageStockMovedAt.
	// Zero means a transfer of units, or only the policy if quantity is zero.
	kind allocator.MessageKind
}

// transferredUnits returns the number of units that the message transfers, which is zero for a notification.
func (e *outboxEntry) transferredUnits() allocator.Quantity {
	if e.kind.IsNotification() {
		return 0
	}
	return e.quantity
}

// outbox contains the messages to one shard that the shard has not acknowledged yet. They have the sequence numbers
// lastAckedSeq+1 to lastQueuedSeq. Entries never change, so a frozen copy can share all memory.
type outbox struct {
	chunks        []*[outboxChunkSize]outboxEntry // The first chunk contains message lastAckedSeq+1.
	lastQueuedSeq uint64
	lastAckedSeq  uint64
}

func (o *outbox) len() int { return int(o.lastQueuedSeq - o.lastAckedSeq) }

func (o *outbox) isFull() bool { return o.len() >= MaxOutboxMessages }

// isHalfFull reports whether the outbox has reached half of its limit. Messages that can wait are then deferred, to
// leave room for transfers and policies.
func (o *outbox) isHalfFull() bool { return o.len() >= MaxOutboxMessages/2 }

// outboxToAnchor returns the outbox for the anchor shard of a bucket's SKU.
func (s *persistentState) outboxToAnchor(b *bucket) *outbox {
	return &s.outboxes[allocator.AnchorShard(b.sku(), s.cfg.InUse)]
}

// at returns the entry with a sequence number from lastAckedSeq+1 to lastQueuedSeq.
func (o *outbox) at(seq uint64) outboxEntry {
	return o.chunks[(seq-1)/outboxChunkSize-o.lastAckedSeq/outboxChunkSize][(seq-1)%outboxChunkSize]
}

func (o *outbox) push(entry outboxEntry) {
	at := int(o.lastQueuedSeq/outboxChunkSize - o.lastAckedSeq/outboxChunkSize)
	if at == len(o.chunks) {
		o.chunks = append(o.chunks, new([outboxChunkSize]outboxEntry))
	}
	o.chunks[at][o.lastQueuedSeq%outboxChunkSize] = entry
	o.lastQueuedSeq++
}

// pop removes the first entry and returns it.
func (o *outbox) pop() outboxEntry {
	entry := o.at(o.lastAckedSeq + 1)
	o.lastAckedSeq++
	if o.lastAckedSeq%outboxChunkSize == 0 {
		o.chunks = o.chunks[1:]
	}
	return entry
}
