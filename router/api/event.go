package api

// HeaderReservedStream is the request header with which an event stream claims one of the slots that each node reserves
// for exporters. Its value is "true".
const HeaderReservedStream = "X-Reserved-Stream"

// HeaderIncludeReceipts is the request header with which an event stream asks for the orders that are past the retention
// period, after each snapshot. Its value is "true". See [EventData.FromReceipt].
const HeaderIncludeReceipts = "X-Include-Receipts"

// EventType identifies the kind of an [Event].
type EventType string

// These constants are the event types. A stream that starts with a snapshot of the current state reports that
// state with EventReservation and EventSKU.
const (
	// EventReserved reports that units were reserved.
	EventReserved EventType = "reservation.reserved"
	// EventConfirmed reports that a reservation was confirmed.
	EventConfirmed EventType = "reservation.confirmed"
	// EventCanceled reports that a reservation was canceled.
	EventCanceled EventType = "reservation.canceled"
	// EventExpired reports that a reservation expired.
	EventExpired EventType = "reservation.expired"
	// EventExtended reports that a reservation was extended.
	EventExtended EventType = "reservation.extended"
	// EventChanged reports that a reservation's lines, buyer, reference or TTL were changed.
	EventChanged EventType = "reservation.changed"
	// EventReturned reports that units of a confirmed reservation were returned.
	EventReturned EventType = "reservation.returned"
	// EventReturnedLate reports a return after the retention period. See [EventData].
	EventReturnedLate EventType = "reservation.returned_late"
	// EventShipped reports that units of a confirmed reservation were shipped.
	EventShipped EventType = "reservation.shipped"
	// EventShippedLate reports a shipment after the retention period. The event has a [Receipt].
	EventShippedLate EventType = "reservation.shipped_late"
	// EventShipmentCanceled reports that shipped units count as unshipped again. The event has a [Receipt], whose
	// Lines lists these units.
	EventShipmentCanceled EventType = "reservation.shipment_canceled"
	// EventReady reports that the last backordered unit of a confirmed reservation has arrived. The event has a
	// [Receipt].
	EventReady EventType = "reservation.ready"
	// EventExchanged reports that units of a confirmed reservation were exchanged. The event has a [Receipt].
	EventExchanged EventType = "reservation.exchanged"
	// EventWaiting reports that a buyer joined a waitlist.
	EventWaiting EventType = "reservation.waiting"
	// EventOffered reports that units were reserved for a waitlist entry.
	EventOffered EventType = "reservation.offered"
	// EventUnlisted reports that a waitlist entry was canceled or expired before it received an offer.
	EventUnlisted EventType = "reservation.unlisted"
	// EventReservation reports the current state of a reservation in a snapshot. It is not a change.
	EventReservation EventType = "reservation.present"
	// EventBuyerErased reports that a buyer's personal data was erased.
	EventBuyerErased EventType = "buyer.erased"
	// EventSKUCreated reports that a SKU was created.
	EventSKUCreated EventType = "sku.created"
	// EventSKUChanged reports that a SKU's policy was changed, or that the SKU was paused or resumed.
	EventSKUChanged EventType = "sku.changed"
	// EventRestocked reports a restock.
	EventRestocked EventType = "sku.restocked"
	// EventAdjusted reports a stock adjustment.
	EventAdjusted EventType = "sku.adjusted"
	// EventSKUShipped reports that sold units left the warehouse, or that shipped units came back.
	EventSKUShipped EventType = "sku.shipped"
	// EventShippedByTime reports that a shard has applied the [ShipmentByTime] in [EventData.Shipment]. The affected
	// reservations have no events of their own.
	EventShippedByTime EventType = "shipment.by_time"
	// EventCounted reports an inventory count. Without a Reference, it can also reverse a stock movement that
	// was reported late and that a count had already included.
	EventCounted EventType = "sku.counted"
	// EventSKUDeleted reports that a SKU was deleted.
	EventSKUDeleted EventType = "sku.deleted"
	// EventSKULow reports that a SKU has reached its low-stock threshold, [Policy.LowAt].
	EventSKULow EventType = "sku.low"
	// EventSKUSoldOut reports that a SKU has no available or reserved units left.
	EventSKUSoldOut EventType = "sku.sold_out"
	// EventSKUBack reports that a sold-out SKU has units again.
	EventSKUBack EventType = "sku.back"
	// EventMoved reports that units were moved to or from another SKU.
	EventMoved EventType = "sku.moved"
	// EventSKU reports the current state of a SKU in a snapshot. It is not a change.
	EventSKU EventType = "sku.present"
)

