package router

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"stockade/allocator"
	"stockade/internal/overload"
	"stockade/internal/sleep"
	"stockade/raftfsm/events"
	"stockade/shard/shardrpc"
)

const (
	// eventPollInterval is the shortest time between two polls of a reader that is up to date. During a sale, a reader
	// and its connection therefore wake up twenty times per second instead of once per event.
	eventPollInterval = 50 * time.Millisecond
	// maxEventReaders bounds the memory of the readers, each of which needs a few hundred kilobytes.
	maxEventReaders = 256
	// reservedEventReaders is the number of additional readers that only exporters can use.
	reservedEventReaders = 32
	// eventStallTimeout is how long a shard may be unreadable before the stream ends, so that its client tries another
	// node. It is longer than a failover takes.
	eventStallTimeout = 5 * time.Second
	// maxUpToDateEventAge is how old unsent events may be for a stream to count as up to date.
	maxUpToDateEventAge = 2 * time.Second
)

// eventFeed serves the event stream of all shards. Readers at the same position share one read from the shard and
// one encoding of the events.
type eventFeed struct {
	*core
	readers         atomic.Int64 // The readers that count toward maxEventReaders.
	reservedReaders atomic.Int64 // The readers that count toward reservedEventReaders.
	watch           eventWatch

	mu        sync.Mutex
	pages     map[pageKey]*EventPage
	pageOrder []pageKey // The keys of the cached pages, the oldest first.
	// minPositions has the position that a replica of each shard must have reached. See requireCurrentReplicas.
	minPositions map[allocator.ShardID]events.Position
}

// EventStreamRequest describes a stream of events.
type EventStreamRequest struct {
	After            string // The cursor at which the stream starts. If it is empty, the stream starts now.
	UsesReservedSlot bool   // The stream may use a slot that is reserved for exporters.
	IncludesReceipts bool   // Each snapshot is followed by the orders that have only a receipt.
	// SnapshotSKU is the only SKU that the caller needs, or empty. Snapshots may omit the events without that SKU.
	SnapshotSKU allocator.SKU
}

// EventBatch contains the next events of a stream, and the state of the stream after them.
type EventBatch struct {
	Cursor *EventCursor
	Pages  []*EventPage
	// BehindSince is the time from which events remain to be sent. It is zero if the stream is up to date.
	BehindSince time.Time
	IsStalled   bool // An active shard is unreadable.
	IsCutOff    bool // No shard is known to be readable, so the batch has nothing to send.
	// NeedsCheckpoint is true if the client must receive the cursor now, although no event carries it.
	NeedsCheckpoint bool
}

// StreamEvents streams the events of all shards until ctx ends, in order within each shard.
//
// It calls deliver about once per second or more often, with no pages if there are no new events. deliver must advance the
// cursor past each event, and can end the stream by returning an error.
//
// It returns an *EventGap if events after the cursor are no longer retained. It returns an *Unavailable once an active shard
// has been unreadable for eventStallTimeout. Until then, it delivers the events of the other shards.
func (f *eventFeed) StreamEvents(ctx context.Context, request EventStreamRequest, deliver func(*EventBatch) error) error {
	cursor, err := f.parseCursor(request.After)
	if err != nil {
		return err
	}
	switch {
	case request.UsesReservedSlot && takeSlot(&f.reservedReaders, reservedEventReaders):
		defer f.reservedReaders.Add(-1)
	case takeSlot(&f.readers, maxEventReaders):
		defer f.readers.Add(-1)
	default:
		return f.rejectAtLimit(overload.EventStreams, 1)
	}
	if request.After != "" {
		f.requireCurrentReplicas()
	}
	if !request.IncludesReceipts { // The client would mistake them for complete reservations.
		for shard := range cursor.shards {
			cursor.shards[shard].endReceipts()
		}
	}
	ctx, stopWatching := context.WithCancel(ctx)
	defer stopWatching()
	r := &eventReader{
		eventFeed: f, ctx: ctx, cursor: cursor, deliver: deliver, includesReceipts: request.IncludesReceipts,
		snapshotSKU: request.SnapshotSKU, startedAt: time.Now(), shards: make([]shardProgress, f.shardCount),
	}
	if err := r.resolveStartPositions(); err != nil {
		return err
	}
	defer r.stopPacer()
	return r.run()
}

// takeSlot increments taken unless it has reached limit, and reports whether it did.
func takeSlot(taken *atomic.Int64, limit int64) bool {
	if taken.Add(1) > limit {
		taken.Add(-1)
		return false
	}
	return true
}

// eventReader holds the state of one call to StreamEvents.
type eventReader struct {
	*eventFeed
	ctx       context.Context
	cursor    *EventCursor
	deliver   func(*EventBatch) error
	startedAt time.Time
	shards    []shardProgress
	pacer     *eventPacer // It is nil unless the stream is behind.

	snapshotSKU       allocator.SKU
	includesReceipts  bool
	areReceiptsPaused bool // The pacer has postponed the next receipts.

	hasBegun   bool  // deliver has received a batch that was not cut off.
	deliverErr error // The error with which deliver has ended the stream.
}

