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
	// MessageFreed is MessageUnits for units that a reservation has just freed. Since format 6, like those below.
	MessageFreed
	// MessageFreedAhead is MessageAhead for units that a reservation has just freed.
	MessageFreedAhead
	// MessageReturned is MessageUnits for shipped units that came back. Its Ticket is the time of the return.
	MessageReturned

	messageEnd
)

// Valid reports whether this version knows the kind. 0 is that of older snapshots.
func (k MessageKind) Valid() bool { return k < messageEnd }

// Ahead reports whether messages of that kind are about units that the anchor counts as promised.
func (k MessageKind) Ahead() bool {
	return k >= MessageAhead && k <= MessagePromised || k == MessageFreedAhead
}

// Word reports whether messages of that kind only tell something, and have neither units nor a policy.
func (k MessageKind) Word() bool {
	return k.Gone() || k == MessageWaits || k >= MessageHeldAhead && k <= MessagePromised
}

// Gone reports whether messages of that kind tell the anchor what has left the house.
func (k MessageKind) Gone() bool { return k == MessageGone || k == MessageLeft }

// Units reports whether messages of that kind move units.
func (k MessageKind) Units() bool {
	return k.Unsold() || k == MessageMoved || k == MessageFreed || k == MessageFreedAhead || k == MessageReturned
}

// Unsold reports whether messages of that kind move units that were available at the sending shard.
func (k MessageKind) Unsold() bool {
	return k == MessageUnits || k == MessageBackordered || k == MessageAhead
}

// RequiredRules implements Versioned.
func (c *TransferIn) RequiredRules() Rules {
	for i := range c.Messages {
		if c.Messages[i].Kind >= MessageFreed {
			return Rules6
		}
	}
	return 0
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

// The time at which units go back, in messages, are 32 bits of seconds.
const (
	BackAtUnit Millis = 1000
	MaxBackAt  Millis = (1<<32 - 1) * BackAtUnit
)
