package missing

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strings"

	"stockade/cmd/stockade/exporter"
	"stockade/router"
	"stockade/router/api"
)

// startOfEventLine is how each line of an exporter's file starts.
const startOfEventLine = `{"cursor":"`

// stockEventKinds has the events that change a SKU or its stock on their own. "sku.shipped" is not one of them, because it
// repeats the shipments and returns of orders.
var stockEventKinds = map[api.EventType]Kind{
	api.EventRestocked:  KindRestock,
	api.EventAdjusted:   KindAdjust,
	api.EventCounted:    KindCount,
	api.EventMoved:      KindMove,
	api.EventSKUCreated: KindCreate,
	api.EventSKUChanged: KindUpdate,
	api.EventSKUDeleted: KindDelete,
}

// eventFile reads the events of one file. An exporter keeps its file across restores, so the file can have the events of
// several clusters.
type eventFile struct {
	*collector
	firstOwn, firstForeign Origin // The first events of the backup's cluster and of another one, or zero.
	hasListedSnapshot      bool
	hasListedForeign       bool
	last                   lastEvent
	chain                  *chain // The chain of the previous line, or nil.
}

// lastEvent describes the last event of a file that the backup lacks.
type lastEvent struct {
	origin Origin
	at     api.Time
	cursor string
}

// canEndWith reports whether a crash of the exporter can explain an incomplete last line.
func (f *eventFile) canEndWith(text []byte) bool {
	hasEvents := f.firstOwn.Line > 0 || f.firstForeign.Line > 0
	return hasEvents || bytes.HasPrefix(text, []byte(startOfEventLine)) || bytes.HasPrefix([]byte(startOfEventLine), text)
}

// checkCluster returns an error if the whole file is from another cluster.
func (f *eventFile) checkCluster() error {
	if f.firstForeign.Line > 0 && f.firstOwn.Line == 0 {
		return fmt.Errorf("%s: no event in this file is from cluster %s, from which the backup was taken: "+
			"pass only files whose event IDs start with %08x", f.firstForeign, f.backup.header.ClusterID, f.backup.cluster)
	}
	return nil
}

func (f *eventFile) addEventLine(origin Origin, text []byte) error {
	var line exporter.FileLine
	if err := decode(text, &line); err != nil {
		return err
	}
	e := &line.Event
	if e.Type == "" && e.ID == "" && e.Cursor != "" {
		return nil // The line is a checkpoint of the event stream.
	}
	id, ok := parseEventID(e.ID)
	switch {
	case !ok:
		return fmt.Errorf("%.80q is not the ID of an event", e.ID)
	case e.Type == "":
		return errors.New(`the event has no "type"`)
	case !f.backup.isOwn(id):
		f.skipForeignEvent(origin, e.Timestamp)
		return nil
	}
	f.firstOwn = cmp.Or(f.firstOwn, origin)
	f.extendChain(origin, id, e, line.PreviousCursor)
	if f.backup.contains(id) {
		return nil
	}
	f.noteTime(id.Shard, e.Timestamp)
	f.last = lastEvent{origin, e.Timestamp, e.Cursor}
	if id.IsSnapshot && !f.hasListedSnapshot {
		f.hasListedSnapshot = true
		f.listMissedEvents("the exporter wrote a snapshot that is newer than the backup")
	}
	return f.addEvent(origin, id, e)
}

// listMissedEvents lists a gap before the file's last event, whose start the file does not show.
func (f *eventFile) listMissedEvents(evidence string) {
	since := api.Time(f.backup.header.EarliestLogTime())
	f.list(Listed{Origin: f.last.origin, Kind: KindGap, At: f.last.at, Since: since, Description: fmt.Sprintf(
		"changes from %s to %s may be missing, between the backup and this line: %s, so it has missed events", since, f.last.at, evidence)})
}

// listPendingSnapshot lists a gap if the file ends before the snapshot that would reveal it. After a gap, an exporter first
// writes all retained events.
func (f *eventFile) listPendingSnapshot() {
	if cursor := router.DecodeEventCursor(f.last.cursor); cursor != nil && cursor.AwaitsSnapshot() && !f.hasListedSnapshot {
		f.listMissedEvents("the exporter was waiting for a snapshot")
	}
}

