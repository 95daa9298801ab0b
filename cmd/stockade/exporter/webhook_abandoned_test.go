package exporter

import (
	"math"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
)

// withOverdueEvent returns a stream whose first event is in the state file, and has been rejected for three days.
func withOverdueEvent(t *testing.T) (*receiver, *fakeStream) {
	r, s := newReceiver(t), newFakeStream(2)
	s.events[0].Data.Reservation.BuyerID = "ann"
	r.respond = func(e *api.Event, w http.ResponseWriter) {
		if e.ID == "0-0-0" {
			w.WriteHeader(http.StatusBadRequest)
		}
	}
	state := webhookState{"c1", []storedEvent{{s.events[0], int64(abandonAfter / time.Second)}}}
	noError(t, state.save(r.newWebhook().StateFile))
	return r, s
}

func TestAbandonEraseAndResend(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r, s := withOverdueEvent(t)
		if status := exportFor(t, time.Minute, s, r.newWebhook()).backgroundStatus(); status.abandoned != 1 || status.delivered != 1 {
			t.Fatalf("the status is %+v, want one abandoned and one delivered event", status)
		}
		h := r.newWebhook()
		if h.status().abandonedFileBytes == 0 {
			t.Error("a restart ends the alert, want it to last until the resend")
		}
		s.events = append(s.events, api.Event{Cursor: "c3", ID: "erasure", Type: api.EventBuyerErased, Data: api.EventData{BuyerID: "ann"}})
		r.respond = func(e *api.Event, _ http.ResponseWriter) {
			if e.Data.Reservation != nil && e.Data.Reservation.BuyerID != "" {
				t.Error("the resent event has a buyer ID, want it to be erased")
			}
		}
		time.AfterFunc(10*time.Second, func() {
			if got, err := RequestResend(h.StateFile); got.Events != 1 || err != nil {
				t.Errorf("RequestResend returned %d and the error %v, want 1", got.Events, err)
			}
		})
		exportFor(t, time.Minute, s, h)
		r.expectReceived("0-0-0", "0-1-0")
		if h.status().abandonedFileBytes != 0 || abandonedFileOf(h.StateFile).isResendRequested() {
			t.Error("the abandoned events or the request remain after the resend, want neither")
		}
	})
}

func TestEventStaysQueuedIfAbandoningFails(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r, s := withOverdueEvent(t)
		h := r.newWebhook()
		noError(t, os.Mkdir(abandonedFileOf(h.StateFile).path, 0o700))
		exportFor(t, 10*time.Second, s, h)
		r.respond = nil
		exportFor(t, time.Second, s, r.newWebhook())
		r.expectReceived("0-0-0")
	})
}

func TestUnreadableAbandonedFileIsNotEmpty(t *testing.T) {
	h := &Webhook{StateFile: filepath.Join(t.TempDir(), "state")}
	file := abandonedFileOf(h.StateFile)
	noError(t, os.Symlink(file.path, file.path)) // Unlike a missing permission, a loop also stops root.
	if got := h.status().abandonedFileBytes; !math.IsNaN(got) {
		t.Errorf("the size of the file is %v, want NaN", got)
	}
	if err := file.eraseBuyers(buyerSet{"ann": true}); err == nil {
		t.Error("an erasure skipped the file, want an error")
	}
}

// TestResendInPortions requests the resend while the exporter is stopped. The file also has a damaged line.
func TestResendInPortions(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const n, damaged = resendWeight + 10, "{damaged\n"
		r := newReceiver(t)
		h := r.newWebhook()
		exportFor(t, time.Second, newFakeStream(0), h)
		file := abandonedFileOf(h.StateFile)
		noError(t, os.WriteFile(file.path, []byte(damaged+`{"id":"cut off`), 0o600))
		noError(t, file.add(streamWithDistinctReservations(n).events))
		_, err := RequestResend(h.StateFile)
		noError(t, err)
		exportFor(t, time.Minute, newFakeStream(0), h)
		if left := testfile.Read(t, file.path); len(r.received) != n || r.requests != n || left != damaged {
			t.Errorf("%d requests delivered %d events and left %.80q, want %d events and %q", r.requests, len(r.received), left, n, damaged)
		}
		if _, err := RequestResend(h.StateFile); err == nil || !strings.Contains(err.Error(), "not events") {
			t.Errorf("another RequestResend returned %v, want an error about the damaged line", err)
		}
	})
}

