package exporter

import (
	"context"
	"iter"
	"maps"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
)

// streamOfReentry has the confirmation of a re-entered order, and then a snapshot with that order and another one.
func streamOfReentry(ctx context.Context, after string) iter.Seq2[api.Event, error] {
	afterConfirmation := recoveryCursorIn('b', 2)
	event := func(eventType api.EventType, id, firstID string) api.Event {
		order := &api.Reservation{ID: id, Status: api.StatusConfirmed}
		return api.Event{Cursor: afterConfirmation, ID: string(eventType) + id, Type: eventType, Data: api.EventData{Reservation: order, FirstID: firstID}}
	}
	events := []api.Event{
		event(api.EventConfirmed, "new", "old"), event(api.EventReservation, "new", ""), event(api.EventReservation, "kept", ""), {Cursor: newPosition},
	}
	if after == afterConfirmation {
		events = events[1:]
	}
	return func(yield func(api.Event, error) bool) {
		for _, e := range events {
			if !yield(e, nil) {
				return
			}
		}
		<-ctx.Done()
	}
}

func TestSnapshotNamesFirstID(t *testing.T) {
	for name, stored := range map[string]string{"one run": recoveryCursorIn('b', 1), "a restart before the snapshot": recoveryCursorIn('b', 2)} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				r, firstIDs := newReceiver(t), map[string]string{}
				r.respond = func(e *api.Event, _ http.ResponseWriter) {
					if e.Type == api.EventReservation {
						firstIDs[e.Data.Reservation.ID] = e.Data.FirstID
					}
				}
				file := &File{Path: filepath.Join(t.TempDir(), "events")}
				for _, sink := range []Sink{r.newWebhook(), file} {
					exportForOneMinute(t, &Exporter{StreamEvents: streamOfReentry, Sink: sink, DeliversOrders: true}, stored)
				}
				if want := map[string]string{"new": "old", "kept": ""}; !maps.Equal(firstIDs, want) {
					t.Errorf("the webhook's snapshot has the first IDs %v, want %v", firstIDs, want)
				}
				_, snapshot, _ := strings.Cut(testfile.Read(t, file.Path), `"type":"reservation.present"`)
				if strings.Count(snapshot, `"first_id":"old"`) != 1 {
					t.Errorf("the file's snapshot is %s, want one order with the first ID old", snapshot)
				}
			})
		})
	}
}
