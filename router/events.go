package router

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"stockade/allocator"
	"stockade/internal/sleep"
	"stockade/raftfsm/events"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

const (
	// eventPollInterval is how often a reader polls for new events. During a sale, a reader and its connection
	// therefore wake up twenty times per second instead of once per event.
	eventPollInterval = 50 * time.Millisecond
	// maxEventReaders bounds the memory of the readers, each of which needs a few hundred kilobytes.
	maxEventReaders = 256
	// SnapshotCursor is the cursor that starts a stream with a snapshot of the current state, followed by all
	// changes.
	SnapshotCursor = "0"
)

// eventFeed serves the event stream of all shards. Readers at the same position share one read from the shard and
// one encoding of the events.
type eventFeed struct {
	*core
	readers atomic.Int64

	mu        sync.Mutex
	pages     map[pageKey]*EventPage
	pageOrder []pageKey // The keys of the cached pages, the oldest first.
}

type pageKey struct {
	shard allocator.ShardID
	from  events.Position
}

// EventPage contains consecutive events of one shard.
type EventPage struct {
	pageKey
	Events []events.Event
	next   events.Position // The position after the last event.
	size   int             // The size of the events in bytes, as the shard sent them.
	readAt time.Time       // When the read began. The page may lack later events.
	err    error
	ready  chan struct{} // It is closed once the other fields are set.

	encodeOnce    sync.Once
	encodedEvents [][]byte
}

// Shard returns the shard whose events the page contains.
func (p *EventPage) Shard() allocator.ShardID { return p.shard }

// Encoded returns the result of encode for each event. Only the first call encodes, and all readers share the
// result.
func (p *EventPage) Encoded(encode func(shard allocator.ShardID, e *events.Event) []byte) [][]byte {
	p.encodeOnce.Do(func() {
		for i := range p.Events {
			p.encodedEvents = append(p.encodedEvents, encode(p.shard, &p.Events[i]))
		}
	})
	return p.encodedEvents
}

// appendEntries decodes entries of a shard's event log and appends their events to the page.
func (p *EventPage) appendEntries(entries []byte) error {
	p.size += len(entries)
	for e, err := range events.Decode(entries, p.from) {
		if err != nil {
			return err
		}
		p.Events = append(p.Events, e)
	}
	return nil
}

// EventCursor holds a reader's position in the event stream of each shard.
type EventCursor struct {
	// A checksum of the cluster ID, to detect a cursor from another cluster.
	ClusterChecksum uint32
	positions       []events.Position
}

// Advance moves the cursor past an event of a page. Events of the initial snapshot have no position, so a reader
// that disconnects during a shard's snapshot receives that snapshot again.
func (c *EventCursor) Advance(p *EventPage, e *events.Event) {
	if p.from != (events.Position{}) {
		c.positions[p.shard] = events.Position{Index: e.Position.Index, NumberInEntry: e.Position.NumberInEntry + 1}
	}
}

// IsPastSnapshot reports whether the reader has received the initial snapshot of every shard, or needs none.
func (c *EventCursor) IsPastSnapshot() bool { return !slices.Contains(c.positions, events.Position{}) }

// AppendText appends the cursor in the form that Router.StreamEvents accepts. It never fails.
func (c *EventCursor) AppendText(b []byte) ([]byte, error) {
	var buf [512]byte
	raw := binary.LittleEndian.AppendUint32(append(buf[:0], eventCursorVersion), c.ClusterChecksum)
	for _, at := range c.positions {
		raw = binary.AppendUvarint(binary.AppendUvarint(raw, at.Index), uint64(at.NumberInEntry))
	}
	return base64.RawURLEncoding.AppendEncode(b, raw), nil
}

const eventCursorVersion = 1

// parseCursor decodes a cursor. It returns events.ErrNotRetained for a cursor from another cluster.
func (f *eventFeed) parseCursor(text string) (*EventCursor, error) {
	c := &EventCursor{
		ClusterChecksum: crc32.ChecksumIEEE([]byte(f.members.Cluster().ID)),
		positions:       make([]events.Position, f.shardCount),
	}
	switch text {
	case SnapshotCursor:
		return c, nil
	case "":
		for i := range c.positions {
			c.positions[i] = events.EndOfLog
		}
		return c, nil
	}
	invalid := invalidField(api.FieldError{Parameter: "after", Detail: "must be the cursor of an earlier event, or " + SnapshotCursor})
	raw, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(raw) < 5 || raw[0] != eventCursorVersion {
		return nil, invalid
	}
	if binary.LittleEndian.Uint32(raw[1:]) != c.ClusterChecksum {
		return nil, events.ErrNotRetained
	}
	raw = raw[5:]
	for i := range c.positions {
		index, n := binary.Uvarint(raw)
		number, m := binary.Uvarint(raw[max(n, 0):])
		if n <= 0 || m <= 0 || number > 1<<32-1 {
			return nil, invalid
		}
		c.positions[i], raw = events.Position{Index: index, NumberInEntry: uint32(number)}, raw[n+m:]
	}
	if len(raw) > 0 {
		return nil, invalid
	}
	return c, nil
}

