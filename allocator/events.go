package allocator

import (
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
)

// EventKind says what happened. The values are part of the format between nodes: never reuse one.
type EventKind uint8

// The kinds of events. The first four have the values of the status that the reservation got.
const (
	EventReserved  = EventKind(StatusReserved)
	EventConfirmed = EventKind(StatusConfirmed)
	EventCanceled  = EventKind(StatusCanceled)
	EventExpired   = EventKind(StatusExpired)
	// EventExtended: a reservation expires later.
	EventExtended = EventKind(iota + 1)
	// EventReturned: units of a confirmed reservation are for sale again.
	EventReturned
	// EventReturnedLate is the same after the retention, when the reservation's record is gone. Its
	// Reservation has only the id, as lines what was returned now, and what was shipped and returned in all.
	EventReturnedLate
	// EventReservation tells of a reservation that exists: nothing has happened.
	EventReservation
	// EventSKUCreated and the kinds below are of a SKU, from its anchor.
	EventSKUCreated
	// EventSKUChanged: the SKU has another policy, or was paused or resumed.
	EventSKUChanged
	// EventRestocked: units came in.
	EventRestocked
	// EventAdjusted: the count was corrected.
	EventAdjusted
	// EventSKU tells of a SKU that exists: nothing has happened.
	EventSKU

	// EventShipped: units of a confirmed reservation have left the house.
	EventShipped
	// EventShippedLate is the same when the reservation's record is gone. Its Reservation is like that of
	// EventReturnedLate, with the lines that were shipped now.
	EventShippedLate
	// EventSKUShipped: units of a SKU have left the house, or have come back.
	EventSKUShipped
	// EventCounted: units of a SKU were counted, and the number was another one.
	EventCounted
	// EventChanged: an open reservation has other lines, another buyer or reference, or more time.
	EventChanged
	// EventSKUDeleted: a SKU is gone.
	EventSKUDeleted
	// EventWaiting: a buyer stands on a waiting list.
	EventWaiting
	// EventOffered: units have come for a reservation that has waited, which holds them now.
	EventOffered
	// EventUnlisted: a reservation has ended before any units came.
	EventUnlisted
	// EventSKULow: so many units are left, the Change, as the policy calls low.
	EventSKULow
	// EventSKUSoldOut: the last unit was sold.
	EventSKUSoldOut
	// EventSKUBack: after that there are units again, the Change.
	EventSKUBack
	// EventBuyerErased: nobody shall know any more who a buyer is. Its Reservation has only the BuyerID.
	EventBuyerErased
	// EventMoved: units went to another SKU or came from it, which the Reference names.
	EventMoved
	// EventReady: the last unit of a reservation has come that was sold ahead. Its Reservation may be a Receipt.
	EventReady
	// EventExchanged: a sold reservation has other units. Its Reservation may be a Receipt.
	EventExchanged

	eventEnd
)

// Event is a change of a reservation or of a SKU's stock or policy.
type Event struct {
	Kind        EventKind
	At          Millis      // log time of the change
	Reservation Reservation // after the change
	SKU         SKUSummary  // after the change
	Change      Quantity    // units that came in, or went if negative
	Reference   string      // of a restock, the reason of an adjustment, or the other SKU of a move
}

// eventClass says what an event describes. The zero value marks a kind that is missing from eventClasses.
type eventClass uint8

const (
	classReservation eventClass = iota + 1 // The event contains a Result with a reservation.
	classSKU                               // The event contains a SKU.
	classOnHand                            // The event contains a SKU, and Change is the change of its stock on hand.
)

// eventClasses must list every kind.
var eventClasses = [eventEnd]eventClass{
	EventReserved:     classReservation,
	EventConfirmed:    classReservation,
	EventCanceled:     classReservation,
	EventExpired:      classReservation,
	EventExtended:     classReservation,
	EventReturned:     classReservation,
	EventReturnedLate: classReservation,
	EventReservation:  classReservation,
	EventShipped:      classReservation,
	EventShippedLate:  classReservation,
	EventChanged:      classReservation,
	EventWaiting:      classReservation,
	EventOffered:      classReservation,
	EventUnlisted:     classReservation,
	EventBuyerErased:  classReservation,
	EventReady:        classReservation,
	EventExchanged:    classReservation,

	EventSKUCreated: classSKU,
	EventSKUChanged: classSKU,
	EventSKU:        classSKU,
	EventSKUDeleted: classSKU,
	EventSKULow:     classSKU,
	EventSKUSoldOut: classSKU,
	EventSKUBack:    classSKU,

	EventRestocked:  classOnHand,
	EventAdjusted:   classOnHand,
	EventSKUShipped: classOnHand,
	EventCounted:    classOnHand,
	EventMoved:      classOnHand,
}

func (k EventKind) class() eventClass {
	if k >= eventEnd {
		return 0
	}
	return eventClasses[k]
}

// OfSKU reports whether the event is of a SKU, and not of a reservation.
func (k EventKind) OfSKU() bool { return k.class() == classSKU || k.class() == classOnHand }

// ChangesOnHand reports whether the event's Change is a change of the stock on hand of an existing SKU.
func (k EventKind) ChangesOnHand() bool { return k.class() == classOnHand }

// ErrEvent is wrapped with a reason when bytes are not encoded events.
var ErrEvent = errors.New("allocator: malformed event")

