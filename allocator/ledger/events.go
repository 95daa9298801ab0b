package ledger

import (
	"iter"

	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// eventBuffer collects the events of the current log entry. It is not part of the replicated state.
type eventBuffer struct {
	commandEventKind allocator.EventKind // The event of the current command, or zero if the command emits none.
	events           []byte              // See EncodedEventsOfBatch.
}

// emitCommandEvent emits the event of the current command, which contains the command's encoded result.
func (s *State) emitCommandEvent(result []byte) {
	if s.commandEventKind != 0 {
		s.events = allocator.AppendReservationEvent(s.events, s.commandEventKind, result)
	}
}

// resetEvents discards the events and unit changes of the previous log entry.
func (s *State) resetEvents() {
	s.events = s.events[:0]
	s.stock.unitChanges.list = s.stock.unitChanges.list[:0]
}

// EncodedEventsOfBatch returns the encoded events since the last BeginBatch: first the expiries, then the events of the
// commands, and then the record of all unit changes. The events are the same on all replicas, and are not part of the
// replicated state. It needs exclusive access. The result is valid until the next BeginBatch or Apply.
func (s *State) EncodedEventsOfBatch() []byte {
	if !s.usesRules9() {
		s.stock.unitChanges.clearFormat9Fields()
	}
	all := allocator.AppendUnitChanges(s.events, s.clock.now, s.stock.unitChanges.list)
	s.events = all[:len(s.events)] // Keep the buffer if it has grown.
	return all
}

// emitReservationEvent emits an event with the current state of a reservation. It overwrites s.result.
func (s *State) emitReservationEvent(kind allocator.EventKind, h records.Handle) {
	s.resetResult()
	s.setReservationResult(h)
	s.emitResultAsEvent(kind)
}

// emitResultAsEvent emits an event with the reservation in s.result.
func (s *State) emitResultAsEvent(kind allocator.EventKind) {
	s.encodeBuf = allocator.AppendResult(s.encodeBuf[:0], &s.result)
	s.events = allocator.AppendReservationEvent(s.events, kind, s.encodeBuf)
}

// emitEventWithAffectedLines emits an event that contains only the lines that the command affected, and the totals
// from s.result. It is for a canceled shipment, and for a return or a shipment of a sale that has no record.
func (s *State) emitEventWithAffectedLines(kind allocator.EventKind, id allocator.ReservationID, lines []allocator.Line) {
	current := &s.result.Reservation
	result := allocator.Result{At: s.clock.now}
	result.Reservation = allocator.Reservation{
		ID: id, Status: allocator.StatusConfirmed, Lines: lines,
		Shipped: current.Shipped, Returned: current.Returned, Backordered: current.Backordered, PreorderFilledAt: current.PreorderFilledAt,
		Unshipped: current.Unshipped, UnshippedKnown: current.UnshippedKnown,
	}
	s.events = allocator.AppendReservationEvent(s.events, kind, result.AppendTo(nil))
}

// emitSKUEvent emits an event with the current state of a SKU.
func (s *State) emitSKUEvent(kind allocator.EventKind, bucketNo uint32, change allocator.Quantity, reference string) {
	if kind.ChangesOnHand() {
		s.stock.editUnitChange(bucketNo).OnHandDelta += change
	}
	b := s.stock.at(bucketNo)
	sku := allocator.SKUSummary{
		SKU:      b.sku(),
		Policy:   b.policy,
		Created:  b.created,
		Updated:  b.updated,
		SKUStock: s.stockLevelsOf(b),
	}
	sku.Policy.Version = b.policy.PublicVersion() // Events do not carry InternalChanges.
	event := allocator.Event{Kind: kind, At: s.clock.now, SKU: sku, Units: change, Reference: reference}
	s.events = allocator.AppendSKUEvent(s.events, &event)
}

// emitShippedByTime emits an allocator.EventShippedByTime.
func (s *State) emitShippedByTime(sku allocator.SKU, soldBefore allocator.Millis) {
	event := allocator.Event{Kind: allocator.EventShippedByTime, At: s.clock.now, SoldBefore: soldBefore}
	event.SKU.SKU = sku
	s.events = allocator.AppendSKUEvent(s.events, &event)
}

// CurrentStateEvents iterates over encoded events that describe the current state. There is one
// allocator.EventSKUSnapshot for each SKU that this shard anchors, and one allocator.EventReservationSnapshot for each
// reservation that has a record. If onlySKU is not empty, it omits the other SKUs and the reservations without that SKU.
//
// It yields chunks of consecutive events, each with the number of its first event. Omitted events are numbered too,
// because an event's ID contains its number. A chunk is valid until the next iteration.
func (v *View) CurrentStateEvents(onlySKU allocator.SKU) iter.Seq2[[]byte, uint32] {
	return func(yield func([]byte, uint32) bool) {
		s := State{persistentState: persistentState{
			cfg:          v.cfg,
			clock:        v.clock,
			stock:        v.stock,
			records:      v.records,
			format5Since: v.format5Since,
			rules:        v.rules,
		}}
		var first, next uint32 // The numbers of the chunk's first event, and of the event after the chunk.
		weight := 0            // The total weight of the chunk's events.
		// flush yields the chunk unless it is empty, and reports whether the iteration continues.
		flush := func() bool {
			more := len(s.events) == 0 || yield(s.events, first)
			s.events = s.events[:0]
			first = next
			weight = 0
			return more
		}
		for bucketNo := range uint32(v.stock.buckets.Len()) {
			b := v.stock.buckets.At(bucketNo)
			if !b.isAnchor || b.policy.Deleted {
				continue
			}
			next++
			isWanted := onlySKU == "" || b.sku() == onlySKU
			if isWanted {
				s.emitSKUEvent(allocator.EventSKUSnapshot, bucketNo, 0, "")
				weight++
			}
			if (!isWanted || weight >= records.RecordsPerPage) && !flush() {
				return
			}
		}
		for slot, p := range v.records.SortedPages() {
			for i := range p.Count {
				r := &p.Records[i]
				if r.Kind != allocator.KindReserve {
					continue
				}
				next++
				isWanted := onlySKU == "" || v.stock.recordHasSKU(p, r, onlySKU)
				if isWanted {
					s.emitReservationEvent(allocator.EventReservationSnapshot, records.Handle{Slot: slot, RecordIndex: i})
					weight += allocator.CartWeight(int(r.LineCount))
				}
				if (!isWanted || weight >= records.RecordsPerPage) && !flush() {
					return
				}
			}
		}
		flush()
	}
}

// recordHasSKU reports whether a record of a page has a line with a SKU.
func (s *stock) recordHasSKU(p *records.Page, r *records.Record, sku allocator.SKU) bool {
	for i := range int(r.LineCount) {
		if s.at(p.Line(r, i).Bucket).sku() == sku {
			return true
		}
	}
	return false
}
