package httpapi

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"stockade/allocator"
	"stockade/raftfsm/events"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/httpapi/problems"
)

const (
	eventStreamType = "text/event-stream"
	linesType       = "application/x-ndjson"

	// eventsBeat is how often a stream without events tells that it is alive, and how far it is.
	eventsBeat = 15 * time.Second
	// eventsPause is how long a client may take nothing: then it is cut off, and can come back.
	eventsPause = time.Minute
	// eventsWrite is how much is written at once.
	eventsWrite = 64 << 10
)

// eventTypes are the names of the kinds.
var eventTypes = map[allocator.EventKind]api.EventType{
	allocator.EventReserved:     api.EventReserved,
	allocator.EventConfirmed:    api.EventConfirmed,
	allocator.EventCanceled:     api.EventCanceled,
	allocator.EventExpired:      api.EventExpired,
	allocator.EventExtended:     api.EventExtended,
	allocator.EventChanged:      api.EventChanged,
	allocator.EventReturned:     api.EventReturned,
	allocator.EventReturnedLate: api.EventReturnedLate,
	allocator.EventShipped:      api.EventShipped,
	allocator.EventShippedLate:  api.EventShippedLate,
	allocator.EventExchanged:    api.EventExchanged,
	allocator.EventReady:        api.EventReady,
	allocator.EventWaiting:      api.EventWaiting,
	allocator.EventOffered:      api.EventOffered,
	allocator.EventUnlisted:     api.EventUnlisted,
	allocator.EventReservation:  api.EventReservation,
	allocator.EventBuyerErased:  api.EventBuyerErased,
	allocator.EventSKUCreated:   api.EventSKUCreated,
	allocator.EventSKUChanged:   api.EventSKUChanged,
	allocator.EventRestocked:    api.EventRestocked,
	allocator.EventAdjusted:     api.EventAdjusted,
	allocator.EventSKUShipped:   api.EventSKUShipped,
	allocator.EventCounted:      api.EventCounted,
	allocator.EventSKUDeleted:   api.EventSKUDeleted,
	allocator.EventSKULow:       api.EventSKULow,
	allocator.EventSKUSoldOut:   api.EventSKUSoldOut,
	allocator.EventSKUBack:      api.EventSKUBack,
	allocator.EventMoved:        api.EventMoved,
	allocator.EventSKU:          api.EventSKU,
}

// streamEvents is GET /v1/events.
func streamEvents(c *call) error {
	if err := c.faults(); err != nil {
		return err
	}
	after := c.query.Get("after")
	if last, given := c.header("Last-Event-Id"); given { // a browser that comes back
		after = last
	}
	w := &eventWriter{
		call: c, connection: http.NewResponseController(c.w), sku: allocator.SKU(c.query.Get("sku")),
		sse: strings.Contains(c.r.Header.Get("Accept"), eventStreamType), old: firstClient(c.r.Header),
	}
	err := c.Router.Events(c.ctx, after, w.show)
	if c.status != 0 {
		return nil // the client comes back, and then hears what is wrong
	}
	if err != nil && w.sse && inPage(c.r.Header) {
		p := problems.Describe(err, problems.Origin{IDs: c.ids, Op: c.op()})
		if p.Retryable || p.Code == problems.EventsCompacted {
			return w.tell(p)
		}
	}
	return err
}

// inPage reports whether a request comes from the EventSource of a browser. Other programs see the status of an
// answer. They don't send both of these, nor does fetch in a page, unless it is told to use no cache.
func inPage(h http.Header) bool {
	return h.Get("Sec-Fetch-Mode") != "" && h.Get("Cache-Control") == "no-cache"
}

// firstClient reports whether a request comes from the Go client of the first release. It ends at events that have neither a
// reservation nor a SKU, and is the only one that sends no Accept.
func firstClient(h http.Header) bool {
	return h.Get("Accept") == "" && strings.HasPrefix(h.Get("User-Agent"), "Go-http-client/")
}

// tell is an answer that says what is wrong, for an EventSource: after any status but 200 it would never
// come back, and the page would not learn why. It begins with the present if its cursor is too old.
func (w *eventWriter) tell(p *api.Problem) error {
	w.code = p.Code
	w.begin()
	if w.noBody {
		return nil
	}
	if p.Code == problems.EventsCompacted {
		w.out = append(w.out, "id: "+router.FromPresent+"\n"...)
	}
	w.out = appendProblem(append(w.out, "event: problem\ndata: "...), p)
	w.out = append(w.out, "\n\n"...)
	return w.flush()
}

// errStreamEnds ends a stream.
var errStreamEnds = errors.New("event stream closed")

// eventWriter writes a stream of events.
type eventWriter struct {
	*call
	connection *http.ResponseController
	sku        allocator.SKU // "": all
	sse        bool          // else a JSON document a line
	old        bool          // see firstClient
	follows    bool          // the client was told that it has got all that there was
	wrote      time.Time
}

// show writes the events of some pages.
func (w *eventWriter) show(cursor *router.EventCursor, pages []*router.EventPage) error {
	select {
	case <-w.Ending:
		return errStreamEnds
	default:
	}
	if !w.still() {
		return errStreamEnds
	}
	if w.status == 0 {
		w.begin()
	}
	if w.noBody {
		return errStreamEnds
	}
	for _, p := range pages {
		texts := p.Texts(func(shard allocator.ShardID, e *events.Event) []byte { return w.eventText(cursor.Cluster, shard, e) })
		for i := range p.Events {
			e := &p.Events[i]
			cursor.Pass(p, e)
			if w.sku != "" && !concerns(e, w.sku) || !w.sees(e) {
				continue
			}
			w.event(cursor, e, texts[i])
			if len(w.out) > eventsWrite {
				if err := w.flush(); err != nil {
					return err
				}
			}
		}
	}
	if follows := cursor.Follows(); len(w.out) == 0 && (follows != w.follows || time.Since(w.wrote) >= eventsBeat) {
		w.follows = follows
		w.position(cursor)
	}
	return w.flush()
}

