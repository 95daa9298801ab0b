package exporter

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/router/api"
	"stockade/router/client"
)

// fakeStream simulates the event stream of a cluster. Event n has the cursor "c<n>".
type fakeStream struct {
	events        []api.Event
	firstRetained int // The events before this index have been purged.
}

func newFakeStream(n int) *fakeStream {
	s := new(fakeStream)
	for i := range n {
		s.events = append(s.events, api.Event{
			Cursor: "c" + strconv.Itoa(i+1), ID: fmt.Sprintf("0-%d-0", i), Type: api.EventReserved, Timestamp: api.TimeOf(time.Now()),
			Data: api.EventData{Reservation: &api.Reservation{ID: "r" + strconv.Itoa(i%3), Status: api.StatusReserved}},
		})
	}
	return s
}

func (s *fakeStream) read(ctx context.Context, after string) iter.Seq2[api.Event, error] {
	return func(yield func(api.Event, error) bool) {
		next, _ := strconv.Atoi(strings.TrimPrefix(after, "c"))
		if next < s.firstRetained && after != client.Present {
			yield(api.Event{}, gapError("c"+strconv.Itoa(s.firstRetained)))
			return
		}
		for _, e := range s.events[max(next, s.firstRetained):] {
			if !yield(e, nil) {
				return
			}
		}
		if !yield(api.Event{Cursor: s.end()}, nil) {
			return
		}
		<-ctx.Done()
		yield(api.Event{}, ctx.Err())
	}
}

// gapError returns the error with which a stream ends at a gap.
func gapError(recoveryCursor string) error {
	return &client.Error{Problem: &api.Problem{Code: string(client.EventsCompacted), RecoveryCursor: recoveryCursor}, Final: true}
}

func (s *fakeStream) end() string { return "c" + strconv.Itoa(len(s.events)) }

// notifyingSink wraps a sink, and calls done once it has delivered everything up to the cursor end.
type notifyingSink struct {
	Sink
	end  string
	done func()
}

func (u notifyingSink) Write(ctx context.Context, events []api.Event, after string) (Result, error) {
	result, err := u.Sink.Write(ctx, events, after)
	if err == nil && after == u.end {
		u.done()
	}
	return result, err
}

// exportAll runs a worker until the sink has all events of the stream.
func exportAll(t *testing.T, s *fakeStream, to Sink) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	w := &Exporter{StreamEvents: s.read, Sink: notifyingSink{to, s.end(), cancel}, Log: slog.New(slog.DiscardHandler)}
	if err := w.Run(ctx); err != nil {
		t.Error(err)
	}
}

// TestFileHasEachEventOnce checks that the export resumes after the last complete line, even if events were purged.
func TestFileHasEachEventOnce(t *testing.T) {
	path := filepath.Join(t.TempDir(), "events")
	exportAll(t, newFakeStream(5), &File{Path: path})
	f, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	f.Write([]byte(`{"cursor":"c6","id":"0-`)) // Simulate a crash during a write.
	f.Close()
	exportAll(t, newFakeStream(9), &File{Path: path})
	s := newFakeStream(15)
	s.firstRetained = 12
	exportAll(t, s, &File{Path: path})

	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var cursors []string
	for line := range bytes.Lines(text) {
		var e api.Event
		if err := json.Unmarshal(line, &e); err != nil {
			t.Fatal(err)
		}
		cursors = append(cursors, e.Cursor)
	}
	if want := strings.Fields("c1 c2 c3 c4 c5 c6 c7 c8 c9 c13 c14 c15"); !slices.Equal(cursors, want) {
		t.Errorf("the file has the cursors %v, want %v", cursors, want)
	}
}

