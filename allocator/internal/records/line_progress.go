package records

import (
	"cmp"
	"slices"

	"stockade/allocator"
)

// LineProgress tracks the shipped, returned and backordered units of one reservation line. A line without such units
// has no LineProgress, so that an ordinary sale needs no memory for it.
//
// Shipped, Returned and ReturnedAfterShipment can have wrapped around before format 7. Replaying the log reproduces such
// values, so a snapshot must keep them unchanged.
type LineProgress struct {
	RecordIndex uint8  // The index of the reservation in its page.
	Flags       uint8  // The OrderFlag bits, and the bit for ShippedBySoldBefore.
	LineIndex   uint16 // The index of the line in the reservation.
	// WindowRestartOffsetSeconds is the time of the latest shipment, or of a return after the return window, in seconds
	// after the page's BaseTime, rounded up. It is zero if there was neither.
	WindowRestartOffsetSeconds uint32
	Shipped                    uint32 // The total shipped units.
	Returned                   uint32 // The total returned units.
	ReturnedAfterShipment      uint32 // The part of Returned that had been shipped.

	Backordered uint32 // The units that have not arrived yet.
	// CountsAsSoldAt is the time from which the line counts as sold, if that is later than the confirmation. It is
	// PreorderStillWaiting while a pre-order waits for units. It is set only together with an OrderFlag.
	CountsAsSoldAt allocator.Millis
}

// The bits of LineProgress.Flags. Each OrderFlag is the same for all lines of a reservation. Snapshots store the bits.
const (
	flagShippedBySoldBefore   = 1 << iota
	OrderFlagPreorder         // The reservation was confirmed with backordered units.
	OrderFlagExchanged        // Units of the reservation were exchanged.
	OrderFlagShipmentCanceled // A shipment of the reservation was canceled. Since format 6.
)

// OrderFlags returns the OrderFlag bits.
func (m LineProgress) OrderFlags() uint8 { return m.Flags &^ flagShippedBySoldBefore }

// ShippedBySoldBefore reports whether an allocator.ShipSoldBefore command has shipped the line.
func (m LineProgress) ShippedBySoldBefore() bool { return m.Flags&flagShippedBySoldBefore != 0 }

// SetShippedBySoldBefore sets the value that ShippedBySoldBefore returns.
func (m *LineProgress) SetShippedBySoldBefore(shipped bool) {
	m.Flags &^= flagShippedBySoldBefore
	if shipped {
		m.Flags |= flagShippedBySoldBefore
	}
}

// IsPreorder reports whether the line belongs to a pre-order, whether or not its units have arrived.
func (m LineProgress) IsPreorder() bool { return m.Flags&OrderFlagPreorder != 0 }

// AwaitsUnits reports whether the line belongs to a pre-order that is still waiting for units.
func (m LineProgress) AwaitsUnits() bool { return m.CountsAsSoldAt == PreorderStillWaiting }

// sortKey returns a number that orders the entries of a ProgressList.
func (m *LineProgress) sortKey() uint32 { return uint32(m.RecordIndex)<<16 | uint32(m.LineIndex) }

// ProgressList contains the LineProgress entries of a page, sorted by record index and line.
type ProgressList []LineProgress

// Search returns the position of a line's entry and whether it exists. If it does not, the position is where to
// insert it.
func (m ProgressList) Search(recordIndex uint8, line int) (at int, ok bool) {
	target := LineProgress{RecordIndex: recordIndex, LineIndex: uint16(line)}
	return slices.BinarySearchFunc(m, target, func(a, b LineProgress) int {
		return cmp.Compare(a.sortKey(), b.sortKey())
	})
}

// Get returns the progress of a line, or the zero value if the line has no entry.
func (m ProgressList) Get(recordIndex uint8, line int) LineProgress {
	if len(m) == 0 {
		return LineProgress{}
	}
	if at, ok := m.Search(recordIndex, line); ok {
		return m[at]
	}
	return LineProgress{}
}

// Edit returns the progress of a line for writing, and inserts an entry if necessary. The pointer is valid until
// the next call. An insertion moves all later entries of the page, so do not use Edit for every line of a cart.
func (m *ProgressList) Edit(recordIndex uint8, line int) *LineProgress {
	at, ok := m.Search(recordIndex, line)
	if !ok {
		*m = slices.Insert(*m, at, LineProgress{RecordIndex: recordIndex, LineIndex: uint16(line)})
	}
	return &(*m)[at]
}

// ReturnWindowStart returns the time at which a reservation's return window starts. That is the latest of the time
// sold, the last shipment or late return, the arrival of the last backordered unit, and the last exchange.
func (m ProgressList) ReturnWindowStart(recordIndex uint8, base, sold allocator.Millis) allocator.Millis {
	at, _ := m.Search(recordIndex, 0)
	for ; at < len(m) && m[at].RecordIndex == recordIndex; at++ {
		sold = max(sold, base+allocator.Millis(m[at].WindowRestartOffsetSeconds)*1000)
		if !m[at].AwaitsUnits() {
			sold = max(sold, m[at].CountsAsSoldAt)
		}
	}
	return sold
}

// HasPreorders reports whether any line belongs to a pre-order.
func (m ProgressList) HasPreorders() bool { return slices.ContainsFunc(m, LineProgress.IsPreorder) }

// PreorderFilledAt returns the time at which the last backordered unit of a pre-order arrived. It returns zero if the
// reservation is not a pre-order or is still waiting for units.
func (m ProgressList) PreorderFilledAt(recordIndex uint8) (ready allocator.Millis) {
	at, _ := m.Search(recordIndex, 0)
	for ; at < len(m) && m[at].RecordIndex == recordIndex; at++ {
		if !m[at].IsPreorder() || m[at].AwaitsUnits() {
			break
		}
		ready = max(ready, m[at].CountsAsSoldAt)
	}
	return ready
}

// PreorderStillWaiting is the value of LineProgress.CountsAsSoldAt while a pre-order is waiting for units.
const PreorderStillWaiting = allocator.MaxLogTime + 1