// An event is its kind, the length of what follows (4 bytes), and an encoded Result with the
// reservation, or what AppendSKUEvent writes.
const eventHeader = 1 + 4

// AppendEvent appends the event of a reservation, which is in an encoded Result.
func AppendEvent(b []byte, kind EventKind, result []byte) []byte {
	return append(binary.LittleEndian.AppendUint32(append(b, byte(kind)), uint32(len(result))), result...)
}

// AppendSKUEvent appends the event of a SKU.
func AppendSKUEvent(b []byte, e *Event) []byte {
	b = append(b, byte(e.Kind), 0, 0, 0, 0)
	start, sku, policy := len(b), &e.SKU, &e.SKU.Policy
	for _, v := range [...]uint64{uint64(e.At), uint64(sku.Created), uint64(sku.Updated), uint64(sku.OnHand), uint64(e.Change)} {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	b = appendText(appendText(policy.AppendFixed(b), sku.SKU), e.Reference)
	if sku.Booked != sku.OnHand || sku.Short != 0 || policy.BackorderLimit|policy.LowAt != 0 || policy.NeedsFacts() { // since format 4
		b = appendQuantity(binary.AppendVarint(b, int64(sku.Booked)), sku.Short)
		b = appendQuantity(appendQuantity(b, policy.BackorderLimit), policy.LowAt)
	}
	if policy.NeedsFacts() {
		b = policy.AppendNewer(b)
	}
	binary.LittleEndian.PutUint32(b[start-4:], uint32(len(b)-start))
	return b
}

func (c *cursor) skuEvent(e *Event) {
	e.At, e.SKU.Created, e.SKU.Updated = Millis(c.u64()), Millis(c.u64()), Millis(c.u64())
	e.SKU.OnHand, e.Change = Quantity(c.u64()), Quantity(c.u64())
	c.fixedPolicy(&e.SKU.Policy)
	e.SKU.SKU = SKU(c.sku())
	e.Reference = string(c.text(MaxReferenceLen, "reference too long"))
	e.SKU.Booked = e.SKU.OnHand
	if c.at < len(c.b) {
		e.SKU.Booked, e.SKU.Short, e.SKU.Policy.BackorderLimit, e.SKU.Policy.LowAt = c.signed(), Quantity(c.uvarint()), Quantity(c.uvarint()), Quantity(c.uvarint())
	}
	if c.at < len(c.b) {
		c.check(e.SKU.Policy.ReadNewer(c.b[c.at:]), "bad policy")
		c.at = len(c.b)
	}
}

// DecodeEvents reads encoded events. Those of kinds that this build does not know are skipped, but
// count. It ends after an error, which wraps ErrEvent. It omits the record that UnitChanges reads.
func DecodeEvents(b []byte) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		for len(b) > 0 {
			var e Event
			n := uint32(0)
			if len(b) >= eventHeader {
				n = binary.LittleEndian.Uint32(b[1:])
			}
			if len(b) < eventHeader || uint64(n) > uint64(len(b)-eventHeader) {
				yield(e, fmt.Errorf("%w: too short", ErrEvent))
				return
			}
			kind, body := EventKind(b[0]), b[eventHeader:eventHeader+n]
			b = b[eventHeader+n:]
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
	case kind == 0 || kind >= eventEnd: // of a newer node
		return nil
	case kind.OfSKU():
		c := cursor{b: b}
		c.skuEvent(e)
		if why := c.done(); why != "" {
			return fmt.Errorf("%w: %s", ErrEvent, why)
		}
	default:
		var r Result
		if err := DecodeResult(b, &r); err != nil {
			return fmt.Errorf("%w: %w", ErrEvent, err)
		}
		e.At, e.Reservation = r.At, r.Reservation
	}
	e.Kind = kind
	return nil
}

// ErasedBuyers gives the ids of the buyers that encoded events say are erased.
func ErasedBuyers(events []byte) iter.Seq[string] {
	return func(yield func(string) bool) {
		for kind, event := range eachEvent(events) {
			var r Result
			if kind == EventBuyerErased && DecodeResult(event, &r) == nil && !yield(r.Reservation.BuyerID) {
				return
			}
		}
	}
}

// EventsWithout appends encoded events to b, without the id of a buyer. Only those keep it that say that he is erased.
func EventsWithout(b, events []byte, buyerID string) []byte {
	for kind, event := range eachEvent(events) {
		start := len(b) + eventHeader
		b = append(b, byte(kind), 0, 0, 0, 0)
		if kind == EventBuyerErased || kind.class() != classReservation {
			b = append(b, event...)
		} else {
			b = withoutBuyer(append(b, event[:resultHead]...), event[resultHead:], buyerID)
		}
		binary.LittleEndian.PutUint32(b[start-4:], uint32(len(b)-start))
	}
	return b
}

// eachEvent gives the kind of each encoded event, and what follows its header.
func eachEvent(b []byte) iter.Seq2[EventKind, []byte] {
	return func(yield func(EventKind, []byte) bool) {
		for len(b) >= eventHeader {
			end := eventHeader + uint64(binary.LittleEndian.Uint32(b[1:]))
			if end > uint64(len(b)) || !yield(EventKind(b[0]), b[eventHeader:end]) {
				return
			}
			b = b[end:]
		}
	}
}
