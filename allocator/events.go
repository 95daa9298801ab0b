package allocator

import (
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
)

// EventKind is the type of an event. Nodes exchange these values, so never reuse one.
type EventKind uint8

// The kinds of events. The first four have the same value as the reservation's new Status.
const (
	EventReserved  = EventKind(StatusReserved)
	EventConfirmed = EventKind(StatusConfirmed)
	EventCanceled  = EventKind(StatusCanceled)
	EventExpired   = EventKind(StatusExpired)
	// EventExtended means that a reservation's expiry was postponed.
	EventExtended = EventKind(iota + 1)
	// EventReturned means that units of a confirmed reservation were returned.
	EventReturned
	// EventReturnedAfterPurge is EventReturned for a reservation whose record has been purged. Its Reservation has
	// the units of this return as Lines, and the totals in Shipped, Returned, Unshipped and Backordered. The only other
	// fields that are set are ID, Status, UnshippedKnown and PreorderFilledAt.
	EventReturnedAfterPurge
	// EventReservationSnapshot describes the current state of a reservation. It does not represent a change.
	EventReservationSnapshot
	// EventSKUCreated means that a SKU was created. Like all events with the state of a SKU, it is emitted by the
	// SKU's anchor.
	EventSKUCreated
	// EventSKUChanged means that a SKU's policy was changed, or that the SKU was paused or resumed.
	EventSKUChanged
	// EventRestocked means that units were added by a restock.
	EventRestocked
	// EventAdjusted means that the stock was changed by an adjustment.
	EventAdjusted
	// EventSKUSnapshot describes the current state of a SKU. It does not represent a change.
	EventSKUSnapshot

	// EventShipped means that units of a confirmed reservation were shipped.
	EventShipped
	// EventShippedAfterPurge is EventShipped for a reservation whose record has been purged. Its Reservation has
	// the same fields as for EventReturnedAfterPurge, with the units of this shipment as Lines.
	EventShippedAfterPurge
	// EventSKUShipped means that a SKU's stock on hand changed because units were shipped, or shipped units were
	// returned.
	EventSKUShipped
	// EventStockCounted means that an inventory count changed a SKU's stock on hand.
	EventStockCounted
	// EventReservationChanged means that the lines, buyer, reference or expiry of an open reservation were changed.
	EventReservationChanged
	// EventSKUDeleted means that a SKU was deleted.
	EventSKUDeleted
	// EventWaitlisted means that a buyer joined a waitlist.
	EventWaitlisted
	// EventWaitlistOffered means that units were reserved for a waitlist entry.
	EventWaitlistOffered
	// EventLeftWaitlist means that a waitlist entry ended without an offer.
	EventLeftWaitlist
	// EventSKULow means that a SKU's unsold stock fell to Policy.LowAt or below. Units is the remaining stock.
	EventSKULow
	// EventSKUSoldOut means that the last unit of a SKU was sold.
	EventSKUSoldOut
	// EventSKUBackInStock means that a sold-out SKU has units again. Units is the number of units.
	EventSKUBackInStock
	// EventBuyerErased means that a buyer's identity was erased, and that consumers should erase it too. Its
	// Reservation contains only the BuyerID.
	EventBuyerErased
	// EventStockMoved means that units were moved to or from another SKU, whose name is in Reference.
	EventStockMoved
	// EventPreorderReady means that the last backordered unit of a pre-order arrived. Its Reservation may be a
	// receipt.
	EventPreorderReady
	// EventExchanged means that units of a confirmed reservation were exchanged. Its Reservation may be a receipt.
	EventExchanged
	// EventShipmentCanceled means that shipped units of a confirmed reservation became unshipped again. Its Reservation
	// has the canceled units as Lines, and the same totals as for EventReturnedAfterPurge. It may be a receipt. Since
	// format 6.
	EventShipmentCanceled
	// EventShippedByTime means that the shard has marked all units of a SKU as shipped that it sold before SoldBefore.
	// Every shard that applies the shipment emits it, even if the shard had nothing to ship. Only the anchor knows the
	// state of a SKU, so its SKU contains only the name. Since format 12.
	EventShippedByTime

	eventKindCount
)

// Event reports a change or a snapshot of a reservation or SKU, or the erasure of a buyer.
type Event struct {
	Kind        EventKind
	At          Millis      // The log time of the change.
	Reservation Reservation // The reservation after the change.
	SKU         SKUSummary  // The SKU after the change.
	Units       Quantity    // The units that were added, or removed if negative.
	Reference   string      // A restock's reference, an adjustment's reason, or a move's other SKU.
	SoldBefore  Millis      // The cutoff of an EventShippedByTime, which is never after At.
	// FirstID is set in the EventConfirmed of a re-entered order. See Reserve.FirstID.
	FirstID ReservationID
}

// eventClass says what an event describes. The zero value marks a kind that is missing from eventClasses.
type eventClass uint8

