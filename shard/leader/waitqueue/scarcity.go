package waitqueue

import (
	"time"

	"stockade/allocator"
)

const (
	// scarceFor is for how long after a refusal the state is looked at before other requests for the
	// SKU are proposed.
	scarceFor = time.Second
	// maxScarce bounds the SKUs that are remembered. Others are refused by the log.
	maxScarce = 4096
)

// Scarcity remembers SKUs that were refused to somebody lately. The zero value is
// ready. It is not safe for concurrent use.
type Scarcity struct {
	until  map[allocator.SKU]time.Time
	latest time.Time
}

// Add remembers a SKU for a while.
func (s *Scarcity) Add(sku allocator.SKU, now time.Time) {
	if s.until == nil || len(s.until) >= maxScarce {
		s.until = make(map[allocator.SKU]time.Time)
	}
	s.latest = now.Add(scarceFor)
	s.until[sku] = s.latest
}

// Has reports whether a SKU is remembered.
func (s *Scarcity) Has(sku allocator.SKU, now time.Time) bool {
	return len(s.until) > 0 && now.Before(s.until[sku])
}

// Empty reports whether nothing is remembered any more.
func (s *Scarcity) Empty(now time.Time) bool {
	if now.After(s.latest) {
		clear(s.until)
	}
	return len(s.until) == 0
}
