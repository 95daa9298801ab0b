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
	ndjsonType      = "application/x-ndjson"

	// eventHeartbeatInterval is how often a stream without events tells that it is alive, and how far it is.
	eventHeartbeatInterval = 15 * time.Second
	// eventWriteTimeout is how long a client may take nothing: then it is cut off, and can come back.
	eventWriteTimeout = time.Minute
	// eventFlushBytes is how much is written at once.
	eventFlushBytes = 64 << 10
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
	if err := c.validationError(); err != nil {
		return err
	}
	after := c.query.Get("after")
	if last, given := c.singleHeader("Last-Event-Id"); given { // a browser that comes back
		after = last
	}
	w := &eventWriter{
		call: c, connection: http.NewResponseController(c.w), skuFilter: allocator.SKU(c.query.Get("sku")),
		useSSE: strings.Contains(c.r.Header.Get("Accept"), eventStreamType), isFirstReleaseClient: isFirstReleaseGoClient(c.r.Header),
	}
	err := c.Router.Events(c.ctx, after, w.writePages)
	if c.status != 0 {
		return nil // the client comes back, and then hears what is wrong
	}
	if err != nil && w.useSSE && isBrowserEventSource(c.r.Header) {
		p := problems.Describe(err, problems.Origin{IDs: c.idCodec, Op: c.operationName()})
		if p.Retryable || p.Code == problems.EventsCompacted {
			return w.writeProblemEvent(p)
		}
	}
	return err
}

// isBrowserEventSource reports whether a request comes from the EventSource of a browser. Other programs see the status of an
// answer. They don't send both of these, nor does fetch in a page, unless it is told to use no cache.
func isBrowserEventSource(h http.Header) bool {
	return h.Get("Sec-Fetch-Mode") != "" && h.Get("Cache-Control") == "no-cache"
}

// isFirstReleaseGoClient reports whether a request comes from the Go client of the first release. It ends at events that have neither a
// reservation nor a SKU, and is the only one that sends no Accept.
func isFirstReleaseGoClient(h http.Header) bool {
	return h.Get("Accept") == "" && strings.HasPrefix(h.Get("User-Agent"), "Go-http-client/")
}

