package waitqueue

import (
	"time"

	"stockade/allocator"
)

const (
	// scarceDuration is how long a SKU counts as scarce after an out-of-stock rejection. During this time, the
	// leader predicts the outcome of requests for the SKU before proposing them.
	scarceDuration = time.Second
	// maxScarceSKUs limits the size of the set. A full set is cleared, so requests for its SKUs may cost a log
	// entry again.
	maxScarceSKUs = 4096
)

// ScarceSKUs is the set of SKUs for which a request was recently rejected as out of stock. The zero value is ready
// to use. It is not safe for concurrent use.
type ScarceSKUs struct {
	until        map[allocator.SKU]time.Time
	latestExpiry time.Time
}

// Add marks a SKU as scarce for scarceDuration.
func (s *ScarceSKUs) Add(sku allocator.SKU, now time.Time) {
	if s.until == nil || len(s.until) >= maxScarceSKUs {
		s.until = make(map[allocator.SKU]time.Time)
	}
	s.latestExpiry = now.Add(scarceDuration)
	s.until[sku] = s.latestExpiry
}

// Has reports whether a SKU is currently marked as scarce.
func (s *ScarceSKUs) Has(sku allocator.SKU, now time.Time) bool {
	return len(s.until) > 0 && now.Before(s.until[sku])
}

// Empty reports whether all marks have expired. If so, it clears the set.
func (s *ScarceSKUs) Empty(now time.Time) bool {
	if now.After(s.latestExpiry) {
		clear(s.until)
	}
	return len(s.until) == 0
}
