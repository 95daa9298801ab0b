package exporter

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
)

// receiver is an in-process webhook endpoint, which works with virtual time. It records the events that it accepts.
type receiver struct {
	t    *testing.T
	dir  string
	keys [][]byte
	// respond can reject an event by writing a status. If it is nil, the receiver accepts all events.
	respond  func(e *api.Event, w http.ResponseWriter)
	hangsFor string // The ID of an event whose requests get no response.

	mu       sync.Mutex
	requests int
	received map[string][]string // The IDs of the accepted events, by ordering key.
}

func newReceiver(t *testing.T) *receiver {
	r := &receiver{t: t, dir: t.TempDir(), received: make(map[string][]string), keys: [][]byte{bytes.Repeat([]byte("new "), 8), bytes.Repeat([]byte("old "), 8)}}
	secrets := ""
	for _, key := range r.keys {
		secrets += webhookSecretPrefix + base64.StdEncoding.EncodeToString(key) + "\n"
	}
	if err := os.WriteFile(filepath.Join(r.dir, "secrets"), []byte(secrets), 0o600); err != nil {
		t.Fatal(err)
	}
	return r
}

// newWebhook returns a sink for this receiver, as a restarted process would create it.
func (r *receiver) newWebhook() *Webhook {
	return &Webhook{
		URL: "http://shop/stock", StateFile: filepath.Join(r.dir, "state"), SecretsFile: filepath.Join(r.dir, "secrets"),
		Log: slog.New(slog.DiscardHandler), http: http.Client{Transport: r},
	}
}

// RoundTrip implements http.RoundTripper.
func (r *receiver) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.Header.Get("webhook-id") == r.hangsFor {
		<-req.Context().Done()
		return nil, req.Context().Err()
	}
	time.Sleep(time.Millisecond) // Let other requests overlap with this one.
	r.mu.Lock()
	defer r.mu.Unlock()
	r.requests++
	w := httptest.NewRecorder()
	if req.Method != http.MethodPost {
		return w.Result(), nil // An ordinary web page returns 200 for a GET.
	}
	body, _ := io.ReadAll(req.Body)
	var e api.Event
	err := json.Unmarshal(body, &e)
	id := req.Header.Get("webhook-id")
	if err != nil || id != e.ID || e.Cursor != "" || signatureHeaderValue(r.keys, id, req.Header.Get("webhook-timestamp"), body) != req.Header.Get("webhook-signature") {
		r.t.Errorf("got the headers %v and the body %s (error %v), want a signed event with its ID and no cursor", req.Header, body, err)
	}
	if r.respond != nil {
		r.respond(&e, w)
	}
	if w.Code == http.StatusOK {
		r.received[orderingKey(&e)] = append(r.received[orderingKey(&e)], id)
	}
	return w.Result(), nil
}

// expectReceived checks the event IDs that were accepted for the reservations r0, r1 and so on.
func (r *receiver) expectReceived(want ...string) {
	r.t.Helper()
	for i, want := range want {
		if all := r.received["r"+strconv.Itoa(i)]; strings.Join(all, " ") != want {
			r.t.Errorf("the receiver accepted for r%d the events %v, want [%s]", i, all, want)
		}
	}
}

// exportFor runs an exporter for a period of virtual time.
func exportFor(t *testing.T, period time.Duration, s *fakeStream, h *Webhook) *Exporter {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), period)
	defer cancel()
	w := &Exporter{StreamEvents: s.read, Sink: h, Log: h.Log}
	noError(t, w.Run(ctx))
	return w
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestWebhook checks that a receiver with occasional failures gets the events of each reservation in order. Each
// request is signed with both secrets, and a retry has the same ID.
func TestWebhook(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r := newReceiver(t)
		r.respond = func(_ *api.Event, w http.ResponseWriter) {
			if r.requests%4 == 0 {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		}
		exportFor(t, time.Minute, newFakeStream(6), r.newWebhook())
		exportFor(t, time.Minute, newFakeStream(12), r.newWebhook())
		r.expectReceived("0-0-0 0-3-0 0-6-0 0-9-0", "0-1-0 0-4-0 0-7-0 0-10-0", "0-2-0 0-5-0 0-8-0 0-11-0")
	})
}

