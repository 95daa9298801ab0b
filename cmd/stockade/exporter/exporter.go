// Package exporter exports the events of a cluster to PostgreSQL tables, a webhook or a file. It implements the command
// "stockade events". Each destination stores its own cursor, so the export resumes there after any failure.
//
// The stored cursor passes an event only when that event has been delivered, is stored for an automatic retry, or was
// abandoned with an alert.
package exporter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"time"

	"stockade/internal/sleep"
	"stockade/router/api"
	"stockade/router/client"
)

// Sink is a destination for events. Only one goroutine calls its methods.
type Sink interface {
	// Open returns the cursor after the last event that the destination has, or an empty string if it has none.
	// While another process exports to the same destination, Open returns a *lockedError and may be called again.
	Open(ctx context.Context) (after string, err error)
	// Write delivers events and stores the cursor after them. The list is empty if only the cursor has advanced.
	// After an error, the caller closes the sink and opens it again. errDestinationLocked means that another process
	// has taken over.
	Write(ctx context.Context, events []api.Event, after string) (Result, error)
	// Close releases the destination, so that another process can export to it.
	Close() error
}

// Result is the outcome of a Write.
type Result struct {
	Delivered int // The events that the destination accepted. A backgroundSink reports them in its status instead.
}

// backgroundSink is a Sink that delivers events and stores its cursor after Write has returned.
type backgroundSink interface {
	// running returns a context that ends, with the cause, when the deliveries of the open sink stop.
	running() context.Context
	// status may be called at any time, by any goroutine.
	status() deliveryStatus
}

// limitedSink is a Sink that can need smaller batches than maxBatchEvents.
type limitedSink interface {
	maxEventsPerWrite() int
}

// deliveryStatus describes the work of a backgroundSink.
type deliveryStatus struct {
	delivered, abandoned int64     // The events since the process started.
	abandonedFileBytes   float64   // NaN if the size is unknown.
	oldestQueued         time.Time // The timestamp of the oldest undelivered event, or zero.
}

var (
	errDestinationLocked = errors.New("another process is already exporting events to this destination")
	// errDestinationGone ends the export permanently.
	errDestinationGone = errors.New("the destination no longer accepts events")
	// errInvalidInitialCursor also ends the export, because a retry would send the same cursor.
	errInvalidInitialCursor = errors.New("the cluster rejected the value of --after")
)

// lockedError is errDestinationLocked, with evidence of whether the other process is still working.
type lockedError struct {
	version string // Changes with each write to the destination.
}

func (e *lockedError) Error() string { return errDestinationLocked.Error() }
func (e *lockedError) Unwrap() error { return errDestinationLocked }

const (
	// minBackoff and maxBackoff bound the delay between failed attempts.
	minBackoff = 100 * time.Millisecond
	maxBackoff = 10 * time.Second
	// standbyPollInterval is how often a standby process checks whether the active one has released the
	// destination.
	standbyPollInterval = time.Second
)

// EventStream streams the events after a cursor, as client.Client.Events does.
type EventStream = func(ctx context.Context, after string) iter.Seq2[api.Event, error]

// Exporter reads the events of a cluster and writes them to a Sink.
type Exporter struct {
	StreamEvents EventStream
	Sink         Sink
	// InitialCursor is the cursor at which an empty destination starts. Any other destination may move to the cluster
	// that issued this cursor.
	InitialCursor string
	// DeliversOrders is true for a webhook or file that receives the events of orders. An empty destination then needs an
	// InitialCursor other than client.Present, unless the cluster retains no such event.
	DeliversOrders bool
	Log            *slog.Logger

	metrics       metrics
	lag           lagTracker
	firstIDs      firstIDs
	lastGap       string // The recovery cursor of the last gap.
	skippedOrders error  // The waitError of findStart. It is kept, so that the log always names the same cursor.
}

// Run exports events until ctx is done, and then returns nil. It returns an error only if the destination
// permanently stops accepting events, or if InitialCursor is invalid. It retries after all other failures.
func (w *Exporter) Run(ctx context.Context) error {
	w.lag.restart()
	for pause := minBackoff; ctx.Err() == nil; pause = min(2*pause, maxBackoff) {
		progressed, err := w.openAndExport(ctx)
		if progressed {
			pause = minBackoff
		}
		w.lag.recordInterruption()
		if errors.Is(err, errDestinationGone) || errors.Is(err, errInvalidInitialCursor) {
			return err
		}
		if ctx.Err() == nil && !errors.Is(err, errDestinationLocked) {
			w.lag.recordFailure()
			w.logFailure(err, pause)
		}
		sleep.For(ctx, pause)
	}
	return nil
}

