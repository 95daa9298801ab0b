// Package sink brings the events of a cluster to where they are wanted: tables in PostgreSQL, a
// webhook, a file. Each place keeps how far it is, so that it goes on there after any failure.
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

// Sink is a place for events. One goroutine calls it.
type Sink interface {
	// Open returns the cursor behind the events that the place has; "" if it never had any. It fails with
	// errDestinationLocked as long as another process works for the same place, and can then be called again.
	Open(ctx context.Context) (after string, err error)
	// Write keeps events, and the cursor behind them. After an error the sink is closed and opened
	// again. Without events there is only a newer cursor, or a retry that was asked for.
	Write(ctx context.Context, events []api.Event, after string) (Result, error)
	// Close lets another process work for the place.
	Close() error
}

// Result is what became of events.
type Result struct {
	Taken   int       // events that the place has taken, also of those that waited
	GivenUp int       // events that it refused and that are not retried any more
	Retry   time.Time // when to call Write again for those that it refused; zero: none waits
}

var (
	// errDestinationLocked: another process works for the same place.
	errDestinationLocked = errors.New("another process is already exporting events to this destination")
	// errDestinationGone: the place wants no more events, ever.
	errDestinationGone = errors.New("the destination no longer accepts events")
)

const (
	// maxBatchEvents bounds the events of a write: some megabytes.
	maxBatchEvents = 4096
	// minBackoff and maxBackoff are between attempts that fail.
	minBackoff = 100 * time.Millisecond
	maxBackoff = 10 * time.Second
	// standbyPollInterval is how often a process that waits for another one looks whether that has ended.
	standbyPollInterval = time.Second
	// maxCaughtUpAge is how old the newest event may be for a sink that has nothing left to write.
	maxCaughtUpAge = 10 * time.Second
)

// Worker brings events to a sink.
type Worker struct {
	Events func(ctx context.Context, after string) iter.Seq2[api.Event, error] // as client.Client.Events
	Sink   Sink
	First  string // the cursor of a sink that never had events
	Log    *slog.Logger

	mu              sync.Mutex
	behindSince     time.Time // since when there is something left to write; zero: there is not
	deliveredEvents prometheus.Counter
	abandonedEvents prometheus.Counter
}

// Register adds the metrics of the worker.
func (w *Worker) Register(r prometheus.Registerer) {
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

func (w *Worker) lagSeconds() float64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.behindSince.IsZero() {
		return 0
	}
	return time.Since(w.behindSince).Seconds()
}

// setCaughtUp notes whether everything is written.
func (w *Worker) setCaughtUp(caughtUp bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if caughtUp {
		w.behindSince = time.Time{}
	} else if w.behindSince.IsZero() {
		w.behindSince = time.Now()
	}
}

// Run works until ctx ends, or until the place wants no more events, which is an error. It retries
// whatever else fails.
func (w *Worker) Run(ctx context.Context) error {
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

// openAndExport opens the sink and writes until something fails. worked tells that something was written.
func (w *Worker) openAndExport(ctx context.Context) (progressed bool, err error) {
	after, err := w.openWhenUnlocked(ctx)
	defer func() { err = errors.Join(err, w.Sink.Close()) }()
	if err != nil {
		return false, err
	}
	if after == "" {
		after = w.First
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

// openWhenUnlocked opens the sink as soon as no other process works for its place. Meanwhile nothing is left to do
// here, so that nobody is alarmed.
func (w *Worker) openWhenUnlocked(ctx context.Context) (after string, err error) {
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

// exportEvents writes the events after a cursor until something fails.
func (w *Worker) exportEvents(ctx context.Context, after string) (progressed bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	read := make(chan api.Event, maxBatchEvents)
	var readErr error // set when read is closed
	go func() {
		defer close(read)
		for e, err := range w.Events(ctx, after) {
			if readErr = err; err != nil {
				return
			}
			select {
			case read <- e:
			case <-ctx.Done():
				readErr = ctx.Err()
				return
			}
		}
	}()
	retry, isRecent := time.NewTimer(0), false
	retry.Stop()
	defer retry.Stop()
	for {
		var batch []api.Event
		select {
		case e, more := <-read:
			if !more {
				return progressed, readErr
			}
			if !progressed {
				w.Log.Info("exporting events", "after", after)
			}
			batch, e = collectBatch(e, read)
			after, isRecent = e.Cursor, e.Type == "" || time.Since(e.Timestamp.Time()) < maxCaughtUpAge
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
			w.deliveredEvents.Add(float64(result.Taken))
			w.abandonedEvents.Add(float64(result.GivenUp))
		}
		if !result.Retry.IsZero() {
			retry.Reset(time.Until(result.Retry))
		}
		w.setCaughtUp(isRecent && result.Retry.IsZero() && len(read) == 0)
	}
}

// collectBatch takes what has been read already, up to a batch. last is the newest, with or without an event.
func collectBatch(last api.Event, read <-chan api.Event) (batch []api.Event, _ api.Event) {
	for {
		if last.Type != "" {
			batch = append(batch, last)
		}
		if len(batch) == maxBatchEvents {
			return batch, last
		}
		select {
		case next, more := <-read:
			if !more {
				return batch, last
			}
			last = next
		default:
			return batch, last
		}
	}
}
