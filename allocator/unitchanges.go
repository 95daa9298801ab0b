package allocator

import (
	"encoding/binary"
	"iter"
)

// UnitChange describes how the units of one SKU changed in one shard. Sales reports are the sums of these changes.
//
// The changes explain the stock levels completely:
//
//	change of reserved  = Reserved + WaitlistSetAsideDelta - Sold - Released
//	change of committed = Sold - RemovedFromCommitted
//
// A late confirm and an exchange sell available units directly. Such units count as both Reserved and Sold.
type UnitChange struct {
	SKU []byte
	At  Millis // The log time.

	Reserved              Quantity // Available units that a reservation took.
	Sold                  Quantity // Reserved units that became committed.
	Released              Quantity // Reserved units that became available again.
	Returned              Quantity // Sold units that were returned or given up in an exchange, whether shipped or not.
	RemovedFromCommitted  Quantity // Committed units that were shipped, returned or written off.
	WaitlistSetAsideDelta Quantity // The net change of the units that are set aside for a waitlist. It may be negative.
	// OnHandDelta is the change of the stock on hand, without a new SKU's initial stock. Only the anchor reports it.
	OnHandDelta Quantity

	// The remaining fields are zero before the rules of format 9.

	// PolicyDelta is the change of the backorder limit minus the change of the safety stock. Only the anchor reports it.
	PolicyDelta Quantity
	Marks       UnitMarks
}

// UnitMarks is a set of facts from which the sales history learns of sellouts.
type UnitMarks uint8

const (
	// MarkChecked accompanies all reserved units. Without it, the absence of MarkEmptied proves nothing.
	MarkChecked UnitMarks = 1 << iota
	// MarkEmptied means that a reservation took the last available unit of this shard. Other shards may have more.
	MarkEmptied

	unitMarkBits = iota
)

// quantities lists the quantities in the order of their encoding.
func (c *UnitChange) quantities() [7]*Quantity {
	return [...]*Quantity{&c.Reserved, &c.Sold, &c.Released, &c.Returned, &c.RemovedFromCommitted, &c.WaitlistSetAsideDelta, &c.OnHandDelta}
}

// unitChangesKind marks the record that contains the unit changes of a log entry. The record is framed like an event,
// and follows the last event of the entry. The record therefore does not affect the positions and IDs of the events, which
// consumers have stored.
//
// The record contains the log time (8 bytes) and the changes. Each change is a SKU, a byte with one bit for each
// quantity that is not zero, and those quantities. If that byte has hasFormat9Fields, Marks and PolicyDelta follow.
const unitChangesKind EventKind = 0xff

// hasFormat9Fields is the bit after those of the quantities. No change from before format 9 has it.
const hasFormat9Fields = 1 << 7

// AppendUnitChanges appends the record of a log entry's unit changes to the entry's encoded events. It ignores the
// field At of the changes. It omits changes that are zero, and appends nothing if all are zero.
func AppendUnitChanges(b []byte, at Millis, changes []UnitChange) []byte {
	start := len(b)
	b = append(b, byte(unitChangesKind), 0, 0, 0, 0)
	body := len(b)
	b = binary.LittleEndian.AppendUint64(b, uint64(at))
	firstChange := len(b)
	for i := range changes {
		b = changes[i].appendTo(b)
	}
	if len(b) == firstChange {
		return b[:start]
	}
	binary.LittleEndian.PutUint32(b[body-4:], uint32(len(b)-body))
	return b
}

func (c *UnitChange) appendTo(b []byte) []byte {
	start := len(b)
	b = append(appendText(b, c.SKU), 0)
	present := len(b) - 1
	for i, quantity := range c.quantities() {
		if *quantity != 0 {
			b[present] |= 1 << i
			b = binary.AppendVarint(b, int64(*quantity))
		}
	}
	if c.Marks != 0 || c.PolicyDelta != 0 {
		b[present] |= hasFormat9Fields
		b = append(b, byte(c.Marks))
		b = binary.AppendVarint(b, int64(c.PolicyDelta))
	}
	if b[present] == 0 {
		return b[:start]
	}
	return b
}

// UnitChanges returns the unit changes in encoded events, without allocating. One log entry can have several changes of
// the same SKU. The SKUs share memory with events. The iteration skips the rest of a malformed record.
func UnitChanges(events []byte) iter.Seq[UnitChange] {
	return func(yield func(UnitChange) bool) {
		for kind, record := range eachEvent(events) {
			if kind != unitChangesKind {
				continue
			}
			c := byteReader{buf: record}
			at := Millis(c.u64())
			for c.offset < len(c.buf) {
				change := c.unitChange(at)
				if c.failure == "" && !yield(change) {
					return
				}
			}
		}
	}
}

func (c *byteReader) unitChange(at Millis) UnitChange {
	change := UnitChange{At: at, SKU: c.text(MaxSKULen, "SKU too long")}
	present := c.u8()
	for i, quantity := range change.quantities() {
		if present&(1<<i) != 0 {
			*quantity = c.signedQuantity()
		}
	}
	if present&hasFormat9Fields != 0 {
		change.Marks = UnitMarks(c.bits(unitMarkBits))
		change.PolicyDelta = c.signedQuantity()
	}
	return change
}
