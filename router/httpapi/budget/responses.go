package budget

import (
	"container/list"
	"context"
	"time"
)

const (
	// maxMediumResponseClaim covers a full batch of turns or purchase tokens, which buyers need before they can buy.
	maxMediumResponseClaim = 1 << 20
	// stalledAfter is the age from which the response to a read must make room even for another read.
	stalledAfter = 5 * time.Second
)

// ResponseClaim is the part of a budget that a large response uses until it is written. It is safe for concurrent use.
//
// The response to a write is never rejected, because the write has taken effect. The budget makes room for it by
// revoking older claims, whose clients then get no complete response. A read never revokes the claim of a write.
type ResponseClaim struct {
	budget  *Budget
	isRead  bool
	revoked context.Context
	revoke  context.CancelFunc

	// The budget's lock guards these fields.
	bytes     int64
	resizedAt time.Time
	entry     *list.Element // It is nil while the claim is not counted.
}

// NewResponseClaim returns an empty claim. isRead is true if the request may be rejected after it was served.
func (b *Budget) NewResponseClaim(isRead bool) *ResponseClaim {
	c := &ResponseClaim{budget: b, isRead: isRead}
	c.revoked, c.revoke = context.WithCancel(context.Background())
	return c
}

// Context returns a context that ends if the claim is revoked. The response must then be aborted.
func (c *ResponseClaim) Context() context.Context { return c.revoked }

// Resize sets the size of the claim, and reports whether the budget has room for it. Otherwise, the claim is unchanged.
// A new claim of a write always fits, and so does a claim that is alone. Resize never waits.
func (c *ResponseClaim) Resize(bytes int64) bool {
	b := c.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if c.revoked.Err() != nil {
		return false
	}
	if bytes > c.bytes && !c.makeRoom(bytes) {
		b.responses.rejections++
		return false
	}
	c.remove()
	c.bytes = bytes
	c.resizedAt = time.Now()
	c.entry = b.responseClaims.PushBack(c)
	b.responses.usedBytes += bytes
	b.peakBytes = max(b.peakBytes, b.usedBytes())
	return true
}

// Release returns the claim's memory to the budget.
func (c *ResponseClaim) Release() {
	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()
	c.remove()
}

// remove empties the claim. The caller holds the lock.
func (c *ResponseClaim) remove() {
	if c.entry == nil {
		return
	}
	c.budget.responseClaims.Remove(c.entry)
	c.budget.responses.usedBytes -= c.bytes
	c.entry, c.bytes = nil, 0
}

// makeRoom revokes other claims until c can have the given size, and reports whether it can. The caller holds the lock.
func (c *ResponseClaim) makeRoom(bytes int64) bool {
	now := time.Now()
	c.revokeOthers(bytes, func(other *ResponseClaim) bool {
		return (other.isRead || !c.isRead) && now.Sub(other.resizedAt) >= stalledAfter
	})
	if !c.isRead {
		c.revokeOthers(bytes, func(other *ResponseClaim) bool { return other.isRead })
		c.revokeOthers(bytes, func(*ResponseClaim) bool { return true })
	}
	return c.fits(bytes)
}

// revokeOthers revokes the claims that match, from the oldest, until c can have the given size. The caller holds the lock.
func (c *ResponseClaim) revokeOthers(bytes int64, matches func(*ResponseClaim) bool) {
	for entry := c.budget.responseClaims.Front(); entry != nil && !c.fits(bytes); {
		other := entry.Value.(*ResponseClaim)
		entry = entry.Next()
		if other != c && matches(other) {
			other.remove()
			other.revoke()
			c.budget.responses.rejections++
		}
	}
}

// fits reports whether the other claims leave room for c to have the given size. Reads leave a part of the pool to
// writes, and the largest reads also to smaller ones. The caller holds the lock.
func (c *ResponseClaim) fits(bytes int64) bool {
	limit := c.budget.poolBytes
	switch {
	case c.isRead && bytes > maxMediumResponseClaim:
		limit /= 2
	case c.isRead:
		limit -= limit / 4
	}
	others := c.budget.responses.usedBytes - c.bytes
	return others == 0 || others+bytes <= limit
}