const (
	classReservation  eventClass = iota + 1 // The event contains a Result with a reservation.
	classSKU                                // The event contains a SKU.
	classOnHandChange                       // The event contains a SKU, and Units is the change of its stock on hand.
	classCutoff                             // The event contains the name of a SKU, and SoldBefore.
)

// eventClasses must list every kind.
var eventClasses = [eventKindCount]eventClass{
	EventReserved:            classReservation,
	EventConfirmed:           classReservation,
	EventCanceled:            classReservation,
	EventExpired:             classReservation,
	EventExtended:            classReservation,
	EventReturned:            classReservation,
	EventReturnedAfterPurge:  classReservation,
	EventReservationSnapshot: classReservation,
	EventShipped:             classReservation,
	EventShippedAfterPurge:   classReservation,
	EventReservationChanged:  classReservation,
	EventWaitlisted:          classReservation,
	EventWaitlistOffered:     classReservation,
	EventLeftWaitlist:        classReservation,
	EventBuyerErased:         classReservation,
	EventPreorderReady:       classReservation,
	EventExchanged:           classReservation,
	EventShipmentCanceled:    classReservation,

	EventSKUCreated:     classSKU,
	EventSKUChanged:     classSKU,
	EventSKUSnapshot:    classSKU,
	EventSKUDeleted:     classSKU,
	EventSKULow:         classSKU,
	EventSKUSoldOut:     classSKU,
	EventSKUBackInStock: classSKU,

	EventRestocked:    classOnHandChange,
	EventAdjusted:     classOnHandChange,
	EventSKUShipped:   classOnHandChange,
	EventStockCounted: classOnHandChange,
	EventStockMoved:   classOnHandChange,

	EventShippedByTime: classCutoff,
}

func (k EventKind) class() eventClass {
	if k >= eventKindCount {
		return 0
	}
	return eventClasses[k]
}

// IsSKUEvent reports whether the event concerns a SKU instead of a reservation.
func (k EventKind) IsSKUEvent() bool { return k.HasSKUState() || k.class() == classCutoff }

// HasSKUState reports whether the event contains the policy and the stock of its SKU, and not only the name.
func (k EventKind) HasSKUState() bool { return k.class() == classSKU || k.class() == classOnHandChange }

// ChangesOnHand reports whether the Units field of the event is a change of the stock on hand of an existing SKU.
func (k EventKind) ChangesOnHand() bool { return k.class() == classOnHandChange }

// ErrMalformedEvent is wrapped with a reason when bytes cannot be decoded as events.
var ErrMalformedEvent = errors.New("allocator: malformed event")

// eventHeaderLen is the length of an encoded event's header: the kind (1 byte) and the length of the body (4
// bytes). The body is an encoded Result for a reservation event. AppendSKUEvent defines the body of a SKU event.
const eventHeaderLen = 1 + 4

// AppendReservationEvent appends an event to b. The argument result is an encoded Result that contains the
// reservation.
func AppendReservationEvent(b []byte, kind EventKind, result []byte) []byte {
	b = append(b, byte(kind))
	b = binary.LittleEndian.AppendUint32(b, uint32(len(result)))
	return append(b, result...)
}

// AppendSKUEvent appends the encoding of a SKU event to b.
func AppendSKUEvent(b []byte, e *Event) []byte {
	b = append(b, byte(e.Kind), 0, 0, 0, 0)
	start := len(b)
	if e.Kind.HasSKUState() {
		b = appendSKUState(b, e)
	} else {
		b = appendCutoff(b, e)
	}
	binary.LittleEndian.PutUint32(b[start-4:], uint32(len(b)-start))
	return b
}

func appendCutoff(b []byte, e *Event) []byte {
	b = binary.LittleEndian.AppendUint64(b, uint64(e.At))
	b = binary.LittleEndian.AppendUint64(b, uint64(e.SoldBefore))
	return appendText(b, e.SKU.SKU)
}

func (c *byteReader) readCutoff(e *Event) {
	e.At = Millis(c.u64())
	e.SoldBefore = Millis(c.u64())
	e.SKU.SKU = SKU(c.sku())
}

