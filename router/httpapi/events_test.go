package httpapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/router"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

// currentEventCursor returns the cursor of the current end of the event stream.
func (h *harness) currentEventCursor() (cursor string) {
	_ = h.router.StreamEvents(h.t.Context(), router.EventStreamRequest{}, func(batch *router.EventBatch) error {
		cursor = batch.Cursor.String()
		return errStreamClosed
	})
	return cursor
}

// eventsAfter returns the events after a cursor.
func (h *harness) eventsAfter(after string, headers ...string) (all []api.Event) {
	h.t.Helper()
	for line := range bytes.Lines(h.do("GET", "/v1/events?after="+after, "", headers...).wantStatus(http.StatusOK).body) {
		var e api.Event
		if err := json.Unmarshal(line, &e); err != nil {
			h.t.Fatal(err)
		}
		all = append(all, e)
	}
	return all
}

// TestPlainGoClientReceivesEveryEvent compares the stream for the headers of a plain http.Get with that of other clients.
func TestPlainGoClientReceivesEveryEvent(t *testing.T) {
	h := newHarness(t)
	h.do("PUT", "/v1/skus/kite", `{"on_hand":0,"backorder_limit":1}`).wantStatus(http.StatusCreated)
	after := h.currentEventCursor()
	order := h.sellUnits("kite", 1, "ann")
	h.do("POST", "/v1/skus/kite/restock", `{"quantity":1}`, "Idempotency-Key: r").wantStatus(http.StatusOK)
	const exchange = `{"instead_of":[{"sku":"kite","quantity":1}],"lines":[{"sku":"mug","quantity":1}]}`
	h.do("POST", order+"/exchange", exchange, "Idempotency-Key: e").wantStatus(http.StatusOK)
	h.do("POST", "/v1/buyers/erase", `{"buyer_id":"ann"}`).wantStatus(http.StatusOK)
	h.purgeReservations("ann")
	h.do("POST", order+"/ship", "").wantStatus(http.StatusOK)
	shipment := fmt.Sprintf(`{"happened_at":%q}`, api.Time(h.shards.LogTime))
	h.do("POST", order+"/cancel-shipment", shipment, "Idempotency-Key: c").wantStatus(http.StatusOK)

	typesFor := func(header string) (types []api.EventType) {
		for _, e := range h.eventsAfter(after, header) {
			if e.Type != "" {
				types = append(types, e.Type)
			}
		}
		slices.Sort(types)
		return types
	}
	got := typesFor("User-Agent: Go-http-client/1.1")
	if want := typesFor("Accept: application/x-ndjson"); !slices.Equal(got, want) {
		t.Errorf("a plain Go client received %v, want %v", got, want)
	}
	for _, want := range []api.EventType{
		api.EventReady, api.EventExchanged, api.EventBuyerErased, api.EventShippedLate, api.EventShipmentCanceled,
	} {
		if !slices.Contains(got, want) {
			t.Errorf("a plain Go client received %v, want also %s", got, want)
		}
	}
}

// TestEventFormatsAndFilters covers NDJSON and server-sent events, and the filtering by SKU and by token. The
// harness checks each line against the OpenAPI document.
func TestEventFormatsAndFilters(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h, headers := newHarnessWithTokens(t)
		read := func(query, who string) string {
			t.Helper()
			var types []string
			for line := range bytes.Lines(h.do("GET", "/v1/events"+query, "", headers[who]).wantStatus(http.StatusOK).body) {
				var e api.Event
				if err := json.Unmarshal(line, &e); err != nil || e.Cursor == "" {
					t.Fatalf("got error %v for the line %s, want an event with a cursor", err, line)
				}
				if e.ID != "" {
					types = append(types, string(e.Type))
				}
			}
			slices.Sort(types)
			return strings.Join(types, " ")
		}
		cursor := h.currentEventCursor()
		h.do("POST", "/v1/reservations", reserveOneDemo, headers["boss"]).wantStatus(http.StatusCreated)
		h.do("POST", "/v1/skus/mug/restock", `{"quantity":1}`, "Idempotency-Key: k", headers["boss"]).wantStatus(http.StatusOK)
		for _, row := range []struct{ query, who, want string }{
			{"", "boss", "reservation.reserved sku.restocked"},
			{"&sku=mug", "boss", "sku.restocked"},
			{"", "own", "reservation.reserved"},
			{"&sku=mug", "own", ""},
		} {
			if types := read("?after="+cursor+row.query, row.who); types != row.want {
				t.Errorf("query %q with token %s returned the events %q, want %q", row.query, row.who, types, row.want)
			}
		}
		if got := read("?after=0", "boss"); !strings.Contains(got, "sku.present") {
			t.Errorf("after=0 returned the events %q, want a snapshot with sku.present", got)
		}
		a := h.do("GET", "/v1/events?sku=mug&after="+cursor, "", headers["boss"], "Accept: text/event-stream").wantStatus(http.StatusOK)
		first, _, _ := strings.Cut(string(a.body), "\n\n")
		if fields := strings.Split(first, "\n"); len(fields) != 3 || !strings.HasPrefix(fields[0], "id: ") || fields[1] != "event: sku.restocked" || !strings.HasPrefix(fields[2], fmt.Sprintf(`data: {"id":"%08x-`, crc32.ChecksumIEEE([]byte("c-1")))) {
			t.Errorf("the server-sent events are %s, want id, event and data fields for the restock", a.body)
		}
		p := h.do("GET", "/v1/events?after=x", "", headers["boss"]).wantProblem(http.StatusBadRequest, "invalid-request")
		if p.Detail != "The parameter after must be the cursor of an earlier event, 0 or oldest." {
			t.Errorf("an invalid cursor returned %+v, want an error about the parameter after", p)
		}
	})
}

