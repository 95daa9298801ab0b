package missing

import (
	"errors"
	"slices"

	"stockade/allocator"
	"stockade/raftfsm/events"
	"stockade/router/api"
)

// unpaidState is the newest state of a reservation that may never have been confirmed. Ordinary reservations have one too,
// because only an event in another file may show that a reservation came from a waitlist.
type unpaidState struct {
	position   events.Position
	open       *WaitlistEntry // It is nil if the reservation has ended.
	isWaitlist bool
}

// addUnpaidEvent adds an event about a reservation that is not confirmed.
func (c *collector) addUnpaidEvent(origin Origin, eventID EventID, e *api.Event) error {
	r := e.Data.Reservation
	if r == nil {
		return errors.New(`the event has no "data.reservation"`)
	}
	id, err := c.backup.parseReservationID(r.ID)
	if err != nil {
		return err
	}
	state := c.unpaid[id]
	state.isWaitlist = state.isWaitlist || e.Type == api.EventOffered || r.Status == api.StatusWaiting
	if position := eventID.statePosition(); state.position.Before(position) {
		state.position, state.open = position, nil
		if r.Status == api.StatusWaiting || r.Status == api.StatusReserved {
			state.open = &WaitlistEntry{
				Origin: origin, ID: r.ID, BuyerID: r.BuyerID, Reference: r.Reference, Lines: r.Lines, HasOffer: r.Status == api.StatusReserved,
			}
		}
	}
	c.unpaid[id] = state
	return nil
}

// finishWaitlist finds the unpaid reservations that have ended since the backup, and the waitlist entries that it lacks.
func (c *collector) finishWaitlist() {
	for id, state := range c.unpaid {
		if state.open == nil {
			if saved, _ := c.backup.ledgers[id.Shard].ReservationOrReceipt(id); saved.Status == allocator.StatusReserved {
				c.result.EndedUnpaid[c.backup.idSalt.Format(id)] = true
			}
		}
		if !c.isLostFromWaitlist(id, state) {
			continue
		}
		entry := *state.open
		if _, isErased := c.erasures[entry.BuyerID]; isErased {
			entry.BuyerID = ""
		}
		c.result.LostWaitlist = append(c.result.LostWaitlist, entry)
	}
	slices.SortFunc(c.result.LostWaitlist, func(a, b WaitlistEntry) int { return compareOrigins(a.Origin, b.Origin) })
}

// isLostFromWaitlist reports whether a reservation is an open waitlist entry or offer that the backup lacks.
func (c *collector) isLostFromWaitlist(id allocator.ReservationID, state unpaidState) bool {
	if state.open == nil || c.orders[id] != nil {
		return false
	}
	saved := c.backup.findOrder(id)
	if saved.Status == api.StatusWaiting {
		return state.open.HasOffer
	}
	return saved.Status == "" && state.isWaitlist
}
