package problems

import (
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
)

func TestAdviceFitsTheSituation(t *testing.T) {
	const reportShipment, correctLines, useComponents = "report it first", "correct the lines.", "its components."
	order := allocator.Reservation{ID: allocator.ReservationID{Seq: 1}, Lines: []allocator.Line{{SKU: "mug", Quantity: 2}}}
	excess := func(sku allocator.SKU, units allocator.Quantity) *router.Rejection {
		return &router.Rejection{Code: allocator.CodeLinesExceedReservation, SKU: sku, Requested: units, Reservation: order}
	}
	canceled := &router.Rejection{Code: allocator.CodeReservationNotConfirmed, Reservation: order}
	canceled.Reservation.Status = allocator.StatusCanceled
	tooLate := &router.Rejection{Code: allocator.CodeReturnPeriodOver}
	ofShipped := Origin{Op: "return", ReturnFrom: api.FromShipped}
	ofUnshipped := Origin{Op: "return", ReturnFrom: api.FromUnshipped}
	for name, c := range map[string]struct {
		rejection    *router.Rejection
		origin       Origin
		want, unwant string
	}{
		"a return before its shipment":   {excess("mug", 2), ofShipped, reportShipment, "new Idempotency-Key"},
		"a return of more than was sold": {excess("mug", 3), ofShipped, correctLines, reportShipment},
		"a return without a source":      {excess("mug", 3), Origin{Op: "return"}, correctLines, reportShipment},
		"canceling shipped units":        {excess("mug", 2), ofUnshipped, correctLines, reportShipment},
		"canceling a bundle":             {excess("mug-set", 1), ofUnshipped, useComponents, reportShipment},
		"confirming too many units":      {excess("mug", 3), Origin{Op: "confirm"}, correctLines, "shipment"},
		"shipping a canceled order":      {canceled, Origin{Op: "ship"}, "already released", "confirm the reservation"},
		"returning a canceled order":     {canceled, ofUnshipped, "nothing to do", "new reservation"},
		"exchanging a canceled order":    {canceled, Origin{Op: "exchange"}, "already released", "/change"},
		"canceling an old order":         {tooLate, ofUnshipped, "first report their shipment", "Look up"},
	} {
		got := Describe(c.rejection, c.origin).Detail
		if !strings.Contains(got, c.want) || strings.Contains(got, c.unwant) {
			t.Errorf("the detail for %s is %q, want %q without %q", name, got, c.want, c.unwant)
		}
	}
}
