package eventstore

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"stockade/raftfsm/events"
)

// ErrNotWriting means that a history stores no events now. It is closed or turned off, its shard still has old rules,
// or the disk is low on space.
var ErrNotWriting = errors.New("the event history is not being written")

// HistoryConfig configures a History.
type HistoryConfig struct {
	Dir    string      // The directory of the files. The first write creates it, but not its parent.
	Buffer *events.Log // The source of new events.
	// Enabled reports whether the shard's rules allow a history. It must not wait for the state machine.
	Enabled func() bool
	// ReplayUntil is the last index of the Raft log or snapshot at startup. Up to this index, Buffer.Add waits for the
	// history, because a replay is faster than any disk. Stored events after this index are discarded.
	ReplayUntil uint64
	Log         *slog.Logger
}

// History is the event history of one replica. It consists of the buffer and the segment files. Its methods are safe
// for concurrent use.
type History struct {
	cfg   HistoryConfig
	store *Store

	wake         chan struct{}     // Asks the writer goroutine to write the new events.
	requests     chan writeRequest // Does the same for a caller that waits.
	stop         context.CancelFunc
	stopping     context.Context
	running      sync.WaitGroup
	replayIsSlow bool        // A wait during the replay has timed out. Only Buffer.Add uses the field.
	failing      atomic.Bool // The last write failed.

	// The locks are taken in the order of their declaration.
	rewriting semaphore // Guards the file rewriteName.
	// writing is held while files are created, changed or deleted. It guards the following fields.
	writing        semaphore
	loaded         bool
	lastNumber     uint64 // The highest number of any segment.
	live, backfill appender
	obsoleteFiles  []string // The names of files that must be deleted.
	savedExpiry    uint64   // The index in the name of the file that records expiredBefore.

	// names is held for reading while a reader uses a file, and for writing while a file is renamed or deleted.
	names sync.RWMutex

	mu            sync.Mutex // Guards the following fields. It is never held during I/O.
	segments      []*segment
	expiredBefore uint64
	evictedBefore uint64 // Missing events before this index are stored only while the disk has spare room.
	evictedMillis int64  // The time of the newest evicted block, or 0 if this process has evicted none.
}

// semaphore is a lock whose wait can be canceled. Unlike a mutex, it also lets virtual time advance in tests.
type semaphore chan struct{}

func (s semaphore) acquire(ctx context.Context) error {
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (s semaphore) release() { <-s }

// NewHistory returns the history of a replica, without accessing any file. Call Start before the replica applies
// entries, and Close afterward.
func (s *Store) NewHistory(cfg HistoryConfig) *History {
	h := &History{
		cfg:           cfg,
		store:         s,
		wake:          make(chan struct{}, 1),
		requests:      make(chan writeRequest),
		rewriting:     make(semaphore, 1),
		writing:       make(semaphore, 1),
		expiredBefore: 1,
		savedExpiry:   1,
	}
	h.stopping, h.stop = context.WithCancel(context.Background())
	cfg.Buffer.OnNewChunk(h.onNewChunk)
	return h
}

// Start loads the files and starts the goroutine that writes new events. Close stops that goroutine. If the files
// cannot be loaded, the goroutine retries.
func (h *History) Start() {
	h.reportWrite(h.change(h.stopping, func() error { return nil }))
	h.store.add(h)
	h.running.Go(h.runWriter)
}

// Close writes and fsyncs the remaining events. When it returns, the history no longer changes any file.
func (h *History) Close() {
	h.store.remove(h)
	h.stop()
	h.running.Wait()
	_ = h.rewriting.acquire(context.Background()) // It cannot fail without a deadline.
	defer h.rewriting.release()
	_ = h.writing.acquire(context.Background())
	defer h.writing.release()
	if h.loaded {
		h.reportWrite(errors.Join(h.writeBuffer(true), h.seal(&h.live), h.seal(&h.backfill)))
		h.loaded = false
	}
}

// change calls f while it holds the lock for writing. It loads the files first, if necessary.
func (h *History) change(ctx context.Context, f func() error) error {
	if err := h.writing.acquire(ctx); err != nil {
		return err
	}
	defer h.writing.release()
	if h.stopping.Err() != nil {
		return ErrNotWriting
	}
	if !h.loaded {
		if err := h.load(); err != nil {
			return err
		}
		h.loaded = true
	}
	return f()
}

// isWriting reports whether new events are stored.
func (h *History) isWriting() bool { return h.store.acceptsEvents() && h.cfg.Enabled() }

func (h *History) path(name string) string { return filepath.Join(h.cfg.Dir, name) }

// Holes returns the ranges of applied entries whose events have not expired, but are neither in the files nor in the
// buffer. The ranges are in order. The first one starts at index 1 if the replica has never had the shard's earlier
// events, for example because it is new. Fill a hole with Backfill, or give up the first one with ExpireBefore.
//
// Holes returns nil while the history is not being written. See ErrNotWriting. It omits evicted events until the disk
// has room for them.
func (h *History) Holes() []events.Range {
	if !h.isWriting() {
		return nil
	}
	return h.missing(events.Range{First: h.firstWithRoom(), Next: h.cfg.Buffer.Retained().First})
}

// Oldest returns the position of the oldest event that Read can return.
func (h *History) Oldest() events.Position { return events.Position{Index: h.nextAvailable(0)} }

// nextAvailable returns the first index at or after from that Read can return.
func (h *History) nextAvailable(from uint64) uint64 {
	buffered := h.cfg.Buffer.Retained().First
	next := max(from, h.firstUnexpired())
	if gaps := h.missing(events.Range{First: next, Next: buffered}); len(gaps) > 0 && gaps[0].First == next {
		next = gaps[0].Next
	}
	return min(next, max(from, buffered))
}

// firstUnexpired returns the index before which the files have no events for readers.
func (h *History) firstUnexpired() uint64 {
	start := h.cfg.Buffer.StartIndex()
	h.mu.Lock()
	defer h.mu.Unlock()
	return max(start, h.expiredBefore)
}

// missing returns the parts of a range that have not expired and are not in the files, in order.
func (h *History) missing(within events.Range) (gaps []events.Range) {
	from := max(within.First, h.firstUnexpired())
	var stored []events.Range
	h.mu.Lock()
	for _, s := range h.segments {
		if s.Next > from {
			stored = append(stored, s.stored...)
		}
	}
	h.mu.Unlock()
	slices.SortFunc(stored, func(a, b events.Range) int { return cmp.Compare(a.First, b.First) })
	for _, r := range stored {
		if gap := (events.Range{First: from, Next: min(r.First, within.Next)}); !gap.IsEmpty() {
			gaps = append(gaps, gap)
		}
		from = max(from, r.Next)
	}
	if from < within.Next {
		gaps = append(gaps, events.Range{First: from, Next: within.Next})
	}
	return gaps
}
