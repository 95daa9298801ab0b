package router

import (
	"context"
	"slices"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/internal/sleep"
	"stockade/raftfsm/events"
	"stockade/shard/shardrpc"
)

// idlePollInterval is how often an idle reader polls if no event wakes it. The poll lets the stream send a checkpoint,
// and notice a shutdown or a revoked token. It must be shorter than maxUpToDateEventAge.
const idlePollInterval = time.Second

// eventWatch wakes the idle readers of a feed. One request per shard waits for new events on behalf of all of them.
type eventWatch struct {
	mu sync.Mutex
	// starts has the position from which a goroutine watches a shard, until that goroutine ends.
	starts map[allocator.ShardID]events.Position
	wake   chan struct{} // It is closed and replaced when one of the goroutines ends.
}

// awaitNextPoll sleeps until the next poll is due, and an idle reader also until a shard has new events. It returns false
// if the stream's context has ended.
func (r *eventReader) awaitNextPoll(due time.Time) bool {
	if r.isIdle() {
		r.awaitWakeUp(due.Add(-eventPollInterval))
	}
	if wait := time.Until(due); wait > 0 {
		return sleep.For(r.ctx, wait)
	}
	return r.ctx.Err() == nil
}

// awaitWakeUp sleeps until a shard may have new events, but at most until the next multiple of idlePollInterval after the
// last read. All idle readers therefore poll together, which costs much less than waking the process for each.
func (r *eventReader) awaitWakeUp(lastRead time.Time) {
	wake, coversCursor := r.watchFromCursor()
	if !coversCursor {
		return
	}
	pause := idlePollInterval - time.Duration(lastRead.UnixNano())%idlePollInterval
	select {
	case <-wake:
	case <-time.After(pause - time.Since(lastRead)):
	case <-r.ctx.Done():
	}
}

// isIdle reports whether the reader has nothing to do until a shard emits an event.
func (r *eventReader) isIdle() bool {
	isBusy := func(s shardProgress) bool { return !s.isEmpty || s.hasMore || s.failure != nil }
	return !slices.ContainsFunc(r.shards, isBusy) && !r.cursor.AwaitsSnapshot() && !r.cursor.AwaitsReceipts()
}

// watchFromCursor starts to watch the shards that nobody watches, and returns the channel that signals new events.
// coversCursor is false if a watch has started after the cursor, so that it would miss the events in between.
func (r *eventReader) watchFromCursor() (wake <-chan struct{}, coversCursor bool) {
	w := &r.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.starts == nil {
		w.starts = make(map[allocator.ShardID]events.Position)
		w.wake = make(chan struct{})
	}
	coversCursor = true
	for i, at := range r.cursor.shards {
		shard := allocator.ShardID(i)
		if start, isWatched := w.starts[shard]; isWatched {
			coversCursor = coversCursor && !at.position.Before(start)
			continue
		}
		w.starts[shard] = at.position
		go func() { // It ends with this stream at the latest. The other readers then wake up, and watch again.
			r.awaitEvent(r.ctx, shard, at.position)
			w.end(shard)
		}()
	}
	return w.wake, coversCursor
}

// end records that a shard is no longer watched, and wakes the readers.
func (w *eventWatch) end(shard allocator.ShardID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.starts, shard)
	close(w.wake)
	w.wake = make(chan struct{})
}

// awaitEvent returns when a shard has an event at or after a position, when a read fails, or when ctx ends.
func (f *eventFeed) awaitEvent(ctx context.Context, shard allocator.ShardID, from events.Position) {
	for {
		due := time.Now().Add(eventPollInterval) // A replica may respond without waiting.
		hasEvents := false
		request := shardrpc.EventsRequest{Shard: shard, From: from, AwaitsEvents: true}
		next, err := f.dispatcher.ReadEvents(ctx, request, func([]byte) error {
			hasEvents = true
			return nil
		})
		if hasEvents || err != nil || !sleep.For(ctx, time.Until(due)) {
			return
		}
		from = next
	}
}