// TestRejectedEventIsRetried checks that a rejected event blocks only its own reservation, even across a restart. A
// redirect counts as a rejection.
func TestRejectedEventIsRetried(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r := newReceiver(t)
		r.respond = func(e *api.Event, w http.ResponseWriter) {
			switch e.ID {
			case "0-1-0":
				w.WriteHeader(http.StatusBadRequest)
			case "0-3-0":
				w.Header().Set("Location", "/stock/")
				w.WriteHeader(http.StatusMovedPermanently)
			}
		}
		for _, n := range []int{6, 9} {
			exportFor(t, time.Second, newFakeStream(n), r.newWebhook())
		}
		r.expectReceived("0-0-0", "", "0-2-0 0-5-0 0-8-0")
		r.respond = nil
		exportFor(t, time.Minute, newFakeStream(9), r.newWebhook())
		r.expectReceived("0-0-0 0-3-0 0-6-0", "0-1-0 0-4-0 0-7-0", "0-2-0 0-5-0 0-8-0")
	})
}

// TestErasedBuyer checks that a queued event loses the ID of a buyer who is erased before its delivery. It also
// checks that events without a reservation are delivered.
func TestErasedBuyer(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r, s := newReceiver(t), newFakeStream(3)
		s.events[0].Data.Reservation.BuyerID = "ann"
		s.events[1].Type, s.events[1].Data = api.EventShippedLate, api.EventData{Receipt: &api.Receipt{ID: "r1"}}
		s.events[2].Type, s.events[2].Data = api.EventBuyerErased, api.EventData{BuyerID: "ann"}
		r.respond = func(e *api.Event, w http.ResponseWriter) {
			if e.Type != api.EventShippedLate {
				w.WriteHeader(http.StatusBadRequest)
			}
		}
		exportFor(t, time.Second, s, r.newWebhook())
		r.respond = func(e *api.Event, _ http.ResponseWriter) {
			if e.Data.Reservation != nil && e.Data.Reservation.BuyerID != "" {
				t.Errorf("the event %s has a buyer ID, want it to be erased", e.Type)
			}
		}
		exportFor(t, time.Minute, s, r.newWebhook())
		r.expectReceived("0-0-0", "0-1-0")
		if len(r.received["ann"]) != 1 {
			t.Errorf("the receiver accepted %v, want one erasure event for ann", r.received)
		}
	})
}

// streamWithDistinctReservations returns a stream in which each event belongs to a different reservation.
func streamWithDistinctReservations(n int) *fakeStream {
	s := newFakeStream(n)
	for i := range s.events {
		s.events[i].Data.Reservation.ID = "r" + strconv.Itoa(i)
	}
	return s
}

// TestPartialOutageLosesNothing fails half of the requests for ten seconds, during a burst.
func TestPartialOutageLosesNothing(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const n = 2500
		r, began := newReceiver(t), time.Now()
		r.respond = func(_ *api.Event, w http.ResponseWriter) {
			if time.Since(began) < 10*time.Second && r.requests%2 == 0 {
				w.WriteHeader(http.StatusInternalServerError)
			}
		}
		exportFor(t, time.Minute, streamWithDistinctReservations(n), r.newWebhook())
		if len(r.received) != n {
			t.Errorf("%d events were delivered, want %d", len(r.received), n)
		}
	})
}

// TestHungRequestDelaysOnlyItsReservation also checks that the saved state includes the event in flight.
func TestHungRequestDelaysOnlyItsReservation(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r, s := newReceiver(t), newFakeStream(6)
		r.hangsFor = "0-0-0"
		h := r.newWebhook()
		_, err := h.Open(t.Context())
		noError(t, err)
		began := time.Now()
		for _, e := range s.events {
			_, err := h.Write(t.Context(), []api.Event{e}, e.Cursor)
			noError(t, err)
		}
		if waited := time.Since(began); waited > time.Second {
			t.Errorf("the writes took %v, want no wait for the hung request", waited)
		}
		time.Sleep(time.Second)
		stateAtCrash := testfile.Read(t, h.StateFile)
		noError(t, h.Close())
		r.expectReceived("", "0-1-0 0-4-0", "0-2-0 0-5-0")

		noError(t, os.WriteFile(h.StateFile, []byte(stateAtCrash), 0o600))
		r.hangsFor = ""
		exportFor(t, time.Second, s, r.newWebhook())
		r.expectReceived("0-0-0 0-3-0", "0-1-0 0-4-0", "0-2-0 0-5-0")
	})
}

// TestRetryAfterIsRespected checks both forms of the Retry-After header: seconds and a date.
func TestRetryAfterIsRespected(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r, began := newReceiver(t), time.Now()
		r.respond = func(_ *api.Event, w http.ResponseWriter) {
			switch r.requests {
			case 1:
				w.Header().Set("Retry-After", "60")
				w.WriteHeader(http.StatusTooManyRequests)
			case 2:
				if waited := time.Since(began); waited < time.Minute {
					t.Errorf("the first retry came after %s, want at least a minute", waited)
				}
				w.Header().Set("Retry-After", began.Add(5*time.Minute).UTC().Format(http.TimeFormat))
				w.WriteHeader(http.StatusServiceUnavailable)
			case 3:
				if waited := time.Since(began); waited < 5*time.Minute-time.Second {
					t.Errorf("the second retry came after %s, want at least five minutes", waited)
				}
			}
		}
		exportFor(t, 6*time.Minute, newFakeStream(1), r.newWebhook())
		r.expectReceived("0-0-0")
	})
}

