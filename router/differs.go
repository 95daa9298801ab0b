package router

import (
	"errors"
	"slices"

	"stockade/allocator"
)

// explainKeyReuse adds to a CodeKeyReused rejection the fields in which the request differs from the first request
// with the same key, as far as the reservation still shows them. A caller that may not access all SKUs of that
// reservation gets only the field names, without the reservation.
func (p *proposal) differs(err error) {
	refusal, ok := errors.AsType[*Refusal](err)
	command, _ := allocator.DecodeCommand(p.Command) // This router encoded the command, so it is valid.
	if wait, ok := command.(*allocator.Wait); ok {
		command = (*allocator.Reserve)(wait)
	}
	asked, reserves := command.(*allocator.Reserve)
	if !ok || !reserves {
		return
	}
	first := refusal.Reservation
	if slices.ContainsFunc(first.Lines, func(l allocator.Line) bool { return p.may != nil && p.may(string(l.SKU)) != nil }) {
		refusal.Reservation = allocator.Reservation{}
	}
	if first.ID == (allocator.ReservationID{}) || first.Receipt() { // The details of the first request were purged.
		return
	}
	if first.Revision != 0 { // The cart has changed since, so the request may have the changed cart.
		refusal.Differs = []string{"/lines"}
		if !p.cart {
			refusal.Differs = []string{"/quantity"}
		}
		return
	}
	lines, certain := []string(nil), false
	if p.choice == nil {
		lines, certain = differentLines(asked.Lines, &first, p.cart)
	}
	refusal.Differs = lines
	if asked.Reference != first.Reference {
		refusal.Differs = append(refusal.Differs, "/reference")
	}
	// A request without ttl_seconds uses the SKU's default. Its TTL is blamed only if nothing else differs.
	if asked.TTL != 0 && asked.TTL != first.Expires-first.Created || certain && len(refusal.Differs) == 0 {
		refusal.Differs = append(refusal.Differs, "/ttl_seconds")
	}
}

// differingLineFields returns the fields in which the requested lines differ from those of the first reservation.
// certain is false for a confirmed reservation, whose quantities may have changed through returns.
func differentLines(asked []allocator.Line, first *allocator.Reservation, cart bool) (fields []string, certain bool) {
	certain = first.Status != allocator.StatusConfirmed
	sameSKUs := slices.EqualFunc(asked, first.Lines, func(a, b allocator.Line) bool { return a.SKU == b.SKU })
	sameUnits := slices.EqualFunc(asked, first.Lines, func(a, b allocator.Line) bool { return a.Quantity == b.Quantity })
	switch {
	case sameSKUs && (sameUnits || !certain):
		return nil, certain
	case cart || len(first.Lines) > 1:
		return []string{"/lines"}, certain
	}
	if !sameSKUs {
		fields = append(fields, "/sku")
	}
	if !sameUnits && certain {
		fields = append(fields, "/quantity")
	}
	return fields, certain
}
