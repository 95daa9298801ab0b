package leader

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

const (
	// maxAbsentSKUs limits the cache of nonexistent SKUs to 10 MB with the longest names. A full cache is cleared.
	maxAbsentSKUs = 65_536
	// absentCacheTTL is how long a SKU is cached as nonexistent. A newly created SKU can be reported as not found
	// for this long, unless a transfer opens its bucket in this shard earlier.
	absentCacheTTL = time.Second
	// maxExistenceWaiters limits the requests that wait for a response from an anchor.
	maxExistenceWaiters = 16_384
	// minExistenceQueryInterval is the minimum time between two requests to one anchor. An occasional check is not
	// delayed. During a flood of nonexistent SKUs, the interval makes each request cover many SKUs, and slows down
	// clients that send one request after another.
	minExistenceQueryInterval = 50 * time.Millisecond
	// absentSKUsPerSecond limits how many nonexistent SKUs a shard checks per second, after an initial burst of
	// absentSKUBurst. Further checks wait, so that a flood of nonexistent SKUs uses a bounded share of the machine.
	// SKUs that exist do not count.
	absentSKUsPerSecond = 1000
	absentSKUBurst      = shardrpc.MaxSKUsPerListOrLookup
	// existenceQueryTimeout limits one request to an anchor.
	existenceQueryTimeout = 250 * time.Millisecond
)

// existenceResult is the outcome of checking whether a SKU exists.
type existenceResult uint8

const (
	// skuMayExist means that the SKU exists, or that its anchor is down or has failed to respond. In the second case,
	// the pull that follows reports the failure.
	skuMayExist         existenceResult = iota + 1
	skuAbsent                           // The SKU does not exist.
	existenceTimedOut                   // The anchor did not respond before the deadline.
	existenceOverloaded                 // Too many requests are waiting for anchors.
)

// existenceChecker finds out whether SKUs that have no bucket in this shard exist, without writing a log entry. It
// asks the anchors of the SKUs in batches.
//
// It runs one goroutine per anchor while requests wait for that anchor. The goroutines end soon after ctx does. All
// methods are safe for concurrent use and do not block.
type existenceChecker struct {
	ctx           context.Context
	anchorShards  int
	cluster       Cluster
	absentLimiter *rate.Limiter // limits the rate of checks for nonexistent SKUs

	mu          sync.Mutex                  // guards the following fields
	absentUntil map[allocator.SKU]time.Time // when the cache entry of a nonexistent SKU expires
	// waiters holds the pending checks by anchor and SKU. An anchor has an entry while its goroutine runs.
	waiters       map[allocator.ShardID]map[allocator.SKU][]*existenceWaiter
	nextRequestAt map[allocator.ShardID]time.Time // the earliest time for the next request to each anchor
	waiterCount   int
}

// existenceWaiter is one pending check. Either the anchor's response or the timeout calls done, whichever is first.
type existenceWaiter struct {
	once    sync.Once
	timeout *time.Timer
	done    func(existenceResult)
}

func newExistenceChecker(ctx context.Context, shards int, cluster Cluster) *existenceChecker {
	return &existenceChecker{
		ctx:           ctx,
		anchorShards:  shards,
		cluster:       cluster,
		absentLimiter: rate.NewLimiter(absentSKUsPerSecond, absentSKUBurst),
		absentUntil:   make(map[allocator.SKU]time.Time),
		waiters:       make(map[allocator.ShardID]map[allocator.SKU][]*existenceWaiter),
		nextRequestAt: make(map[allocator.ShardID]time.Time),
	}
}

// shouldCheckBeforeQueueing reports whether a SKU's existence should be checked before a request for it is queued. That
// is the case if the SKU is cached as nonexistent, or if many nonexistent SKUs were requested recently.
func (c *existenceChecker) shouldCheckBeforeQueueing(sku allocator.SKU) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Now().Before(c.absentUntil[sku]) || c.absentLimiter.Tokens() < absentSKUBurst/2
}

// check finds out whether a SKU exists. It calls done exactly once, no later than the deadline.
func (c *existenceChecker) check(sku allocator.SKU, deadline time.Time, done func(existenceResult)) {
	if result := c.addWaiter(sku, deadline, done); result != 0 {
		done(result)
	}
}

