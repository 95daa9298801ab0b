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
	// errTaken as long as another process works for the same place, and can then be called again.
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
	// errTaken: another process works for the same place.
	errTaken = errors.New("another process is already exporting events to this destination")
	// errUnwanted: the place wants no more events, ever.
	errUnwanted = errors.New("the destination no longer accepts events")
)

const (
	// maxBatch bounds the events of a write: some megabytes.
	maxBatch = 4096
	// firstPause and longestPause are between attempts that fail.
	firstPause   = 100 * time.Millisecond
	longestPause = 10 * time.Second
	// takenPause is how often a process that waits for another one looks whether that has ended.
	takenPause = time.Second
	// fresh is how old the newest event may be for a sink that has nothing left to write.
	fresh = 10 * time.Second
)

// Worker brings events to a sink.
type Worker struct {
	Events func(ctx context.Context, after string) iter.Seq2[api.Event, error] // as client.Client.Events
	Sink   Sink
	First  string // the cursor of a sink that never had events
	Log    *slog.Logger

	mu      sync.Mutex
	behind  time.Time // since when there is something left to write; zero: there is not
	wrote   prometheus.Counter
	refused prometheus.Counter
}

// Register adds the metrics of the worker.
func (w *Worker) Register(r prometheus.Registerer) {
	w.wrote = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "stockade_sink_events_total",
		Help: "Total number of events that `stockade events` delivered to its destination.",
	})
	w.refused = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "stockade_sink_refused_events_total",
		Help: "Total number of events that `stockade events` stopped retrying because the webhook kept rejecting them. They are saved next to the --state file, in a file with the suffix .refused.",
	})
	r.MustRegister(w.wrote, w.refused, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "stockade_sink_behind_seconds",
		Help: "How long the `stockade events` process has been behind, in seconds. 0 if it is up to date. The value also grows while the cluster or the destination is unreachable.",
	}, w.lag))
}

func (w *Worker) lag() float64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.behind.IsZero() {
		return 0
	}
	return time.Since(w.behind).Seconds()
}

// current notes whether everything is written.
func (w *Worker) current(yes bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if yes {
		w.behind = time.Time{}
	} else if w.behind.IsZero() {
		w.behind = time.Now()
	}
}

// Run works until ctx ends, or until the place wants no more events, which is an error. It retries
// whatever else fails.
func (w *Worker) Run(ctx context.Context) error {
	for pause := firstPause; ctx.Err() == nil; pause = min(2*pause, longestPause) {
		w.current(false)
		worked, err := w.work(ctx)
		if worked {
			pause = firstPause
		}
		if errors.Is(err, errUnwanted) {
			return err
		}
		if ctx.Err() == nil {
			w.Log.Warn("event export failed; retrying", "error", err, "retry_in", pause.String())
			sleep.For(ctx, pause)
		}
	}
	return nil
}

// work opens the sink and writes until something fails. worked tells that something was written.
func (w *Worker) work(ctx context.Context) (worked bool, err error) {
	after, err := w.open(ctx)
	defer func() { err = errors.Join(err, w.Sink.Close()) }()
	if err != nil {
		return false, err
	}
	if after == "" {
		after = w.First
	}
	for {
		wrote, err := w.copy(ctx, after)
		worked = worked || wrote
		if !errors.Is(err, client.EventsCompacted) || after == client.Present {
			return worked, err
		}
		w.Log.Warn("some events are no longer retained; restarting from a snapshot of the current state")
		after = client.Present
	}
}

// open opens the sink as soon as no other process works for its place. Meanwhile nothing is left to do
// here, so that nobody is alarmed.
func (w *Worker) open(ctx context.Context) (after string, err error) {
	for waits := false; ; waits = true {
		after, err = w.Sink.Open(ctx)
		if !errors.Is(err, errTaken) {
			w.current(false)
			return after, err
		}
		if !waits {
			w.Log.Info("another process is exporting events to this destination; waiting on standby")
			w.current(true)
		}
		if !sleep.For(ctx, takenPause) {
			return "", ctx.Err()
		}
	}
}

// copy writes the events after a cursor until something fails.
func (w *Worker) copy(ctx context.Context, after string) (worked bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	read := make(chan api.Event, maxBatch)
	var failed error // set when read is closed
	go func() {
		defer close(read)
		for e, err := range w.Events(ctx, after) {
			if failed = err; err != nil {
				return
			}
			select {
			case read <- e:
			case <-ctx.Done():
				failed = ctx.Err()
				return
			}
		}
	}()
	retry, all := time.NewTimer(0), false
	retry.Stop()
	defer retry.Stop()
	for {
		var batch []api.Event
		select {
		case e, more := <-read:
			if !more {
				return worked, failed
			}
			if !worked {
				w.Log.Info("exporting events", "after", after)
			}
			batch, e = gather(e, read)
			after, all = e.Cursor, e.Type == "" || time.Since(e.Timestamp.Time()) < fresh
		case <-retry.C:
		}
		if len(batch) > 0 {
			w.current(false)
		}
		result, err := w.Sink.Write(ctx, batch, after)
		if err != nil {
			return worked, err
		}
		worked = true
		if w.wrote != nil {
			w.wrote.Add(float64(result.Taken))
			w.refused.Add(float64(result.GivenUp))
		}
		if !result.Retry.IsZero() {
			retry.Reset(time.Until(result.Retry))
		}
		w.current(all && result.Retry.IsZero() && len(read) == 0)
	}
}

// gather takes what has been read already, up to a batch. last is the newest, with or without an event.
func gather(last api.Event, read <-chan api.Event) (batch []api.Event, _ api.Event) {
	for {
		if last.Type != "" {
			batch = append(batch, last)
		}
		if len(batch) == maxBatch {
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
