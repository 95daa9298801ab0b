package exporter

import (
	"context"
	"sync/atomic"

	"stockade/router/api"
)

const (
	// maxBatchEvents and maxBatchBytes limit the events that wait for a write, and therefore each write. The last
	// event of a batch may exceed maxBatchBytes.
	maxBatchEvents = 4096
	maxBatchBytes  = 4 << 20

	// bytesPerEvent and bytesPerLine are the typical sizes of an event's JSON without its lines, and of a line
	// without its SKU.
	bytesPerEvent = 512
	bytesPerLine  = 32
)

// eventBuffer holds the events that were read and are not yet part of a batch. One goroutine adds events, and
// another one collects them.
type eventBuffer struct {
	events chan api.Event
	bytes  atomic.Int64  // The estimated size of the waiting events, and of the batch that is being collected.
	freed  chan struct{} // Signals that bytes has decreased.
}

func newEventBuffer() *eventBuffer {
	return &eventBuffer{events: make(chan api.Event, maxBatchEvents), freed: make(chan struct{}, 1)}
}

// add waits until the buffer has room, and appends an event. It returns an error if ctx is done first.
func (b *eventBuffer) add(ctx context.Context, e *api.Event) error {
	for b.bytes.Load() >= maxBatchBytes {
		select {
		case <-b.freed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	b.bytes.Add(estimateBytes(e))
	select {
	case b.events <- *e:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// eventBatch contains consecutive lines of the stream.
type eventBatch struct {
	events      []api.Event
	checkpoints []api.Event
	last        api.Event // The last event or checkpoint.
}

// collectBatch returns a batch that starts with first, which the caller has received from b.events, and continues
// with the waiting events, up to maxEvents.
func (b *eventBuffer) collectBatch(first *api.Event, maxEvents int) (batch eventBatch) {
	var bytes int64
	for batch.last = *first; ; batch.last = <-b.events {
		bytes += estimateBytes(&batch.last)
		if batch.last.Type == "" {
			batch.checkpoints = append(batch.checkpoints, batch.last)
		} else {
			batch.events = append(batch.events, batch.last)
		}
		if len(batch.events) == maxEvents || len(b.events) == 0 {
			break
		}
	}
	b.bytes.Add(-bytes)
	notify(b.freed)
	return batch
}

// notify sends a signal, unless one is already pending.
func notify(signal chan<- struct{}) {
	select {
	case signal <- struct{}{}:
	default:
	}
}

// estimateBytes returns the approximate size of an event as JSON.
func estimateBytes(e *api.Event) int64 {
	size := bytesPerEvent
	for _, lines := range lineLists(&e.Data) {
		for i := range lines {
			size += bytesPerLine + len(lines[i].SKU)
		}
	}
	return int64(size)
}

// lineLists returns all lists of lines in an event.
func lineLists(d *api.EventData) (lists [][]api.Line) {
	if r := d.Reservation; r != nil {
		lists = append(lists, r.Lines, r.Shipped, r.Returned, r.Unshipped, r.Backordered)
	}
	if r := d.Receipt; r != nil {
		lists = append(lists, r.Lines, r.Shipped, r.Returned, r.Unshipped, r.Backordered)
	}
	return lists
}
