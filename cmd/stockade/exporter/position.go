package exporter

import (
	"context"
	"errors"
	"fmt"

	"stockade/router"
	"stockade/router/api"
	"stockade/router/client"
)

// An exporter never guesses where to continue. It cannot distinguish a restore from a drill, a first run from a lost state
// file, or a moved endpoint from a copied configuration. In these cases, it changes nothing, and logs the value of --after
// with which an operator confirms the position. That value is a cursor, so it confirms nothing else if it stays in the
// configuration. The exporter does not exit, because its metrics must keep reporting the lag.

// waitError is the reason why an export waits for an operator. It names the step that continues the export.
type waitError struct{ error }

func waitErrorf(format string, args ...any) error { return waitError{fmt.Errorf(format, args...)} }

// isOfAnotherCluster reports whether two cursors were issued by different clusters.
func isOfAnotherCluster(stored, next string) bool {
	a, b := router.DecodeEventCursor(stored), router.DecodeEventCursor(next)
	return a != nil && b != nil && a.ClusterChecksum != b.ClusterChecksum
}

// isOfSameCluster reports whether two cursors were issued by one cluster. Like isOfAnotherCluster, it returns false for a
// text that names no cluster, such as client.Oldest.
func isOfSameCluster(first, second string) bool {
	a, b := router.DecodeEventCursor(first), router.DecodeEventCursor(second)
	return a != nil && b != nil && a.ClusterChecksum == b.ClusterChecksum
}

// checkClusterChange returns a waitError if a recovery cursor would move the destination from its position to another
// cluster, unless InitialCursor is a cursor of that cluster.
func (w *Exporter) checkClusterChange(position, recovery string) error {
	if !isOfAnotherCluster(position, recovery) || isOfSameCluster(w.InitialCursor, recovery) {
		return nil
	}
	return waitErrorf("the stored position is from another cluster, as after a restore: if this cluster does not replace that one, "+
		"correct --target or --to; otherwise, finish the restore, and restart the exporter with --after %s", recovery)
}

// findStart returns the cursor at which a destination without a position starts. It returns a waitError if the destination
// would skip orders. A snapshot skips them too, because it has no confirmations, and lacks the orders that have been purged.
func (w *Exporter) findStart(ctx context.Context) (string, error) {
	wantsSnapshot := w.InitialCursor == client.Present
	if w.InitialCursor != "" && !wantsSnapshot || !w.DeliversOrders {
		return w.InitialCursor, nil
	}
	if w.skippedOrders != nil {
		return "", w.skippedOrders
	}
	isOrderOrEnd := func(e *api.Event) bool { return isAboutOrder(e) || isUpToDate(e) }
	found, err := w.findEvent(ctx, client.Oldest, isOrderOrEnd)
	if err != nil {
		return "", err
	}
	if !isAboutOrder(&found) {
		if wantsSnapshot {
			return client.Present, nil
		}
		_, err := w.Sink.Write(ctx, nil, found.Cursor) // A retry must not look for orders again.
		return found.Cursor, err
	}
	present, err := w.findEvent(ctx, "", func(*api.Event) bool { return true })
	if err != nil {
		return "", err
	}
	start := present.Cursor
	if cursor := router.DecodeEventCursor(start); cursor != nil && wantsSnapshot {
		start = cursor.WithSnapshot().String()
	}
	w.skippedOrders = waitErrorf("the destination has no stored position, so it would skip the earlier orders: "+
		"if the exporter has run before, restart it with its state file or .cursor file; otherwise, restart it with --after %s "+
		"to deliver those orders, or skip them with --after %s", client.Oldest, start)
	return "", w.skippedOrders
}

// isAboutOrder reports whether an event concerns a confirmed reservation.
func isAboutOrder(e *api.Event) bool {
	return e.Data.Receipt != nil || e.Data.Reservation != nil && e.Data.Reservation.Status == api.StatusConfirmed
}

// isUpToDate reports whether a line of a stream is a checkpoint that follows all retained events.
func isUpToDate(e *api.Event) bool { return e.Type == "" && e.BehindSince == 0 }

// findEvent returns the first event or checkpoint after a cursor that matches.
func (w *Exporter) findEvent(ctx context.Context, after string, matches func(*api.Event) bool) (api.Event, error) {
	for e, err := range w.StreamEvents(ctx, after) {
		if err != nil || matches(&e) {
			return e, err
		}
	}
	return api.Event{}, errors.New("the event stream has ended")
}
