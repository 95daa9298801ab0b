package router

import (
	"slices"

	"stockade/allocator"
)

// Repeats reports whether two rejections give the same reason with the same details, so that one description fits both.
// It returns false if either concerns an existing reservation.
func (e *Rejection) Repeats(other *Rejection) bool {
	var noReservation allocator.ReservationID
	if e.Reservation.ID != noReservation || other.Reservation.ID != noReservation {
		return false
	}
	return e.Code == other.Code &&
		e.SKU == other.SKU &&
		e.Requested == other.Requested &&
		e.Available == other.Available &&
		e.Limit == other.Limit &&
		e.IsForSafetyStock == other.IsForSafetyStock &&
		e.Turn == other.Turn &&
		e.SaleEndedAt == other.SaleEndedAt &&
		e.SaleOpensAt == other.SaleOpensAt &&
		slices.Equal(e.Shortages, other.Shortages) &&
		slices.Equal(e.AnyOf, other.AnyOf) &&
		e.LineAllowedSplit == other.LineAllowedSplit &&
		e.MaySucceedAfterResume == other.MaySucceedAfterResume &&
		e.Replayed == other.Replayed &&
		e.BadTokenSignature == other.BadTokenSignature &&
		e.TokenGroup == other.TokenGroup &&
		slices.Equal(e.DifferingFields, other.DifferingFields) &&
		slices.Equal(e.NotRestocked, other.NotRestocked)
}