// TestGapWithoutRecoveryCursorSkipsNothing checks that an incomplete error does not move the export to the present.
func TestGapWithoutRecoveryCursorSkipsNothing(t *testing.T) {
	path := filepath.Join(t.TempDir(), "events")
	exportAll(t, newFakeStream(5), &File{Path: path})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var cursors []string
	stream := func(_ context.Context, after string) iter.Seq2[api.Event, error] {
		cursors = append(cursors, after)
		if len(cursors) == 2 {
			cancel()
		}
		return func(yield func(api.Event, error) bool) { yield(api.Event{}, gapError("")) }
	}
	w := &Exporter{StreamEvents: stream, Sink: &File{Path: path}, Log: slog.New(slog.DiscardHandler)}
	if err := w.Run(ctx); err != nil || !slices.Equal(cursors, []string{"c5", "c5"}) {
		t.Errorf("the export returned %v after reading from %q, want two attempts from c5", err, cursors)
	}
}

// TestUnrelatedFileIsNotChanged checks that Open rejects a file with other data, with or without a final newline.
func TestUnrelatedFileIsNotChanged(t *testing.T) {
	for _, text := range []string{"milk", "milk\nbread", "milk\n", `{"name":"milk"}`} {
		path := filepath.Join(t.TempDir(), "list")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		f := File{Path: path}
		_, err := f.Open(t.Context())
		if left, _ := os.ReadFile(path); err == nil || string(left) != text {
			t.Errorf("Open left the file %q as %q (error %v), want an error and no change", text, left, err)
		}
		f.Close()
	}
}

// flakySink is a sink whose first calls to Open fail.
type flakySink struct {
	File
	fails int
}

func (b *flakySink) Open(ctx context.Context) (string, error) {
	b.fails--
	if b.fails >= 0 {
		return "", errors.New("out of order")
	}
	return b.File.Open(ctx)
}

func TestWorkerRetriesOpen(t *testing.T) {
	b := &flakySink{File{Path: filepath.Join(t.TempDir(), "events")}, 2}
	exportAll(t, newFakeStream(3), b)
	if text, err := os.ReadFile(b.Path); err != nil || bytes.Count(text, []byte("\n")) != 3 {
		t.Errorf("the file contains %q (error %v), want 3 lines", text, err)
	}
}

// TestRecoveryAfterGap checks at which cursor the export continues, and that it counts each gap.
func TestRecoveryAfterGap(t *testing.T) {
	for name, test := range map[string]struct {
		recoveryCursors map[string]string // The recovery cursor of each expired cursor.
		want            []string
	}{
		"one gap":          {map[string]string{"old": "c1"}, []string{"old", "c1"}},
		"two gaps":         {map[string]string{"old": "older", "older": "c1"}, []string{"old", "older", "c1"}},
		"useless recovery": {map[string]string{"old": "same", "same": "same"}, []string{"old", "same", client.Present}},
	} {
		s := newFakeStream(3)
		var requested []string
		stream := func(ctx context.Context, after string) iter.Seq2[api.Event, error] {
			requested = append(requested, after)
			recovery, isExpired := test.recoveryCursors[after]
			if !isExpired {
				return s.read(ctx, after)
			}
			return func(yield func(api.Event, error) bool) { yield(api.Event{}, gapError(recovery)) }
		}
		ctx, cancel := context.WithCancel(t.Context())
		to := notifyingSink{&File{Path: filepath.Join(t.TempDir(), "events")}, s.end(), cancel}
		w := &Exporter{StreamEvents: stream, Sink: to, InitialCursor: "old", Log: slog.New(slog.DiscardHandler)}
		if err := w.Run(ctx); err != nil || !slices.Equal(requested, test.want) {
			t.Errorf("%s: the exporter requested %q and returned %v, want %q", name, requested, err, test.want)
		}
		if gaps := w.metrics.gaps.Load(); int(gaps) != len(test.recoveryCursors) {
			t.Errorf("%s: the exporter counted %d gaps, want %d", name, gaps, len(test.recoveryCursors))
		}
	}
}

