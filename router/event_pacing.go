package router

import (
	"context"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"stockade/allocator"
	"stockade/internal/sleep"
	"stockade/raftfsm/events"
	"stockade/shard/shardrpc"
)

// The rates are in bytes of stored events per second. The event of a single-line reservation has 50 to 100 bytes.
const (
	// catchUpRate is how much faster than the cluster emits events a paced stream may read them.
	catchUpRate = 256 << 10
	// saleRate is the rate of new events above which a sale is in progress.
	saleRate = 16 << 10
	// saleThreshold is the number of bytes beyond saleRate that start a sale. Twice as many are remembered, so a sale ends
	// half a second after its last event. A single order therefore starts no sale, and a short pause ends none.
	saleThreshold = saleRate / 2

	// expiringShare is the oldest part of a shard's retained log entries, which is read at full speed.
	expiringShare = 0.1
	// expiryCheckInterval is how often a pacer looks up the oldest retained event.
	expiryCheckInterval = time.Second
)

// eventPacer keeps a stream that is behind from competing with buyers during a sale.
//
// It recognizes a sale by the shards' new events, so it does not matter which nodes receive the requests or serve the
// reads. The stream may read as many bytes as the shards emit, plus catchUpRate. Its backlog therefore shrinks during a
// sale of any size and length.
type eventPacer struct {
	stop context.CancelFunc
	// The goroutines that watch the shards write these fields.
	emitted        atomic.Int64    // The bytes of new events since updatedAt.
	expiringBefore []atomic.Uint64 // For each shard, the index at which the expiringShare ends.

	updatedAt time.Time
	saleBytes float64 // The recent bytes of new events beyond saleRate.
	allowance float64 // The bytes that the stream may send before it has to wait.
}

// startPacer returns a pacer that watches all shards until ctx ends or its stop function is called.
func (f *eventFeed) startPacer(ctx context.Context) *eventPacer {
	ctx, stop := context.WithCancel(ctx)
	p := &eventPacer{stop: stop, expiringBefore: make([]atomic.Uint64, f.shardCount), updatedAt: time.Now()}
	for shard := range f.shardCount {
		p.expiringBefore[shard].Store(math.MaxUint64) // The stream is not paced until that is known to be safe.
		go p.watchShard(ctx, f, allocator.ShardID(shard))
	}
	return p
}

// watchShard counts the bytes of a shard's new events without decoding them, and follows the expiry of its old events.
// It retries failed reads. The stream reports the failure, because its own reads fail too.
func (p *eventPacer) watchShard(ctx context.Context, f *eventFeed, shard allocator.ShardID) {
	read := func(from events.Position) (next events.Position, size int, err error) {
		next, err = f.dispatcher.ReadEvents(ctx, shardrpc.EventsRequest{Shard: shard, From: from}, func(entries []byte) error {
			size += len(entries)
			return nil
		})
		return next, size, err
	}
	oldest := firstEventPosition
	newest := events.EndOfLog
	var expiryCheckedAt time.Time
	for ctx.Err() == nil {
		next, size, err := read(newest)
		newest = next
		p.emitted.Add(int64(size))
		if err == nil && time.Since(expiryCheckedAt) >= expiryCheckInterval {
			if retained, _, err := read(oldest); err != nil {
				oldest = retained
			}
			retainedEntries := float64(max(newest.Index, oldest.Index) - oldest.Index)
			p.expiringBefore[shard].Store(oldest.Index + uint64(expiringShare*retainedEntries))
			expiryCheckedAt = time.Now()
		}
		if size < events.FullPageBytes && !sleep.For(ctx, eventPollInterval) {
			return
		}
	}
}

// mustWait records that the stream has sent pages. It reports whether the stream must wait before it reads the events
// after the cursor.
func (p *eventPacer) mustWait(pages []*EventPage, cursor *EventCursor) bool {
	now := time.Now()
	seconds := now.Sub(p.updatedAt).Seconds()
	emitted := float64(p.emitted.Swap(0))
	p.updatedAt = now
	p.saleBytes = min(max(p.saleBytes+emitted-saleRate*seconds, 0), 2*saleThreshold)
	p.allowance += emitted + catchUpRate*seconds
	for _, page := range pages {
		p.allowance -= float64(page.size)
	}
	if p.saleBytes < saleThreshold || p.isAboutToExpire(cursor) {
		p.allowance = max(p.allowance, 0) // Reading at full speed leaves no debt.
	}
	return p.allowance < 0
}

// isAboutToExpire reports whether the cursor is in the expiringShare of any shard. The history deletes whole segments,
// so a stream near its end can lose events although it reads faster than the shards emit them.
func (p *eventPacer) isAboutToExpire(cursor *EventCursor) bool {
	for shard, at := range cursor.shards {
		if at.position.Index < p.expiringBefore[shard].Load() {
			return true
		}
	}
	return false
}

// pace records that pages were sent, and pauses or resumes the receipts and the shards that are behind. The reader keeps
// polling, so the client still receives checkpoints and the events of the other shards.
func (r *eventReader) pace(pages []*EventPage) {
	mustWait := false
	if r.cursor.AwaitsReceipts() || slices.ContainsFunc(r.shards, func(s shardProgress) bool { return s.isBehind() }) {
		if r.pacer == nil {
			r.pacer = r.startPacer(r.ctx)
		}
		mustWait = r.pacer.mustWait(pages, r.cursor)
	} else {
		r.stopPacer()
	}
	r.areReceiptsPaused = mustWait
	for shard, s := range r.shards {
		r.shards[shard].isPaused = mustWait && s.isBehind() && s.failure == nil
	}
}

// chargePacer records that a page is sent between two polls.
func (r *eventReader) chargePacer(p *EventPage) {
	if r.pacer != nil {
		r.pacer.allowance -= float64(p.size)
	}
}

// stopPacer stops the reader's pacer, if it has one.
func (r *eventReader) stopPacer() {
	if r.pacer != nil {
		r.pacer.stop()
		r.pacer = nil
	}
}
