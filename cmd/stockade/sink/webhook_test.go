package sink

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
	"stockade/router/api"
)

// receiver is a webhook in this process, where time is virtual. It remembers what it has received.
type receiver struct {
	t       *testing.T
	dir     string
	keys    [][]byte
	respond func(e *api.Event, w http.ResponseWriter) // writes nothing if it takes the event; nil: it takes all

	mu       sync.Mutex
	requests int
	received map[string][]string // ids of events, by reservation
}

func newReceiver(t *testing.T) *receiver {
	r := &receiver{t: t, dir: t.TempDir(), received: make(map[string][]string), keys: [][]byte{bytes.Repeat([]byte("new "), 8), bytes.Repeat([]byte("old "), 8)}}
	secrets := ""
	for _, key := range r.keys {
		secrets += secretPrefix + base64.StdEncoding.EncodeToString(key) + "\n"
	}
	if err := os.WriteFile(filepath.Join(r.dir, "secrets"), []byte(secrets), 0o600); err != nil {
		t.Fatal(err)
	}
	return r
}

// newWebhook is a new process that posts to the receiver.
func (r *receiver) newWebhook() *Webhook {
	return &Webhook{
		URL: "http://shop/stock", State: filepath.Join(r.dir, "state"), Secrets: filepath.Join(r.dir, "secrets"),
		Log: slog.New(slog.DiscardHandler), http: http.Client{Transport: r},
	}
}

// RoundTrip implements http.RoundTripper.
func (r *receiver) RoundTrip(req *http.Request) (*http.Response, error) {
	time.Sleep(time.Millisecond) // others are sent meanwhile
	r.mu.Lock()
	defer r.mu.Unlock()
	r.requests++
	w := httptest.NewRecorder()
	if req.Method != http.MethodPost {
		return w.Result(), nil // as pages for people do
	}
	body, _ := io.ReadAll(req.Body)
	var e api.Event
	err := json.Unmarshal(body, &e)
	id := req.Header.Get("webhook-id")
	if err != nil || id != e.ID || e.Cursor != "" || sign(r.keys, id, req.Header.Get("webhook-timestamp"), body) != req.Header.Get("webhook-signature") {
		r.t.Errorf("%v: %v %s", err, req.Header, body)
	}
	if r.respond != nil {
		r.respond(&e, w)
	}
	if w.Code == http.StatusOK {
		r.received[orderingKey(&e)] = append(r.received[orderingKey(&e)], id)
	}
	return w.Result(), nil
}

// expectReceived compares what was received.
func (r *receiver) expectReceived(want ...string) {
	r.t.Helper()
	for i, want := range want {
		if all := r.received["r"+strconv.Itoa(i)]; strings.Join(all, " ") != want {
			r.t.Errorf("r%d got %v", i, all)
		}
	}
}

// TestWebhook: a receiver that fails now and then gets all events of a reservation in order, signed with
// both secrets, and each retry has the same id.
func TestWebhook(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r := newReceiver(t)
		r.respond = func(_ *api.Event, w http.ResponseWriter) {
			if r.requests%4 == 0 {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		}
		exportAll(t, newFakeStream(6), r.newWebhook())
		exportAll(t, newFakeStream(12), r.newWebhook())
		r.expectReceived("0-0-0 0-3-0 0-6-0 0-9-0", "0-1-0 0-4-0 0-7-0 0-10-0", "0-2-0 0-5-0 0-8-0 0-11-0")
	})
}

// TestRejectedEventIsRetried: an event that the receiver refuses stops only those of its reservation, also
// across a restart, and comes as soon as the receiver takes it. A redirect is a refusal.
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
			s, h := newFakeStream(n), r.newWebhook()
			after, err := h.Open(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			first, _ := strconv.Atoi(strings.TrimPrefix(after, "c"))
			if result, err := h.Write(t.Context(), s.events[first:], s.end()); err != nil || result.Retry.IsZero() {
				t.Fatalf("%+v, %v", result, err)
			}
			h.Close()
		}
		r.expectReceived("0-0-0", "", "0-2-0 0-5-0 0-8-0")
		r.respond = nil
		exportAll(t, newFakeStream(9), r.newWebhook())
		r.expectReceived("0-0-0 0-3-0 0-6-0", "0-1-0 0-4-0 0-7-0", "0-2-0 0-5-0 0-8-0")
	})
}

// TestErasedBuyer: what waits is posted without a buyer who was erased meanwhile. Events without a reservation arrive too.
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
		h := r.newWebhook()
		if _, err := h.Open(t.Context()); err != nil {
			t.Fatal(err)
		}
		if _, err := h.Write(t.Context(), s.events, s.end()); err != nil {
			t.Fatal(err)
		}
		h.Close()
		r.respond = func(e *api.Event, _ http.ResponseWriter) {
			if e.Data.Reservation != nil && e.Data.Reservation.BuyerID != "" {
				t.Errorf("%s names her", e.Type)
			}
		}
		exportAll(t, s, r.newWebhook())
		r.expectReceived("0-0-0", "0-1-0")
		if len(r.received["ann"]) != 1 {
			t.Errorf("received: %v", r.received)
		}
	})
}

// streamWithDistinctReservations is a stream with a reservation for each event.
func streamWithDistinctReservations(n int) *fakeStream {
	s := newFakeStream(n)
	for i := range s.events {
		s.events[i].Data.Reservation.ID = "r" + strconv.Itoa(i)
	}
	return s
}

