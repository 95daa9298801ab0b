// Package sink exports the events of a cluster to PostgreSQL tables, a webhook or a file. It implements the command
// "stockade events". Each destination stores its own cursor, so the export resumes there after any failure.
package sink

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/internal/sleep"
	"stockade/router/api"
	"stockade/router/client"
)

// Sink is a destination for events. Only one goroutine calls its methods.
type Sink interface {
	// Open returns the cursor after the last event that the destination has, or an empty string if it has none.
	// While another process exports to the same destination, Open returns errDestinationLocked and may be called
	// again.
	Open(ctx context.Context) (after string, err error)
	// Write delivers events and stores the cursor after them. The list is empty if only the cursor has advanced, or
	// if a retry is due. After an error, the caller closes the sink and opens it again.
	Write(ctx context.Context, events []api.Event, after string) (Result, error)
	// Close releases the destination, so that another process can export to it.
	Close() error
}

// Result is the outcome of a Write.
type Result struct {
	Delivered int       // The events that the destination accepted, including retries.
	Abandoned int       // The rejected events that will not be retried.
	RetryAt   time.Time // When to call Write again, or zero if no event awaits a retry.
}

var (
	errDestinationLocked = errors.New("another process is already exporting events to this destination")
	// errDestinationGone ends the export permanently.
	errDestinationGone = errors.New("the destination no longer accepts events")
)

const (
	// minBackoff and maxBackoff bound the delay between failed attempts.
	minBackoff = 100 * time.Millisecond
	maxBackoff = 10 * time.Second
	// standbyPollInterval is how often a standby process checks whether the active one has released the
	// destination.
	standbyPollInterval = time.Second
	// maxCaughtUpEventAge is how old the last written event may be for the export to count as caught up.
	maxCaughtUpEventAge = 10 * time.Second
)

// Exporter reads the events of a cluster and writes them to a Sink.
type Exporter struct {
	// StreamEvents streams the events after a cursor, as client.Client.Events does.
	StreamEvents  func(ctx context.Context, after string) iter.Seq2[api.Event, error]
	Sink          Sink
	InitialCursor string // The cursor at which an empty destination starts.
	Log           *slog.Logger

	mu              sync.Mutex
	behindSince     time.Time // When the export fell behind, or zero if it is caught up.
	deliveredEvents prometheus.Counter
	abandonedEvents prometheus.Counter
}

// RegisterMetrics registers the worker's Prometheus metrics.
func (w *Exporter) RegisterMetrics(r prometheus.Registerer) {
	w.deliveredEvents = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "stockade_sink_events_total",
		Help: "Total number of events that `stockade events` delivered to its destination.",
	})
	w.abandonedEvents = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "stockade_sink_refused_events_total",
		Help: "Total number of events that `stockade events` stopped retrying because the webhook kept rejecting them. They are saved next to the --state file, in a file with the suffix .refused.",
	})
	r.MustRegister(w.deliveredEvents, w.abandonedEvents, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "stockade_sink_behind_seconds",
		Help: "How long the `stockade events` process has been behind, in seconds. 0 if it is up to date. The value also grows while the cluster or the destination is unreachable.",
	}, w.lagSeconds))
}

func (w *Exporter) lagSeconds() float64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.behindSince.IsZero() {
		return 0
	}
	return time.Since(w.behindSince).Seconds()
}

// setCaughtUp records whether all events are written, for the lag metric.
func (w *Exporter) setCaughtUp(caughtUp bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if caughtUp {
		w.behindSince = time.Time{}
	} else if w.behindSince.IsZero() {
		w.behindSince = time.Now()
	}
}

// Run exports events until ctx is done, and then returns nil. It returns an error only if the destination
// permanently stops accepting events. It retries after all other failures.
func (w *Exporter) Run(ctx context.Context) error {
	for pause := minBackoff; ctx.Err() == nil; pause = min(2*pause, maxBackoff) {
		w.setCaughtUp(false)
		progressed, err := w.openAndExport(ctx)
		if progressed {
			pause = minBackoff
		}
		if errors.Is(err, errDestinationGone) {
			return err
		}
		if ctx.Err() == nil {
			w.Log.Warn("event export failed; retrying", "error", err, "retry_in", pause.String())
			sleep.For(ctx, pause)
		}
	}
	return nil
}

// openAndExport opens the sink and exports events until an error occurs. It reports whether any write succeeded.
func (w *Exporter) openAndExport(ctx context.Context) (progressed bool, err error) {
	after, err := w.openWhenUnlocked(ctx)
	defer func() { err = errors.Join(err, w.Sink.Close()) }()
	if err != nil {
		return false, err
	}
	if after == "" {
		after = w.InitialCursor
	}
	for {
		wrote, err := w.exportEvents(ctx, after)
		progressed = progressed || wrote
		if !errors.Is(err, client.EventsCompacted) || after == client.Present {
			return progressed, err
		}
		w.Log.Warn("some events are no longer retained; restarting from a snapshot of the current state")
		after = client.Present
	}
}

// openWhenUnlocked opens the sink as soon as no other process exports to its destination. While on standby, the
// worker reports that it is caught up, so that the lag metric raises no alert.
func (w *Exporter) openWhenUnlocked(ctx context.Context) (after string, err error) {
	for onStandby := false; ; onStandby = true {
		after, err = w.Sink.Open(ctx)
		if !errors.Is(err, errDestinationLocked) {
			w.setCaughtUp(false)
			return after, err
		}
		if !onStandby {
			w.Log.Info("another process is exporting events to this destination; waiting on standby")
			w.setCaughtUp(true)
		}
		if !sleep.For(ctx, standbyPollInterval) {
			return "", ctx.Err()
		}
	}
}

// exportEvents writes the events after a cursor until an error occurs. It reports whether any write succeeded.
func (w *Exporter) exportEvents(ctx context.Context, after string) (progressed bool, err error) {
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
	isRecent := false // The last event was recent, or the stream had only a cursor to send.
	retry := time.NewTimer(0)
	retry.Stop()
	defer retry.Stop()
	for {
		var batch []api.Event
		select {
		case e, more := <-buffer.events:
			if !more {
				return progressed, readErr
			}
			if !progressed {
				w.Log.Info("exporting events", "after", after)
			}
			batch, e = buffer.collectBatch(&e)
			after = e.Cursor
			isRecent = e.Type == "" || time.Since(e.Timestamp.Time()) < maxCaughtUpEventAge
		case <-retry.C:
		}
		if len(batch) > 0 {
			w.setCaughtUp(false)
		}
		result, err := w.Sink.Write(ctx, batch, after)
		if err != nil {
			return progressed, err
		}
		progressed = true
		if w.deliveredEvents != nil {
			w.deliveredEvents.Add(float64(result.Delivered))
			w.abandonedEvents.Add(float64(result.Abandoned))
		}
		if !result.RetryAt.IsZero() {
			retry.Reset(time.Until(result.RetryAt))
		}
		w.setCaughtUp(isRecent && result.RetryAt.IsZero() && len(buffer.events) == 0)
	}
}