// TestEventSourceReceivesProblemsInStream checks that a browser's EventSource receives a recoverable error as an
// event, because it does not reconnect after any status but 200. All other clients get the error's HTTP status.
func TestEventSourceReceivesProblemsInStream(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		const gone = "/v1/events?after=AQAAAAA" // This cursor belongs to another cluster.
		inPage := []string{"Accept: text/event-stream", "Sec-Fetch-Mode: cors", "Cache-Control: no-cache"}
		a := h.do("GET", gone, "", inPage...).wantStatus(http.StatusOK)
		if text := string(a.body); !strings.HasPrefix(text, "id: 0\nevent: problem\ndata: {") || !strings.Contains(text, `"code":"events-compacted"`) || !strings.HasSuffix(text, "}\n\n") {
			t.Errorf("the stream is %q, want an events-compacted problem event with id 0", text)
		}
		h.do("GET", gone, "", inPage[:2]...).wantProblem(http.StatusGone, "events-compacted")
		h.do("GET", gone, "", inPage[0], inPage[2]).wantProblem(http.StatusGone, "events-compacted")
		h.do("GET", "/v1/events?after=x", "", inPage...).wantProblem(http.StatusBadRequest, "invalid-request")
	})
}

func TestGapHasRecoveryCursor(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		p := h.do("GET", "/v1/events?after=AQAAAAA", "").wantProblem(http.StatusGone, "events-compacted")
		var types []api.EventType
		for _, e := range h.eventsAfter(p.RecoveryCursor) {
			types = append(types, e.Type)
		}
		if created := slices.Index(types, api.EventSKUCreated); created < 0 || created > slices.Index(types, api.EventSKU) {
			t.Errorf("the recovery cursor returned %q, want the retained events followed by a snapshot", types)
		}
	})
}

// TestCheckpointsOfStalledStream checks that no checkpoint says that the stream is up to date while a shard is
// unreadable, and that a node which can read no shard sends none at all.
func TestCheckpointsOfStalledStream(t *testing.T) {
	for unreadableShards, wantStatus := range map[int]int{1: http.StatusOK, shardCount: http.StatusServiceUnavailable} {
		simtime.Test(t, func(t *testing.T) {
			h := newHarness(t)
			request := newRequest("GET", "/v1/events?after="+h.currentEventCursor(), "")
			h.shards.InterceptEventReads(func(r shardrpc.EventsRequest) *shardrpc.EventsResponse {
				if int(r.Shard) < unreadableShards {
					return &shardrpc.EventsResponse{Reason: shardrpc.ReasonNotReady}
				}
				return nil
			})
			response := httptest.NewRecorder()
			began := time.Now()
			h.data.ServeHTTP(response, request)
			if response.Code != wantStatus || response.Body.Len() == 0 {
				t.Fatalf("with %d unreadable shards, the status is %d, want %d and a body", unreadableShards, response.Code, wantStatus)
			}
			for line := range bytes.Lines(response.Body.Bytes()) {
				var e api.Event
				err := json.Unmarshal(line, &e)
				if wantStatus == http.StatusOK && (err != nil || !e.Stalled || e.BehindSince != api.TimeOf(began)) {
					t.Errorf("the stream has the line %s, want a checkpoint that has been stalled since %v", line, began)
				}
			}
		})
	}
}

func TestShipmentByTimeHasEventWithCutoff(t *testing.T) {
	h := newHarness(t)
	h.sellFourMugs()
	after, cutoff := h.currentEventCursor(), h.fromNow(0)
	h.do("POST", "/v1/skus/mug/ship", `{"sold_before":"`+cutoff+`"}`).wantStatus(http.StatusOK)
	isWanted := func(e api.Event) bool {
		// Consumers copy data.sku as the state of the SKU, which this event does not have.
		return e.Type == api.EventShippedByTime && e.Data.SKU == nil &&
			e.Data.Shipment.SKU == "mug" && e.Data.Shipment.SoldBefore.String() == cutoff
	}
	if got := h.eventsAfter(after); !slices.ContainsFunc(got, isWanted) {
		t.Errorf("got the events %+v, want a shipment by time of mug with the cutoff %s", got, cutoff)
	}
}

// TestSnapshotOfOneSKU checks that the shards get the filter, and that the snapshot has only the events of that SKU.
func TestSnapshotOfOneSKU(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		h.do("POST", "/v1/reservations", reserveOneDemo).wantStatus(http.StatusCreated)
		h.sellUnits("mug", 1, "ann")
		h.shards.InterceptEventReads(func(r shardrpc.EventsRequest) *shardrpc.EventsResponse {
			if r.From.Index == 0 && r.SnapshotSKU != "mug" {
				t.Errorf("shard %d was asked for the snapshot of %q, want mug", r.Shard, r.SnapshotSKU)
			}
			return nil
		})
		var got []string
		for _, e := range h.eventsAfter("0&sku=mug") {
			if e.Type != "" {
				got = append(got, string(e.Type))
			}
		}
		if want := []string{"sku.present", "reservation.present"}; !slices.Equal(got, want) {
			t.Errorf("the snapshot has the events %q, want %q", got, want)
		}
	})
}