// TestManyRejectedEvents: when too many wait, further ones are given up, and others still arrive. What was
// given up can be added to the state.
func TestManyRejectedEvents(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const n = 2*maxEventsAwaitingRetry + 400
		r, s := newReceiver(t), streamWithDistinctReservations(n)
		r.respond = func(e *api.Event, w http.ResponseWriter) {
			if id := e.Data.Reservation.ID; (id[len(id)-1]-'0')%2 == 1 {
				w.WriteHeader(http.StatusUnprocessableEntity)
			}
		}
		h := r.newWebhook()
		if _, err := h.Open(t.Context()); err != nil {
			t.Fatal(err)
		}
		result, err := h.Write(t.Context(), s.events, s.end())
		if err != nil || result.Taken != n/2 || result.GivenUp == 0 || result.GivenUp > n/2-maxEventsAwaitingRetry || len(r.received) != n/2 {
			t.Fatalf("%+v, %v: %d of %d were received", result, err, len(r.received), n)
		}
		h.Close()
		refused, err := os.ReadFile(h.abandonedFile())
		if err != nil {
			t.Fatal(err)
		}
		if err := writeAndSync(h.State, os.O_APPEND, refused); err != nil {
			t.Fatal(err)
		}
		r.respond = nil
		exportAll(t, s, r.newWebhook())
		if len(r.received) != n {
			t.Errorf("%d of %d were received", len(r.received), n)
		}
	})
}

// TestReceiverIsDown: a receiver that fails for everything for hours gets few requests, and then all
// events.
func TestReceiverIsDown(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const n, hours = maxEventsAwaitingRetry + 200, 2
		r, down, asked := newReceiver(t), time.Now().Add(hours*time.Hour), 0
		r.respond = func(_ *api.Event, w http.ResponseWriter) {
			if time.Now().Before(down) {
				w.WriteHeader(http.StatusInternalServerError)
				asked++
			}
		}
		exportAll(t, streamWithDistinctReservations(n), r.newWebhook())
		if len(r.received) != n || time.Since(down) > 2*maxRetryDelay || asked > hours*500 {
			t.Errorf("%d events came, %s after it worked again; meanwhile it was asked %d times", len(r.received), time.Since(down), asked)
		}
	})
}

// TestReceiverRestarts: many requests that fail at the same moment are one failure, so a receiver that was
// away for a second has everything soon after. After a longer time no event waits for longer than all do.
func TestReceiverRestarts(t *testing.T) {
	for away, within := range map[time.Duration]time.Duration{time.Second: 3 * time.Second, time.Hour: 2 * maxBackoff} {
		simtime.Test(t, func(t *testing.T) {
			const n = 100
			r, down := newReceiver(t), time.Now().Add(away)
			r.respond = func(_ *api.Event, w http.ResponseWriter) {
				if time.Now().Before(down) {
					w.WriteHeader(http.StatusBadGateway)
				}
			}
			exportAll(t, streamWithDistinctReservations(n), r.newWebhook())
			if len(r.received) != n || time.Since(down) > within {
				t.Errorf("%d events came, %s after it worked again", len(r.received), time.Since(down))
			}
		})
	}
}

// TestRetryAfterIsRespected: nothing is sent before the time that the receiver names, in either form.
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
					t.Errorf("it came again after %s", waited)
				}
				w.Header().Set("Retry-After", began.Add(5*time.Minute).UTC().Format(http.TimeFormat))
				w.WriteHeader(http.StatusServiceUnavailable)
			case 3:
				if waited := time.Since(began); waited < 5*time.Minute-time.Second {
					t.Errorf("it came again after %s", waited)
				}
			}
		}
		exportAll(t, newFakeStream(1), r.newWebhook())
		r.expectReceived("0-0-0")
	})
}

// TestStatusGoneStopsExport: a receiver that answers 410 gets nothing more than was under way: an event of each reservation.
func TestStatusGoneStopsExport(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r := newReceiver(t)
		r.respond = func(_ *api.Event, w http.ResponseWriter) { w.WriteHeader(http.StatusGone) }
		w := &Worker{Events: newFakeStream(99).read, Sink: r.newWebhook(), Log: slog.New(slog.DiscardHandler)}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if err := w.Run(ctx); !errors.Is(err, errDestinationGone) || r.requests > 3 {
			t.Errorf("%v after %d requests", err, r.requests)
		}
	})
}

// TestConnectionsAreReused: a receiver gets about as many connections as events are posted at once, and not
// one for each event.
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
		t.Errorf("%d connections for %d events", n, 20*maxConcurrentDeliveries)
	}
}

// TestSignature is the example of the specification.
func TestSignature(t *testing.T) {
	key, err := base64.StdEncoding.DecodeString("MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw")
	if err != nil {
		t.Fatal(err)
	}
	if got := sign([][]byte{key}, "msg_p5jXN8AQM9LWM0D4loKWxJek", "1614265330", []byte(`{"test": 2432232314}`)); got != "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=" {
		t.Errorf("the signature is %s", got)
	}
}

// TestStateNeedsAFile: the state would take the place of /dev/null.
func TestStateNeedsAFile(t *testing.T) {
	h := newReceiver(t).newWebhook()
	if err := os.Symlink(os.DevNull, h.State); err != nil {
		t.Fatal(err)
	}
	if _, err := h.Open(t.Context()); err == nil {
		t.Error("a device is taken for a file")
	}
	_ = h.Close()
}
