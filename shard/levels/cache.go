package levels

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

// sendTimeHistory is how many polls of a stream are remembered with the time when they were sent. An
// answer that proves less than the oldest, from more than half a second ago, is of no use.
const sendTimeHistory = 64

// levelCache has the levels of all shards. Those of one shard always come from one stream: a leader
// tells what has changed since its own last answer, so answers of two leaders can't be mixed. When
// two streams have levels of a shard, those that are complete as of the later time count.
type levelCache struct {
	asOf  atomic.Int64  // instant as of which all shards in use are complete; only use sets it back
	epoch atomic.Uint64 // grows, under mu, when another stream's levels of a shard count

	mu           sync.Mutex
	shards       []*shardCache // what counts, by shard; nil: nothing yet
	activeShards int           // so many of them have stock, the first ones
}

// setActiveShards says how many shards are in use.
func (c *levelCache) setActiveShards(shards int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.activeShards != shards {
		c.activeShards = shards
		c.asOf.Store(0) // before the next view, see Table.lookup
		c.epoch.Add(1)
		c.updateAsOf()
	}
}

// shardCache is what one stream told of one shard. Guarded by board.mu. When the stream ends, or
// its node no longer leads the shard, it stays as it is.
type shardCache struct {
	asOf    instant // complete as of; 0: not known
	reports map[allocator.SKU]*allocator.BucketReport
}

// streamState is one stream with all that it told. shards is guarded by board.mu; the rest is the
// poller's.
type streamState struct {
	shards       map[allocator.ShardID]*shardCache // those that its node leads
	sendTimes    [sendTimeHistory]instant          // by poll, modulo
	lastPoll     uint64                            // number of the last poll
	subscription subscription
}

func newStreamState() *streamState {
	return &streamState{
		shards:       make(map[allocator.ShardID]*shardCache),
		subscription: subscription{skus: make(map[allocator.SKU]bool)},
	}
}

// recordPoll numbers a poll that is sent now.
func (s *streamState) recordPoll(now instant) uint64 {
	s.lastPoll++
	s.sendTimes[s.lastPoll%sendTimeHistory] = now
	return s.lastPoll
}

// sentAt is when a poll was sent; 0: not known.
func (s *streamState) sentAt(poll uint64) instant {
	if poll == 0 || poll > s.lastPoll || s.lastPoll-poll >= sendTimeHistory {
		return 0
	}
	return s.sendTimes[poll%sendTimeHistory]
}

// dropSKUs drops SKUs that the stream no longer tells of.
func (c *levelCache) dropSKUs(state *streamState, skus []allocator.SKU) {
	if len(skus) == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, sc := range state.shards {
		for _, sku := range skus {
			delete(sc.reports, sku)
		}
	}
	c.epoch.Add(1)
}

// applyReply notes an answer. It gives the SKUs whose levels changed by it; all: any may have. The
// levels are in place before asOf says so.
func (c *levelCache) applyReply(state *streamState, reply shardrpc.LevelsReply, find func(allocator.SKU) *trackedSKU) (changed []allocator.SKU, allChanged bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	led := make(map[allocator.ShardID]*shardCache, len(reply.Shards))
	for i := range reply.Shards {
		levels := &reply.Shards[i]
		if int(levels.Shard) >= len(c.shards) {
			continue
		}
		sc := state.shards[levels.Shard]
		if sc == nil {
			sc = &shardCache{reports: make(map[allocator.SKU]*allocator.BucketReport)}
		}
		led[levels.Shard] = sc
		sc.storeReports(levels.Changed, state.subscription.skus)
		sc.asOf = max(sc.asOf, state.sentAt(levels.AsOf))
		switch current := c.shards[levels.Shard]; {
		case current == sc:
			changed = invalidateViews(changed, levels.Changed, find)
		case sc.asOf > 0 && (current == nil || sc.asOf > current.asOf):
			c.shards[levels.Shard], allChanged = sc, true
		}
	}
	state.shards = led
	if allChanged {
		c.epoch.Add(1)
	}
	c.updateAsOf()
	return changed, allChanged
}

// storeReports notes reports. Each is copied: in the reply they share one piece of memory.
func (sc *shardCache) storeReports(reports []allocator.BucketReport, subscribed map[allocator.SKU]bool) {
	for i := range reports {
		if r := reports[i]; subscribed[r.SKU] {
			sc.reports[r.SKU] = &r
		}
	}
}

// invalidateViews has the views of reported SKUs made anew, and adds the SKUs to changed. board.mu is
// held.
func invalidateViews(changed []allocator.SKU, reports []allocator.BucketReport, find func(allocator.SKU) *trackedSKU) []allocator.SKU {
	for i := range reports {
		if tracked := find(reports[i].SKU); tracked != nil {
			tracked.version.Add(1)
			changed = append(changed, tracked.sku)
		}
	}
	return changed
}

// updateAsOf notes as of when all shards in use are complete. b.mu is held.
func (c *levelCache) updateAsOf() {
	var oldest instant
	for i, sc := range c.shards[:c.activeShards] {
		if sc == nil {
			return
		}
		if i == 0 || sc.asOf < oldest {
			oldest = sc.asOf
		}
	}
	c.asOf.Store(int64(oldest))
}

// skuView is what follows from the levels of one SKU, computed when somebody first asks after they
// changed. It is never changed.
type skuView struct {
	version, epoch  uint64
	cut             allocator.Cut // nil: not all shards have told
	canReject       bool          // a refusal may rest on units
	units           allocator.Quantity
	shardsWithStock []ShardStock // the richest first
}

// viewOf gives the view of a SKU, up to date.
func (c *levelCache) viewOf(tracked *trackedSKU) *skuView {
	if v := tracked.view.Load(); v != nil && v.version == tracked.version.Load() && v.epoch == c.epoch.Load() {
		return v
	}
	v := c.buildView(tracked)
	v.computeSummary()
	tracked.view.Store(v)
	return v
}

// buildView gathers the reports of a SKU.
func (c *levelCache) buildView(tracked *trackedSKU) *skuView {
	c.mu.Lock()
	defer c.mu.Unlock()
	v := &skuView{version: tracked.version.Load(), epoch: c.epoch.Load()}
	cut := make(allocator.Cut, 0, c.activeShards)
	for _, sc := range c.shards[:c.activeShards] {
		if sc == nil || sc.reports[tracked.sku] == nil {
			return v
		}
		cut = append(cut, *sc.reports[tracked.sku])
	}
	if cut.Complete(c.activeShards) {
		v.cut = cut
	}
	return v
}

func (v *skuView) computeSummary() {
	for i := range v.cut {
		if r := &v.cut[i]; r.Available > 0 {
			v.shardsWithStock = append(v.shardsWithStock, ShardStock{Shard: r.Shard, Available: r.Available})
		}
	}
	slices.SortFunc(v.shardsWithStock, func(a, b ShardStock) int {
		return cmp.Or(cmp.Compare(b.Available, a.Available), cmp.Compare(a.Shard, b.Shard))
	})
	v.canReject = v.cut != nil && v.cut.Final()
	v.units = v.cut.Units()
}
