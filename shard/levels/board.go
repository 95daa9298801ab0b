package levels

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

// sentMemory is how many polls of a stream are remembered with the time when they were sent. An
// answer that proves less than the oldest, from more than half a second ago, is of no use.
const sentMemory = 64

// board has the levels of all shards. Those of one shard always come from one stream: a leader
// tells what has changed since its own last answer, so answers of two leaders can't be mixed. When
// two streams have levels of a shard, those that are complete as of the later time count.
type board struct {
	asOf  atomic.Int64  // instant as of which all shards in use are complete; only use sets it back
	epoch atomic.Uint64 // grows, under mu, when another stream's levels of a shard count

	mu      sync.Mutex
	shards  []*shardBoard // what counts, by shard; nil: nothing yet
	selling int           // so many of them have stock, the first ones
}

// use says how many shards are in use.
func (b *board) use(shards int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.selling != shards {
		b.selling = shards
		b.asOf.Store(0) // before the next view, see Table.look
		b.epoch.Add(1)
		b.advance()
	}
}

// shardBoard is what one stream told of one shard. Guarded by board.mu. When the stream ends, or
// its node no longer leads the shard, it stays as it is.
type shardBoard struct {
	asOf    instant // complete as of; 0: not known
	reports map[allocator.SKU]*allocator.BucketReport
}

// feed is one stream with all that it told. shards is guarded by board.mu; the rest is the
// poller's.
type feed struct {
	shards       map[allocator.ShardID]*shardBoard // those that its node leads
	sent         [sentMemory]instant               // by poll, modulo
	probe        uint64                            // number of the last poll
	subscription subscription
}

func newFeed() *feed {
	return &feed{
		shards:       make(map[allocator.ShardID]*shardBoard),
		subscription: subscription{skus: make(map[allocator.SKU]bool)},
	}
}

// next numbers a poll that is sent now.
func (f *feed) next(now instant) uint64 {
	f.probe++
	f.sent[f.probe%sentMemory] = now
	return f.probe
}

// sentAt is when a poll was sent; 0: not known.
func (f *feed) sentAt(probe uint64) instant {
	if probe == 0 || probe > f.probe || f.probe-probe >= sentMemory {
		return 0
	}
	return f.sent[probe%sentMemory]
}

// forget drops SKUs that the stream no longer tells of.
func (b *board) forget(f *feed, skus []allocator.SKU) {
	if len(skus) == 0 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, told := range f.shards {
		for _, sku := range skus {
			delete(told.reports, sku)
		}
	}
	b.epoch.Add(1)
}

// take notes an answer. It gives the SKUs whose levels changed by it; all: any may have. The
// levels are in place before asOf says so.
func (b *board) take(f *feed, reply shardrpc.LevelsReply, find func(allocator.SKU) *wanted) (changed []allocator.SKU, all bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	told := make(map[allocator.ShardID]*shardBoard, len(reply.Shards))
	for i := range reply.Shards {
		levels := &reply.Shards[i]
		if int(levels.Shard) >= len(b.shards) {
			continue
		}
		sb := f.shards[levels.Shard]
		if sb == nil {
			sb = &shardBoard{reports: make(map[allocator.SKU]*allocator.BucketReport)}
		}
		told[levels.Shard] = sb
		sb.put(levels.Changed, f.subscription.skus)
		sb.asOf = max(sb.asOf, f.sentAt(levels.AsOf))
		switch now := b.shards[levels.Shard]; {
		case now == sb:
			changed = outdate(changed, levels.Changed, find)
		case sb.asOf > 0 && (now == nil || sb.asOf > now.asOf):
			b.shards[levels.Shard], all = sb, true
		}
	}
	f.shards = told
	if all {
		b.epoch.Add(1)
	}
	b.advance()
	return changed, all
}

// put notes reports. Each is copied: in the reply they share one piece of memory.
func (sb *shardBoard) put(reports []allocator.BucketReport, subscribed map[allocator.SKU]bool) {
	for i := range reports {
		if r := reports[i]; subscribed[r.SKU] {
			sb.reports[r.SKU] = &r
		}
	}
}

// outdate has the views of reported SKUs made anew, and adds the SKUs to changed. board.mu is
// held.
func outdate(changed []allocator.SKU, reports []allocator.BucketReport, find func(allocator.SKU) *wanted) []allocator.SKU {
	for i := range reports {
		if w := find(reports[i].SKU); w != nil {
			w.version.Add(1)
			changed = append(changed, w.sku)
		}
	}
	return changed
}

// advance notes as of when all shards in use are complete. b.mu is held.
func (b *board) advance() {
	var least instant
	for i, sb := range b.shards[:b.selling] {
		if sb == nil {
			return
		}
		if i == 0 || sb.asOf < least {
			least = sb.asOf
		}
	}
	b.asOf.Store(int64(least))
}

// view is what follows from the levels of one SKU, computed when somebody first asks after they
// changed. It is never changed.
type view struct {
	version, epoch uint64
	cut            allocator.Cut // nil: not all shards have told
	final          bool          // a refusal may rest on units
	units          allocator.Quantity
	stocked        []ShardStock // the richest first
}

// view gives the view of a SKU, up to date.
func (b *board) view(w *wanted) *view {
	if v := w.view.Load(); v != nil && v.version == w.version.Load() && v.epoch == b.epoch.Load() {
		return v
	}
	v := b.cut(w)
	v.conclude()
	w.view.Store(v)
	return v
}

// cut gathers the reports of a SKU.
func (b *board) cut(w *wanted) *view {
	b.mu.Lock()
	defer b.mu.Unlock()
	v := &view{version: w.version.Load(), epoch: b.epoch.Load()}
	cut := make(allocator.Cut, 0, b.selling)
	for _, sb := range b.shards[:b.selling] {
		if sb == nil || sb.reports[w.sku] == nil {
			return v
		}
		cut = append(cut, *sb.reports[w.sku])
	}
	if cut.Complete(b.selling) {
		v.cut = cut
	}
	return v
}

func (v *view) conclude() {
	for i := range v.cut {
		if r := &v.cut[i]; r.Available > 0 {
			v.stocked = append(v.stocked, ShardStock{Shard: r.Shard, Available: r.Available})
		}
	}
	slices.SortFunc(v.stocked, func(a, b ShardStock) int {
		return cmp.Or(cmp.Compare(b.Available, a.Available), cmp.Compare(a.Shard, b.Shard))
	})
	v.final = v.cut != nil && v.cut.Final()
	v.units = v.cut.Units()
}
