package router

import (
	"testing"

	"stockade/router/api"
)

// TestVisitorAdmission covers the admission response for each state of a sale.
func TestVisitorAdmission(t *testing.T) {
	for _, row := range []struct {
		a     api.Availability
		admit int64
		later bool
	}{
		{api.Availability{Status: api.SaleOn, Available: 7}, 7, true},
		{api.Availability{Status: api.SaleNotOpen}, 0, true},
		{api.Availability{Status: api.SaleNotOpen, OpensAt: 1, SoldOut: true}, 0, true},
		{api.Availability{Status: api.SalePaused, OpensAt: 1, SoldOut: true}, 0, true},
		{api.Availability{Status: api.SalePaused}, 0, true},
		{api.Availability{Status: api.SaleSoldOut, SoldOut: true, MayReturn: true}, 0, true},
		{api.Availability{Status: api.SaleSoldOut, SoldOut: true}, 0, false},
		{api.Availability{Status: api.SalePaused, SoldOut: true}, 0, false},
		{api.Availability{Status: api.SaleEnded, EndsAt: 5, AsOf: 4}, 0, false},
		{api.Availability{Status: api.SalePaused, EndsAt: 5, AsOf: 4}, 0, true},
		{api.Availability{Status: api.SalePaused, EndsAt: 5, AsOf: 5}, 0, false},
	} {
		if got := toAPIAdmission(&row.a); got.Admit != row.admit || got.MoreLater != row.later {
			t.Errorf("the availability %+v gives %+v, want admit %d and more_later %t", row.a, got, row.admit, row.later)
		}
	}
}
