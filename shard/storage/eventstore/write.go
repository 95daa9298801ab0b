package eventstore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"stockade/raftfsm/events"
)

const (
	// writeInterval is how often new events are written if they do not fill a chunk of the buffer.
	writeInterval = time.Second
	// writeTimeout limits how long a Raft snapshot or the replay at startup waits for the history.
	writeTimeout = 5 * time.Second
)

var errWriteTimeout = fmt.Errorf("the write did not finish within %v", writeTimeout)

// writeRequest asks the writer goroutine to write the new events.
type writeRequest struct {
	durable bool
	result  chan error // Its capacity is 1, because the caller may have stopped waiting.
}

// notify sends a signal to a channel with a capacity of 1, unless one is pending.
func notify(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// runWriter copies events from the buffer to the files until the history is closed.
func (h *History) runWriter() {
	ticker := time.NewTicker(writeInterval)
	defer ticker.Stop()
	wake := h.wake
	for {
		var request writeRequest
		select {
		case <-h.stopping.Done():
			return
		case <-ticker.C:
			wake = h.wake
		case <-wake:
		case request = <-h.requests:
		}
		err := h.change(h.stopping, func() error {
			if request.result != nil { // The replay at startup must not wait for an fsync per chunk.
				return h.writeBuffer(request.durable)
			}
			return errors.Join(h.writeBuffer(false), h.syncFullPiece(&h.live))
		})
		if h.stopping.Err() == nil {
			h.reportWrite(err)
		}
		if err != nil {
			wake = nil // Retrying for every chunk would take CPU time from sales.
		}
		if request.result != nil {
			request.result <- err
		}
	}
}

// onNewChunk runs on the goroutine that applies entries. It waits only during the replay at startup, and only until
// the first timeout.
func (h *History) onNewChunk(index uint64) {
	if index > h.cfg.ReplayUntil || h.replayIsSlow {
		notify(h.wake)
		return
	}
	h.replayIsSlow = errors.Is(h.awaitWrite(false), errWriteTimeout)
}

// Sync makes the events of all applied entries and all backfilled events durable. It waits at most writeTimeout. The
// history logs and counts an error itself, so the caller may ignore it.
func (h *History) Sync() error { return h.awaitWrite(true) }

func (h *History) awaitWrite(durable bool) error {
	request := writeRequest{durable: durable, result: make(chan error, 1)}
	timeout := time.NewTimer(writeTimeout)
	defer timeout.Stop()
	requests := h.requests
	for {
		select {
		case requests <- request:
			requests = nil
		case err := <-request.result:
			return err
		case <-h.stopping.Done():
			return ErrNotWriting
		case <-timeout.C:
			h.reportWrite(errWriteTimeout)
			return errWriteTimeout
		}
	}
}

// writeBuffer writes the buffered entries that the files lack. That excludes replayed entries, and includes those of
// an earlier write that failed. The caller holds writing.
func (h *History) writeBuffer(durable bool) error {
	var err error
	if h.isWriting() {
		wanted := h.cfg.Buffer.Retained()
		wanted.First = max(wanted.First, h.firstWithRoom())
		for _, gap := range h.missing(wanted) {
			err = errors.Join(err, h.writeRange(gap, durable))
		}
	}
	if durable {
		err = errors.Join(err, h.syncSegment(&h.live), h.syncSegment(&h.backfill))
	}
	return errors.Join(err, h.expireBefore(max(h.cfg.Buffer.StartIndex(), h.evictedExpiry())))
}

// writeRange copies a range from the buffer. Unless durable is set, it postpones the newest entries while they have no
// events, so that an idle shard writes nothing.
func (h *History) writeRange(rest events.Range, durable bool) error {
	for !rest.IsEmpty() {
		entries, next, err := h.cfg.Buffer.EntriesFrom(events.Position{Index: rest.First})
		if errors.Is(err, events.ErrNotRetained) {
			rest.First = next.Index
			continue
		}
		page := events.Range{First: rest.First, Next: min(next.Index, rest.Next)}
		if page.IsEmpty() || len(entries) == 0 && !durable {
			return nil
		}
		if err := h.appendEntries(&h.live, page, h.store.cfg.Now().UnixMilli(), page.Select(entries)); err != nil {
			return err
		}
		rest.First = page.Next
	}
	return nil
}

// reportWrite counts a failed write, and logs the first of consecutive failures.
func (h *History) reportWrite(err error) {
	if err == nil {
		h.failing.Store(false)
		return
	}
	h.store.metrics.writeFailures.Inc()
	if !h.failing.Swap(true) {
		h.cfg.Log.Warn("cannot write the event history; sales continue, and missing events are copied from other replicas", "error", err)
	}
}

// Backfill stores events from another replica. The entries must be all that the range has, as ReadForBackfill returns
// them, and at is the time of that page. Backfill skips the parts of the range that are stored or have expired. If the
// page is older than the retention period, the history expires up to the end of the range instead.
//
// The events are readable at once, and durable after Sync. Consecutive ranges share a segment, so fill a hole in
// ascending order.
func (h *History) Backfill(ctx context.Context, r events.Range, at time.Time, entries []byte) error {
	if !r.Covers(entries) {
		return fmt.Errorf("backfill log entries %d to %d: the events are malformed or belong to other entries", r.First, r.Next-1)
	}
	return h.change(ctx, func() error {
		if !h.isWriting() || r.First < h.firstWithRoom() {
			return ErrNotWriting
		}
		if h.store.hasExpired(at.UnixMilli()) {
			return h.expireBefore(r.Next)
		}
		for _, gap := range h.missing(r) {
			err := h.appendEntries(&h.backfill, gap, at.UnixMilli(), gap.Select(entries))
			if err == nil {
				err = h.syncFullPiece(&h.backfill)
			}
			if err != nil {
				h.reportWrite(err)
				return err
			}
		}
		return nil
	})
}
