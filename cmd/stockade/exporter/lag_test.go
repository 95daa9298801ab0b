package exporter

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/router/api"
)

// scriptedExport runs an exporter whose stream and destination the test controls.
type scriptedExport struct {
	t        *testing.T
	exporter *Exporter
	lines    chan api.Event
	writeErr error
}

func startScriptedExport(t *testing.T) *scriptedExport {
	x := &scriptedExport{t: t, lines: make(chan api.Event)}
	x.exporter = &Exporter{StreamEvents: x.stream, Sink: x, Log: slog.New(slog.DiscardHandler)}
	go func() { _ = x.exporter.Run(t.Context()) }() // Run returns nil when the test ends.
	return x
}

func (x *scriptedExport) stream(ctx context.Context, _ string) iter.Seq2[api.Event, error] {
	return func(yield func(api.Event, error) bool) {
		for {
			select {
			case e := <-x.lines:
				if !yield(e, nil) {
					return
				}
			case <-ctx.Done():
				yield(api.Event{}, ctx.Err())
				return
			}
		}
	}
}

func (x *scriptedExport) Open(context.Context) (string, error) { return "c", nil }
func (x *scriptedExport) Close() error                         { return nil }

func (x *scriptedExport) Write(context.Context, []api.Event, string) (Result, error) {
	return Result{}, x.writeErr
}

// send delivers a line, lets time pass, and checks the lag.
func (x *scriptedExport) send(step string, line api.Event, wait, wantLag time.Duration) {
	x.t.Helper()
	line.Cursor = "c"
	x.lines <- line
	time.Sleep(wait)
	synctest.Wait()
	if lag := x.exporter.currentLag(); lag != wantLag {
		x.t.Errorf("%s: the lag is %v, want %v", step, lag, wantLag)
	}
}

func TestLagIsAgeOfOldestUndeliveredEvent(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		ago := func(d time.Duration) api.Time { return api.TimeOf(time.Now().Add(-d)) }
		event := func(age time.Duration) api.Event { return api.Event{Type: api.EventReserved, Timestamp: ago(age)} }
		x := startScriptedExport(t)
		x.send("start far behind", event(time.Hour), 0, time.Hour)
		x.send("one shard is behind", api.Event{BehindSince: ago(time.Hour)}, 0, time.Hour)
		x.send("another shard is up to date", event(0), time.Second, time.Hour+time.Second)
		x.send("catching up", api.Event{BehindSince: ago(time.Minute)}, 0, time.Minute)
		x.send("a new stream cannot read the shard", api.Event{BehindSince: ago(0), Stalled: true}, time.Second, 61*time.Second)
		x.send("idle", api.Event{}, 15*time.Second, 0)
		x.send("busy", event(0), time.Second, 0)
		x.send("silent stream", api.Event{}, time.Minute, time.Minute)
		x.writeErr = errors.New("out of order")
		x.send("failed write", event(time.Hour), time.Minute, 61*time.Minute)
		x.writeErr = nil
		x.send("recovered", api.Event{}, 0, 0)
	})
}

// TestStuckExporterRaisesTheAlert lets the stream fail at the same event in every attempt. StockadeEventsBehind fires once the
// lag exceeds a minute.
func TestStuckExporterRaisesTheAlert(t *testing.T) {
	for name, getStuck := range map[string]func(context.Context) error{
		"the client retries by itself": func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		},
		"the client gives up": func(context.Context) error { return errors.New("unreadable event") },
	} {
		simtime.Test(t, func(t *testing.T) {
			last := api.Event{Cursor: "c", Type: api.EventReserved, Timestamp: api.TimeOf(time.Now())}
			stream := func(ctx context.Context, _ string) iter.Seq2[api.Event, error] {
				return func(yield func(api.Event, error) bool) {
					if yield(last, nil) {
						yield(api.Event{}, getStuck(ctx))
					}
				}
			}
			exporter := &Exporter{StreamEvents: stream, Sink: new(scriptedExport), Log: slog.New(slog.DiscardHandler)}
			go func() { _ = exporter.Run(t.Context()) }() // Run returns nil when the test ends.
			for stuckFor := time.Minute; stuckFor <= 5*time.Minute; stuckFor += time.Minute {
				time.Sleep(time.Minute)
				synctest.Wait()
				if lag := exporter.currentLag(); lag != stuckFor {
					t.Errorf("%s: the lag is %v, want %v", name, lag, stuckFor)
				}
			}
		})
	}
}

// lockedSink is a destination to which another process writes until it freezes.
type lockedSink struct {
	scriptedExport
	freezesAt time.Time
}

func (s *lockedSink) Open(context.Context) (string, error) {
	lastWrite := earliest(time.Now(), s.freezesAt).Truncate(15 * time.Second)
	return "", &lockedError{version: lastWrite.String()}
}

func TestStandbyReportsLagIfNobodyExports(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		w := &Exporter{Sink: &lockedSink{freezesAt: time.Now().Add(time.Minute)}, Log: slog.New(slog.DiscardHandler)}
		go func() { _ = w.Run(t.Context()) }() // Run returns nil when the test ends.
		time.Sleep(59 * time.Second)
		if lag := w.currentLag(); lag != 0 {
			t.Errorf("beside a working exporter, the lag is %v, want 0", lag)
		}
		time.Sleep(121 * time.Second)
		if lag := w.currentLag(); lag != 2*time.Minute {
			t.Errorf("beside a frozen exporter, the lag is %v, want 2m0s", lag)
		}
	})
}

// contestedSink is a destination at which two failing exporters take turns.
type contestedSink struct {
	scriptedExport
	opens int
}

func (s *contestedSink) Open(context.Context) (string, error) {
	s.opens++
	if s.opens%6 == 1 {
		return "", errors.New("out of order")
	}
	return "", &lockedError{version: time.Now().String()}
}

func TestFailingExportersKeepTheirLag(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		w := &Exporter{Sink: new(contestedSink), Log: slog.New(slog.DiscardHandler)}
		go func() { _ = w.Run(t.Context()) }() // Run returns nil when the test ends.
		time.Sleep(10 * time.Minute)
		if lag := w.currentLag(); lag != 10*time.Minute {
			t.Errorf("the lag is %v, want 10m0s", lag)
		}
	})
}
