package problems

import (
	"slices"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
)

// adviceForSituation returns the advice for a rejection whose remedy depends on the request's fields or on the state of
// the reservation. It returns "" if the definition of the code has the advice.
func adviceForSituation(r *router.Rejection, o Origin) string {
	switch r.Code {
	case allocator.CodeLinesExceedReservation:
		return excessLinesAdvice(r, o)
	case allocator.CodeReservationNotConfirmed:
		return unconfirmedAdvice(r, o)
	default:
		return ""
	}
}

// excessLinesAdvice returns the advice for a request that lists more units of a SKU than it can take.
func excessLinesAdvice(r *router.Rejection, o Origin) string {
	lines := r.Reservation.Lines
	knowsLines := len(lines) > 0 // The rejection for a purged sale has none.
	i := slices.IndexFunc(lines, func(line allocator.Line) bool { return line.SKU == r.SKU })
	hasRequestedUnits := i >= 0 && lines[i].Quantity >= r.Requested
	switch {
	case o.Op == "exchange":
		return "Use the SKUs listed in the reservation's lines, and retry with a new Idempotency-Key."
	case knowsLines && i < 0:
		return "Use the SKUs listed in the reservation's lines. For a bundle, those are its components."
	case o.ReturnFrom == api.FromShipped && (hasRequestedUnits || !knowsLines):
		return "If you have not reported their shipment yet, report it first and then retry."
	}
	return "Read the reservation, and correct the lines."
}

// unconfirmedAdvice returns the advice for a request that needs a confirmed reservation, or "" for the usual advice to
// confirm it.
func unconfirmedAdvice(r *router.Rejection, o Origin) string {
	isCanceled := r.Reservation.Status == allocator.StatusCanceled
	switch {
	case isCanceled && (o.Op == "ship" || o.Op == "exchange"):
		return "Its units were already released. Create a new reservation if the buyer still wants them."
	case isCanceled:
		return "Its units were already released, so there is nothing to do."
	case o.Op == "exchange" && r.Reservation.Status == allocator.StatusReserved:
		return "To modify an open reservation, use /change."
	case o.Op == "exchange":
		return "Create a new reservation for the units that the buyer wants."
	}
	return ""
}
