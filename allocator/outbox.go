package allocator

// MessageKind is what a message between shards does.
type MessageKind uint8

const (
	// MessageUnits moves units and carries the policy, which opens the bucket.
	MessageUnits MessageKind = iota + 1
	// MessagePolicy carries the policy only.
	MessagePolicy
	// MessageGone tells a SKU's anchor that units have left the house elsewhere, or have come back there.
	MessageGone
	// MessageBackordered is MessageUnits for units that are not there yet.
	MessageBackordered
	// MessageWaits tells a SKU's anchor that the reservation with Ticket waits for units, or with 0 that it does not any more.
	MessageWaits
	// MessageOffer is MessageUnits for the reservation with Ticket, which has waited. With 0 units there will be none.
	MessageOffer
	// MessageMoved is MessageUnits for units that were those of From, and go back there at BackAt if that is not 0, or at once if
	// there is no such SKU any more.
	MessageMoved
	// MessageLeft is MessageGone with the time when that happened, the Ticket.
	MessageLeft
	// MessageAhead is MessageBackordered for units that the anchor counts as promised. Since format 5, like those below.
	MessageAhead
	// MessageOfferAhead is MessageOffer for such units.
	MessageOfferAhead
	// MessageHeldAhead tells a SKU's anchor that the reservation with Ticket holds units that have not come.
	MessageHeldAhead
	// MessageSoldAhead is the same when it is sold.
	MessageSoldAhead
	// MessageCame is the anchor's answer: so many of them have come.
	MessageCame
	// MessagePromised changes what a SKU's anchor counts as promised.
	MessagePromised

	messageEnd
)

// ahead reports whether messages of that kind are about units that the anchor counts as promised.
func (k MessageKind) ahead() bool { return k >= MessageAhead }

// word reports whether messages of that kind only tell something, and have neither units nor a policy.
func (k MessageKind) word() bool { return k.gone() || k == MessageWaits || k >= MessageHeldAhead }

// gone reports whether messages of that kind tell the anchor what has left the house.
func (k MessageKind) gone() bool { return k == MessageGone || k == MessageLeft }

// Units reports whether messages of that kind move units.
func (k MessageKind) Units() bool {
	return k == MessageUnits || k == MessageBackordered || k == MessageAhead || k == MessageMoved
}

// Message is an outbox entry as it is delivered.
type Message struct {
	Kind     MessageKind
	SKU      SKU
	Quantity Quantity // units; 0 for MessagePolicy; negative when units came back
	Policy   Policy   // the sender's, at the time of delivery; of a word only Born
	Ticket   uint64   // the sequence number of a reservation; of a MessageMoved the Policy.Born of From
	From     SKU
	BackAt   Millis
}

// MaxOutbox limits the messages waiting for one destination, to a megabyte each,
// so that an hour's outage of a shard does not fill the others' memory. Beyond
// it transfers and policy changes are refused with CodeOutboxFull. What has left the house is told all the
// same, which is one message for each SKU at most, and so are units that go back because a SKU was deleted, and what was sold ahead.
const MaxOutbox = 65536

// outboxChunk messages share an allocation of 6 KiB.
const outboxChunk = 256

// outboxEntry is a message in an outbox. Its policy is read from the bucket at
// delivery.
type outboxEntry struct {
	quantity Quantity // as in a Message
	ticket   uint64
	bucket   uint32
	kind     MessageKind // 0: units, or without any the policy only
}

// units is how many units the message moves.
func (l *outboxEntry) units() Quantity {
	if l.kind.word() {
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
func (s *data) toAnchor(b *bucket) *outbox { return &s.outboxes[Anchor(b.sku(), s.cfg.InUse)] }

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