// shardProgress is the outcome of a reader's last read from a shard.
type shardProgress struct {
	isReadable   bool      // The shard responded.
	isEmpty      bool      // The page had no events.
	hasMore      bool      // The page was full or old, so more events may follow immediately.
	unsentSince  time.Time // The time from which those events may date.
	failure      error     // The error of the read.
	failingSince time.Time // The first of the consecutive failures.

	isInSnapshot bool            // The shard's snapshot is being sent, so its changes must wait.
	isPaused     bool            // The pacer has postponed the next read.
	read         chan *EventPage // The result of the read in progress, or nil.
}

// isBehind reports whether old events remain to be sent.
func (s *shardProgress) isBehind() bool {
	return s.hasMore && time.Since(s.unsentSince) > maxUpToDateEventAge
}

func (s *shardProgress) recordSuccess() {
	s.isReadable = true
	s.failure = nil
	s.failingSince = time.Time{}
}

func (s *shardProgress) recordFailure(err error) {
	if s.failure == nil {
		s.failingSince = time.Now()
	}
	s.isReadable = false
	s.failure = err
}

// resolveStartPositions replaces each events.EndOfLog in the cursor with the shard's current position.
func (r *eventReader) resolveStartPositions() error {
	ctx, cancel := context.WithTimeout(r.ctx, r.defaultTimeout)
	defer cancel()
	for shard := range r.cursor.shards {
		for r.cursor.shards[shard].position == events.EndOfLog {
			next, err := r.readEndOfLog(ctx, allocator.ShardID(shard))
			switch {
			case err == nil:
				r.cursor.shards[shard].position = next
			case shard >= r.activeShardCount():
				r.cursor.shards[shard] = startOfInactiveShard()
			case !sleep.For(ctx, eventPollInterval):
				return asUnavailable(err)
			}
		}
	}
	return nil
}

// readEndOfLog returns the position of the next event that the shard's leader will emit.
func (f *eventFeed) readEndOfLog(ctx context.Context, shard allocator.ShardID) (events.Position, error) {
	return f.dispatcher.ReadEvents(ctx, shardrpc.EventsRequest{Shard: shard, From: events.EndOfLog}, nil)
}

// run delivers events and snapshots until the stream ends.
func (r *eventReader) run() error {
	for {
		due, err := r.deliverNewEvents()
		if err == nil {
			err = r.deliverDueSnapshots()
		}
		if err == nil {
			err = r.skipEmptySnapshots()
		}
		hasSentReceipts := false
		if err == nil {
			hasSentReceipts, err = r.deliverDueReceipts()
		}
		if err == nil {
			err = r.stallError(eventStallTimeout)
		}
		if err != nil {
			// The cursor may have moved without an event. A client that does not know this would stop at the same
			// point after every reconnect, and never get the error as a response.
			if r.hasBegun {
				_ = r.send(EventBatch{NeedsCheckpoint: true})
			}
			return err
		}
		if hasSentReceipts && r.ctx.Err() == nil {
			continue
		}
		if !r.awaitNextPoll(due) {
			if err := r.stallError(0); err != nil {
				return err
			}
			return r.ctx.Err()
		}
	}
}

// stallError returns an *Unavailable if an active shard has been unreadable for at least the given time.
func (r *eventReader) stallError(limit time.Duration) error {
	for shard, s := range r.activeShards() {
		if s.failure == nil || time.Since(s.failingSince) < limit {
			continue
		}
		if unavailable, ok := errors.AsType[*Unavailable](asUnavailable(s.failure)); ok {
			return unavailable
		}
		return shardUnavailable(allocator.ShardID(shard), shardrpc.ReasonNotReady, s.failingSince)
	}
	return nil
}

// send adds the state of the stream to a batch, and delivers it. After deliver has failed, send returns that error.
func (r *eventReader) send(batch EventBatch) error {
	if r.deliverErr != nil {
		return r.deliverErr
	}
	batch.Cursor = r.cursor
	batch.BehindSince = r.behindSince()
	batch.IsStalled = slices.ContainsFunc(r.activeShards(), func(s shardProgress) bool { return s.failure != nil })
	batch.IsCutOff = !slices.ContainsFunc(r.shards, func(s shardProgress) bool { return s.isReadable })
	r.hasBegun = r.hasBegun || !batch.IsCutOff
	r.deliverErr = r.deliver(&batch)
	return r.deliverErr
}

