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
	// eventsEvery is how often a reader looks for new events. So a sale wakes it and its connection
	// twenty times a second, not for each event.
	eventsEvery = 50 * time.Millisecond
	// maxEventReaders bounds their memory, some hundred kilobytes each.
	maxEventReaders = 256
	// FromPresent is the cursor before everything: first comes what there is, then what changes.
	FromPresent = "0"
)

// eventFeed is the stream of events of all shards. Readers that are at the same place share what was
// read and how it is written.
type eventFeed struct {
	*core
	readers atomic.Int64

	mu     sync.Mutex
	pages  map[pageKey]*EventPage
	recent []pageKey // the newest pages, the oldest first
}

type pageKey struct {
	shard allocator.ShardID
	from  events.Position
}

// EventPage has some events of a shard that follow each other.
type EventPage struct {
	pageKey
	Events []events.Event
	next   events.Position // behind them
	size   int             // of their encoding
	readAt time.Time       // when the read began; the page may lack any event after that
	err    error
	ready  chan struct{} // closed when the other fields are set

	encoded sync.Once
	texts   [][]byte
}

// Texts are the events as encode writes them, which happens once for all readers.
func (p *EventPage) Texts(encode func(shard allocator.ShardID, e *events.Event) []byte) [][]byte {
	p.encoded.Do(func() {
		for i := range p.Events {
			p.texts = append(p.texts, encode(p.shard, &p.Events[i]))
		}
	})
	return p.texts
}

// read decodes entries.
func (p *EventPage) read(entries []byte) error {
	p.size += len(entries)
	for e, err := range events.Read(entries, p.from) {
		if err != nil {
			return err
		}
		p.Events = append(p.Events, e)
	}
	return nil
}

// EventCursor is where a reader is in all shards.
type EventCursor struct {
	Cluster uint32 // a mark of the cluster: positions of another one mean nothing here
	at      []events.Position
}

// Pass moves the cursor behind an event of a page. What tells of the present has no position: a reader
// that was cut off there gets all of it again.
func (c *EventCursor) Pass(p *EventPage, e *events.Event) {
	if p.from != (events.Position{}) {
		c.at[p.shard] = events.Position{Index: e.At.Index, Number: e.At.Number + 1}
	}
}

// Follows reports whether the reader has got all that there was.
func (c *EventCursor) Follows() bool { return !slices.Contains(c.at, events.Position{}) }

// AppendText appends the cursor as Router.Events takes it. It never fails.
func (c *EventCursor) AppendText(b []byte) ([]byte, error) {
	var room [512]byte
	raw := binary.LittleEndian.AppendUint32(append(room[:0], eventCursorVersion), c.Cluster)
	for _, at := range c.at {
		raw = binary.AppendUvarint(binary.AppendUvarint(raw, at.Index), uint64(at.Number))
	}
	return base64.RawURLEncoding.AppendEncode(b, raw), nil
}

const eventCursorVersion = 1

// parseCursor reads a cursor. One of another cluster fails with events.ErrGone.
func (f *eventFeed) parseCursor(text string) (*EventCursor, error) {
	c := &EventCursor{Cluster: crc32.ChecksumIEEE([]byte(f.members.Cluster().ID)), at: make([]events.Position, f.shards)}
	switch text {
	case FromPresent:
		return c, nil
	case "":
		for i := range c.at {
			c.at[i] = events.Now
		}
		return c, nil
	}
	invalid := invalid(api.FieldError{Parameter: "after", Detail: "must be the cursor of an earlier event, or " + FromPresent})
	raw, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(raw) < 5 || raw[0] != eventCursorVersion {
		return nil, invalid
	}
	if binary.LittleEndian.Uint32(raw[1:]) != c.Cluster {
		return nil, events.ErrGone
	}
	raw = raw[5:]
	for i := range c.at {
		index, n := binary.Uvarint(raw)
		number, m := binary.Uvarint(raw[max(n, 0):])
		if n <= 0 || m <= 0 || number > 1<<32-1 {
			return nil, invalid
		}
		c.at[i], raw = events.Position{Index: index, Number: uint32(number)}, raw[n+m:]
	}
	if len(raw) > 0 {
		return nil, invalid
	}
	return c, nil
}

