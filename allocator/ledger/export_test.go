package ledger

import (
	"sync"

	"stockade/allocator"
)

var decoders = sync.Pool{New: func() any { return new(allocator.CommandDecoder) }}

// ValidateCommand decodes a command as State.Apply does, for tests that only need to know whether it is valid.
func ValidateCommand(b []byte) error {
	decoder := decoders.Get().(*allocator.CommandDecoder)
	defer decoders.Put(decoder)
	_, err := decoder.Decode(b)
	return err
}
