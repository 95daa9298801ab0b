package ledger

import (
	"stockade/allocator"
	"stockade/allocator/internal/records"
)

// maxReceiptEventsWeight is the total allocator.CartWeight at which ReceiptEvents stops, because it delays commands.
const maxReceiptEventsWeight = records.RecordsPerPage

// ReceiptEvents returns an encoded allocator.EventReservationSnapshot for each of the next few sales that have only a
// receipt, in the order of their sequence numbers. It starts after afterSeq, and returns nil if no such sale follows.
func (s *persistentState) ReceiptEvents(afterSeq uint64) (events []byte) {
	receipts := &s.records.Receipts
	firstPage, _ := receipts.Search(afterSeq / records.RecordsPerPage)
	result := allocator.Result{At: s.clock.now}
	var encoded []byte
	weight := 0
	for _, p := range receipts.Pages[firstPage:] {
		for i := range p.Receipts {
			if p.Seq(&p.Receipts[i]) <= afterSeq {
				continue
			}
			result.Reservation = s.stock.reservationFromReceipt(p, s.cfg.Shard, i)
			s.omitUnshippedBeforeRules9(&result.Reservation)
			encoded = allocator.AppendResult(encoded[:0], &result)
			events = allocator.AppendReservationEvent(events, allocator.EventReservationSnapshot, encoded)
			weight += allocator.CartWeight(len(result.Reservation.Lines))
			if weight >= maxReceiptEventsWeight {
				return events
			}
		}
	}
	return events
}