func (f *eventFile) skipForeignEvent(origin Origin, at api.Time) {
	f.firstForeign = cmp.Or(f.firstForeign, origin)
	f.chain = nil
	if f.firstOwn.Line > 0 && !f.hasListedForeign {
		f.hasListedForeign = true
		f.list(Listed{Origin: origin, Kind: KindOtherCluster, At: at,
			Description: "the file continues with the events of another cluster, which were skipped, so its orders and stock changes are missing"})
	}
}

// addEvent adds an event that the backup lacks.
func (c *collector) addEvent(origin Origin, id EventID, e *api.Event) error {
	switch e.Type {
	case api.EventBuyerErased:
		return c.addErasure(origin, e.Data.BuyerID, e.Timestamp)
	case api.EventConfirmed, api.EventShipped, api.EventReturned, api.EventReservation:
		return c.addReservationEvent(origin, id, e)
	case api.EventWaiting, api.EventOffered, api.EventUnlisted, api.EventExtended, api.EventChanged, api.EventCanceled, api.EventExpired:
		return c.addUnpaidEvent(origin, id, e)
	case api.EventExchanged, api.EventShippedLate, api.EventReturnedLate, api.EventShipmentCanceled:
		return c.addReceiptEvent(origin, id, e)
	}
	if strings.HasPrefix(string(e.Type), "sku.") {
		return c.addSKUEvent(origin, id, e)
	}
	return nil
}

func (c *collector) addReservationEvent(origin Origin, id EventID, e *api.Event) error {
	r := e.Data.Reservation
	if r == nil {
		return errors.New(`the event has no "data.reservation"`)
	}
	if r.Status != api.StatusConfirmed {
		return c.addUnpaidEvent(origin, id, e) // A snapshot also has open and canceled reservations.
	}
	order, err := c.sourcesOf(r)
	if err != nil {
		return err
	}
	state := &orderState{origin: origin, position: id.statePosition(), at: e.Timestamp, isTruncated: e.Truncated}
	if state.units, err = unitsOf(r); err != nil {
		return err
	}
	order.noteMovement(e)
	order.addEventState(state)
	order.addTexts(origin, r)
	order.firstID = cmp.Or(order.firstID, e.Data.FirstID)
	return nil
}

func (c *collector) addReceiptEvent(origin Origin, id EventID, e *api.Event) error {
	receipt := e.Data.Receipt
	if r := e.Data.Reservation; receipt == nil && r != nil { // The ledger no longer had the totals of this sale.
		receipt = &api.Receipt{ID: r.ID, Lines: r.Lines}
	}
	if receipt == nil {
		return errors.New(`the event has no "data.receipt"`)
	}
	r := &api.Reservation{
		ID: receipt.ID, Lines: receipt.Lines, Shipped: receipt.Shipped, Returned: receipt.Returned, Unshipped: receipt.Unshipped,
	}
	order, err := c.sourcesOf(r)
	if err != nil {
		return err
	}
	state := &orderState{origin: origin, position: id.statePosition(), at: e.Timestamp, isTruncated: e.Truncated}
	order.noteMovement(e)
	if e.Type == api.EventExchanged {
		state.units, err = unitsOf(r)
		order.addEventState(state)
	} else if order.progress == nil || order.progress.position.Before(state.position) {
		order.progress = &progressEvent{orderState: *state, totals: r}
	}
	return err
}

func (c *collector) addSKUEvent(origin Origin, id EventID, e *api.Event) error {
	sku := e.Data.SKU
	if sku == nil {
		return errors.New(`the event has no "data.sku"`)
	}
	err := c.addTotal(statedTotal{
		Total:      Total{Origin: origin, SKU: sku.SKU, OnHand: sku.OnHand},
		position:   id.statePosition(),
		hasNoStock: e.Type == api.EventSKUDeleted || !api.IsTracked(sku.Tracked),
	})
	if err == nil {
		c.addSettings(id, e)
	}
	kind := stockEventKinds[e.Type]
	if err != nil || kind == "" {
		return err
	}
	return c.addStockChange(StockChange{
		Origin: origin, ID: id.String(), Kind: kind, At: e.Timestamp, SKU: sku.SKU, Units: e.Data.Change, Reference: e.Data.Reference,
	})
}