func (w *Exporter) logFailure(err error, retryIn time.Duration) {
	if _, ok := errors.AsType[waitError](err); ok {
		w.Log.Error("event export is waiting for an operator", "error", err)
	} else {
		w.Log.Warn("event export failed; retrying", "error", err, "retry_in", retryIn.String())
	}
}

// openAndExport opens the sink and exports events until an error occurs. It reports whether any write succeeded.
func (w *Exporter) openAndExport(ctx context.Context) (progressed bool, err error) {
	after, err := w.openWhenUnlocked(ctx)
	defer func() { err = errors.Join(err, w.Sink.Close()) }()
	if err != nil {
		return false, err
	}
	if err := w.recoverFirstIDs(ctx, after); err != nil {
		return false, err
	}
	if after == "" {
		if after, err = w.findStart(ctx); err != nil {
			return false, err
		}
	}
	position := after // A stream can reconnect to another cluster long after its start.
	for {
		written, err := w.exportEvents(ctx, after)
		progressed = progressed || written != ""
		position = cmp.Or(written, position)
		if !progressed && after == w.InitialCursor && after != "" && errors.Is(err, client.Code("invalid-request")) {
			return false, fmt.Errorf("%w: %w", errInvalidInitialCursor, err)
		}
		gap, isRejection := errors.AsType[*client.Error](err)
		if !isRejection || !errors.Is(gap, client.EventsCompacted) || after == client.Present || gap.Problem.RecoveryCursor == "" {
			return progressed, err
		}
		recovery := gap.Problem.RecoveryCursor
		if err := w.checkClusterChange(position, recovery); err != nil {
			return progressed, err
		}
		after = w.recordGap(after, recovery)
	}
}

// recordGap reports that the stream which started at after has ended at a gap. It returns the cursor at which the
// export continues. The destination stores that cursor with the next write. Until then, each retry finds the gap again.
func (w *Exporter) recordGap(after, recovery string) string {
	next := recovery
	action := "delivering the remaining events, and then a snapshot of the current state"
	if recovery == after { // A stream that has failed at the recovery cursor would fail there again.
		next = client.Present
		action = "restarting from a snapshot of the current state"
	}
	if recovery != w.lastGap || recovery == after {
		w.lastGap = recovery
		w.metrics.recordGap()
		w.Log.Error("some events are no longer retained, or the cluster was restored from a backup; "+action,
			"after", after, "continues_after", next)
	}
	return next
}

// openWhenUnlocked opens the sink as soon as no other process exports to its destination.
func (w *Exporter) openWhenUnlocked(ctx context.Context) (after string, err error) {
	for onStandby := false; ; onStandby = true {
		after, err = w.Sink.Open(ctx)
		if !errors.Is(err, errDestinationLocked) {
			w.lag.recordInterruption()
			return after, err
		}
		if !onStandby {
			w.Log.Info("another process is exporting events to this destination; waiting on standby")
		}
		if locked, ok := errors.AsType[*lockedError](err); ok {
			w.lag.recordStandby(locked.version)
		}
		if !sleep.For(ctx, standbyPollInterval) {
			return "", ctx.Err()
		}
	}
}

// exportEvents writes the events after a cursor until an error occurs. It returns the cursor of the last successful
// write, or an empty string if there was none.
func (w *Exporter) exportEvents(ctx context.Context, after string) (written string, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	buffer := newEventBuffer()
	var readErr error // It may be read once the channel is closed.
	go func() {
		defer close(buffer.events)
		for e, err := range w.StreamEvents(ctx, after) {
			if err == nil {
				err = buffer.add(ctx, &e)
			}
			if err != nil {
				readErr = err
				return
			}
		}
	}()
	running := ctx
	if background, ok := w.Sink.(backgroundSink); ok {
		running = background.running()
		defer func() {
			if running.Err() != nil { // The sink has failed in the background, so its writes may not have been stored.
				written = ""
			}
		}()
	}
	for {
		var batch eventBatch
		select {
		case e, more := <-buffer.events:
			if !more {
				return written, readErr
			}
			if written == "" {
				w.Log.Info("exporting events", "after", after)
			}
			batch = buffer.collectBatch(&e, w.maxEventsPerWrite())
		case <-running.Done():
			return written, context.Cause(running)
		}
		w.firstIDs.addToSnapshot(batch.events)
		w.lag.beginWrite(&batch)
		result, err := w.Sink.Write(ctx, batch.events, batch.last.Cursor)
		if err != nil {
			return written, err
		}
		written = batch.last.Cursor
		w.lag.endWrite(&batch)
		w.metrics.deliveredEvents.Add(int64(result.Delivered))
	}
}

func (w *Exporter) maxEventsPerWrite() int {
	if limited, ok := w.Sink.(limitedSink); ok {
		return limited.maxEventsPerWrite()
	}
	return maxBatchEvents
}
