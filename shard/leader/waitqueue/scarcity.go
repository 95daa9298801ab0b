package waitqueue

import (
	"time"

	"stockade/allocator"
)

const (
	// scarceDuration is for how long after a refusal the state is looked at before other requests for the
	// SKU are proposed.
	scarceDuration = time.Second
	// maxScarceSKUs bounds the SKUs that are remembered. Others are refused by the log.
	maxScarceSKUs = 4096
)

// Scarcity remembers SKUs that were refused to somebody lately. The zero value is
// ready. It is not safe for concurrent use.
type Scarcity struct {
	until      map[allocator.SKU]time.Time
	lastExpiry time.Time
}

// Add remembers a SKU for a while.
func (s *Scarcity) Add(sku allocator.SKU, now time.Time) {
	if s.until == nil || len(s.until) >= maxScarceSKUs {
		s.until = make(map[allocator.SKU]time.Time)
	}
	s.lastExpiry = now.Add(scarceDuration)
	s.until[sku] = s.lastExpiry
}

// Has reports whether a SKU is remembered.
func (s *Scarcity) Has(sku allocator.SKU, now time.Time) bool {
	return len(s.until) > 0 && now.Before(s.until[sku])
}

// Empty reports whether nothing is remembered any more.
func (s *Scarcity) Empty(now time.Time) bool {
	if now.After(s.lastExpiry) {
		clear(s.until)
	}
	return len(s.until) == 0
}