// StreamEvents streams the events of all shards until ctx ends, in order within each shard. It starts at the cursor
// after, or at the current position if after is empty.
//
// It calls deliver several times per second, with no pages if there are no new events. deliver must advance the
// cursor past each event, and can end the stream by returning an error.
//
// It returns events.ErrNotRetained if the events after the cursor are no longer retained. An unavailable shard
// contributes no events until it recovers.
func (f *eventFeed) StreamEvents(ctx context.Context, after string, deliver func(*EventCursor, []*EventPage) error) error {
	cursor, err := f.parseCursor(after)
	if err != nil {
		return err
	}
	defer f.readers.Add(-1)
	if f.readers.Add(1) > maxEventReaders {
		return &Unavailable{Reason: shardrpc.ReasonOverloaded, RejectedByRouter: true}
	}
	r := &eventReader{eventFeed: f, ctx: ctx, cursor: cursor, deliver: deliver}
	if err := r.resolveStartPositions(); err != nil {
		return err
	}
	for {
		due, err := r.deliverNewEvents()
		for shard := range cursor.positions {
			if err == nil && cursor.positions[shard] == (events.Position{}) {
				err = r.deliverSnapshot(allocator.ShardID(shard))
			}
		}
		if err != nil {
			return err
		}
		if wait := time.Until(due); wait > 0 && !sleep.For(ctx, wait) {
			return ctx.Err()
		}
	}
}

// eventReader holds the state of one call to StreamEvents.
type eventReader struct {
	*eventFeed
	ctx     context.Context
	cursor  *EventCursor
	deliver func(*EventCursor, []*EventPage) error
}

// resolveStartPositions replaces each events.EndOfLog in the cursor with the shard's current position.
func (r *eventReader) resolveStartPositions() error {
	ctx, cancel := context.WithTimeout(r.ctx, shardrpc.DefaultTimeout)
	defer cancel()
	for shard := range r.cursor.positions {
		for r.cursor.positions[shard] == events.EndOfLog {
			request := shardrpc.EventsRequest{Shard: allocator.ShardID(shard), From: events.EndOfLog}
			next, err := r.dispatcher.ReadEvents(ctx, request, nil)
			if err == nil {
				r.cursor.positions[shard] = next
			} else if !sleep.For(ctx, eventPollInterval) {
				return asUnavailable(err)
			}
		}
	}
	return nil
}

// deliverNewEvents delivers one page of new events per shard, and returns when to poll again. The interval counts
// from the oldest read, so that a page that another reader read earlier does not delay the events after it.
func (r *eventReader) deliverNewEvents() (due time.Time, err error) {
	oldestRead := time.Now()
	behind := false
	pages := make([]*EventPage, len(r.cursor.positions))
	var reading sync.WaitGroup
	for shard, at := range r.cursor.positions {
		if at != (events.Position{}) {
			reading.Go(func() { pages[shard] = r.readPage(r.ctx, pageKey{allocator.ShardID(shard), at}) })
		}
	}
	reading.Wait()
	var newPages []*EventPage
	for _, p := range pages {
		switch {
		case p == nil || p.err != nil && !errors.Is(p.err, events.ErrNotRetained):
		case p.err != nil:
			return due, p.err
		default:
			newPages = append(newPages, p)
			behind = behind || p.size >= events.FullPageBytes
			if p.readAt.Before(oldestRead) {
				oldestRead = p.readAt
			}
		}
	}
	if err := r.deliver(r.cursor, newPages); err != nil {
		return due, err
	}
	for _, p := range newPages {
		r.cursor.positions[p.shard] = p.next
	}
	if behind {
		return oldestRead, nil
	}
	return oldestRead.Add(eventPollInterval), nil
}

// deliverSnapshot delivers the current state of a shard as events. Meanwhile, it keeps delivering new events from
// the shards whose snapshots are complete.
func (r *eventReader) deliverSnapshot(shard allocator.ShardID) error {
	var deliverErr error
	last := time.Now()
	next, err := r.dispatcher.ReadEvents(r.ctx, shardrpc.EventsRequest{Shard: shard}, func(entries []byte) error {
		p := &EventPage{pageKey: pageKey{shard: shard}}
		deliverErr = p.appendEntries(entries)
		if deliverErr == nil {
			deliverErr = r.deliver(r.cursor, []*EventPage{p})
		}
		if deliverErr == nil && time.Since(last) > eventPollInterval {
			_, deliverErr = r.deliverNewEvents()
			last = time.Now()
		}
		return deliverErr
	})
	if err == nil {
		r.cursor.positions[shard] = next
	}
	// Any other error means that the shard is unavailable. The caller tries again.
	return deliverErr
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
	p.next, p.err = f.dispatcher.ReadEvents(ctx, shardrpc.EventsRequest{Shard: key.shard, From: key.from}, p.appendEntries)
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
