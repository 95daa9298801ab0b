// Package budget limits the memory that all request bodies and large responses of a process use together.
//
// A request claims an estimate of its memory before its body is read, and is rejected if the claim does not fit.
// Claims have three sizes, so that larger requests cannot crowd out smaller ones:
//
//   - A small claim always fits and is not counted. It is in the order of what the request's connection uses anyway.
//   - Medium claims share one half of the budget.
//   - Large claims share the other half.
//
// An estimate counts as at most one half, so it always fits if no other large request is in progress. A request that
// turns out to need more than that borrows the memory that the process's data does not use, or is rejected.
//
// Responses have a third pool of the same size, so that slow readers keep no request out. See ResponseClaim.
package budget

import (
	"container/list"
	"errors"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

const (
	// memoryLimitDivisor is the process's memory limit divided by the budget for request bodies. A node's own data may
	// use 65% of that limit, so that budget leaves room for garbage even on a node that is full.
	memoryLimitDivisor = 4

	// maxSmallClaim covers a cart of 32 lines with all fields at their maximum.
	maxSmallClaim = 64 << 10
	// maxMediumClaim covers every cart, and a full batch of one-line reservations. These requests must not compete
	// with a large import, which can use all of its pool for minutes.
	maxMediumClaim = 8 << 20
)

// These are the errors of Claim.Grow.
var (
	ErrInUse    = errors.New("other requests are using the memory")
	ErrTooLarge = errors.New("the request needs more memory than the process has left")
)

// Budget is the memory for the request bodies and the large responses of a process. It is safe for concurrent use.
type Budget struct {
	poolBytes int64 // The capacity of each pool.

	mu             sync.Mutex
	medium, large  pool
	responses      pool
	responseClaims list.List // It has each counted *ResponseClaim, from the least recently resized.
	spareBytes     int64     // See SetSpareBytes.
	peakBytes      int64     // See TakePeakBytes.
}

// pool is the part of a budget that the claims of one kind share.
type pool struct {
	usedBytes      int64 // It exceeds the capacity while a claim borrows memory.
	rejections     int64
	lastRejectedAt time.Time
}

// New returns the budget of a process with the given memory limit in bytes.
func New(memoryLimit int64) *Budget {
	return &Budget{poolBytes: memoryLimit / memoryLimitDivisor / 2}
}

// SetSpareBytes sets the memory that the process's data may use but currently does not. One claim can borrow it.
func (b *Budget) SetSpareBytes(bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.spareBytes = max(0, bytes)
}

// MaxClaimBytes returns the size to which one claim can currently grow.
func (b *Budget) MaxClaimBytes() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.poolBytes + b.spareBytes
}

// TakePeakBytes returns the highest sum of all claims since the previous call.
func (b *Budget) TakePeakBytes() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	peak := b.peakBytes
	b.peakBytes = b.usedBytes()
	return peak
}

// usedBytes returns the sum of all claims. The caller holds the lock.
func (b *Budget) usedBytes() int64 {
	return b.medium.usedBytes + b.large.usedBytes + b.responses.usedBytes
}

// NewClaim returns an empty claim. If b is nil, the claim can grow without limit.
func (b *Budget) NewClaim() Claim { return Claim{budget: b} }

// poolFor returns the pool for a claim of the given size. It returns nil for a small claim.
func (b *Budget) poolFor(bytes int64) *pool {
	switch {
	case b == nil || bytes <= maxSmallClaim:
		return nil
	case bytes <= maxMediumClaim:
		return &b.medium
	}
	return &b.large
}

// Claim is one request's part of a budget. It is not safe for concurrent use.
type Claim struct {
	budget *Budget
	pool   *pool // It is nil while the claim is not counted.
	bytes  int64 // The claim's part of pool.usedBytes.
}

// Resize sets the claim to an estimate, and reports whether the budget has room for it. If the budget has no room, the
// claim is empty afterward. Resize never waits.
func (c *Claim) Resize(bytes int64) bool {
	target := c.budget.poolFor(bytes)
	if target == nil && c.pool == nil {
		return true
	}
	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()
	return c.moveTo(target, min(bytes, c.budget.poolBytes))
}

// Grow raises the claim to the memory that the request is known to need, unless the claim is already as large. It
// returns ErrInUse or ErrTooLarge if that memory is not available.
func (c *Claim) Grow(bytes int64) error {
	target := c.budget.poolFor(bytes)
	if target == nil || (c.pool != nil && bytes <= c.bytes) {
		return nil
	}
	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()
	switch {
	case bytes > c.budget.poolBytes+c.budget.spareBytes:
		return ErrTooLarge
	case !c.moveTo(target, bytes):
		return ErrInUse
	}
	return nil
}

// moveTo empties the claim, and then takes bytes from the target pool, which may be nil. It returns false if other
// claims leave no room. Only a claim that is alone in its pool can exceed the capacity. The caller holds the lock.
func (c *Claim) moveTo(target *pool, bytes int64) bool {
	b := c.budget
	if c.pool != nil {
		c.pool.usedBytes -= c.bytes
		c.pool = nil
	}
	if target == nil {
		return true
	}
	if target.usedBytes > 0 && target.usedBytes+bytes > b.poolBytes {
		target.rejections++
		target.lastRejectedAt = time.Now()
		return false
	}
	target.usedBytes += bytes
	c.pool, c.bytes = target, bytes
	b.peakBytes = max(b.peakBytes, b.usedBytes())
	return true
}

// Release returns the claim's memory to the budget.
func (c *Claim) Release() { c.Resize(0) }

// IsCounted reports whether the claim uses a part of the budget.
func (c *Claim) IsCounted() bool { return c.pool != nil }

// HasBlockedOthersSince reports whether a claim that competes with this one was rejected after the given time.
func (c *Claim) HasBlockedOthersSince(at time.Time) bool {
	if c.pool == nil {
		return false
	}
	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()
	return c.pool.lastRejectedAt.After(at)
}

var (
	usedDesc = prometheus.NewDesc("stockade_http_body_memory_bytes",
		"Estimated memory of the medium and large requests in progress, and of the large responses that are not written yet.",
		[]string{"size"}, nil)
	limitDesc = prometheus.NewDesc("stockade_http_body_memory_limit_bytes",
		"Memory budget for medium requests, large requests and large responses.",
		[]string{"size"}, nil)
	rejectionsDesc = prometheus.NewDesc("stockade_http_body_rejections_total",
		"Requests that were rejected, and responses that were aborted, because their memory budget was used up.",
		[]string{"size"}, nil)
)

// Describe implements prometheus.Collector.
func (b *Budget) Describe(out chan<- *prometheus.Desc) { prometheus.DescribeByCollect(b, out) }

// Collect implements prometheus.Collector.
func (b *Budget) Collect(out chan<- prometheus.Metric) {
	b.mu.Lock()
	pools := map[string]pool{"medium": b.medium, "large": b.large, "response": b.responses}
	b.mu.Unlock()
	for size, p := range pools {
		out <- prometheus.MustNewConstMetric(usedDesc, prometheus.GaugeValue, float64(p.usedBytes), size)
		out <- prometheus.MustNewConstMetric(limitDesc, prometheus.GaugeValue, float64(b.poolBytes), size)
		out <- prometheus.MustNewConstMetric(rejectionsDesc, prometheus.CounterValue, float64(p.rejections), size)
	}
}
