package ledger

import (
	"fmt"
	"io"
	"sync"

	"stockade/allocator"
)

var decoders = sync.Pool{New: func() any { return new(allocator.CommandDecoder) }}

// WriteLiveSnapshot writes a snapshot without freezing the state. A test that calls it after every command therefore
// still modifies pages in place.
func (s *State) WriteLiveSnapshot(out io.Writer) error {
	_, err := (*View)(&s.persistentState).WriteTo(out)
	return err
}

// AddPastSales makes a SKU look as if this shard had restocked, sold and shipped a number of units long ago. Commands
// would take days to reach allocator.MaxSKUTotal.
func (s *State) AddPastSales(sku allocator.SKU, units allocator.Quantity) {
	bucketNo, _ := s.stock.find(sku)
	b := s.stock.edit(bucketNo)
	b.shipped += units
	b.shippedReportedToAnchor += units
	if b.policy.Untracked {
		b.netAdjustments += units
	} else {
		b.initialAndRestocked += units
	}
}

// ReceiptHasBuyer reports whether a sale has a receipt with a buyer.
func (s *State) ReceiptHasBuyer(id allocator.ReservationID) bool {
	page, at, ok := s.records.Receipts.Find(id.Seq)
	return ok && s.records.Receipts.Pages[page].Receipts[at].Buyer != allocator.BuyerHash{}
}

// ValidateCommand decodes a command as State.Apply does, for tests that only need to know whether it is valid.
func ValidateCommand(b []byte) error {
	decoder := decoders.Get().(*allocator.CommandDecoder)
	defer decoders.Put(decoder)
	_, err := decoder.Decode(b)
	return err
}

// CheckSettledBuckets settles every bucket that listUnsettledBuckets would skip, and returns an error if that has any
// effect.
func (s *State) CheckSettledBuckets() error {
	describe := func(bucketNo uint32) string {
		return fmt.Sprint(len(s.stock.touchedBuckets), s.hasDeferredTickets, s.waitlists.nextDueAt, s.waitlists.find(bucketNo))
	}
	for bucketNo := range uint32(s.stock.buckets.Len()) {
		if b := s.stock.at(bucketNo); !b.hasWaitlist && !s.stock.hasBackorderTickets(b) || !s.isSettled(bucketNo) {
			continue
		}
		before := describe(bucketNo)
		s.settleAvailableUnits(bucketNo)
		if after := describe(bucketNo); after != before {
			return fmt.Errorf("settling the settled bucket %d changed %s to %s, want no change", bucketNo, before, after)
		}
	}
	return nil
}