// TestResendOmitsLaterAndExcludedEvents returns a resent event to the file between two portions, as if the exporter had
// abandoned it again.
func TestResendOmitsLaterAndExcludedEvents(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const n = resendWeight + 10
		r, events := newReceiver(t), streamWithDistinctReservations(n+1).events
		events[0].Type = api.EventConfirmed
		h := r.newWebhook()
		h.Types = []api.EventType{api.EventReserved}
		exportFor(t, time.Second, newFakeStream(0), h)
		file := abandonedFileOf(h.StateFile)
		noError(t, file.add(events))
		_, err := RequestResend(h.StateFile)
		noError(t, err)
		time.AfterFunc(filePollInterval*3/2, func() {
			if err := file.add(events[1:2]); err != nil {
				t.Error(err)
			}
		})
		exportFor(t, time.Minute, newFakeStream(0), h)
		exportFor(t, time.Minute, newFakeStream(0), r.newWebhook()) // A restart must not repeat the request.
		r.expectReceived("", "0-1-0")
		if len(r.received) != n || r.requests != n {
			t.Errorf("%d requests delivered %d events, want %d of each", r.requests, len(r.received), n)
		}
		var left []string
		noError(t, file.scan(func(_ []byte, e *api.Event) bool {
			left = append(left, e.ID)
			return true
		}))
		if got, want := strings.Join(left, " "), "0-0-0 0-1-0"; got != want {
			t.Errorf("the file has the events %.80q, want %q", got, want)
		}
	})
}

// TestTypesFreeFullQueue stops an exporter that is blocked in the middle of a batch, and restarts it with fewer types.
func TestTypesFreeFullQueue(t *testing.T) {
	suite.Require(t, suite.Slow)
	simtime.Test(t, func(t *testing.T) {
		const rejected = 30
		r, s := newReceiver(t), streamWithDistinctReservations(rejected+1)
		for i := range rejected { // Large events fill the queue with few requests.
			s.events[i].Data.Reservation.Lines = []api.Line{{SKU: strings.Repeat("x", maxQueueWeight/20*bytesPerWeight)}}
		}
		s.events[rejected].Type = api.EventConfirmed
		r.respond = func(e *api.Event, w http.ResponseWriter) {
			if e.Type != api.EventConfirmed {
				w.WriteHeader(http.StatusBadRequest)
			}
		}
		h := r.newWebhook()
		exportFor(t, minBackoff/2, s, h)
		state, err := loadWebhookState(h.StateFile)
		noError(t, err)
		queued := len(state.events)
		if queued == 0 || queued >= rejected || state.cursor != s.events[queued-1].Cursor {
			t.Fatalf("the state has %d events and the cursor %s, want a full queue and its last cursor", queued, state.cursor)
		}
		h.Types = []api.EventType{api.EventConfirmed}
		if status := exportFor(t, time.Second, s, h).backgroundStatus(); status.delivered != 1 || status.abandoned != int64(queued) {
			t.Errorf("the status is %+v, want 1 delivered and %d abandoned events", status, queued)
		}
	})
}

// TestTypesAbandonQueuedEventOnce uses a queue that has room, and a state file that is not writable at first.
func TestTypesAbandonQueuedEventOnce(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r, s := withOverdueEvent(t)
		h := r.newWebhook()
		h.Types = []api.EventType{api.EventConfirmed}
		noError(t, os.Mkdir(h.StateFile+".tmp", 0o700))
		exportFor(t, time.Second, s, h)
		noError(t, os.RemoveAll(h.StateFile+".tmp"))
		if status := exportFor(t, time.Second, s, h).backgroundStatus(); status.abandoned != 1 || r.requests != 0 {
			t.Errorf("%d events were abandoned after %d requests, want 1 event and no request", status.abandoned, r.requests)
		}
	})
}
