package exporter

import (
	"slices"

	"stockade/router/api"
)

// buyerSet contains the IDs of erased buyers.
type buyerSet map[string]bool

// eraseFrom removes the buyer ID from an event if the set contains it. It copies the reservation, because a
// request in flight may be reading it.
func (s buyerSet) eraseFrom(e *api.Event) {
	if e.Data.Reservation == nil || !s[e.Data.Reservation.BuyerID] {
		return
	}
	erased := *e.Data.Reservation
	erased.BuyerID = ""
	e.Data.Reservation = &erased
}

// applyErasures applies each erasure in a list to the events before it, and returns the erased buyers.
func applyErasures(events []api.Event) buyerSet {
	erased := make(buyerSet)
	for i := range slices.Backward(events) {
		if events[i].Type == api.EventBuyerErased {
			erased[events[i].Data.BuyerID] = true
		}
		erased.eraseFrom(&events[i])
	}
	return erased
}