// Event describes a change to a reservation, or to the stock or policy of a SKU. An Event without a Type
// is a checkpoint, which reports the position of the stream.
type Event struct {
	// Cursor is the position in the stream after this event. Use it to resume the stream. It is empty in
	// webhooks.
	Cursor string `json:"cursor,omitempty"`
	// ID is the unique ID of the event. It is the same for every reader and on every node, and is never reused,
	// even after a restore from a backup. In a webhook, an [EventConfirmed] has the ID of its order instead, which a
	// restore does not change.
	ID string `json:"id,omitempty"`
	// Type is the type of the event. It is empty in a checkpoint.
	Type EventType `json:"type,omitempty"`
	// Timestamp is the time when the change took place.
	Timestamp Time `json:"timestamp,omitzero"`
	// Data is the reservation, SKU or buyer that the event is about.
	Data EventData `json:"data,omitzero"`
	// Truncated reports whether the lists of lines in Data were cut to the first 32 SKUs, to keep the event
	// within 60 KiB. It is never set in a stream that was requested with the parameter full=true.
	Truncated bool `json:"truncated,omitzero"`
	// BehindSince is set in a checkpoint if the stream is not up to date. Events from this time on may not have been
	// sent yet.
	BehindSince Time `json:"behind_since,omitzero"`
	// Stalled is set in a checkpoint if the stream cannot read a shard. That shard's unsent events can be older than
	// BehindSince.
	Stalled bool `json:"stalled,omitzero"`
}

// EventData contains the subject of an event, in its state after the change. The type of the event determines
// which fields are set.
type EventData struct {
	// Reservation is the reservation after the change. For [EventReturnedLate], only ID, Status and Lines are
	// meaningful, and Lines lists the units of this return.
	Reservation *Reservation `json:"reservation,omitempty"`
	// Receipt is set for [EventReady], [EventExchanged], [EventShippedLate], [EventReturnedLate] and
	// [EventShipmentCanceled].
	Receipt *Receipt `json:"receipt,omitempty"`
	// SKU is the SKU after the change. It is set for event types that start with "sku.".
	SKU *SKUSummary `json:"sku,omitempty"`
	// BuyerID is the buyer of an [EventBuyerErased]. Erase this buyer from your own systems too. One erasure can
	// emit several events.
	BuyerID string `json:"buyer_id,omitempty"`
	// Change is the number of units that were added, or a negative number for units that were removed.
	Change int64 `json:"change,omitzero"`
	// Left is the sum of the available and reserved units, for [EventSKULow] and [EventSKUBack].
	Left int64 `json:"left,omitzero"`
	// Reference is the reference of a restock, the reason for an adjustment or inventory count, or the other SKU
	// of a move.
	Reference string `json:"reference,omitempty"`
	// Shipment is set for [EventShippedByTime].
	Shipment *ShipmentByTime `json:"shipment,omitempty"`
	// FromReceipt is set in an [EventReservation] for an order that is past the retention period. Reservation then has no
	// BuyerID or Reference, and its ExpiresAt and EndedAt are the approximate time of the sale.
	FromReceipt bool `json:"from_receipt,omitzero"`
	// FirstID is set in the [EventConfirmed] of an order that was re-entered after a restore. It is the reservation ID
	// under which the order was first confirmed. An exporter also sets it in the order's [EventReservation].
	FirstID string `json:"first_id,omitempty"`
	// FromBackup is set if Reservation is expired or canceled, and comes from a restored backup. The buyer may have paid
	// for that reservation after the backup. Webhooks do not receive these events.
	FromBackup bool `json:"from_backup,omitzero"`
}

// Receipt is the compact record of a confirmed reservation, which remains after the retention period.
type Receipt struct {
	// ID is the ID of the reservation.
	ID string `json:"id"`
	// Lines lists the units of this shipment, canceled shipment or return. For [EventReady] and [EventExchanged],
	// it lists all sold units.
	Lines []Line `json:"lines"`
	// Shipped lists the total units that have been shipped, if they are still known.
	Shipped []Line `json:"shipped,omitempty"`
	// Returned lists the total units that have been returned, if they are still known.
	Returned []Line `json:"returned,omitempty"`
	// Unshipped lists the units of the whole order that are left to ship, including backordered units. It is empty
	// but not nil if no units are left to ship. It is nil if the units are unknown.
	Unshipped []Line `json:"unshipped,omitzero"`
	// Backordered lists the units that have not arrived yet.
	Backordered []Line `json:"backordered,omitempty"`
	// ReadyAt is the time when the last backordered unit arrived.
	ReadyAt Time `json:"ready_at,omitzero"`
}

// ShipmentByTime says that the units of a SKU that were sold before a cutoff count as shipped.
type ShipmentByTime struct {
	// SKU is the SKU that has shipped.
	SKU string `json:"sku"`
	// SoldBefore is the cutoff.
	SoldBefore Time `json:"sold_before"`
}
