package httpapi

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/router/httpapi/budget"
	"stockade/router/problems"
)

// largeOrderLines gives a confirmed order a response of more than maxUnclaimedPartBytes.
const largeOrderLines = 800

// newHarnessWithLargeCart returns a harness with a small memory budget, and the ID of an open reservation.
func newHarnessWithLargeCart(t *testing.T) (h *harness, b *budget.Budget, id string) {
	h = newHarness(t)
	for i := range largeOrderLines {
		h.createSKU(longSKU(i), 10)
	}
	h.limitBodyMemory().Release()
	id = h.do("POST", "/v1/reservations", cartOf(largeOrderLines)).wantReservation(http.StatusCreated).ID
	return h, h.data.(*portHandler).BodyBudget, id
}

// claimedBytes returns the current sum of all claims.
func claimedBytes(b *budget.Budget) int64 {
	b.TakePeakBytes()
	return b.TakePeakBytes()
}

func TestUnreadResponsesRejectOnlyLargeReads(t *testing.T) {
	h, b, id := newHarnessWithLargeCart(t)
	unread := b.NewResponseClaim(true)
	unread.Resize(1 << 30)
	for _, isDataPort := range []bool{true, false} {
		h.sendTo(isDataPort, newRequest("GET", "/v1/reservations/"+id, "")).wantProblem(http.StatusServiceUnavailable, problems.Overloaded)
		var batch api.ReadsAnswer
		h.sendTo(isDataPort, newRequest("POST", "/v1/reads/batch", `{"reads":[{"id":"`+id+`"},{"sku":"mug"}]}`)).decode(&batch)
		if p := batch.Results[0].Problem; p == nil || p.Code != problems.Overloaded || batch.Results[1].Status != http.StatusOK {
			t.Errorf("the reads got %+v and status %d, want overloaded and 200", p, batch.Results[1].Status)
		}
	}
	h.do("GET", "/v1/skus?limit=1000", "").wantProblem(http.StatusServiceUnavailable, problems.Overloaded)
	h.do("GET", "/v1/availability?limit=1000", "").wantProblem(http.StatusServiceUnavailable, problems.Overloaded)
	small := h.do("POST", "/v1/reservations", reserveOneDemo).wantReservation(http.StatusCreated)
	h.do("GET", "/v1/reservations/"+small.ID, "").wantStatus(http.StatusOK)
	if unread.Context().Err() != nil {
		t.Fatal("a read or a small request aborted another response, want it to continue")
	}

	h.do("POST", "/v1/reservations/"+id+"/confirm", "").wantStatus(http.StatusOK)
	if unread.Context().Err() == nil {
		t.Error("the unread response kept its memory, want it to make room for the confirmation")
	}
	h.do("GET", "/v1/reservations/"+id, "").wantStatus(http.StatusOK)
	if got := claimedBytes(b); got != 0 {
		t.Errorf("%d bytes are claimed after all responses, want 0", got)
	}
}

// watchedRecorder calls onWrite where a slow client would block the handler.
type watchedRecorder struct {
	disconnectingRecorder
	onWrite func(size int)
}

func (w *watchedRecorder) Write(p []byte) (int, error) {
	w.onWrite(len(p))
	return w.disconnectingRecorder.Write(p)
}

// TestResponseClaimsMemoryUntilWritten also checks that the request no longer has its own claim, which is much larger.
func TestResponseClaimsMemoryUntilWritten(t *testing.T) {
	h, b, id := newHarnessWithLargeCart(t)
	cursor := h.currentEventCursor()
	for _, r := range []*http.Request{
		newRequest("POST", "/v1/actions/batch", `{"actions":[{"op":"confirm","id":"`+id+`"}]}`),
		newRequest("POST", "/v1/reads/batch", padded(`{"reads":[{"id":"`+id+`"}]}`, 30<<10)),
		newRequest("GET", "/v1/reservations/"+id, ""),
		newRequest("GET", "/v1/events?full=true&after="+cursor, ""),
	} {
		ctx, disconnect := context.WithCancel(t.Context())
		var written, claimed int64
		w := &watchedRecorder{disconnectingRecorder{httptest.NewRecorder(), disconnect}, func(size int) {
			if int64(size) > written {
				written, claimed = int64(size), claimedBytes(b)
			}
		}}
		serveInCurrentMode(t, h.data, w, r.WithContext(ctx))
		disconnect()
		if written <= maxUnclaimedPartBytes || claimed < written || claimed > 2*written {
			t.Errorf("%s: %d bytes were claimed while %d were written, want up to twice as many", r.URL, claimed, written)
		}
		if got := claimedBytes(b); got != 0 {
			t.Errorf("%s: %d bytes are claimed after the response, want 0", r.URL, got)
		}
	}
}

