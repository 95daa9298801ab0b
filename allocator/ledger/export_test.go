package ledger

import (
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

// ValidateCommand decodes a command as State.Apply does, for tests that only need to know whether it is valid.
func ValidateCommand(b []byte) error {
	decoder := decoders.Get().(*allocator.CommandDecoder)
	defer decoders.Put(decoder)
	_, err := decoder.Decode(b)
	return err
}
