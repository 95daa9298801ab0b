package api

// EventType says what happened.
type EventType string

// The types of events. After EventReservation and EventSKU nothing has happened: they tell of what there
// is, to readers who begin with the present.
const (
	EventReserved     EventType = "reservation.reserved"
	EventConfirmed    EventType = "reservation.confirmed"
	EventCanceled     EventType = "reservation.canceled"
	EventExpired      EventType = "reservation.expired"
	EventExtended     EventType = "reservation.extended"
	EventChanged      EventType = "reservation.changed" // its lines, buyer, reference or time
	EventReturned     EventType = "reservation.returned"
	EventReturnedLate EventType = "reservation.returned_late" // see EventData
	EventShipped      EventType = "reservation.shipped"
	EventShippedLate  EventType = "reservation.shipped_late" // see EventData
	EventReady        EventType = "reservation.ready"        // it was sold ahead, and its last unit has come; it has a Receipt
	EventExchanged    EventType = "reservation.exchanged"    // it is sold, and has other units; it has a Receipt
	EventWaiting      EventType = "reservation.waiting"      // on a waiting list
	EventOffered      EventType = "reservation.offered"      // units have come for one that was waiting, which holds them now
	EventUnlisted     EventType = "reservation.unlisted"     // it was waiting, and has ended before any units came
	EventReservation  EventType = "reservation.present"
	EventBuyerErased  EventType = "buyer.erased" // see EventData
	EventSKUCreated   EventType = "sku.created"
	EventSKUChanged   EventType = "sku.changed" // its policy, or it was paused or resumed
	EventRestocked    EventType = "sku.restocked"
	EventAdjusted     EventType = "sku.adjusted"
	EventSKUShipped   EventType = "sku.shipped" // units have left the house, or have come back
	EventCounted      EventType = "sku.counted"
	EventSKUDeleted   EventType = "sku.deleted"
	EventSKULow       EventType = "sku.low"
	EventSKUSoldOut   EventType = "sku.sold_out"
	EventSKUBack      EventType = "sku.back"  // after it was sold out
	EventMoved        EventType = "sku.moved" // to another SKU, or from one
	EventSKU          EventType = "sku.present"
)

// Event is a change of a reservation, or of a SKU's stock or policy.
type Event struct {
	// Cursor stands for the place behind this event in the whole stream. A line that has nothing else
	// only tells how far the stream is.
	Cursor    string    `json:"cursor,omitempty"`
	ID        string    `json:"id,omitempty"` // the same whenever and wherever the event is read
	Type      EventType `json:"type,omitempty"`
	Timestamp Time      `json:"timestamp,omitzero"`
	Data      EventData `json:"data,omitzero"`
}

// EventData is what changed, as it is after the change: a reservation or a SKU. After the retention
// nothing is known of a reservation but a Receipt. A return then has a Reservation too, whose Lines are the units
// that were returned now, and which has nothing else but the id.
type EventData struct {
	Reservation *Reservation `json:"reservation,omitempty"`
	Receipt     *Receipt     `json:"receipt,omitempty"`
	SKU         *SKUSummary  `json:"sku,omitempty"`
	BuyerID     string       `json:"buyer_id,omitempty"`  // who was erased: forget him too. There may be several such events
	Change      int64        `json:"change,omitzero"`     // units that came in, or went if negative
	Left        int64        `json:"left,omitzero"`       // units that are not sold, when a SKU runs low or is back
	Reference   string       `json:"reference,omitempty"` // of a restock, the reason of an adjustment or a count, or the other SKU of a move
}

// Receipt is what is known of a sale also after the retention.
type Receipt struct {
	ID          string `json:"id"`
	Lines       []Line `json:"lines"` // the units that were shipped or returned now; with EventReady and EventExchanged all that are sold
	Shipped     []Line `json:"shipped,omitempty"`
	Returned    []Line `json:"returned,omitempty"`
	Backordered []Line `json:"backordered,omitempty"`
	ReadyAt     Time   `json:"ready_at,omitzero"`
}