// addWaiter registers done for the anchor's response and returns 0. If the result is already known, or too many
// checks are pending, it returns the result instead and does not call done.
func (c *existenceChecker) addWaiter(sku allocator.SKU, deadline time.Time, done func(existenceResult)) existenceResult {
	anchor := allocator.AnchorShard(sku, c.anchorShards)
	isAnchorDown := c.cluster.IsShardDown(anchor)
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Now().Before(c.absentUntil[sku]) {
		return skuAbsent
	}
	if isAnchorDown {
		return skuMayExist
	}
	if c.waiterCount >= maxExistenceWaiters {
		return existenceOverloaded
	}
	c.waiterCount++
	if c.waiters[anchor] == nil {
		c.waiters[anchor] = make(map[allocator.SKU][]*existenceWaiter)
		go c.runAnchorQueries(anchor)
	}
	w := &existenceWaiter{done: done}
	w.timeout = time.AfterFunc(time.Until(deadline), func() { w.once.Do(func() { done(existenceTimedOut) }) })
	c.waiters[anchor][sku] = append(c.waiters[anchor][sku], w)
	return 0
}

// runAnchorQueries sends batches of checks to one anchor until none are pending.
func (c *existenceChecker) runAnchorQueries(anchor allocator.ShardID) {
	for {
		c.waitForNextRequest(anchor)
		batch := c.takeBatch(anchor)
		if len(batch) == 0 {
			return
		}
		skus := slices.Collect(maps.Keys(batch))
		ctx, cancel := context.WithTimeout(c.ctx, existenceQueryTimeout)
		exist, err := c.cluster.SKUsExist(ctx, anchor, skus)
		cancel()
		if err == nil {
			c.recordAbsent(anchor, skus, exist)
		}
		for i, sku := range skus {
			if err == nil && !exist[i] {
				c.notifyWaiters(batch[sku], skuAbsent)
			} else {
				c.notifyWaiters(batch[sku], skuMayExist)
			}
		}
	}
}

func (c *existenceChecker) notifyWaiters(waiters []*existenceWaiter, e existenceResult) {
	for _, w := range waiters {
		w.timeout.Stop()
		w.once.Do(func() { w.done(e) })
	}
}

// recordAbsent caches the SKUs that do not exist. If they exceed the rate limit, it delays the next request to
// their anchor.
func (c *existenceChecker) recordAbsent(anchor allocator.ShardID, skus []allocator.SKU, exist []bool) {
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	absentCount := 0
	for i, sku := range skus {
		if exist[i] {
			continue
		}
		absentCount++
		if len(c.absentUntil) >= maxAbsentSKUs {
			clear(c.absentUntil)
		}
		c.absentUntil[sku] = now.Add(absentCacheTTL)
	}
	allowedAt := now.Add(c.absentLimiter.ReserveN(now, absentCount).DelayFrom(now))
	if allowedAt.After(c.nextRequestAt[anchor]) {
		c.nextRequestAt[anchor] = allowedAt
	}
}

// waitForNextRequest blocks until the next request to an anchor is allowed. More checks accumulate in the meantime.
func (c *existenceChecker) waitForNextRequest(anchor allocator.ShardID) {
	c.mu.Lock()
	wait := time.Until(c.nextRequestAt[anchor])
	c.mu.Unlock()
	if wait <= 0 {
		return
	}
	t := time.NewTimer(wait)
	defer t.Stop()
	select {
	case <-t.C:
	case <-c.ctx.Done():
	}
}

// takeBatch removes and returns as many pending checks for an anchor as fit into one request. If none are pending,
// it returns nil, and the anchor's goroutine must exit.
func (c *existenceChecker) takeBatch(anchor allocator.ShardID) map[allocator.SKU][]*existenceWaiter {
	c.mu.Lock()
	defer c.mu.Unlock()
	waiting := c.waiters[anchor]
	if len(waiting) == 0 {
		delete(c.waiters, anchor)
		return nil
	}
	c.nextRequestAt[anchor] = time.Now().Add(minExistenceQueryInterval)
	batch := make(map[allocator.SKU][]*existenceWaiter, min(len(waiting), shardrpc.MaxSKUsPerListOrLookup))
	for sku, waiters := range waiting {
		if len(batch) == shardrpc.MaxSKUsPerListOrLookup {
			break
		}
		batch[sku] = waiters
		c.waiterCount -= len(waiters)
		delete(waiting, sku)
	}
	return batch
}
