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

// OfSKU reports whether the event is of a SKU, and not of a reservation.
func (k EventKind) OfSKU() bool {
	return k >= EventSKUCreated && k <= EventSKU || k == EventSKUShipped || k == EventCounted || k == EventSKUDeleted || k >= EventSKULow && k <= EventSKUBack || k == EventMoved
}

// ErrEvent is wrapped with a reason when bytes are not encoded events.
var ErrEvent = errors.New("allocator: malformed event")

// An event is its kind, the length of what follows (4 bytes), and an encoded Result with the
// reservation, or what appendSKU writes.
const eventHeader = 1 + 4

// Events are those since the last Begin, encoded, in their order: of what expired there, then of the
// commands. They are the same on all replicas, and no part of the state. The next Begin overwrites
// them.
func (s *State) Events() []byte { return s.events }

// tell adds an event with an encoded Result.
func (s *State) tell(kind EventKind, result []byte) {
	s.events = binary.LittleEndian.AppendUint32(append(s.events, byte(kind)), uint32(len(result)))
	s.events = append(s.events, result...)
}

// tellOf adds an event with a reservation as it is now.
func (s *State) tellOf(kind EventKind, h handle) {
	s.newAnswer()
	s.show(h)
	s.tellAnswer(kind)
}

// tellAnswer adds an event with the reservation in the answer.
func (s *State) tellAnswer(kind EventKind) {
	s.events = append(s.events, byte(kind), 0, 0, 0, 0)
	start := len(s.events)
	s.events = AppendResult(s.events, &s.answer)
	binary.LittleEndian.PutUint32(s.events[start-4:], uint32(len(s.events)-start))
}

// tellLate adds the event of the sale in the answer, of which there is no record, with the lines that were
// returned or shipped now.
func (s *State) tellLate(kind EventKind, id ReservationID, lines []Line) {
	now := &s.answer.Reservation
	a := Result{At: s.clock.now}
	a.Reservation = Reservation{ID: id, Status: StatusConfirmed, Lines: lines, Shipped: now.Shipped, Returned: now.Returned, Backordered: now.Backordered, Ready: now.Ready}
	s.tell(kind, a.AppendTo(nil))
}

// tellSKU adds the event of a SKU as it is now.
func (s *State) tellSKU(kind EventKind, no uint32, change Quantity, reference string) {
	b := s.stock.at(no)
	s.tell(kind, b.appendEvent(nil, s.clock.now, s.stockOf(b), change, reference))
}

// appendEvent appends what an event tells of a SKU.
func (b *bucket) appendEvent(to []byte, at Millis, now SKUStock, change Quantity, reference string) []byte {
	for _, v := range [...]uint64{uint64(at), uint64(b.created), uint64(b.updated), uint64(b.onHand()), uint64(change)} {
		to = binary.LittleEndian.AppendUint64(to, v)
	}
	to = b.policy.appendFixed(to)
	to = appendText(appendText(to, b.sku()), reference)
	if now.Booked != now.OnHand || now.Short != 0 || b.policy.BackorderLimit|b.policy.LowAt != 0 || b.policy.NeedsFacts() { // since format 4
		to = appendQuantity(binary.AppendVarint(to, int64(now.Booked)), now.Short)
		to = appendQuantity(appendQuantity(to, b.policy.BackorderLimit), b.policy.LowAt)
	}
	if b.policy.NeedsFacts() {
		to = b.policy.appendNewer(to)
	}
	return to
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
		c.newerPolicy(&e.SKU.Policy)
	}
}

// DecodeEvents reads encoded events. Those of kinds that this build does not know are skipped, but
// count. It ends after an error, which wraps ErrEvent.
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
			err := e.decode(EventKind(b[0]), b[eventHeader:eventHeader+n])
			b = b[eventHeader+n:]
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

// Events are the SKUs anchored at this shard and all reservations that it has a record of, as
// encoded events of the kinds EventSKU and EventReservation, in pieces with their number of events. A
// piece is valid until the next.
func (v *View) Events() iter.Seq2[[]byte, int] {
	return func(yield func([]byte, int) bool) {
		s, n := State{data: data{cfg: v.cfg, clock: v.clock, stock: v.stock, facts: v.facts}}, 0
		more := func(due bool) bool {
			if !due || n == 0 {
				return true
			}
			more := yield(s.events, n)
			s.events, n = s.events[:0], 0
			return more
		}
		for no := range uint32(v.stock.buckets.n) {
			if b := v.stock.buckets.at(no); b.anchor && !b.policy.Deleted {
				s.tellSKU(EventSKU, no, 0, "")
				n++
			}
			if !more(n == pageRecords) {
				return
			}
		}
		for _, p := range v.sortedPages() {
			s.records.pages = []*page{p}
			for i := range p.count {
				if p.records[i].kind == KindReserve {
					s.tellOf(EventReservation, handle{0, i})
					n++
				}
			}
			if !more(true) {
				return
			}
		}
		more(true)
	}
}
