package imports

import (
	"errors"

	"stockade/router"
	"stockade/router/stockfile"
)

// memoryOfFurtherErrors returns the memory for the errors of a step that stockfile.Read has not accounted for. Read
// covers the row's own errors, and at least one.
func (s *step) memoryOfFurtherErrors(row *stockfile.Row) int {
	invalid, ok := errors.AsType[*router.Invalid](s.err)
	if !ok {
		return 0
	}
	covered := max(1, len(row.Errors))
	return max(0, len(invalid.Errors)-covered) * stockfile.MemoryPerError
}
