package allocator

import (
	"encoding/binary"
	"iter"
)

// UnitChange is what an event of a reservation, or one that Stocks, says of the units of a SKU.
type UnitChange struct {
	Kind     EventKind
	At       Millis // log time
	SKU      []byte // only valid until the next
	Quantity Quantity
}

// UnitChanges reads encoded events as DecodeEvents does, but only what has become of units: that takes a tenth of the time,
// and no memory. What it can't read it leaves out.
func UnitChanges(b []byte) iter.Seq[UnitChange] {
	return func(yield func(UnitChange) bool) {
		for len(b) >= eventHeader {
			m, n := UnitChange{Kind: EventKind(b[0])}, binary.LittleEndian.Uint32(b[1:])
			if b = b[eventHeader:]; uint64(n) > uint64(len(b)) {
				return
			}
			if m.Kind == EventOffered {
				m.Kind = EventReserved
			}
			if m.Kind >= EventReserved && m.Kind <= EventExpired && !m.lines(b[:n], yield) {
				return
			}
			if m.Kind.Stocks() && !m.stocked(b[:n], yield) {
				return
			}
			b = b[n:]
		}
	}
}

// Stocks reports whether an event changes what is in the house, other than by a sale. Its Quantity may be negative.
func (k EventKind) Stocks() bool {
	return k == EventRestocked || k == EventAdjusted || k == EventCounted || k == EventMoved
}

// stocked gives the change in the event of a SKU.
func (m UnitChange) stocked(b []byte, yield func(UnitChange) bool) bool {
	c, e := cursor{b: b}, Event{}
	c.skuEvent(&e)
	m.At, m.SKU, m.Quantity = e.At, []byte(e.SKU.SKU), e.Change
	return c.why != "" || yield(m)
}

// lines gives the lines of the reservation in an encoded Result.
func (m UnitChange) lines(b []byte, yield func(UnitChange) bool) bool {
	c := cursor{b: b}
	c.next(2) // version and code
	flags := c.u8()
	if late := m.Kind == EventCanceled && flags&hasReplayed != 0; late || flags&HasReservation == 0 {
		return true // its units came free when it expired
	}
	m.At = Millis(c.u64())
	c.u8()     // statuses
	c.next(16) // id, and when it was made
	c.u64()    // when it expires
	c.uvarint()
	c.text(MaxBuyerLen, "")
	c.text(MaxReferenceLen, "")
	for n := c.upTo(MaxLines, "too many lines"); n > 0; n-- {
		m.SKU = c.text(MaxSKULen, "SKU too long")
		if m.Quantity = Quantity(c.uvarint()); c.why == "" && !yield(m) {
			return false
		}
	}
	return true
}