func appendSKUState(b []byte, e *Event) []byte {
	sku := &e.SKU
	policy := &sku.Policy
	fixed := [...]uint64{uint64(e.At), uint64(sku.Created), uint64(sku.Updated), uint64(sku.OnHand), uint64(e.Units)}
	for _, v := range fixed {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	b = policy.AppendFixedFields(b)
	b = appendText(b, sku.SKU)
	b = appendText(b, e.Reference)
	needsFormat4Part := sku.Booked != sku.OnHand || sku.Shortfall != 0 || policy.BackorderLimit|policy.LowAt != 0
	needsFormat5Part := policy.RequiresFormat5() || policy.DrawLength != 0
	if needsFormat4Part || needsFormat5Part {
		b = binary.AppendVarint(b, int64(sku.Booked))
		b = appendQuantity(b, sku.Shortfall)
		b = appendQuantity(b, policy.BackorderLimit)
		b = appendQuantity(b, policy.LowAt)
	}
	if needsFormat5Part {
		b = policy.AppendFormat5Fields(b)
	}
	return b
}

func (c *byteReader) readSKUState(e *Event) {
	e.At = Millis(c.u64())
	e.SKU.Created = Millis(c.u64())
	e.SKU.Updated = Millis(c.u64())
	e.SKU.OnHand = Quantity(c.u64())
	e.Units = Quantity(c.u64())
	c.fixedPolicy(&e.SKU.Policy)
	e.SKU.SKU = SKU(c.sku())
	e.Reference = string(c.text(MaxReferenceLen, "reference too long"))
	e.SKU.Booked = e.SKU.OnHand
	if c.offset < len(c.buf) {
		e.SKU.Booked = c.signedQuantity()
		e.SKU.Shortfall = Quantity(c.uvarint())
		e.SKU.Policy.BackorderLimit = Quantity(c.uvarint())
		e.SKU.Policy.LowAt = Quantity(c.uvarint())
	}
	if c.offset < len(c.buf) {
		c.check(e.SKU.Policy.ReadFormat5Fields(c.buf[c.offset:]), "bad policy")
		c.offset = len(c.buf)
	}
}

// DecodeEvents iterates over encoded events. For a kind that this release does not know, it yields an Event with
// Kind zero, so that later events keep their positions. It omits the record that UnitChanges reads. The iteration
// ends after the first error, which wraps ErrMalformedEvent.
func DecodeEvents(b []byte) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		for len(b) > 0 {
			var e Event
			n := uint32(0)
			if len(b) >= eventHeaderLen {
				n = binary.LittleEndian.Uint32(b[1:])
			}
			if len(b) < eventHeaderLen || uint64(n) > uint64(len(b)-eventHeaderLen) {
				yield(e, fmt.Errorf("%w: too short", ErrMalformedEvent))
				return
			}
			kind, body := EventKind(b[0]), b[eventHeaderLen:eventHeaderLen+n]
			b = b[eventHeaderLen+n:]
			if kind == unitChangesKind {
				continue
			}
			err := e.decode(kind, body)
			if !yield(e, err) || err != nil {
				return
			}
		}
	}
}

func (e *Event) decode(kind EventKind, b []byte) error {
	switch {
	case kind == 0 || kind >= eventKindCount: // A newer node emitted the event.
		return nil
	case kind.IsSKUEvent():
		c := byteReader{buf: b}
		if kind.HasSKUState() {
			c.readSKUState(e)
		} else {
			c.readCutoff(e)
		}
		if reason := c.finalFailure(); reason != "" {
			return fmt.Errorf("%w: %s", ErrMalformedEvent, reason)
		}
	default:
		var r Result
		if err := DecodeResult(b, &r); err != nil {
			return fmt.Errorf("%w: %w", ErrMalformedEvent, err)
		}
		e.At, e.Reservation = r.At, r.Reservation
		e.FirstID = r.FirstID()
	}
	e.Kind = kind
	return nil
}

// ErasedBuyers iterates over the buyer ID and the time of each EventBuyerErased in the encoded events.
func ErasedBuyers(events []byte) iter.Seq2[string, Millis] {
	return func(yield func(string, Millis) bool) {
		for kind, event := range eachEvent(events) {
			var r Result
			if kind == EventBuyerErased && DecodeResult(event, &r) == nil && !yield(r.Reservation.BuyerID, r.At) {
				return
			}
		}
	}
}

// AppendEventsWithoutBuyers appends the encoded events to b, and removes the buyer IDs for which isErased returns true.
// Only EventBuyerErased events keep such an ID, because consumers need it to erase their own copies.
func AppendEventsWithoutBuyers(b, events []byte, isErased func(buyerID []byte) bool) []byte {
	for kind, event := range eachEvent(events) {
		start := len(b) + eventHeaderLen
		b = append(b, byte(kind), 0, 0, 0, 0)
		if kind == EventBuyerErased || kind.class() != classReservation || len(event) < resultHeaderLen {
			b = append(b, event...)
		} else {
			b = appendWithoutBuyer(append(b, event[:resultHeaderLen]...), event[resultHeaderLen:], isErased)
		}
		binary.LittleEndian.PutUint32(b[start-4:], uint32(len(b)-start))
	}
	return b
}

// eachEvent iterates over the kind and body of each encoded event. It stops at a truncated event.
func eachEvent(b []byte) iter.Seq2[EventKind, []byte] {
	return func(yield func(EventKind, []byte) bool) {
		for len(b) >= eventHeaderLen {
			end := eventHeaderLen + uint64(binary.LittleEndian.Uint32(b[1:]))
			if end > uint64(len(b)) || !yield(EventKind(b[0]), b[eventHeaderLen:end]) {
				return
			}
			b = b[end:]
		}
	}
}