// Events reads the events of all shards until ctx ends, those of each shard in their order: from now on,
// or from the cursor after. It calls show with new pages, and without any when there is nothing new,
// some times a second. show passes the cursor behind each event, and ends the reading with an error.
//
// It fails with events.ErrGone when events after the cursor are not kept any more. A shard that can't be
// used has no events meanwhile.
func (f *eventFeed) Events(ctx context.Context, after string, show func(*EventCursor, []*EventPage) error) error {
	cursor, err := f.parseCursor(after)
	if err != nil {
		return err
	}
	defer f.readers.Add(-1)
	if f.readers.Add(1) > maxEventReaders {
		return &Unavailable{Reason: shardrpc.ReasonOverloaded, Local: true}
	}
	r := &eventReader{eventFeed: f, ctx: ctx, cursor: cursor, show: show}
	if err := r.start(); err != nil {
		return err
	}
	for {
		due, err := r.follow()
		for shard := range cursor.at {
			if err == nil && cursor.at[shard] == (events.Position{}) {
				err = r.present(allocator.ShardID(shard))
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

// eventReader is one call of Events.
type eventReader struct {
	*eventFeed
	ctx    context.Context
	cursor *EventCursor
	show   func(*EventCursor, []*EventPage) error
}

// start finds out what "now" is in every shard.
func (r *eventReader) start() error {
	ctx, cancel := context.WithTimeout(r.ctx, shardrpc.DefaultTimeout)
	defer cancel()
	for shard := range r.cursor.at {
		for r.cursor.at[shard] == events.Now {
			next, err := r.dispatch.Events(ctx, shardrpc.EventsRequest{Shard: allocator.ShardID(shard), From: events.Now}, nil)
			if err == nil {
				r.cursor.at[shard] = next
			} else if !sleep.For(ctx, eventsEvery) {
				return asUnavailable(err)
			}
		}
	}
	return nil
}

// follow shows what is new, and returns the time at which to look again. The interval counts from the oldest read,
// so that a page that another reader read earlier does not delay the events after it.
func (r *eventReader) follow() (due time.Time, err error) {
	oldestRead := time.Now()
	behind := false
	pages := make([]*EventPage, len(r.cursor.at))
	var reading sync.WaitGroup
	for shard, at := range r.cursor.at {
		if at != (events.Position{}) {
			reading.Go(func() { pages[shard] = r.page(r.ctx, pageKey{allocator.ShardID(shard), at}) })
		}
	}
	reading.Wait()
	var news []*EventPage
	for _, p := range pages {
		switch {
		case p == nil || p.err != nil && !errors.Is(p.err, events.ErrGone):
		case p.err != nil:
			return due, p.err
		default:
			news = append(news, p)
			behind = behind || p.size >= events.FullPage
			if p.readAt.Before(oldestRead) {
				oldestRead = p.readAt
			}
		}
	}
	if err := r.show(r.cursor, news); err != nil {
		return due, err
	}
	for _, p := range news {
		r.cursor.at[p.shard] = p.next
	}
	if behind {
		return oldestRead, nil
	}
	return oldestRead.Add(eventsEvery), nil
}

// present shows everything that there is in a shard, and meanwhile what is new in those where that was
// done.
func (r *eventReader) present(shard allocator.ShardID) error {
	var refused error
	last := time.Now()
	next, err := r.dispatch.Events(r.ctx, shardrpc.EventsRequest{Shard: shard}, func(entries []byte) error {
		p := &EventPage{pageKey: pageKey{shard: shard}}
		refused = p.read(entries)
		if refused == nil {
			refused = r.show(r.cursor, []*EventPage{p})
		}
		if refused == nil && time.Since(last) > eventsEvery {
			_, refused = r.follow()
			last = time.Now()
		}
		return refused
	})
	if err == nil {
		r.cursor.at[shard] = next
	}
	return refused // other errors: the shard can't be used now
}

// page reads what follows a position, or takes what another reader has read.
func (f *eventFeed) page(ctx context.Context, key pageKey) *EventPage {
	f.mu.Lock()
	p, ok := f.pages[key]
	if !ok {
		p = &EventPage{pageKey: key, readAt: time.Now(), ready: make(chan struct{})}
		f.keep(p)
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
	p.next, p.err = f.dispatch.Events(ctx, shardrpc.EventsRequest{Shard: key.shard, From: key.from}, p.read)
	close(p.ready)
	if p.err != nil || p.next == key.from { // the next reader may get more
		f.mu.Lock()
		if f.pages[key] == p {
			delete(f.pages, key)
			f.recent = slices.DeleteFunc(f.recent, func(k pageKey) bool { return k == key })
		}
		f.mu.Unlock()
	}
	return p
}

// pagesPerShard is enough for readers that look at different moments.
const pagesPerShard = 2

// keep adds a page, and forgets the oldest. The caller holds mu.
func (f *eventFeed) keep(p *EventPage) {
	if f.pages == nil {
		f.pages = make(map[pageKey]*EventPage)
	}
	f.pages[p.pageKey] = p
	f.recent = append(f.recent, p.pageKey)
	if len(f.recent) > pagesPerShard*f.shards {
		delete(f.pages, f.recent[0])
		f.recent = f.recent[1:]
	}
}