// TestStatusGoneStopsExport checks that a 410 response ends the export. Only the requests in flight, one per
// reservation, may still arrive.
func TestStatusGoneStopsExport(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r := newReceiver(t)
		r.respond = func(_ *api.Event, w http.ResponseWriter) { w.WriteHeader(http.StatusGone) }
		w := &Exporter{StreamEvents: newFakeStream(99).read, Sink: r.newWebhook(), Log: slog.New(slog.DiscardHandler)}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if err := w.Run(ctx); !errors.Is(err, errDestinationGone) || r.requests > 3 {
			t.Errorf("Run returned %v after %d requests, want errDestinationGone after at most 3", err, r.requests)
		}
	})
}

// TestConnectionsAreReused checks that the number of connections depends on the concurrency, not on the number of
// events.
func TestConnectionsAreReused(t *testing.T) {
	r, connections := newReceiver(t), new(atomic.Int64)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.Config.ConnState = func(_ net.Conn, s http.ConnState) {
		if s == http.StateNew {
			connections.Add(1)
		}
	}
	server.Start()
	defer server.Close()
	h := r.newWebhook()
	h.URL, h.http.Transport = server.URL, nil
	exportAll(t, streamWithDistinctReservations(20*maxConcurrentDeliveries), h)
	if n := connections.Load(); n > 2*maxConcurrentDeliveries {
		t.Errorf("the webhook opened %d connections, want at most %d for %d events", n, 2*maxConcurrentDeliveries, 20*maxConcurrentDeliveries)
	}
}

// TestSignature checks the example from the Standard Webhooks specification.
func TestSignature(t *testing.T) {
	key, err := base64.StdEncoding.DecodeString("MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw")
	if err != nil {
		t.Fatal(err)
	}
	if got := signatureHeaderValue([][]byte{key}, "msg_p5jXN8AQM9LWM0D4loKWxJek", "1614265330", []byte(`{"test": 2432232314}`)); got != "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=" {
		t.Errorf("sign returned %s, want the signature from the specification", got)
	}
}

// TestStateNeedsAFile checks that /dev/null is rejected as the state file, because saving would replace it.
func TestStateNeedsAFile(t *testing.T) {
	h := newReceiver(t).newWebhook()
	if err := os.Symlink(os.DevNull, h.StateFile); err != nil {
		t.Fatal(err)
	}
	if _, err := h.Open(t.Context()); err == nil {
		t.Error("Open accepted a device as the state file, want an error")
	}
	_ = h.Close()
}

// TestWebhookTypes checks that the wanted events keep their order, and that an erasure which is not delivered still
// applies to the events that await a retry.
func TestWebhookTypes(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r := newReceiver(t)
		r.respond = func(e *api.Event, w http.ResponseWriter) {
			if e.Data.Reservation.BuyerID != "" {
				w.WriteHeader(http.StatusInternalServerError)
			}
		}
		s := newFakeStream(8)
		s.events[0].Type = api.EventConfirmed
		s.events[0].Data.Reservation.BuyerID = "ann"
		s.events[6].Type = api.EventShipped
		s.events[7].Type = api.EventBuyerErased
		s.events[7].Data = api.EventData{BuyerID: "ann"}
		h := r.newWebhook()
		h.Types = []api.EventType{api.EventConfirmed, api.EventShipped}
		exportFor(t, time.Second, &fakeStream{events: s.events[:7]}, h)
		w := exportFor(t, time.Second, &fakeStream{events: s.events[:7]}, h)
		if lag := w.currentLag(); lag.Round(time.Second) != 2*time.Second {
			t.Errorf("the lag is %v, want the 2s for which the first event has failed", lag)
		}
		exportFor(t, time.Minute, s, h)
		r.expectReceived("confirmed-r0 0-6-0", "", "")
	})
}

func TestUnwritableStateBacksOff(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r := newReceiver(t)
		h := r.newWebhook()
		noError(t, os.Mkdir(h.StateFile+".tmp", 0o700))
		exportFor(t, time.Minute, newFakeStream(1), h)
		if r.requests > 20 {
			t.Errorf("the event was sent %d times in a minute, want at most 20", r.requests)
		}
	})
}
