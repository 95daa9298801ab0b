package shard

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"stockade/internal/sleep"
	"stockade/raftfsm/events"
	"stockade/shard/shardrpc"
	"stockade/shard/storage/eventstore"
)

const (
	// historyCheckInterval is how often a replica looks for holes and erasures.
	historyCheckInterval = time.Second
	// backfillRetryInterval is how often a replica asks again for events that it could not obtain or store.
	backfillRetryInterval = time.Minute
	// maxBackfillWait limits how long a replacement or a move waits for a backfill. The backfill continues afterward.
	maxBackfillWait = time.Hour
)

// errEventsUnavailable means that a replica which may have some missing events cannot respond now.
var errEventsUnavailable = errors.New("some events are on an unavailable replica")

// maintainHistory erases buyers from the replica's event history and fills its holes, until ctx ends. One goroutine
// does both, so that a rewrite cannot miss a page that is being copied.
func (r *replica) maintainHistory(ctx context.Context) {
	for sleep.For(ctx, historyCheckInterval) {
		if r.eraser.run(ctx) {
			r.backfill.run(ctx)
		}
	}
}

// historyBackfill copies the events that a replica's history lacks from the other replicas. Only
// replica.maintainHistory calls run.
type historyBackfill struct {
	replica   *replica
	nextRetry time.Time
	needsSync bool // Pages were stored since the last fsync.

	mu        sync.Mutex
	startedAt time.Time      // The start of the current backfill, or zero if there is none.
	givenUp   []events.Range // The holes that the last backfill could not fill.
}

// run fills the holes if there is a new one, or if a retry is due.
func (b *historyBackfill) run(ctx context.Context) {
	r := b.replica
	holes := r.history.Holes()
	isUnfinished := !b.begin(holes).IsZero()
	if !isUnfinished && (len(holes) == 0 || time.Now().Before(b.nextRetry)) {
		return
	}
	b.nextRetry = time.Now().Add(backfillRetryInterval)
	var givenUp []events.Range
	mustRepeat := false
	for _, hole := range holes {
		lost, err := b.fill(ctx, hole)
		givenUp = append(givenUp, lost...)
		switch {
		case errors.Is(err, errEventsUnavailable):
			mustRepeat = true
		case errors.Is(err, eventstore.ErrNotWriting):
			// The disk is low on space. The hole counts as new when the history lists it again.
		case err != nil:
			givenUp = append(givenUp, hole) // The history reports why it cannot be written.
		}
	}
	if mustRepeat {
		b.nextRetry = time.Now() // A returning replica is connected before it can serve.
		return
	}
	if b.needsSync {
		b.needsSync = false
		_ = r.history.Sync() // After a failure, the history has a new hole.
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.startedAt = time.Time{}
	b.givenUp = givenUp
}

// begin starts a backfill if there is a new hole. It returns the start of the current backfill, or zero.
func (b *historyBackfill) begin(holes []events.Range) time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.startedAt.IsZero() && b.hasNewHole(holes) {
		b.startedAt = time.Now()
	}
	return b.startedAt
}

// hasNewHole reports whether any hole has not been given up. The caller holds mu.
func (b *historyBackfill) hasNewHole(holes []events.Range) bool {
	return slices.ContainsFunc(holes, func(hole events.Range) bool {
		return !slices.ContainsFunc(b.givenUp, func(r events.Range) bool { return r.First <= hole.First && hole.Next <= r.Next })
	})
}

// fill copies the events of one hole, and returns the parts that no replica has. The error is errEventsUnavailable if
// another attempt may copy more. Any other error means that the history cannot be written.
func (b *historyBackfill) fill(ctx context.Context, hole events.Range) (lost []events.Range, err error) {
	r := b.replica
	var unavailable error
	for rest := hole; !rest.IsEmpty(); {
		entries, resp, err := r.env.dispatcher.ReadEventsForBackfill(ctx, shardrpc.EventsRequest{
			Shard: r.shard,
			From:  events.Position{Index: rest.First},
			// Only the source can apply the erasures that this replica has forgotten.
			MinReplicaPosition: events.Position{Index: r.events.Erasures.List().ForgottenThrough + 1},
		})
		page := events.Range{First: rest.First, Next: min(resp.Next.Index, rest.Next)}
		awaitsEarlierEvents := unavailable != nil || len(lost) > 0 || r.history.IsShortened()
		switch {
		case page.IsEmpty() || ctx.Err() != nil:
			return lost, errEventsUnavailable
		case err == nil:
			err = b.store(ctx, page, resp, entries)
		case !errors.Is(err, events.ErrNotRetained):
			unavailable, err = errEventsUnavailable, nil
		case resp.Expired && !awaitsEarlierEvents && page.Next <= r.history.Oldest().Index:
			err = r.history.ExpireBefore(ctx, page.Next) // The shard's history starts after this page.
		default:
			lost, err = append(lost, page), nil
			if !resp.Expired {
				b.nextRetry = time.Now() // An absent replica may have the only copy, so its return must be noticed at once.
			}
		}
		if err != nil {
			return lost, err
		}
		r.env.historyPacer.wait(ctx, len(entries))
		rest.First = page.Next
	}
	return lost, unavailable
}

// store adds the part of a response that lies in page to the history.
func (b *historyBackfill) store(ctx context.Context, page events.Range, resp shardrpc.EventsResponse, entries []byte) error {
	if received := (events.Range{First: page.First, Next: resp.Next.Index}); !received.Covers(entries) {
		return errEventsUnavailable
	}
	r := b.replica
	if err := r.history.Backfill(ctx, page, resp.StoredAt, r.events.Erasures.Filter(page.Select(entries))); err != nil {
		return err
	}
	b.needsSync = true
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.startedAt.IsZero() {
		b.startedAt = time.Now() // A hole that was given up can be filled after all, so percent must report the copy.
	}
	return nil
}

// percent returns how much of its history the replica has, from 0 to 99. It returns nil if there is no backfill to
// wait for. A hole counts even before run has seen it, so that a new replica never appears to be complete, and so that
// maxBackfillWait also applies while an erasure delays run.
func (b *historyBackfill) percent() *int {
	holes := b.replica.history.Holes()
	if startedAt := b.begin(holes); startedAt.IsZero() || time.Since(startedAt) > maxBackfillWait {
		return nil
	}
	first, missing := b.replica.history.Oldest().Index, uint64(0)
	for _, hole := range holes {
		first = min(first, hole.First)
		missing += hole.Next - hole.First
	}
	total := max(b.replica.events.Retained().Next-first, missing, 1)
	return new(min(int(100*(total-missing)/total), 99))
}
