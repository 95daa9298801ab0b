package levels

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

// maxRecordedSendTimes is the number of recent polls whose send times a stream stores. The oldest is more than half a
// second old, so a reply that is only complete as of an earlier poll is useless.
const maxRecordedSendTimes = 64

// levelCache holds the levels of the tracked SKUs in all shards. The levels of one shard always come from a single
// stream. A leader reports only the changes since its own last reply, so the replies of two leaders cannot be
// mixed. If two streams report the same shard, the cache uses the one that is complete as of the later time.
type levelCache struct {
	// All active shards are complete as of this instant. Only setActiveShards lowers it.
	asOf  atomic.Int64
	epoch atomic.Uint64 // Incrementing epoch, under mu, invalidates all views.

	mu           sync.Mutex
	shards       []*shardCache // the levels in use, by shard; nil until a stream has reported the shard
	activeShards int           // The active shards are those with the lowest IDs.
}

// setActiveShards sets the number of active shards. A change invalidates all views.
func (c *levelCache) setActiveShards(shards int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.activeShards != shards {
		c.activeShards = shards
		c.asOf.Store(0) // This must precede the next view. See Table.lookup.
		c.epoch.Add(1)
		c.updateAsOf()
	}
}

// shardCache holds the levels that one stream has reported for one shard. It is guarded by levelCache.mu. It keeps
// its contents when the stream ends or its node stops leading the shard.
type shardCache struct {
	asOf    instant // The reports are complete as of this instant, which is 0 if unknown.
	reports map[allocator.SKU]*allocator.BucketReport
}

// subscriberState is the subscriber's state of the stream to one node. levelCache.mu guards shards. The other fields
// belong to the poller's goroutine.
type subscriberState struct {
	shards         map[allocator.ShardID]*shardCache // the shards that the node leads
	sendTimes      [maxRecordedSendTimes]instant     // indexed by poll number modulo maxRecordedSendTimes
	lastPollNumber uint64                            // the number of the last poll
	subscription   subscription
}

func newSubscriberState() *subscriberState {
	return &subscriberState{
		shards:       make(map[allocator.ShardID]*shardCache),
		subscription: subscription{skus: make(map[allocator.SKU]bool)},
	}
}

// recordPoll records that a poll is sent now, and returns its number.
func (s *subscriberState) recordPoll(now instant) uint64 {
	s.lastPollNumber++
	s.sendTimes[s.lastPollNumber%maxRecordedSendTimes] = now
	return s.lastPollNumber
}

// sentAt returns when a poll was sent. It returns 0 if the number is invalid or too old.
func (s *subscriberState) sentAt(poll uint64) instant {
	if poll == 0 || poll > s.lastPollNumber || s.lastPollNumber-poll >= maxRecordedSendTimes {
		return 0
	}
	return s.sendTimes[poll%maxRecordedSendTimes]
}

// dropSKUs removes the reports of SKUs that a stream has unsubscribed from.
func (c *levelCache) dropSKUs(state *subscriberState, skus []allocator.SKU) {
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

// applyReply stores the levels of a reply, and returns the tracked SKUs that changed. allChanged is true if the cache
// switched to this stream for a shard, so that any SKU may have changed. The levels are stored before asOf advances.
func (c *levelCache) applyReply(
	state *subscriberState, reply shardrpc.LevelsResponse, find func(allocator.SKU) *trackedSKU,
) (changed []allocator.SKU, allChanged bool) {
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
		sc.asOf = max(sc.asOf, state.sentAt(levels.AsOfPoll))
		switch current := c.shards[levels.Shard]; {
		case current == sc:
			changed = invalidateViews(changed, levels.Changed, find)
		case sc.asOf > 0 && (current == nil || sc.asOf > current.asOf):
			c.shards[levels.Shard] = sc
			allChanged = true
		}
	}
	state.shards = led
	if allChanged {
		c.epoch.Add(1)
	}
	c.updateAsOf()
	return changed, allChanged
}

// storeReports stores the reports of subscribed SKUs. It copies each report, so that one report does not keep the
// memory of the whole reply alive.
func (sc *shardCache) storeReports(reports []allocator.BucketReport, subscribed map[allocator.SKU]bool) {
	for i := range reports {
		if r := reports[i]; subscribed[r.SKU] {
			sc.reports[r.SKU] = &r
		}
	}
}

// invalidateViews invalidates the views of the reported SKUs that are tracked, and appends those SKUs to changed.
// levelCache.mu must be held.
func invalidateViews(
	changed []allocator.SKU, reports []allocator.BucketReport, find func(allocator.SKU) *trackedSKU,
) []allocator.SKU {
	for i := range reports {
		if tracked := find(reports[i].SKU); tracked != nil {
			tracked.version.Add(1)
			changed = append(changed, tracked.sku)
		}
	}
	return changed
}

// updateAsOf sets asOf to the instant as of which all active shards are complete. It does nothing while an active
// shard has no levels. c.mu must be held.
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

// skuView holds the levels of one SKU in all shards, and the values derived from them. It is computed on the first
// lookup after the levels change, and is immutable afterwards.
type skuView struct {
	version, epoch      uint64
	cut                 allocator.Cut // nil if the level of an active shard is unknown
	canJustifyRejection bool          // The cut may justify a rejection.
	sellableUnits       allocator.Quantity
	shardsWithStock     []ShardStock // sorted by available units, highest first
}

// viewOf returns the current view of a SKU, and rebuilds the view if it has been invalidated.
func (c *levelCache) viewOf(tracked *trackedSKU) *skuView {
	if v := tracked.view.Load(); v != nil && v.version == tracked.version.Load() && v.epoch == c.epoch.Load() {
		return v
	}
	v := c.buildView(tracked)
	v.computeSummary()
	tracked.view.Store(v)
	return v
}

// buildView creates a view with the reports of a SKU from all active shards. The caller computes the derived
// values.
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
	if cut.IsComplete(c.activeShards) {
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
	v.canJustifyRejection = v.cut != nil && v.cut.CanJustifyRejection()
	v.sellableUnits = v.cut.AvailableOrInTransit()
	if slices.ContainsFunc(v.cut, func(r allocator.BucketReport) bool { return r.Policy.Untracked }) {
		v.sellableUnits = allocator.UntrackedAvailable // The buckets of an untracked SKU are always empty.
	}
}
