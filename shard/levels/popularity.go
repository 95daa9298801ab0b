package levels

import (
	"sync"
	"time"

	"stockade/allocator"
)

const (
	// maxSKUsTrackedOnFirstUse is how many SKUs the table accepts on their first use. It covers the SKUs of a flash
	// sale.
	maxSKUsTrackedOnFirstUse = 16
	// minPopularUses is how often any further SKU must be used within popularityWindow. Every poll looks up every SKU
	// in the table, so a batched read is cheaper for a SKU that is used less often.
	minPopularUses   = 10
	popularityWindow = time.Second
	// maxSKUsPerPopularityWindow limits the SKUs that are counted in one window. When it is reached, a new window
	// starts.
	maxSKUsPerPopularityWindow = 16_384
)

// popularity counts the recent uses of SKUs that are not in the table. It is safe for concurrent use.
type popularity struct {
	mu          sync.Mutex
	windowStart instant
	uses        map[allocator.SKU]int
}

// record counts one use of a SKU, and reports whether the SKU is popular enough for the table.
func (p *popularity) record(sku allocator.SKU, now instant) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.uses == nil || len(p.uses) >= maxSKUsPerPopularityWindow || now-p.windowStart >= instant(popularityWindow) {
		p.uses = make(map[allocator.SKU]int)
		p.windowStart = now
	}
	p.uses[sku]++
	return p.uses[sku] >= minPopularUses
}
