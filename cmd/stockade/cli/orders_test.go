package cli

import (
	"encoding/json"
	"testing"

	"stockade/router/api"
)

func TestFormatFulfillmentAndUnitsToPack(t *testing.T) {
	const (
		zero = `[{"sku":"lamp","quantity":0}]`
		one  = `[{"sku":"lamp","quantity":1}]`
		two  = `[{"sku":"lamp","quantity":2}]`

		postage     = `[{"sku":"postage","quantity":1}]`
		both        = `[{"sku":"lamp","quantity":1},{"sku":"postage","quantity":1}]`
		withPostage = `"untracked":["postage"],"lines":`
	)
	for _, tc := range []struct{ fields, fulfillment, toPack string }{
		{`"lines":` + two + `,"unshipped":` + two, "unshipped", "2 × lamp"},
		{`"lines":` + two + `,"unshipped":` + two + `,"backordered":` + one, "unshipped", "1 × lamp"},
		{`"lines":` + two + `,"unshipped":` + two + `,"backordered":` + two, "unshipped", "-"},
		{`"lines":` + one + `,"shipped":` + one + `,"unshipped":` + one, "partly shipped", "1 × lamp"},
		{`"lines":` + one + `,"shipped":` + one + `,"unshipped":[]`, "shipped", "-"},
		{`"lines":` + one + `,"shipped":` + one, "unknown", "unknown"},
		{`"lines":` + zero + `,"unshipped":[]`, "no remaining units", "-"},
		{withPostage + both + `,"unshipped":` + both, "unshipped", "1 × lamp"},
		{withPostage + both + `,"shipped":` + postage + `,"unshipped":` + one, "unshipped", "1 × lamp"},
		{withPostage + both + `,"shipped":` + one + `,"unshipped":` + postage, "shipped", "-"},
		{withPostage + postage + `,"unshipped":` + postage, "nothing to ship", "-"},
		{`"lines":[]`, "unknown", "unknown"},
		{`"lines":` + one + `,"status":"reserved"`, "-", "-"},
	} {
		r := api.Reservation{Status: api.StatusConfirmed}
		if err := json.Unmarshal([]byte("{"+tc.fields+"}"), &r); err != nil {
			t.Fatal(err)
		}
		if fulfillment, toPack := FormatFulfillment(&r), FormatUnitsToPack(&r); fulfillment != tc.fulfillment || toPack != tc.toPack {
			t.Errorf("%s: got %q and %q, want %q and %q", tc.fields, fulfillment, toPack, tc.fulfillment, tc.toPack)
		}
	}
}
