package router

import (
	"context"
	"slices"
	"sync"
	"time"

	"stockade/allocator"
	"stockade/raftfsm/events"
	"stockade/shard/shardrpc"
)

type pageKey struct {
	shard allocator.ShardID
	from  events.Position
}

// EventPage contains consecutive events of one shard.
type EventPage struct {
	pageKey
	Events []events.Event
	// HasReceipts is true if the events are snapshots of orders that have only a receipt.
	HasReceipts bool

	next   events.Position // The position after the last event, or after the gap if err is ErrNotRetained.
	size   int             // The size of the events in bytes, as the shard sent them.
	readAt time.Time       // When the read began. The page may lack later events.
	err    error
	ready  chan struct{} // It is closed once the other fields are set.

	encodeOnce    sync.Once
	encodedEvents [][]byte
}

// Shard returns the shard whose events the page contains.
func (p *EventPage) Shard() allocator.ShardID { return p.shard }

// isFull reports whether the shard may have had more events than the page contains.
func (p *EventPage) isFull() bool { return p.size >= events.FullPageBytes }

// These sizes of a typical event, in bytes, let a page allocate its memory at once.
const (
	typicalStoredEventSize  = 64
	typicalEncodedEventSize = 400
)

// Encoded returns the text that appendEvent appends for each event. Only the first call encodes, and all readers share
// the result.
func (p *EventPage) Encoded(appendEvent func(b []byte, e *events.Event) []byte) [][]byte {
	p.encodeOnce.Do(func() {
		p.encodedEvents = make([][]byte, len(p.Events))
		text := make([]byte, 0, len(p.Events)*typicalEncodedEventSize)
		for i := range p.Events {
			start := len(text)
			text = appendEvent(text, &p.Events[i])
			p.encodedEvents[i] = slices.Clip(text[start:])
		}
	})
	return p.encodedEvents
}

// appendEntries decodes entries of a shard's event log and appends their events to the page.
func (p *EventPage) appendEntries(entries []byte) error {
	p.size += len(entries)
	p.Events = slices.Grow(p.Events, min(len(entries), events.FullPageBytes)/typicalStoredEventSize)
	for e, err := range events.Decode(entries, p.from) {
		if err != nil {
			return err
		}
		p.Events = append(p.Events, e)
	}
	return nil
}

// throughIndex returns the page without the events of log entries after index.
func (p *EventPage) throughIndex(index uint64) *EventPage {
	end := events.Position{Index: index + 1}
	if !end.Before(p.next) {
		return p
	}
	kept := p.Events
	if i := slices.IndexFunc(kept, func(e events.Event) bool { return e.Position.Index > index }); i >= 0 {
		kept = kept[:i]
	}
	return &EventPage{pageKey: p.pageKey, Events: kept, next: end}
}

// readPage returns the events that follow a position, from the cache if another reader has requested them.
func (f *eventFeed) readPage(ctx context.Context, key pageKey) *EventPage {
	f.mu.Lock()
	p, ok := f.pages[key]
	if !ok {
		p = &EventPage{pageKey: key, readAt: time.Now(), ready: make(chan struct{})}
		f.cachePage(p)
	}
	f.mu.Unlock()
	if ok {
		select {
		case <-p.ready:
			return p
		case <-ctx.Done():
			return &EventPage{err: ctx.Err()}
		}
	}
	p.next, p.err = f.fetchPage(ctx, p)
	close(p.ready)
	if p.err != nil || p.next == key.from { // Do not cache a failed or empty read.
		f.mu.Lock()
		if f.pages[key] == p {
			delete(f.pages, key)
			f.pageOrder = slices.DeleteFunc(f.pageOrder, func(k pageKey) bool { return k == key })
		}
		f.mu.Unlock()
	}
	return p
}

// requireCurrentReplicas makes all later pages come from replicas that have applied every acknowledged write. A cached
// page or a lagging replica could otherwise show a new stream the ID of a buyer who has just been erased.
func (f *eventFeed) requireCurrentReplicas() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pages = nil
	f.pageOrder = nil
	f.minPositions = make(map[allocator.ShardID]events.Position)
}

// fetchPage reads the events of a page, and returns the position after them. The first read of each shard after
// requireCurrentReplicas asks the leader for its position.
func (f *eventFeed) fetchPage(ctx context.Context, p *EventPage) (events.Position, error) {
	f.mu.Lock()
	positions := f.minPositions // If the map is replaced meanwhile, the result is too old for the new one.
	minPosition, known := positions[p.shard]
	f.mu.Unlock()
	if positions != nil && !known {
		var err error
		if minPosition, err = f.readEndOfLog(ctx, p.shard); err != nil {
			return p.from, err
		}
		f.mu.Lock()
		positions[p.shard] = minPosition
		f.mu.Unlock()
	}
	request := shardrpc.EventsRequest{Shard: p.shard, From: p.from, MinReplicaPosition: minPosition}
	return f.dispatcher.ReadEvents(ctx, request, p.appendEntries)
}

// cachedPagesPerShard is large enough for readers that poll at different moments.
const cachedPagesPerShard = 2

// cachePage adds a page to the cache, and evicts the oldest page if the cache is full. The caller must hold mu.
func (f *eventFeed) cachePage(p *EventPage) {
	if f.pages == nil {
		f.pages = make(map[pageKey]*EventPage)
	}
	f.pages[p.pageKey] = p
	f.pageOrder = append(f.pageOrder, p.pageKey)
	if len(f.pageOrder) > cachedPagesPerShard*f.shardCount {
		delete(f.pages, f.pageOrder[0])
		f.pageOrder = f.pageOrder[1:]
	}
}