// behindSince returns the time from which events remain to be sent, or zero if the stream is up to date.
func (r *eventReader) behindSince() time.Time {
	var times []time.Time
	for shard, s := range r.shards {
		if at := r.cursor.shards[shard]; at.awaitsSnapshot() || at.awaitsReceipts() {
			times = append(times, r.startedAt)
		}
		if s.isBehind() {
			times = append(times, s.unsentSince)
		}
		if shard >= r.activeShardCount() {
			continue
		}
		if s.failure != nil {
			times = append(times, s.failingSince)
		}
		if outage, ok := errors.AsType[*shardrpc.UnavailableError](s.failure); ok && !outage.Since.IsZero() {
			times = append(times, outage.Since)
		}
	}
	if len(times) == 0 {
		return time.Time{}
	}
	return slices.MinFunc(times, time.Time.Compare)
}

// deliverNewEvents delivers one page of new events per shard, and returns when to poll again. The interval counts
// from the oldest read, so that a page that another reader read earlier does not delay the events after it.
func (r *eventReader) deliverNewEvents() (due time.Time, err error) {
	oldestRead := time.Now()
	r.startReads()
	var pages []*EventPage
	hasGap := false
	for shard := range r.shards {
		s := &r.shards[shard]
		// The read of a failing shard can take a second, so the other shards do not wait for it.
		if s.read == nil || s.failure != nil && len(s.read) == 0 {
			continue
		}
		p := <-s.read
		s.read = nil
		switch {
		case errors.Is(p.err, events.ErrNotRetained):
			s.recordFailure(p.err)
			s.isReadable = true // The shard has responded, so this node is not cut off.
			hasGap = true
		case p.err != nil:
			s.recordFailure(p.err)
		default:
			r.recordPage(p)
			pages = append(pages, p)
			if p.readAt.Before(oldestRead) {
				oldestRead = p.readAt
			}
		}
	}
	if hasGap {
		return due, r.gapAt(r.cursor)
	}
	if err := r.sendChanges(pages); err != nil {
		return due, err
	}
	r.pace(pages)
	if slices.ContainsFunc(r.shards, func(s shardProgress) bool { return s.failure == nil && s.hasMore && !s.isPaused }) {
		return oldestRead, nil
	}
	return oldestRead.Add(eventPollInterval), nil
}

// startReads starts a read for each shard that can deliver changes and has no read in progress. Each goroutine ends
// with its read, which the dispatcher limits in time.
func (r *eventReader) startReads() {
	for shard, at := range r.cursor.shards {
		s := &r.shards[shard]
		if at.startsWithSnapshot() || s.isInSnapshot || s.isPaused || s.read != nil {
			continue
		}
		read := make(chan *EventPage, 1)
		s.read = read
		go func() { read <- r.readPageAt(allocator.ShardID(shard), at) }()
	}
}

// readPageAt returns the next page of a shard. If the cursor allows it, the page starts after a gap.
func (r *eventReader) readPageAt(shard allocator.ShardID, at shardCursor) *EventPage {
	p := r.readPage(r.ctx, pageKey{shard, at.position})
	for p.from.Before(p.next) {
		isSkippedGap := at.tasks&skipGap != 0 && errors.Is(p.err, events.ErrNotRetained)
		// If the cursor is at the end of a large log entry, that entry fills the page.
		isAlreadySent := p.err == nil && p.isFull() && len(p.Events) == 0
		if !isSkippedGap && !isAlreadySent {
			break
		}
		p = r.readPage(r.ctx, pageKey{shard, p.next})
	}
	return p
}

// recordPage moves the cursor to the first event of a page that was read, and records the shard's progress.
func (r *eventReader) recordPage(p *EventPage) {
	at := &r.cursor.shards[p.shard]
	at.position = p.from
	if len(p.Events) == 0 {
		at.position = p.next // The page may end at a hole, which the next checkpoint must not precede.
	}
	at.tasks &^= skipGap // A later gap must be reported again.
	s := &r.shards[p.shard]
	s.recordSuccess()
	s.isEmpty = len(p.Events) == 0
	s.hasMore = time.Since(p.readAt) > maxUpToDateEventAge // Another reader has left the page in the cache.
	s.unsentSince = p.readAt
	if p.isFull() && len(p.Events) > 0 {
		s.hasMore = true
		s.unsentSince = time.UnixMilli(int64(p.Events[len(p.Events)-1].At))
	}
}

// sendChanges delivers pages, and moves the cursor to their ends.
func (r *eventReader) sendChanges(pages []*EventPage) error {
	if err := r.send(EventBatch{Pages: pages}); err != nil {
		return err
	}
	for _, p := range pages {
		r.cursor.shards[p.shard].position = p.next
	}
	return nil
}

// hasMoreEvents reports whether a readable shard may have events that can be read without waiting.
func (r *eventReader) hasMoreEvents() bool {
	return slices.ContainsFunc(r.shards, func(s shardProgress) bool { return s.failure == nil && s.hasMore })
}
