package httpapi

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/overload"
	"stockade/internal/testutil/overloadtest"
	"stockade/internal/testutil/simtime"
	"stockade/router/eventloop"
)

func TestRequestClasses(t *testing.T) {
	data := newHarness(t).data.(eventloop.Handler)
	for want, requests := range map[allocator.Class][]string{
		classInternal: {"HEAD /problems/overloaded", "GET /v1/nodes", "GET /v1/events"},
		classAction: {
			"POST /v1/reservations/r-1/confirm", "POST /v1/reservations/r-1/cancel", "POST /v1/reservations/cancel",
			"POST /v1/actions/batch",
		},
		classDemand: {"POST /v1/reservations", "POST /v1/reservations/batch", "POST /v1/waitlist"},
		classRead: {
			"GET /v1/skus/demo/availability", "POST /v1/availability", "GET /v1/skus/demo/admission", "POST /v1/tokens",
			"POST /v1/turns/batch", "POST /v1/tokens/batch", "GET /v1/reservations/r-1", "GET /unknown",
		},
	} {
		for _, request := range requests {
			method, path, _ := strings.Cut(request, " ")
			if got := data.Class(method, path); got != want {
				t.Errorf("%s has the class %q, want %q", request, got, want)
			}
		}
	}
}

// delayedHandler makes each request look as if it had been queued.
type delayedHandler struct {
	eventloop.Handler
	delay eventloop.Delay
}

func (h delayedHandler) ServeAsync(x *eventloop.Exchange) bool {
	x.Request.Delay = h.delay
	return h.Handler.ServeAsync(x)
}

func TestDelayedRequests(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		serve := func(delay eventloop.Delay, method, path, body string) *httptest.ResponseRecorder {
			headers := []string{"X-Timeout-Ms: 1000"}
			if path == "/v1/waitlist" {
				headers = append(headers, newKey())
			}
			w := httptest.NewRecorder()
			serveOnLoop(delayedHandler{h.data.(eventloop.Handler), delay}, w, newRequest(method, path, body, headers...))
			return w
		}
		const reservation = `{"sku":"demo","quantity":1}`
		reserved := h.do("POST", "/v1/reservations", reservation).wantReservation(http.StatusCreated)
		for _, r := range [][3]string{
			{"GET", "/v1/skus/demo/availability"},
			{"POST", "/v1/availability", `{"skus":["demo"]}`},
			{"GET", "/v1/availability"},
			{"GET", "/v1/reservations/" + reserved.ID},
			{"POST", "/v1/waitlist", `{"sku":"demo","quantity":1,"buyer_id":"ann"}`},
			{"POST", "/v1/tokens", `{"sku":"demo"}`},
			{"POST", "/v1/tokens/batch", `{"tokens":[{"sku":"demo"}]}`},
			{"POST", "/v1/turns/batch", `{"turns":[{"sku":"demo","buyer_id":"ann"}]}`},
			{"POST", "/v1/reservations", reservation},
			{"POST", "/v1/reservations/batch", `{"reservations":[` + reservation + `]}`},
		} {
			for _, delay := range []eventloop.Delay{{MustShed: true}, {QueueTime: 600 * time.Millisecond}} {
				before := h.shardRequestCount()
				w := serve(delay, r[0], r[1], r[2])
				isShed := strings.Contains(w.Body.String(), `"code":"overloaded"`) && w.Header().Get("Retry-After") != ""
				if !isShed || h.shardRequestCount() != before {
					t.Errorf("%s with %+v returned %s, want overloaded without a request to a shard", r[1], delay, w.Body)
				}
			}
			w := serve(eventloop.Delay{QueueTime: 400 * time.Millisecond}, r[0], r[1], r[2])
			if w.Code >= http.StatusBadRequest || h.lastTimeout() != 600*time.Millisecond {
				t.Errorf("%s returned %d and had %v left, want success and 600ms", r[1], w.Code, h.lastTimeout())
			}
		}
		overloadtest.ExpectOnly(t, overload.SharedCounter(h.reg), overload.CPUQueue, 20)
	})
}
