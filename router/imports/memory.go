package imports

import (
	"errors"

	"stockade/router"
	"stockade/router/stockfile"
)

// claimMemoryForErrors claims the memory for the errors of a rejected step, but only once. stockfile.Read has
// claimed the memory for the row's own errors.
func (im *Import) claimMemoryForErrors(s *step, row *stockfile.Row) error {
	if s.err == nil || s.hasClaimedErrors {
		return nil
	}
	s.hasClaimedErrors = true
	count := 1
	if invalid, ok := errors.AsType[*router.Invalid](s.err); ok {
		count = max(0, len(invalid.Errors)-len(row.Errors))
	}
	return im.File.UseMemory(count * stockfile.MemoryPerError)
}