// writeProblemEvent is an answer that says what is wrong, for an EventSource: after any status but 200 it would never
// come back, and the page would not learn why. It begins with the present if its cursor is too old.
func (w *eventWriter) writeProblemEvent(p *api.Problem) error {
	w.code = p.Code
	w.writeHeader()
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

// errStreamClosed ends a stream.
var errStreamClosed = errors.New("event stream closed")

// eventWriter writes a stream of events.
type eventWriter struct {
	*call
	connection           *http.ResponseController
	skuFilter            allocator.SKU // "": all
	useSSE               bool          // else a JSON document a line
	isFirstReleaseClient bool          // see isFirstReleaseGoClient
	caughtUp             bool          // the client was told that it has got all that there was
	lastWrite            time.Time
}

// writePages writes the events of some pages.
func (w *eventWriter) writePages(cursor *router.EventCursor, pages []*router.EventPage) error {
	select {
	case <-w.Ending:
		return errStreamClosed
	default:
	}
	if !w.isStillAuthorized() {
		return errStreamClosed
	}
	if w.status == 0 {
		w.writeHeader()
	}
	if w.noBody {
		return errStreamClosed
	}
	for _, p := range pages {
		texts := p.Texts(func(shard allocator.ShardID, e *events.Event) []byte { return w.encodeEvent(cursor.Cluster, shard, e) })
		for i := range p.Events {
			e := &p.Events[i]
			cursor.Pass(p, e)
			if w.skuFilter != "" && !eventInvolvesSKU(e, w.skuFilter) || !w.isVisibleToClient(e) {
				continue
			}
			w.appendEvent(cursor, e, texts[i])
			if len(w.out) > eventFlushBytes {
				if err := w.flush(); err != nil {
					return err
				}
			}
		}
	}
	if caughtUp := cursor.Follows(); len(w.out) == 0 && (caughtUp != w.caughtUp || time.Since(w.lastWrite) >= eventHeartbeatInterval) {
		w.caughtUp = caughtUp
		w.appendCursor(cursor)
	}
	return w.flush()
}

// writeHeader writes the header.
func (w *eventWriter) writeHeader() {
	w.status, w.out = http.StatusOK, w.out[:0]
	h := w.headerWithDefaults()
	h[headerContentType] = []string{ndjsonType}
	if w.useSSE {
		h[headerContentType] = []string{eventStreamType}
	}
	h["X-Accel-Buffering"] = []string{"no"} // proxies must pass events on at once
	w.w.WriteHeader(http.StatusOK)
}

// appendEvent adds an event.
func (w *eventWriter) appendEvent(cursor *router.EventCursor, e *events.Event, text []byte) {
	if !w.useSSE {
		w.out, _ = cursor.AppendText(append(w.out, `{"cursor":"`...))
		w.out = append(append(append(w.out, `",`...), text...), '\n')
		return
	}
	w.out, _ = cursor.AppendText(append(w.out, "id: "...))
	w.out = append(append(w.out, "\nevent: "...), eventTypes[e.Kind]...)
	w.out = append(append(append(w.out, "\ndata: {"...), text...), "\n\n"...)
}

// appendCursor tells how far the stream is. In a browser it causes no event.
func (w *eventWriter) appendCursor(cursor *router.EventCursor) {
	if w.useSSE {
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
	w.lastWrite = time.Now()
	if err := w.connection.SetWriteDeadline(w.lastWrite.Add(eventWriteTimeout)); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return err
	}
	_, err := w.w.Write(w.out)
	w.out = w.out[:0]
	return errors.Join(err, w.connection.Flush())
}

// eventInvolvesSKU reports whether an event is about a SKU.
func eventInvolvesSKU(e *events.Event, sku allocator.SKU) bool {
	for i := range e.Reservation.Lines {
		if e.Reservation.Lines[i].SKU == sku {
			return true
		}
	}
	return e.SKU.SKU == sku
}

// carriesOnlyReceipt reports whether events of a kind have an api.Receipt instead of a reservation.
func carriesOnlyReceipt(k allocator.EventKind) bool {
	return k == allocator.EventShippedLate || k == allocator.EventReady || k == allocator.EventExchanged
}

// isVisibleToClient reports whether the client can read an event, and its token is good for it.
func (w *eventWriter) isVisibleToClient(e *events.Event) bool {
	if w.isFirstReleaseClient && (carriesOnlyReceipt(e.Kind) || e.Kind == allocator.EventBuyerErased) {
		return false
	}
	if w.token == nil || w.token.SKUPrefix == "" {
		return true
	}
	if e.Kind.OfSKU() {
		return w.token.For(string(e.SKU.SKU))
	}
	return w.authorizeReservation(&e.Reservation) == nil
}

// encodeEvent writes an event as api.Event has it, but for the cursor and the brace before it. Its id has
// the cluster, because positions begin anew when a backup is restored into another one.
func (w *eventWriter) encodeEvent(cluster uint32, shard allocator.ShardID, e *events.Event) []byte {
	b := append(make([]byte, 0, 512), `"id":"`...)
	if e.Kind == allocator.EventReservation || e.Kind == allocator.EventSKU {
		b = append(b, "present-"...) // the entry at this position has events of its own
	}
	b = fmt.Appendf(b, "%08x-%d-%d-%d", cluster, shard, e.At.Index, e.At.Number)
	b = append(append(b, `","type":"`...), eventTypes[e.Kind]...)
	b = appendTime(append(b, '"'), `,"timestamp":`, e.Event.At)
	switch {
	case e.Kind == allocator.EventReturnedLate || carriesOnlyReceipt(e.Kind):
		return append(w.appendReceiptData(append(b, `,"data":{`...), e), "}}"...)
	case e.Kind == allocator.EventBuyerErased:
		return append(appendString(append(b, `,"data":{"buyer_id":`...), e.Reservation.BuyerID), "}}"...)
	case !e.Kind.OfSKU():
		b = appendReservation(append(b, `,"data":{"reservation":`...), w.idCodec, &e.Reservation)
		return append(b, "}}"...)
	}
	sku := router.Summary(&e.SKU)
	data := &api.EventData{SKU: &sku, Change: int64(e.Change), Reference: e.Reference}
	if e.Kind == allocator.EventSKULow || e.Kind == allocator.EventSKUBack {
		data.Change, data.Left = 0, data.Change
	}
	b = appendJSON(append(b, `,"data":`...), data)
	return append(b, '}')
}

// appendReceiptData writes what an event tells of a sale that may have no record. Programs of earlier versions know only returns,
// and take every other reservation for a whole one.
func (w *eventWriter) appendReceiptData(b []byte, e *events.Event) []byte {
	sale := router.Document(w.idCodec, &e.Reservation)
	comma := ""
	if e.Kind == allocator.EventReturnedLate {
		returned := allocator.Reservation{ID: e.Reservation.ID, Status: e.Reservation.Status, Lines: e.Reservation.Lines}
		b, comma = appendReservation(append(b, `"reservation":`...), w.idCodec, &returned), ","
	}
	if len(sale.Shipped)+len(sale.Returned) > 0 || carriesOnlyReceipt(e.Kind) {
		b = appendJSON(append(append(b, comma...), `"receipt":`...), &api.Receipt{
			ID: sale.ID, Lines: sale.Lines, Shipped: sale.Shipped, Returned: sale.Returned, Backordered: sale.Backordered, ReadyAt: sale.ReadyAt,
		})
	}
	return b
}