// begin writes the header.
func (w *eventWriter) begin() {
	w.status, w.out = http.StatusOK, w.out[:0]
	h := w.commonHeader()
	h[headerContentType] = []string{linesType}
	if w.sse {
		h[headerContentType] = []string{eventStreamType}
	}
	h["X-Accel-Buffering"] = []string{"no"} // proxies must pass events on at once
	w.w.WriteHeader(http.StatusOK)
}

// event adds an event.
func (w *eventWriter) event(cursor *router.EventCursor, e *events.Event, text []byte) {
	if !w.sse {
		w.out, _ = cursor.AppendText(append(w.out, `{"cursor":"`...))
		w.out = append(append(append(w.out, `",`...), text...), '\n')
		return
	}
	w.out, _ = cursor.AppendText(append(w.out, "id: "...))
	w.out = append(append(w.out, "\nevent: "...), eventTypes[e.Kind]...)
	w.out = append(append(append(w.out, "\ndata: {"...), text...), "\n\n"...)
}

// position tells how far the stream is. In a browser it causes no event.
func (w *eventWriter) position(cursor *router.EventCursor) {
	if w.sse {
		w.out, _ = cursor.AppendText(append(w.out, "id: "...))
		w.out = append(w.out, "\n\n"...)
		return
	}
	w.out, _ = cursor.AppendText(append(w.out, `{"cursor":"`...))
	w.out = append(w.out, "\"}\n"...)
}

func (w *eventWriter) flush() error {
	if len(w.out) == 0 {
		return nil
	}
	w.wrote = time.Now()
	if err := w.connection.SetWriteDeadline(w.wrote.Add(eventsPause)); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return err
	}
	_, err := w.w.Write(w.out)
	w.out = w.out[:0]
	return errors.Join(err, w.connection.Flush())
}

// concerns reports whether an event is about a SKU.
func concerns(e *events.Event, sku allocator.SKU) bool {
	for i := range e.Reservation.Lines {
		if e.Reservation.Lines[i].SKU == sku {
			return true
		}
	}
	return e.SKU.SKU == sku
}

// onlyReceipt reports whether events of a kind have an api.Receipt instead of a reservation.
func onlyReceipt(k allocator.EventKind) bool {
	return k == allocator.EventShippedLate || k == allocator.EventReady || k == allocator.EventExchanged
}

// sees reports whether the client can read an event, and its token is good for it.
func (w *eventWriter) sees(e *events.Event) bool {
	if w.old && (onlyReceipt(e.Kind) || e.Kind == allocator.EventBuyerErased) {
		return false
	}
	if w.token == nil || w.token.SKUPrefix == "" {
		return true
	}
	if e.Kind.OfSKU() {
		return w.token.For(string(e.SKU.SKU))
	}
	return w.permitReservation(&e.Reservation) == nil
}

// eventText writes an event as api.Event has it, but for the cursor and the brace before it. Its id has
// the cluster, because positions begin anew when a backup is restored into another one.
func (w *eventWriter) eventText(cluster uint32, shard allocator.ShardID, e *events.Event) []byte {
	b := append(make([]byte, 0, 512), `"id":"`...)
	if e.Kind == allocator.EventReservation || e.Kind == allocator.EventSKU {
		b = append(b, "present-"...) // the entry at this position has events of its own
	}
	b = fmt.Appendf(b, "%08x-%d-%d-%d", cluster, shard, e.At.Index, e.At.Number)
	b = append(append(b, `","type":"`...), eventTypes[e.Kind]...)
	b = appendTime(append(b, '"'), `,"timestamp":`, e.Event.At)
	switch {
	case e.Kind == allocator.EventReturnedLate || onlyReceipt(e.Kind):
		return append(w.appendLate(append(b, `,"data":{`...), e), "}}"...)
	case e.Kind == allocator.EventBuyerErased:
		return append(appendString(append(b, `,"data":{"buyer_id":`...), e.Reservation.BuyerID), "}}"...)
	case !e.Kind.OfSKU():
		b = appendReservation(append(b, `,"data":{"reservation":`...), w.ids, &e.Reservation)
		return append(b, "}}"...)
	}
	sku := router.Summary(&e.SKU)
	data := &api.EventData{SKU: &sku, Change: int64(e.Change), Reference: e.Reference}
	if e.Kind == allocator.EventSKULow || e.Kind == allocator.EventSKUBack {
		data.Change, data.Left = 0, data.Change
	}
	b = appendDocument(append(b, `,"data":`...), data)
	return append(b, '}')
}

// appendLate writes what an event tells of a sale that may have no record. Programs of earlier versions know only returns,
// and take every other reservation for a whole one.
func (w *eventWriter) appendLate(b []byte, e *events.Event) []byte {
	all := router.Document(w.ids, &e.Reservation)
	comma := ""
	if e.Kind == allocator.EventReturnedLate {
		returned := allocator.Reservation{ID: e.Reservation.ID, Status: e.Reservation.Status, Lines: e.Reservation.Lines}
		b, comma = appendReservation(append(b, `"reservation":`...), w.ids, &returned), ","
	}
	if len(all.Shipped)+len(all.Returned) > 0 || onlyReceipt(e.Kind) {
		b = appendDocument(append(append(b, comma...), `"receipt":`...), &api.Receipt{
			ID: all.ID, Lines: all.Lines, Shipped: all.Shipped, Returned: all.Returned, Backordered: all.Backordered, ReadyAt: all.ReadyAt,
		})
	}
	return b
}
