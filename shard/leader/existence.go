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
	// maxAbsentSKUs bounds the SKUs that are remembered not to exist: 10 MB with the longest names.
	// Beyond it the memory starts anew.
	maxAbsentSKUs = 65_536
	// absentCacheTTL is for how long they are: a SKU that was just created is at worst unknown here for
	// that long, unless a transfer opens its bucket before.
	absentCacheTTL = time.Second
	// maxExistenceWaiters bounds the requests that wait for an anchor's answer.
	maxExistenceWaiters = 16_384
	// minExistenceInterval is the least time between two questions to an anchor. Who asks for one SKU now and
	// then does not notice. In a flood of made-up SKUs a question is for many, and who sends one
	// request after the other is slowed down.
	minExistenceInterval = 50 * time.Millisecond
	// absentSKUsPerSecond is how many SKUs that do not exist a shard asks about in a second, after a first
	// absentSKUBurst. Beyond it requests wait, so that a flood of made-up SKUs takes a bounded part of
	// the machine. SKUs that exist don't count.
	absentSKUsPerSecond = 1000
	absentSKUBurst      = shardrpc.MaxSKUsPerRequest
	// existenceTimeout bounds one question to an anchor.
	existenceTimeout = 250 * time.Millisecond
)

// existenceResult is what was found out about a SKU.
type existenceResult uint8

const (
	skuExists           existenceResult = iota + 1 // or its anchor can't be asked: the pull that follows tells what is wrong
	skuAbsent                                      // there is no such SKU
	existenceTimedOut                              // the anchor has not answered in time
	existenceOverloaded                            // too many requests wait for answers
)

// existenceChecker finds out, without a log entry, whether SKUs that have no bucket here exist at all:
// a SKU's anchor knows, and is asked about many at a time.
//
// One goroutine per anchor asks while somebody waits for its word; it ends soon after ctx. All
// methods are safe for concurrent use and do not block.
type existenceChecker struct {
	ctx           context.Context
	anchorShards  int
	cluster       Cluster
	absentLimiter *rate.Limiter // of SKUs that do not exist

	mu            sync.Mutex                  // guards what follows
	absentUntil   map[allocator.SKU]time.Time // until when it is believed
	waiters       map[allocator.ShardID]map[allocator.SKU][]*existenceWaiter
	nextRequestAt map[allocator.ShardID]time.Time // no question before that
	waiterCount   int
}

// existenceWaiter waits for an anchor's answer.
type existenceWaiter struct {
	once    sync.Once
	timeout *time.Timer
	done    func(existenceResult)
}

func newExistenceChecker(ctx context.Context, shards int, cluster Cluster) *existenceChecker {
	return &existenceChecker{
		ctx: ctx, anchorShards: shards, cluster: cluster, absentLimiter: rate.NewLimiter(absentSKUsPerSecond, absentSKUBurst),
		absentUntil:   make(map[allocator.SKU]time.Time),
		waiters:       make(map[allocator.ShardID]map[allocator.SKU][]*existenceWaiter),
		nextRequestAt: make(map[allocator.ShardID]time.Time),
	}
}

// shouldCheckFirst reports whether to ask a SKU's anchor before anything else is done about the SKU: it is known to be absent,
// or so many absent ones were asked for lately that any new one may be.
func (c *existenceChecker) shouldCheckFirst(sku allocator.SKU) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Now().Before(c.absentUntil[sku]) || c.absentLimiter.Tokens() < absentSKUBurst/2
}

// check finds out whether a SKU exists, and calls done once, at the deadline at the latest.
func (c *existenceChecker) check(sku allocator.SKU, deadline time.Time, done func(existenceResult)) {
	if result := c.addWaiter(sku, deadline, done); result != 0 {
		done(result)
	}
}

// addWaiter has somebody wait, or gives the answer.
func (c *existenceChecker) addWaiter(sku allocator.SKU, deadline time.Time, done func(existenceResult)) existenceResult {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Now().Before(c.absentUntil[sku]) {
		return skuAbsent
	}
	if c.waiterCount >= maxExistenceWaiters {
		return existenceOverloaded
	}
	c.waiterCount++
	anchor := allocator.Anchor(sku, c.anchorShards)
	if c.waiters[anchor] == nil {
		c.waiters[anchor] = make(map[allocator.SKU][]*existenceWaiter)
		go c.queryAnchor(anchor)
	}
	w := &existenceWaiter{done: done}
	w.timeout = time.AfterFunc(time.Until(deadline), func() { w.once.Do(func() { done(existenceTimedOut) }) })
	c.waiters[anchor][sku] = append(c.waiters[anchor][sku], w)
	return 0
}

// queryAnchor asks one anchor until nobody waits for it any more.
func (c *existenceChecker) queryAnchor(anchor allocator.ShardID) {
	for {
		c.waitForNextRequest(anchor)
		batch := c.takeBatch(anchor)
		if len(batch) == 0 {
			return
		}
		skus := slices.Collect(maps.Keys(batch))
		ctx, cancel := context.WithTimeout(c.ctx, existenceTimeout)
		exist, err := c.cluster.Exist(ctx, shardrpc.ExistRequest{Shard: anchor, SKUs: skus})
		cancel()
		if err == nil {
			c.recordAbsent(anchor, skus, exist)
		}
		for i, sku := range skus {
			if err == nil && !exist[i] {
				c.notifyWaiters(batch[sku], skuAbsent)
			} else {
				c.notifyWaiters(batch[sku], skuExists)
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

// recordAbsent remembers SKUs that do not exist, and puts the next question to their anchor off for them.
func (c *existenceChecker) recordAbsent(anchor allocator.ShardID, skus []allocator.SKU, exist []bool) {
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	absentCount := 0
	for i, sku := range skus {
		if exist[i] {
			continue
		}
		if absentCount++; len(c.absentUntil) >= maxAbsentSKUs {
			clear(c.absentUntil)
		}
		c.absentUntil[sku] = now.Add(absentCacheTTL)
	}
	if wait := c.absentLimiter.ReserveN(now, absentCount).DelayFrom(now); now.Add(wait).After(c.nextRequestAt[anchor]) {
		c.nextRequestAt[anchor] = now.Add(wait)
	}
}

// waitForNextRequest waits until the next question to an anchor may be asked, which by then is about more SKUs.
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

// takeBatch gives those who wait for an anchor's answer, as many as fit into one question. When nobody waits it notes
// that the anchor is not asked any more.
func (c *existenceChecker) takeBatch(anchor allocator.ShardID) map[allocator.SKU][]*existenceWaiter {
	c.mu.Lock()
	defer c.mu.Unlock()
	waiting := c.waiters[anchor]
	if len(waiting) == 0 {
		delete(c.waiters, anchor)
		return nil
	}
	c.nextRequestAt[anchor] = time.Now().Add(minExistenceInterval)
	batch := make(map[allocator.SKU][]*existenceWaiter, min(len(waiting), shardrpc.MaxSKUsPerRequest))
	for sku, waiters := range waiting {
		if len(batch) == shardrpc.MaxSKUsPerRequest {
			break
		}
		batch[sku] = waiters
		c.waiterCount -= len(waiters)
		delete(waiting, sku)
	}
	return batch
}
