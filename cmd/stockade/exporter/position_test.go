package exporter

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"iter"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/simtime"
	"stockade/router/api"
	"stockade/router/client"
)

// cursorIn returns the cursor of a log index in a cluster with one shard.
func cursorIn(cluster, index byte) string {
	return base64.RawURLEncoding.EncodeToString([]byte{1, cluster, 0, 0, 0, index, 0})
}

// recoveryCursorIn is like cursorIn, for a stream that sends a snapshot after the retained events.
func recoveryCursorIn(cluster, index byte) string {
	return base64.RawURLEncoding.EncodeToString([]byte{2, cluster, 0, 0, 0, index, 0, 3})
}

var (
	oldPosition = cursorIn('a', 9)
	newRecovery = cursorIn('b', 1)
	newPosition = cursorIn('b', 5)
)

// streamOfReplacedCluster has replaced the cluster of oldPosition. A stream without a cursor still starts in the old cluster.
func streamOfReplacedCluster(ctx context.Context, after string) iter.Seq2[api.Event, error] {
	return func(yield func(api.Event, error) bool) {
		if after == newRecovery {
			yield(api.Event{Cursor: newPosition}, nil)
			<-ctx.Done()
			return
		}
		if after == "" {
			yield(api.Event{Cursor: oldPosition}, nil)
		}
		yield(api.Event{}, gapError(newRecovery))
	}
}

var fileAndWebhook = map[string]func(t *testing.T) Sink{
	"file":    func(t *testing.T) Sink { return &File{Path: filepath.Join(t.TempDir(), "events")} },
	"webhook": func(t *testing.T) Sink { return newReceiver(t).newWebhook() },
}

// exportForOneMinute runs an exporter whose sink has stored a position, or none. It returns the final position and the log.
func exportForOneMinute(t *testing.T, w *Exporter, stored string) (position, log string) {
	t.Helper()
	if stored != "" {
		_, openErr := w.Sink.Open(t.Context())
		_, writeErr := w.Sink.Write(t.Context(), nil, stored)
		noError(t, errors.Join(openErr, writeErr, w.Sink.Close()))
	}
	output := new(clitest.SyncBuffer)
	w.Log = slog.New(slog.NewTextHandler(output, nil))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	noError(t, w.Run(ctx))
	position, err := w.Sink.Open(t.Context())
	noError(t, errors.Join(err, w.Sink.Close()))
	return position, output.String()
}

func TestPositionBelongsToOneCluster(t *testing.T) {
	offer := "with --after " + newRecovery
	for name, c := range map[string]struct{ stored, initial, want string }{
		"another cluster":                {stored: oldPosition, want: oldPosition},
		"a replacement during a stream":  {want: oldPosition},
		"--after oldest":                 {stored: oldPosition, initial: client.Oldest, want: oldPosition},
		"--after of the old cluster":     {stored: oldPosition, initial: cursorIn('a', 1), want: oldPosition},
		"the offered --after":            {stored: oldPosition, initial: newRecovery, want: newPosition},
		"any --after of the new cluster": {stored: oldPosition, initial: cursorIn('b', 3), want: newPosition},
		"a gap in the same cluster":      {stored: cursorIn('b', 0), want: newPosition},
	} {
		for kind, newSink := range fileAndWebhook {
			t.Run(kind+" and "+name, func(t *testing.T) {
				simtime.Test(t, func(t *testing.T) {
					w := &Exporter{StreamEvents: streamOfReplacedCluster, Sink: newSink(t), InitialCursor: c.initial}
					position, log := exportForOneMinute(t, w, c.stored)
					waits := c.want == oldPosition
					if position != c.want || strings.Contains(log, offer) != waits {
						t.Errorf("the position is %q, want %q, and %q in the log only if the export waits:\n%s", position, c.want, offer, log)
					}
					if hasGap := w.metrics.gaps.Load() > 0; hasGap == waits {
						t.Errorf("the exporter counted %d gaps, want one only if it has continued", w.metrics.gaps.Load())
					}
				})
			})
		}
	}
}

func TestNewDestinationSkipsNoOrder(t *testing.T) {
	const offer = "--after oldest to deliver those orders, or skip them with --after c3"
	for name, c := range map[string]struct {
		hasOrder, omitsOrders bool
		stored, initial       string
		waits                 bool
	}{
		"no order":                     {},
		"an order":                     {hasOrder: true, waits: true},
		"an order and --after oldest":  {hasOrder: true, initial: client.Oldest},
		"an order and the offered one": {hasOrder: true, initial: "c3"},
		"an order and a position":      {hasOrder: true, stored: "c1"},
		"an order of no interest":      {hasOrder: true, omitsOrders: true},
	} {
		for kind, newSink := range fileAndWebhook {
			t.Run(kind+" and "+name, func(t *testing.T) {
				simtime.Test(t, func(t *testing.T) {
					history := newFakeStream(3)
					if c.hasOrder {
						history.events[1].Data.Reservation.Status = api.StatusConfirmed
					}
					stream := func(ctx context.Context, after string) iter.Seq2[api.Event, error] {
						return history.read(ctx, cmp.Or(after, history.end()))
					}
					w := &Exporter{StreamEvents: stream, Sink: newSink(t), InitialCursor: c.initial, DeliversOrders: !c.omitsOrders}
					position, log := exportForOneMinute(t, w, c.stored)
					want := history.end()
					if c.waits {
						want = ""
					}
					if position != want || strings.Contains(log, offer) != c.waits {
						t.Errorf("the position is %q, want %q, and %q in the log only if the export waits:\n%s", position, want, offer, log)
					}
				})
			})
		}
	}
}

// TestSnapshotHidesNoLostPosition has --after 0 in the configuration of a destination without a position.
func TestSnapshotHidesNoLostPosition(t *testing.T) {
	consent := recoveryCursorIn('b', 5)
	for name, c := range map[string]struct {
		status    api.Status
		initial   string
		wantStart string // It is empty if the export waits.
	}{
		"no order":                     {api.StatusReserved, client.Present, client.Present},
		"an order":                     {api.StatusConfirmed, client.Present, ""},
		"an order and the offered one": {api.StatusConfirmed, consent, consent},
	} {
		for kind, newSink := range fileAndWebhook {
			t.Run(kind+" and "+name, func(t *testing.T) {
				simtime.Test(t, func(t *testing.T) {
					var start string
					stream := func(ctx context.Context, after string) iter.Seq2[api.Event, error] {
						if after != client.Oldest && after != "" {
							start = after
						}
						return func(yield func(api.Event, error) bool) {
							retained := api.Event{Type: api.EventChanged, Data: api.EventData{Reservation: &api.Reservation{Status: c.status}}}
							if (after != client.Oldest || yield(retained, nil)) && yield(api.Event{Cursor: newPosition}, nil) {
								<-ctx.Done()
							}
						}
					}
					_, log := exportForOneMinute(t, &Exporter{StreamEvents: stream, Sink: newSink(t), InitialCursor: c.initial, DeliversOrders: true}, "")
					if start != c.wantStart || strings.Contains(log, "--after "+consent) != (c.wantStart == "") {
						t.Errorf("the export starts after %q, want %q, and %q in the log only if it waits:\n%s", start, c.wantStart, consent, log)
					}
				})
			})
		}
	}
}
