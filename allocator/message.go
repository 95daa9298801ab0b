package allocator

// MessageKind is the type of a message between shards.
type MessageKind uint8

const (
	// MessageUnits transfers units. It also carries the SKU's policy, so that the receiver can create a bucket.
	MessageUnits MessageKind = iota + 1
	// MessagePolicy carries only the policy.
	MessagePolicy
	// MessageShipped reports to a SKU's anchor that another shard has shipped units, or that shipped units were
	// returned there.
	MessageShipped
	// MessageBackorderUnitsFormat4 transfers units that can be backordered but are not in stock. From format 5 on,
	// MessageBackorderUnits replaces it.
	MessageBackorderUnitsFormat4
	// MessageWaitlistJoinedOrLeft reports to a SKU's anchor that the reservation in ReservationSeqOrTime has joined the
	// waitlist. A Quantity of zero means that the reservation has left the waitlist.
	MessageWaitlistJoinedOrLeft
	// MessageWaitlistOffer transfers units for the waitlist entry in ReservationSeqOrTime. A Quantity of zero means
	// that the entry will never get an offer.
	MessageWaitlistOffer
	// MessageStockMoved transfers units that were moved from SourceSKU. They move back at BackAt if that is not
	// zero, or immediately if the target SKU has been deleted.
	MessageStockMoved
	// MessageShippedAt is MessageShipped with the time of the shipment in ReservationSeqOrTime.
	MessageShippedAt
	// MessageBackorderUnits transfers units that are not in stock and that the anchor includes in its backorder
	// total. This kind and the following ones exist since format 5.
	MessageBackorderUnits
	// MessageWaitlistBackorderOffer is MessageWaitlistOffer for units that are not in stock.
	MessageWaitlistBackorderOffer
	// MessageBackorderReserved reports to a SKU's anchor that the reservation in ReservationSeqOrTime has reserved
	// backordered units.
	MessageBackorderReserved
	// MessageBackorderSold reports to a SKU's anchor that the reservation in ReservationSeqOrTime was confirmed with
	// backordered units.
	MessageBackorderSold
	// MessageBackorderFilled reports from the anchor that Quantity backordered units of the reservation in
	// ReservationSeqOrTime have arrived.
	MessageBackorderFilled
	// MessageBackorderTotalChanged changes the anchor's backorder total by Quantity. The total counts the units
	// that the anchor has issued although they are not in stock.
	MessageBackorderTotalChanged
	// MessageReleasedUnits is MessageUnits for units that a reservation has just released. This kind and the following
	// ones exist since format 6.
	MessageReleasedUnits
	// MessageReleasedBackorderUnits is MessageBackorderUnits for units that a reservation has just released.
	MessageReleasedBackorderUnits
	// MessageReturnedUnits is MessageUnits for shipped units that were returned. Its ReservationSeqOrTime is the time
	// of the return.
	MessageReturnedUnits
	// MessageStockMovedAt transfers units that have moved from SourceSKU at the time in ReservationSeqOrTime. They never
	// move back. This kind exists since format 13.
	MessageStockMovedAt

	messageKindCount
)

// Valid reports whether this release knows the kind. It accepts zero, which occurs in older snapshots.
func (k MessageKind) Valid() bool { return k < messageKindCount }

// ConcernsBackorders reports whether messages of this kind concern units in the anchor's backorder total.
func (k MessageKind) ConcernsBackorders() bool {
	return k >= MessageBackorderUnits && k <= MessageBackorderTotalChanged || k == MessageReleasedBackorderUnits
}

// IsNotification reports whether messages of this kind carry only information, and neither units nor a policy.
func (k MessageKind) IsNotification() bool {
	return k.ReportsShipment() || k == MessageWaitlistJoinedOrLeft || k >= MessageBackorderReserved && k <= MessageBackorderTotalChanged
}

// ReportsShipment reports whether messages of this kind report shipped units to the anchor.
func (k MessageKind) ReportsShipment() bool { return k == MessageShipped || k == MessageShippedAt }

// CarriesUnassignedUnits reports whether messages of this kind transfer units that are not meant for a particular
// waitlist entry.
func (k MessageKind) CarriesUnassignedUnits() bool {
	return k.CarriesAvailableUnits() || k == MessageStockMoved || k >= MessageReleasedUnits && k <= MessageStockMovedAt
}

// CarriesAvailableUnits reports whether messages of this kind transfer units that were available at the sending
// shard.
func (k MessageKind) CarriesAvailableUnits() bool {
	return k == MessageUnits || k == MessageBackorderUnitsFormat4 || k == MessageBackorderUnits
}

// RequiredRules implements VersionedCommand.
func (c *TransferIn) RequiredRules() (rules RulesVersion) {
	for i := range c.Messages {
		m := &c.Messages[i]
		rules = max(rules, rules6If(m.Kind >= MessageReleasedUnits), rules13If(m.Kind == MessageStockMovedAt), m.Policy.requiredRules())
	}
	return rules
}

// Message is an outbox entry in the form in which it is sent to another shard.
type Message struct {
	Kind MessageKind
	SKU  SKU
	// Quantity is a number of units. It is zero for MessagePolicy. It can be negative only in MessageShipped,
	// MessageShippedAt and MessageBackorderTotalChanged.
	Quantity Quantity
	// Policy is the sender's policy at the time of sending. A notification carries only its Incarnation.
	Policy Policy
	// ReservationSeqOrTime is normally the sequence number of a reservation. For MessageStockMoved it is the
	// Policy.Incarnation of SourceSKU. For MessageShippedAt, MessageReturnedUnits and MessageStockMovedAt it is a time.
	ReservationSeqOrTime uint64
	SourceSKU            SKU
	BackAt               Millis
}

// Outboxes store BackAt as a 32-bit number of seconds, which determines its resolution and its maximum.
const (
	BackAtResolution Millis = 1000
	MaxBackAt        Millis = (1<<32 - 1) * BackAtResolution
)
