package missing

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strings"

	"stockade/allocator"
	"stockade/raftfsm/events"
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
	return hasEvents || bytes.HasPrefix(text, []byte(startOfEventLine))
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
	var e api.Event
	if err := decode(text, &e); err != nil {
		return err
	}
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
	f.noteTime(e.Timestamp)
	f.noteStart(id.Shard, streamStart{id.Position, origin, e.Timestamp})
	if f.firstOwn.Line == 0 {
		f.firstOwn = origin
		f.noteStartOfAllShards(origin, &e)
	}
	if f.backup.contains(id) {
		return nil
	}
	f.last = lastEvent{origin, e.Timestamp, e.Cursor}
	if id.IsSnapshot && !f.hasListedSnapshot {
		f.hasListedSnapshot = true
		f.list(Listed{Origin: origin, Kind: KindGap, At: e.Timestamp, Description: "the exporter wrote a snapshot that is newer " +
			"than the backup, so it has missed events: orders, stock changes and erasures from before this line may be missing"})
	}
	return f.addEvent(origin, id, &e)
}

// listPendingSnapshot lists a gap if the file ends before the snapshot that would reveal it. After a gap, an exporter first
// writes all retained events.
func (f *eventFile) listPendingSnapshot() {
	if cursor := router.DecodeEventCursor(f.last.cursor); cursor != nil && cursor.AwaitsSnapshot() && !f.hasListedSnapshot {
		f.list(Listed{Origin: f.last.origin, Kind: KindGap, At: f.last.at, Description: "the exporter was waiting for a snapshot, " +
			"so it has missed events: orders, stock changes and erasures from before this line may be missing"})
	}
}

func (f *eventFile) skipForeignEvent(origin Origin, at api.Time) {
	f.firstForeign = cmp.Or(f.firstForeign, origin)
	if f.firstOwn.Line > 0 && !f.hasListedForeign {
		f.hasListedForeign = true
		f.list(Listed{Origin: origin, Kind: KindOtherCluster, At: at,
			Description: "the file continues with the events of another cluster, which were skipped"})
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
	state := &orderState{origin: origin, position: id.statePosition(), isTruncated: e.Truncated}
	if state.units, err = unitsOf(r); err != nil {
		return err
	}
	order.addEventState(state)
	order.addTexts(origin, r)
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
	state := &orderState{origin: origin, position: id.statePosition(), isTruncated: e.Truncated}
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
	kind := stockEventKinds[e.Type]
	// If the backup has the source's half of a move, the restored cluster completes the move.
	isArrivalOfMove := kind == KindMove && e.Data.Change > 0
	if err != nil || kind == "" || isArrivalOfMove {
		return err
	}
	return c.addStockChange(StockChange{
		Origin: origin, ID: id.String(), Kind: kind, At: e.Timestamp, SKU: sku.SKU, Units: e.Data.Change, Reference: e.Data.Reference,
	})
}

// streamStart is the earliest position of a shard from which the files are known to have all events.
type streamStart struct {
	position events.Position
	origin   Origin
	at       api.Time
}

func (c *collector) noteStart(shard allocator.ShardID, start streamStart) {
	if known, ok := c.eventsStart[shard]; !ok || start.position.Before(known.position) {
		c.eventsStart[shard] = start
	}
}

// noteStartOfAllShards uses the cursor of a file's first event, which also has the positions of the quiet shards.
func (c *collector) noteStartOfAllShards(origin Origin, first *api.Event) {
	cursor := router.DecodeEventCursor(first.Cursor)
	if cursor == nil {
		return
	}
	for shard, position := range cursor.Positions() {
		c.noteStart(allocator.ShardID(shard), streamStart{position, origin, first.Timestamp})
	}
}

// listLateStart lists a gap if a shard has log entries between the backup and the start of the event files.
func (c *collector) listLateStart() {
	for shard, lastIndex := range c.backup.lastIndex {
		start, ok := c.eventsStart[allocator.ShardID(shard)]
		wasActive := shard < c.backup.ledgers[0].ActiveShards()
		if ok && wasActive && (events.Position{Index: lastIndex + 1}).Before(start.position) {
			c.list(Listed{Origin: start.origin, Kind: KindGap, At: start.at, Description: "the events start after the backup was " +
				"taken, so earlier changes may be missing: also pass the exporter's previous file, if there is one"})
			return
		}
	}
}
