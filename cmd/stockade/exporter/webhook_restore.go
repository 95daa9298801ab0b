package exporter

import (
	"cmp"

	"stockade/router/api"
)

// The receiver of a webhook acts on events, for example by shipping an order, and it has received events that a restored
// cluster lacks. The stream must keep its unique IDs, so the webhook adapts the events as they enter its queue. Events that
// are already stored keep their IDs.

// confirmationIDPrefix starts the ID of a confirmation in a webhook. The order's first reservation ID follows.
const confirmationIDPrefix = "confirmed-"

// assignConfirmationIDs gives each confirmation the ID of its order. The confirmation of a re-entered order is then a
// duplicate for a receiver that has the original, and a new order for any other receiver.
func assignConfirmationIDs(events []api.Event) {
	for i := range events {
		if e := &events[i]; e.Type == api.EventConfirmed && e.Data.Reservation != nil {
			e.ID = confirmationIDPrefix + cmp.Or(e.Data.FirstID, e.Data.Reservation.ID)
		}
	}
}

// mayEndPaidOrder reports whether an event shows a reservation as expired or canceled that the old cluster may have
// confirmed. Such an event can occur long after the restore, because a re-entry may lack the order, or may be repeated.
func mayEndPaidOrder(e api.Event) bool { return e.Data.FromBackup }
