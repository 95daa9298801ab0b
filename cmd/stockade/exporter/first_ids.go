package exporter

import (
	"context"

	"stockade/router"
	"stockade/router/api"
	"stockade/router/client"
)

// A snapshot shows a re-entered order under its new ID, so a receiver would take it for an order that it has missed. The
// cluster reports the first ID only in the order's confirmation. That event precedes the snapshot, so the exporter copies the
// ID from there.

// firstIDs has the first reservation ID of each re-entered order, by its current ID.
type firstIDs struct {
	byID       map[string]string
	hasHistory bool // The retained events have been searched.
}

// record keeps the first ID of an event that has one.
func (f *firstIDs) record(e *api.Event) {
	if e.Data.FirstID == "" || e.Data.Reservation == nil {
		return
	}
	if f.byID == nil {
		f.byID = make(map[string]string)
	}
	f.byID[e.Data.Reservation.ID] = e.Data.FirstID
}

// addToSnapshot records the first IDs of a batch, and adds the known ones to its snapshot events.
func (f *firstIDs) addToSnapshot(events []api.Event) {
	for i := range events {
		e := &events[i]
		f.record(e)
		if e.Type == api.EventReservation && e.Data.Reservation != nil {
			e.Data.FirstID = f.byID[e.Data.Reservation.ID]
		}
	}
}

// recoverFirstIDs searches the retained events if a snapshot is pending at the stored position, because an earlier process
// may have received the confirmations.
func (w *Exporter) recoverFirstIDs(ctx context.Context, stored string) error {
	cursor := router.DecodeEventCursor(stored)
	if !w.DeliversOrders || w.firstIDs.hasHistory || cursor == nil || !cursor.AwaitsSnapshot() {
		return nil
	}
	w.Log.Info("searching the retained events for re-entered orders, because a snapshot is pending")
	_, err := w.findEvent(ctx, client.Oldest, func(e *api.Event) bool {
		w.firstIDs.record(e)
		return isUpToDate(e)
	})
	w.firstIDs.hasHistory = err == nil
	return err
}