// TestGapIsCountedOnce lets the destination fail, so that the exporter finds the same gap after each retry.
func TestGapIsCountedOnce(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		s := newFakeStream(3)
		s.firstRetained = 2
		w := &Exporter{StreamEvents: s.read, Sink: &scriptedExport{writeErr: errors.New("out of order")}, Log: slog.New(slog.DiscardHandler)}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := w.Run(ctx); err != nil || w.metrics.gaps.Load() != 1 {
			t.Errorf("the exporter counted %d gaps and returned %v, want one gap", w.metrics.gaps.Load(), err)
		}
	})
}

func TestInvalidInitialCursorEndsExport(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		reject := func(context.Context, string) iter.Seq2[api.Event, error] {
			return func(yield func(api.Event, error) bool) { yield(api.Event{}, client.Code("invalid-request")) }
		}
		to := &File{Path: filepath.Join(t.TempDir(), "events")}
		w := &Exporter{StreamEvents: reject, Sink: to, InitialCursor: "Oldest", Log: slog.New(slog.DiscardHandler)}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := w.Run(ctx); !errors.Is(err, errInvalidInitialCursor) {
			t.Errorf("Run returned %v, want errInvalidInitialCursor", err)
		}
	})
}

// TestFileResumesAfterSnapshot checks that a file which ends with a snapshot does not ask for another one.
func TestFileResumesAfterSnapshot(t *testing.T) {
	s := newFakeStream(3)
	s.events[0].Type = api.EventSKU
	s.events[1].Type = api.EventReservation
	s.events[2] = api.Event{Cursor: "between shards", BehindSince: 1}
	f := &File{Path: filepath.Join(t.TempDir(), "events")}
	exportAll(t, s, f)
	defer f.Close()
	if after, err := f.Open(t.Context()); err != nil || after != s.end() {
		t.Errorf("Open returned the cursor %q and the error %v, want %q", after, err, s.end())
	}
}

// TestFileResumesAtCheckpoint checks the cursor at which a file resumes after each step.
func TestFileResumesAtCheckpoint(t *testing.T) {
	path := filepath.Join(t.TempDir(), "events")
	events := newFakeStream(2).events
	var log bytes.Buffer
	f := &File{Path: path, Log: slog.New(slog.NewTextHandler(&log, nil))}
	defer f.Close()
	write := func(events []api.Event, after string) func() error {
		return func() error {
			_, err := f.Write(t.Context(), events, after)
			return err
		}
	}
	for _, step := range []struct {
		name string
		do   func() error
		want string
	}{
		{"new file", func() error { return nil }, ""},
		{"checkpoint before the first event", write(nil, "start"), "start"},
		{"rotation", func() error { return errors.Join(f.Close(), os.Remove(path)) }, "start"},
		{"event and checkpoint", write(events[:1], "later"), "later"},
		{"quiet period", write(nil, "much later"), "much later"},
		{"crash after an append", func() error { return appendEvents(f.output, events[1:]) }, "c2"},
		{"checkpoint that cannot be stored", func() error {
			return errors.Join(os.Mkdir(path+".cursor.tmp", 0o700), write(nil, "lost")(), write(nil, "lost too")())
		}, "lost too"},
		{"restart without that checkpoint", func() error {
			err := f.Close()
			*f = File{Path: path, Log: slog.New(slog.DiscardHandler)}
			return err
		}, "c2"},
	} {
		if err := errors.Join(step.do(), f.Close()); err != nil {
			t.Fatalf("%s: %v", step.name, err)
		}
		if after, err := f.Open(t.Context()); err != nil || after != step.want {
			t.Fatalf("%s: Open returned the cursor %q and the error %v, want %q", step.name, after, err, step.want)
		}
	}
	if text, err := os.ReadFile(path); err != nil || bytes.Count(text, []byte("\n")) != len(events) {
		t.Errorf("the file contains %q (error %v), want only the two events", text, err)
	}
	if strings.Count(log.String(), "cannot store the cursor") != 1 {
		t.Errorf("the log is %q, want one warning", &log)
	}
}
