package httpapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"net/http"
	"slices"
	"strings"
	"testing"

	"stockade/router"
	"stockade/router/api"
)

// currentEventCursor is where the stream of events is now.
func (h *harness) currentEventCursor() (cursor string) {
	_ = h.router.Events(h.t.Context(), "", func(now *router.EventCursor, _ []*router.EventPage) error {
		text, _ := now.AppendText(nil)
		cursor = string(text)
		return errStreamClosed
	})
	return cursor
}

// eventsAfter reads what has happened since a cursor.
func (h *harness) eventsAfter(after string) (all []api.Event) {
	h.t.Helper()
	for line := range bytes.Lines(h.do("GET", "/v1/events?after="+after, "").wantStatus(http.StatusOK).body) {
		var e api.Event
		if err := json.Unmarshal(line, &e); err != nil {
			h.t.Fatal(err)
		}
		all = append(all, e)
	}
	return all
}

// TestEventFormatsAndFilters covers both formats, and who gets which events. The harness holds each line against the document.
func TestEventFormatsAndFilters(t *testing.T) {
	h, headers := newHarnessWithTokens(t)
	read := func(query, who string) string {
		t.Helper()
		var types []string
		for line := range bytes.Lines(h.do("GET", "/v1/events"+query, "", headers[who]).wantStatus(http.StatusOK).body) {
			var e api.Event
			if err := json.Unmarshal(line, &e); err != nil || e.Cursor == "" {
				t.Fatalf("%v: %s", err, line)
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
			t.Errorf("%s with %s: %s, not %s", row.query, row.who, types, row.want)
		}
	}
	if got := read("?after=0", "boss"); !strings.Contains(got, "sku.present") {
		t.Errorf("from the beginning: %s", got)
	}
	a := h.do("GET", "/v1/events?sku=mug&after="+cursor, "", headers["boss"], "Accept: text/event-stream").wantStatus(http.StatusOK)
	first, _, _ := strings.Cut(string(a.body), "\n\n")
	if fields := strings.Split(first, "\n"); len(fields) != 3 || !strings.HasPrefix(fields[0], "id: ") || fields[1] != "event: sku.restocked" || !strings.HasPrefix(fields[2], fmt.Sprintf(`data: {"id":"%08x-`, crc32.ChecksumIEEE([]byte("c-1")))) {
		t.Errorf("server-sent events: %s", a.body)
	}
	p := h.do("GET", "/v1/events?after=x", "", headers["boss"]).wantProblem(http.StatusBadRequest, "invalid-request")
	if p.Detail != "The parameter after must be the cursor of an earlier event, or 0." {
		t.Errorf("%+v", p)
	}
}

// TestEventSourceReceivesProblemsInStream: a browser's EventSource gives up after any status but 200, so it is told in the
// stream what passes. All others see the status, as they always did.
func TestEventSourceReceivesProblemsInStream(t *testing.T) {
	h := newHarness(t)
	const gone = "/v1/events?after=AQAAAAA" // of another cluster
	inPage := []string{"Accept: text/event-stream", "Sec-Fetch-Mode: cors", "Cache-Control: no-cache"}
	a := h.do("GET", gone, "", inPage...).wantStatus(http.StatusOK)
	if text := string(a.body); !strings.HasPrefix(text, "id: 0\nevent: problem\ndata: {") || !strings.Contains(text, `"code":"events-compacted"`) || !strings.HasSuffix(text, "}\n\n") {
		t.Errorf("the stream is %q", text)
	}
	h.do("GET", gone, "", inPage[:2]...).wantProblem(http.StatusGone, "events-compacted")
	h.do("GET", gone, "", inPage[0], inPage[2]).wantProblem(http.StatusGone, "events-compacted")
	h.do("GET", "/v1/events?after=x", "", inPage...).wantProblem(http.StatusBadRequest, "invalid-request")
}