// TestHTTP2ClaimsEveryResponseThatCanBlock matters because one connection can leave thousands of responses unread.
func TestHTTP2ClaimsEveryResponseThatCanBlock(t *testing.T) {
	h, b, _ := newHarnessWithLargeCart(t)
	medium := h.do("POST", "/v1/reservations", cartOf(50)).wantReservation(http.StatusCreated).ID
	h.health.ready = api.Readiness{Ready: true, Shards: make([]api.ShardReadiness, allocator.MaxShards)}
	for i := range h.health.ready.Shards {
		h.health.ready.Shards[i].Missing = strings.Repeat("x", 50)
	}
	unread := b.NewResponseClaim(true)
	unread.Resize(1 << 30)
	for _, tc := range []struct {
		request          *http.Request
		protoMajor, want int
	}{
		{newRequest("GET", "/v1/reservations/"+medium, ""), 1, http.StatusOK},
		{newRequest("GET", "/v1/reservations/"+medium, ""), 2, http.StatusServiceUnavailable},
		{newRequest("POST", "/v1/reservations", reserveOneDemo), 2, http.StatusCreated},
		{newRequest("GET", "/readyz?verbose=1", ""), 2, http.StatusOK},
	} {
		tc.request.ProtoMajor = tc.protoMajor
		w := &deadlineRecorder{ResponseRecorder: httptest.NewRecorder()}
		port := h.admin
		if isForDataPort(tc.request) {
			port = h.data
		}
		port.ServeHTTP(w, tc.request)
		if w.Code != tc.want {
			t.Errorf("%s with HTTP/%d returned %d, want %d", tc.request.URL, tc.protoMajor, w.Code, tc.want)
		}
		if got, want := !w.deadline.IsZero(), tc.want == http.StatusServiceUnavailable; got != want {
			t.Errorf("%s with HTTP/%d has its own write deadline: %t, want %t", tc.request.URL, tc.protoMajor, got, want)
		}
	}
	if unread.Context().Err() != nil {
		t.Error("a read or a one-line reservation aborted another response, want it to continue")
	}
}

func TestEventStreamEndsInsteadOfAbortingWrite(t *testing.T) {
	h, b, id := newHarnessWithLargeCart(t)
	shardOf := func(id string) allocator.ShardID {
		parsed, _ := testIDCodec.Parse(id)
		return parsed.Shard
	}
	var small string // Only the events of one shard have an order.
	for small == "" || shardOf(small) != shardOf(id) {
		small = h.do("POST", "/v1/reservations", reserveOneDemo).wantReservation(http.StatusCreated).ID
	}
	cursor := h.currentEventCursor()
	h.do("POST", "/v1/reservations/"+id+"/confirm", "").wantStatus(http.StatusOK)
	h.do("POST", "/v1/reservations/"+small+"/cancel", "").wantStatus(http.StatusOK)
	readStream := func() string {
		ctx, disconnect := context.WithCancel(t.Context())
		defer disconnect()
		w := disconnectingRecorder{httptest.NewRecorder(), disconnect}
		h.data.ServeHTTP(w, newRequest("GET", "/v1/events?full=true&after="+cursor, "").WithContext(ctx))
		return w.Body.String()
	}
	write := b.NewResponseClaim(false)
	write.Resize(1 << 30)
	if got := readStream(); got != "" {
		t.Errorf("the stream sent %.200q, want it to end before the large event", got)
	}
	if write.Context().Err() != nil {
		t.Error("the stream aborted the response to a write, want that response to continue")
	}
	write.Release()
	if first, _, _ := strings.Cut(readStream(), "\n"); !strings.Contains(first, string(api.EventConfirmed)) {
		t.Errorf("the resumed stream began with %.200q, want the confirmation", first)
	}
}
